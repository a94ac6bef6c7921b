// Checks deploy/k8s without a cluster: kustomize builds every overlay, and every object is validated strictly against
// its schema and against our own rules. Each check is also run on a mistake that it must detect.
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { referenceAgents } from '../../samples/src/agents.js';
import { wrongCore } from './core-resources.js';
import { wrongCustom } from './custom-resources.js';
import { build, problems, type Resource } from './kubernetes.js';
import { lookupIn, podsOf, resolveEnvironment } from './pods.js';
import { copyWithSecrets, expectQueries, inFolder, itWith, read } from './tools.js';

// External tools validate the files sequentially.
jest.setTimeout(180_000);

const withKustomize = itWith('kustomize');
const USERS = 'k8s/base/users.env';
const copy = copyWithSecrets(USERS, 'k8s/overlays/dev/secrets.env');
/** Covers what the other two omit. */
const ELSEWHERE = `
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: muster
resources: [../../base]
components:
  - ../../components/sample-agents
  - ../../components/jaeger
  - ../../components/external-broker
  - ../../components/external-redis
  - ../../components/external-postgres
  - ../../components/external-blobs
  - ../../components/blob-region
  - ../../components/broker-ca
  - ../../components/redis-ca
  - ../../components/postgres-ca
  - ../../components/notification-egress
  - ../../components/python-agents
  - ../../components/network-policies
`;
const OVERLAYS = ['dev', 'prod', 'elsewhere', 'one-login'];
const built = new Map<string, readonly Resource[]>();

beforeAll(() => {
  writeFileSync(join(copy, 'k8s/base/agents.yaml'), read('deploy/k8s/base/agents.yaml').replaceAll('# - {', '- {'));
  execFileSync('sh', ['secrets.sh', USERS], { cwd: copy });
  mkdirSync(join(copy, 'k8s/overlays/elsewhere'));
  writeFileSync(join(copy, 'k8s/overlays/elsewhere/kustomization.yaml'), ELSEWHERE);
  mkdirSync(overlay('one-login'));
  writeFileSync(
    join(overlay('one-login'), 'kustomization.yaml'),
    ELSEWHERE.replace('external-redis', 'external-redis-one-login'),
  );
});
afterAll(() => rmSync(copy, { recursive: true, force: true }));

const overlay = (name: string): string => join(copy, 'k8s/overlays', name);

/** A private copy of the kustomize output for an overlay. */
function resources(name: string): Resource[] {
  if (!built.has(name)) {
    const { ok, said, resources: all } = build(overlay(name));
    if (!ok) throw new Error(said);
    built.set(name, all);
  }
  return structuredClone(built.get(name)!) as Resource[];
}

const named = (all: readonly Resource[], kind: string, name: string): Resource =>
  all.find((resource) => resource.kind === kind && resource.metadata.name === name)!;

const wrong = (resource: Resource): string[] =>
  wrongCustom(resource) ?? wrongCore(resource) ?? [`nobody knows the kind ${resource.kind}`];

describe('kustomize', () => {
  withKustomize('builds every overlay', () => {
    expect(OVERLAYS.filter((name) => resources(name).length <= 10)).toEqual([]);
    const kinds = new Set(OVERLAYS.flatMap((name) => resources(name).map(({ kind }) => kind)));
    for (const kind of [
      'RabbitmqCluster',
      'ScaledObject',
      'PodMonitor',
      'PrometheusRule',
      'NetworkPolicy',
      'PodDisruptionBudget',
    ])
      expect([...kinds]).toContain(kind);
  });

  withKustomize('rejects an unknown kustomization field, and unset secrets', () => {
    const file = join(overlay('elsewhere'), 'kustomization.yaml');
    writeFileSync(file, ELSEWHERE.replace('components:', 'component:'));
    expect(build(overlay('elsewhere'))).toMatchObject({ ok: false, said: expect.stringContaining('component') });
    writeFileSync(file, ELSEWHERE);
    const made = readFileSync(join(copy, USERS));
    rmSync(join(copy, USERS));
    expect(build(overlay('dev'))).toMatchObject({ ok: false, said: expect.stringContaining('users.env') });
    writeFileSync(join(copy, USERS), made);
  });

  it('the secrets have no default', () => {
    const files = ['deploy/k8s/overlays/dev/secrets.env.example', 'deploy/k8s/base/users.env.example'];
    const values = [
      ...files
        .map(read)
        .join('')
        .matchAll(/^[A-Z_]+_PASSWORD=(.*)$/gm),
    ].map((match) => match[1]);
    expect(values).toEqual(['', '', '', '']);
  });
});

describe('schemas', () => {
  withKustomize.each(OVERLAYS)('every object of %s matches its schema, and has no unknown fields', (name) => {
    const found = resources(name).flatMap((resource) =>
      wrong(resource).map((what) => `${resource.kind} ${resource.metadata.name}: ${what}`),
    );
    expect(found).toEqual([]);
  });

  type Plant = (all: Resource[]) => Resource;
  const container = (all: Resource[], name: string) => {
    const deployment = named(all, 'Deployment', name);
    return [deployment, deployment.spec.template.spec.containers[0]] as const;
  };
  withKustomize.each<[string, Plant, RegExp]>([
    [
      'a misspelt probe',
      (all) => {
        const [deployment, one] = container(all, 'muster-manager');
        one.livenesProbe = one.livenessProbe;
        return deployment;
      },
      /\/livenesProbe is no field/,
    ],
    [
      'a field of the wrong type',
      (all) => {
        const [deployment, one] = container(all, 'muster-manager');
        one.ports[0].containerPort = '9464';
        return deployment;
      },
      /containerPort/,
    ],
    [
      'a field too deep',
      (all) => {
        const policy = named(all, 'NetworkPolicy', 'muster-api');
        policy.spec.ingress[0].ports[0].prot = 8009;
        return policy;
      },
      /\/spec\/ingress\/0\/ports\/0\/prot is no field/,
    ],
    [
      'a selector that is missing',
      (all) => {
        const deployment = named(all, 'Deployment', 'muster-api');
        delete deployment.spec.selector;
        return deployment;
      },
      /selector/,
    ],
    [
      'a number where KEDA wants text',
      (all) => {
        const scaled = named(all, 'ScaledObject', 'muster-agents-code-review');
        scaled.spec.triggers[0].metadata.value = 20;
        return scaled;
      },
      /triggers\/0/,
    ],
    [
      'a field that the Cluster Operator does not know',
      (all) => {
        const cluster = named(all, 'RabbitmqCluster', 'muster-rabbitmq');
        cluster.spec.replica = 3;
        return cluster;
      },
      /"replica"/,
    ],
    [
      'two brokers, which have no majority',
      (all) => {
        const cluster = named(all, 'RabbitmqCluster', 'muster-rabbitmq');
        cluster.spec.replicas = 2;
        return cluster;
      },
      /\/spec\/replicas/,
    ],
    [
      'a kind that nobody knows',
      (all) => ({ ...named(all, 'Deployment', 'muster-api'), kind: 'Deploymint' }),
      /nobody knows the kind/,
    ],
  ])('find %s', (_, plant, problem) => {
    expect(wrong(plant(resources('prod'))).join()).toMatch(problem);
  });
});

describe('[describe] additional rules', () => {
  withKustomize.each(OVERLAYS)('hold in %s', (name) => {
    expect(problems(resources(name))).toEqual([]);
  });

  // biome-ignore lint/suspicious/noExplicitAny: the mutations edit arbitrary fields.
  type Spoil = (pod: any, deployment: any, all: Resource[]) => void;
  withKustomize.each<[string, Spoil]>([
    [
      'it is restarted for something else than itself',
      (pod) => {
        pod.containers[0].livenessProbe.httpGet.path = '/readyz';
      },
    ],
    [
      'it is killed while it drains',
      (pod) => {
        pod.terminationGracePeriodSeconds = 30;
      },
    ],
    [
      'it may be root',
      (pod) => {
        pod.securityContext.runAsNonRoot = false;
      },
    ],
    [
      'agent: its root can be written',
      (pod) => {
        delete pod.containers[0].securityContext.readOnlyRootFilesystem;
      },
    ],
    [
      'agent: it has capabilities',
      (pod) => {
        pod.containers[0].securityContext.capabilities.add = ['NET_ADMIN'];
      },
    ],
    [
      "it mounts the node's files",
      (pod) => {
        pod.volumes.push({ name: 'x', hostPath: { path: '/' } });
      },
    ],
    [
      'agent: the image muster-agents:latest is not pinned',
      (pod) => {
        pod.containers[0].image = 'muster-agents:latest';
      },
    ],
    [
      'MUSTER_DRAIN is no setting',
      (pod) => {
        pod.containers[0].env.push({ name: 'MUSTER_DRAIN', value: '1' });
      },
    ],
    [
      "there is no agent 'code-rewiev'",
      (pod) => {
        pod.containers[0].args[0] = 'code-rewiev';
      },
    ],
    [
      'it is probed on metrics, and listens on 9464',
      (pod) => {
        pod.containers[0].ports[0].containerPort = 9465;
      },
    ],
    [
      'there is no REDIS_URL in a Secret muster-radis',
      (pod) => {
        pod.containers[0].env.find(({ name }: { name: string }) => name === 'REDIS_URL').valueFrom.secretKeyRef.name =
          'muster-radis';
      },
    ],
    [
      "muster-agents-code-review-x may not speak as itself: the message was sent by the user 'muster.pool.muster-agents-greeter'",
      (pod) => {
        pod.containers[0].env.find(({ name }: { name: string }) => name === 'MUSTER_USER').value =
          'muster.pool.muster-agents-greeter';
      },
    ],
    [
      'it has another password than muster.pool.muster-agents-code-review',
      (pod) => {
        pod.containers[0].env.find(
          ({ name }: { name: string }) => name === 'MUSTER_PASSWORD',
        ).valueFrom.secretKeyRef.key = 'MUSTER_MANAGER_PASSWORD';
      },
    ],
    [
      'agents.yaml does not let muster.pool.muster-agents-code-review do code-review,review_pr,diagnose,apply_fix',
      (_, __, all) => {
        const roster = all.find(({ data = {} }) => 'agents.yaml' in data)!.data as Record<string, string>;
        roster['agents.yaml'] = roster['agents.yaml']!.replace('[code-review,', '[deploy,');
      },
    ],
    [
      'it is told RABBITMQ_PASSWORD',
      (pod) => {
        const secretKeyRef = { name: 'muster-rabbitmq-default-user', key: 'password' };
        pod.containers[0].env.push({ name: 'RABBITMQ_PASSWORD', valueFrom: { secretKeyRef } });
      },
    ],
    [
      'it spreads other pods than its own',
      (pod) => {
        pod.topologySpreadConstraints[0].labelSelector.matchLabels = { x: 'y' };
      },
    ],
    [
      'the label on is no text',
      (_, deployment) => {
        deployment.metadata.labels.on = true;
      },
    ],
  ])('finds: %s', (problem, spoil) => {
    const all = resources('prod');
    const deployment = named(all, 'Deployment', 'muster-agents-code-review');
    spoil(deployment.spec.template.spec, deployment, all);
    expect(problems(all)).toContain(`Deployment muster-agents-code-review: ${problem}`);
  });

  withKustomize.each<[string, Spoil]>([
    [
      'Deployment muster-topology: RABBITMQ_PASSWORD is used before it is set',
      (_, __, all) => {
        named(all, 'Deployment', 'muster-topology').spec.template.spec.initContainers[0].env.reverse();
      },
    ],
    [
      'muster-topology: it may not reach muster-rabbitmq on 15672',
      (_, __, all) => {
        named(all, 'NetworkPolicy', 'muster-access').spec.egress[0].ports.shift();
      },
    ],
    [
      'ScaledObject muster-agents-code-review: its Deployment says how many, too',
      (_, deployment) => {
        deployment.spec.replicas = 2;
      },
    ],
    [
      'ScaledObject muster-agents-code-review: nobody records fleet:waits',
      (_, __, all) => {
        named(all, 'ScaledObject', 'muster-agents-code-review').spec.triggers.at(-1).metadata.query =
          'max(fleet:waits)';
      },
    ],
    [
      'ScaledObject muster-agents-code-review: managers remove the queues of code-review when it has no pods',
      (_, __, all) => {
        const settings = all.find(({ data = {} }) => 'MUSTER_KEEP_QUEUES' in data)!.data as Record<string, string>;
        settings.MUSTER_KEEP_QUEUES = 'greet';
      },
    ],
    [
      'Service muster-api: it selects nothing',
      (_, __, all) => {
        named(all, 'Service', 'muster-api').spec.selector = { a: 'b' };
      },
    ],
    [
      'NetworkPolicy muster-api: nobody listens on 8080',
      (_, __, all) => {
        named(all, 'NetworkPolicy', 'muster-api').spec.ingress[0].ports[0].port = 8080;
      },
    ],
    [
      'NetworkPolicy muster-servers: nobody asks on 22',
      (_, __, all) => {
        named(all, 'NetworkPolicy', 'muster-servers').spec.egress[0].ports[0].port = 22;
      },
    ],
    [
      'muster-manager: it may not reach muster-rabbitmq on 5672',
      (_, __, all) => {
        named(all, 'NetworkPolicy', 'muster-rabbitmq').spec.ingress[0].ports.shift();
      },
    ],
    [
      'muster-manager: it may not reach what its Secret names on 26379',
      (_, __, all) => {
        named(all, 'NetworkPolicy', 'muster-servers').spec.egress[0].ports.pop();
      },
    ],
    [
      'muster-api: it may not reach loki.monitoring.svc on 3100',
      (_, __, all) => {
        named(all, 'NetworkPolicy', 'muster-servers').spec.egress[1].ports.pop();
      },
    ],
    [
      'muster-rabbitmq: nobody may reach its port 15692',
      (_, __, all) => {
        named(all, 'NetworkPolicy', 'muster-metrics').spec.ingress[0].ports.pop();
      },
    ],
    [
      'ScaledObject muster-agents-code-review: it shrinks while its agents are busy',
      (_, __, all) => {
        named(all, 'ScaledObject', 'muster-agents-code-review').spec.triggers.pop();
      },
    ],
    [
      'ScaledObject muster-agents-code-review: it shrinks while its agents are busy',
      (_, __, all) => {
        named(all, 'ScaledObject', 'muster-agents-code-review').spec.triggers.at(-1).metadata.threshold = '5';
      },
    ],
    [
      'ScaledObject muster-agents-code-review: it follows the agents of others',
      (_, __, all) => {
        named(all, 'ScaledObject', 'muster-agents-code-review').spec.triggers.at(-1).metadata.query =
          'sum(muster_agent_busy_slots)';
      },
    ],
    [
      'ScaledObject muster-agents-code-review: it shrinks when nobody answers',
      (_, __, all) => {
        named(all, 'ScaledObject', 'muster-agents-code-review').spec.fallback.behavior = 'static';
      },
    ],
    [
      'PodMonitor muster: there is no port metrix',
      (_, __, all) => {
        named(all, 'PodMonitor', 'muster').spec.podMetricsEndpoints[0].port = 'metrix';
      },
    ],
  ])('finds: %s', (problem, spoil) => {
    const all = resources('prod');
    const deployment = named(all, 'Deployment', 'muster-agents-code-review');
    spoil(deployment.spec.template.spec, deployment, all);
    expect(problems(all)).toContain(problem);
  });

  // biome-ignore lint/suspicious/noExplicitAny: the mutations edit arbitrary fields.
  withKustomize.each<[string, (pod: any) => void]>([
    [
      'StatefulSet muster-rabbitmq: its cookie is on the volume',
      (pod) => {
        pod.containers[0].volumeMounts = [{ name: 'data', mountPath: '/var/lib/rabbitmq' }];
      },
    ],
    [
      'StatefulSet muster-rabbitmq: the modes of all its files are changed at every start',
      (pod) => {
        delete pod.securityContext.fsGroupChangePolicy;
      },
    ],
    [
      'StatefulSet muster-rabbitmq: there is no ConfigMap muster-start',
      (pod) => {
        pod.volumes.push({ name: 'start', configMap: { name: 'muster-start' } });
      },
    ],
  ])('finds: %s', (problem, spoil) => {
    const all = resources('dev');
    spoil(named(all, 'StatefulSet', 'muster-rabbitmq').spec.template.spec);
    expect(problems(all)).toContain(problem);
  });

  withKustomize.each(OVERLAYS)(
    'the dependencies of muster-topology in %s are applied with it, before the rest',
    (name) => {
      const first = resources(name).filter(({ metadata }) =>
        ['settings', 'topology'].includes(String(metadata.labels?.['app.kubernetes.io/component'])),
      );
      expect(new Set(first.map(({ kind }) => kind))).toEqual(new Set(['ConfigMap', 'Secret', 'Deployment']));
      expect(problems(first)).toEqual([]);
      expect(read('docs/operations/kustomize.md')).toContain(
        "-l 'app.kubernetes.io/component in (settings, topology)'",
      );
    },
  );

  withKustomize.each(OVERLAYS)('%s has no Job, which could not be applied again after a change', (name) => {
    expect(resources(name).filter(({ kind }) => kind === 'Job')).toEqual([]);
  });

  withKustomize.each(OVERLAYS)('in %s, every process has the settings and PostgreSQL, and 30 days are kept', (name) => {
    const all = resources(name);
    const settings = all.find(({ data = {} }) => 'MUSTER_ENV' in data)!;
    expect(settings.data!.MUSTER_DEFAULT_RETENTION_MS).toBe(String(30 * 86_400_000));
    for (const { spec } of all.filter(
      ({ kind, metadata }) => kind === 'Deployment' && metadata.name !== 'muster-jaeger',
    )) {
      const { containers, initContainers = [] } = spec.template.spec;
      for (const { env, envFrom } of [...initContainers, ...containers]) {
        expect(envFrom).toContainEqual({ configMapRef: { name: settings.metadata.name } });
        expect(env).toContainEqual(expect.objectContaining({ name: 'MUSTER_POSTGRES_URL' }));
      }
      expect(JSON.stringify([settings.data, containers[0].env])).toContain('"MUSTER_BLOBS"');
    }
  });

  withKustomize('all sample agents can be deployed, with one workspace', () => {
    const all = resources('elsewhere');
    for (const id of referenceAgents.keys())
      expect(named(all, 'Deployment', `muster-agents-${id}`).spec.template.spec.volumes).toContainEqual({
        name: 'work',
        persistentVolumeClaim: { claimName: 'muster-work' },
      });
  });

  withKustomize('Python agents need the policy that lets them reach the API', () => {
    const without = resources('elsewhere').filter(({ metadata }) => metadata.name !== 'muster-agents');
    expect(problems(without)).toEqual(['muster-python: it may not reach muster-api on 8009']);
  });

  withKustomize('with one login at Redis, no Redis users are created', () => {
    const argsOf = (name: string): string[] =>
      named(resources(name), 'Deployment', 'muster-topology').spec.template.spec.initContainers[0].args;
    expect(argsOf('elsewhere')).toContain('--redis');
    expect(argsOf('one-login')).toEqual(argsOf('elsewhere').filter((word) => word !== '--redis'));
  });

  withKustomize('a pool without pods has no busy slots, unless Prometheus sees no manager either', () => {
    const { query } = named(resources('prod'), 'ScaledObject', 'muster-agents-code-review').spec.triggers.at(
      -1,
    ).metadata;
    const series = {
      'muster_agent_busy_slots{agent="muster-agents-code-review-a"}': '3x5',
      'muster_agent_busy_slots{agent="muster-agents-greeter-a"}': '1x20',
      'agent_registry_size{status="active"}': '2x20',
    };
    expectQueries(series, [
      [query, '3m', { '{}': 3 }],
      [query, '15m', { '{}': 0 }],
      [query, '30m', {}],
    ]);
  });

  withKustomize('no pool watches the queues of another', () => {
    const all = resources('prod');
    named(all, 'ScaledObject', 'muster-agents-code-review').spec.triggers[2].metadata.queueName =
      'muster.task.deploy.p2';
    expect(problems(all).join()).toContain('it watches muster.task.code-review.p0');
  });

  withKustomize('a namespace with the documented label reaches the AMQP ports of RabbitMQ', () => {
    const from = [{ namespaceSelector: { matchLabels: { 'muster.dev/amqp': 'allowed' } } }];
    const ports = [5672, 5671].map((port) => ({ protocol: 'TCP', port }));
    expect(named(resources('prod'), 'NetworkPolicy', 'muster-rabbitmq').spec.ingress).toContainEqual({ from, ports });
  });

  withKustomize.each(OVERLAYS)('in %s, each process logs in to PostgreSQL as itself', (name) => {
    const all = resources(name);
    for (const { spec } of podsOf(all).filter(({ labels }) => 'muster' === labels['app.kubernetes.io/part-of'])) {
      if (!spec.containers[0]!.image.includes('muster')) continue;
      const env = resolveEnvironment(
        spec.containers[0]!,
        lookupIn(all, () => 'outside'),
      );
      expect([env.PGUSER, env.PGPASSWORD]).toEqual([env.MUSTER_USER, env.MUSTER_PASSWORD]);
      expect(env.MUSTER_POSTGRES_URL).not.toContain('@');
    }
  });

  withKustomize.each([
    [{}, 'shared access'],
    [{ POSTGRES_ADMIN_URL: 'admin $x' }, 'admin $x access --postgres'],
  ])('roles are created in an external PostgreSQL only with an administrator: %j', (admin, called) => {
    const [program, ...args] = named(resources('prod'), 'Deployment', 'muster-topology').spec.template.spec
      .initContainers[0].command;
    const printed = inFolder({ muster: '#!/bin/sh\nprintf "%s %s" "$MUSTER_POSTGRES_URL" "$*"' }, (folder) => {
      chmodSync(join(folder, 'muster'), 0o700);
      const env = { PATH: `${folder}:${process.env.PATH}`, MUSTER_POSTGRES_URL: 'shared', ...admin };
      return execFileSync(program, [...args, 'access'], { env, encoding: 'utf8' });
    });
    expect(printed).toBe(called);
  });

  withKustomize('EKS can inject its region, unless blob-region requires one', () => {
    const declares = (name: string) =>
      JSON.stringify(named(resources(name), 'Deployment', 'muster-api')).includes('AWS_REGION');
    expect([declares('prod'), declares('elsewhere')]).toEqual([false, true]);
  });

  withKustomize('names are resolved at any address', () => {
    const [rule] = named(resources('prod'), 'NetworkPolicy', 'muster-names').spec.egress;
    expect(Object.keys(rule)).toEqual(['ports']);
  });

  withKustomize('kube-prometheus-stack selects the monitors and rules of prod', () => {
    const selected = resources('prod').filter(({ metadata }) => metadata.labels?.release === 'kube-prometheus-stack');
    expect(selected.map(({ kind }) => kind)).toEqual(['PodMonitor', 'PodMonitor', 'PrometheusRule', 'PrometheusRule']);
  });

  withKustomize('nothing is exposed unnecessarily', () => {
    const all = resources('prod');
    const policies = all.filter(({ kind }) => kind === 'NetworkPolicy');
    const everything = policies.find(
      ({ spec }) => Object.keys(spec.podSelector).length === 0 && !spec.ingress && !spec.egress,
    );
    expect(everything?.spec.policyTypes).toEqual(['Ingress', 'Egress']);
    expect(named(all, 'Namespace', 'muster').metadata.labels).toMatchObject({
      'pod-security.kubernetes.io/enforce': 'restricted',
    });
    expect(all.filter(({ kind, spec }) => kind === 'Service' && spec.type !== undefined)).toEqual([]);
  });
});
