// Plays runs that replace each other on the embedded store. Submitters and managers crash between any two calls of the
// store, and agents die without reporting that a handler has returned.

import { createEmitter } from '../../../src/core/emitter.js';
import { GRACE_MS } from '../../../src/core/queue/attempt/grace.js';
import { Replacements } from '../../../src/core/queue/graph/cancellation/replacement.js';
import { TreeCanceller } from '../../../src/core/queue/graph/cancellation/sweep.js';
import type { NewTask } from '../../../src/core/queue/submit/store.js';
import type { TaskStore } from '../../../src/core/stores.js';
import { isFinal } from '../../../src/core/tasks/contract.js';
import { type Chance, RESOLUTIONS } from '../../support/task-commands.js';
import { type EmbeddedTasks, embeddedTasks } from '../../support/task-model.js';
import { aContext, COMPLETE, DIE } from '../../support/task-stage.js';

const KEY = 'nightly';
const CRASH = new Error('crashed');

/** A process whose store stops responding after this many calls. */
function processOf({ store, clock }: EmbeddedTasks, calls: number): Replacements {
  let left = calls;
  const tasks = new Proxy(store, {
    get:
      (target, name: keyof TaskStore) =>
      (...args: unknown[]) =>
        left-- > 0 ? Reflect.apply(target[name] as () => unknown, target, args) : Promise.reject(CRASH),
  });
  const emitter = createEmitter('test', clock);
  const trees = new TreeCanceller({
    tasks,
    emitter,
    findUndoable: async () => [],
    end: async (id, reason) => (await tasks.cancel(id, { state: 'cancelled', reason })).outcome === 'cancelled',
  });
  return new Replacements({ tasks, emitter, trees, release: async () => undefined });
}

/** Throws if a task starts in a run other than the newest, or beside the code of an older run, or if work is left. */
export async function playReplacements(chance: Chance, shape: () => readonly NewTask[], steps: number): Promise<void> {
  const world = await embeddedTasks();
  const { store, clock } = world;
  const runs: (() => Promise<unknown>)[] = [];
  /** The token of each handler that has not returned. */
  const handlers = new Map<string, number>();
  const isNewest = (id: string): boolean => id.startsWith(`r${runs.length}.`);
  const crashing = () => processOf(world, chance.hit(0.5) ? chance.below(25) : Number.POSITIVE_INFINITY);

  async function submit(): Promise<void> {
    const run = `r${runs.length + 1}`;
    const tasks = shape().map((task) => ({
      ...task,
      id: task.id.replace('r.', `${run}.`),
      lineage: { replaceable: true as const },
    }));
    const stored = { run, tasks, labels: {}, digest: run, append: false, unique: KEY, replaces: true };
    runs.push(() => store.submitRun(stored, aContext({ root: run })));
    await runs.at(-1)!();
    await crashing().begin(KEY);
  }

  async function start(): Promise<void> {
    const ready = (await world.model()).ready.flatMap((index) => [...index.keys()]);
    if (ready.length === 0) return;
    const id = chance.one(ready);
    const claim = await store.claim({ id, holder: 'ann-1', redelivered: false });
    if (claim.outcome !== 'granted') return;
    const older = [id, ...handlers.keys()].find((one) => !isNewest(one));
    if (older !== undefined) throw new Error(`${id} has started, but ${older} is replaced`);
    handlers.set(id, claim.token);
  }

  async function finish(isLost = false): Promise<void> {
    if (handlers.size === 0) return;
    const [id, token] = chance.one([...handlers]);
    handlers.delete(id);
    if (isLost && (await store.find(id))?.status !== 'running') return;
    const { outcome } = await store.settle({ id, token, holder: 'ann-1', verdict: chance.hit(0.2) ? DIE : COMPLETE });
    if (outcome === 'stale') await store.extend(id, token, 0);
  }

  /** An operator ends a task whose handler continues. */
  async function resolve(): Promise<void> {
    if (handlers.size === 0) return;
    const outcome = chance.one(Object.values(RESOLUTIONS));
    await store.resolve({ id: chance.one([...handlers.keys()]), outcome, by: 'olga' });
  }

  async function manage(manager = crashing()): Promise<void> {
    for (const [id, token] of handlers) await store.extend(id, token, GRACE_MS);
    clock.advance(GRACE_MS / 2);
    await store.release(500);
    await manager.advanceAll().catch((error) => (error === CRASH ? undefined : Promise.reject(error)));
  }

  const repeat = () => chance.one(runs)();
  const moves = [submit, repeat, start, start, start, finish, () => finish(true), resolve, manage, manage];
  await submit();
  for (let step = 0; step < steps; step++) await chance.one(moves)();

  const isLeft = async () => [...(await world.model()).tasks.values()].some(({ state }) => !isFinal(state));
  for (let round = 0; round < 100 && (handlers.size > 0 || (await isLeft())); round++) {
    await manage(processOf(world, Number.POSITIVE_INFINITY));
    await start();
    await finish();
  }
  const tasks = [...(await world.model()).tasks.values()];
  expect(tasks.filter(({ state }) => !isFinal(state))).toEqual([]);
  expect(tasks.filter(({ task, reason }) => isNewest(task.id) && reason === 'replaced')).toEqual([]);
  expect((await world.storedKeys()).filter((key) => /#(replac|successors)/.test(key))).toEqual([]);
}
