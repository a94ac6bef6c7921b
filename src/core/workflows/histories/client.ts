// client.workflows: reads the state and timeline of workflows, and controls them from outside their code.

import { exponentialMs } from '../../../base/async/backoff.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { Forbidden } from '../../../base/errors/http-errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { errorRecord } from '../../../base/errors/record.js';
import { MAX_PARTICIPANTS, name as nameSchema, taskId } from '../../../base/names.js';
import { listTenant } from '../../../base/paging.js';
import type { Participant } from '../../../base/participant.js';
import type { OutboxOptions, Transaction } from '../../../base/postgres/application.js';
import { readList } from '../../../base/read-list.js';
import { sleep } from '../../../base/time/clock.js';
import { checkFilter, checkOptions } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import type { CallerContext } from '../../context/caller-context.js';
import type { CoreInstance } from '../../instance.js';
import { type Amounts, budgetFields, type OnBudgetSpent } from '../../policies/budgets/contract.js';
import { marked } from '../../policies/untrusted/marked.js';
import { requireTrusted } from '../../policies/untrusted/operator-actions.js';
import { type Owned, ownedBy, requireOwn, storedName } from '../../queue/submit/tenant-names.js';
import type { TaskCursor } from '../../queue/task/lookup.js';
import { strictest, type Untrusted } from '../../queue/task/untrusted/contract.js';
import type { SubmitOptions, TaskHandle } from '../../tasks/client.js';
import { isFinal } from '../../tasks/contract.js';
import {
  conversationKey,
  entryNumber,
  messageKey,
  STATUSES,
  type StateData,
  type Status,
  stepName,
  stepOrPosition,
  type WorkflowState,
  type WorkflowStep,
} from './contract.js';
import { WorkflowEnded, WorkflowExists, WorkflowFull, WorkflowNotFound, WorkflowStateChanged } from './errors.js';
import { type Forker, fork } from './fork.js';
import type { Entry } from './history.js';
import { type Interrupted, whichInterrupted } from './interrupted.js';
import { pageOfTenantWorkflows } from './list.js';
import { hasAccepted, type NewMessage, sendMessage } from './outside.js';
import { readReceipt, writeReceipt } from './receipts.js';
import { restore } from './restore.js';
import { isOver, resumeTarget } from './rules.js';
import { checkedState } from './state.js';
import { type Change, type ListPlace, MAX_HISTORY, type StoredWorkflow, type Written } from './store.js';
import { findWorkflow, readStep, readTimeline, viewWorkflow } from './view.js';

export interface NewWorkflow {
  /** Default: a generated id. */
  readonly id?: string;
  /** The initial state, which other clients can read. Default: {}. */
  readonly state?: StateData;
  /** The participants. Default: the caller. */
  readonly agents?: readonly string[];
}

export interface StateChange {
  /** The name of the current step. */
  readonly step?: string;
  /** Only for a workflow without a task. The status of other workflows is derived from their task. */
  readonly status?: Status;
  /** Replaces the participants. The caller is always recorded as one. */
  readonly agents?: readonly string[];
  /** The expected version of the state. If the version differs, the call rejects with WORKFLOW_STATE_CHANGED. */
  readonly version?: number;
}

export interface PostOptions {
  /** A second message with this key to the same inbox is ignored, so that the call is safe to retry. */
  readonly idempotencyKey?: string | undefined;
}

export interface ForkOptions {
  /** The version of the code that runs the fork. Default: the current version of the agent that starts it. */
  readonly version?: string | undefined;
  /** The budget of the fork. Default: the limits of the original's budget, with nothing spent. */
  readonly budget?: Amounts | undefined;
  /** With `budget`: what happens once it is spent, as for submit(). */
  readonly onBudgetSpent?: OnBudgetSpent | undefined;
  /** Repeating the call with this key returns the same fork. */
  readonly idempotencyKey?: string | undefined;
}

/** The workflow of a conversation. */
export interface Conversation extends Omit<SubmitOptions, 'idempotencyKey' | 'unique' | 'after'> {
  /** The workflow, or its name. */
  readonly workflow: string | { readonly name: string };
  /** Identifies the conversation within this workflow type, such as a chat id. */
  readonly key: string;
  /** The input, if the call starts the workflow. */
  readonly input?: unknown;
}

