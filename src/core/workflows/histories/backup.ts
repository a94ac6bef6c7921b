// With PostgreSQL: stores the submission of each workflow with its history, so that recovery.ts can recreate its task
// after Redis has lost it. Tasks of capabilities that are known not to be workflows never reach this code.

import { inBackground, reportFailure } from '../../../base/async/service.js';
import { StoreUnavailable } from '../../../base/errors/errors.js';
import { errorMessage, errorRecord } from '../../../base/errors/record.js';
import type { CoreInstance } from '../../instance.js';
import type { NewTask } from '../../queue/submit/store.js';
import type { SubmittedWith, TaskBackup } from '../../queue/task/backup.js';
import { placeOf } from '../../queue/task/lineage.js';
import { FROM_MESSAGE } from '../../queue/task/rules/from-message.js';
import { undoneBy } from '../../queue/task/rules/of-workflow.js';
import { APPROVAL } from '../../queue/task/rules/reserved-keys.js';
import type { ApprovalAnswer } from '../../queue/task/store-types.js';
import { isFinal, type Task, type TaskMessage } from '../../tasks/contract.js';
import { recoveryStoreOf } from './conclusions.js';
import { WorkflowNotSaved } from './errors.js';
import { deferralFor } from './needs-database.js';
import { recordEnd } from './outside.js';
import { writeOwn } from './ownership.js';
import { answerInHistory } from './recovered-approvals.js';
import { recover, type Submission, submissionOf } from './recovery.js';
import type { Change, SubmissionStore } from './store.js';
import { WorkflowTypes } from './workflow-types.js';

/**
 * A capability that no agent is known to offer may or may not be a workflow. Its tasks are saved too, but wait for
 * PostgreSQL only this long. After a failure, saving them is paused for UNKNOWN_PAUSE_MS.
 */
const UNKNOWN_WAIT_MS = 1000;
const UNKNOWN_PAUSE_MS = 10_000;
const PAGE = 200;

export class WorkflowBackup implements TaskBackup {
  readonly types: WorkflowTypes;
  readonly #instance: CoreInstance;
  /** By the monotonic clock. */
  #skipsUnknownUntil = Number.NEGATIVE_INFINITY;

  constructor(instance: CoreInstance) {
    this.#instance = instance;
    this.types = new WorkflowTypes(instance.ports.agents);
  }

