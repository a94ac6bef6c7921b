// Cancels, redrives and releases stored tasks, and holds the commands for submissions and trees. Available in
// every process with a Redis connection. Processes may run these commands concurrently and may crash at any point: each
// step is atomic in the store, and a manager finishes incomplete work.

import { errorRecord } from '../../base/errors/record.js';
import type { TaskMessage, TaskReason } from '../tasks/contract.js';
import type { Redrive, RedriveAnswer } from './dead-letters/task-store.js';
import type { QueueCommandsDeps } from './deps.js';
import { Replacements } from './graph/cancellation/replacement.js';
import { BY_DEADLINE } from './graph/cancellation/rules.js';
import type { AsSelected, CancelAnswer, CancelOptions, Marked } from './graph/cancellation/store.js';
import { type Cancelled, TreeCanceller } from './graph/cancellation/sweep.js';
import { Submissions } from './submit/submissions.js';
import { TaskNotFound } from './task/errors.js';
import { MESSAGE_EXPIRED } from './task/rules/states.js';
import type { ReadyTask, SettleAnswer } from './task/store-types.js';

export interface CancelRequest extends AsSelected {
  /** Default: 'cancelled_by_request'. */
  readonly reason?: TaskReason;
  readonly note?: string | undefined;
  /** The requester. */
  readonly by?: string | undefined;
  /** See dispatchReleased(). */
  readonly onEnded?: (id: string) => void;
}

/** The number of dependents released per store call. */
const RELEASE = 250;

export class QueueCommands {
  readonly #deps: QueueCommandsDeps;
  readonly submissions: Submissions;
  readonly trees: TreeCanceller;
  readonly replacements: Replacements;

  constructor(deps: QueueCommandsDeps) {
    this.#deps = deps;
    const { tasks, emitter, backup } = deps;
    this.submissions = new Submissions(deps, this);
    this.trees = new TreeCanceller({
      tasks,
      emitter,
      backup,
      findUndoable: (workflow, ids) => deps.history.findUndoable(workflow, ids),
      end: async (id, reason, note, by) => (await this.#end(id, { reason, note, by })).cancelled,
    });
    this.replacements = new Replacements({
      tasks,
      emitter,
      trees: this.trees,
      release: (released) => this.dispatchReleased(released),
    });
  }

  /**
   * Ends an unfinished task, and cancels what it has started, except detached tasks and compensation. Its dependents
   * fail, are skipped or continue according to their failure rules. Rejects with TASK_NOT_FOUND.
   */
  async cancel(id: string, request: CancelRequest = {}): Promise<Cancelled> {
    const isLate = request.reason === 'deadline';
    const by = isLate ? BY_DEADLINE : (request.by ?? '');
    const { cancelled, state, marked } = await this.#end(id, request, { by });
    // A task may finish just before the request arrives. Only a deadline or a selection then no longer applies.
    const isStillMeant = !cancelled && !isLate && request.backlogStates === undefined;
    const below = isStillMeant ? await this.#markFinished(id, by) : marked;
    return { cancelled, state, descendants: below === undefined ? 0 : await this.trees.cancelBelow(below) };
  }

  async #markFinished(id: string, by: string): Promise<Marked | undefined> {
    const { tasks, backup } = this.#deps;
    const request = { id, isRun: false, by };
    let answer = await tasks.markCancelled(request);
    if (answer.outcome === 'unknown' && (await backup?.recover(id))) answer = await tasks.markCancelled(request);
    return answer.outcome === 'marked' ? answer : undefined;
  }

