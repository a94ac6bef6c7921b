# These defaults give a test installation. values-production.yaml is the starting point for production.
# Names such as muster-api assume a release called muster. Quote text that looks like a number, or use --set-string.

image:
  # The images are REGISTRY/muster and REGISTRY/muster-agents.
  registry: ''
  # Default: the chart's appVersion.
  tag: ''
  pullPolicy: IfNotPresent
  # Names of Secrets, for all pods.
  pullSecrets: []

# Settings of all processes that connect to the servers (docs/reference/settings.md). HTTP pools get only the first two.
# An external server requires MUSTER_PREFIX, which must differ between installations. Otherwise it is muster.
settings:
  MUSTER_STARTUP: wait
  MUSTER_LOG_FORMAT: json
  MUSTER_ENV: kubernetes
  MUSTER_LOG_LEVEL: info
# For settings from Secrets, in the format of Kubernetes.
env: []
envFrom: []

# Each pool has its own login, and one Deployment per release.
#   name, capabilities   Required. The capabilities and subscriptions of an SDK pool may include prefixes, such as billing-*.
#                        A release then needs a name as the first capability, and autoscaling needs its own `capabilities`.
#   image                Its default command runs the agent. Or `sample`: the name of a sample agent.
#   command, args        As in Kubernetes.
#   kind                 sdk (default): connects to the servers. http: connects only to the API, as Python agents do.
#   login                Of an SDK pool: { password } or { existingSecret, passwordKey }. Default: generated.
#   approvals            Of an SDK pool: true if it approves or refuses outside its handlers.
#   events               Of an SDK pool: true if it subscribes to events without a durable name.
#   subscriptions        Of an SDK pool: the names of its durable subscriptions.
#   schedules            Of an SDK pool: the names of the schedules that it manages. A final * matches any ending.
#   apiKey               Of an HTTP pool: { existingSecret, key }. The default key is MUSTER_API_KEY.
#   probes               Set it if an HTTP pool serves /healthz and /readyz on port 9464, as the Python template does.
#   concurrency          Tasks per pod of an SDK pool, as WORKER_CONCURRENCY. `autoscaling` makes the default 2.
#   release              The value of MUSTER_RELEASE. New work goes to it.
#   oldReleases          Releases that still finish work: { release, image, replicas, capabilities, command, args, settings }.
#                        Each inherits the pool's other fields. Omit `release` for the pods from before the first release.
#   allowDowntime        Lets an upgrade delete the running release before the new one is ready.
#   autoscaling          Of an SDK pool, with KEDA: { minReplicas, maxReplicas, capabilities, tags, waiting, running }.
#                        The targets per pod are 8 waiting tasks, and running tasks in three quarters of its slots.
#                        `tags` are those of its agents.
# Pools, `manager` and `api` also accept:
#   replicas, resources, settings, env, envFrom, volumes, volumeMounts
#                        Without `resources`, a pod requests 100m and 192Mi, and is limited to 512Mi.
#   drainSeconds         How long running work may take at shutdown, or block the liveness probe. Default: 30.
#   tmpSize              The limit of /tmp, the only writable directory. Default: 1Gi.
#   internet             With network policies: allows HTTPS to public addresses.
#   egress               With network policies: further egress rules.
#   nodeSelector, tolerations, affinity, priorityClassName, podAnnotations, serviceAccountName
pools:
  - name: greeter
    sample: greeter
    capabilities: [greet]

# Applications that submit tasks through RabbitMQ: { name, login, sdk, instances }. The user is PREFIX.NAME.
# `sdk: true` also admits it to Redis and PostgreSQL, where it can read and change every task. It may then have
# `approvals`, `subscriptions` and `schedules`, like a pool. `instances` lists the names that it passes to connect(), if any.
# `replies: true` lets it receive the outcomes of its tasks in a reply queue, and `events: true` lets it subscribe to all events.
publishers: []

# Managers also read the Secret muster-notifications, and API servers muster-webhooks, if these exist.
# `manager.queues` lists the queues of other applications that triggers may read, and `manager.destinations` where
# triggers and outbox rows may send outcomes.
manager:
  replicas: 1
  # Shared with the API servers.
  login: {}