export interface WorkflowsDeps extends Participant {
  /** Also waits until the messages of the tasks that `change` has made ready have left this process. */
  readonly sent: <T>(change: Promise<T>) => Promise<T>;
  readonly submit: (capability: string, input: unknown, options: SubmitOptions) => Promise<TaskHandle>;
  readonly sendInTransaction: (transaction: Transaction, workflow: string, message: NewMessage) => Promise<void>;
  readonly callerContext: CallerContext;
  /** Set for an HTTP caller. */
  readonly origin?: Omit<Forker, 'identity'> | undefined;
}

/** A workflow, or its task. */
type WorkflowRef = string | { readonly id: string };
const idOf = (workflow: WorkflowRef): string =>
  validate(taskId, typeof workflow === 'string' ? workflow : workflow?.id, 'The workflow');

const TRIES = 100;
const MAX_RETRY_MS = 1000;

/** The state and timelines of workflows, as `client.workflows`. See docs/guides/workflows.md. */
export class Workflows {
  readonly #instance: CoreInstance;
  readonly #identity: string;
  readonly #isAgent: boolean;
  readonly #submit: WorkflowsDeps['submit'];
  readonly #callerContext: CallerContext;
  readonly #origin: WorkflowsDeps['origin'];
  readonly #sendInTransaction: WorkflowsDeps['sendInTransaction'];
  readonly #sent: WorkflowsDeps['sent'];

  /** Use client.workflows. */
  constructor(
    instance: CoreInstance,
    { identity, isAgent, submit, callerContext, origin, sent, sendInTransaction }: WorkflowsDeps,
  ) {
    this.#sendInTransaction = sendInTransaction;
    this.#sent = sent;
    this.#instance = instance;
    this.#identity = identity;
    this.#isAgent = isAgent;
    this.#submit = submit;
    this.#callerContext = callerContext;
    this.#origin = origin;
  }

