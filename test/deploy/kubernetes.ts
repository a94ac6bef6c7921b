// Builds deploy/k8s as a cluster would receive it, and checks our rules beyond the schemas.
import { parseAllDocuments } from 'yaml';
import { referenceAgents } from '../../samples/src/agents.js';
import { loadMetrics } from '../../src/app/catalog.js';
import { taskQueue } from '../../src/base/bus/topology.js';
import { isPinned, isSetting, wrongCommand, wrongLogin, wrongSettings } from './known.js';
import { rules } from './monitoring.js';
import { SECRETS_FROM_OUTSIDE, wrongPolicies } from './policies.js';
import { metricsIn } from './promql.js';
import { run } from './tools.js';

interface Probe {
  readonly httpGet?: { readonly path: string; readonly port: string | number };
  readonly exec?: object;
}
export interface EnvVar {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly secretKeyRef?: { name: string; key: string; optional?: boolean };
    readonly fieldRef?: { fieldPath: string };
  };
}
export interface Container {
  readonly name: string;
  readonly image: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly EnvVar[];
  readonly envFrom?: readonly {
    readonly configMapRef?: { readonly name: string };
    readonly secretRef?: { readonly name: string; readonly optional?: boolean };
  }[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts?: readonly { readonly name: string; readonly mountPath: string }[];
  readonly lifecycle?: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } };
  readonly livenessProbe?: Probe;
  readonly readinessProbe?: Probe;
  readonly startupProbe?: Probe;
  readonly resources?: { readonly limits?: { memory?: string }; readonly requests?: { cpu?: string; memory?: string } };
  readonly securityContext?: {
    readonly allowPrivilegeEscalation?: boolean;
    readonly readOnlyRootFilesystem?: boolean;
    readonly privileged?: boolean;
    readonly capabilities?: { readonly drop?: readonly string[]; readonly add?: readonly string[] };
  };
}
export interface PodSpec {
  readonly containers: readonly Container[];
  readonly initContainers?: readonly Container[];
  readonly volumes?: readonly Readonly<Record<string, unknown>>[];
  readonly securityContext?: {
    readonly runAsNonRoot?: boolean;
    readonly seccompProfile?: { readonly type: string };
    readonly fsGroup?: number;
    readonly fsGroupChangePolicy?: string;
  };
  readonly automountServiceAccountToken?: boolean;
  readonly terminationGracePeriodSeconds?: number;
  readonly topologySpreadConstraints?: readonly { readonly labelSelector: { readonly matchLabels: Labels } }[];
  readonly hostNetwork?: boolean;
  readonly hostPID?: boolean;
  readonly hostIPC?: boolean;
}
export type Labels = Readonly<Record<string, unknown>>;
export interface Resource {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly labels?: Labels;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  // biome-ignore lint/suspicious/noExplicitAny: each kind has its own shape, which the schemas validate.
  readonly spec?: any;
  readonly data?: Readonly<Record<string, string>>;
}

/** The kustomize output for a folder. */
export function build(folder: string): { readonly ok: boolean; readonly said: string; readonly resources: Resource[] } {
  const { ok, out, said } = run('kustomize', ['build', folder]);
  const documents = ok ? parseAllDocuments(out) : [];
  return { ok, said, resources: documents.map((document) => document.toJS() as Resource) };
}

/** In the home of the image's user. */
const ERLANG_COOKIE = '/var/lib/rabbitmq/.erlang.cookie';
const AFTER_DRAIN_MS = 10_000;

export const containersOf = ({ initContainers = [], containers }: PodSpec): Container[] => [
  ...initContainers,
  ...containers,
];

export const labelled = (labels: Labels | undefined, wanted: Labels): boolean =>
  Object.entries(wanted).every(([name, value]) => labels?.[name] === value);

