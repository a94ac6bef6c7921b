// The life of a pool as a closed loop: the chart's triggers read real metrics, and start and stop real agents.
// Each test continues the previous one.
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type Client, capability, type SubmitOptions, type TaskHandle } from '../../src/index.js';
import { environmentOf, muster } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { describeUnless } from '../support/skip.js';
import { type World, world } from '../support/world.js';
import { autoscale } from './keda.js';
import { LocalCluster } from './local-cluster.js';
import { ROOT, toolPath } from './tools.js';

jest.setTimeout(400_000);

/** Both capabilities return their release. `answer` waits while the file `hold` exists. */
const AGENT = `
const { existsSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { agent, capability, workflow } = require(${JSON.stringify(join(ROOT, 'dist/index.js'))});
const { AGENT_ID, MUSTER_RELEASE: release = 'none', WORKER_CONCURRENCY } = process.env;
const answer = capability('answer').handle(async () => {
  while (existsSync('hold')) await sleep(100);
  return release;
});
const refund = workflow('refund', (_, flow) => flow.approval('review').then(() => release));
agent(AGENT_ID, [answer, refund], { concurrency: Number(WORKER_CONCURRENCY), tags: ['gpu'] }).start();
`;
const POOL = {
  name: 'desk',
  image: 'desk:1',
  command: ['node', '-e', AGENT],
  capabilities: ['answer', 'refund'],
  concurrency: 2,
  autoscaling: { minReplicas: 0, maxReplicas: 5, waiting: 40, running: 2, tags: ['gpu'] },
};
const hasTools = toolPath('helm') !== undefined && toolPath('prometheus') !== undefined;

describeUnless(!hasTools && 'Next: node scripts/install/deploy-tools.cjs')('a scaled pool', () => {
  let w: World;
  let client: Client;
  let cluster: LocalCluster;

  const deploy = (release: string | undefined, ...old: (string | undefined)[]) =>
    cluster.apply({
      manager: { replicas: 2 },
      pools: [{ ...POOL, release, oldReleases: old.map((name) => ({ release: name, image: POOL.image })) }],
    });
  const scaleUntil = <T>(look: () => T | Promise<T>, holds: (seen: T) => boolean) =>
    eventually(() => autoscale(cluster).then(look), holds, { withinMs: 120_000, everyMs: 1000 });
  const sizeOf = (release: string) => cluster.sizeOf(`muster-agents-desk-${release}`);
  const untilSizes = (v1: number, v2 = 0) =>
    scaleUntil(
      () => ['v1', 'v2'].map(sizeOf),
      (sizes) => isDeepStrictEqual(sizes, [v1, v2]),
    );
  const untilStatus = (task: TaskHandle, status: string) =>
    scaleUntil(
      () => client.task(task),
      (record) => record?.status === status,
    );
  const submit = (count: number, options: SubmitOptions = {}) =>
    Promise.all(Array.from({ length: count }, () => client.submit('answer', {}, options)));
  const hold = () => writeFileSync(join(cluster.folder, 'hold'), '');

  /** Resolves to the releases that ran the tasks. */
  async function finish(tasks: TaskHandle[]): Promise<unknown[]> {
    rmSync(join(cluster.folder, 'hold'), { force: true });
    await scaleUntil(
      () => Promise.all(tasks.map(async (task) => (await client.task(task))?.status)),
      (statuses) => statuses.every((status) => status === 'completed'),
    );
    return [...new Set(await Promise.all(tasks.map((task) => client.result(task))))];
  }

  async function startRefund(): Promise<TaskHandle> {
    const task = await client.submit('refund', {});
    await untilStatus(task, 'suspended');
    return task;
  }

  beforeAll(async () => {
    // As an administrator: only the observer. The pods have the chart's logins.
    w = await world();
    client = w.client;
    cluster = new LocalCluster(w.prefix);
    await cluster.startPrometheus();
    await deploy('v1');
  });
  afterAll(() => cluster.close().finally(() => w.close()));

  it('wakes from zero for an approved workflow', async () => {
    const task = await startRefund();
    await untilSizes(0);
    await client.approve(task);
    expect(await finish([task])).toEqual(['v1']);
  });

  it('wakes from zero only for the tags that it has', async () => {
    const [foreign] = await submit(1, { requires: ['gpu', 'eu'] });
    await untilSizes(0);
    expect(await finish(await submit(1, { requires: ['gpu'] }))).toEqual(['v1']);
    await untilSizes(0);
    await client.cancel(foreign!);
  });

  it('follows a backlog, except while it is paused', async () => {
    hold();
    const tasks = await submit(110);
    await untilSizes(3);
    await muster(['queue', 'pause', 'answer'], environmentOf(w));
    rmSync(join(cluster.folder, 'hold'));
    await scaleUntil(
      () => sizeOf('v1'),
      (size) => size <= 1,
    );
    await muster(['queue', 'resume', 'answer'], environmentOf(w));
    expect(await finish(tasks)).toEqual(['v1']);
  });

  it('gives a canary only the pods for its share', async () => {
    await client.releases.promote('v2', { percent: 10 });
    await deploy('v2', 'v1');
    await untilSizes(1, 1);
    hold();
    const tasks = await submit(120);
    await untilSizes(3, 1);
    await finish(tasks);
  });

  it('keeps a rollback through an upgrade with the same release', async () => {
    await client.releases.rollback('v2');
    // Another service, whose newest release has the name of this pool's old one.
    for (const release of ['v2', 'v1'])
      await w.join(`mail-${release}`, [capability('mail').handle(() => release)], { release });
    await deploy('v2', 'v1');
    expect(await finish(await submit(10))).toEqual(['v1']);
  });

  it.each([
    ['v1', 'v2', 'v1'],
    ['v2', 'v1', 'v1'],
    ['v1', 'v2', 'v2'],
    [undefined, 'v1', 'v1'],
  ])('sends new work to the release %s instead of %s, and leaves a workflow on %s', async (release, old, pin) => {
    const waiting = await startRefund();
    await deploy(release, old);
    expect(await finish(await submit(10))).toEqual([release ?? 'none']);
    await client.approve(waiting);
    expect(await finish([waiting])).toEqual([pin]);
  });

  it('wakes from zero after it has stopped using releases', async () => {
    await deploy(undefined);
    await scaleUntil(
      () => cluster.sizeOf('muster-agents-desk'),
      (size) => size === 0,
    );
    expect(await finish(await submit(1, { requires: ['gpu'] }))).toEqual(['none']);
  });

  it('wakes from zero on a release to which it returns', async () => {
    await deploy('v2');
    await untilSizes(0, 0);
    expect(await finish(await submit(1, { requires: ['gpu'] }))).toEqual(['v2']);
  });

  it('has left the releases of the other service alone', async () => {
    expect(await client.result(await client.submit('mail', {}))).toBe('v1');
  });
});
