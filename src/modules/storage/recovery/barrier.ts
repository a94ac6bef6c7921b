// Makes the calls that must not act on an outdated Redis wait for its recovery.
//
// A call that may start or repeat work checks Redis first. Other frequent calls check only after a broken connection,
// which every restart, restore and failover causes, and when they find nothing.

import { overlay } from '../../../base/overlay.js';
import { pausesWork } from '../../../core/ports/recovery/contract.js';
import { Recovering } from '../../../core/ports/recovery/errors.js';
import type { RecoveryStore } from '../../../core/ports/recovery/store.js';
import type { NewTask } from '../../../core/queue/submit/store.js';
import type { TaskStore } from '../../../core/stores.js';
import { recoverStep } from '../../../core/workflows/histories/recovery.js';
import { waiting, withConfiguredReads } from './configured.js';
import { Coordinator } from './coordinator.js';
import type { RecoveryStores } from './ports.js';

export function withRecovery<All extends RecoveryStores>(unguarded: All, report: (problem: string) => void): All {
  const recovery = new Coordinator(unguarded);
  const stores = withConfiguredReads(unguarded, recovery, report);
  const { agents, workflows } = stores;
  return {
    ...stores,
    recovery,
    tasks: overlay(stores.tasks, {
      ...submissions(stores, recovery),
      ...changes(stores.tasks, recovery),
      ...reads(stores.tasks, recovery),
    }),
    workflows: overlay(workflows, { due: (limit) => recovery.openAll().then(() => workflows.due(limit)) }),
    agents: overlay(agents, {
      // In an older Redis, the leases of healthy agents have expired.
      async silent(afterLossMs = 0) {
        const states = await recovery.openAll();
        return states.some(({ loss, now }) => loss && now < loss.at + afterLossMs) ? [] : agents.silent(afterLossMs);
      },
    }),
  };
}

/** For the store of one partition. While it is paused, the calls that span all partitions find it unavailable. */
export function unlessPaused(tasks: TaskStore, store: RecoveryStore): TaskStore {
  const requireOpen = async (): Promise<void> => {
    const { loss, stage } = store.known ?? (await store.check());
    if (loss !== undefined && pausesWork(stage)) throw Recovering(`it is at the stage '${stage}'`);
  };
  return overlay(tasks, maintenance(tasks, requireOpen));
}

const maintenance = (tasks: TaskStore, before: () => Promise<unknown>): Partial<TaskStore> =>
  waiting(before, tasks, ['pick', 'due', 'release', 'overdue', 'rescue', 'expire']);

function submissions({ tasks, retention }: RecoveryStores, recovery: Coordinator): Partial<TaskStore> {
  const hasKey = ({ orderKey, unique }: NewTask): boolean => (orderKey ?? unique) !== undefined;
  return {
    async submit(task, context, digest, assigns) {
      const { id, lineage } = task;
      if (digest !== '' || hasKey(task) || !recovery.wasOpen(id)) await recovery.recall([id, context.root || id]);
      if (context.isRestored === true && lineage?.parent !== undefined) {
        const { loss, now } = await recovery.open(id);
        const { insider } = recovery;
        if (insider && loss && now < loss.at + retention.known.tasksMs) await recoverStep(insider, task, context);
      }
      return tasks.submit(task, context, digest, assigns);
    },
    async submitRun(run, context) {
      if (
        run.digest !== '' ||
        run.append ||
        run.unique !== undefined ||
        run.tasks.some(hasKey) ||
        !recovery.wasOpen(run.run)
      )
        await recovery.recall([run.run, context.root || run.run]);
      return tasks.submitRun(run, context);
    },
  };
}

function changes(tasks: TaskStore, recovery: Coordinator): Partial<TaskStore> {
  return {
    claim: (request) => recovery.open(request.id).then(() => tasks.claim(request)),
    resumeCached: (task) => recovery.open(task.id).then(() => tasks.resumeCached(task)),
    resumeResident: (task) => recovery.open(task.id).then(() => tasks.resumeResident(task)),
    // Tasks are assigned to advertised slots without a claim.
    setOpenings: (...args) => recovery.controlsRestored().then(() => tasks.setOpenings(...args)),
    settle: (how) =>
      recovery.wasOpen(how.id) ? tasks.settle(how) : recovery.open(how.id).then(() => tasks.settle(how)),
    cancel: (id, how) => recovery.open(id).then(() => tasks.cancel(id, how)),
    markCancelled: (request) => recovery.open(request.id).then(() => tasks.markCancelled(request)),
    approve: (id, answer) => recovery.open(id).then(() => tasks.approve(id, answer)),
    redrive: (redrive) => recovery.recallWorkflow(redrive.id).then(() => tasks.redrive(redrive)),
    ...maintenance(tasks, () => recovery.openAll()),
  };
}

function reads(tasks: TaskStore, recovery: Coordinator): Partial<TaskStore> {
  const read = async <T>(id: string, missing: NoInfer<T>, call: () => Promise<T>): Promise<T> => {
    const found = await call();
    if (found === missing) return (await recovery.recallWorkflow(id)) ? call() : found;
    if (recovery.wasOpen(id)) return found;
    await recovery.openForReading(id);
    return call();
  };
  return {
    find: (id) => read(id, undefined, () => tasks.find(id)),
    findRun: (id) => read(id, undefined, () => tasks.findRun(id)),
    watch: (id, watcher) => read(id, 'unknown', () => tasks.watch(id, watcher)),
    async findTreeTasks(ids, withDetails) {
      const found = await tasks.findTreeTasks(ids, withDetails);
      const known = new Set(found.map(({ id }) => id));
      const recalled = await Promise.all(ids.filter((id) => !known.has(id)).map((id) => recovery.recallWorkflow(id)));
      return recalled.includes(true) ? tasks.findTreeTasks(ids, withDetails) : found;
    },
  };
}
