// A task that has passed its checks must be written to the store and the backup. This file does that for new, published
// and restored tasks. It dispatches a ready task only after storing it, and never a published one, which has a message.

import { InvalidInput } from '../../../base/errors/errors.js';
import { splitTaskId } from '../../../base/names.js';
import { PRIORITIES } from '../../../base/priority.js';
import { storeFull } from '../../../base/redis/memory.js';
import type { RootTerms, TaskMessage, TaskSpec } from '../../tasks/contract.js';
import { isFinal } from '../../tasks/contract.js';
import type { QueueCommandsDeps } from '../deps.js';
import type { Replacements } from '../graph/cancellation/replacement.js';
import { cancelledText } from '../graph/cancellation/rules.js';
import type { TreeCanceller } from '../graph/cancellation/sweep.js';
import { refusalError } from '../policy.js';
import type { SubmittedWith } from '../task/backup.js';
import { OrderKeyFull, TooManyDescendants, TreeCancelled, WorkErased } from '../task/errors.js';
import { pathOf } from '../task/lineage.js';
import type { Origin } from '../task/origin.js';
import { FROM_MESSAGE } from '../task/rules/from-message.js';
import type { SettleAnswer } from '../task/store-types.js';
import { MAX_PER_ORDER_KEY } from './rules/order.js';
import type { NewTask, SubmitAnswer, SubmitContext, SubmitRunAnswer } from './store.js';
import { findOwner } from './tenant-keys.js';
import { isForeign, nameTaken, type Owned, ownedBy, requireOwn } from './tenant-names.js';
import type { Entrance } from './watermark.js';

const REJECTIONS = ['refused', 'full', 'order_full', 'too_many', 'tree_cancelled', 'erased'] as const;

/** An answer of the store that fails every kind of submission. */
export type Rejection = Extract<SubmitAnswer | SubmitRunAnswer, { outcome: (typeof REJECTIONS)[number] }>;

export const isRejection = (answer: SubmitAnswer | SubmitRunAnswer): answer is Rejection =>
  REJECTIONS.some((outcome) => outcome === answer.outcome);

/** A subset of QueueCommands. */
export interface SubmitCommands {
  readonly trees: TreeCanceller;
  readonly replacements: Replacements;
  dispatchReleased(answer: SettleAnswer): Promise<void>;
}

export type Write = Pick<SubmitContext, 'mergeDigest' | 'watermark' | 'claimer'> &
  (
    | {
        readonly mode: 'new';
        readonly digest: string;
        /** Whether the store counts a handler's task towards its root. */
        readonly counts: boolean;
      }
    /** The task was accepted before, and the store has lost or deleted it. */
    | { readonly mode: 'restored' }
    /** Another program has published the task. The caller holds its message, and nobody is notified of its end. */
    | { readonly mode: 'published' }
  );

/** Stored with a task, so that an agent can later prove that it started a workflow. */
export const submitterOf = ({ isAgent, author }: Origin): string | undefined => (isAgent === true ? author : undefined);

/** A step name is not part of a digest: after an upgrade, a workflow repeats submissions that had none. */
export const withoutStep = (task: TaskSpec): TaskSpec =>
  task.step === undefined ? task : { ...task, step: undefined };

/**
 * Rejects with INVALID_INPUT if too many tasks wait above a new one. Finished ancestors do not count, so a task may
 * submit its successor. MUSTER_MAX_DESCENDANTS and budgets end such a chain if it runs away.
 */
export async function checkDepth({ limits, tasks }: QueueCommandsDeps, origin: Origin): Promise<void> {
  const { hops = 0, root } = origin;
  if (hops <= limits.maxHops) return;
  const path = pathOf(origin);
  const unfinished = (await tasks.findTreeTasks(path)).filter(({ status }) => !isFinal(status)).length;
  // A message names only its nearest ancestors, and requests have no records.
  const depth = unfinished === path.length ? hops : unfinished;
  if (depth <= limits.maxHops) return;
  throw InvalidInput(
    'The task',
    `it is ${depth} submissions away from its root${root === undefined ? '' : ` '${root}'`}, the limit is ${limits.maxHops} (MUSTER_MAX_HOPS): agents may be submitting to each other in a cycle`,
  );
}

/** `counts`: a handler's task counts towards its root. */
export function contextOf(
  { limits, instance }: QueueCommandsDeps,
  id: string,
  origin: Origin,
  counts = false,
): SubmitContext {
  const hops = origin.hops ?? 0;
  const context = { owner: instance, traceparent: origin.traceparent, root: origin.root ?? splitTaskId(id).run, hops };
  return counts && hops > 0 && origin.root !== undefined
    ? { ...context, maxDescendants: limits.maxDescendants }
    : context;
}

export class TaskWriter {
  readonly deps: QueueCommandsDeps;
  readonly commands: SubmitCommands;

  constructor(deps: QueueCommandsDeps, commands: SubmitCommands) {
    this.deps = deps;
    this.commands = commands;
  }

