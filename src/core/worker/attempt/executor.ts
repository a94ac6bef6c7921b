// An agent has a grant for a task, and a slot. The executor runs that one attempt, stage by stage, and settles it in
// Redis. If Redis is unavailable, settling is retried until the result is stored or another agent holds the task. Only
// then does the task runner acknowledge the message.
//
// A stage that has nothing to do is not awaited, which keeps trivial tasks fast.

import { inBackground, reportFailure } from '../../../base/async/service.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { encodeResult } from '../../../base/json/encode.js';
import { type HandlerCall, type Middleware, throughMiddleware } from '../../../base/middleware.js';
import { PRIORITIES } from '../../../base/priority.js';
import type { Cancel, Random } from '../../../base/time/clock.js';
import { admitAttempt, needsAdmission, refusalOfResident } from '../../policies/before-handler.js';
import { AttemptCalls } from '../../policies/breakers/attempt-calls.js';
import { excuse } from '../../policies/breakers/outage.js';
import { addLabelsOfInput } from '../../policies/labels/add.js';
import { hasSingleAttempt } from '../../policies/single-attempt.js';
import { announceStart } from '../../queue/attempt/claim.js';
import { graceMsOf } from '../../queue/attempt/grace.js';
import type { AttemptEnd } from '../../queue/attempt/rules/verdict.js';
import { type EndedAttempt, failureOf, isCausedByStore, settleAttempt, unstarted } from '../../queue/attempt/settle.js';
import type { Verdict } from '../../queue/attempt/store.js';
import { conversationOfTask } from '../../queue/dead-letters/position.js';
import type { Policies } from '../../queue/policy.js';
import type { TaskBackup } from '../../queue/task/backup.js';
import { Suspended } from '../../queue/task/errors.js';
import { withInputLoaded } from '../../queue/task/large-input.js';
import { isUnderBudget } from '../../queue/task/lineage.js';
import { WORKFLOW_TAG } from '../../queue/task/rules/of-workflow.js';
import type { Grant, SettleAnswer } from '../../queue/task/store-types.js';
import type { CoreStores } from '../../stores.js';
import type { TaskMessage } from '../../tasks/contract.js';
import { tasksBlamedBy } from '../../tasks/replay/blame.js';
import type { Suspension } from '../../workflows/engine/host.js';
import { isOutage, throughOutages } from '../../workflows/engine/outage.js';
import { needsDatabase, outageRefusal } from '../../workflows/histories/needs-database.js';
import type { Offer } from '../capability.js';
import type { Residents } from '../intake/residents.js';
import type { WorkflowCache } from '../intake/workflow-cache.js';
import { Attempt, type AttemptDeps } from './attempt.js';
import { type Ending, Lifetime } from './lifetime.js';
import type { CheckedOffer, OfferedTask } from './offered-task.js';
import { prolongGraceUntil } from './prolong-grace.js';
import type { Residence } from './residence.js';
import { Resources } from './resources.js';
import { awaitSiblings } from './siblings.js';
import { AttemptWork } from './untrusted.js';

export interface ExecutorDeps extends AttemptDeps {
  readonly policies: Policies;
  readonly stores: CoreStores;
  readonly backup?: TaskBackup | undefined;
  readonly random: Random;
  readonly middleware?: readonly Middleware[] | undefined;
  readonly onEnded: (attempt: Attempt, end: Ending) => void;
  readonly cache: WorkflowCache;
  readonly residents: Residents;
  /** Whether the store may assign the dependents of a settled task to agents with free slots. */
  readonly assigns: () => boolean;
}

export interface Executed {
  readonly answer: SettleAnswer | 'abandoned';
  /** Resolves when the handler has returned and its workspace is removed. undefined: both have happened already. */
  readonly slotFree: Promise<void> | undefined;
}

/**
 * Passed to the constructor. V8 allocates a function that is assigned to a property in its old generation, where it would
 * keep the whole attempt alive until the next full collection.
 */
export interface Runner {
  /** The task is suspended, and its code stays in memory. */
  onSuspended(end: Suspension): void;
  /** Takes a cached attempt out of the agent's tasks, until the returned function is called. */
  onCached(): () => void;
}

const NOTHING_RELEASED: SettleAnswer = { outcome: 'settled', ready: [], ended: [], more: false };

