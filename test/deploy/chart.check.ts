// Installs the Helm chart on a real API server: `npm run test:kubernetes`. In place of a kubelet, the test reports pods as
// ready, and runs the containers of the setup Jobs as processes.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { connect as connectBroker } from 'amqplib';
import { Redis } from 'ioredis';
import { Client } from 'pg';
import { connect } from '../../src/app/client/connect.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { openManagement } from '../../src/modules/tenancy/server-users/management.js';
import { eventually } from '../support/eventually.js';
import { CHART, type Values } from './chart.js';
import { ControlPlane } from './control-plane.js';
import { type Container, containersOf, type Resource } from './kubernetes.js';
import { dataOf, expand, lookupIn, resolveEnvironment } from './pods.js';
import { ROOT, read } from './tools.js';

jest.setTimeout(300_000);

const plane = new ControlPlane();
const folder = mkdtempSync(join(tmpdir(), 'muster-chart-'));
const WAIT = ['--wait', '--wait-for-jobs', '--timeout=2m'];
const READY = {
  phase: 'Running',
  conditions: [{ type: 'Ready', status: 'True', lastTransitionTime: '2020-01-01T00:00:00Z' }],
};

beforeAll(async () => {
  symlinkSync(join(ROOT, 'bin/muster.cjs'), join(folder, 'muster'));
  await plane.start();
});
afterAll(async () => {
  await plane.stop();
  rmSync(folder, { recursive: true, force: true });
});

type Live = Resource & { readonly status: { readonly phase: string } };
/** Runs the pod of a Job. `env` resolves a container's environment from the Secrets that exist now. */
type RunJob = (pod: Resource, env: (container: Container) => Record<string, string>) => Promise<void>;

/** A release in a namespace that enforces the Pod Security Standard `restricted`. */
class Release {
  readonly namespace: string;
  /** For each Job of the last command: whether it was the hook, and the manager's image while it ran. */
  jobs: [kind: 'hook' | 'job', managerImage: string | undefined][] = [];
  readonly #runJob: RunJob;

  private constructor(namespace: string, runJob: RunJob) {
    this.namespace = namespace;
    this.#runJob = runJob;
  }

  static async create(name: string, runJob: RunJob = async (pod, env) => void containersOf(pod.spec).map(env)) {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await plane.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } });
    return new Release(name, runJob);
  }

  kubectl(...args: string[]): Promise<string> {
    return plane.kubectl('-n', this.namespace, ...args);
  }

  async list(kinds: string): Promise<Live[]> {
    return JSON.parse(await this.kubectl('get', kinds, '-o', 'json')).items;
  }

  async passwords(): Promise<Record<string, string>> {
    return dataOf(JSON.parse(await this.kubectl('get', 'secret', 'muster-passwords', '-o', 'json')));
  }

  async managerImage(): Promise<string | undefined> {
    const manager = (await this.list('deployments')).find(({ metadata }) => metadata.name === 'muster-manager');
    return manager?.spec.template.spec.containers[0].image;
  }

  async settingsOf(deployment: string): Promise<Record<string, string>> {
    const { spec } = JSON.parse(await this.kubectl('get', 'deployment', deployment, '-o', 'json'));
    return resolveEnvironment(
      spec.template.spec.containers[0],
      lookupIn(await this.list('secrets')),
      `${deployment}-a`,
    );
  }

  /** The arguments of Helm that install or upgrade it. */
  upgradeWith(values: Values): string[] {
    const file = join(folder, `${this.namespace}.json`);
    writeFileSync(file, JSON.stringify(values));
    return ['upgrade', '--install', 'muster', CHART, '-n', this.namespace, '--values', file];
  }

  apply(values: Values, ...args: string[]): Promise<string> {
    return this.helm(...this.upgradeWith(values), ...WAIT, ...args);
  }

  rollBack(revision: number): Promise<string> {
    return this.helm('rollback', 'muster', String(revision), '-n', this.namespace, ...WAIT);
  }

  helm(...args: string[]): Promise<string> {
    return this.serveDuring(plane.helm(...args));
  }

  /** Serves the namespace's pods and volume claims until the command ends. */
  async serveDuring<T>(running: Promise<T>): Promise<T> {
    this.jobs = [];
    let isDone = false;
    const command = running.finally(() => {
      isDone = true;
    });
    const serve = async () => {
      await this.#servePending();
      return isDone;
    };
    const [printed] = await Promise.all([command, eventually(serve, Boolean, { withinMs: 240_000, everyMs: 300 })]);
    return printed;
  }

  async #servePending(): Promise<void> {
    for (const object of await this.list('pods,persistentvolumeclaims')) {
      const { kind, metadata, spec, status } = object;
      if (status.phase !== 'Pending') continue;
      const ends = spec.restartPolicy === 'Never';
      if (ends) {
        const lookup = lookupIn(await this.list('secrets'));
        this.jobs.push([JSON.stringify(spec).includes('"muster-upgrade"') ? 'hook' : 'job', await this.managerImage()]);
        await this.#runJob(object, (container) => resolveEnvironment(container, lookup));
      }
      const next = kind !== 'Pod' ? { phase: 'Bound' } : ends ? { phase: 'Succeeded' } : READY;
      await this.kubectl(
        'patch',
        kind,
        metadata.name,
        '--type=merge',
        '--subresource=status',
        '-p',
        JSON.stringify({ status: next }),
      ).catch((error: Error) => {
        // A rollout may have replaced the pod since it was listed.
        if (!error.message.includes('(NotFound)')) throw error;
      });
    }
  }
}

