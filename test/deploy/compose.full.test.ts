// Validates deploy/compose with the real docker-compose, and checks our own rules for every service.
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { settings } from '../../src/base/process/config.js';
import { variableOf } from '../../src/interfaces/cli/commands/access/secrets-file.js';
import { brokerUsers } from '../../src/modules/tenancy/server-users/broker-users.js';
import { readRoster } from '../../src/modules/tenancy/server-users/roster.js';
import { isPinned, wrongCommand, wrongLogin, wrongSettings } from './known.js';
import { copyWithSecrets, DEPLOY, inFolder, itWith, type Judged, read, run } from './tools.js';

interface Service {
  readonly image: string;
  readonly build?: object;
  readonly command?: readonly string[] | null;
  readonly entrypoint?: readonly string[] | null;
  readonly environment?: Readonly<Record<string, string | null>>;
  readonly user?: string;
  readonly privileged?: boolean;
  readonly read_only?: boolean;
  readonly cap_drop?: readonly string[];
  readonly cap_add?: readonly string[];
  readonly security_opt?: readonly string[];
  readonly healthcheck?: { readonly test?: readonly string[]; readonly disable?: boolean };
  readonly stop_grace_period?: string;
  readonly volumes?: readonly {
    readonly type: string;
    readonly source: string;
    readonly target: string;
    readonly read_only?: boolean;
  }[];
  readonly ports?: readonly { readonly target: number; readonly host_ip?: string }[];
  readonly networks?: { readonly default?: { readonly aliases?: readonly string[] } };
  readonly mem_limit?: string;
  readonly pid?: string;
  readonly network_mode?: string;
}
interface Compose {
  readonly services: Readonly<Record<string, Service>>;
}

// External tools validate the files sequentially.
jest.setTimeout(180_000);

const copy = copyWithSecrets('compose/.env');
const at = (file: string): string => join(copy, 'compose', file);
afterAll(() => rmSync(copy, { recursive: true, force: true }));
const made = readFileSync(at('.env'), 'utf8');
/** Name -> value. */
const secrets: Record<string, string> = Object.fromEntries(
  [...made.matchAll(/^([A-Z_]+)=([0-9a-f]{48})$/gm)].map(([, ...pair]) => pair),
);
const SETS = ['single', 'single,obs', 'cluster', 'cluster,obs,pg,python'];

const config = (profiles: string, file = 'compose.yaml'): Judged =>
  run('docker-compose', ['-f', at(file), 'config', '--format', 'json'], { env: { COMPOSE_PROFILES: profiles } });

/** The full configuration, as docker-compose resolves it. */
function everything(text = read('deploy/compose/compose.yaml')): Compose {
  writeFileSync(at('judged.yaml'), text);
  const judged = config('*', 'judged.yaml');
  if (!judged.ok) throw new Error(judged.said);
  return JSON.parse(judged.out);
}

const withCompose = itWith('docker-compose');

