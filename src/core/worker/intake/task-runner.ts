// The scheduler has given a slot to some work: a message, a task that is already claimed, or a request to pick one. The
// runner obtains a grant if the work has none, performs the attempt, and dispatches what the settlement has released.
//
// It acknowledges the message after the result is stored, so that RabbitMQ redelivers it after a crash. Only a long or
// waiting attempt is acknowledged earlier, and then depends on the agent's lease.

import { RETRY_DELAY_MS, reportAndWait, untilStored } from '../../../base/async/retry-call.js';
import { inBackground, repeat, reportFailure, type Service } from '../../../base/async/service.js';
import type { Delivery } from '../../../base/bus/port.js';
import { isStoreOutage } from '../../../base/errors/store-outage.js';
import { isTracing, SpanSeries } from '../../../base/telemetry/tracing.js';
import { sleep } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { isLeftToOtherRelease } from '../../policies/releases/other-release.js';
import { tenantLimitKey } from '../../ports/tenants/contract.js';
import { type Claimer, claimTask, readTask } from '../../queue/attempt/claim.js';
import type { ClaimedTask, TaskToClaim } from '../../queue/attempt/claimed.js';
import { graceMsOf } from '../../queue/attempt/grace.js';
import { dispatchReleased, hasReleased } from '../../queue/attempt/settle.js';
import { pickTask } from '../../queue/routing/pick.js';
import type { PickKind } from '../../queue/routing/pick-lists.js';
import { LeaseLost } from '../../queue/task/errors.js';
import { WORKFLOW_TAG } from '../../queue/task/rules/of-workflow.js';
import { processSpan } from '../../spans.js';
import type { TaskMessage } from '../../tasks/contract.js';
import { type Executed, Executor, type ExecutorDeps } from '../attempt/executor.js';
import { type CheckedOffer, OfferedTask } from '../attempt/offered-task.js';
import type { Offer } from '../capability.js';
import type { ClaimVerifier } from './claim-verifier.js';
import { decline } from './decline.js';
import { type LocalTasks, LocalWork } from './local-tasks.js';
import { type LostClaims, lostClaims } from './lost-claims.js';
import type { OpenCapabilities } from './open-capabilities.js';
import type { ReleaseWatch } from './release-watch.js';
import type { Scheduler } from './scheduler.js';
import type { Slot } from './slots.js';

const ACK_AFTER_MS = 600_000;
const ENDED_POLL_MS = 50;

export interface TaskRunnerDeps {
  readonly instance: CoreInstance;
  readonly tasks: LocalTasks;
  readonly scheduler: Scheduler;
  readonly verifier: ClaimVerifier;
  readonly openCapabilities: OpenCapabilities;
  readonly offers: ReadonlyMap<string, Offer>;
  readonly releaseWatch: ReleaseWatch | undefined;
  /** Shown in traces. */
  readonly agentName: string;
  /** The agent's name in traces. */
  readonly service: string;
  readonly attempt: ExecutorDeps;
  readonly ackAfterMs: number | undefined;
  /** Called when an attempt has failed or was deferred, with the time until its retry is due. */
  readonly onRetry: (inMs: number) => void;
}

export class TaskRunner {
  readonly lostClaims: LostClaims;
  readonly #deps: TaskRunnerDeps;
  readonly #ackAfterMs: number;
  readonly #services: readonly Service[];
  /** The capabilities, and the limit keys of the tenants, whose latest grant had limits that its message did not name. */
  readonly #limited = new Set<string>();
  #isStopped = false;
  /** How many duplicate messages wait for their next claim. */
  #duplicates = 0;
  /** Set while the lease is lost: Redis would take claimed tasks back immediately. */
  #leaseRestored: Promise<void> | undefined;