  /** Stores a standalone task, and dispatches it unless it has a message. */
  async store(task: NewTask, origin: Origin, write: Write): Promise<SubmitAnswer> {
    const { tasks, outcomes, dispatcher, emitter, backup, instance } = this.deps;
    const isNew = write.mode === 'new';
    const isPublished = write.mode === 'published';
    if (!isPublished) outcomes.expect(task.id);
    // A restored descendant goes through a claim, which checks whether its tree was cancelled.
    const assigns = !isPublished && (isNew || task.lineage?.parent === undefined) && dispatcher.assigns;
    const { root, hops, maxDescendants } = contextOf(this.deps, task.id, origin, isNew && write.counts);
    const context = {
      owner: isPublished ? '' : instance,
      traceparent: origin.traceparent,
      root,
      hops,
      maxDescendants,
      claimer: write.claimer,
      mergeDigest: write.mergeDigest || undefined,
      watermark: write.watermark,
      isRestored: !isNew,
    };
    const digest = isNew ? write.digest : FROM_MESSAGE;
    let answer = await tasks.submit(task, context, digest, assigns);
    // It was accepted before its tree was cancelled. So it is cancelled like its siblings, unless it is detached.
    if (answer.outcome === 'tree_cancelled' && origin.isAccepted)
      answer = await tasks.submit(task, { ...context, isRestored: true, claimer: undefined }, digest, false);
    if (answer.outcome === 'accepted') {
      emitter.emit(
        'task.submitted',
        {
          task: task.id,
          capability: task.capability,
          priority: PRIORITIES[task.priority],
          ...ownedBy(task.tenant),
          ...(origin.parent !== undefined && { parent: origin.parent }),
        },
        { message: task.body },
      );
      if (answer.ready !== undefined && !isPublished) dispatcher.dispatch([answer.ready]);
      if (task.unique?.replaces === 'holder') await this.commands.replacements.begin(task.unique.digest);
    } else if (!isPublished) {
      outcomes.unexpect(task.id);
    }
    if (answer.outcome === 'deduplicated') {
      const debounced = task.unique?.debounce !== undefined;
      if (debounced) await backup?.inputReplaced(answer.id, task.capability);
      if (answer.isRepeat) return answer;
      emitter.emit('task.deduplicated', {
        task: answer.id,
        capability: task.capability,
        ...(debounced && { debounced }),
      });
    }
    return answer;
  }

  /** Counts tasks among the descendants of their root, then stores them. Duplicate and rejected tasks are subtracted again. */
  async counted<Answer extends { readonly outcome: string }>(
    { root, maxDescendants: max }: SubmitContext,
    tasks: number,
    store: () => Promise<Answer>,
  ): Promise<Answer | { readonly outcome: 'too_many' }> {
    if (max === undefined) return store();
    const add = (count: number) =>
      Promise.all(this.deps.policies.map((policy) => policy.addDescendants?.(this.deps.stores, root, count, max)));
    if ((await add(tasks)).includes(false)) return { outcome: 'too_many' };
    const answer = await store();
    if (answer.outcome !== 'accepted') await add(-tasks);
    return answer;
  }

  /** Copies a task to the backup if `outcome` shows that it is stored. */
  async save(
    task: NewTask,
    origin: Origin,
    how: Pick<SubmittedWith, 'digest' | 'labels' | keyof RootTerms>,
    outcome: SubmitAnswer['outcome'],
  ): Promise<void> {
    if (outcome !== 'accepted' && outcome !== 'duplicate') return;
    const { traceparent, root, hops } = contextOf(this.deps, task.id, origin);
    await this.deps.backup?.save(task, { ...how, traceparent, root, hops }, outcome === 'duplicate');
  }

  /** For a submission whose id was taken, by an earlier one or concurrently. */
  async requireOwnId(id: string, key: string | undefined, owner: Owned): Promise<void> {
    if (owner.tenant !== undefined && isForeign(await findOwner(this.deps.tasks, id), owner))
      throw nameTaken(key === undefined ? 'id' : 'idempotency key', key ?? id, { id });
  }

  async requireOwnHolder(holder: string, task: NewTask): Promise<void> {
    if (task.tenant === undefined || task.unique?.debounce !== undefined) return;
    const [found] = await this.deps.tasks.findTreeTasks([holder]);
    requireOwn('unique key', (JSON.parse(task.body) as TaskMessage).unique!.key, found, task);
  }

  /** `task`: a standalone task, or the first of a run. */
  async errorOf(
    answer: Rejection,
    { root = '', parent = '' }: Origin,
    task: NewTask,
    entrance?: Entrance,
  ): Promise<Error> {
    switch (answer.outcome) {
      case 'refused':
        return refusalError(answer, this.deps.policies);
      case 'full':
        return entrance?.refusal ?? storeFull(answer.memory);
      case 'order_full':
        return OrderKeyFull('key' in answer ? answer.key : task.orderKey!, MAX_PER_ORDER_KEY);
      case 'erased':
        return WorkErased(task.id);
      case 'too_many':
        return TooManyDescendants(root, this.deps.limits.maxDescendants);
      case 'tree_cancelled':
        await this.commands.trees.cancelRefused(root, parent);
        return TreeCancelled(parent, cancelledText({ top: answer.top }));
    }
  }
}