  async #end(
    id: string,
    { reason = 'cancelled_by_request', note, by, backlogStates, seen, onEnded }: CancelRequest,
    descendants?: CancelOptions['descendants'],
  ): Promise<{ cancelled: boolean; state: string; marked?: Marked | undefined }> {
    const state = reason === 'deadline' ? 'dead' : 'cancelled';
    const { tasks, backup } = this.#deps;
    if (backup !== undefined) await this.#deps.history.restoreCompletion(id);
    // The error of a task that ends for another reason already says why.
    const act = reason === 'cancelled_by_request' && by ? ({ act: 'cancelled', by, reason: note } as const) : undefined;
    const how = { state, reason, note, backlogStates, seen, descendants, act, by } as const;
    let answer = await tasks.cancel(id, how);
    if (answer.outcome === 'unknown' && backup !== undefined) {
      if (await backup.hasCompleted(id)) return { cancelled: false, state: 'completed' };
      if (await backup.recover(id)) answer = await tasks.cancel(id, how);
    }
    if (answer.outcome === 'unknown') throw TaskNotFound(id);
    if (answer.outcome === 'already_final') return { cancelled: false, state: answer.state };
    const capability = answer.capability ?? '';
    const { isAnnounced } = answer.released;
    if (state === 'cancelled')
      this.#deps.emitter.emit(
        'task.cancelled',
        { task: id, capability, reason, ...(by !== undefined && { by }) },
        { isAnnounced },
      );
    else this.#deps.emitter.emit('task.dead', { task: id, capability, reason, attempt: 0, error: reason });
    await this.followEnd(id, answer, onEnded);
    return { cancelled: true, state, marked: answer.marked };
  }

  /** Carries out the consequences of ending a task from outside its handler. `state` is its previous one. */
  async followEnd(
    id: string,
    { state, released }: Pick<CancelAnswer, 'state' | 'released'>,
    onEnded?: (id: string) => void,
  ): Promise<void> {
    await Promise.all([this.#deps.history.end(id), this.dispatchReleased(released, onEnded)]);
    if (state === 'suspended' || state === 'running') await this.#deps.closeHandoffs(id);
  }

  /**
   * Ends a task that has expired, unless it has started or has been replayed. `fingerprint`: of a
   * message that has reached its `expiration` in a queue.
   */
  async expire(id: string, fingerprint?: string): Promise<void> {
    const { tasks, emitter, history } = this.#deps;
    // RabbitMQ counts from the publication, but a delayed task has until its own `startBy`, and needs a new message.
    const body = fingerprint === undefined ? undefined : await tasks.body(id);
    const { not_before, unique } = JSON.parse(body ?? '{}') as TaskMessage;
    if ((not_before ?? unique?.debounce_ms) !== undefined) return tasks.messageGone(id);
    const reason = 'deadline';
    const note = `Task ${id} did not start within its expiration.`;
    const answer = await tasks.cancel(id, {
      state: 'dead',
      reason,
      code: MESSAGE_EXPIRED,
      note,
      onlyExpiring: true,
      fingerprint,
    });
    if (answer.outcome !== 'cancelled') return;
    emitter.emit('task.dead', { task: id, capability: answer.capability ?? '', reason, attempt: 0, error: note });
    await Promise.all([history.end(id), this.dispatchReleased(answer.released)]);
  }

  /**
   * Marks a task that can never start as dead, with `error` in its dead letter: a ready task whose message RabbitMQ
   * always refuses, or a limited task in a deadlock. No-op if the task is not in `state`.
   */
  async giveUp(id: string, error: unknown, state: 'ready' | 'limited' = 'ready'): Promise<void> {
    const { code, message: note } = errorRecord(error);
    const reason = 'not_retryable';
    const only = state === 'ready' ? { onlyReady: true } : { onlyLimited: true };
    const answer = await this.#deps.tasks.cancel(id, { state: 'dead', reason, code, note, ...only });
    if (answer.outcome !== 'cancelled') return;
    const capability = answer.capability ?? '';
    this.#deps.emitter.emit('task.dead', { task: id, capability, reason, attempt: 0, error: note });
    await this.dispatchReleased(answer.released);
  }

  /**
   * Makes a dead task ready again and dispatches it. Dependents that ended because of it are blocked on it again.
   * Rejects with TASK_NOT_FOUND, and resolves to any other store result.
   */
  async redrive(redrive: Redrive): Promise<Exclude<RedriveAnswer, { outcome: 'more' | 'unknown' }>> {
    const { tasks, emitter, dispatcher } = this.#deps;
    await dispatcher.waitForCapacity();
    // The process that ended a workflow may have died before it announced that, and the replay erases the end.
    await this.#deps.history.end(redrive.id);
    for (;;) {
      const answer = await tasks.redrive(redrive);
      if (answer.outcome === 'unknown') throw TaskNotFound(redrive.id);
      if (answer.outcome === 'more') continue;
      if (answer.outcome === 'redriven') {
        // If the task's limit is reached, the task waits and `ready` is empty.
        const [{ capability, attempt } = await this.#waiting(redrive.id)] = answer.ready;
        emitter.emit('task.redriven', { task: redrive.id, capability, attempt });
        this.release(answer.ready);
        await this.#deps.backup?.replayed(redrive.id, capability);
      }
      return answer;
    }
  }

  /**
   * Call this before `workflow` submits a new task for a step whose task `id` failed. Idempotent.
   * 'replayed': an operator replayed the task first, so wait for it instead.
   * 'retired': the task will not run again, and its dead letter is removed.
   */
  async retire(id: string, workflow: string): Promise<'retired' | 'replayed'> {
    const answer = await this.#deps.tasks.retire(id, workflow);
    return answer.outcome === 'not_dead' && answer.state !== 'cancelled' ? 'replayed' : 'retired';
  }

  async #waiting(id: string): Promise<{ capability: string; attempt: number }> {
    const task = await this.#deps.tasks.find(id);
    return { capability: task?.capability ?? '', attempt: (task?.attempt ?? 0) + 1 };
  }

  /** Emits task.ready and dispatches the tasks. */
  release(ready: readonly ReadyTask[]): void {
    if (ready.length === 0) return;
    const { emitter, dispatcher } = this.#deps;
    for (const task of ready) emitter.emit('task.ready', { task: task.id, capability: task.capability });
    dispatcher.dispatch(ready);
  }

  /**
   * Carries out the consequences of a settlement: dispatches dependents that became ready,
   * emits events for those that failed with the task, and releases the remaining dependents in batches.
   * `onEnded` gets the id of each dependent that ends.
   */
  async dispatchReleased(answer: SettleAnswer, onEnded?: (id: string) => void): Promise<void> {
    const { tasks, dispatcher, emitter } = this.#deps;
    for (let step: SettleAnswer = answer; ; step = await tasks.release(RELEASE, dispatcher.assigns)) {
      this.release(step.ready);
      for (const end of step.ended) {
        const { id: task, capability, reason, isAnnounced } = end;
        onEnded?.(task);
        this.#deps.backup?.ended(task, capability);
        const content = { isAnnounced };
        if (end.state === 'dead')
          emitter.emit('task.dead', { task, capability, reason, attempt: 0, error: reason }, content);
        else if (end.state === 'cancelled') emitter.emit('task.cancelled', { task, capability, reason }, content);
        else emitter.emit('task.completed', { task, capability, attempt: 0, agent: '', duration_ms: 0 }, content);
      }
      if (!step.more) return;
      // Backpressure: while RabbitMQ confirms slowly, the remaining dependents wait in Redis, not in memory.
      await dispatcher.waitForCapacity();
    }
  }

  /** Releases the tasks that are due now, such as those of a gate that has opened, without waiting for a manager. */
  releaseDue(): Promise<void> {
    return this.dispatchReleased({ outcome: 'settled', ready: [], ended: [], more: true });
  }

  /** Whether the store may assign newly ready tasks to agents with free slots. */
  get assigns(): boolean {
    return this.#deps.dispatcher.assigns;
  }
}