/** Validates the objects of one build as a whole. */
export function problems(all: readonly Resource[]): string[] {
  const found: string[] = [];
  const of = (kind: string): Resource[] => all.filter((resource) => resource.kind === kind);
  const workloads = [...of('Deployment'), ...of('StatefulSet'), ...of('Job')];
  const pods = workloads.map(({ spec }) => spec.template.metadata.labels as Labels);
  for (const resource of all) {
    const say = (what: string): void => void found.push(`${resource.kind} ${resource.metadata.name}: ${what}`);
    // YAML does not parse `y`, `on` and numbers as strings, so the API server rejects them.
    for (const [name, value] of Object.entries(resource.metadata.labels ?? {}))
      if (typeof value !== 'string') say(`the label ${name} is no text`);
    if (resource.kind !== 'Namespace' && resource.metadata.namespace !== 'muster') say('it is in no namespace');
  }
  for (const workload of workloads) {
    const pod = workload.spec.template.spec as PodSpec;
    const say = (what: string): void => void found.push(`${workload.kind} ${workload.metadata.name}: ${what}`);
    for (const what of [...loosePod(pod), ...widenedVolumes(workload, pod)]) say(what);
    for (const { configMap } of (pod.volumes ?? []) as { configMap?: { name: string } }[])
      if (configMap !== undefined && !of('ConfigMap').some(({ metadata }) => metadata.name === configMap.name))
        say(`there is no ConfigMap ${configMap.name}`);
    for (const { labelSelector } of pod.topologySpreadConstraints ?? [])
      if (!labelled(workload.spec.template.metadata.labels, labelSelector.matchLabels))
        say('it spreads other pods than its own');
    for (const container of containersOf(pod)) {
      for (const what of wrongReferences(container, all)) say(what);
      if (isOurs(container)) for (const what of wrongMuster(workload, pod, container, all)) say(what);
    }
  }
  for (const { kind, metadata, spec } of [...of('Service'), ...of('PodDisruptionBudget'), ...of('PodMonitor')]) {
    const wanted = (kind === 'Service' ? spec.selector : spec.selector.matchLabels) as Labels;
    const isOperators = wanted['app.kubernetes.io/name'] === 'muster-rabbitmq' && of('RabbitmqCluster').length > 0;
    if (!isOperators && !pods.some((labels) => labelled(labels, wanted)))
      found.push(`${kind} ${metadata.name}: it selects nothing`);
  }
  for (const { metadata, spec } of of('PodMonitor')) {
    const named = new Set([
      ...workloads
        .flatMap(({ spec: one }) => (one.template.spec as PodSpec).containers.flatMap((c) => c.ports ?? []))
        .map(({ name }) => name),
      'prometheus',
    ]);
    for (const { port } of spec.podMetricsEndpoints)
      if (!named.has(port)) found.push(`PodMonitor ${metadata.name}: there is no port ${port}`);
  }
  found.push(...wrongPolicies(all));
  for (const scaled of of('ScaledObject')) found.push(...wrongScaling(scaled, all));
  return found;
}

/** Checks the Pod Security Standard `restricted`, and a few additional rules. */
export function loosePod(pod: PodSpec): string[] {
  const found: string[] = [];
  const needs = (holds: boolean, what: string): void => void (holds || found.push(what));
  needs(pod.securityContext?.runAsNonRoot === true, 'it may be root');
  needs(pod.securityContext?.seccompProfile?.type === 'RuntimeDefault', 'it has no seccomp profile');
  needs(pod.automountServiceAccountToken === false, 'it gets a token of Kubernetes');
  needs(!pod.hostNetwork && !pod.hostPID && !pod.hostIPC, "it uses the node's own namespaces");
  for (const volume of pod.volumes ?? []) needs(!('hostPath' in volume), "it mounts the node's files");
  for (const { name, image, securityContext: context, resources } of containersOf(pod)) {
    needs(isPinned(image), `${name}: the image ${image} is not pinned`);
    needs(context?.allowPrivilegeEscalation === false && !context.privileged, `${name}: it may gain privileges`);
    needs(
      context?.capabilities?.drop?.includes('ALL') === true && !context.capabilities.add,
      `${name}: it has capabilities`,
    );
    needs(context?.readOnlyRootFilesystem === true, `${name}: its root can be written`);
    needs(
      resources?.limits?.memory !== undefined && resources.requests?.cpu !== undefined,
      `${name}: it has no limits`,
    );
  }
  return found;
}

