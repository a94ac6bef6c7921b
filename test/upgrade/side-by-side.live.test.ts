// Two versions run on the same servers in separate processes. A fleet is upgraded and downgraded process by process
// under load, and every task runs once. It needs the earlier version's commit, and is skipped with a notice in a
// shallow clone.

import type { RunSpec } from '../../src/core/tasks/contract.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { eventually } from '../support/eventually.js';
import { sampleOf } from '../support/seeds.js';
import { type Spawned, step, type World, world } from '../support/world.js';
import { LATEST, sourcesOf } from './releases.js';

jest.setTimeout(400_000);

let w: World;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w.close());

type Version = string | undefined;
const work = (does: object): never => step(does) as never;
const retry = { max_attempts: 3, base_ms: 10 };

/**
 * Work that crosses processes, in several priority classes. One in five has a failing task and one a retry; more would
 * open a breaker.
 */
const batch = (id: string, n: number): RunSpec => ({
  id,
  labels: { workflow_type: 'release' },
  tasks: [
    { key: 'a', capability: 'work', parameters: work({ ms: 20 }), priority: 'P0' },
    { key: 'b', capability: 'work', parameters: work({ failFirst: n === 2 }), after: ['a'], retry },
    { key: 'c', capability: 'work', parameters: work({ fail: n === 1 }), after: ['a'], retry: { max_attempts: 1 } },
    { key: 'd', capability: 'work', parameters: work({}), after: ['b', { task: 'c', on_failure: 'continue' }] },
  ],
});
const RUNS = 5;

async function replaced(w: World, from: Version, to: Version): Promise<string[]> {
  const runs: string[] = [];
  const clients = [await w.spawnClient({ from }), await w.spawnClient({ from: to })];
  const submit = (phase: string): void => {
    for (const [i, client] of clients.entries())
      for (let n = 1; n <= RUNS; n++) {
        const id = `${phase}-${i}-${n}`;
        runs.push(id);
        client.send(batch(id, n));
      }
  };
  const half = async (): Promise<unknown> =>
    eventually(
      async () => (await w.client.tasks({ states: ['completed'], limit: 1000 })).length,
      (done) => done > runs.length,
      { withinMs: 60_000 },
    );
  const swap = async (phase: string, old: Spawned, start: () => Promise<Spawned>): Promise<void> => {
    submit(phase);
    await half();
    const [, code] = [await start(), await old.stop()];
    expect(code).toBe(0);
  };
  const agent = (id: string, version: Version) => () =>
    w.spawnAgent(id, { from: version, options: { concurrency: 2 } });
  const managers = [await w.spawnManager({ from }), await w.spawnManager({ from })];
  const agents = [await agent('ann', from)(), await agent('bob', from)()];
  await swap('manager-1', managers[0]!, () => w.spawnManager({ from: to }));
  expect(await w.client.request('ann', 'work', step({ say: 'asked' }))).toMatchObject({ say: 'asked', agent: 'ann' });
  await swap('agent-1', agents[0]!, agent('cat', to));
  await swap('manager-2', managers[1]!, () => w.spawnManager({ from: to }));
  await swap('agent-2', agents[1]!, agent('dan', to));
  submit('after');
  return runs;
}

describe(`alongside release ${LATEST}`, () => {
  const earlier = sourcesOf(LATEST);

  (earlier === undefined ? it.skip : it)(
    'an earlier agent runs the published tasks that this manager stored',
    async () => {
      await w.manager();
      const channel = await (await w.amqp()).createConfirmChannel();
      const body = Buffer.from(JSON.stringify({ capability: 'work', parameters: work({}) }));
      const publish = (messageId: string, key: string) =>
        channel.publish(`${w.prefix}.task`, `task.work.${key}`, body, { messageId, persistent: true });
      for (const key of ['p0', 'p2']) publish(key, key);
      await w.until('task.submitted', { task: 'p0', priority: 'P0' });
      await w.until('task.submitted', { task: 'p2', priority: 'P2' });
      await w.spawnAgent('ann', { from: earlier });
      for (const task of ['p0', 'p2']) await w.until('task.completed', { task });
      expect(w.seen('message.malformed')).toEqual([]);
      expect((await w.client.task('p0'))?.merged).toBeUndefined();
    },
  );

  (earlier === undefined ? it.skip : it)('an earlier agent drops the old message of a moved task', async () => {
    await w.manager();
    const task = await w.client.submit('work', work({}));
    await eventually(
      () => w.client.instance.ports.bus.inspect(w.queueOf('work')),
      (queue) => queue?.messages === 1,
    );
    await w.stopManagers();
    await w.client.backlog.move({ capability: 'work' }, 'other');
    await w.spawnAgent('ann', { from: earlier });
    await w.until('task.duplicate', { task: task.id });
    await w.manager();
    await w.spawnAgent('bob', { from: earlier, can: ['other'] });
    expect(await w.client.result(task)).toMatchObject({ agent: 'bob' });
  });

  (earlier === undefined ? it.skip : it).each(
    sampleOf([
      ['up', 'from the earlier version to this one', earlier, undefined],
      ['down', 'from this version to the earlier one', undefined, earlier],
    ] as const),
  )('a fleet is replaced %s: %s', async (_, __, from, to) => {
    const runs = await replaced(w, from, to);
    const nth = (run: string): string => run.split('-').at(-1)!;
    const states = async () => Promise.all(runs.map(async (id) => (await w.client.runState(id))?.status));
    const wanted = runs.map((run) => (nth(run) === '1' ? 'failed' : 'completed'));
    await eventually(states, (seen) => seen.join() === wanted.join(), { withinMs: 120_000 });
    const tasks = await w.client.tasks({ limit: 1000 });
    const seen = tasks.map(({ id, status, attempt }) => `${id} ${status} ${attempt}`).sort();
    const ends = (run: string): string[] => [
      `${run}.a completed 1`,
      `${run}.b completed ${nth(run) === '2' ? 2 : 1}`,
      `${run}.c ${nth(run) === '1' ? 'dead' : 'completed'} 1`,
      `${run}.d completed 1`,
    ];
    expect(seen).toEqual(runs.flatMap(ends).sort());
    const completions = w.seen('task.completed').map(({ task }) => task);
    expect(completions).toHaveLength(new Set(completions).size);
    await eventually(
      () => audit(w.client.instance),
      ({ findings }) => findings.length === 0,
      { withinMs: 60_000, everyMs: 200 },
    );
  });
});
