// Renders the Helm chart, and generates values for it.
import { join } from 'node:path';
import * as fc from 'fast-check';
import { parseAllDocuments } from 'yaml';
import type { Resource } from './kubernetes.js';
import { DEPLOY, inFolder, run } from './tools.js';

export const CHART = join(DEPLOY, 'k8s/chart');

// biome-ignore lint/suspicious/noExplicitAny: values.schema.json describes them.
export type Values = Record<string, any>;

/** Throws Helm's message if it refuses the values. */
export function render(values: Values = {}, release = 'muster'): Resource[] {
  const { ok, out, said } = inFolder({ 'values.json': JSON.stringify(values) }, (cwd) =>
    run('helm', ['template', release, CHART, '--namespace=muster', '--values=values.json'], { cwd }),
  );
  if (!ok) throw new Error(said);
  // Kubernetes reads YAML 1.1, in which `on` and `1_000` are not strings.
  return parseAllDocuments(out, { version: '1.1' }).flatMap((document) => {
    if (document.errors.length > 0) throw document.errors[0];
    return document.toJS() ?? [];
  });
}

const some = <T>(...items: T[]) => fc.constantFrom(...items);
const optional = (fields: Record<string, fc.Arbitrary<unknown>>): fc.Arbitrary<Values> =>
  fc.record(fields, { requiredKeys: [], noNullPrototype: true });
const merged = (...parts: fc.Arbitrary<Values>[]): fc.Arbitrary<Values> =>
  fc.tuple(...parts).map((all) => Object.assign({}, ...all));
/** A list with one item for each name of a subset. */
const named = (names: string[], itemOf: (name: string) => fc.Arbitrary<Values>) =>
  fc.subarray(names).chain((chosen) => fc.tuple(...chosen.map(itemOf)));

/** Text that has a meaning in YAML, templates, URLs, shells or Kubernetes. */
const text = fc
  .array(
    some(
      '$(POD_NAME)',
      '$$',
      '"',
      "'",
      ': ',
      ' #',
      '\n---\n',
      '{{ . }}',
      '<no value>',
      '@/%',
      '\\',
      'é😀',
      '007',
      'no',
    ),
    { minLength: 1, maxLength: 4 },
  )
  .map((parts) => parts.join(''));
const password = (owner: string) => text.map((rest) => `password-of-${owner}${rest}.`);
const existing = (owner: string, field: string) =>
  merged(some({ existingSecret: `of-${owner}` }), optional({ [field]: some('1', 'on') }));
const login = (owner: string) =>
  fc.oneof(some({}), fc.record({ password: password(owner) }), existing(owner, 'passwordKey'));

const workload = optional({
  settings: fc.record({ GREETING: text }),
  drainSeconds: some(0, 600, 86_400),
  internet: fc.boolean(),
  podAnnotations: fc.record({ note: text }),
  nodeSelector: some({ size: '1' }),
});

const releases = fc.oneof(
  some({}),
  fc
    .shuffledSubarray([undefined, '42', '1e3', 'V1.2+b', 'v1.2-b', 'a'.repeat(7), 'f'.repeat(64)], {
      minLength: 1,
      maxLength: 3,
    })
    .map(([release, ...old]) => ({
      release,
      oldReleases: old.map((one) => ({ release: one, image: 'old:1', capabilities: ['retired'] })),
    })),
);

function pool(name: string): fc.Arbitrary<Values> {
  const sdk = merged(
    optional({ login: login(name), concurrency: some(1, 10_000) }),
    some<Values>({}, { replicas: 0 }, { replicas: 10 }, { autoscaling: { minReplicas: 0, maxReplicas: 1_000_000 } }),
  );
  const http = merged(some({ kind: 'http' }), fc.record({ apiKey: existing(name, 'key'), probes: fc.boolean() }));
  return merged(
    some({ name, image: 'own:1.10', capabilities: ['null', 'a_b'] }),
    fc.oneof(sdk, sdk, http),
    releases,
    workload,
  );
}

/** The ports that a client needs for each generated URL. */
export const PORTS: Readonly<Record<string, readonly number[]>> = {
  'amqps://mq.test': [5671],
  'amqps://a.test:1001/v,amqps://b.test/v': [1001, 5671],
  'https://mq.test': [443],
  'https://mq.test:15671/a': [15671],
  'rediss://[fd00::1]': [6379],
  'rediss+sentinel://a.test,b.test:1002/main': [26379, 1002, 6379],
  'rediss+cluster://a.test:1003,b.test:1004': [1003, 1004],
  'postgres://pg.test/db?sslmode=verify-full': [5432],
  'postgresql://pg.test:6432/db?sslmode=require': [6432],
  'https://s3.test:9000': [9000],
  'http://traces.test:4317': [4317],
  'http://loki.test': [80],
};
const url = (start: string) => some(...Object.keys(PORTS).filter((one) => one.startsWith(start)));

function server(kind: string, addresses: Record<string, fc.Arbitrary<string>>): fc.Arbitrary<Values> {
  const admin = fc.oneof(existing(kind, 'usernameKey'), fc.record({ username: text, password: password(kind) }));
  const logins = [
    fc.record({ admin }),
    ...(kind === 'rabbitmq' ? [] : [fc.record({ sharedLogin: existing(`${kind}-url`, 'key') })]),
  ];
  return fc.oneof(
    fc.record({ admin: login(kind) }),
    merged(fc.record(addresses), fc.oneof(...logins), optional({ ca: existing(`${kind}-ca`, 'key') })),
  );
}

export const releaseName = some('muster', 'a', '1.0', 'x'.repeat(53), 'muster-is-twenty-abc');

export const values: fc.Arbitrary<Values> = merged(
  fc.record({
    pools: named(['api', '7', 'p'.repeat(20)], pool),
    publishers: named(['shop', 'true'], (name) =>
      fc.record({ name: some(name), login: login(name), sdk: fc.boolean() }),
    ),
    manager: merged(workload, optional({ login: login('manager') })),
    api: workload,
    rabbitmq: server('rabbitmq', { url: url('amqps'), managementUrl: url('https://mq') }),
    redis: server('redis', { url: url('rediss') }),
    postgres: fc.oneof(some({ enabled: false }), {
      weight: 4,
      arbitrary: server('postgres', { url: url('postgres') }),
    }),
    blobs: fc.oneof(
      some<Values>({}, { volume: { enabled: false } }),
      merged(
        some({ url: 's3://bucket/a' }),
        optional({ region: some('eu-west-1'), endpoint: url('https://s3'), existingSecret: some('of-bucket') }),
      ),
    ),
    networkPolicy: some<Values>(
      { enabled: true },
      { enabled: true, apiFrom: [], monitoringFrom: [], publishersFrom: [] },
    ),
    passwords: some<Values>({}, { rotate: true }, { existingSecret: 'of-all' }),
    settings: merged(some({ MUSTER_PREFIX: 'muster' }, { MUSTER_PREFIX: 'other' }), optional({ SHARED: text })),
  }),
  fc.oneof(
    some<Values>({}, { jaeger: { enabled: true } }),
    fc.record({ traces: fc.record({ endpoint: url('http://traces') }) }),
  ),
  optional({
    image: some({ registry: 'registry.test:5000/a', tag: '1.10', pullSecrets: ['123'] }),
    loki: fc.record({ url: url('http://loki'), tenant: some('1') }),
    ingress: fc.record({ host: some('muster.test'), annotations: fc.record({ note: text }) }),
    monitoring: some({ enabled: true, labels: { release: '1' } }),
  }),
);