/**
 * With an fsGroup, the kubelet adds group permissions to every file of a volume claim at each start, unless it is
 * configured to check the root first.
 */
function widenedVolumes({ spec }: Resource, pod: PodSpec): string[] {
  const claims = ((spec.volumeClaimTemplates ?? []) as Resource[]).map(({ metadata }) => metadata.name);
  const { fsGroup, fsGroupChangePolicy: policy } = pod.securityContext ?? {};
  const found: string[] = [];
  if (claims.length > 0 && fsGroup !== undefined && policy !== 'OnRootMismatch')
    found.push('the modes of all its files are changed at every start');
  // Erlang refuses to start if others can read its cookie.
  for (const { image, volumeMounts = [] } of pod.containers) {
    if (!/(^|\/)rabbitmq:/.test(image)) continue;
    const [innermost] = volumeMounts
      .filter(({ mountPath }) => ERLANG_COOKIE.startsWith(`${mountPath}/`))
      .sort((one, other) => other.mountPath.length - one.mountPath.length);
    if (claims.includes(innermost?.name ?? '')) found.push('its cookie is on the volume');
  }
  return found;
}

const isOurs = ({ image }: Container): boolean => /(^|\/)muster(-agents)?:/.test(image);

/** What a Secret of this build holds. */
function secretOf(name: string, all: readonly Resource[]): Record<string, string> | undefined {
  const secret = all.find(({ kind, metadata }) => kind === 'Secret' && metadata.name === name);
  if (secret === undefined) return undefined;
  const decoded = Object.entries(secret.data ?? {}).map(([key, value]) => [
    key,
    Buffer.from(value, 'base64').toString(),
  ]);
  return Object.fromEntries(decoded);
}

/**
 * The settings of the container; a value is undefined if only the cluster knows it. Passwords of other components are
 * excluded.
 */
function environmentOf(container: Container, all: readonly Resource[]): Record<string, string | undefined> {
  const maps = (container.envFrom ?? []).map(({ configMapRef, secretRef }) =>
    secretRef === undefined
      ? all.find(({ kind, metadata }) => kind === 'ConfigMap' && metadata.name === configMapRef?.name)?.data
      : Object.fromEntries((SECRETS_FROM_OUTSIDE[secretRef.name] ?? []).map((name) => [name, undefined])),
  );
  const own = (container.env ?? []).map(({ name, value, valueFrom }) => {
    const { name: secret = '', key = '' } = valueFrom?.secretKeyRef ?? {};
    return [name, value?.replace(/\$\(\w+\)/g, 'x') ?? secretOf(secret, all)?.[key]] as const;
  });
  return { ...Object.assign({}, ...maps), ...Object.fromEntries(own) };
}

function wrongReferences(container: Container, all: readonly Resource[]): string[] {
  const has = (kind: string, name: string): boolean =>
    all.some((one) => one.kind === kind && one.metadata.name === name);
  const from = container.envFrom ?? [];
  const maps = from.flatMap(({ configMapRef }) => configMapRef?.name ?? []).filter((name) => !has('ConfigMap', name));
  const whole = from
    .flatMap(({ secretRef }) => secretRef?.name ?? [])
    .filter((name) => !(name in SECRETS_FROM_OUTSIDE || has('Secret', name)));
  const secrets = (container.env ?? []).flatMap(({ valueFrom }) => valueFrom?.secretKeyRef ?? []);
  const names = (container.env ?? []).map(({ name }) => name);
  const inherited = environmentOf({ ...container, env: [] }, all);
  // Kubernetes expands references to earlier variables, and leaves the rest unchanged.
  const unset = (container.env ?? []).flatMap(({ value = '' }, i) =>
    [...value.matchAll(/\$\((\w+)\)/g)]
      .map((match) => match[1]!)
      .filter((name) => !(name in inherited || names.slice(0, i).includes(name))),
  );
  return [
    ...maps.map((name) => `there is no ConfigMap ${name}`),
    ...whole.map((name) => `there is no Secret ${name}`),
    ...secrets
      .filter(({ name, key }) => !(key in (secretOf(name, all) ?? {}) || SECRETS_FROM_OUTSIDE[name]?.includes(key)))
      .map(({ name, key }) => `there is no ${key} in a Secret ${name}`),
    ...unset.map((name) => `${name} is used before it is set`),
  ];
}