  /**
   * Creates a workflow that your own program drives, and for which Muster stores the state and checkpoints. Rejects
   * with WORKFLOW_EXISTS. For workflows whose code Muster runs, see workflow().
   */
  async createWorkflow(type: string, options: NewWorkflow = {}): Promise<WorkflowState> {
    checkOptions('createWorkflow', options, { id: true, state: true, agents: true });
    const { ports } = this.#instance;
    const { id = ports.names.runId(), state = {}, agents = [this.#identity] } = options;
    const creates = { type: validate(nameSchema, type, 'The type'), hasTask: false, ifExists: 'refuse' } as const;
    const initialState = checkedState(state);
    const set = { state: initialState, agents, ...(Object.keys(initialState).length > 0 && { initialState }) };
    return this.#view(
      await this.#write(idOf(id), {
        creates,
        set: { ...set, ...ownedBy(this.#callerContext.tenant), ...marked(this.#callerContext.mark) },
      }),
    );
  }

  /** Returns the state of a workflow, or undefined if the workflow does not exist or its task has not started yet. */
  async getState(workflow: WorkflowRef): Promise<WorkflowState | undefined> {
    const found = await this.#findOwn(idOf(workflow));
    return found && this.#view(found);
  }

  /** Lists workflows, newest first. Without `limit`, the list is complete. */
  async list(
    options: { readonly type?: string; readonly tenant?: string; readonly limit?: number } = {},
  ): Promise<readonly WorkflowState[]> {
    checkOptions('workflows.list', options, { type: true, tenant: true, limit: true });
    checkFilter('workflows.list', options);
    const { type } = options;
    const { ports } = this.#instance;
    const tenant = listTenant(options.tenant);
    if (tenant !== undefined)
      return readList(options.limit, (limit, from?: TaskCursor) =>
        pageOfTenantWorkflows(ports, { tenant, type, limit }, from),
      );
    const found = await readList(options.limit, async (limit, after?: ListPlace) => {
      const page = await ports.workflows.list({ ...(type && { type }), ...(after && { after }), limit });
      return { items: page.found, next: page.next };
    });
    return Promise.all(found.map((each) => this.#view(each)));
  }

  /**
   * Returns the timeline: each step with its agent and outcome. Returns all entries, or at most `limit`, after
   * entry number `after`. `interrupted: 'all'` includes the interrupted calls that have been made again.
   */
  async steps(
    workflow: WorkflowRef,
    options: { readonly after?: number; readonly limit?: number; readonly interrupted?: Interrupted } = {},
  ): Promise<readonly WorkflowStep[]> {
    checkOptions('workflows.steps', options, { after: true, limit: true, interrupted: true });
    const which = validate(whichInterrupted, options.interrupted, "The option 'interrupted'");
    const { ports } = this.#instance;
    const found = await this.#findOwn(idOf(workflow));
    if (found === undefined) return [];
    const items = await readList(options.limit, async (limit, after: number = options.after ?? 0) => {
      const { items, last } = await readTimeline(ports, found, after, limit, which);
      return { items, next: last > after && last < found.entries ? last : undefined };
    });
    await this.#readMark(found.id);
    return items;
  }

  /** One entry of the timeline by its `number`, with a result that steps() gives only as `output_blob`. */
  async step(workflow: WorkflowRef, number: number): Promise<WorkflowStep | undefined> {
    const position = validate(entryNumber, number, 'The number of the entry');
    const { ports, values } = this.#instance;
    const found = await this.#findOwn(idOf(workflow));
    if (found === undefined) return undefined;
    const step = await readStep({ workflows: ports.workflows, tasks: ports.tasks, values }, found, position);
    await this.#readMark(found.id);
    return step;
  }

  /**
   * Updates the state. `change` is either new values for some keys, or a function from the current state to the new
   * state. After a concurrent update the function is called again, so no update is lost.
   */
  async updateState(
    workflow: WorkflowRef,
    change: StateData | ((state: StateData) => StateData | Promise<StateData>),
    options: StateChange = {},
  ): Promise<WorkflowState> {
    checkOptions('updateState', options, { step: true, status: true, agents: true, version: true });
    const { step, status, agents, version } = options;
    if (status !== undefined && !STATUSES.includes(status))
      throw InvalidInput('The status', `it must be one of ${STATUSES.join(', ')}`);
    const id = idOf(workflow);
    for (let tries = 1; tries <= TRIES; tries++) {
      const before = await this.#find(id);
      if (version !== undefined && version !== before.version) break;
      if (before.hasTask && status !== undefined)
        throw InvalidInput(
          'The status',
          `it is derived from the task of workflow '${id}'; use pause, resume or cancel`,
        );
      const pause = status === undefined ? {} : this.#pauseChange(before, status === 'paused');
      if (typeof change === 'function' && this.#callerContext.isReader) await this.#view(before);
      const state = checkedState(
        typeof change === 'function' ? await change(structuredClone(before.state)) : { ...before.state, ...change },
      );
      const entry: Entry = {
        kind: 'change',
        agent: this.#identity,
        state,
        ...(step === undefined ? {} : { name: step }),
      };
      const doing =
        step === undefined
          ? {}
          : { doing: { [validate(stepName, step, 'The step')]: this.#instance.ports.clock.now() } };
      const set = {
        state,
        ...doing,
        // The pause is stored separately, so that the workflow is running again after resume().
        ...(status && { status: status === 'paused' ? 'running' : status, ...pause }),
        agents: withParticipant(agents ?? before.agents, this.#identity),
        ...marked(strictest([before.untrusted, this.#callerContext.mark])),
      };
      const written = await this.#tryWrite(id, { version: before.version, entries: [JSON.stringify(entry)], set });
      if (written !== undefined) return this.#view(written);
    }
    throw WorkflowStateChanged(id);
  }

  /**
   * Saves the current state under a name, so that it can be restored. Workflows whose code Muster runs also get a
   * checkpoint after every step.
   */
  async checkpoint(workflow: WorkflowRef, name: string): Promise<WorkflowState> {
    const id = idOf(workflow);
    validate(stepName, name, 'The name of the checkpoint');
    for (let tries = 1; tries <= TRIES; tries++) {
      const { state, version, ...found } = await this.#find(id);
      const untrusted = strictest([found.untrusted, this.#callerContext.mark]);
      const entry: Entry = { kind: 'checkpoint', name, agent: this.#identity, state };
      const written = await this.#tryWrite(id, { version, entries: [JSON.stringify(entry)], set: marked(untrusted) });
      if (written !== undefined) return this.#view(written);
    }
    throw WorkflowStateChanged(id);
  }

  /**
   * Restores a workflow to a step or checkpoint, given by name or by its number in the timeline; 0 is the beginning. If
   * Muster runs the workflow's code, all later steps run again, even if the workflow had failed. Their effects are not
   * undone, and the tasks of steps in progress are cancelled. Rejects with STEP_NOT_FOUND, or with WORKFLOW_ENDED if
   * the workflow has completed or was cancelled.
   */
  async restoreCheckpoint(workflow: WorkflowRef, step: string | number): Promise<WorkflowState> {
    requireTrusted(this.#callerContext.mark, 'workflows.restoreCheckpoint');
    const id = idOf(workflow);
    const write = (change: Change): Promise<StoredWorkflow> => this.#write(id, change);
    const before = await this.#find(id);
    // A restore ends a pause.
    this.#pauseChange(before, false);
    const restored = await restore(this.#instance, { workflow: before, step, by: this.#identity, write });
    this.#emitDecision(restored, 'restored');
    return this.#view(restored);
  }

  /**
   * Starts a new workflow that keeps the steps of another up to and including `step`, given as for restoreCheckpoint().
   * All later steps run again for real, on the current code. The original is not changed, and may have ended. Rejects
   * with WORKFLOW_NOT_FOUND, STEP_NOT_FOUND or CANNOT_FORK.
   */
  async fork(workflow: WorkflowRef, step: string | number, options: ForkOptions = {}): Promise<TaskHandle> {
    requireTrusted(this.#callerContext.mark, 'workflows.fork');
    checkOptions('workflows.fork', options, { version: true, budget: true, onBudgetSpent: true, idempotencyKey: true });
    const request = {
      workflow: idOf(workflow),
      step: validate(stepOrPosition, step, 'The step'),
      version: validate(nameSchema.optional(), options.version, 'The version'),
      budget: validate(budgetFields.budget, options.budget, 'The budget'),
      on_budget_spent: validate(budgetFields.on_budget_spent, options.onBudgetSpent, "The option 'onBudgetSpent'"),
      idempotencyKey: validate(messageKey.optional(), options.idempotencyKey, 'The idempotency key'),
    };
    const { caller, scope } = this.#origin ?? {};
    return fork(this.#instance, request, { identity: this.#identity, caller, scope });
  }

  /** Pauses a workflow before its next step, until it is resumed. Steps in progress continue. */
  async pause(workflow: WorkflowRef): Promise<WorkflowState> {
    requireTrusted(this.#callerContext.mark, 'workflows.pause');
    return this.#view(await this.#setPaused(idOf(workflow), true));
  }

  /** Resumes a paused workflow. */
  async resume(workflow: WorkflowRef): Promise<WorkflowState> {
    requireTrusted(this.#callerContext.mark, 'workflows.resume');
    const id = idOf(workflow);
    const resumed = await this.#setPaused(id, false);
    // Wake the task even if the workflow was not paused: an earlier caller may have crashed between these two calls.
    const { ports, taskCommands } = this.#instance;
    if (resumed.hasTask && resumed.pauses > 0) taskCommands.release(await ports.tasks.wake(id, resumeTarget(resumed)));
    return this.#view(resumed);
  }

  /**
   * Sends an event to a workflow, which receives it with flow.event() now or later. Resolves to false if the workflow
   * already has an event with this name, except in a transaction. Rejects with WORKFLOW_NOT_FOUND or WORKFLOW_ENDED.
   */
  async send(
    workflow: WorkflowRef,
    event: string,
    data: unknown = null,
    options: OutboxOptions = {},
  ): Promise<boolean> {
    checkOptions('workflows.send', options, { transaction: true });
    const topic = checkedTopic(event, 'The event');
    return this.#deliver(idOf(workflow), { to: 'event', topic, data, ...this.#sender }, options.transaction);
  }

  /**
   * Appends a message to an inbox of a workflow, which reads it with flow.inbox(). Resolves to false if a message with
   * this `idempotencyKey` was already posted, except in a transaction. Rejects with WORKFLOW_NOT_FOUND or WORKFLOW_ENDED.
   */
  async post(
    workflow: WorkflowRef,
    inbox: string,
    data: unknown = null,
    options: PostOptions & OutboxOptions = {},
  ): Promise<boolean> {
    checkOptions('workflows.post', options, { idempotencyKey: true, transaction: true });
    const key = validate(messageKey.optional(), options.idempotencyKey, 'The idempotency key');
    const topic = checkedTopic(inbox, 'The inbox');
    return this.#deliver(idOf(workflow), { to: 'inbox', topic, data, ...this.#sender, key }, options.transaction);
  }

  async #deliver(id: string, message: NewMessage, transaction: Transaction | undefined): Promise<boolean> {
    if (transaction !== undefined) {
      await this.#sendInTransaction(transaction, id, message);
      return true;
    }
    return this.#instance.pendingTasks.orRelayed(id, async () => {
      await this.#requireOwnTask(id);
      return this.#sent(sendMessage(this.#instance, id, message));
    });
  }

  /**
   * Posts a message to the workflow of a conversation, and starts that workflow first unless it is running. Concurrent
   * callers start one workflow. If the last workflow of the conversation has ended, the call starts another. Resolves
   * to the id of the workflow. Rejects with INVALID_INPUT if that workflow is another tenant's.
   */
  async postOrStart(conversation: Conversation, inbox: string, data?: unknown, options?: PostOptions): Promise<string> {
    const { workflow, key, input, ...submitOptions } = conversation;
    checkOptions('workflows.postOrStart', options ?? {}, { idempotencyKey: true });
    const topic = checkedTopic(inbox, 'The inbox');
    const unique = { key: `conversation ${validate(conversationKey, key, 'The key of the conversation')}` };
    const once = validate(messageKey.optional(), options?.idempotencyKey, 'The idempotency key');
    const type = validate(nameSchema, typeof workflow === 'string' ? workflow : workflow?.name, 'The workflow');
    const store = this.#instance.ports.workflows;
    const namer = { tenant: conversation.tenant ?? this.#callerContext.tenant };
    const receiptOf = (stored: string) => readReceipt(store, [type, stored, inbox, once!]);
    const findRecipient = async (stored: string): Promise<Owned | undefined> => {
      const { workflow: id } = await receiptOf(stored);
      return id === undefined ? undefined : ((await this.#instance.ports.tasks.findTreeTasks([id]))[0] ?? {});
    };
    const hasMessage = async (id: string): Promise<boolean> => {
      await this.#requireOwnTask(id, namer);
      return hasAccepted(this.#instance, id, { to: 'inbox', topic, key: once });
    };
    for (let tries = 1; ; tries++) {
      const receipt =
        once === undefined ? undefined : await receiptOf(await storedName('conversation', key, namer, findRecipient));
      const earlier = receipt?.workflow;
      if (earlier !== undefined && (await hasMessage(earlier))) return earlier;
      const task = await this.#submit(workflow as string, input, { ...submitOptions, unique });
      if (receipt !== undefined && earlier !== task.id) {
        // A concurrent call may have posted it before the earlier workflow ended.
        if (earlier !== undefined && (await hasMessage(earlier))) return earlier;
        if (!(await writeReceipt(store, receipt, task.id))) continue;
      }
      try {
        const message = { to: 'inbox', topic, data: data ?? null, ...this.#sender, key: once } as const;
        await this.#sent(sendMessage(this.#instance, task.id, message));
        return task.id;
      } catch (error) {
        // The workflow ended between the two calls. If this call started it, a new one would end just as early.
        if (errorRecord(error).code !== 'WORKFLOW_ENDED' || !task.deduplicated || tries >= TRIES) throw error;
        // Its task need not end: a message that arrived just before this one can make the workflow continue.
        await sleep(this.#instance.ports.clock, exponentialMs(1, MAX_RETRY_MS, tries));
      }
    }
  }

  get #sender(): { agent: string; untrusted: Untrusted | undefined } {
    return { agent: this.#identity, untrusted: this.#callerContext.mark };
  }

  async #setPaused(id: string, isPaused: boolean): Promise<StoredWorkflow> {
    const stored = await this.#find(id);
    const { status } = await this.#view(stored);
    if (isOver(status)) throw WorkflowEnded(id, status);
    const isResumed = stored.hasTask && stored.isPaused && !isPaused;
    const entries = isResumed ? [JSON.stringify({ kind: 'resume' } satisfies Entry)] : [];
    const written = await this.#write(id, { entries, set: this.#pauseChange(stored, isPaused) });
    if (stored.hasTask && isPaused !== stored.isPaused)
      await this.#instance.ports.tasks.addAct(id, { act: isPaused ? 'paused' : 'resumed', by: this.#identity });
    if (isPaused && !stored.isPaused) this.#emitDecision(written, 'paused');
    return written;
  }

  /**
   * The fields to write to begin or end a pause. Throws FORBIDDEN if an agent tries to end a pause that a person began.
   */
  #pauseChange(before: StoredWorkflow, isPaused: boolean): NonNullable<Change['set']> {
    if (!this.#isAgent && this.#callerContext.mark === undefined) return { isPaused, isHeld: isPaused || null };
    if (!isPaused && before.isPaused && before.isHeld === true)
      throw Forbidden(
        `Changing the status of workflow '${before.id}'`,
        `an operator paused it, and must run 'muster workflow resume ${before.id}' first`,
      );
    // Writing an unchanged value could undo a pause that began after `before` was read.
    return isPaused === before.isPaused ? {} : { isPaused, isHeld: null };
  }

  #emitDecision({ id, hasTask }: StoredWorkflow, deed: 'paused' | 'restored'): void {
    if (hasTask && !this.#isAgent) this.#instance.emitter.emit('person.decided', { deed, task: id });
  }

  /** Marks the caller if the workflow is marked. */
  async #view(stored: StoredWorkflow): Promise<WorkflowState> {
    const task = stored.hasTask ? await this.#instance.ports.tasks.find(stored.id) : undefined;
    return this.#callerContext.pass(viewWorkflow(stored, task));
  }

  /** Call it after reading the timeline, which may have grown since the workflow was read. */
  async #readMark(id: string): Promise<void> {
    if (this.#callerContext.isReader) await this.getState(id);
  }

  async #requireOwnTask(id: string, caller = this.#callerContext.apparent): Promise<void> {
    if (caller.tenant === undefined) return;
    requireOwn('workflow', id, (await this.#instance.ports.tasks.findTreeTasks([id]))[0], caller);
  }

  async #findOwn(id: string): Promise<StoredWorkflow | undefined> {
    const found = await findWorkflow(this.#instance.ports.workflows, id);
    if (found?.hasTask) await this.#requireOwnTask(id);
    return requireOwn('workflow', id, found, this.#callerContext.apparent);
  }

  async #find(id: string): Promise<StoredWorkflow> {
    const { pendingTasks, ports } = this.#instance;
    const found = await pendingTasks.orRelayed(id, () => this.#findOwn(id));
    if (found !== undefined) return found;
    await this.#requireOwnTask(id);
    const task = await ports.tasks.find(id);
    const mayYetStart =
      task !== undefined && !isFinal(task.status) && (task.attempt === 0 || task.status === 'running');
    const { code, status, message } = WorkflowNotFound(id);
    throw new MusterError(code, { status, retryable: mayYetStart }, message);
  }

  async #write(id: string, change: Change): Promise<StoredWorkflow> {
    return (await this.#tryWrite(id, change))!;
  }

  /** undefined: the state was changed concurrently. */
  async #tryWrite(id: string, change: Change): Promise<StoredWorkflow | undefined> {
    const answer: Written = await this.#instance.ports.workflows.write(id, change);
    if (answer.outcome === 'written') return answer.workflow;
    if (answer.outcome === 'exists') throw WorkflowExists(id);
    if (answer.outcome === 'unknown') throw WorkflowNotFound(id);
    if (answer.outcome === 'full') throw WorkflowFull(id, MAX_HISTORY);
    return undefined;
  }
}

const withParticipant = (agents: readonly string[], name: string): readonly string[] =>
  agents.includes(name) || agents.length >= MAX_PARTICIPANTS ? agents : [...agents, name];

function checkedTopic(topic: string, what: string): string {
  if (validate(stepName, topic, what).startsWith('#')) throw InvalidInput(what, "its name begins with '#'");
  return topic;
}