const helpdesk = { name: 'helpdesk', image: 'helpdesk:1', capabilities: ['answer'] };

describe('with its own servers', () => {
  const second = {
    image: { tag: '2' },
    pools: [helpdesk],
    networkPolicy: { enabled: true },
    jaeger: { enabled: true },
  };
  let release: Release;
  let first: Record<string, string>;
  let firstImage: string | undefined;

  it('is installed without values, and Pod Security admits all pods', async () => {
    release = await Release.create('own');
    expect(await release.apply({})).toContain('helm test muster -n own');
    [first, firstImage] = [await release.passwords(), await release.managerImage()];
    expect(release.jobs).toEqual([['job', firstImage]]);
    expect(await release.list('pods')).toHaveLength(7);
    expect(await release.helm('test', 'muster', '-n', 'own')).toMatch(/Phase: +Succeeded/);
  });

  it('changes no Deployment if the hook does not succeed', async () => {
    await expect(plane.helm(...release.upgradeWith(second), '--timeout=2s')).rejects.toThrow('pre-upgrade');
    expect(await release.managerImage()).toBe(firstImage);
    // Otherwise the next test could run its pod.
    await release.kubectl('delete', 'job', 'muster-upgrade', '--cascade=foreground');
  });

  it('is upgraded after the hook, and keeps its passwords', async () => {
    await release.apply(second);
    expect(release.jobs).toEqual([
      ['hook', firstImage],
      ['job', 'muster:2'],
    ]);
    expect(await release.passwords()).toEqual({
      ...first,
      MUSTER_POOL_MUSTER_AGENTS_HELPDESK_PASSWORD: expect.any(String),
    });
    expect((await release.list('secrets')).map(({ metadata }) => metadata.name)).not.toContain('muster-upgrade');
  });

  it('is rolled back to its first revision after the hook', async () => {
    await release.rollBack(1);
    expect(release.jobs).toEqual([
      ['hook', 'muster:2'],
      ['job', firstImage],
    ]);
    expect(await release.passwords()).toEqual(first);
  });

  it('is installed again over its volumes, with their passwords', async () => {
    await plane.helm('uninstall', 'muster', '-n', 'own');
    expect(await release.list('persistentvolumeclaims')).toHaveLength(4);
    await release.apply({});
    expect(await release.passwords()).toEqual(first);
  });

  it('keeps the password of a server that an upgrade removes', async () => {
    await release.apply({ postgres: { enabled: false } });
    expect(await release.passwords()).toEqual(first);
  });

  it('does not wait for a server that the upgrade adds', async () => {
    await release.apply({ postgres: { enabled: true } });
    expect(release.jobs).toEqual([['job', firstImage]]);
  });

  it('does not invent passwords for volumes that have data', async () => {
    await release.kubectl('delete', 'secret', 'muster-passwords');
    await expect(release.apply({})).rejects.toThrow(/data-muster-postgres-0 has data.*Restore the Secret/);
  });
});

