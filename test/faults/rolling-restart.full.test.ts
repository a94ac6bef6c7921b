// A rolling restart of a busy fleet, as in an upgrade: SIGTERM, a drain period, then a successor. Nothing is lost, no
// attempt is used up, and tasks that outlast the drain restart elsewhere.

import { eventually } from '../support/eventually.js';
import { inTurns } from '../support/in-turns.js';
import { figure } from '../support/load.js';
import { type Spawned, type World, world } from '../support/world.js';

const AGENTS = ['ann', 'ben', 'cid'];
const DRAIN_MS = 300;

let w: World;
beforeEach(async () => {
  w = await world({ settings: { MUSTER_DRAIN_MS: DRAIN_MS } });
});
afterEach(() => w.close(), 30_000);

it('a rolling restart of agents and managers under load completes all tasks without using up attempts', async () => {
  const start = (id: string): Promise<Spawned> => w.spawnAgent(id, { options: { concurrency: 4 } });
  let agents = await Promise.all(AGENTS.map(start));
  let managers: Spawned[] = await Promise.all([w.spawnManager(), w.spawnManager()]);
  // Short ones, some that outlast the drain, and some that depend on others.
  const tasks: string[] = [];
  const long = new Set<string>();
  let submitting = true;
  const load = (async () => {
    for (let n = 0; submitting; n++) {
      const isLong = n % 5 === 0;
      const run = await w.client.run({
        tasks: [
          { key: 'quick', capability: 'work', parameters: { ms: 10 } },
          { key: 'long', capability: 'work', parameters: { ms: isLong ? DRAIN_MS * 8 : 40 } },
          { key: 'last', capability: 'work', parameters: { ms: 5 }, after: ['quick', 'long'] },
        ],
      });
      tasks.push(...run.tasks);
      if (isLong) long.add(run.tasks[1]!);
      // Submit no faster than tasks complete, so that there is always something to interrupt.
      await eventually(
        () => w.seen('task.completed').length,
        (completed) => completed > tasks.length - 60,
        { withinMs: 120_000 },
      );
    }
  })();
  const underWay = (agent: string) => w.until('task.started', { agent }, 120_000);
  /** The agent has just started a task that it cannot finish in time. */
  const isTooBusy = (agent: string) => {
    const from = Date.now();
    return w.until(
      'task.started',
      ({ agent: by, task, at }) => by === agent && long.has(task) && Date.parse(at) >= from,
      120_000,
    );
  };
  const codes: (number | null)[] = [];
  for (let i = 0; i < AGENTS.length; i++) {
    await isTooBusy(AGENTS[i]!);
    const [code, successor] = await Promise.all([agents[i]!.stop(), start(`${AGENTS[i]}-next`)]);
    codes.push(code);
    agents = agents.with(i, successor);
    await underWay(`${AGENTS[i]}-next`);
    if (i < managers.length) {
      codes.push(await managers[i]!.stop());
      managers = managers.with(i, await w.spawnManager());
    }
  }
  submitting = false;
  await load;
  for (const task of tasks) await w.client.result(task);

  expect(codes).toEqual(codes.map(() => 0));
  const stored = await inTurns(tasks, async (id) => (await w.client.task(id))!);
  expect(stored.filter(({ status }) => status !== 'completed')).toEqual([]);
  expect(stored.filter(({ failed_attempts, lost_attempts }) => failed_attempts + lost_attempts > 0)).toEqual([]);
  const handedBack = w.seen('task.rescued', { cause: 'handed_back' }).length;
  // The test is meaningful only if tasks that outlast the drain were returned.
  expect(handedBack).toBeGreaterThan(0);
  expect(w.seen('task.dead')).toEqual([]);
  figure(
    `rolling restart: ${tasks.length} tasks completed, ${handedBack} handed back and run again, 0 attempts burned`,
  );
}, 600_000);
