// What each stage of a recovery does. A stage yields after each step, and may be stopped there.

import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import { waitForAll } from '../../../base/async/wait-for-all.js';
import { deadLetterQueue } from '../../../base/bus/names.js';
import { isStoreOutage } from '../../../base/errors/store-outage.js';
import { inBatches } from '../../../base/in-batches.js';
import { splitTaskId } from '../../../base/names.js';
import { partitionOf } from '../../../base/partitions.js';
import { sleep } from '../../../base/time/clock.js';
import type { RecoveryState, Stage } from '../../../core/ports/recovery/contract.js';
import { Recovering } from '../../../core/ports/recovery/errors.js';
import type { RecoveryStore } from '../../../core/ports/recovery/store.js';
import type { TaskMessage } from '../../../core/tasks/contract.js';
import { catchUp } from '../../../core/workflows/histories/catch-up.js';
import { recover, recoverBudget, submissionOf } from '../../../core/workflows/histories/recovery.js';
import { indexSyncOf } from '../../dead-letters/dead-letters.js';
import { scanQueue } from '../../dead-letters/scan-queue.js';
import { holdForgotten } from './forgotten.js';
import { LostChanges } from './lost-changes.js';
import type { RecoveryHost } from './ports.js';

export interface StageDeps {
  /** Its calls bypass the barrier. */
  readonly instance: RecoveryHost;
  readonly store: RecoveryStore;
  readonly partition: number;
  readonly signal: AbortSignal;
  readonly state: RecoveryState;
}

/** Without `cursor`, an interrupted stage begins again. */
type Steps = AsyncGenerator<{ readonly count: number; readonly cursor?: string }>;

const CONCURRENT = 50;
const PAGE = 1000;
const RESCAN_MS = 5000;
/** Covers the difference between the clocks of Redis and PostgreSQL. */
const SKEW_MS = 300_000;

export const RUN_STAGE: Readonly<Record<Stage, (deps: StageDeps) => Steps>> = {
  configuration,
  tasks: outdatedTasks,
  workflows: lostWorkflows,
  compensations,
  archive: archiveMarks,
  results,
  'dead letters': deadLetters,
};

/** The first partition has the configuration, and the others a copy of its pauses and breakers. */
async function* configuration({ instance: { ports }, store, partition }: StageDeps): Steps {
  if (partition === 0) await ports.configuration!.restore();
  else if (ports.recoveries![0]!.isConnected && store.known?.loss !== undefined) await ports.copyGates!();
  yield { count: 0 };
}

/** Brings the tasks that Redis has up to date with the archive and the histories. */
async function* outdatedTasks(deps: StageDeps): Steps {
  const { instance, store, partition, state } = deps;
  const { archives, workflows } = instance.ports;
  for (let page = await store.runsAfter(state.cursor); page.ids.length > 0; page = await store.runsAfter(page.cursor)) {
    const archive = archives![partition]!;
    // One at a time, since each may be large.
    for (const root of await archive.rootsOf(page.ids)) await forEach(deps, [root], () => archive.catchUp(root));
    for (const ids of inBatches(await workflows.submissions!.inRuns(page.ids), CONCURRENT))
      await forEach(deps, await workflows.findMany(ids), (one) => catchUp(instance, one, state.intactUntil - SKEW_MS));
    yield { count: page.ids.length, cursor: page.cursor };
    if (page.isLast) return;
  }
}

/** Recreates the tasks of the workflows that have not ended, and holds the work that PostgreSQL has forgotten. */
async function* lostWorkflows(deps: StageDeps): Steps {
  const { instance, partition, state } = deps;
  const { tasks, workflows, charges } = instance.ports;
  if (state.loss !== undefined)
    for await (const count of holdForgotten(instance, partition, state.intactUntil)) yield { count };
  const lost: Lost[] = [];
  for (const ids of inBatches(own(deps, await workflows.submissions!.open()), PAGE)) {
    const missing = new Set(await tasks.missing(ids));
    for (const some of inBatches([...missing], CONCURRENT)) lost.push(...(await describeLost(instance, some)));
    // Redis may have a workflow, but not its latest charges.
    const runs = ids.filter((id) => !missing.has(id)).map((id) => splitTaskId(id).run);
    await forEach(deps, await charges!.budgeted(runs), (root) => recoverBudget(instance, root));
    yield { count: runs.length };
  }
  for (const ids of inOrder(lost)) {
    await forEach(deps, ids, (id) => recover(instance, id));
    yield { count: ids.length };
  }
}

interface Lost {
  readonly id: string;
  readonly submittedAt: number;
  readonly orderKey: string | undefined;
  readonly position: number;
}

async function describeLost(instance: RecoveryHost, ids: readonly string[]): Promise<Lost[]> {
  const saved = (await instance.ports.workflows.findMany(ids)).filter(({ isSaved }) => isSaved);
  return Promise.all(
    saved.map(async ({ id, owner = 0, firstOwner = owner }) => {
      const { body = '{}', position = 0 } = (await submissionOf(instance, id)) ?? {};
      return { id, submittedAt: firstOwner, orderKey: (JSON.parse(body) as TaskMessage).order_key, position };
    }),
  );
}