it('the restore functions of docs/operations/kubernetes.md run the setup again, and start only the managers', async () => {
  const release = await Release.create('muster');
  await release.apply({});
  const [, functions] = /<!-- functions -->\n```sh\n([^`]+)/.exec(read('docs/operations/kubernetes.md'))!;
  const replicas = async () =>
    (await release.list('deployments')).map(({ metadata, spec }) => `${metadata.name} ${spec.replicas}`);
  await release.serveDuring(plane.shell(`${functions}\nstop_all\nstop_all\nstart_managers`));
  expect(release.jobs.map(([kind]) => kind)).toEqual(['job']);
  expect(await replicas()).toEqual(['muster-agents-greeter 0', 'muster-api 0', 'muster-manager 1']);
  const isHelm3 = (await plane.helm('version', '--short')).startsWith('v3');
  await release.apply({}, ...(isHelm3 ? [] : ['--force-conflicts']));
  expect(await replicas()).toEqual(['muster-agents-greeter 1', 'muster-api 1', 'muster-manager 1']);
});

describe('when a deployment goes wrong', () => {
  const at = (release: string | undefined, ...old: (string | undefined)[]) => ({
    pools: [{ ...helpdesk, release, oldReleases: old.map((name) => ({ release: name, image: helpdesk.image })) }],
  });
  let release: Release;
  const dryRun = (values: Values) => plane.helm(...release.upgradeWith(values), '--dry-run=server');
  beforeAll(async () => {
    release = await Release.create('wrong');
    await release.apply(at(undefined));
  });

  it('is rolled back after a failed hook', async () => {
    await expect(plane.helm(...release.upgradeWith(at(undefined)), '--timeout=2s')).rejects.toThrow('pre-upgrade');
    await release.kubectl('delete', 'job', 'muster-upgrade', '--cascade=foreground');
    await release.rollBack(1);
    expect(release.jobs.map(([kind]) => kind)).toEqual(['hook', 'job']);
  });

  it('gives a login the same password after a rollback', async () => {
    const values = { ...at(undefined), publishers: [{ name: 'shop' }] };
    await release.apply(values);
    const before = await release.passwords();
    await release.rollBack(1);
    await release.apply(values);
    expect(await release.passwords()).toEqual(before);
  });

  it('deletes a Deployment only if ready pods have its work', async () => {
    await expect(dryRun(at('v1'))).rejects.toThrow('would delete muster-agents-helpdesk before');
    await dryRun({ pools: [{ ...helpdesk, release: 'v1', allowDowntime: true }] });
    await release.apply(at('v1', undefined));
    for (const values of [at('v2'), at('v2', undefined)]) await expect(dryRun(values)).rejects.toThrow('would delete');
    for (const values of [at('v1'), at(undefined), at('v2', 'v1')]) await dryRun(values);
  });
});

it('is installed with the production values', async () => {
  const release = await Release.create('production', async () => {});
  const args = ['install', 'muster', CHART, '-n', 'production', '--values', join(CHART, 'values-production.yaml')];
  expect(await release.helm(...args, ...WAIT)).toContain('https://muster.example.com/ui');
  expect(await release.list('ingresses,scaledobjects,podmonitors')).toHaveLength(3);
});

