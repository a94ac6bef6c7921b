// Invariants of the Helm chart, for generated values. chart.check.ts installs it.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { parse } from 'yaml';
import { taskQueue } from '../../src/base/bus/topology.js';
import { AGENT_PATTERN } from '../../src/base/names.js';
import { loadConfig } from '../../src/base/process/config.js';
import { senderProblem } from '../../src/core/access/identity.js';
import { variableOf } from '../../src/interfaces/cli/commands/access/secrets-file.js';
import { brokerUsers } from '../../src/modules/tenancy/server-users/broker-users.js';
import { readRoster } from '../../src/modules/tenancy/server-users/roster.js';
import { CHART, PORTS, releaseName, render, type Values, values } from './chart.js';
import { wrongCore } from './core-resources.js';
import { wrongCustom } from './custom-resources.js';
import { wrongCommand, wrongSettings } from './known.js';
import { build, type Container, containersOf, type Labels, labelled, loosePod, type Resource } from './kubernetes.js';
import { dataOf, expand, lookupIn, type Pod, podsOf, resolveEnvironment } from './pods.js';
import { copyWithSecrets, expectQueries, itWith, read, run } from './tools.js';

const withHelm = itWith('helm');
const SAMPLES = 40;
const production = (): Values => parse(read('deploy/k8s/chart/values-production.yaml'));

/** The Secrets that generated values declare. Each key holds a string that names it. */
const outside = (name: string, key: string) => (name.startsWith('of-') ? `password-${name}/${key}` : undefined);

class Rendering {
  readonly values: Values;
  readonly all: Resource[];
  readonly pods: Pod[];

  constructor(given: Values, release?: string) {
    this.values = given;
    this.all = render(given, release);
    this.pods = podsOf(this.all);
  }

  ofKind(kind: string): Resource[] {
    return this.all.filter((one) => one.kind === kind);
  }

  component(name: string): Pod[] {
    return this.pods.filter((pod) => componentOf(pod) === name);
  }

  /** With the longest name that Kubernetes gives to the pod of a Deployment. */
  env(pod: Pod, container = pod.spec.containers[0]!): Record<string, string> {
    return resolveEnvironment(container, lookupIn(this.all, outside), `${`${pod.name}-5d8f7c9b64-`.slice(0, 58)}x2x4z`);
  }

  /** The environment of the container that creates the logins. */
  access(job = this.component('setup')[0]!): Record<string, string> {
    return this.env(job, job.spec.initContainers![0]);
  }

  /** The values of a manager, an API server or a pool. */
  valuesOf(pod: Pod): Values | undefined {
    if (componentOf(pod) !== 'agents')
      return ['manager', 'api'].includes(componentOf(pod)) ? this.values[componentOf(pod)] : undefined;
    return this.values.pools.find(({ name }: Values) =>
      String(pod.labels['app.kubernetes.io/name']).endsWith(`-agents-${name}`),
    );
  }
}

const componentOf = ({ labels }: Pod): string => String(labels['app.kubernetes.io/component']);
const hookOf = ({ metadata }: Resource) => metadata.annotations?.['helm.sh/hook'];

let renderings: Rendering[] | undefined;

/** Helm renders each sample once for all invariants. */
function holds(title: string, check: (rendering: Rendering) => void): void {
  withHelm(title, async () => {
    const samples = await fc.sample(fc.tuple(values, releaseName), { numRuns: SAMPLES });
    renderings ??= samples.map(([given, name]) => new Rendering(given, name));
    for (const rendering of renderings) {
      try {
        check(rendering);
      } catch (error) {
        throw new Error(`${(error as Error).message}\nValues: ${JSON.stringify(rendering.values)}`, { cause: error });
      }
    }
  });
}

describe('for any values', () => {
  holds('every object matches its schema, under a valid name of its own', ({ all, pods }) => {
    expect(all.flatMap((one) => wrongCustom(one) ?? wrongCore(one) ?? [`unknown kind ${one.kind}`])).toEqual([]);
    expect(new Set(all.map(({ kind, metadata }) => `${kind} ${metadata.name}`)).size).toBe(all.length);
    for (const { metadata } of all) expect(metadata.name).toMatch(/^[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/);
    for (const { labels } of pods)
      for (const value of Object.values(labels)) expect(value).toMatch(/^\w([\w.-]{0,61}\w)?$/);
  });

  holds('every pod is restricted', ({ pods }) => {
    expect(pods.flatMap(({ spec }) => loosePod(spec))).toEqual([]);
  });

  holds('every reference leads to an object of the chart or a declared Secret', (site) => {
    const names = (kind: string) => site.ofKind(kind).map(({ metadata }) => metadata.name);
    for (const pod of site.pods) {
      const volumes: Values[] = [
        ...pod.spec.volumes!,
        ...(pod.owner.spec.volumeClaimTemplates ?? []).map(({ metadata }: Resource) => metadata),
      ];
      for (const { configMap, persistentVolumeClaim: claim, projected } of volumes) {
        if (configMap) expect(names('ConfigMap')).toContain(configMap.name);
        if (claim) expect(names('PersistentVolumeClaim')).toContain(claim.claimName);
        for (const { secret } of projected?.sources ?? []) expect(secret.name).toMatch(/^of-\w+-ca$/);
      }
      for (const container of containersOf(pod.spec)) {
        const files = (container.volumeMounts ?? []).flatMap(({ name, mountPath }) => {
          expect(volumes.map((volume) => volume.name)).toContain(name);
          const sources: Values[] = volumes.find((volume) => volume.name === name)!.projected?.sources ?? [];
          return sources.map(({ secret }) => `${mountPath}/${secret.items[0].path}`);
        });
        const env = site.env(pod, container);
        const authorities = Object.keys(env).filter((name) => name.endsWith('_CA'));
        expect(authorities.map((name) => env[name]).sort()).toEqual(files.sort());
        for (const { host, port } of ownTargets(env, container))
          expect(site.ofKind('Service').find(({ metadata }) => metadata.name === host)?.spec.ports).toContainEqual(
            expect.objectContaining({ port }),
          );
      }
    }
    for (const { spec } of site.ofKind('TriggerAuthentication'))
      for (const { name, key } of spec.secretTargetRef)
        expect(lookupIn(site.all, outside).secret(name, key)).toBeDefined();
    for (const { spec } of site.ofKind('Ingress'))
      expect(names('Service')).toContain(spec.rules[0].http.paths[0].backend.service.name);
  });

  holds('every selector finds the pods of exactly one workload', (site) => {
    for (const { spec } of ['Service', 'Deployment', 'StatefulSet', 'PodDisruptionBudget'].flatMap((kind) =>
      site.ofKind(kind),
    ))
      expect(
        site.pods.filter(({ labels }) => labelled(labels, spec.selector.matchLabels ?? spec.selector)),
      ).toHaveLength(1);
  });

  holds('the hook uses no object that the upgrade has yet to apply', (site) => {
    const hooks = site.all.filter((one) => hookOf(one) === 'pre-upgrade,pre-rollback');
    const [job] = podsOf(hooks);
    const [ordinary] = site.component('setup');
    for (const [i, container] of containersOf(job!.spec).entries())
      expect(resolveEnvironment(container, lookupIn(hooks, outside))).toEqual(
        site.env(ordinary!, containersOf(ordinary!.spec)[i]),
      );
    expect(JSON.stringify(job!.spec)).not.toMatch(
      /"(configMap|configMapRef|persistentVolumeClaim|serviceAccountName)"/,
    );
    const policies = site
      .ofKind('NetworkPolicy')
      .filter(({ spec }) => labelled(job!.labels, spec.podSelector.matchLabels));
    expect(policies.map(({ spec }) => spec)).toEqual([
      policies[0]!.spec,
      hooks.find(({ kind }) => kind === 'NetworkPolicy')!.spec,
    ]);
  });

  holds('every process has a login that the setup creates, and may use its id and capabilities', (site) => {
    const access = site.access();
    const prefix = access.MUSTER_PREFIX ?? 'muster';
    const users = brokerUsers(prefix, readRoster(JSON.parse(access.SETUP_ROSTER!)));
    for (const { name } of users) expect(access).toHaveProperty(variableOf(name));
    for (const pod of site.pods) {
      const { MUSTER_USER: user, MUSTER_PASSWORD: password, AGENT_ID: id, ...env } = site.env(pod);
      if (id !== undefined) expect(id).toMatch(AGENT_PATTERN);
      if (user === undefined) continue;
      expect(password).toBe(access[variableOf(user)]);
      if ('MUSTER_POSTGRES_URL' in env && !site.values.postgres.sharedLogin)
        expect([env.PGUSER, env.PGPASSWORD]).toEqual([user, password]);
      if (id === undefined) continue;
      expect(senderProblem('required', prefix, id, user)).toBeUndefined();
      const pool = site.valuesOf(pod)!;
      const { capabilities } = pool.oldReleases?.find(({ release }: Values) => release === env.MUSTER_RELEASE) ?? pool;
      for (const capability of capabilities)
        expect(taskQueue(prefix, capability, 2)).toMatch(new RegExp(users.find(({ name }) => name === user)!.read));
    }
  });

  holds("no container but the one that creates logins sees another login's password", (site) => {
    const secrets = site.ofKind('Secret').filter(({ metadata }) => !metadata.name.endsWith('-keda'));
    const access = site.access();
    const passwords = [
      ...secrets.flatMap((secret) => Object.values(dataOf(secret))),
      ...Object.keys(access).flatMap((name) => (name.endsWith('_PASSWORD') ? access[name]! : [])),
      ...site.component('agents').flatMap((pod) => site.env(pod).MUSTER_API_KEY ?? []),
    ];
    const owners = new Map<string, unknown>();
    for (const pod of site.pods) {
      for (const { secretRef } of pod.spec.containers[0]!.envFrom ?? [])
        expect(`${componentOf(pod)} ${secretRef!.name}`).toMatch(/^(manager .+-notifications|api .+-webhooks)$/);
      const seen = Object.values(site.env(pod));
      const own = [...new Set(passwords.filter((password) => seen.some((value) => value.includes(password))))];
      expect(own).toHaveLength(componentOf(pod) === 'jaeger' ? 0 : 1);
      const isManager = ['manager', 'api', 'setup', 'test'].includes(componentOf(pod));
      const owner = isManager ? 'manager' : pod.labels['app.kubernetes.io/name'];
      for (const password of own) {
        expect(owners.get(password) ?? owner).toBe(owner);
        owners.set(password, owner);
        if (!pod.owner.kind.startsWith('Stateful'))
          expect(['RABBITMQ', 'REDIS', 'POSTGRES'].map((server) => access[`${server}_ADMIN_PASSWORD`])).not.toContain(
            password,
          );
      }
    }
    expect(JSON.stringify(site.all.filter(({ kind }) => kind !== 'Secret'))).not.toContain('password-of-');
  });

  holds('a publisher reaches Redis and PostgreSQL only if it uses the SDK', (site) => {
    const publishers = readRoster(JSON.parse(site.access().SETUP_ROSTER!)).users.slice(1);
    expect(publishers.map(({ redis = true, postgres = false }) => [redis, postgres])).toEqual(
      site.values.publishers.map(({ sdk }: Values) => [sdk, sdk]),
    );
  });

  holds('the setup changes no password at an external server unless it is told to', (site) => {
    const { rabbitmq, redis, postgres, passwords } = site.values;
    for (const { spec } of site.component('setup'))
      expect(spec.initContainers![0]!.args!.includes('--rotate')).toBe(
        passwords.rotate === true || !(rabbitmq.url || redis.url || postgres.url),
      );
  });

  holds('text reaches the processes unchanged', (site) => {
    for (const pod of site.pods) {
      const given = site.valuesOf(pod);
      if (given === undefined) continue;
      const env = site.env(pod);
      expect(env).toMatchObject({
        ...(given.kind !== 'http' && site.values.settings),
        ...given.settings,
      });
      expect(pod.owner.spec.template.metadata.annotations).toMatchObject(given.podAnnotations ?? {});
      if (given.login?.password) expect(env.MUSTER_PASSWORD).toBe(given.login.password);
    }
    for (const kind of ['rabbitmq', 'redis', 'postgres']) {
      const { username, password } = site.values[kind].admin ?? {};
      if (username) expect(site.access()[`${kind.toUpperCase()}_ADMIN_USER`]).toBe(username);
      if (password) expect(site.access()[`${kind.toUpperCase()}_ADMIN_PASSWORD`]).toBe(password);
    }
    const [, , script] = site.component('setup')[0]!.spec.initContainers![0]!.command!;
    expect(expand(script!, site.access())).toBe(read('deploy/k8s/chart/files/create-logins.cjs'));
  });

  holds('Muster accepts its settings and commands, and has time to drain', (site) => {
    for (const pod of site.pods)
      for (const container of containersOf(pod.spec)) {
        const env = site.env(pod, container);
        if (!('AMQP_URL' in env)) continue;
        // The generated URLs of shared logins are placeholders.
        if (site.values.redis.sharedLogin) env.REDIS_URL = site.values.redis.url;
        if (site.values.postgres.sharedLogin) env.MUSTER_POSTGRES_URL = site.values.postgres.url;
        const settings = Object.entries(env).filter(([name]) => /^MUSTER_(?!.+_PASSWORD$)/.test(name));
        expect(wrongSettings(Object.fromEntries(settings))).toEqual([]);
        // Without keys, the platform provides the credentials of the bucket.
        const config = loadConfig({ AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b', ...env }, '/');
        if (/(^|\/)muster:/.test(container.image) && container.args)
          expect(wrongCommand(container.args)).toBeUndefined();
        if (pod.owner.kind !== 'Deployment') continue;
        expect(config.MUSTER_DRAIN_MS).toBe((site.valuesOf(pod)!.drainSeconds ?? 30) * 1000);
        expect(pod.spec.terminationGracePeriodSeconds! * 1000).toBeGreaterThanOrEqual(config.MUSTER_DRAIN_MS + 20_000);
        expect(env.AWS_REGION).toBe(site.values.blobs.region);
      }
  });

  holds('every kind of pod may drain, or block its probe, for drainSeconds', (site) => {
    for (const pod of site.component('agents')) {
      const { drainSeconds = 30 } = site.valuesOf(pod)!;
      expect(site.env(pod).MUSTER_DRAIN_MS).toBe(String(drainSeconds * 1000));
      const probe = pod.spec.containers[0]!.livenessProbe as Values | undefined;
      if (probe) expect((probe.failureThreshold - 1) * probe.periodSeconds).toBeGreaterThan(drainSeconds);
    }
  });

  holds(
    'every process waits for its servers, logs JSON, and is probed for life on a port that is open meanwhile',
    (site) => {
      for (const pod of ['manager', 'api', 'agents', 'setup'].flatMap((name) => site.component(name)))
        for (const container of containersOf(pod.spec)) {
          const env = site.env(pod, container);
          expect(env).toMatchObject({ MUSTER_STARTUP: 'wait', MUSTER_LOG_FORMAT: 'json' });
          for (const probe of [container.startupProbe, container.livenessProbe].flatMap((one) => one ?? []))
            expect(container.ports).toContainEqual({
              name: probe.httpGet!.port,
              containerPort: Number(env.MUSTER_METRICS_PORT),
            });
        }
    },
  );

  holds("every pod may reach OpenShift's DNS", (site) => {
    const isDns = ({ namespaceSelector }: Values) =>
      namespaceSelector?.matchLabels['kubernetes.io/metadata.name'] === 'openshift-dns';
    for (const pod of site.pods) expect(openPorts(site, pod, 'egress', isDns)).toContain(5353);
  });

  holds('each release of a pool has a Deployment, which KEDA scales on its own tasks', (site) => {
    for (const pool of site.values.pools) {
      const pods = site.component('agents').filter((pod) => site.valuesOf(pod) === pool);
      const deployed = pods.map((pod) => [site.env(pod).MUSTER_RELEASE, pod.spec.containers[0]!.image]);
      expect(deployed).toEqual([pool, ...(pool.oldReleases ?? [])].map(({ release, image }) => [release, image]));
      const scaled = site
        .ofKind('ScaledObject')
        .filter(({ spec }) => pods.some(({ name }) => name === spec.scaleTargetRef.name));
      expect(scaled.map(({ spec }) => spec.scaleTargetRef.name)).toEqual(
        pool.autoscaling ? pods.map(({ name }) => name) : [],
      );
      expect(pods.map(({ owner }) => owner.spec.replicas)).toEqual(
        pods.map(() => (pool.autoscaling ? undefined : (pool.replicas ?? 1))),
      );
      for (const [i, { spec }] of scaled.entries()) {
        const env = site.env(pods[i]!);
        expect(spec.minReplicaCount).toBe(pods.length > 1 ? 1 : pool.autoscaling.minReplicas);
        const queues = pool.capabilities.flatMap((name: string) =>
          ([0, 1, 2, 3] as const).map((priority) => taskQueue(env.MUSTER_PREFIX ?? 'muster', name, priority)),
        );
        expect(spec.triggers.flatMap(({ metadata }: Values) => metadata.queueName ?? [])).toEqual(i > 0 ? [] : queues);
        expect(site.env(site.component('manager')[0]!).MUSTER_KEEP_QUEUES!.split(',')).toEqual(
          expect.arrayContaining(pool.capabilities),
        );
        expect(Number(spec.triggers.at(-1).metadata.threshold)).toBe(0.75 * Number(env.WORKER_CONCURRENCY));
        const matchers = [...spec.triggers.at(-1).metadata.query.matchAll(/agent([=!])~"(.+?)"/g)];
        const isCounted = (pod: Pod) =>
          matchers.every(
            ([, how, pattern]) => new RegExp(`^${pattern}$`).test(site.env(pod).AGENT_ID!) === (how === '='),
          );
        expect(site.component('agents').filter(isCounted)).toEqual([pods[i]]);
      }
    }
  });

  holds('network policies admit exactly the connections that the settings need', (site) => {
    for (const pod of site.pods) expect([pod.name, admitted(site, pod)]).toEqual([pod.name, needed(site, pod)]);
  });

  holds('other namespaces reach only the ports that are meant for them', (site) => {
    const { networkPolicy, publishers, pools } = site.values;
    const ports: Record<string, Record<string, number[]>> = {
      apiFrom: { api: [8009] },
      monitoringFrom: { manager: [9464], api: [9464], agents: [9464], rabbitmq: [15692], jaeger: [16686] },
      publishersFrom:
        publishers.length > 0 ? { rabbitmq: [5672], redis: [6379], postgres: [5432], jaeger: [4317, 4318] } : {},
      kedaFrom: pools.some(({ autoscaling }: Values) => autoscaling) ? { rabbitmq: [5672] } : {},
      stranger: {},
    };
    const defaults = parse(read('deploy/k8s/chart/values.yaml')).networkPolicy;
    for (const [field, meant] of Object.entries(ports)) {
      const namespace: Labels = defaults[field]?.[0].namespaceSelector.matchLabels ?? {};
      const matches = ({ namespaceSelector }: Values) =>
        namespaceSelector && labelled(namespace, namespaceSelector.matchLabels);
      for (const pod of site.pods) {
        const isClosed = field in networkPolicy || site.valuesOf(pod)?.kind === 'http';
        expect(openPorts(site, pod, 'ingress', matches)).toEqual((!isClosed && meant[componentOf(pod)]) || []);
      }
    }
  });
});

/** The Services that a container's settings and command name. */
function ownTargets(env: Record<string, string>, { command = [] }: Container): { host: string; port: number }[] {
  const urls = [...Object.values(env), ...command].join(' ').matchAll(/:\/\/([a-z][\w-]+):(\d+)/g);
  return [...urls].map(([, host, port]) => ({ host: host!, port: Number(port) }));
}

/** The TCP ports that a pod's policies open for a peer. */
function openPorts(site: Rendering, pod: Pod, way: 'ingress' | 'egress', matches: (peer: Values) => boolean): number[] {
  const policies = site
    .ofKind('NetworkPolicy')
    .filter(({ spec }) => labelled(pod.labels, spec.podSelector.matchLabels));
  expect(policies[0]?.spec.policyTypes).toEqual(['Ingress', 'Egress']);
  const rules: Values[] = policies.flatMap(({ spec }) => spec[way] ?? []);
  const open = rules.filter(({ from, to, peers = from ?? to ?? [] }) => peers.length === 0 || peers.some(matches));
  for (const { ports } of open) expect(ports).not.toHaveLength(0);
  return [...new Set<number>(open.flatMap(({ ports }) => ports.map(({ port }: Values) => port)))].sort();
}

function admitted(site: Rendering, pod: Pod): string[] {
  const selects =
    ({ labels }: Pod) =>
    (peer: Values) =>
      peer.podSelector && labelled(labels, peer.podSelector.matchLabels);
  const anywhere = openPorts(site, pod, 'egress', () => false);
  const inPublic = openPorts(site, pod, 'egress', ({ ipBlock }) => ipBlock?.except?.includes('10.0.0.0/8'));
  const inside = site.pods.flatMap((target) => {
    const out = openPorts(site, pod, 'egress', selects(target));
    return openPorts(site, target, 'ingress', selects(pod)).flatMap((port) =>
      out.includes(port) ? `${target.name}:${port}` : [],
    );
  });
  return [
    ...new Set([...anywhere.map((port) => `anywhere:${port}`), ...inPublic.map((port) => `public:${port}`), ...inside]),
  ].sort();
}

function needed(site: Rendering, pod: Pod): string[] {
  const { redis, postgres } = site.values;
  const targets = containersOf(pod.spec).flatMap((container) => {
    const env = site.env(pod, container);
    const shared = 'AMQP_URL' in env ? [redis, postgres].flatMap(({ url }) => url ?? []) : [];
    const ports = [53, ...[...Object.values(env), ...shared].flatMap((url) => PORTS[url] ?? [])];
    const usesAws = env.MUSTER_BLOBS?.startsWith('s3:') && !env.AWS_ENDPOINT_URL_S3;
    return [
      ...ports.flatMap((port) => [`anywhere:${port}`, `public:${port}`]),
      ...(usesAws || site.valuesOf(pod)?.internet ? ['public:443'] : []),
      // An application's own exporter may use OTLP over gRPC.
      ...ownTargets(env, container).flatMap(({ host, port }) =>
        (port === 4318 ? [4317, port] : [port]).map((one) => `${host}:${one}`),
      ),
    ];
  });
  return [...new Set(targets)].sort();
}

describe('the chart', () => {
  withHelm.each([[[]], [['--values', join(CHART, 'values-production.yaml')]]])('passes helm lint with %j', (args) => {
    expect(run('helm', ['lint', '--strict', CHART, ...args])).toMatchObject({ ok: true });
  });

  it('has the version of the package', () => {
    const { version } = JSON.parse(read('package.json'));
    expect(parse(read('deploy/k8s/chart/Chart.yaml'))).toMatchObject({ version, appVersion: version });
  });

  withHelm('renders the same each time if no password is generated', () => {
    const given = { ...production(), passwords: { existingSecret: 'of-all' } };
    expect(render(given)).toEqual(render(given));
  });

  withHelm('shows Argo CD a change that concerns only the setup', () => {
    const compared = (publisher: Values) =>
      render({ passwords: { existingSecret: 'of-all' }, publishers: [publisher] }).filter(({ kind }) => kind !== 'Job');
    expect(compared({ name: 'shop' })).not.toEqual(compared({ name: 'shop', sdk: true }));
  });

  (withHelm === it ? itWith('promtool') : withHelm).each([
    [undefined, 1],
    [[], 1],
    [['gpu'], 3],
    [['gpu', 'eu'], 7],
  ])('counts the work of its release once, for a pool with the tags %j', (tags, count) => {
    const all = render(pool({ release: '1.0+a', autoscaling: { maxReplicas: 9, tags } }));
    const { triggers } = all.find(({ kind }) => kind === 'ScaledObject')!.spec;
    const own = ['', 'gpu', 'eu,gpu', 'gpu,us', 'eugpu'].map((required) => `release="1.0+a",tags="${required}"`);
    const series = [...own, 'release="1x0a"'].flatMap((labels, i) =>
      ['a', 'b'].map((pod) => [`muster_backlog_startable{capability="b",instance="${pod}",${labels}}`, `${2 ** i}`]),
    );
    const { query } = triggers.find(({ name }: Values) => name === 'waiting').metadata;
    expectQueries(Object.fromEntries(series), [[query, '0m', { '{}': count }]]);
  });

  withHelm('keeps the Deployment of a release that becomes an old one', () => {
    const pool = { name: 'a', capabilities: ['b'], image: 'a:1', release: '1' };
    const podOf = (one: Values) =>
      render({ pools: [one], passwords: { existingSecret: 'of-all' } }).find(
        ({ kind, metadata }) => kind === 'Deployment' && metadata.name === 'muster-agents-a-1',
      )!.spec;
    expect(podOf({ ...pool, image: 'a:2', release: '2', oldReleases: [{ release: '1', image: 'a:1' }] })).toEqual(
      podOf(pool),
    );
  });

  withHelm('leaves users and sidecars to the platform, also as a subchart', () => {
    const podAnnotations = { 'sidecar.istio.io/inject': 'false' };
    const all = render({ enabled: true, platformAssignsUsers: true, setup: { podAnnotations } });
    expect(JSON.stringify(all)).not.toMatch(/"(runAsUser|runAsGroup|fsGroup)"/);
    const brief = all.filter(({ kind }) => kind === 'Job' || kind === 'Pod');
    expect(brief.map((one) => (one.spec.template ?? one).metadata.annotations)).toMatchObject(
      Array(3).fill(podAnnotations),
    );
  });

  withHelm('keeps Flux from creating the setup Job again after it has expired', () => {
    const jobs = render().filter((one) => one.kind === 'Job' && hookOf(one) === undefined);
    expect(jobs).toMatchObject([
      { metadata: { annotations: { 'helm.toolkit.fluxcd.io/driftDetection': 'disabled' } } },
    ]);
  });

  withHelm('takes a probeTimeFactor of 1 if the values lack it, as with --reuse-values', () => {
    const passwords = { existingSecret: 'of-all' };
    expect(render({ passwords, probeTimeFactor: null })).toEqual(render({ passwords }));
  });

  withHelm('stretches every probe and deadline by probeTimeFactor', () => {
    const seconds = (all: Resource[]): number[] => [
      ...podsOf(all)
        .flatMap(({ spec }) => spec.containers as readonly Values[])
        .flatMap(({ startupProbe: startup, livenessProbe, readinessProbe }) => [
          ...[startup, livenessProbe, readinessProbe].filter(Boolean).map((probe) => probe.timeoutSeconds ?? 1),
          ...(startup ? [startup.periodSeconds * startup.failureThreshold] : []),
        ]),
      ...all.filter(({ kind }) => kind === 'Job' || kind === 'Pod').map(({ spec }) => spec.activeDeadlineSeconds),
    ];
    const jaeger = { enabled: true };
    const slow = render({ jaeger, probeTimeFactor: 10 });
    expect(seconds(slow)).toEqual(seconds(render({ jaeger })).map((usual) => usual * 10));
    expect(JSON.stringify(slow)).toMatch(/muster health [^\\]* --timeout 30s/);
  });

  withHelm('lets pods without keys for the bucket reach the agent of EKS Pod Identity', () => {
    const reaches = (existingSecret: string) =>
      JSON.stringify(render({ ...production(), blobs: { url: 's3://a', existingSecret } })).includes('169.254.170.23');
    expect([reaches(''), reaches('keys')]).toEqual([true, false]);
  });

  withHelm('passes subscriptions and schedules to the roster, for logins that can use them', () => {
    const grants = { subscriptions: ['billing'], schedules: ['shop-*'] };
    const pool = { name: 'shop', image: 'shop:1', capabilities: ['fulfil'], ...grants };
    const site = new Rendering({ pools: [pool], publishers: [{ name: 'web', sdk: true, ...grants }] });
    expect(readRoster(JSON.parse(site.access().SETUP_ROSTER!))).toMatchObject({
      agents: [grants],
      users: [{}, grants],
    });
    expect(() => render({ publishers: [{ name: 'web', ...grants }] })).toThrow(/Set sdk: true/);
    expect(() => render({ pools: [{ ...pool, kind: 'http', apiKey: { existingSecret: 'key' } }] })).toThrow(
      /has no login/,
    );
  });

  withHelm('passes prefixes to the roster, and only names to KEDA and the managers', () => {
    const grants = { capabilities: ['greet', 'billing-*'], subscriptions: ['billing-*'] };
    const autoscaling = { maxReplicas: 2, capabilities: ['billing-refund'] };
    const oldReleases = [{ release: '1', image: 'shop:1', capabilities: ['legacy-*'] }];
    const pools = [{ name: 'shop', image: 'shop:2', release: '2', oldReleases, autoscaling, ...grants }];
    const site = new Rendering({ pools });
    expect(readRoster(JSON.parse(site.access().SETUP_ROSTER!)).agents).toMatchObject([
      { ...grants, capabilities: ['greet', 'billing-*', 'legacy-*'] },
    ]);
    const scalers = JSON.stringify(site.ofKind('ScaledObject'));
    expect(scalers).toContain('.task.billing-refund.p0');
    expect(scalers).not.toMatch(/(billing|legacy)-\*/);
    expect(site.env(site.component('manager')[0]!).MUSTER_KEEP_QUEUES).toBe('greet,billing-refund');
  });

  withHelm('refuses to scale a subscriber to zero', () => {
    const autoscaling = { minReplicas: 0, maxReplicas: 9 };
    expect(() => render(pool({ subscriptions: ['billing'], autoscaling }))).toThrow(/events do not start a pod/);
  });

  withHelm('scales an old release on a capability that the new one has dropped', () => {
    const oldReleases = [{ release: '1', image: 'a:1', capabilities: ['dropped'] }];
    const all = render(pool({ release: '2', oldReleases, autoscaling: { maxReplicas: 9, capabilities: ['b'] } }));
    const scaled = all.filter(({ kind }) => kind === 'ScaledObject');
    expect(scaled.map(({ spec }) => JSON.stringify(spec.triggers).includes('dropped'))).toEqual([false, true]);
  });

  withHelm('labels the monitors and rules', () => {
    const monitored = render(production()).filter(({ apiVersion }) => apiVersion.startsWith('monitoring'));
    expect(monitored.map(({ metadata }) => metadata.labels!.release)).toEqual(Array(3).fill('kube-prometheus-stack'));
  });

  const pool = (fields: Values): Values => ({ pools: [{ name: 'a', image: 'a:1', capabilities: ['b'], ...fields }] });
  const admin = { existingSecret: 'a' };
  withHelm.each<[Values, RegExp]>([
    [{ pool: [] }, /pool\b.*not allowed/],
    [pool({ replica: 2 }), /replica\b.*not allowed/],
    [pool({ release: 1.1 }), /release.*string/],
    [{ image: { tag: 1.1 } }, /tag.*string/],
    [{ settings: { MUSTER_TRACE_SAMPLE: 0.1 } }, /MUSTER_TRACE_SAMPLE.*string/],
    [{ settings: { REDIS_URL: 'redis://a' } }, /Remove it from settings, and use redis.url/],
    [pool({ image: undefined }), /pools\[0\] needs either an image or a sample/],
    [pool({ kind: 'http' }), /Set its apiKey.existingSecret/],
    [pool({ replicas: 1, autoscaling: { maxReplicas: 2 } }), /Remove its replicas or its autoscaling/],
    [pool({ autoscaling: { maxReplicas: 2, capabilities: ['c'] } }), /cannot scale on 'c'/],
    [pool({ capabilities: ['b*'], autoscaling: { maxReplicas: 2 } }), /prefix. Name the capabilities/],
    [pool({ capabilities: ['b*'], autoscaling: { maxReplicas: 2, capabilities: ['b*'] } }), /Replace 'b\*'/],
    [pool({ capabilities: ['b*'], release: '1' }), /Put a name before the prefixes/],
    [pool({ capabilities: ['b*'], kind: 'http', apiKey: { existingSecret: 'a' } }), /List its capabilities by name/],
    [pool({ release: '1', oldReleases: [{ release: '1', image: 'a:1' }] }), /list each release once/],
    [pool({ login: { password: 'a', existingSecret: 'b' } }), /both a password and an existingSecret/],
    [{ pools: [...pool({}).pools, ...pool({ name: 'a-b' }).pools] }, /'a' could impersonate one of the pool 'a-b'/],
    [{ publishers: [{ name: 'a' }, { name: 'a' }] }, /share the password MUSTER_A_PASSWORD/],
    [{ publishers: [{ name: 'manager' }] }, /'manager' is reserved/],
    [{ redis: { url: 'rediss://a' } }, /redis.url needs an administrator/],
    [{ redis: { url: 'rediss://user:secret@a', admin } }, /redis.url contains a login/],
    [{ postgres: { url: 'postgres://a/b?sslmode=require&password=secret', admin } }, /postgres.url contains a login/],
    [{ postgres: { url: 'postgres://a/b?sslmode=disable', admin } }, /postgres.url does not use TLS/],
    [{ blobs: { url: 's3://a', endpoint: 'http://minio:9000' } }, /blobs.endpoint does not use TLS/],
    [
      { ...pool({ name: 'p'.repeat(20) }), settings: { MUSTER_PREFIX: 'm'.repeat(32) } },
      /exceeds PostgreSQL's 63 bytes/,
    ],
    [{ redis: { url: 'rediss://a', admin } }, /set settings.MUSTER_PREFIX to a name that no other/],
    [{ postgres: { ca: admin } }, /Set postgres.url, or remove them/],
    [{ rabbitmq: { url: 'amqps://a', admin } }, /rabbitmq.url and rabbitmq.managementUrl together/],
  ])('refuses %j', (given, message) => {
    expect(() => render(given)).toThrow(message);
  });
});

describe('the chart and the overlay dev', () => {
  const withBoth = withHelm === it ? itWith('kustomize') : withHelm;

  withBoth('run the same programs with the same settings, probes and files', () => {
    const copy = copyWithSecrets('k8s/base/users.env', 'k8s/overlays/dev/secrets.env');
    const overlay = build(join(copy, 'k8s/overlays/dev')).resources;
    rmSync(copy, { recursive: true });
    const view = (all: Resource[], workload: string) => {
      const { spec } = podsOf(all).find(({ name }) => name === workload)!;
      const container = spec.containers[0]!;
      // Only one of the two sets each of these to a literal value.
      const { AGENT_ID, MUSTER_AUTH, WORKER_CONCURRENCY, REDIS_MEMORY_MB, ...env } = resolveEnvironment(
        container,
        lookupIn(all),
      );
      const files = (spec.volumes as Values[]).flatMap(({ configMap }) =>
        configMap ? Object.values(lookupIn(all).whole('ConfigMap', configMap.name)!) : [],
      );
      return {
        image: container.image,
        words: [container.command, container.args],
        user: { ...spec.securityContext, fsGroupChangePolicy: undefined },
        env: Object.entries(env)
          .map(([name, value]) => (/PASS|AUTH/.test(name) ? name : `${name}=${value}`))
          .sort(),
        ports: container.ports!.map(({ name, containerPort }) => `${name} ${containerPort}`).sort(),
        probes: [container.startupProbe, container.livenessProbe, container.readinessProbe],
        mounts: container.volumeMounts!.map(({ mountPath }) => mountPath).sort(),
        files: files.map((text) => text.replace(/^#.*\n/gm, '')),
      };
    };
    const chart = render();
    for (const name of ['manager', 'api', 'agents-greeter', 'rabbitmq', 'redis', 'postgres'])
      expect(view(chart, `muster-${name}`)).toEqual(view(overlay, `muster-${name}`));
  });
});