export class Executor {
  readonly attempt: Attempt;
  /** Redis has lost the claim. The message must be requeued, since Redis may have lost the task too. */
  isForgotten = false;
  readonly runner: Runner;
  /** Set from the start of a cached suspension until the task resumes here. The attempt is not settled again. */
  #isCached = false;
  /** Ends the span at a suspension whose code stays in memory, and starts that of the next attempt. */
  cachedSpans: { end(): void; next(): void } | undefined;
  readonly #deps: ExecutorDeps;
  readonly #offered: OfferedTask;
  readonly #lifetime: Lifetime;
  readonly #resources = new Resources();
  #residence: Residence | undefined;
  #unwatchLocks: Cancel | undefined;
  #isProlongingGrace = false;
  /** The encoded result, if a middleware has seen it. */
  #output: string | undefined;

  constructor(deps: ExecutorDeps, offered: OfferedTask, runner: Runner) {
    this.runner = runner;
    this.#deps = deps;
    this.#offered = offered;
    this.#lifetime = new Lifetime(
      deps.clock,
      offered.task,
      (ms, isExclusive) => this.#announceGrace(ms, isExclusive),
      () => this.#resources.effects?.isBusy === true,
    );
    this.attempt = new Attempt(deps, offered, this.#lifetime, this.#resources);
    this.attempt.caching = this;
  }

  get isWorkflow(): boolean {
    return this.#offered.offer?.record.tags.includes(WORKFLOW_TAG) === true;
  }

