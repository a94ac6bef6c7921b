# Muster and its servers on one machine. In this directory, run: sh ../secrets.sh .env && docker compose up --build
# No service has a default password, runs privileged or mounts the Docker socket.
name: muster

x-safe: &safe
  restart: unless-stopped
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  tmpfs: ['/tmp:size=256m,mode=1777']
  logging: &logging
    driver: json-file
    options: { max-size: 10m, max-file: '5' }

x-muster: &muster
  <<: *safe
  image: muster:local
  # One service builds each image, because concurrent builds of one tag can fail.
  pull_policy: never
  stop_grace_period: 45s
  # Passes on the settings of .env. Those in `environment` take precedence.
  env_file: [settings.list]
  volumes: ['blobs:/var/lib/muster/blobs']
  depends_on: &servers
    rabbitmq: { condition: service_healthy, required: false }
    rabbitmq-1: { condition: service_healthy, required: false }
    rabbitmq-2: { condition: service_healthy, required: false }
    rabbitmq-3: { condition: service_healthy, required: false }
    redis: { condition: service_healthy, required: false }
    sentinel-1: { condition: service_healthy, required: false }
    sentinel-2: { condition: service_healthy, required: false }
    sentinel-3: { condition: service_healthy, required: false }
    postgres: { condition: service_healthy, required: false }
  environment: &environment
    AMQP_URL: ${MUSTER_AMQP_URL:-amqp://rabbitmq:5672}
    REDIS_URL: ${MUSTER_REDIS_URL:-redis://redis:6379}
    MUSTER_REQUIRE_SERVERS: ${MUSTER_REQUIRE_SERVERS:-true}
    MUSTER_POSTGRES_URL: ${MUSTER_POSTGRES_URL-}
    # 30 days with PostgreSQL. Redis alone could not hold that, and keeps the default of one day.
    MUSTER_DEFAULT_RETENTION_MS: ${MUSTER_POSTGRES_URL:+2592000000}
    MUSTER_RETENTION_MS: ${MUSTER_RETENTION_MS-}
    MUSTER_BLOBS: ${MUSTER_BLOBS:-file:///var/lib/muster/blobs}
    AWS_ACCESS_KEY_ID: ${MUSTER_BLOBS_KEY_ID-}
    AWS_SECRET_ACCESS_KEY: ${MUSTER_BLOBS_SECRET-}
    AWS_REGION: ${MUSTER_BLOBS_REGION-}
    AWS_ENDPOINT_URL_S3: ${MUSTER_BLOBS_ENDPOINT-}
    # The login for RabbitMQ and Redis. Each pool has a separate login, so it cannot impersonate another pool.
    MUSTER_USER: muster.manager
    MUSTER_PASSWORD: ${MUSTER_MANAGER_PASSWORD:?run sh ../secrets.sh .env}
    MUSTER_IDENTITY: ${MUSTER_IDENTITY:-required}
    # The Compose network is private. Across machines, use amqps:// and rediss:// instead.
    MUSTER_INSECURE: allow
    MUSTER_ENV: ${MUSTER_ENV:-compose}
    MUSTER_LOG_LEVEL: ${MUSTER_LOG_LEVEL:-info}
    MUSTER_METRICS_HOST: 0.0.0.0
    MUSTER_METRICS_PORT: '9464'
    # Must be below stop_grace_period, or Docker kills the process while it drains.
    MUSTER_DRAIN_MS: '30000'
    MUSTER_LOKI_URL: ${MUSTER_LOKI_URL-}
    OTEL_EXPORTER_OTLP_ENDPOINT: ${OTEL_EXPORTER_OTLP_ENDPOINT-}
    OTEL_EXPORTER_OTLP_PROTOCOL: ${OTEL_EXPORTER_OTLP_PROTOCOL-}
    OTEL_EXPORTER_OTLP_HEADERS: ${OTEL_EXPORTER_OTLP_HEADERS-}
    MUSTER_TRACE_SAMPLE: ${MUSTER_TRACE_SAMPLE:-1}
  healthcheck: &healthcheck
    test: [CMD, muster, health, --ready]
    interval: 15s
    timeout: 10s
    retries: 4
    start_period: 30s

# The manager's role in PostgreSQL. Not in the shared environment, from which a pool would inherit it. A login in
# MUSTER_POSTGRES_URL takes precedence.
x-manager-role: &manager-role
  PGUSER: muster.manager
  PGPASSWORD: ${MUSTER_MANAGER_PASSWORD:?run sh ../secrets.sh .env}

# Prometheus scrapes every container with this alias. Add it to each agent service.
x-scraped: &scraped
  default: { aliases: [agents] }

# Each server runs as its image's user, which owns the directory that initializes a new volume.
x-rabbitmq: &rabbitmq
  <<: *safe
  image: rabbitmq:4.4-management
  user: rabbitmq
  tmpfs: ['/tmp:mode=1777', '/var/log/rabbitmq:mode=1777']
  stop_grace_period: 60s
  environment: &rabbitmq-environment
    RABBITMQ_DEFAULT_USER: muster
    RABBITMQ_DEFAULT_PASS: ${RABBITMQ_PASSWORD:?run sh ../secrets.sh .env}
  healthcheck:
    test: [CMD, rabbitmq-diagnostics, -q, check_port_connectivity]
    interval: 15s
    timeout: 15s
    retries: 6
    start_period: 30s

x-redis: &redis
  <<: *safe
  image: redis:8.2-alpine
  user: redis
  stop_grace_period: 30s
  # In the environment, because any user of the host can read command lines.
  environment: &redis-environment
    REDISCLI_AUTH: ${REDIS_PASSWORD:?run sh ../secrets.sh .env}
    # start.sh derives maxmemory from it. 0: no limit.
    REDIS_MEMORY_MB: ${REDIS_MEMORY_MB:-0}
  mem_limit: ${REDIS_MEMORY_MB:-0}m
  healthcheck: &redis-health
    test: [CMD-SHELL, 'test "$$(redis-cli ping)" = PONG']
    interval: 10s
    timeout: 5s
    retries: 6

services:
  # ---------------------------------------------------------------- the platform

  # Creates the logins of managers, pools and publishers. Only this service uses the administrator logins.
  access:
    <<: *muster
    build: &build
      context: ../..
      target: muster
    # Without POSTGRES_ADMIN_URL, all processes share the login in MUSTER_POSTGRES_URL.
    command: access apply --agents /etc/muster/agents.yaml --redis --rotate ${MUSTER_POSTGRES_URL:+${POSTGRES_ADMIN_URL:+--postgres}}
    restart: on-failure:5
    healthcheck: { disable: true }
    env_file: .env
    environment:
      <<: *environment
      MUSTER_MANAGEMENT_URL: http://muster:${RABBITMQ_PASSWORD:?run sh ../secrets.sh .env}@rabbitmq:15672
      MUSTER_POSTGRES_URL: ${MUSTER_POSTGRES_URL:+${POSTGRES_ADMIN_URL:-${MUSTER_POSTGRES_URL}}}
      MUSTER_USER: default
      MUSTER_PASSWORD: ${REDIS_PASSWORD:?run sh ../secrets.sh .env}
    volumes: [&pools './agents.yaml:/etc/muster/agents.yaml:ro']

  # Declares exchanges and queues before new processes start. Fails if they exist with different arguments.
  topology:
    <<: *muster
    command: [topology, apply, --agents, /etc/muster/agents.yaml]
    restart: on-failure:5
    healthcheck: { disable: true }
    environment:
      <<: [*environment, *manager-role]
    depends_on:
      <<: *servers
      access: { condition: service_completed_successfully }
    volumes: [*pools]

  manager:
    <<: *muster
    command: [manager]
    # The variables that notification rules name (docs/guides/notifications.md).
    env_file: [settings.list, { path: notifications.env, required: false }]
    environment:
      <<: [*environment, *manager-role]
      MUSTER_DASHBOARD_URL: ${MUSTER_DASHBOARD_URL:-http://127.0.0.1:8009}
    depends_on:
      <<: *servers
      topology: { condition: service_completed_successfully }
    deploy:
      replicas: 2
      resources: { limits: { memory: 512m } }

  api:
    <<: *muster
    command: [api]
    # The MUSTER_SECRET_* variables of webhook triggers.
    env_file: [settings.list, api-settings.list, { path: webhooks.env, required: false }]
    depends_on: &after-topology
      <<: *servers
      topology: { condition: service_completed_successfully }
    environment:
      <<: [*environment, *manager-role]
      MUSTER_API_HOST: 0.0.0.0
      MUSTER_API_PORT: '8009'
    healthcheck:
      <<: *healthcheck
      test: [CMD, muster, health, --ready, --url, 'http://127.0.0.1:8009']
    ports: ['${MUSTER_BIND:-127.0.0.1}:8009:8009']
    deploy:
      resources: { limits: { memory: 512m } }

  # Offers `greet` for a first test. Remove it once you have your own agents.
  greeter:
    <<: *muster
    image: muster-agents:local
    entrypoint: [sh, -c, 'exec node /app/dist/cli/reference-agent.js greeter "greeter-$$(hostname)"']
    networks: *scraped
    depends_on: *after-topology
    environment:
      <<: *environment
      MUSTER_USER: muster.pool.greeter
      MUSTER_PASSWORD: ${MUSTER_POOL_GREETER_PASSWORD:?name the pool in agents.yaml, and run sh ../secrets.sh .env}
      PGUSER: muster.pool.greeter
      PGPASSWORD: ${MUSTER_POOL_GREETER_PASSWORD}
      MUSTER_TOPOLOGY: check
    deploy:
      resources: { limits: { memory: 256m } }

  # An example pool of two reference agents; replace it with your own image. Each replica needs a unique id that starts
  # with the pool name. agents.yaml defines the pool's permissions.
  agents:
    <<: *muster
    image: muster-agents:local
    # The greeter uses this image too.
    build:
      <<: *build
      target: agents
    entrypoint: [sh, -c, 'exec node /app/dist/cli/reference-agent.js code-review "code-review-$$(hostname)"']
    networks: *scraped
    depends_on: *after-topology
    environment:
      <<: *environment
      MUSTER_USER: muster.pool.code-review
      MUSTER_PASSWORD: ${MUSTER_POOL_CODE_REVIEW_PASSWORD:?name the pool in agents.yaml, and run sh ../secrets.sh .env}
      PGUSER: muster.pool.code-review
      PGPASSWORD: ${MUSTER_POOL_CODE_REVIEW_PASSWORD}
      MUSTER_TOPOLOGY: check
      WORKSPACE_DIR: /tmp
    deploy:
      replicas: ${AGENT_REPLICAS:-2}
      resources: { limits: { memory: 1g } }

  # An agent in Python, which connects only to the API. For more, copy the service with another id and key.
  python:
    <<: *safe
    profiles: [python]
    image: muster-python:local
    build:
      <<: *build
      target: python
    stop_grace_period: 45s
    depends_on:
      api: { condition: service_healthy }
    environment:
      AGENT_ID: python-1
      MUSTER_API_URL: http://api:8009
      MUSTER_API_KEY: ${MUSTER_PYTHON_KEY-}
    deploy:
      resources: { limits: { memory: 256m } }

  # ---------------------------------------------------------------- single servers

  rabbitmq:
    <<: *rabbitmq
    profiles: [single]
    # RabbitMQ stores its data by node name, so a different hostname would start empty.
    hostname: rabbitmq
    volumes:
      - rabbitmq:/var/lib/rabbitmq
      - ./rabbitmq/single.conf:/etc/rabbitmq/conf.d/20-muster.conf:ro
    ports: ['${MUSTER_BIND:-127.0.0.1}:15672:15672', &amqp-port '${RABBITMQ_LISTEN:-127.0.0.1:5672}:5672']

  redis:
    <<: *redis
    profiles: [single]
    entrypoint: &redis-entrypoint [sh, /usr/local/etc/redis/start.sh]
    volumes:
      - redis:/data
      - ../redis/start.sh:/usr/local/etc/redis/start.sh:ro

  # ---------------------------------------------------------------- RabbitMQ cluster, Redis with Sentinel

  rabbitmq-1: &rabbitmq-node
    <<: *rabbitmq
    profiles: [cluster]
    hostname: rabbitmq-1
    environment: &rabbitmq-node-environment
      <<: *rabbitmq-environment
      RABBITMQ_ERLANG_COOKIE: ${RABBITMQ_ERLANG_COOKIE:?run sh ../secrets.sh .env}
    # One alias for all three nodes: a client connects to any of them.
    networks: { default: { aliases: [rabbitmq] } }
    volumes:
      - rabbitmq-1:/var/lib/rabbitmq
      - &cluster-conf ./rabbitmq/cluster.conf:/etc/rabbitmq/conf.d/20-muster.conf:ro
    ports: [*amqp-port]
  rabbitmq-2:
    <<: *rabbitmq-node
    hostname: rabbitmq-2
    volumes: ['rabbitmq-2:/var/lib/rabbitmq', *cluster-conf]
    ports: []
  rabbitmq-3:
    <<: *rabbitmq-node
    hostname: rabbitmq-3
    volumes: ['rabbitmq-3:/var/lib/rabbitmq', *cluster-conf]
    ports: []

  redis-1: &redis-node
    <<: *redis
    profiles: [cluster]
    entrypoint: *redis-entrypoint
    environment: &redis-node-environment
      <<: *redis-environment
      REDIS_ANNOUNCE: redis-1
      REDIS_SENTINELS: sentinel-1 sentinel-2 sentinel-3
    volumes:
      - redis-1:/data
      - &redis-start ../redis/start.sh:/usr/local/etc/redis/start.sh:ro
  redis-2:
    <<: *redis-node
    environment: { <<: *redis-node-environment, REDIS_ANNOUNCE: redis-2, REDIS_PRIMARY: redis-1 }
    volumes: ['redis-2:/data', *redis-start]
  redis-3:
    <<: *redis-node
    environment: { <<: *redis-node-environment, REDIS_ANNOUNCE: redis-3, REDIS_PRIMARY: redis-1 }
    volumes: ['redis-3:/data', *redis-start]

  sentinel-1: &sentinel
    <<: *redis
    profiles: [cluster]
    entrypoint: [sh, /usr/local/etc/redis/sentinel.sh]
    environment: { <<: *redis-environment, REDIS_ANNOUNCE: sentinel-1, REDIS_PRIMARY: redis-1 }
    depends_on:
      redis-1: { condition: service_healthy }
      redis-2: { condition: service_healthy }
      redis-3: { condition: service_healthy }
    healthcheck:
      <<: *redis-health
      test: [CMD-SHELL, 'test "$$(REDISCLI_AUTH= redis-cli -p 26379 ping)" = PONG']
    # A Sentinel's state must survive restarts.
    volumes: ['sentinel-1:/data', &sentinel-start '../redis/sentinel.sh:/usr/local/etc/redis/sentinel.sh:ro']
  sentinel-2:
    <<: *sentinel
    environment: { <<: *redis-environment, REDIS_ANNOUNCE: sentinel-2, REDIS_PRIMARY: redis-1 }
    volumes: ['sentinel-2:/data', *sentinel-start]
  sentinel-3:
    <<: *sentinel
    environment: { <<: *redis-environment, REDIS_ANNOUNCE: sentinel-3, REDIS_PRIMARY: redis-1 }
    volumes: ['sentinel-3:/data', *sentinel-start]

  # ---------------------------------------------------------------- observability

  jaeger:
    <<: *safe
    profiles: [obs]
    image: jaegertracing/jaeger:2.20.0
    command: [--config, /etc/jaeger/config.yaml]
    volumes: ['./jaeger/config.yaml:/etc/jaeger/config.yaml:ro']
    ports: ['${MUSTER_BIND:-127.0.0.1}:16686:16686']

  prometheus:
    <<: *safe
    profiles: [obs]
    image: prom/prometheus:v3.5.0
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=15d
      - --enable-feature=exemplar-storage
    volumes:
      - prometheus:/prometheus
      - ./prometheus/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/rules:/etc/prometheus/rules:ro
    ports: ['${MUSTER_BIND:-127.0.0.1}:9090:9090']
    healthcheck:
      test: [CMD, wget, -qO-, 'http://127.0.0.1:9090/-/ready']
      interval: 15s
      timeout: 5s
      retries: 6

  loki:
    <<: *safe
    profiles: [obs]
    image: grafana/loki:3.5.3
    command: [-config.file=/etc/loki/config.yaml]
    volumes:
      - loki:/loki
      - ./loki/config.yaml:/etc/loki/config.yaml:ro

  grafana:
    <<: *safe
    profiles: [obs]
    image: grafana/grafana:12.1.1
    environment:
      GF_SECURITY_ADMIN_USER: admin
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:?run sh ../secrets.sh .env}
      GF_USERS_ALLOW_SIGN_UP: 'false'
      GF_ANALYTICS_REPORTING_ENABLED: 'false'
      GF_ANALYTICS_CHECK_FOR_UPDATES: 'false'
      GF_PLUGINS_PREINSTALL_DISABLED: 'true'
    volumes:
      - grafana:/var/lib/grafana
      - ../grafana/provisioning:/etc/grafana/provisioning:ro
      - ../grafana/dashboards:/etc/grafana/dashboards:ro
    ports: ['${MUSTER_BIND:-127.0.0.1}:3000:3000']
    healthcheck:
      test: [CMD, wget, -qO-, 'http://127.0.0.1:3000/api/health']
      interval: 15s
      timeout: 5s
      retries: 6

  # ---------------------------------------------------------------- PostgreSQL

  postgres:
    <<: *safe
    profiles: [pg]
    image: postgres:17.6-alpine
    user: postgres
    tmpfs: ['/tmp:mode=1777', '/run/postgresql:mode=1777']
    environment:
      POSTGRES_USER: muster
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD-}
    volumes: ['postgres:/var/lib/postgresql/data']
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, muster]
      interval: 10s
      timeout: 5s
      retries: 6

volumes:
  rabbitmq:
  rabbitmq-1:
  rabbitmq-2:
  rabbitmq-3:
  redis:
  redis-1:
  redis-2:
  redis-3:
  sentinel-1:
  sentinel-2:
  sentinel-3:
  prometheus:
  loki:
  grafana:
  postgres:
  blobs:
