// Checks network policies against the connections that the manifests and the code use: every required connection is
// allowed at both ends, and no other.
import type { Container, EnvVar, Labels, Resource } from './kubernetes.js';

interface Rule {
  readonly from?: readonly Peer[];
  readonly to?: readonly Peer[];
  readonly ports?: readonly { readonly port: number; readonly endPort?: number }[];
}
interface Peer {
  readonly podSelector?: { readonly matchLabels?: Labels };
  readonly namespaceSelector?: { readonly matchLabels?: Labels };
}
interface Pod {
  readonly name: string;
  readonly labels: Labels;
  readonly ports: readonly number[];
  readonly containers: readonly Container[];
}

/** Externally created Secrets (by the operator, or the administrator of the broker and store), and their contents. */
export const SECRETS_FROM_OUTSIDE: Readonly<Record<string, readonly string[]>> = {
  'muster-broker': ['AMQP_URL', 'MUSTER_MANAGEMENT_URL'],
  'muster-redis': ['REDIS_URL', 'MUSTER_USER', 'MUSTER_PASSWORD'],
  'muster-postgres': ['MUSTER_POSTGRES_URL', 'POSTGRES_ADMIN_URL'],
  'muster-blobs': ['MUSTER_BLOBS', 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_REGION', 'AWS_ENDPOINT_URL_S3'],
  'muster-webhooks': [],
  'muster-notifications': ['MUSTER_DASHBOARD_URL'],
  'muster-rabbitmq-default-user': ['username', 'password'],
};
/** The possible ports of the addresses in those Secrets. */
const BY_SECRET: Readonly<Record<string, readonly number[]>> = {
  // Without TLS and with it.
  AMQP_URL: [5672, 5671],
  // Without TLS and with it; Sentinels; the endpoint of Azure Managed Redis, and its first and last shard.
  REDIS_URL: [6379, 6380, 26379, 10000, 8500, 8599],
  // Directly, and through a pooler.
  MUSTER_POSTGRES_URL: [5432, 6432],
};
const MANAGEMENT = [15672, 15671];
/**
 * The Cluster Operator's pods: AMQP, with TLS once it is turned on; management for the operator; metrics; epmd and
 * distribution.
 */
const BROKER_PORTS = [5672, 5671, 15672, 15692, 4369, 25672];
/** Broker metrics. The policy for all pods allows them even if the broker is external. */
const BROKER_METRICS = 15692;
/**
 * DNS; the Kubernetes API, for peer discovery of the broker; MUSTER_JAEGER_ENDPOINT, in addition to the configured OTLP
 * endpoint; the receivers of notifications; the bucket; the API.
 */
const BESIDES: readonly (readonly [policy: string, ports: readonly number[]])[] = [
  ['muster-names', [53, 5353]],
  ['muster-rabbitmq', [443, 6443, 4369, 25672]],
  ['muster-access', MANAGEMENT],
  ['muster-notifications', [443]],
  ['muster-blobs', [443]],
  ['muster-agents', [8009]],
  ['muster-servers', [14268, 4317, 4318, 3100, ...Object.values(BY_SECRET).flat()]],
];
/** Probes come from the kubelet, which policies do not restrict. */
const has = (labels: Labels, wanted: Labels = {}): boolean =>
  Object.entries(wanted).every(([name, value]) => labels[name] === value);

function podsOf(all: readonly Resource[]): Pod[] {
  const workloads = all.filter(({ kind }) => ['Deployment', 'StatefulSet', 'Job'].includes(kind));
  const operated = all.filter(({ kind }) => kind === 'RabbitmqCluster');
  return [
    ...workloads.map(({ metadata, spec }) => {
      const { metadata: pod, spec: of } = spec.template as {
        metadata: { labels: Labels };
        spec: { containers: Container[]; initContainers?: Container[] };
      };
      const containers = [...(of.initContainers ?? []), ...of.containers];
      const ports = containers.flatMap((one) => (one.ports ?? []).map(({ containerPort }) => containerPort));
      return { name: metadata.name, labels: pod.labels, ports, containers };
    }),
    ...operated.map(({ metadata: { name, labels } }) => ({
      name,
      labels: { 'app.kubernetes.io/name': name, ...labels },
      ports: BROKER_PORTS,
      containers: [],
    })),
  ];
}

/** The destinations of a container: the name of one of our pods, or undefined for an external one. */
function targetsOf(
  { env = [], envFrom = [] }: Container,
  all: readonly Resource[],
): { host?: string; ports: readonly number[] }[] {
  const maps = envFrom.map(({ configMapRef }) => configMapRef?.name);
  const settings = all
    .filter(({ kind, metadata }) => kind === 'ConfigMap' && maps.includes(metadata.name))
    .flatMap(({ data = {} }) => Object.entries(data).map(([name, value]): EnvVar => ({ name, value })));
  const secrets = envFrom.flatMap(({ secretRef }) => SECRETS_FROM_OUTSIDE[secretRef?.name ?? ''] ?? []);
  const management = secrets.includes('MUSTER_MANAGEMENT_URL') ? [{ ports: MANAGEMENT }] : [];
  const named = [...settings, ...env].flatMap(({ name, value, valueFrom }) => {
    if (valueFrom?.secretKeyRef !== undefined) return name in BY_SECRET ? [{ ports: BY_SECRET[name]! }] : [];
    const url = /^[a-z+]+:\/\/(?:[^@/]*@)?([\w.-]+):(\d+)/.exec(value ?? '');
    return url === null ? [] : [{ host: url[1]!, ports: [Number(url[2])] }];
  });
  return [...management, ...named];
}

/** Validates the policies of one build. A build without policies restricts nothing. */
export function wrongPolicies(all: readonly Resource[]): string[] {
  const policies = all.filter(({ kind }) => kind === 'NetworkPolicy');
  if (policies.length === 0) return [];
  const found: string[] = [];
  const pods = podsOf(all);
  const rulesFor = (pod: Pod, way: 'ingress' | 'egress'): Rule[] =>
    policies.filter(({ spec }) => has(pod.labels, spec.podSelector.matchLabels)).flatMap(({ spec }) => spec[way] ?? []);
  const opens = ({ ports }: Rule, port: number): boolean =>
    ports?.some((one) => one.port <= port && port <= (one.endPort ?? one.port)) === true;
  const letsIn = (rule: Rule, from: Pod): boolean =>
    rule.from?.some(
      ({ podSelector, namespaceSelector }) =>
        podSelector !== undefined && namespaceSelector === undefined && has(from.labels, podSelector.matchLabels),
    ) === true;

  for (const pod of pods) {
    for (const port of pod.ports)
      if (!rulesFor(pod, 'ingress').some((rule) => opens(rule, port)))
        found.push(`${pod.name}: nobody may reach its port ${port}`);
    for (const { host, ports } of pod.containers.flatMap((one) => targetsOf(one, all))) {
      for (const port of ports) {
        const say = `${pod.name}: it may not reach ${host ?? 'what its Secret names'} on ${port}`;
        if (!rulesFor(pod, 'egress').some((rule) => opens(rule, port))) found.push(say);
        const target = pods.find(({ name }) => name === host);
        if (target !== undefined && !rulesFor(target, 'ingress').some((rule) => opens(rule, port) && letsIn(rule, pod)))
          found.push(say);
      }
    }
  }
  for (const { metadata, spec } of policies) {
    const chosen = pods.filter(({ labels }) => has(labels, spec.podSelector.matchLabels));
    const listened = chosen.flatMap(({ ports }) => ports);
    // A policy for an external server allows nothing.
    for (const { ports = [] } of (spec.ingress ?? []) as Rule[])
      for (const { port } of chosen.length > 0 ? ports : [])
        if (![...listened, BROKER_METRICS].includes(port))
          found.push(`NetworkPolicy ${metadata.name}: nobody listens on ${port}`);
    const asked = BESIDES.find(([name]) => name === metadata.name)?.[1] ?? [];
    for (const { ports = [], to } of (spec.egress ?? []) as Rule[]) {
      if (ports.length === 0 && to === undefined) found.push(`NetworkPolicy ${metadata.name}: it opens everything`);
      for (const { port } of ports)
        if (!asked.includes(port)) found.push(`NetworkPolicy ${metadata.name}: nobody asks on ${port}`);
    }
  }
  return [...new Set(found)];
}