  async call(): Promise<Executed> {
    const announced = this.#begin(this.#offered.task.grant);
    let end = await this.#lifetime.run(new AttemptWork(this.attempt, this.#lifetime), () => this.#perform(announced));
    if (this.#residence?.isWaiting && !(await this.#residence.leave(end === 'abandoned'))) end = 'abandoned';
    this.#close(end);
    const slotFree = this.#cleanUp();
    if (this.#isCached) return { answer: NOTHING_RELEASED, slotFree };
    const answer = await this.#settle(end);
    if (answer === 'abandoned' || answer.outcome === 'stale') this.#endGrace();
    return { answer, slotFree };
  }

  /** The stages that a timeout, cancellation or shutdown may cut short. Never rejects. */
  async #perform(announced: Promise<void> | undefined): Promise<AttemptEnd> {
    const { task } = this.#offered;
    try {
      if (announced !== undefined) await announced.then(() => this.attempt.signal.throwIfAborted());
      const offer = this.#resolveOffer();
      if (this.#deps.backup !== undefined && task.grant.attempt > 1 && !needsDatabase(offer.record.tags)) {
        const outage = await outageRefusal(this.attempt.client.instance, task.grant);
        if (outage !== undefined) return unstarted(failureOf(outage, this.#deps.clock.now()));
      }
      const refusal = needsAdmission(task, offer.record) ? await this.#admit(offer) : undefined;
      if (refusal !== undefined) return refusal;
      if (offer.refusal !== undefined) return unstarted(failureOf(offer.refusal, this.#deps.clock.now()));
      if (task.grant.emitted) await this.#resumeStream(offer);
      const message = task.message.parameters_blob === undefined ? task.message : await this.#loadInput();
      const fields = offer.record.label_fields;
      if (fields !== undefined)
        Object.assign(task.message, await addLabelsOfInput(this.#deps.tasks, task.grant, fields, message));
      const returned = await this.#invoke(offer, message.parameters ?? {});
      return await this.#returned(returned);
    } catch (thrown) {
      return this.#threw(thrown);
    }
  }

  #invoke(offer: Offer, input: unknown): Promise<unknown> {
    const { attempt } = this;
    const { middleware } = this.#deps;
    const invoke = () => this.#lifetime.untilSuspended(offer.invoke(input, attempt).then(attempt.concludeWork));
    if (middleware === undefined) return invoke();
    const { capability: name, id, tenant } = attempt;
    const kind = this.isWorkflow ? 'workflow' : 'task';
    const describe = (): HandlerCall => ({
      kind,
      name,
      id,
      attempt: attempt.attempt,
      tenant,
      input: structuredClone(input),
    });
    const handler = async (): Promise<unknown> => {
      const returned = await invoke();
      // Within the chain, so that a middleware sees a result that is refused, and cannot change one that is not.
      this.#output = encodeResult(returned, this.#resultName);
      if (this.#deps.values.isLarge(this.#output)) await this.#checkSize(this.#output);
      return returned;
    };
    return Promise.resolve(throughMiddleware(middleware, describe, handler, this.#lifetime));
  }

  get #resultName(): string {
    return `The result of task '${this.attempt.id}'`;
  }

  #checkSize(output: string): Promise<void> {
    const { values } = this.#deps;
    return values.throughOutages(() => values.checkSize(this.#resultName, output), this.attempt.signal);
  }

  /** Returns the result of announceStart(). */
  #begin(grant: Grant): Promise<void> | undefined {
    const { message, root } = this.#offered.task;
    const announced = announceStart(this.attempt.client.instance, grant, message, this.#deps.agentId, root);
    const { timeoutMs } = this.attempt;
    if (timeoutMs !== undefined) this.#lifetime.timeLimit.start(timeoutMs);
    this.#watchLocks();
    return announced;
  }

  /** A suspension ends reservations, which the code would still rely on. */
  mayCache(bytes: number): boolean {
    return this.#resources.budget?.hasReservations !== true && this.#deps.cache.admits(bytes);
  }

  /** See Host.cache. */
  async cache(end: Suspension, bytes: number): Promise<boolean> {
    const { attempt } = this;
    const { slot, task, offer } = this.#offered;
    const { suspendCached } = require('./cached-suspension.js') as typeof import('./cached-suspension.js');
    this.#isCached = true;
    this.#lifetime.timeLimit.stop();
    this.#unwatchLocks?.();
    const leave = (): (() => void) => {
      this.cachedSpans?.end();
      this.runner.onSuspended(end);
      const [toTasks, toSlots] = [this.runner.onCached(), slot.leave()];
      return () => {
        toTasks();
        toSlots();
      };
    };
    const settle = () => this.#settle(end, true);
    const grant = await suspendCached({ attempt, cache: this.#deps.cache, bytes, settle, leave });
    if (grant === undefined) return false;
    this.#isCached = false;
    this.#onResumed(grant);
    const refusal = needsAdmission({ ...task, grant }, offer!.record) ? await this.#admit(offer!, grant) : undefined;
    if (refusal !== undefined) this.#lifetime.stop(Suspended(attempt.id, 'its admission'), refusal);
    attempt.signal.throwIfAborted();
    return true;
  }

  get isCached(): boolean {
    return this.#isCached || this.#residence?.isWaiting === true;
  }

  /** See Host.reside. */
  reside(end: Suspension): Promise<void> {
    this.#residence ??= this.#createResidence();
    return this.#residence.wait(end);
  }

  recall(): void {
    this.#residence?.recall();
  }

  #createResidence(): Residence {
    // Loaded on first use, since most handlers never wait.
    const { Residence } = require('./residence.js') as typeof import('./residence.js');
    const { slot, task, offer } = this.#offered;
    return new Residence({
      attempt: this.attempt,
      lifetime: this.#lifetime,
      slot,
      residents: this.#deps.residents,
      limits: task.grant.limits ?? task.message.limits?.map(String),
      hasSingleAttempt: hasSingleAttempt(task, offer?.record),
      suspend: async (end) => {
        this.#lifetime.timeLimit.stop();
        this.#unwatchLocks?.();
        const answer = await this.#settle(end, true);
        this.cachedSpans?.end();
        this.runner.onSuspended(end);
        return answer;
      },
      admit: async () => {
        if (!isUnderBudget(task.message)) return;
        const { id, client, signal } = this.attempt;
        const admit = () => refusalOfResident(client.instance, task, { capabilities: [offer!.record] }, offer!.record);
        const refusal = await throughOutages(client.instance, signal, admit);
        if (refusal !== undefined) this.#lifetime.stop(Suspended(id, 'its admission'), refusal);
      },
      onResumed: ({ attempt, priority }) => {
        this.attempt.priority = PRIORITIES[priority];
        this.#onResumed({ ...task.grant, attempt, waitedMs: 0 });
      },
    });
  }

  /** The code that was in memory continues in a new attempt. */
  #onResumed(grant: Grant): void {
    this.attempt.onResumed(grant);
    this.cachedSpans?.next();
    void this.#begin(grant);
  }

  /** A manager would otherwise end the overdue attempt. */
  #announceGrace(ms: number, isExclusive: boolean): void {
    const { tasks, emitter } = this.#deps;
    inBackground(emitter, 'extend a timeout', tasks.extend(this.attempt.id, this.attempt.token, ms));
    if (isExclusive) this.#prolongGrace();
  }

  /** If the task was cancelled, it keeps what it holds, and its replacement waits, until the store learns that the handler has returned. */
  #endGrace(): void {
    const { tasks, emitter } = this.#deps;
    const { grant, message } = this.#offered.task;
    // The next turn of a chat does not call a tool that still runs, so it need not wait for one that hangs.
    const isWaitedFor = graceMsOf(grant, message) !== undefined && conversationOfTask(message) === undefined;
    if (this.#lifetime.lockHolder.hasStoredLocks || isWaitedFor) this.#prolongGrace();
    const report = async () => this.attempt.client.instance.closed || tasks.extend(grant.id, grant.token, 0);
    inBackground(emitter, 'end a grace period', this.#lifetime.returned.then(report));
  }

  #prolongGrace(): void {
    if (this.#isProlongingGrace) return;
    this.#isProlongingGrace = true;
    const hasLocks = this.#lifetime.lockHolder.hasStoredLocks || this.#offered.task.message.locks !== undefined;
    prolongGraceUntil(this.#lifetime.returned, this.attempt, hasLocks);
  }

  /** Ends the attempt if it loses a lock that the task acquired before it was dispatched. */
  #watchLocks(): void {
    const { within } = this.#lifetime.lockHolder;
    if (within.length === 0) return;
    const { client, message, token } = this.attempt;
    this.#unwatchLocks = client.instance.locks.watch(within, message.locks ?? [], token, (why, isForgotten) => {
      this.isForgotten = isForgotten;
      this.#lifetime.stop(why, isForgotten ? 'abandoned' : failureOf(why, this.#deps.clock.now()));
    });
  }

  #resolveOffer(): CheckedOffer {
    const { offer } = this.#offered;
    if (offer !== undefined) return offer;
    throw InvalidInput('The task', `agent '${this.attempt.agent}' does not offer '${this.attempt.capability}'`);
  }

  /** Resolves to the end of the attempt if its handler must not start. */
  async #admit({ record }: Offer, grant = this.#offered.task.grant): Promise<AttemptEnd | undefined> {
    const { client, signal } = this.attempt;
    const admit = () =>
      admitAttempt(client.instance, { ...this.#offered.task, grant }, { capabilities: [record] }, record);
    const admission = await throughOutages(client.instance, signal, admit);
    if ('end' in admission) {
      if (admission.end === 'cancelled') throw this.#lifetime.lose();
      return admission.end;
    }
    if (admission.maySuspend) this.attempt.guardWork();
    signal.throwIfAborted();
    return undefined;
  }

  async #resumeStream({ record }: Offer): Promise<void> {
    await this.attempt.openChunks().resume(record.tags.includes(WORKFLOW_TAG));
    this.attempt.signal.throwIfAborted();
  }

  async #loadInput(): Promise<TaskMessage> {
    const message = await withInputLoaded(this.#deps.values, this.attempt.id, this.attempt.message);
    this.attempt.signal.throwIfAborted();
    return message;
  }

  /** Checks the result, and waits until everything that belongs to it is stored. */
  async #returned(returned: unknown): Promise<AttemptEnd> {
    const resources = this.#resources;
    resources.files?.check();
    // The handler may not have awaited markUntrusted().
    if (resources.marking !== undefined) await resources.marking;
    const output = this.#output ?? encodeResult(returned, this.#resultName);
    if (this.#output === undefined && this.#deps.values.isLarge(output)) await this.#checkSize(output);
    if (resources.chunks !== undefined && !this.#lifetime.isAborted) await resources.chunks.completed();
    if (resources.steps !== undefined) await resources.steps.completed();
    if (resources.waits !== undefined) await this.#closeWaits();
    if (resources.operations !== undefined && !this.#lifetime.isAborted)
      for (const warning of resources.operations.warnings()) this.attempt.warn(warning);
    return { kind: 'returned', output, skipReason: this.attempt.skipReason };
  }

  async #threw(thrown: unknown): Promise<AttemptEnd> {
    const resources = this.#resources;
    resources.order.close();
    const withdrawn = resources.calls
      ?.onThrown(thrown)
      .catch((error) => reportFailure(this.#deps.emitter, 'withdraw a failure', error));
    // In a workflow, effects are steps, for which the engine waits.
    const recorded = this.isWorkflow ? undefined : resources.effects?.close();
    const isStoreFailure = this.isWorkflow ? isOutage(thrown) : isCausedByStore(thrown);
    const deferral = isStoreFailure ? this.#deps.backup?.deferral() : undefined;
    const error = deferral ?? resources.files?.explain(thrown) ?? thrown;
    if (resources.marking !== undefined) await Promise.allSettled([resources.marking]);
    const failure = resources.steps === undefined ? error : await resources.steps.threw(error);
    if (recorded !== undefined) await recorded;
    if (withdrawn !== undefined) await withdrawn;
    if (resources.calls !== undefined)
      await awaitSiblings(resources.calls.inProgress, this.#deps.clock, this.attempt.signal);
    const blamed = tasksBlamedBy(error);
    if (resources.waits !== undefined || blamed.length > 0) await this.#closeWaits(blamed);
    this.attempt.explain?.(failure);
    return failureOf(failure, this.#deps.clock.now());
  }

  async #closeWaits(blamed?: readonly string[]): Promise<void> {
    if (this.#lifetime.isAborted) return;
    await this.attempt.recordedWaits
      .close(blamed)
      .catch((error) => reportFailure(this.#deps.emitter, 'record a wait', error));
  }

  #close(end: Ending): void {
    this.#resources.waits?.stop();
    // Their promises would keep the code of a suspended run in memory.
    this.#resources.operations = undefined;
    this.#resources.unhandled?.close();
    this.#lifetime.close();
    this.#unwatchLocks?.();
    this.#deps.onEnded(this.attempt, this.#isCached ? 'abandoned' : end);
  }

  #cleanUp(): Executed['slotFree'] {
    const resources = this.#resources;
    const { emitter } = this.#deps;
    if (!this.#lifetime.isAborted) return resources.removeWorkspace(emitter);
    // A handler that was aborted may still settle its reservations, so they are released only after it has returned.
    return this.#lifetime
      .linger()
      .then(() => resources.budget?.releaseAll(!this.#lifetime.isSuspended))
      .then(() => resources.log?.end())
      .then(() => resources.removeWorkspace(emitter));
  }

  /** Stores the output that is still buffered, and then the end of the attempt. */
  async #settle(end: Ending, isCached = false): Promise<Executed['answer']> {
    const resources = this.#resources;
    if (resources.budget !== undefined && !this.#lifetime.isAborted && !isCached) await resources.budget.releaseAll();
    if (resources.warnings !== undefined && end !== 'abandoned') await resources.warnings;
    if (resources.log !== undefined) await (isCached ? resources.log.flush() : resources.log.end());
    try {
      if (end === 'abandoned') return end;
      if (end.kind === 'suspended' || end.kind === 'handed_back')
        await resources.calls?.failures.keep(() => this.#lifetime.isAbandoned);
      if (resources.chunks !== undefined)
        await resources.chunks.close(end.kind === 'suspended' && !resources.keepsChunks);
      const ended = new Ended(this, this.#lifetime, this.#deps, this.#offered.offer);
      return await settleAttempt(this.#deps, ended, end);
    } catch (error) {
      reportFailure(this.#deps.emitter, 'settle', error);
      return 'abandoned';
    } finally {
      if (end === 'abandoned' || end.kind === 'failed' || end.kind === 'timed_out') resources.steps?.afterFailure();
    }
  }
}

/** The attempt as settleAttempt() sees it. A class for the same reason as OfferedTask. */
class Ended implements EndedAttempt {
  readonly id: string;
  readonly capability: string;
  readonly attempt: number;
  readonly token: number;
  readonly holder: string;
  readonly agent: string;
  readonly message: TaskMessage;
  readonly root: string;
  readonly offered: EndedAttempt['offered'];
  readonly failedAttempts: number;
  readonly maxAttempts: number;
  readonly durationMs: number;
  readonly assigns: boolean;
  readonly isWorkflow: boolean;
  readonly hasCalledHandler: boolean;
  readonly traceparent: string;
  readonly #lifetime: Lifetime;
  readonly #context: Attempt;
  readonly #offer: Offer | undefined;

  constructor(executor: Executor, lifetime: Lifetime, deps: ExecutorDeps, offer: Offer | undefined) {
    const { attempt } = executor;
    this.id = attempt.id;
    this.capability = attempt.capability;
    this.attempt = attempt.attempt;
    this.token = attempt.token;
    this.holder = attempt.holder;
    this.agent = attempt.agent;
    this.message = attempt.message;
    this.root = attempt.root;
    this.offered = attempt.offered;
    this.failedAttempts = attempt.failedAttempts;
    this.maxAttempts = attempt.maxAttempts;
    this.durationMs = attempt.durationMs;
    this.assigns = deps.assigns();
    this.isWorkflow = executor.isWorkflow;
    this.hasCalledHandler = attempt.hasCalledHandler;
    this.traceparent = executor.attempt.traceparent;
    this.#lifetime = lifetime;
    this.#context = attempt;
    this.#offer = offer;
  }

  amend(end: AttemptEnd, verdict: Verdict): Promise<Verdict> {
    const { client, capability, agent, tenant, agentRelease: release } = this.#context;
    const call = AttemptCalls.causeOf(this.#context, end);
    const of = { capability, agent, tenant, release, limits: this.#offer?.breaker ?? {}, call };
    return excuse(client.instance, this, of, end, verdict);
  }

  shouldRetry(): boolean {
    return !this.#lifetime.isAbandoned;
  }
}