function wrongMuster(workload: Resource, pod: PodSpec, container: Container, all: readonly Resource[]): string[] {
  const env = environmentOf(container, all);
  const text = JSON.stringify([container.env, container.args]);
  const settings = Object.fromEntries(
    Object.entries(env).filter(
      ([name]) =>
        (isSetting(name) || !text.includes(`$(${name})`)) && !['POD_NAME', 'POSTGRES_ADMIN_URL'].includes(name),
    ),
  );
  const found = wrongSettings(settings);
  for (const name of ['AMQP_URL', 'REDIS_URL']) if (!(name in env)) found.push(`${name} is not set`);
  const entry = container.image.includes('muster-agents') ? 'reference-agent.js' : 'muster';
  const wrong = wrongCommand([entry, ...(container.args ?? [])]);
  if (wrong !== undefined) found.push(wrong);
  if (container.args?.[0] !== 'access') found.push(...wrongUser(workload, container, all));
  if (workload.metadata.name === 'muster-topology') return found;

  if (container.livenessProbe?.httpGet?.path !== '/healthz')
    found.push('it is restarted for something else than itself');
  const readiness = container.args?.[0] === 'api' ? '/readyz?needs=store' : '/readyz';
  if (container.readinessProbe?.httpGet?.path !== readiness) found.push('it is not asked whether it is ready');
  for (const probe of [container.startupProbe, container.livenessProbe, container.readinessProbe]) {
    // An API server opens its own port only once it has started.
    const isApiPort = container.args?.[0] === 'api' && probe === container.readinessProbe;
    const served = isApiPort ? env.MUSTER_API_PORT : env.MUSTER_METRICS_PORT;
    const port = container.ports?.find(({ name }) => name === probe?.httpGet?.port)?.containerPort;
    if (String(port) !== served) found.push(`it is probed on ${probe?.httpGet?.port}, and listens on ${served}`);
  }
  const delayMs = Number(container.lifecycle?.preStop.exec.command[1] ?? 0) * 1000;
  if (container.args?.[0] === 'api' && delayMs === 0) found.push('it stops while it still gets requests');
  const drainMs = delayMs + Number(env.MUSTER_DRAIN_MS);
  if ((pod.terminationGracePeriodSeconds ?? 30) * 1000 < drainMs + AFTER_DRAIN_MS)
    found.push('it is killed while it drains');
  return found;
}

/** Each container has exactly one login, its own, except for the container that creates the logins. */
function wrongUser({ metadata }: Resource, container: Container, all: readonly Resource[]): string[] {
  const { args: [kind, id] = [], image, env = [], envFrom = [] } = container;
  const made = all.filter((one) => one.metadata.labels?.['app.kubernetes.io/component'] === 'settings');
  const users = made.find(({ kind: one, metadata: { name } }) => one === 'Secret' && name.startsWith('muster-users'));
  const roster = made.find(({ data = {} }) => 'agents.yaml' in data)?.data?.['agents.yaml'] ?? '';
  // Pods are named after their Deployment, agents after their pod.
  const agent = image.includes('muster-agents')
    ? ([kind!, id!.replace('$(POD_NAME)', `${metadata.name}-x`)] as const)
    : undefined;
  const others = env.flatMap(({ name, valueFrom }) =>
    valueFrom?.secretKeyRef === undefined ||
    valueFrom.secretKeyRef.name === 'muster-blobs' ||
    ['MUSTER_PASSWORD', 'AMQP_URL', 'REDIS_URL', 'MUSTER_POSTGRES_URL'].includes(name)
      ? []
      : [name],
  );
  const own = { manager: 'muster-notifications', api: 'muster-webhooks' }[kind ?? ''];
  const whole = envFrom
    .flatMap(({ secretRef }) => secretRef?.name ?? [])
    .filter((name) => name !== own && name !== 'muster-blobs');
  return [
    ...wrongLogin(environmentOf(container, all), secretOf(users?.metadata.name ?? '', all) ?? {}, roster, agent),
    ...[...others, ...whole].map((name) => `it is told ${name}`),
  ];
}