  get #submissions(): SubmissionStore {
    return this.#instance.ports.workflows.submissions!;
  }

  async prepare(task: NewTask, mayBeKnown: boolean): Promise<void> {
    const { id, capability, unique } = task;
    if (!mayBeKnown && unique === undefined) return;
    await this.#ifWorkflow(capability, async () => {
      // A compensation task is recovered together with its workflow.
      if (mayBeKnown) await this.recover(undoneByTask(task) ?? id);
      const holder = unique && (await this.#submissions.holder(unique.digest));
      if (holder !== undefined) await recover(this.#instance, holder, { onlyUnfinished: true });
    });
  }

  save(task: NewTask, how: SubmittedWith, isRepeat: boolean): Promise<void> {
    return this.#ifWorkflow(task.capability, async () => {
      if (undoneByTask(task) !== undefined) return;
      const { id, body, dependencies, unique, reply } = task;
      try {
        if (isRepeat && (await this.#instance.ports.workflows.find(id))?.isSaved === true) return;
        const needsFacts = isRepeat || task.orderKey !== undefined;
        const facts = needsFacts ? await recoveryStoreOf(this.#instance, id).facts(id) : undefined;
        const submission = {
          ...how,
          body,
          dependencies,
          position: facts?.orderPosition,
          // A repeated message may come from another login, which has no right to the outcome.
          reply: isRepeat ? facts?.reply : reply,
        };
        await this.#save(id, submission, unique?.digest);
        // A submitter that replaced the input in the meantime found nothing to update.
        if (unique?.debounce !== undefined) await this.inputReplaced(id, task.capability);
      } catch (error) {
        if (errorRecord(error).code !== 'STORE_UNAVAILABLE') throw error;
        throw WorkflowNotSaved(id, errorMessage(error), { cause: error, details: { id } });
      }
    });
  }

  inputReplaced(id: string, capability: string): Promise<void> {
    return this.#ifWorkflow(capability, () => this.#updateBody(id));
  }

  replyOwed(id: string, capability: string, request: string): Promise<void> {
    return this.#ifWorkflow(capability, async () => {
      const saved = await submissionOf(this.#instance, id);
      if (saved === undefined || requestsOf(saved).includes(request)) return;
      const text = JSON.stringify({ ...saved, otherReplies: [...(saved.otherReplies ?? []), request] });
      await this.#instance.ports.workflows.write(id, { submission: { text } });
      // The write may have undone the replacement of a debounced input.
      await this.#updateBody(id);
    });
  }

  /** Call after a task has moved to `task.capability`. Idempotent. */
  async moved(task: Task): Promise<void> {
    if ((await submissionOf(this.#instance, task.id)) !== undefined) await this.#updateBody(task.id);
    else await this.#ifWorkflow(task.capability, () => this.saveLate(task));
  }

  async #updateBody(id: string): Promise<void> {
    const { tasks, workflows } = this.#instance.ports;
    // Concurrent submitters may write in any order, so each checks afterwards that its copy is still the latest.
    for (let written: string | undefined; ;) {
      const [body, saved] = await Promise.all([tasks.body(id), submissionOf(this.#instance, id)]);
      if (body === undefined || saved === undefined || body === saved.body || body === written) return;
      // The task has given up its request if the new input is another login's.
      const reply = (await recoveryStoreOf(this.#instance, id).facts(id))?.reply;
      const otherReplies = requestsOf(saved).filter((request) => request !== reply);
      await workflows.write(id, { submission: { text: JSON.stringify({ ...saved, body, reply, otherReplies }) } });
      written = body;
    }
  }

  /** Saves a workflow whose submitter did not, because the save failed or the submitter runs the first release. */
  async saveLate(task: Task): Promise<void> {
    const { id, run, key, traceparent = '', root = run, after } = task;
    const { tasks } = this.#instance.ports;
    const [body, found] = await Promise.all([tasks.body(id), key === '' ? undefined : tasks.findRun(run)]);
    if (body === undefined) return;
    const dependencies = after.map(({ task, on_failure }) => ({ key: task, rule: on_failure }));
    const { hops } = placeOf(id, JSON.parse(body));
    await this.#save(id, {
      body,
      traceparent,
      root,
      hops,
      digest: FROM_MESSAGE,
      dependencies,
      labels: found?.labels,
      reply: (await recoveryStoreOf(this.#instance, id).facts(id))?.reply,
    });
  }

  recover(id: string): Promise<boolean> {
    return recover(this.#instance, id);
  }

  async recoverUnfinished(run: string): Promise<void> {
    const recoverOne = (id: string) => recover(this.#instance, id, { onlyUnfinished: true });
    await recoverOne(run);
    for await (const ids of this.unfinished(run)) await Promise.all(ids.map(recoverOne));
  }

  async saveResult(...[id, token, { output, isBlob }]: Parameters<TaskBackup['saveResult']>): Promise<void> {
    const facts = await recoveryStoreOf(this.#instance, id).facts(id);
    // Redis has lost the attempt, and with it any mark of its result. The next attempt returns the result again.
    if (facts === undefined || facts.token !== (token ?? facts.token)) return;
    const { untrusted } = facts;
    const mark = untrusted === undefined ? '' : `,"untrusted":${untrusted}`;
    await this.#submissions.saveResult(id, facts.token, `{"${isBlob ? 'output_blob' : 'output'}":${output}${mark}}`);
  }

  deferral(): Error | undefined {
    const failure = this.#instance.ports.database?.failure;
    return failure && deferralFor(failure);
  }

  /** Pages of ids, see SubmissionStore.unfinished. */
  async *unfinished(run?: string): AsyncIterable<readonly string[]> {
    for (let after = ''; ;) {
      const ids = await this.#submissions.unfinished(after, PAGE, run && `${run}.`);
      if (ids.length > 0) yield ids;
      if (ids.length < PAGE) return;
      after = ids.at(-1)!;
    }
  }

  async hasCompleted(id: string): Promise<boolean> {
    return (await this.#instance.ports.workflows.find(id))?.ended?.as === 'completed';
  }

  approved(id: string, capability: string): Promise<void> {
    return this.#ifWorkflow(capability, () => this.#write(id, { set: { isApproved: true } }));
  }

  async answer(id: string, capability: string, how: ApprovalAnswer): Promise<boolean> {
    let isAnswered = false;
    await this.#ifWorkflow(capability, async () => {
      isAnswered = await answerInHistory(this.#instance, id, how);
    });
    return isAnswered;
  }

  ended(id: string, capability: string): void {
    const recorded = this.#ifWorkflow(capability, () => recordEnd(this.#instance, id));
    inBackground(this.#instance.emitter, 'record the end of a workflow', recorded);
  }

  async replayed(id: string, capability: string): Promise<void> {
    const { ports, emitter } = this.#instance;
    const record = async (): Promise<void> => {
      // Read the history first: if an attempt begins after the read, the token is stale and the write is rejected.
      const history = await ports.workflows.find(id);
      const [task, body] = await Promise.all([ports.tasks.find(id), ports.tasks.body(id)]);
      const saved = await submissionOf(this.#instance, id);
      if (history === undefined || task === undefined || body === undefined || saved === undefined) return;
      if (body !== saved.body) {
        const editNeedsApproval = task.waiting_for.includes(APPROVAL);
        const submission = { text: JSON.stringify({ ...saved, body, editNeedsApproval } satisfies Submission) };
        await ports.workflows.write(id, { submission, ...(editNeedsApproval && { set: { isApproved: null } }) });
      }
      if (history.ended?.as === 'failed' && !isFinal(task.status))
        await ports.workflows.write(id, { token: history.token, set: { status: 'running', ended: null } });
    };
    // The task runs again in any case, so the replay must not be reported as failed.
    await this.#ifWorkflow(capability, record).catch((error) => reportFailure(emitter, 'record a replay', error));
  }

  async #save(id: string, submission: Submission, unique?: string): Promise<void> {
    await this.#write(id, { submission: { text: JSON.stringify(submission), unique }, set: { isSaved: true } });
    // The process that ended the task may not have found a history yet.
    const [times] = await this.#instance.ports.tasks.taskTimes([id]);
    if (times?.finishedAt !== undefined) await recordEnd(this.#instance, id);
  }

  async #write(id: string, change: Change): Promise<void> {
    const task = await this.#instance.ports.tasks.observe({ id });
    if (task.outcome === 'seen') {
      const creates = { type: task.capability, hasTask: true, ifExists: 'write', isHidden: true } as const;
      if ((await writeOwn(this.#instance, id, task, { ...change, creates })).outcome === 'written') return;
    }
    throw StoreUnavailable(`it has just lost task '${id}'`);
  }

  async #ifWorkflow(capability: string, work: () => Promise<unknown>): Promise<void> {
    const { ports, emitter } = this.#instance;
    const isWorkflow = await this.types.isWorkflow(capability);
    if (isWorkflow === true) await work();
    if (isWorkflow !== undefined || ports.clock.monotonic() < this.#skipsUnknownUntil) return;
    await new Promise<void>((resolve) => {
      const giveUp = (why: unknown): void => {
        const now = ports.clock.monotonic();
        if (now >= this.#skipsUnknownUntil) reportFailure(emitter, 'save a task that may be a workflow', why);
        this.#skipsUnknownUntil = now + UNKNOWN_PAUSE_MS;
        resolve();
      };
      const cancel = ports.clock.after(UNKNOWN_WAIT_MS, () => giveUp(`No response within ${UNKNOWN_WAIT_MS} ms`));
      void work()
        .then(() => resolve(), giveUp)
        .finally(cancel);
    });
  }
}

const requestsOf = ({ reply, otherReplies = [] }: Submission): readonly string[] =>
  reply === undefined ? otherReplies : [reply, ...otherReplies];

const undoneByTask = ({ body }: NewTask): string | undefined =>
  body.includes('"$undo"') ? undoneBy((JSON.parse(body) as TaskMessage).parameters) : undefined;