/**
 * Groups that may be stored concurrently. Workflows with an order key come first, in the order of their submission,
 * because storing any workflow also stores those that it depends on.
 */
function* inOrder(lost: readonly Lost[]): Generator<string[]> {
  const ordered = lost.filter(({ orderKey }) => orderKey !== undefined);
  const group = new Map<string | undefined, string>();
  for (const { id, orderKey } of ordered.sort((a, b) => a.submittedAt - b.submittedAt || a.position - b.position)) {
    if (group.has(orderKey) || group.size === CONCURRENT) {
      yield [...group.values()];
      group.clear();
    }
    group.set(orderKey, id);
  }
  yield [...group.values()];
  yield* inBatches(
    lost.flatMap(({ id, orderKey }) => (orderKey === undefined ? id : [])),
    CONCURRENT,
  );
}

/** Recreates the workflows that have ended with steps to undo. */
async function* compensations(deps: StageDeps): Steps {
  const { instance } = deps;
  for await (const ids of instance.backup!.unfinished()) {
    const missing = await instance.ports.tasks.missing(own(deps, ids));
    await forEach(deps, missing, (id) => recover(instance, id, { onlyUnfinished: true }));
    yield { count: ids.length };
  }
}

/** The marks keep their own cursor. */
async function* archiveMarks({ instance, partition }: StageDeps): Steps {
  while (!(await instance.ports.archives![partition]!.checkMarks())) yield { count: PAGE, cursor: 'marks' };
}

/** Recreates the workflows that had ended and were not archived yet, so that they are listed and archived. */
async function* results(deps: StageDeps): Steps {
  const { instance, partition, state } = deps;
  const { workflows, archives, tasks } = instance.ports;
  if (state.loss === undefined) return;
  const next = (after: string) => workflows.submissions!.concluded(after, PAGE);
  for (let page = await next(state.cursor); page.length > 0; page = await next(page.at(-1)!)) {
    const ids = own(deps, page);
    const isArchived = await Promise.all(ids.map((id) => archives![partition]!.holds(id)));
    const missing = await tasks.missing(ids.filter((_, i) => !isArchived[i]));
    await forEach(deps, missing, (id) => recover(instance, id, { mayReplay: false }));
    yield { count: page.length, cursor: page.at(-1)! };
  }
}

/** Indexes the dead letters in RabbitMQ. The registry may be lost too, so PostgreSQL names their capabilities. */
async function* deadLetters(deps: StageDeps): Steps {
  const { instance, partition, state, signal } = deps;
  const { ports, config, emitter } = instance;
  if (state.loss === undefined && (await ports.letters.count()) > 0) return;
  const capabilities = [
    ...(await ports.archives![partition]!.unindexedCapabilities()),
    ...(await ports.workflows.submissions!.failedTypes()),
  ];
  const lost = state.loss && new LostChanges(instance, partition, state);
  const known = lost ? [...(await indexSyncOf(instance).queues()), ...(await lost.editedQueues())] : [];
  const left = new Set([...known, ...capabilities.map((name) => deadLetterQueue(config.MUSTER_PREFIX, name))]);
  while (left.size > 0) {
    for (const queue of left) {
      const { messages = 0, consumers = 0 } = (await ports.bus.inspect(queue)) ?? {};
      // RabbitMQ does not count the messages that a consumer holds.
      const hasMessages = messages + consumers > 0;
      const scan = hasMessages
        ? await scanQueue({ ...ports, emitter, prefix: config.MUSTER_PREFIX }, queue, { signal })
        : undefined;
      if (scan?.isWhole !== false) left.delete(queue);
      else reportFailure(emitter, 'recovery', Recovering(`another program holds messages of queue '${queue}'`));
      yield { count: scan?.seen ?? 0 };
    }
    // In short steps, so that the pass notices another loss.
    for (let waitedMs = 0; left.size > 0 && waitedMs < RESCAN_MS; waitedMs += RETRY_DELAY_MS) {
      await sleep(ports.clock, RETRY_DELAY_MS);
      yield { count: 0 };
    }
  }
  if (lost) await forEach(deps, [lost], () => lost.reconcile());
}

/** An outage interrupts the stage. An item that cannot be recovered is reported, and does not pause the installation. */
async function forEach<T>({ instance }: StageDeps, items: readonly T[], work: (item: T) => Promise<unknown>) {
  const report = (error: unknown): void => {
    if (isStoreOutage(error) || instance.closed) throw error;
    reportFailure(instance.emitter, 'recovery', error);
  };
  for (const some of inBatches(items, CONCURRENT)) await waitForAll(some.map((item) => work(item).catch(report)));
}

const own = ({ partition }: StageDeps, ids: readonly string[]): string[] =>
  ids.filter((id) => partitionOf(id) === partition);