function wrongScaling({ metadata, spec }: Resource, all: readonly Resource[]): string[] {
  const say = (what: string): string => `ScaledObject ${metadata.name}: ${what}`;
  const target = all.find(({ kind, metadata: one }) => kind === 'Deployment' && one.name === spec.scaleTargetRef.name);
  if (target === undefined) return [say(`there is no Deployment ${spec.scaleTargetRef.name}`)];
  const found = target.spec.replicas === undefined ? [] : [say('its Deployment says how many, too')];
  const agent = referenceAgents.get(target.spec.template.spec.containers[0].args[0]);
  // A backlog of a capability that other pools share says nothing about the size of this one.
  const others = [...referenceAgents.values()].flatMap((one) => (one === agent ? [] : one.definition.offers));
  const names = (agent?.definition.offers ?? []).flatMap(({ name }) =>
    others.some((one) => one.name === name) ? [] : name,
  );
  const queues = names.flatMap((name) =>
    ([0, 1, 2, 3] as const).map((priority) => taskQueue('muster', name, priority)),
  );
  // biome-ignore lint/suspicious/noExplicitAny: validated by its schema.
  const triggers = spec.triggers as any[];
  const watched = triggers.filter(({ type }) => type === 'rabbitmq').map(({ metadata: one }) => one.queueName);
  if (watched.join() !== queues.join()) found.push(say(`it watches ${watched.join(', ')}`));
  const kept = all
    .filter(({ metadata: one }) => one.name === 'muster-manager')
    .flatMap(({ spec: one }) => (one.template?.spec.containers ?? []) as Container[])
    .flatMap((manager) => environmentOf(manager, all).MUSTER_KEEP_QUEUES?.split(',') ?? []);
  for (const name of names)
    if (!kept.includes(name)) found.push(say(`managers remove the queues of ${name} when it has no pods`));
  const recorded = [...rules.flatMap(({ record }) => record ?? []), ...loadMetrics().metrics.map(({ name }) => name)];
  const asked = triggers.filter(({ type }) => type === 'prometheus').map(({ metadata: one }) => one);
  for (const { query } of asked) {
    for (const name of metricsIn(query)) if (!recorded.includes(name)) found.push(say(`nobody records ${name}`));
    // Pods are named after their Deployment, agents after their pod.
    const pods = `{agent=~"${spec.scaleTargetRef.name}-.+"}`;
    const own = [pods, `{capability=~"${names.join('|')}"}`];
    if (!own.some((selector) => query.includes(selector))) found.push(say('it follows the agents of others'));
  }
  const env = target.spec.template.spec.containers[0].env as readonly EnvVar[];
  const slots = Number(env.find(({ name }) => name === 'WORKER_CONCURRENCY')?.value ?? 1);
  const busy = asked.find(({ query }) => query.startsWith('sum(muster_agent_busy_slots{'));
  if (busy === undefined || Number(busy.threshold) > slots || busy.ignoreNullValues !== 'false')
    found.push(say('it shrinks while its agents are busy'));
  if (spec.fallback?.behavior !== 'currentReplicasIfHigher') found.push(say('it shrinks when nobody answers'));
  const authentications = triggers.flatMap(({ authenticationRef }) => authenticationRef?.name ?? []);
  for (const name of new Set(authentications))
    if (!all.some(({ kind, metadata: one }) => kind === 'TriggerAuthentication' && one.name === name))
      found.push(say(`there is no ${name}`));
  return found;
}
