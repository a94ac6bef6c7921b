// Grows a random tree in a task store and cancels parts of it, with callers and managers that crash between any two
// calls. The expected results come from a model that keeps the cancellations of each task.

import { splitTaskId } from '../../../src/base/names.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { createEmitter } from '../../../src/core/emitter.js';
import { TreeCanceller } from '../../../src/core/queue/graph/cancellation/sweep.js';
import { inherit, type Lineage, originBelow } from '../../../src/core/queue/task/lineage.js';
import type { TaskStore } from '../../../src/core/stores.js';
import { isFinal } from '../../../src/core/tasks/contract.js';
import { SWEEP_LEASE_MS } from '../../support/script-constants.js';
import { Chance } from '../../support/task-commands.js';
import { aContext, aTask, CANCEL, COMPLETE, DIE, RETENTION } from '../../support/task-stage.js';

interface Node {
  readonly id: string;
  readonly parent: Node | undefined;
  readonly lineage: Lineage;
  readonly root: string;
  readonly hops: number;
  readonly isUndo: boolean;
  /** The cancellations that named it, and those after which it was replayed. */
  readonly named: number[];
  readonly exempt: number[];
  state: 'ready' | 'running' | 'completed' | 'dead' | 'cancelled';
  /** It had ended when an ancestor was replayed, so its partition need not know about that. */
  isOutdated?: boolean;
}

function cancellationsOf(node: Node): number[] {
  const isReached = node.parent !== undefined && !node.isUndo && node.lineage.detached !== true;
  return [...node.named, ...(isReached ? cancellationsOf(node.parent!) : [])].filter((n) => !node.exempt.includes(n));
}

const isCancelled = (node: Node | undefined): boolean => node !== undefined && cancellationsOf(node).length > 0;

class Crash extends Error {}

/** A canceller whose process dies after `calls` store calls. The last call may be applied without a response. */
function crashingCanceller(store: TaskStore, calls: number, isApplied: boolean) {
  let left = calls;
  const tasks = new Proxy(store, {
    get:
      (target, name) =>
      async (...args: unknown[]) => {
        const call = () => Reflect.get(target, name).apply(target, args);
        if (--left >= 0) return call();
        if (left === -1 && isApplied) await call();
        throw new Crash();
      },
  });
  const trees = new TreeCanceller({
    tasks,
    emitter: createEmitter('test', new ManualClock()),
    findUndoable: async () => [],
    end: async (id, reason) => (await tasks.cancel(id, { state: 'cancelled', reason })).outcome === 'cancelled',
  });
  const cancelTask = async (id: string): Promise<void> => {
    const marked = await tasks.markCancelled({ id, isRun: false, by: '' });
    if (marked.outcome === 'marked') await trees.cancelBelow(marked);
  };
  return { trees, cancelTask };
}

const survives = (work: Promise<unknown>): Promise<boolean> =>
  work.then(
    () => true,
    (error) => (error instanceof Crash ? false : Promise.reject(error)),
  );

