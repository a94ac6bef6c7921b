// The ways in which tasks enter the store: submitted and published work (submit/pipeline.ts),
// and tasks that Redis has lost.

import { splitTaskId } from '../../../base/names.js';
import type { RunSpec, SingleTaskSpec, TaskMessage } from '../../tasks/contract.js';
import type { QueueCommandsDeps } from '../deps.js';
import { IdempotencyConflict } from '../task/errors.js';
import type { Origin } from '../task/origin.js';
import { FROM_MESSAGE } from '../task/rules/from-message.js';
import type { ReadyTask } from '../task/store-types.js';
import { conflictOf } from './conflict.js';
import { submit } from './pipeline.js';
import { asSubmitted, differingFields, NO_LIMITS, prepareForeign, prepareTask } from './prepare.js';
import { type Adoption, findSame, type Published, PublishedSubmission } from './published.js';
import { type RunArrival, RunSubmission, readJoined, type SubmittedRun } from './run.js';
import { SingleSubmission, type Submitted } from './single.js';
import type { NewTask, SubmitAnswer } from './store.js';
import { asRestored, withoutDebounce } from './unique.js';
import { isRejection, type Rejection, type SubmitCommands, TaskWriter } from './writer.js';

/** The data needed to restore a lost task. */
export type LostTask = Pick<ReadyTask, 'id' | 'body' | 'traceparent' | 'root' | 'hops'>;

export class Submissions {
  readonly #deps: QueueCommandsDeps;
  readonly #writer: TaskWriter;

  constructor(deps: QueueCommandsDeps, commands: SubmitCommands) {
    this.#deps = deps;
    this.#writer = new TaskWriter(deps, commands);
  }

  /**
   * Stores and dispatches a task. Once this resolves, the task cannot be lost. With `deduplicated`, nothing was stored,
   * because the task with the returned id holds the same unique key, or held it when this idempotency key was first
   * used. `chosenId` also serves as the idempotency key.
   */
  submit(spec: SingleTaskSpec, caller: Origin, key?: string, chosenId?: string): Promise<Submitted> {
    return submit(this.#deps, new SingleSubmission(this.#writer, spec, key, chosenId), caller);
  }

  /**
   * Stores all tasks of a run or none. With `appendTo`, adds up to 500 tasks to an existing run, and `spec.labels`
   * applies only to them.
   */
  submitRun(spec: RunSpec, caller: Origin, appendTo?: string, arrival: RunArrival = {}): Promise<SubmittedRun> {
    return submit(this.#deps, new RunSubmission(this.#writer, spec, appendTo, arrival), caller);
  }

  /** Stores the task of a message, without dispatching it. */
  adopt(published: Published, origin: Origin): Promise<Adoption> {
    return submit(this.#deps, new PublishedSubmission(this.#writer, published), origin);
  }

  /** Rejects with IDEMPOTENCY_CONFLICT unless the stored task with this id matches `spec`, apart from dependencies. */
  async requireInRun(id: string, spec: Omit<SingleTaskSpec, 'budget'>, key: string): Promise<void> {
    const { tasks, policies } = this.#deps;
    const { labels, deadline_at } = await readJoined(tasks, splitTaskId(id).run);
    const task = prepareTask(id, { ...spec, workflow_type: labels?.workflow_type }, '', NO_LIMITS, policies);
    // The stored task may have the deadline of its run.
    const stated = deadline_at === undefined ? spec : { ...spec, deadline_ms: 0 };
    if ((await findSame(tasks, task, stated)) !== undefined) return;
    const [handoffs, body, known] = await Promise.all([tasks.handoffs(id), tasks.body(id), tasks.find(id)]);
    if (body === undefined) throw IdempotencyConflict(key);
    // A handoff changes these two fields.
    const changed = handoffs.length === 0 ? [] : ['capability', 'assigned_to'];
    const fields = differingFields(asSubmitted(body, known), task, stated).filter((field) => !changed.includes(field));
    if (fields.length === 0 && handoffs.length > 0) return;
    throw conflictOf(
      key,
      id,
      fields.map((field) => ({ field, isCertain: true })),
    );
  }

  /**
   * Stores and dispatches a task whose record no longer exists, under the same id. Of several concurrent calls, only
   * one returns 'accepted'.
   */
  async resubmit(task: NewTask, origin: Origin): Promise<Exclude<SubmitAnswer, Rejection>['outcome']> {
    await this.#deps.dispatcher.waitForCapacity();
    const answer = await this.#writer.store(withoutDebounce(task), origin, { mode: 'restored' });
    if (isRejection(answer)) throw await this.#writer.errorOf(answer, origin, task);
    await this.#writer.save(task, origin, { digest: FROM_MESSAGE }, answer.outcome);
    return answer.outcome;
  }

  /** Restores a task that was among the store's lost writes. A task from a run is restored as a standalone task. */
  async storeAgain({ id, body, traceparent, root, hops }: LostTask): Promise<void> {
    const { limits, policies } = this.#deps;
    const task = prepareForeign(id, JSON.parse(body) as TaskMessage, traceparent, limits, policies);
    await this.#deps.backup?.prepare(task, true);
    await this.resubmit(asRestored(task), { traceparent, root, hops });
  }
}
