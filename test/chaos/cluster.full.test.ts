// A three-node RabbitMQ cluster under load, in which the leader of the work queue is killed, hangs, or is partitioned.
import { setTimeout as delay } from 'node:timers/promises';
import { eventually } from '../support/eventually.js';
import { countingWork, expectAllCompletedOnce, figure, type Load, submitLoad } from '../support/load.js';
import { NET_TICK_S, type Node, RabbitCluster } from '../support/rabbit-cluster.js';
import { type World, world } from '../support/world.js';

const GAP_MS = 2000;

let cluster: RabbitCluster;
let w: World;
beforeAll(async () => {
  cluster = await RabbitCluster.start();
}, 180_000);
afterAll(() => cluster?.stop(), 30_000);
beforeEach(async () => {
  w = await world({ amqpUrl: cluster.url });
}, 30_000);
afterEach(() => w.close(), 60_000);

interface Busy {
  readonly load: Load;
  readonly executions: ReadonlyMap<string, number>;
  readonly leader: Node;
  /** The longest gap between two completions, starting one second before the given time. */
  longestGap(since: number): number;
}

/** Starts two agents on interdependent tasks, and waits until a fifth of the tasks are complete. */
async function atWork(): Promise<Busy> {
  const { offer, executions } = countingWork(20);
  await w.manager();
  await w.join('one', offer, { concurrency: 4, fetchMode: 'pull' });
  await w.join('two', offer, { concurrency: 4, fetchMode: 'push' });
  const { leader, members } = await cluster.leaderOf(w.queueOf('work'));
  expect(members).toBe(3);
  const load = await submitLoad(w.client, 30);
  const times: number[] = [];
  void w.hear(({ event }) => {
    if (event === 'task.completed') times.push(performance.now());
    return false;
  }, 240_000);
  await eventually(
    () => times.length,
    (count) => count >= load.tasks.length / 5,
    { withinMs: 30_000 },
  );
  const longestGap = (since: number): number => {
    const after = times.filter((at) => at > since - 1000);
    expect(after.length).toBeGreaterThan(10);
    return Math.max(...after.slice(1).map((at, i) => at - after[i]!));
  };
  return { load, executions, leader, longestGap };
}

/** Submits work during the fault. Rejected submissions are retried with the same key, as an orchestrator would do. */
async function submitMeanwhile(count: number): Promise<string[]> {
  return Promise.all(
    Array.from({ length: count }, async (_, i) => {
      const idempotencyKey = `${w.prefix}-meanwhile-${i}`;
      return eventually(
        () =>
          w.client.submit('work', {}, { idempotencyKey }).then(
            ({ id }) => id,
            () => undefined,
          ),
        (id) => id !== undefined,
        { withinMs: 120_000, everyMs: 500 },
      ) as Promise<string>;
    }),
  );
}

async function expectDoneOnce({ load, executions }: Busy, others: readonly string[]): Promise<number> {
  const outcomes = await Promise.all(others.map((id) => w.client.outcome(id)));
  expect(outcomes.filter(({ status }) => status !== 'completed')).toEqual([]);
  await expectAllCompletedOnce(w, load, executions);
  for (const id of others) expect(w.seen('task.completed', { task: id })).toHaveLength(1);
  return [...executions.values()].reduce((sum, n) => sum + n, 0) - load.tasks.length - others.length;
}

/**
 * Waits for the cluster to re-form, and restarts any node that does not rejoin. Resolves to whether a restart was
 * needed.
 */
async function reunited(node: Node): Promise<boolean> {
  const areOne = async (withinMs: number): Promise<boolean> => {
    const look = () => Promise.all(cluster.nodes.map((one) => cluster.seenBy(one).catch(() => [])));
    const seen = eventually(look, (all) => all.every((names) => names.length === cluster.nodes.length), {
      withinMs,
      everyMs: 2000,
    });
    return seen.then(
      () => true,
      () => false,
    );
  };
  if (await areOne(60_000)) return false;
  await node.server.kill();
  await node.server.restart();
  expect(await areOne(60_000)).toBe(true);
  return true;
}