/** Leaves the store empty. With `partitions`, tasks are spread over that many at random. */
export async function checkRandomTree(store: TaskStore, pass: (ms: number) => void, seed: number, partitions = 1) {
  const chance = new Chance(seed);
  const nodes: Node[] = [];
  const runOf = ({ id }: Pick<Node, 'id'>): string => splitTaskId(id).run;
  let ids = 0;
  let cancellations = 0;

  const add = async (parent: Node | undefined): Promise<void> => {
    const name = `${String(ids++).padStart(20, '0')}-_${chance.below(partitions)}`;
    const kind =
      parent === undefined ? chance.one(['task', 'run']) : chance.one(['task', 'task', 'run', 'added', 'undo']);
    const isUndo = kind === 'undo';
    const run = isUndo ? runOf(parent!) : kind === 'added' ? runOf(chance.one(nodes)) : name;
    if (partitions > 1 && parent?.isOutdated === true) return;
    const keys = { task: [''], run: ['.a', '.b'], added: [`.k${ids}`], undo: [`.k${ids}-undo-1`] }[kind]!;
    const origin = parent && originBelow(parent.id, { ...parent, message: parent.lineage, traceparent: '' });
    const lineage = {
      ...(origin && inherit(origin, undefined)),
      ...(!isUndo && chance.hit(0.15) && { detached: true }),
    };
    const place = { root: parent?.root ?? run, hops: origin?.hops ?? 0 };
    const body = isUndo ? { body: JSON.stringify({ parameters: { $undo: parent!.id } }) } : {};
    const tasks = keys.map((key) => aTask(run + key, { lineage, ...body }));
    const { outcome } =
      kind === 'task'
        ? await store.submit(tasks[0]!, aContext(place), '')
        : await store.submitRun({ run, tasks, labels: {}, digest: '', append: run !== name }, aContext(place));
    expect(outcome).toBe(isCancelled(parent) ? 'tree_cancelled' : 'accepted');
    if (outcome === 'accepted')
      for (const { id } of tasks)
        nodes.push({ id, parent, lineage, ...place, isUndo, named: [], exempt: [], state: 'ready' });
  };

  const start = async (node: Node): Promise<void> => {
    if (node.state !== 'ready') return;
    const answer = await store.claim({ id: node.id, holder: 'ann-1', redelivered: false });
    expect([node.id, answer.outcome]).toEqual([node.id, isCancelled(node) ? 'obsolete' : 'granted']);
    if (answer.outcome !== 'granted') return;
    node.state = chance.one(['running', 'completed', 'dead', 'dead'] as const);
    const verdict = node.state === 'dead' ? DIE : COMPLETE;
    if (node.state !== 'running') await store.settle({ id: node.id, token: answer.token, holder: 'ann-1', verdict });
  };

  const replay = async (): Promise<void> => {
    const dead = nodes.filter(({ state }) => state === 'dead');
    if (dead.length === 0) return;
    const node = chance.one(dead);
    const before = new Map(nodes.map((each) => [each, cancellationsOf(each).length]));
    expect(await store.redrive({ id: node.id })).toMatchObject({ outcome: 'redriven' });
    node.exempt.push(...cancellationsOf(node));
    for (const each of nodes) each.isOutdated ||= cancellationsOf(each).length < before.get(each)!;
    Object.assign(node, { state: 'ready', isOutdated: false });
    await add(node);
    if (chance.hit(0.5)) await sweep(1e6);
  };

  const sweep = async (calls: number): Promise<void> => {
    pass(SWEEP_LEASE_MS + 1);
    for (const due of await store.dueSweeps(100))
      await survives(crashingCanceller(store, calls, chance.hit(0.5)).trees.finish(due));
  };

  const checkStates = async (): Promise<void> => {
    const states = await Promise.all(nodes.map(async ({ id }) => [id, (await store.find(id))?.status]));
    for (const node of nodes) if (isCancelled(node) && !isFinal(node.state)) node.state = 'cancelled';
    expect(states).toEqual(nodes.map(({ id, state }) => [id, state]));
  };

  const cancel = async (): Promise<void> => {
    const top = chance.hit(0.3) ? chance.one(nodes.slice(0, 5)) : chance.one(nodes);
    const isRun = chance.hit(0.4);
    const canceller = crashingCanceller(store, chance.hit(0.3) ? 1e6 : 1 + chance.below(12), chance.hit(0.5));
    const isDone = await survives(isRun ? canceller.trees.cancelRun(runOf(top)) : canceller.cancelTask(top.id));
    cancellations += 1;
    for (const node of nodes)
      if (isRun ? runOf(node) === runOf(top) && !node.isUndo : node === top) node.named.push(cancellations);
    if (!isDone) {
      // The first mark alone stops the descendants, if they are in its partition and under its root.
      const first = nodes.find((node) => (isRun ? runOf(node) === runOf(top) : node === top))!;
      if (partitions === 1)
        for (const node of nodes) if (node.root === first.root && node.parent && chance.hit(0.3)) await start(node);
      await sweep(chance.below(12));
      // A sweep may pass its marks on to another root, which is swept next.
      for (let i = 0; i < 2; i++) await sweep(1e6);
    }
    await checkStates();
  };

  await add(undefined);
  await add(undefined);
  for (let step = 0; step < 120; step++) {
    if (step > 40 && chance.hit(0.08)) await cancel();
    else if (step > 60 && chance.hit(0.15)) await replay();
    else if (chance.hit(0.4)) await start(chance.one(nodes));
    else await add(chance.one(nodes));
  }
  await cancel();

  for (const { id } of nodes) if (!isFinal((await store.find(id))!.status)) await store.cancel(id, CANCEL);
  pass(RETENTION);
  await store.markDeadLettersPublished(await store.reserveDeadLetters(1000));
  await store.expire(1000);
  await sweep(1e6);
  for (const root of new Set(nodes.map((node) => node.root))) expect(await store.marks(root)).toEqual([]);
}