  constructor(deps: TaskRunnerDeps) {
    const { instance, tasks, verifier } = deps;
    const { ports, emitter } = instance;
    this.#deps = deps;
    this.#ackAfterMs = deps.ackAfterMs ?? ACK_AFTER_MS;
    const everyMs = Math.min(30_000, this.#ackAfterMs / 2);
    this.lostClaims = lostClaims(instance, {
      isOurs: (id) => tasks.has(id),
      // A handler that waits then stores its suspension again. Any other attempt ignores the call.
      onListed: (id) => tasks.running(id)?.attempt?.recall(),
      onHandedBack: (id) => verifier.doubt(id),
    });
    this.#services = [
      this.lostClaims,
      repeat('acks', async () => this.#settleOld(), { clock: ports.clock, emitter, everyMs, startsWithWait: true }),
    ];
  }

  start(): void {
    for (const service of this.#services) void service.start();
  }

  /** Resolves when the slot can be freed. Never rejects. */
  async run(given: LocalWork, slot: Slot): Promise<void> {
    const { instance, tasks, openCapabilities, releaseWatch, onRetry } = this.#deps;
    const work = given.pick === undefined ? given : await this.#pick(given, given.pick.kind);
    if (work === undefined) return;
    try {
      if (work.task === undefined) {
        if (!(await this.#claim(work, 'claiming'))) return;
      } else if (work === given && !(await this.#verifyPrefetched(work))) return;
      const forgotten = tasks.forgotten(work.task!.grant);
      if (forgotten !== undefined) await this.#end(forgotten);
      // A cancellation or the loss of the lease can overtake the response that grants the task.
      if (this.#isDoubted(work) && !(await this.#verify(work, instance.ports.clock.monotonic()))) return;
      if (releaseWatch !== undefined && (await this.#leavesToOtherRelease(work.task!))) return this.#decline(work);
      const offer = await openCapabilities.offer(work);
      if (openCapabilities.leavesToOthers(work)) return this.#decline(work);
      // A cancellation may have arrived since the check began. Nothing may be awaited between here and the attempt.
      while (this.#isDoubted(work))
        if (!(await this.#verify(work, instance.ports.clock.monotonic()))) return openCapabilities.withdraw(work);
      const { answer, slotFree } = await this.#perform(work, slot, offer);
      if (answer !== 'abandoned' && answer.retryInMs !== undefined) onRetry(answer.retryInMs);
      if (answer !== 'abandoned' && hasReleased(answer)) await dispatchReleased(instance, answer);
      if (slotFree !== undefined) await slotFree;
    } catch (error) {
      await this.#returnFailed(work.delivery, error);
    } finally {
      tasks.remove(work);
    }
  }

  /** Gives a claimed task back before it has started, which does not count as an attempt. */
  #decline({ task, delivery }: LocalWork): void {
    const { instance } = this.#deps;
    inBackground(instance.emitter, 'decline', decline(instance, task!.grant, delivery));
  }

  /** If a store is unavailable, the task is declined too, so that it cannot die of an input that was not checked. */
  async #leavesToOtherRelease(task: ClaimedTask): Promise<boolean> {
    const { instance, offers } = this.#deps;
    const { accepts, record } = offers.get(task.message.capability) ?? {};
    if (accepts === undefined) return false;
    try {
      return await isLeftToOtherRelease(instance, task, { accepts, isWorkflow: record!.tags.includes(WORKFLOW_TAG) });
    } catch (error) {
      // The attempt reports any other error, such as an input that is missing.
      if (!isStoreOutage(error)) return false;
      await reportAndWait(instance.ports.clock, instance.emitter, 'check an input', error);
      return true;
    }
  }

  /** Abandons an attempt and waits for its handler, which would otherwise write into the workspace of the next one. */
  async #end(work: LocalWork): Promise<void> {
    if (work.state === 'running') work.attempt!.abandon(LeaseLost(work.attempt!.id));
    while (work.state !== undefined) await sleep(this.#deps.instance.ports.clock, ENDED_POLL_MS);
  }

  /** Claims a task before it has a slot, and passes it to the scheduler. Never rejects. */
  async prefetch(work: LocalWork): Promise<void> {
    const { tasks, scheduler } = this.#deps;
    try {
      if (await this.#claim(work, 'prefetching')) return scheduler.add(work);
    } catch (error) {
      await this.#returnFailed(work.delivery, error);
    }
    tasks.remove(work);
  }

  /**
   * After an error of Muster, not of the handler: the message returns to its queue, as often as the delivery limit
   * allows.
   */
  async #returnFailed(delivery: Delivery | undefined, error: unknown): Promise<void> {
    const { emitter, ports } = this.#deps.instance;
    await reportAndWait(ports.clock, emitter, 'attempt', error);
    delivery?.requeue('failed');
  }

  /** If the response is lost, lost-claims.ts hands the task back. Never rejects. */
  async #pick(placeholder: LocalWork, kind: PickKind): Promise<LocalWork | undefined> {
    const { instance, tasks, scheduler, attempt } = this.#deps;
    const { priority } = placeholder;
    const { agentId: agent } = attempt;
    const mayClaim = this.mayClaim();
    const isReplaced = mayClaim !== undefined && !(await mayClaim);
    const task = isReplaced
      ? undefined
      : await pickTask(instance, {
          holder: instance.id,
          kind,
          priority,
          agent,
          capabilities: scheduler.open,
          failing: kind === 'started' ? instance.breakers.latest.of(agent) : [],
        }).catch((error) => void reportFailure(instance.emitter, 'claim', error));
    placeholder.foundNoTask = task === undefined;
    if (task === undefined) return undefined;
    const work = LocalWork.ofTask(task, priority);
    tasks.set(work, 'granted');
    return work;
  }

  /** false: there is nothing to run, and the message is taken care of. */
  async #claim(work: LocalWork, state: 'claiming' | 'prefetching'): Promise<boolean> {
    const { instance, tasks, scheduler } = this.#deps;
    const delivery = work.delivery!;
    const claimer = new WorkClaimer(this, this.#deps, work);
    tasks.set(work, state);
    const task = await readTask(instance, delivery, claimer);
    if (task === undefined) return false;
    const isPrefetch = state === 'prefetching';
    // The work then waits for a slot unclaimed, and run() claims it.
    if (isPrefetch && this.#needsSlotToClaim(task)) return true;
    tasks.identify(work, task.id);
    work.task = await claimTask(instance, task, delivery, claimer);
    if (work.task === undefined) return false;
    const { grant } = work.task;
    tasks.identify(work, grant.id);
    this.#rememberLimits(task.message, grant.limits);
    // The task would hold a slot of each of its limits while it waits here.
    if (isPrefetch && grant.limits !== undefined) {
      this.#decline(work);
      return false;
    }
    scheduler.prefetch.waited(grant.waitedMs, 'queue');
    return true;
  }

  /** Whether a claim has effects that must not happen before the task can start. */
  #needsSlotToClaim({ expiresAt, message }: TaskToClaim): boolean {
    const { capability, unique, limits, locks, tenant, retry } = message;
    // A claimed task no longer expires, however long it waits for a slot.
    const offered = this.#deps.offers.get(capability)?.record;
    if ((expiresAt ?? message.expiration_ms ?? offered?.expiration_ms) !== undefined) return true;
    // After a crash, the task would fail as interrupted, although its handler has not started.
    if ((retry?.max_attempts ?? offered?.retry?.max_attempts) === 1) return true;
    // The claim would release the unique key.
    if (unique?.for === 'until_started') return true;
    // The claim would take locks, or the slots and tokens of limits.
    if (locks !== undefined || limits !== undefined || this.#limited.has(capability)) return true;
    return tenant !== undefined && this.#limited.has(tenantLimitKey(tenant));
  }

  /** Only a grant shows the limits of a capability or a tenant. Their next task probably has the same. */
  #rememberLimits({ capability, tenant }: TaskMessage, granted: readonly string[] = []): void {
    const tenantLimit = tenant && tenantLimitKey(tenant);
    if (granted.some((use) => use !== tenantLimit)) this.#limited.add(capability);
    else this.#limited.delete(capability);
    if (!tenantLimit) return;
    if (granted.includes(tenantLimit)) this.#limited.add(tenantLimit);
    else this.#limited.delete(tenantLimit);
  }

  #isDoubted({ state, task }: LocalWork): boolean {
    return (
      state !== 'verifying' && (this.#leaseRestored !== undefined || this.#deps.verifier.isDoubted(task!.grant.id))
    );
  }

  #verifyPrefetched(work: LocalWork): Promise<boolean> {
    const { instance, scheduler } = this.#deps;
    scheduler.prefetch.waited(instance.ports.clock.monotonic() - work.queuedAt, 'here');
    return this.#verify(work, work.queuedAt);
  }

  /** Whether a claimed task may still start. If not, it is given back. `receivedAt` is on the monotonic clock. */
  async #verify(work: LocalWork, receivedAt: number): Promise<boolean> {
    const { instance, tasks, verifier } = this.#deps;
    const { grant, message } = work.task!;
    tasks.set(work, 'verifying');
    const mayClaim = this.mayClaim();
    const limits = grant.limits ?? message.limits;
    const isReplaced = mayClaim !== undefined && !(await mayClaim);
    if (isReplaced || (limits !== undefined && (await verifier.isPaused(limits, receivedAt)))) {
      this.#decline(work);
      return false;
    }
    if (await verifier.mayStart(grant, receivedAt)) return true;
    // It may have been cancelled, and its handler will never report an end.
    if (graceMsOf(grant, message) !== undefined)
      inBackground(instance.emitter, 'end a grace period', instance.ports.tasks.extend(grant.id, grant.token, 0));
    // The next receiver of the message asks the store what to do with it.
    work.delivery?.requeue();
    return false;
  }

  /**
   * undefined: yes. While the lease is lost, resolves once it is restored; to false if another process has replaced
   * this agent.
   */
  mayClaim(): Promise<boolean> | undefined {
    return this.#leaseRestored?.then(() => !this.#deps.scheduler.isStopped);
  }

  /** The task of a message already runs: in another process, or here from an earlier message. */
  handleDuplicate(work: LocalWork, task: TaskToClaim, holder: string): void {
    const { instance, tasks, scheduler } = this.#deps;
    const { clock } = instance.ports;
    const { capability } = task.message;
    const delivery = work.delivery!;
    const running = holder === instance.id ? tasks.running(task.id) : undefined;
    if (running !== undefined) {
      // After a lost channel RabbitMQ delivers the message again, and the new delivery replaces the lost one.
      if (running.delivery?.lost === true) running.delivery = delivery;
      else delivery.ack();
      return;
    }
    const duplicate = LocalWork.ofMessage(delivery, work.priority, work.capability);
    duplicate.duplicateSince = work.duplicateSince ?? clock.monotonic();
    // RabbitMQ closes the channel if a message stays unacknowledged for too long, and too many duplicates would use up
    // the consumer's prefetch. If the other agent dies after the acknowledgement, a manager dispatches the task again.
    const hasWaitedTooLong = clock.monotonic() - duplicate.duplicateSince > this.#ackAfterMs;
    if (hasWaitedTooLong || this.#duplicates >= scheduler.pushSurplus) {
      instance.emitter.emit('task.duplicate', { task: task.id, capability, state: 'running' });
      delivery.ack();
      return;
    }
    this.#duplicates += 1;
    clock.after(RETRY_DELAY_MS, () => {
      this.#duplicates -= 1;
      if (delivery.lost) return;
      // Returned to its queue it would be first, and the agent's breaker would pick it as the probe each time.
      if (!scheduler.isStopped && !scheduler.accepts(capability)) this.handleDuplicate(duplicate, task, holder);
      else scheduler.add(duplicate);
    });
  }

  async #perform(work: LocalWork, slot: Slot, offer: CheckedOffer | undefined): Promise<Executed> {
    const { tasks, openCapabilities, attempt: attemptDeps } = this.#deps;
    const task = work.task!;
    openCapabilities.leave(work);
    // The message of a waiting handler must not count towards the prefetch: the awaited tasks may be behind it in the
    // queue.
    const offered = new OfferedTask(task, offer, slot, () => work.acknowledge());
    const executor: Executor = new Executor(attemptDeps, offered, {
      onSuspended(end) {
        openCapabilities.ended(attempt, end);
        work.acknowledge();
      },
      onCached() {
        tasks.remove(work);
        return () => tasks.set(work, 'running');
      },
    });
    const { attempt } = executor;
    attemptDeps.cache.drop(attempt.id);
    work.attempt = attempt;
    tasks.set(work, 'running');
    try {
      const ended = await (isTracing() ? this.#callInSpan(executor, task) : executor.call());
      const isLostByRedis = ended.answer === 'abandoned' ? work.isLost : ended.answer.outcome === 'unknown';
      // Without a message to requeue, nothing else would restore a task that Redis may have lost.
      const mayBeOnlyCopy = executor.isForgotten && work.delivery === undefined;
      if (isLostByRedis || mayBeOnlyCopy) {
        const isStored = await this.#storeAgain(task, attempt.durationMs);
        executor.isForgotten = !isStored;
      }
      return ended;
    } finally {
      tasks.set(work, 'finished');
      // Only after the result is stored. After a crash in between, the message is redelivered and the claim finds the
      // task finished.
      if (executor.isForgotten) work.delivery?.requeue();
      else work.acknowledge();
    }
  }

  #callInSpan(executor: Executor, { message, traceparent }: ClaimedTask): Promise<Executed> {
    const { instance, agentName: name, service } = this.#deps;
    const { attempt } = executor;
    const traced = {
      id: attempt.id,
      capability: attempt.capability,
      priority: attempt.priority,
      attempt: attempt.attempt,
      traceparent,
      extras: message.trace_extras,
      workflowType: message.workflow_type,
      labels: message.labels,
    };
    const enter = (own: string | undefined): void => {
      attempt.traceparent = own ?? traceparent;
    };
    const call = (own: string | undefined): Promise<Executed> => {
      enter(own);
      return executor.call();
    };
    const series = new SpanSeries();
    executor.cachedSpans = {
      end: () => series.end(),
      next: () => series.next({ 'muster.task.attempt': attempt.attempt }, enter),
    };
    return processSpan(instance.config.MUSTER_PREFIX, traced, { id: attempt.agent, name, service }, call, {
      series,
      isWorkflow: executor.isWorkflow,
    });
  }

  /**
   * Redis has lost the task with its latest changes. This process may have the only copy: the submitter may have
   * exited, and an assigned task has no message in a queue. false: the agent stopped before the task was stored.
   */
  async #storeAgain({ grant: { id }, message, ...origin }: ClaimedTask, durationMs: number): Promise<boolean> {
    const { taskCommands, emitter, ports } = this.#deps.instance;
    const options = { what: 'store again', clock: ports.clock, emitter, isOver: () => this.#isStopped };
    try {
      const { tasksMs } = await untilStored(options, () => ports.retention.policy());
      // It was cancelled or replaced so long ago that Redis has deleted it.
      if (durationMs >= tasksMs) return true;
      await untilStored(options, () =>
        taskCommands.submissions.storeAgain({ id, body: JSON.stringify(message), ...origin }),
      );
      return true;
    } catch (error) {
      reportFailure(emitter, 'store again', error);
      return false;
    }
  }

  /**
   * RabbitMQ closes a channel on which a message stays unacknowledged for 30 minutes, and counts that towards the
   * delivery limit of every message on it.
   */
  #settleOld(): void {
    this.#deps.scheduler.limitWait(this.#ackAfterMs);
    for (const work of this.#deps.tasks.allRunning())
      if (work.attempt!.durationMs > this.#ackAfterMs) work.acknowledge();
  }

  /** Ends the attempt of a task that was cancelled, or that another agent may have. */
  abandon(id: string, why: Error): void {
    const { tasks, verifier } = this.#deps;
    const running = tasks.running(id);
    if (running === undefined) {
      verifier.doubt(id);
      tasks.unverify(id);
    } else running.attempt!.abandon(why);
  }

  /** Ends the attempts that Redis does not know. If it has lost their tasks too, they are stored again. */
  async abandonUnheld(): Promise<void> {
    const { instance, tasks, verifier } = this.#deps;
    const store = instance.ports.tasks;
    verifier.doubtAll();
    this.#deps.attempt.cache.dropAll();
    for (const work of [...tasks.allRunning()]) {
      const { id, token } = work.attempt!;
      if ((await store.token(id, instance.id)) === token) continue;
      work.isLost = (await store.missing([id])).length > 0;
      work.attempt!.abandon(LeaseLost(id));
    }
  }

  #abandonAll(): void {
    this.#deps.verifier.doubtAll();
    this.#deps.attempt.cache.dropAll();
    for (const { attempt } of this.#deps.tasks.allRunning()) attempt!.abandon(LeaseLost(attempt!.id));
  }

  /** Abandons all attempts, and claims nothing until the returned function is called. */
  leaseLost(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#leaseRestored = promise;
    this.#abandonAll();
    return () => {
      this.#leaseRestored = undefined;
      resolve();
    };
  }

  /** Gives all running tasks back because the agent stops. No attempt counts as failed. */
  handBackAll(why: Error): void {
    for (const { attempt } of this.#deps.tasks.allRunning()) attempt!.handBack(why);
  }

  /** Called after draining. Results that could not be stored by now are given up, or the process might never exit. */
  stop(): void {
    this.#isStopped = true;
    for (const service of this.#services) void service.stop();
    this.#abandonAll();
  }
}

/** The agent's side of claimTask(), for one message. */
class WorkClaimer implements Claimer {
  readonly #runner: TaskRunner;
  readonly #deps: TaskRunnerDeps;
  readonly #work: LocalWork;

  constructor(runner: TaskRunner, deps: TaskRunnerDeps, work: LocalWork) {
    this.#runner = runner;
    this.#deps = deps;
    this.#work = work;
  }

  get holder(): string {
    return this.#deps.instance.id;
  }

  /** A message with a slot keeps it until Redis responds. A stopping agent does not wait for prefetches. */
  get isOver(): boolean {
    return this.#work.state === 'prefetching' && this.#deps.scheduler.isStopped;
  }

  ready(): Promise<boolean> | undefined {
    return this.#runner.mayClaim();
  }

  knows(id: string): boolean {
    return this.#deps.tasks.has(id, this.#work);
  }

  /** An agent that has yet to learn that it is draining would fetch the message again immediately. */
  async onDraining(): Promise<void> {
    const { scheduler, instance } = this.#deps;
    if (!scheduler.isStopped) await sleep(instance.ports.clock, RETRY_DELAY_MS);
  }

  async onUnfit(): Promise<void> {
    const { releaseWatch, instance } = this.#deps;
    await releaseWatch?.check().catch((error) => reportFailure(instance.emitter, 'release', error));
  }

  onHeld(task: TaskToClaim, holder: string): void {
    this.#runner.handleDuplicate(this.#work, task, holder);
  }
}