describe('docker-compose', () => {
  withCompose('accepts the file with every set of profiles', () => {
    for (const profiles of SETS)
      expect([profiles, config(profiles).said]).toEqual([profiles, expect.stringContaining('"manager"')]);
  });

  withCompose('refuses to start without a secret, and names it', () => {
    // PostgreSQL is optional, and `access` reports the missing password of a publisher.
    const needed = Object.keys(secrets).filter((name) => !['POSTGRES_PASSWORD', 'MUSTER_APP_PASSWORD'].includes(name));
    expect(needed.length).toBeGreaterThan(6);
    for (const name of needed) {
      writeFileSync(at('.env'), made.replace(`${name}=`, '#'));
      const judged = config('single,obs,cluster');
      expect(judged).toMatchObject({ ok: false, said: expect.stringMatching(`${name}.* run sh ../secrets.sh .env`) });
    }
    writeFileSync(at('.env'), made);
  });

  withCompose('gives processes the address of every broker and Sentinel with the settings for a cluster', () => {
    writeFileSync(at('.env'), made.replace(/^#(?=MUSTER_(AMQP|REDIS)_URL=)/gm, ''));
    const { services } = JSON.parse(config('cluster').out) as Compose;
    writeFileSync(at('.env'), made);
    const { AMQP_URL, REDIS_URL } = services.manager!.environment!;
    expect(`${AMQP_URL},${REDIS_URL}`.match(/[a-z]+-\d(?=:)/g)).toEqual(
      Object.keys(services).filter((name) => /^(rabbitmq|sentinel)-/.test(name)),
    );
  });

  /** The services, with these lines added to .env. */
  function servicesWith(lines: string): Compose['services'] {
    writeFileSync(at('.env'), `${made}${lines}\n`);
    try {
      return everything().services;
    } finally {
      writeFileSync(at('.env'), made);
    }
  }

  withCompose('passes every setting of .env on, except those that the deployment decides', () => {
    const names = Object.keys(settings.shape);
    const services = servicesWith(names.map((name) => `${name}=from-env`).join('\n'));
    const missing = (service: string) => names.filter((name) => services[service]!.environment![name] !== 'from-env');
    const ownNames = (name: string) => name.startsWith('AWS_') && name !== 'AWS_EC2_METADATA_SERVICE_ENDPOINT';
    const decided = [
      ...['AMQP_URL', 'REDIS_URL', 'MUSTER_USER', 'MUSTER_PASSWORD', 'MUSTER_PREFIX', 'MUSTER_MANAGEMENT_URL'],
      ...['MUSTER_INSECURE', 'MUSTER_DRAIN_MS', 'MUSTER_METRICS_HOST', 'MUSTER_METRICS_PORT'],
      ...['MUSTER_ACTOR', 'AGENT_ID', 'EDITOR', 'WORKSPACE_DIR', 'MUSTER_DEFAULT_RETENTION_MS'],
    ];
    const others = (service: string) => missing(service).filter((name) => !ownNames(name) && !decided.includes(name));
    expect(others('api')).toEqual(['MUSTER_API_PORT', 'MUSTER_API_HOST']);
    expect(others('manager')).toEqual(['MUSTER_CALLBACK_SECRET']);
    expect(others('agents')).toEqual(['MUSTER_TOPOLOGY', 'MUSTER_CALLBACK_SECRET']);
    expect(missing('agents')).toContain('MUSTER_MANAGEMENT_URL');
  });

  withCompose('gives every process PostgreSQL and 30 days, or neither', () => {
    const storage = (lines: string) => {
      const services = servicesWith(lines);
      const each = OURS.filter((name) => name !== 'access').map((name) => services[name]!.environment!);
      return [...new Set(each.map((env) => `${env.MUSTER_POSTGRES_URL} ${env.MUSTER_DEFAULT_RETENTION_MS}`))];
    };
    const url = 'postgres://postgres/muster';
    expect(storage('')).toEqual([`${url} ${30 * 86_400_000}`]);
    expect(servicesWith('MUSTER_RETENTION_MS=5000').manager!.environment!.MUSTER_RETENTION_MS).toBe('5000');
    expect(storage('MUSTER_POSTGRES_URL=')).toEqual([' ']);
  });

  const ADMINISTRATOR = `postgres://muster:${secrets.POSTGRES_PASSWORD}@postgres/muster`;

  withCompose.each([
    ['a new installation', '', true, ADMINISTRATOR],
    ['one with a single login', `POSTGRES_ADMIN_URL=\nMUSTER_POSTGRES_URL=${ADMINISTRATOR}`, false, ADMINISTRATOR],
    ['one without PostgreSQL', 'MUSTER_POSTGRES_URL=', false, ''],
  ])('creates roles in PostgreSQL only if it has an administrator: %s', (_name, lines, createsRoles, url) => {
    const { command, environment } = servicesWith(lines).access!;
    expect([command!.includes('--postgres'), environment!.MUSTER_POSTGRES_URL]).toEqual([createsRoles, url]);
  });

  withCompose('publishes AMQP once and on loopback, even if the other ports are open', () => {
    writeFileSync(at('.env'), `${made}MUSTER_BIND=0.0.0.0\n`);
    const rendered = ['single', 'cluster'].map((profile) => JSON.parse(config(profile).out) as Compose);
    writeFileSync(at('.env'), made);
    for (const { services } of rendered) {
      const ports = Object.values(services).flatMap((service) => service.ports ?? []);
      expect(ports.filter(({ target }) => target === 5672)).toMatchObject([{ host_ip: '127.0.0.1' }]);
    }
  });

  withCompose('tells each Redis its memory limit, and mounts one blob store everywhere', () => {
    const { services } = everything();
    for (const name of ['redis', 'redis-1', 'redis-2', 'redis-3'])
      expect([services[name]!.mem_limit, services[name]!.environment!.REDIS_MEMORY_MB]).toEqual([`${2 ** 32}`, '4096']);
    for (const name of ['manager', 'api', 'agents', 'greeter']) {
      const mount = services[name]!.volumes?.find(({ source }) => source === 'blobs');
      expect(services[name]!.environment!.MUSTER_BLOBS).toBe(`file://${mount?.target}`);
    }
  });

  withCompose('rejects an unknown key', () => {
    const wrong = read('deploy/compose/compose.yaml').replace(
      'healthcheck: { disable: true }',
      'healthchek: { disable: true }',
    );
    expect(() => everything(wrong)).toThrow('healthchek');
  });
});

// ---------------------------------------------------------------- rules for every service

/** Services without a health check, each with its reason. */
const UNCHECKED: Readonly<Record<string, string>> = {
  access: 'runs once and ends',
  topology: 'runs once and ends',
  jaeger: 'its image has nothing to ask with',
  loki: 'its image has nothing to ask with',
  python: 'it listens on no port, and the API reports whether it is online',
};
const OURS = ['access', 'topology', 'manager', 'api', 'agents', 'greeter'];
const FORBIDDEN_MOUNTS = /docker\.sock|containerd\.sock|podman\.sock|^\/(etc|proc|sys|dev|var|root|home)?(\/|$)/;
/** Time after the drain to flush accepted work, spans and log lines. */
const AFTER_DRAIN_MS = 10_000;

function problems(name: string, service: Service): string[] {
  const found: string[] = [];
  const ours = OURS.includes(name);
  const needs = (holds: boolean, what: string): void => {
    if (!holds) found.push(`${name}: ${what}`);
  };
  needs(
    ours || name === 'python' ? service.image.endsWith(':local') : isPinned(service.image),
    `the image ${service.image} is not pinned`,
  );
  needs(service.privileged !== true && service.pid !== 'host' && service.network_mode !== 'host', 'it is privileged');
  needs(service.read_only === true, 'its root can be written');
  needs(service.cap_drop?.includes('ALL') === true && (service.cap_add ?? []).length === 0, 'it has capabilities');
  needs(service.security_opt?.includes('no-new-privileges:true') === true, 'it may gain privileges');
  needs(service.user !== 'root' && service.user !== '0', 'it is root');
  for (const { type, source, read_only: readOnly } of service.volumes ?? []) {
    if (type !== 'bind') continue;
    needs(readOnly === true, `${source} can be written`);
    needs(source.startsWith(copy) || !FORBIDDEN_MOUNTS.test(source), `${source} is the machine's own`);
  }
  for (const { target, host_ip: host } of service.ports ?? [])
    needs(host === '127.0.0.1', `port ${target} is open to everybody`);
  const unchecked = service.healthcheck === undefined || service.healthcheck.disable === true;
  needs(unchecked === name in UNCHECKED, unchecked ? 'it has no health check' : 'it has a health check by now');
  if (ours) {
    const env = Object.fromEntries(
      Object.entries(service.environment ?? {}).map(([key, value]) => [key, value ?? undefined]),
    );
    for (const variable of ['PGUSER', 'PGPASSWORD']) delete env[variable];
    if (name === 'access') for (const other of made.matchAll(/^[A-Z_]+(?==)/gm)) delete env[other[0]];
    else found.push(...wrongUser(service, env).map((what) => `${name}: ${what}`));
    found.push(...wrongSettings(env).map((what) => `${name}: ${what}`));
    const wrong = wrongCommand(
      [...(service.entrypoint ?? []), ...(service.command ?? [])].flatMap((word) => word.split(' ')),
    );
    needs(wrong === undefined, wrong ?? '');
    const probe = service.healthcheck?.test?.slice(1);
    if (!unchecked) needs(wrongCommand(probe!) === undefined, `its health check ${probe} is no command`);
    needs(
      seconds(service.stop_grace_period!) * 1000 >= Number(env.MUSTER_DRAIN_MS) + AFTER_DRAIN_MS,
      'it is killed while it drains',
    );
  }
  return found;
}

/** Each service has exactly one login, its own, except for the service that creates the logins. */
function wrongUser({ entrypoint, environment }: Service, env: Readonly<Record<string, string | undefined>>): string[] {
  const [, kind, id] = /reference-agent\.js (\S+) "(\S+?)\$+\(hostname\)"/.exec(String(entrypoint)) ?? [];
  const agent = kind === undefined ? undefined : ([kind, `${id}0123456789ab`] as const);
  const others = Object.keys(env).filter((name) => name !== 'MUSTER_PASSWORD');
  const told = others.filter((name) => Object.values(secrets).some((secret) => env[name]?.includes(secret)));
  const hasOwnRole = environment!.PGUSER === env.MUSTER_USER && environment!.PGPASSWORD === env.MUSTER_PASSWORD;
  return [
    ...(hasOwnRole ? [] : ['it has another login in PostgreSQL']),
    ...wrongLogin(env, secrets, read('deploy/compose/agents.yaml'), agent),
    ...told.map((name) => `it is told ${name}`),
  ];
}

function seconds(text: string): number {
  const parts = /^(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?$/.exec(text)!;
  return Number(parts[1] ?? 0) * 3600 + Number(parts[2] ?? 0) * 60 + Number(parts[3] ?? 0);
}

const allProblems = ({ services }: Compose): string[] =>
  Object.entries(services).flatMap(([name, service]) => problems(name, service));

withCompose('every service is pinned, hardened, health-checked, and uses only existing settings and commands', () => {
  const compose = everything();
  expect(Object.keys(compose.services)).toEqual(
    expect.arrayContaining([...OURS, 'rabbitmq', 'redis', 'sentinel-3', 'grafana', 'postgres']),
  );
  expect(allProblems(compose)).toEqual([]);
});

withCompose.each([
  ['image: grafana/loki:3.5.3', 'image: grafana/loki', 'loki: the image grafana/loki is not pinned'],
  ['image: grafana/loki:3.5.3', 'image: grafana/loki:latest', 'loki: the image grafana/loki:latest is not pinned'],
  ['    user: postgres\n', '    user: postgres\n    privileged: true\n', 'postgres: it is privileged'],
  ['  read_only: true\n', '', 'manager: its root can be written'],
  ['  cap_drop: [ALL]\n', '', 'redis-2: it has capabilities'],
  ['- loki:/loki', '- /var/run/docker.sock:/var/run/docker.sock:ro', "loki: /var/run/docker.sock is the machine's own"],
  ["'${MUSTER_BIND:-127.0.0.1}:9090:9090'", "'9090:9090'", 'prometheus: port 9090 is open to everybody'],
  ['MUSTER_API_PORT:', 'MUSTER_HTTP_PORT:', 'api: MUSTER_HTTP_PORT is no setting'],
  [
    "MUSTER_DRAIN_MS: '30000'",
    "MUSTER_DRAIN_MS: 'soon'",
    'manager: MUSTER_DRAIN_MS: "soon" is not a whole number; use digits only, such as 30000',
  ],
  ["MUSTER_DRAIN_MS: '30000'", "MUSTER_DRAIN_MS: '45000'", 'agents: it is killed while it drains'],
  ['command: [manager]', 'command: [manger]', "manager: there is no command 'manger'"],
  ['reference-agent.js code-review', 'reference-agent.js code-rewiev', "agents: there is no agent 'code-rewiev'"],
  [
    'test: [CMD, muster, health, --ready]',
    'test: [CMD, muster, health, --raedy]',
    'manager: its health check muster,health,--raedy is no command',
  ],
  [
    'MUSTER_USER: muster.pool.greeter',
    'MUSTER_USER: muster.pool.code-review',
    "greeter: greeter-0123456789ab may not speak as itself: the message was sent by the user 'muster.pool.code-review'",
  ],
  ['PGUSER: muster.pool.greeter', 'PGUSER: muster', 'greeter: it has another login in PostgreSQL'],
  [':-amqp://rabbitmq', ':-amqp://muster:${RABBITMQ_PASSWORD}@rabbitmq', 'agents: it is told AMQP_URL'],
])('detects a mistake: %s -> %s', (right, wrong, problem) => {
  const text = read('deploy/compose/compose.yaml');
  expect(text).toContain(right);
  expect(allProblems(everything(text.replace(right, wrong)))).toContain(problem);
});

// ---------------------------------------------------------------- consistency between files

const compose = parse(read('deploy/compose/compose.yaml'), { merge: true, maxAliasCount: -1 }) as Compose;

it('.env defines every variable that compose.yaml uses, and its example contains no secret values', () => {
  const asked = new Set(
    [...read('deploy/compose/compose.yaml').matchAll(/(?<!\$)\$\{([A-Z_]+)/g)].map((match) => match[1]!),
  );
  // Compose itself reads COMPOSE_PROFILES. `access` reads all of .env.
  const indirect = ['COMPOSE_PROFILES', 'MUSTER_APP_PASSWORD'];
  const names = [...made.matchAll(/^#?([A-Z_]+)=/gm)].map((match) => match[1]!);
  expect(new Set(names.filter((name) => !indirect.includes(name)))).toEqual(asked);
  for (const [, name, value] of read('deploy/compose/.env.example').matchAll(/^([A-Z_]+)=(.*)$/gm))
    expect([name, value === '']).toEqual([name, name! in secrets]);
});

it('adding a pool generates its password and changes nothing else', () => {
  const pools = read('deploy/compose/agents.yaml');
  const added = pools.replace('agents:\n', 'agents:\n  - { id: night-shift, pool: true, capabilities: [watch] }\n');
  const before = `${made}MUSTER_BIND=0.0.0.0`;
  inFolder({ 'agents.yaml': added, '.env.example': read('deploy/compose/.env.example'), '.env': before }, (folder) => {
    execFileSync('sh', [`${DEPLOY}/secrets.sh`, `${folder}/.env`]);
    const after = readFileSync(`${folder}/.env`, 'utf8');
    expect(after.slice(0, before.length)).toBe(before);
    expect(after.slice(before.length)).toMatch(/^\nMUSTER_POOL_NIGHT_SHIFT_PASSWORD=[0-9a-f]{48}\n$/);
  });
});

const ROSTERS = [
  {
    agents: [
      { capabilities: ['id', 'name'], pool: true, id: 'night-shift' },
      { id: 'team/solo_2', capabilities: ['watch'], submits: ['pool'] },
      { id: '7up', pool: false, capabilities: ['a'] },
    ],
    users: [
      { role: 'publisher', instances: ['shop'], name: 'web-shop' },
      { name: 'manager', role: 'manager' },
    ],
  },
  { users: [{ name: 'ops', role: 'operator' }], agents: [{ id: 'web', pool: true, capabilities: ['a'] }] },
  { agents: [{ id: 'web', pool: true, capabilities: ['a'] }] },
];
const NOTATIONS = [
  {},
  { indentSeq: false },
  { defaultStringType: 'QUOTE_DOUBLE', defaultKeyType: 'PLAIN' },
  { defaultStringType: 'QUOTE_SINGLE' },
  { collectionStyle: 'flow' },
] as const;

it('generates exactly the passwords that `access apply` needs, however the roster is written', () => {
  for (const roster of ROSTERS)
    for (const notation of NOTATIONS) {
      const lists = Object.entries(roster).map(
        ([key, list]) => `${key}:\n${stringify(list, notation).replace(/^(?=.)/gm, '  ')}`,
      );
      const text = `# - { id: unused, pool: true }\n${lists.join('')}`.replaceAll('\n', ' # name: other\r\n');
      const needed = brokerUsers('muster', readRoster(parse(text))).map(({ name }) => variableOf(name));
      inFolder({ 'agents.yaml': text, 'users.env.example': '' }, (folder) => {
        execFileSync('sh', [`${DEPLOY}/secrets.sh`, `${folder}/users.env`]);
        const generated = readFileSync(`${folder}/users.env`, 'utf8').match(/^\w+(?==[0-9a-f]{48}$)/gm);
        expect([text, generated?.sort()]).toEqual([text, needed.sort()]);
      });
    }
});

it('an empty secret, as in a copy of the example, gets a generated value', () => {
  const example = read('deploy/compose/.env.example');
  inFolder({ '.env.example': example, '.env': example }, (folder) => {
    execFileSync('sh', [`${DEPLOY}/secrets.sh`, `${folder}/.env`]);
    const after = readFileSync(`${folder}/.env`, 'utf8');
    expect(after.match(/^REDIS_PASSWORD=.*$/gm)).toEqual([expect.stringMatching(/=[0-9a-f]{48}$/)]);
  });
});

it('files that were saved on Windows get their secrets, and keep their values', () => {
  const windows = (text: string): string => `\ufeff${text.replaceAll('\n', '\r\n')}`;
  const example = windows(read('deploy/compose/.env.example'));
  inFolder({ '.env.example': example, '.env': windows('REDIS_PASSWORD=\nRABBITMQ_PASSWORD=kept\n') }, (folder) => {
    execFileSync('sh', [`${DEPLOY}/secrets.sh`, `${folder}/.env`]);
    expect(readFileSync(`${folder}/.env`, 'utf8')).toMatch(
      /^REDIS_PASSWORD=[0-9a-f]{48}\nRABBITMQ_PASSWORD=kept\n(\w+=[0-9a-f]{48}\n)+$/,
    );
  });
});

it('every Redis in the group is configured with the Sentinels', () => {
  for (const name of ['redis-1', 'redis-2', 'redis-3']) {
    const asked = String(compose.services[name]!.environment!.REDIS_SENTINELS).split(' ');
    expect([name, asked]).toEqual([name, Object.keys(compose.services).filter((one) => one.startsWith('sentinel-'))]);
  }
});

it('Prometheus discovers every pool under one name, so a copied service is scraped too', () => {
  const pools = Object.values(compose.services).filter(({ image }) => image === 'muster-agents:local');
  expect(pools.map(({ networks }) => networks?.default?.aliases)).toEqual([['agents'], ['agents']]);
  expect(read('deploy/compose/prometheus/prometheus.yml')).toContain('names: [manager, api, agents]');
});

it('addresses and ports agree', () => {
  const env = compose.services.manager!.environment!;
  const prometheus = parse(read('deploy/compose/prometheus/prometheus.yml')) as {
    scrape_configs: { job_name: string; dns_sd_configs: { names: string[]; port: number }[] }[];
  };
  for (const { job_name: job, dns_sd_configs: targets } of prometheus.scrape_configs) {
    for (const { names, port } of targets) {
      for (const name of names) expect(compose.services).toHaveProperty(name);
      expect([job, port]).toEqual([job, job === 'muster' ? Number(env.MUSTER_METRICS_PORT) : 15692]);
    }
  }
  const example = read('deploy/compose/.env.example');
  const loki = parse(read('deploy/compose/loki/config.yaml')) as { server: { http_listen_port: number } };
  expect(example).toContain(`MUSTER_LOKI_URL=http://loki:${loki.server.http_listen_port}\n`);
  const jaeger = parse(read('deploy/compose/jaeger/config.yaml')) as {
    receivers: { otlp: { protocols: { http: { endpoint: string } } } };
    service: {
      extensions: string[];
      pipelines: { traces: Record<'receivers' | 'processors' | 'exporters', string[]> };
    };
  } & Record<string, Record<string, unknown>>;
  const otlp = jaeger.receivers.otlp.protocols.http.endpoint.split(':')[1];
  expect(example).toContain(`OTEL_EXPORTER_OTLP_ENDPOINT=http://jaeger:${otlp}\n`);
  // The components that its pipeline refers to exist.
  const { extensions, pipelines } = jaeger.service;
  expect(Object.keys(jaeger.extensions!).sort()).toEqual([...extensions].sort());
  for (const part of ['receivers', 'processors', 'exporters'] as const) {
    expect(Object.keys(jaeger[part]!).sort()).toEqual([...pipelines.traces[part]].sort());
  }
  const sources = parse(read('deploy/grafana/provisioning/datasources/muster.yml')) as {
    datasources: { url: string }[];
  };
  for (const { url } of sources.datasources) expect(compose.services).toHaveProperty(new URL(url).hostname);
});

it('every mounted file exists', () => {
  const { existsSync } = require('node:fs') as typeof import('node:fs');
  const mounts = [...read('deploy/compose/compose.yaml').matchAll(/(\.\.?\/[\w./-]+):\/[\w./-]+:ro/g)].map(
    (match) => match[1]!,
  );
  expect(mounts.length).toBeGreaterThan(8);
  expect(mounts.filter((path) => !existsSync(`${DEPLOY}/compose/${path}`))).toEqual([]);
});

itWith('promtool')('promtool accepts the Prometheus configuration, and rejects one with a mistake', () => {
  const text = read('deploy/compose/prometheus/prometheus.yml').replace(
    '/etc/prometheus/rules',
    `${DEPLOY}/prometheus/rules`,
  );
  const check = (content: string) =>
    inFolder({ 'prometheus.yml': content }, (cwd) => run('promtool', ['check', 'config', 'prometheus.yml'], { cwd }));
  const judged = check(text);
  expect(judged).toMatchObject({ ok: true });
  expect(judged.said).toContain('SUCCESS: 2 rule files found');
  expect(check(text.replace('scrape_configs:', 'scrape_config:')).ok).toBe(false);
});

it('exactly one service builds each local image', () => {
  const local = Object.values(compose.services).filter(({ image }) => image.endsWith(':local'));
  const built = local.filter(({ build }) => build !== undefined).map(({ image }) => image);
  expect(built.sort()).toEqual([...new Set(local.map(({ image }) => image))].sort());
});