it.each([1, 2, 3])(
  "killing a quorum queue's leader under load loses nothing and causes only a short gap (%i)",
  async () => {
    const busy = await atWork();
    const { load, executions, leader } = busy;
    const killed = performance.now();
    await leader.server.kill();
    await expectAllCompletedOnce(w, load, executions);
    const gap = busy.longestGap(killed);
    const again = [...executions.values()].reduce((sum, n) => sum + n, 0) - load.tasks.length;
    figure(
      `${leader.name} killed: ${load.tasks.length} tasks completed once each, lost 0, ${again} run again, longest gap between completions ${Math.round(gap)} ms`,
    );
    // First, so that a long gap does not leave the following tests without this node.
    await leader.server.restart();
    expect(gap).toBeLessThan(GAP_MS);
    expect(await w.client.result(await w.client.submit('work'))).toBe('');
  },
  180_000,
);

it("each task completes once when a quorum queue's leader hangs beyond the peer timeout and resumes", async () => {
  const busy = await atWork();
  const { leader } = busy;
  const hung = performance.now();
  // Its whole process tree.
  process.kill(-leader.server.pid!, 'SIGSTOP');
  const others = submitMeanwhile(20);
  await delay(2 * NET_TICK_S * 1000);
  process.kill(-leader.server.pid!, 'SIGCONT');
  const again = await expectDoneOnce(busy, await others);
  const gap = busy.longestGap(hung);
  const restarted = await reunited(leader);
  figure(
    `${leader.name} hung for ${2 * NET_TICK_S} s: ${busy.load.tasks.length} tasks and 20 of meanwhile completed once each, lost 0, ${again} run again, ` +
      `longest gap between completions ${Math.round(gap)} ms; it came back ${restarted ? 'when it was restarted' : 'by itself'}`,
  );
  expect(await w.client.result(await w.client.submit('work'))).toBe('');
}, 360_000);

it("each task completes once when a quorum queue's leader is partitioned from the majority and rejoins", async () => {
  const busy = await atWork();
  const { leader } = busy;
  const cut = performance.now();
  const join = await cluster.partition(leader);
  const others = submitMeanwhile(20);
  const majority = cluster.nodes.filter((node) => node !== leader);
  await eventually(
    () => cluster.seenBy(majority[0]!).catch(() => []),
    (names) => names.length === majority.length,
    { withinMs: 60_000, everyMs: 1000 },
  );
  await eventually(
    () => cluster.leaderOf(w.queueOf('work'), majority[0]).catch(() => undefined),
    (now) => now !== undefined && now.leader !== leader,
    { withinMs: 60_000, everyMs: 1000 },
  );
  const again = await expectDoneOnce(busy, await others);
  const gap = busy.longestGap(cut);
  await join();
  const restarted = await reunited(leader);
  figure(
    `${leader.name} cut off: ${busy.load.tasks.length} tasks and 20 of meanwhile completed once each, lost 0, ${again} run again, ` +
      `longest gap between completions ${Math.round(gap)} ms; it came back ${restarted ? 'when it was restarted' : 'by itself'}`,
  );
  expect(await w.client.result(await w.client.submit('work'))).toBe('');
}, 360_000);

it('losing a majority of nodes under load definitely rejects submissions, and work resumes when they return', async () => {
  const { offer, executions } = countingWork(20);
  await w.manager();
  await w.join('one', offer, { concurrency: 4, fetchMode: 'pull' });
  await w.join('two', offer, { concurrency: 4, fetchMode: 'push' });
  const load = await submitLoad(w.client, 20);
  await eventually(
    () => w.seen('task.completed').length,
    (count) => count >= load.tasks.length / 5,
    { withinMs: 30_000 },
  );
  const lost = cluster.nodes.slice(0, 2);
  await Promise.all(lost.map(({ server }) => server.kill()));
  await eventually(
    () => w.client.instance.ports.bus.state,
    (state) => state !== 'ready',
    { withinMs: 60_000 },
  );
  const idempotencyKey = `${w.prefix}-refused`;
  await expect(w.client.submit('work', {}, { idempotencyKey })).rejects.toMatchObject({ code: 'BROKER_UNAVAILABLE' });
  const stored = await w.client.tasks({ limit: 1000 });
  expect(stored.length).toBe(load.tasks.length);
  const began = performance.now();
  await Promise.all(lost.map(({ server }) => server.restart()));
  const back = performance.now();
  await expectAllCompletedOnce(w, load, executions);
  figure(
    `majority lost: back after ${Math.round(back - began)} ms, ${load.tasks.length} tasks completed once each ${Math.round(performance.now() - back)} ms later`,
  );
  await eventually(
    () => w.client.instance.ports.bus.state,
    (state) => state === 'ready',
    { withinMs: 30_000 },
  );
  expect(await w.client.result(await w.client.submit('work', {}, { idempotencyKey }))).toBe('');
}, 180_000);