api:
  replicas: 1

# The Job that creates logins and queues, and the pod of `helm test`.
setup:
  podAnnotations: {}

passwords:
  # A Secret with every password that the chart would otherwise generate. Required with Argo CD and `helm template`, which
  # cannot read the generated passwords and would replace them each time.
  existingSecret: ''
  # With an external server: lets the setup change the passwords of existing logins. Set it for that upgrade only.
  rotate: false

# Without `url`, the chart runs one server of each kind, for tests. A `url` must not contain a login.
#   admin         The login that creates all others: { username, password } or { existingSecret, usernameKey, passwordKey }.
#                 The default keys are `username` and `password`. A `username` replaces the one in the Secret.
#                 At RabbitMQ, it needs the tag administrator and all permissions on the virtual host.
#                 The chart's own servers take only a password, and only at their first start.
#   ca            The authority that signed the server's certificate: { existingSecret, key }. The default key is ca.crt.
#   sharedLogin   Instead of `admin`, if Redis or PostgreSQL cannot create users: { existingSecret, key }, with the whole
#                 URL and its login. The default keys are REDIS_URL and MUSTER_POSTGRES_URL.
#   server        Kubernetes refuses a change of its `storage` or of `storageClass`. Resize the claim instead.
#   extraPorts    With network policies: ports that `url` does not name, such as those of Redis shards.
rabbitmq:
  url: ''
  managementUrl: ''
  server: { image: 'rabbitmq:4.4-management', memoryMi: 1024, storage: 5Gi }
redis:
  url: ''
  server: { image: 'redis:8.2-alpine', memoryMi: 2048, storage: 5Gi }
postgres:
  enabled: true
  url: ''
  server: { image: 'postgres:17.6-alpine', memoryMi: 1024, storage: 20Gi }

blobs:
  # s3://bucket/prefix
  url: ''
  # Default: the region that the platform injects, or us-east-1.
  region: ''
  endpoint: ''
  # With AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Omit it if the service account has a role.
  existingSecret: ''
  # Used without `url`. With ReadWriteOnce, all pods that mount it run on one node.
  volume: { enabled: true, accessMode: ReadWriteOnce, storage: 20Gi }

# The storage class of all volumes. Default: that of the cluster.
storageClass: ''
# For all pods, unless they have their own.
nodeSelector: {}
tolerations: []
# Omits the ids of users and groups, as OpenShift requires.
platformAssignsUsers: false
# For slow nodes: multiplies the timeouts of all probes, the time that a pod may take to start, and the deadlines of the
# setup Job and of `helm test`.
probeTimeFactor: 1

serviceAccount:
  annotations: {}

# Created if `host` is set. The API accepts keys over plain HTTP, so the ingress must terminate TLS.
ingress:
  host: ''
  className: ''
  tlsSecret: ''
  annotations: {}

traces:
  # An OTLP collector, such as http://collector.monitoring.svc:4318.
  endpoint: ''
# Instead of a collector: one Jaeger, with traces in memory.
jaeger:
  enabled: false
  image: jaegertracing/jaeger:2.20.0
loki:
  url: ''
  # Required unless Loki has auth_enabled: false.
  tenant: ''

# PodMonitors and rules for the Prometheus Operator, and dashboards for Grafana's sidecar.
monitoring:
  enabled: false
  # kube-prometheus-stack ignores monitors and rules without the label `release`, set to the name of its Helm release.
  labels: {}
  # The labels of an external RabbitMQ's pods, if they run in this namespace.
  rabbitmqPods: {}
  # KEDA reads the load of pools here.
  prometheusUrl: http://prometheus-operated.monitoring.svc:9090

networkPolicy:
  enabled: false
  # Who may reach the API, the chart's servers, and the metrics. Jaeger accepts spans from the publishers.
  apiFrom: [{ namespaceSelector: { matchLabels: { muster.dev/api: allowed } } }]
  publishersFrom: [{ namespaceSelector: { matchLabels: { muster.dev/amqp: allowed } } }]
  monitoringFrom: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } } }]
  kedaFrom: [{ namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: keda } } }]