describe('with real servers, and passwords with special characters', () => {
  const SPECIAL = ` p@ss:/#?%41&$(HOME)$$'"\\é `;
  const withoutLogin = (url: string): string => url.replace(/\/\/[^@]*@/, '//');
  let services: Services;

  beforeAll(async () => {
    services = await startServices({
      directory: join(folder, 'servers'),
      managementPlugin: true,
      postgres: true,
      saveCpu: true,
      log: () => {},
    });
    const management = openManagement(services.managementUrl!);
    await management.put('/users/admin', { password: SPECIAL, tags: 'administrator' });
    await management.put('/permissions/%2F/admin', { configure: '.*', write: '.*', read: '.*' });
    const redis = new Redis(services.redisUrl!);
    await redis
      .call('ACL', 'SETUSER', 'admin', 'on', `>${SPECIAL}`, '~*', '&*', '+@all')
      .finally(() => redis.disconnect());
    const postgres = new Client(services.postgresUrl!);
    await postgres.connect();
    await postgres.query(`CREATE ROLE admin LOGIN CREATEROLE PASSWORD ${postgres.escapeLiteral(SPECIAL)}`);
    await postgres.query('CREATE DATABASE chart OWNER admin').finally(() => postgres.end());
  });
  afterAll(() => services.stop());

  const runContainers: RunJob = async (pod, envOf) => {
    const tmp = mkdtempSync(join(folder, 'pod-'));
    for (const container of containersOf(pod.spec)) {
      const env = { ...envOf(container), PATH: `${folder}${delimiter}${process.env.PATH}` };
      const words = [...(container.command ?? ['muster']), ...(container.args ?? [])];
      const [program, ...args] = words.map((word) => expand(word, env).replace(/^\/tmp\//, `${tmp}/`));
      await promisify(execFile)(program!, args, { cwd: tmp, env });
    }
  };

  /** Logs in to all three servers as an agent does. */
  async function logIn({
    AMQP_URL,
    REDIS_URL,
    MUSTER_USER,
    MUSTER_PASSWORD,
    ...env
  }: Record<string, string>): Promise<void> {
    const settings = {
      AMQP_URL,
      REDIS_URL,
      MUSTER_USER,
      MUSTER_PASSWORD,
      MUSTER_TOPOLOGY: 'check',
      MUSTER_LOG_LEVEL: 'silent',
    } as Record<string, string>;
    await (await connect({ name: env.AGENT_ID!, settings, signals: false })).close();
    const url = new URL(env.MUSTER_POSTGRES_URL!);
    const postgres = new Client({
      host: url.hostname,
      port: Number(url.port),
      database: url.pathname.slice(1),
      user: env.PGUSER,
      password: env.PGPASSWORD,
    });
    await postgres.connect();
    await postgres.end();
  }

  /** As KEDA does. */
  async function countWaiting(
    { AMQP_URL, MUSTER_USER: username, MUSTER_PASSWORD: password }: Record<string, string>,
    queue: string,
  ) {
    const { hostname, port } = new URL(AMQP_URL!);
    const broker = await connectBroker({ hostname, port: Number(port), username, password });
    const channel = await broker.createChannel();
    return (await channel.checkQueue(queue).finally(() => broker.close())).messageCount;
  }

  it('pools log in after an installation, and their password changes only with passwords.rotate', async () => {
    // A failed Job is recorded and reported as complete, so that Helm does not wait for its retries.
    const failures: string[] = [];
    const release = await Release.create('external', (...args) =>
      runContainers(...args).catch(({ stderr }) => void failures.push(stderr)),
    );
    // Tools often end a Secret with a newline.
    const stringData = { username: 'admin', password: `${SPECIAL}\n` };
    await plane.apply({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'admin', namespace: 'external' },
      stringData,
    });
    const admin = { existingSecret: 'admin' };
    const servers = {
      settings: { MUSTER_INSECURE: 'allow', MUSTER_PREFIX: 'muster' },
      rabbitmq: { url: withoutLogin(services.amqpUrl!), managementUrl: withoutLogin(services.managementUrl!), admin },
      redis: { url: withoutLogin(services.redisUrl!), admin: { username: 'admin', password: SPECIAL } },
      postgres: { url: withoutLogin(services.postgresUrl!).replace(/\/\w+$/, '/chart'), admin },
    };
    await release.apply({ ...servers, pools: [helpdesk] });
    const first = await release.settingsOf('muster-agents-helpdesk');
    await logIn(first);
    expect(await countWaiting(first, 'muster.task.answer.p2')).toBe(0);

    const night = { name: 'night', image: 'night:1', capabilities: ['watch'] };
    const changed = { ...servers, pools: [{ ...helpdesk, login: { password: SPECIAL } }, night] };
    expect(failures).toEqual([]);
    await release.apply(changed);
    expect(failures.splice(0)).toEqual(Array(2).fill(expect.stringMatching(/own MUSTER_PREFIX.*passwords\.rotate/s)));
    await logIn(first);

    const passwords = { rotate: true };
    await release.apply({ ...changed, passwords });
    const second = await release.settingsOf('muster-agents-helpdesk');
    await logIn(second);
    await logIn(await release.settingsOf('muster-agents-night'));
    await expect(logIn(first)).rejects.toMatchObject({ code: expect.stringMatching(/_REFUSED$/) });

    await release.apply({
      ...servers,
      pools: [{ ...helpdesk, login: { password: first.MUSTER_PASSWORD } }],
      passwords,
    });
    await logIn(first);
    await expect(logIn(second)).rejects.toMatchObject({ code: expect.stringMatching(/_REFUSED$/) });
    expect(failures).toEqual([]);
  });
});
