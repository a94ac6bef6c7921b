// Load for fault tests: runs of layered tasks, and the checks that must pass after recovery.

import type { Client } from '../../src/app/client/client.js';
import { capability } from '../../src/core/worker/capability.js';
import { eventually } from './eventually.js';
import type { World } from './world.js';

export interface Load {
  readonly runs: readonly string[];
  readonly tasks: readonly string[];
}

const WIDTH = 6;
const LAYERS = 5;

/** Counts executions per task: more than one is allowed after a fault, never none. */
export function countingWork(ms: number) {
  const executions = new Map<string, number>();
  const offer = capability('work').handle(async (_, context) => {
    executions.set(context.id, (executions.get(context.id) ?? 0) + 1);
    await new Promise((resolve) => setTimeout(resolve, ms));
    return context.key;
  });
  return { offer, executions };
}

/** Runs of 5 layers of 6 tasks; each task waits for two of the layer before. */
export async function submitLoad(client: Client, runs: number): Promise<Load> {
  const handles = await Promise.all(
    Array.from({ length: runs }, () =>
      client.run({
        tasks: Array.from({ length: WIDTH * LAYERS }, (_, i) => {
          const layer = Math.floor(i / WIDTH);
          const after = layer === 0 ? [] : [i - WIDTH, (layer - 1) * WIDTH + ((i + 1) % WIDTH)];
          return { key: `t${i}`, capability: 'work', after: after.map((n) => `t${n}`) };
        }),
      }),
    ),
  );
  return { runs: handles.map((handle) => handle.id), tasks: handles.flatMap((handle) => handle.tasks) };
}

/** Waits for every run, and checks that each task completed, was announced once, and left no pending work. */
export async function expectAllCompletedOnce(
  world: World,
  { runs, tasks }: Load,
  executions: ReadonlyMap<string, number>,
): Promise<void> {
  const outcomes = await Promise.all(runs.map((run) => world.client.runOutcome(run)));
  expect(outcomes).toEqual(runs.map((run) => ({ run, status: 'completed' })));
  const stored = (await Promise.all(runs.map((run) => world.client.tasks({ run, limit: 1000 })))).flat();
  expect(stored.map((task) => task.id).sort()).toEqual([...tasks].sort());
  expect(stored.filter((task) => task.status !== 'completed')).toEqual([]);
  expect(stored.filter((task) => task.result !== task.key)).toEqual([]);
  expect(tasks.filter((task) => !executions.has(task))).toEqual([]);
  const completed = new Map<string, number>();
  for (const { task } of world.seen('task.completed')) completed.set(task, (completed.get(task) ?? 0) + 1);
  expect(tasks.filter((task) => (completed.get(task) ?? 0) > 1)).toEqual([]);
  // Other tasks submitted during the fault may end slightly later.
  await eventually(
    () => world.client.instance.ports.tasks.counts(),
    ({ running, ready, timers }) => running + timers + ready.reduce((sum, n) => sum + n, 0) === 0,
    { withinMs: 30_000 },
  );
}

/** Prints a measurement directly, since Jest's console adds a stack trace to every line. */
export function figure(text: string): void {
  process.stderr.write(`    ${text}\n`);
}

/** Starts a manager and two agents, and waits until a fifth of their tasks are complete. */
export async function underLoad(
  w: World,
): Promise<{ load: Load; executions: ReturnType<typeof countingWork>['executions'] }> {
  const { offer, executions } = countingWork(40);
  await w.manager();
  await w.join('one', offer, { concurrency: 4, fetchMode: 'pull' });
  await w.join('two', offer, { concurrency: 4, fetchMode: 'push' });
  const load = await submitLoad(w.client, 12);
  await eventually(
    () => w.seen('task.completed').length,
    (completed) => completed >= load.tasks.length / 5,
    { withinMs: 60_000 },
  );
  return { load, executions };
}
