// Claims and settles tasks on behalf of HTTP agents. This process keeps no agent state, so an agent can call any API
// process. An agent gets an instance id when it registers. Its tasks belong to that instance, and its requests renew
// the instance's lease.

import type { z } from 'zod';
import type { Instance } from '../../app/instance.js';
import type { HttpTask } from '../../app/manager/on-behalf/claimed-task.js';
import { inBackground } from '../../base/async/service.js';
import { InvalidInput } from '../../base/errors/errors.js';
import type { BreakerCall, RetryAdvice } from '../../base/errors/retry-advice.js';
import { agentOf, isHttpInstanceOf, OVER_HTTP } from '../../base/instances.js';
import { agentName } from '../../base/names.js';
import { validate } from '../../base/validation/validate.js';
import type { Artifact, ArtifactOptions } from '../../core/data/artifacts/contract.js';
import { writeArtifact } from '../../core/data/artifacts/write.js';
import type { BlobContent } from '../../core/data/blobs/contract.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { spenderOf } from '../../core/policies/costs/rules.js';
import { addLabels } from '../../core/policies/labels/add.js';
import type { Held } from '../../core/policies/locks/store.js';
import { askGuard, interruptUntrusted } from '../../core/policies/untrusted/gate.js';
import type { HandoffTerms } from '../../core/ports/handoffs/contract.js';
import { GRACE_MS } from '../../core/queue/attempt/grace.js';
import type { AttemptEnd } from '../../core/queue/attempt/rules/verdict.js';
import { failedWith, reportedFailure } from '../../core/queue/attempt/settle.js';
import type { RunningAttempt } from '../../core/queue/attempt/store.js';
import { storeWarning } from '../../core/queue/attempt/warnings.js';
import { whileJoining } from '../../core/queue/deliver/agent-queues.js';
import { GuardAsks, LeaseLost, Suspended } from '../../core/queue/task/errors.js';
import { acquiredBy, readBy, type Untrusted } from '../../core/queue/task/untrusted/contract.js';
import { storedCard } from '../../core/registry/card.js';
import { type AgentRecord, agentCard, isReplica } from '../../core/registry/contract.js';
import { AgentNotFound, AgentReplaced } from '../../core/registry/errors.js';
import { requireEnforceable } from '../../core/registry/input-schemas.js';
import { findAgent } from '../../core/registry/manage.js';
import { hasEndedWith, reportsOf } from '../../core/tasks/bus-only/reports.js';
import type { FinalState, Task } from '../../core/tasks/contract.js';
import { settleFor, settleForDeps } from '../../core/tasks/on-behalf/settle.js';
import { removeFromRegistry } from '../../core/tasks/recovery/remove-agent.js';
import { dependenciesOf } from '../../core/worker/attempt/dependencies.js';
import { acquireMark } from '../../core/worker/attempt/untrusted.js';
import { bindReturns, declareAgentQueues } from '../../core/worker/intake/agent-queues.js';
import { storeWait } from '../../core/worker/outages/waits.js';
import type { OutcomeOptions, RecentOutcome } from '../../core/worker/outcomes/contract.js';
import { readOutcomes } from '../../core/worker/outcomes/read.js';
import { type HandoffAsked, Handoffs } from '../../modules/collaboration/handoffs/client.js';
import { type AttemptTask, AttemptTasks } from './attempt-tasks.js';
import {
  type HttpAttempt,
  HttpBudgets,
  type HttpReservation,
  type HttpUsage,
  type Remaining,
  type SuspensionTerms,
} from './budget.js';
import { type ClaimRequest, HttpClaims } from './claims.js';
import { HeldDeliveries } from './held-deliveries.js';
import { type HttpLockOptions, HttpLocks, type LockingAttempt, type ReleaseOptions } from './locks.js';
import { type HeartbeatWait, type TaskNews, taskNews } from './lost-tasks.js';
import { type HttpOutput, writeOutput } from './output.js';
import { QueuePolls } from './queue-polls.js';
import { Replicas } from './replicas.js';
import type { RelayedRequest } from './request-relay.js';
import { HttpRequests, type RequestClaim } from './requests.js';
import { HttpSubscriptions } from './subscriptions.js';

/** The length of an agent's lease, in heartbeat intervals. */
const LEASE_BEATS = 3;
/** 7 days, as for constraints.timeout. */
const MAX_EXTENSION_MS = 7 * 86_400_000;

/** Identifies an attempt in the requests of an agent. */
export interface AttemptRef {
  readonly agent: string;
  /**
   * The instance id from its registration. If given, the request fails once another process has registered as this
   * agent.
   */
  readonly instance?: string | undefined;
  readonly task: string;
  readonly token: number;
  /** The agent keeps the handler in memory while its task is suspended. */
  readonly resident?: boolean | undefined;
}

export class HttpAgents {
  readonly subscriptions: HttpSubscriptions;
  readonly held: HeldDeliveries;
  readonly #requests: HttpRequests;
  readonly #instance: Instance;
  readonly #claims: HttpClaims;
  readonly #locks: HttpLocks;
  readonly #attemptTasks: AttemptTasks;
  readonly #budgets: HttpBudgets;
  readonly #replicas: Replicas;

  constructor(instance: Instance) {
    this.#instance = instance;
    const polls = new QueuePolls(instance);
    this.held = new HeldDeliveries(instance);
    this.subscriptions = new HttpSubscriptions(instance, polls, this.held);
    this.#requests = new HttpRequests(instance, polls, this.held);
    this.#attemptTasks = new AttemptTasks(instance.ports);
    this.#budgets = new HttpBudgets(instance);
    this.#claims = new HttpClaims(instance, this.#leaseMs);
    this.#replicas = new Replicas(instance.ports.agents, this.#leaseMs);
    this.#locks = new HttpLocks(instance, this.#leaseMs);
  }

  get #leaseMs(): number {
    return this.#instance.config.MUSTER_HEARTBEAT_MS * LEASE_BEATS;
  }

  /**
   * Registers an agent. Any process already registered as this agent is replaced, and its tasks are reassigned
   * immediately. If `instance` is the id from an earlier registration, only the card is updated, and the agent keeps
   * its tasks. With `shortLeaseMs`, the process runs beside others that have one; see Replicas and ShortLeases.
   * Rejects with INVALID_INPUT or AGENT_REPLACED.
   */
  async register(card: z.input<typeof agentCard>, instance?: string, shortLeaseMs?: number): Promise<AgentRecord> {
    const { ports, emitter } = this.#instance;
    // Validated before queues are declared.
    const given = storedCard(validate(agentCard, card, 'The agent card'));
    requireEnforceable(given);
    const checked = { ...given, lease_ms: shortLeaseMs, stuck_slots: undefined };
    const { agent_id: id } = checked;
    const capabilities = checked.capabilities.map(({ name }) => name);
    const join = async (): Promise<AgentRecord> => {
      await declareAgentQueues(this.#instance, id, capabilities, 'once');
      const found = isHttpInstanceOf(instance, id) ? await ports.agents.find(id, instance) : undefined;
      const before = found?.instance === instance ? found : undefined;
      if (before !== undefined) {
        await this.#requests.declare(checked, before.instance);
        const updated = { ...checked, agent_id: before.agent_id, stuck_slots: before.stuck_slots };
        if (shortLeaseMs === undefined && !isReplica(before))
          return ports.agents.join(updated, before.instance, 'http', this.#leaseMs);
        updated.lease_ms ??= before.lease_ms;
        const kept = await ports.agents.joinIfFree(updated, before.instance, this.#leaseMs, 'running');
        if (kept !== undefined) return kept;
      }
      const own = `${OVER_HTTP}${id}-${ports.names.name(6)}`;
      await this.#requests.declare(checked, own);
      if (shortLeaseMs === undefined) return ports.agents.join(checked, own, 'http', this.#leaseMs);
      return this.#replicas.join(checked, own, instance !== undefined);
    };
    const agent = await whileJoining(ports, id, capabilities, join);
    if (isReplica(agent)) await declareAgentQueues(this.#instance, agent.agent_id, [], 'once');
    bindReturns(this.#instance, agent.agent_id, 'once');
    if (agent.instance !== instance)
      emitter.emit('agent.joined', { agent: agent.agent_id, instance: agent.instance, capabilities });
    return agent;
  }

  /** Registers an agent that receives tasks and sends reports through RabbitMQ. Rejects with INVALID_INPUT. */
  async registerOnBus(card: z.input<typeof agentCard>): Promise<AgentRecord> {
    const reports = await reportsOf(this.#instance);
    await reports.handle({ type: 'agent.register', agent: validate(agentCard, card, 'The agent card') });
    return findAgent(this.#instance.ports.agents, card.agent_id);
  }

  /**
   * Records a heartbeat, and returns the process's record. The agent should register again after AGENT_NOT_FOUND, and
   * stop after AGENT_REPLACED. `stuck`: the slots whose handlers have outlived their attempts.
   */
  async beat(id: string, own?: string, stuck?: number): Promise<{ agent: AgentRecord; hasMoved: boolean }> {
    const before = await this.#renewLease(id, own);
    const agent = before.kind === 'http' ? await this.#replicas.update(before, stuck) : before;
    return { agent, hasMoved: agent.agent_id !== before.agent_id };
  }

  /** The tasks in `holding` that the process no longer holds. With `wait`, see taskNews(). */
  async news(record: AgentRecord, holding: readonly string[], wait?: HeartbeatWait): Promise<TaskNews> {
    const { instance, kind, lease_ms = Number.POSITIVE_INFINITY } = record;
    if (kind === 'bus') return { lost: [], recalled: [] };
    // The agent sends its next heartbeat only after this one has returned.
    const waitMs = Math.min(wait?.waitMs ?? 0, this.#instance.config.MUSTER_HEARTBEAT_MS / 2, lease_ms / LEASE_BEATS);
    // The next heartbeat of a replica takes over the agent's id.
    const first = isReplica(record) ? agentOf(instance) : undefined;
    const news = await taskNews(this.#instance, instance, holding, { ...wait, waitMs }, first);
    for (const task of news.lost) this.#freeLocks(instance, task, { graceMs: GRACE_MS });
    return news;
  }

  /** Removes one process of an agent. Rejects with AGENT_NOT_FOUND or AGENT_REPLACED. */
  async leave(id: string, own: string): Promise<void> {
    const record = await this.#find(id, own);
    await removeFromRegistry(this.#instance, record.agent_id, own);
  }

  #freeLocks(holder: string, task: string, options?: ReleaseOptions): void {
    // Best effort, since every lock of an HTTP agent expires anyway.
    inBackground(this.#instance.emitter, 'free the locks of a task', this.#locks.releaseAll(holder, task, options));
  }

  /** Claims tasks for the agent, see HttpClaims. */
  async claim(
    id: string,
    request: ClaimRequest,
    signal: AbortSignal,
  ): Promise<{ readonly holder: string; readonly tasks: readonly HttpTask[] }> {
    const record = await this.#renewLease(id, request.instance);
    return { holder: record.instance, tasks: await this.#claims.claim(record, request, signal) };
  }

  /** Claims requests for the agent, see HttpRequests. */
  async claimRequests(id: string, own: string | undefined, claim: RequestClaim): Promise<RelayedRequest[]> {
    return this.#requests.claim(await this.#renewLease(id, own), claim);
  }

  /** Requeues claimed tasks that did not reach their agent. The attempts do not count. Never rejects. */
  giveBack(holder: string, claimed: readonly HttpTask[]): Promise<void> {
    return this.#claims.giveBack(holder, claimed);
  }

  /** Rejects with LEASE_LOST. */
  async progress(attempt: AttemptRef, fraction: number, note: string | undefined): Promise<void> {
    const { task, token, holder } = await this.#held(attempt);
    const { ports, emitter } = this.#instance;
    if (!(await ports.tasks.progress(task.id, token, fraction, note))) throw LeaseLost(task.id);
    await ports.agents.beat(holder, this.#leaseMs);
    emitter.emit('task.progressed', { task: task.id, capability: task.capability, fraction, note });
  }

  /** Rejects with INVALID_INPUT or LEASE_LOST. */
  async addLabels(attempt: AttemptRef, labels: unknown): Promise<void> {
    const { task, token } = await this.#held(attempt);
    await addLabels(this.#instance.ports.tasks, { id: task.id, token }, labels);
  }

  /** Rejects with LEASE_LOST. */
  async warn(attempt: AttemptRef, warning: string): Promise<void> {
    const { task, token } = await this.#held(attempt);
    if (!(await storeWarning(this.#instance.ports.tasks, task.id, token, warning))) throw LeaseLost(task.id);
  }

  /** Without `error`, the wait has ended. Rejects with LEASE_LOST. */
  async outage(attempt: AttemptRef, error: string | undefined, waitedMs: number): Promise<void> {
    const { task, holder } = await this.#held(attempt);
    const { outageWaits } = this.#instance.ports;
    if (error === undefined) await outageWaits.delete(task.id);
    else await storeWait(outageWaits, { task: task.id, holder, error, waitedMs });
  }

  /** Stores chunks and log lines. Safe to repeat. Rejects with LEASE_LOST or OUTPUT_TOO_LARGE. */
  async output(attempt: AttemptRef, output: HttpOutput): Promise<void> {
    const held = await this.#held(attempt);
    await writeOutput(this.#instance, held, attempt.agent, output);
    await this.#instance.ports.agents.beat(held.holder, this.#leaseMs);
  }

  /** Moves the time limit of the attempt to `ms` from now. Rejects with LEASE_LOST. */
  async extend(attempt: AttemptRef, ms: number): Promise<void> {
    if (!(ms > 0 && ms <= MAX_EXTENSION_MS))
      throw InvalidInput('The extension', `${ms} ms is not between 0 and 7 days`);
    const { ports } = this.#instance;
    const { task, token, holder } = await this.#held(attempt).catch(async (error) => {
      // The handler of a cancelled task is still running, and keeps its locks.
      const ended = await ports.tasks.find(attempt.task);
      if (ended?.finished_at !== undefined && isOwn(ended.agent, attempt))
        await ports.tasks.extend(ended.id, attempt.token, Math.min(ms, GRACE_MS));
      throw error;
    });
    if (!(await ports.tasks.extend(task.id, token, ms))) throw LeaseLost(task.id);
    await ports.agents.beat(holder, this.#leaseMs);
  }

  /**
   * Lends the attempt's limit slots during a wait for the `awaited` tasks, or takes them back. Resolves to false if a
   * limit is still full. Safe to repeat. Rejects with LEASE_LOST.
   */
  async changeLoan(attempt: AttemptRef, lends: boolean, awaited: readonly string[]): Promise<boolean> {
    const { task, token, holder } = await this.#held(attempt);
    const { ports, taskCommands } = this.#instance;
    const { isDone, ready } = await ports.limits.changeLoan(task.id, token, lends, awaited);
    taskCommands.release(ready);
    await ports.agents.beat(holder, this.#leaseMs);
    return isDone;
  }

  /** The results of the task's completed dependencies, by key. Rejects with LEASE_LOST, and like dependenciesOf(). */
  async dependencies(attempt: AttemptRef, only?: string): Promise<Readonly<Record<string, unknown>>> {
    const { task } = await this.#held(attempt);
    const { ports, values } = this.#instance;
    const onUntrusted = (mark: Untrusted) => this.markUntrusted(attempt, mark);
    const deps = { tasks: ports.tasks, values, instance: this.#instance.id, onUntrusted };
    return { ...(await dependenciesOf(deps, task.id, only)) };
  }

  /** Rejects like markUntrusted(). */
  async recentOutcomes(attempt: AttemptRef, options: OutcomeOptions): Promise<RecentOutcome[]> {
    const { task } = await this.#held(attempt);
    return readOutcomes(this.#instance.ports.tasks, task, options, (mark) => this.markUntrusted(attempt, mark));
  }

  /** Marks the task as untrusted. Rejects with LEASE_LOST, or with SUSPENDED or GUARD_ASKS if it is guarded. */
  async markUntrusted(attempt: AttemptRef, mark: Untrusted): Promise<void> {
    const { task, token, settle } = await this.running(attempt);
    const suspend = async (end: AttemptEnd): Promise<Error> => {
      await settle(end);
      return Suspended(task.id, 'a decision about untrusted work');
    };
    const guarded = { id: task.id, token, message: task, agent: attempt.agent };
    // The agent repeats its request after an outage, and learns from the error that it has lost the task.
    const deps = { instance: this.#instance, attempt: guarded, abandon: () => undefined, suspend };
    const waitInMemory = attempt.resident ? () => Promise.reject(GuardAsks(task.id)) : undefined;
    await acquireMark({ ...deps, waitInMemory, retry: (call) => call() }, acquiredBy(task.capability, mark));
  }

  /** Suspends a resident task if its guard needs an approval, and resolves to whether it has. Rejects with LEASE_LOST. */
  async awaitGuard(attempt: AttemptRef): Promise<boolean> {
    const { task, token, settle } = await this.running(attempt);
    const guarded = { id: task.id, token, message: task, agent: attempt.agent };
    const mark = task.untrusted;
    if (mark === undefined || !(await interruptUntrusted(this.#instance, guarded, mark))?.needsApproval) return false;
    await settle({ ...(await askGuard(this.#instance, guarded, mark)), resident: true, keepsLocks: true });
    return true;
  }

  /** markUntrusted() for what an agent posts. That is its handler's own mark, unless Muster has given it to the agent. */
  async markPosted(attempt: AttemptRef, mark: Untrusted): Promise<void> {
    const { task } = await this.running(attempt);
    const isRelayed = mark.via !== undefined || mark.source === task.untrusted?.source;
    await this.markUntrusted(attempt, isRelayed ? mark : readBy(task.capability, mark));
  }

  /** Stores an artifact; see writeArtifact. The agent retries after an outage. Rejects with LEASE_LOST. */
  async artifact(attempt: AttemptRef, name: string, content: BlobContent, options: ArtifactOptions): Promise<Artifact> {
    const { task, token } = await this.#held(attempt);
    const { id, run, root = run } = task;
    return writeArtifact(this.#instance, { id, token, root, retry: (call) => call() }, name, content, options);
  }

  /** Acquires a lock for the attempt; see HttpLocks.take. Rejects with LEASE_LOST, DEADLOCK or LOCK_LOST. */
  async lock(attempt: AttemptRef, options: HttpLockOptions, signal?: AbortSignal): Promise<Held | undefined> {
    return this.#locks.take(await this.#held(attempt), options, signal);
  }

  /**
   * Releases a lock of the attempt, or leaves the lock's wait queue. Has no effect if the attempt neither holds nor
   * awaits the lock. Rejects with LEASE_LOST.
   */
  async unlock(attempt: AttemptRef, lock: string, ticket?: string): Promise<void> {
    await this.#locks.release(await this.#held(attempt), lock, ticket);
  }

  /**
   * Reports the task's usage, and resolves to its remaining budget. Rejects with BUDGET_SPENT, or with LEASE_LOST if the
   * attempt has ended. The usage is recorded in both cases.
   */
  async spend(attempt: AttemptRef, usage: HttpUsage, key?: string, terms: SuspensionTerms = {}): Promise<Remaining> {
    const report = await this.#budgets.record(await this.ran(attempt), attempt.token, usage, key);
    return this.#budgets.enforce(await this.running(attempt), report, terms);
  }

  /** See HttpBudgets.reserve. Rejects with LEASE_LOST too. */
  async reserve(attempt: AttemptRef, request: HttpReservation, signal?: AbortSignal): Promise<boolean> {
    return this.#budgets.reserve(await this.running(attempt), request, signal);
  }

  /** Also accepted after the attempt has ended. Rejects with LEASE_LOST. */
  async settleReservation(attempt: AttemptRef, key: string, usage: HttpUsage): Promise<Amounts> {
    return this.#budgets.settle({ spender: spenderOf(await this.ran(attempt)), token: attempt.token }, key, usage);
  }

  /** Returns a task that this agent runs or has run, and may therefore report usage for. Throws LEASE_LOST. */
  async ran({ agent, task: id, token }: AttemptRef): Promise<Task> {
    const { tasks } = this.#instance.ports;
    const { task } = await this.#attemptTasks.read(id, token);
    const hasRun =
      isHttpInstanceOf(task.agent, agent) ||
      (await tasks.history(id)).some((past) => isHttpInstanceOf(past.agent, agent));
    if (!hasRun) throw LeaseLost(id);
    return task;
  }

  /** Rejects with LEASE_LOST. */
  async releaseReservation(attempt: AttemptRef, key: string): Promise<void> {
    const { task, token } = await this.#held(attempt);
    await this.#budgets.release({ spender: spenderOf(task), token }, key);
  }

  /** Completes the task. Safe to retry if the response was lost. Rejects with LEASE_LOST or PAYLOAD_TOO_LARGE. */
  async complete(attempt: AttemptRef, output: unknown): Promise<void> {
    const text = JSON.stringify(output) ?? 'null';
    const { values } = this.#instance;
    if (values.isLarge(text)) await values.checkSize(`The result of task '${attempt.task}'`, text);
    await this.#finish(attempt, { kind: 'returned', output: text });
  }

  /** Ends the branch of the task, as context.skip() does. Safe to retry. Rejects with LEASE_LOST. */
  skip(attempt: AttemptRef, skipReason: string): Promise<void> {
    return this.#finish(attempt, { kind: 'returned', output: 'null', skipReason });
  }

  async #finish(attempt: AttemptRef, end: Extract<AttemptEnd, { kind: 'returned' }>): Promise<void> {
    const { tasks } = this.#instance.ports;
    const running = await tasks.runningAttempt(attempt.task);
    const task = running === undefined ? await tasks.find(attempt.task) : undefined;
    const type = end.skipReason === undefined ? 'task.completed' : 'task.skipped';
    // The token that ended the task marks a retried request. Any other token belongs to another attempt, and is
    // rejected below.
    if (task !== undefined && hasEndedWith(task, type) && isHttpInstanceOf(task.agent, attempt.agent)) {
      if ((await tasks.token(attempt.task, task.agent, task.status as FinalState)) === attempt.token) return;
    }
    await this.#settleRunning(attempt, running, end);
  }

  /**
   * Reports a failed attempt. The task's retry policy decides whether it is retried (docs/guides/retries.md). Rejects
   * with LEASE_LOST.
   */
  async fail(attempt: AttemptRef, error: unknown, advice: RetryAdvice): Promise<void> {
    await this.#settle(attempt, reportedFailure(error, advice));
  }

  /** Ends an attempt whose time limit the agent has enforced. Rejects with LEASE_LOST. */
  async timeOut(attempt: AttemptRef, error: unknown, breakerCall?: BreakerCall): Promise<void> {
    await this.#settle(attempt, {
      kind: 'timed_out',
      error: failedWith(error, { retryable: true }).error,
      breakerCall,
    });
  }

  /** Returns the task to its queue. The attempt does not count. Rejects with LEASE_LOST. */
  async release(attempt: AttemptRef): Promise<void> {
    await this.#settle(attempt, { kind: 'handed_back' });
  }

  /**
   * Requests a handoff, and suspends the task until another agent responds or `waitMs` elapses. Rejects with LEASE_LOST
   * or TOO_MANY_HANDOFFS.
   */
  async askHandoff(attempt: AttemptRef, terms: HandoffTerms, waitMs: number): Promise<HandoffAsked> {
    const { task, token } = await this.#held(attempt);
    const asked = await new Handoffs(this.#instance, attempt.agent).ask(
      { id: task.id, token, agent: attempt.agent },
      terms,
    );
    await this.#settle(attempt, { kind: 'suspended', for: [`#handoff:${asked.number}`], afterMs: waitMs });
    return asked;
  }

  /** An attempt that the agent holds, and a function that ends it. Both reject with LEASE_LOST. */
  async running(attempt: AttemptRef): Promise<HttpAttempt> {
    return { ...(await this.#held(attempt)), settle: (end) => this.#settle(attempt, end) };
  }

  async #settle(attempt: AttemptRef, end: AttemptEnd): Promise<void> {
    return this.#settleRunning(attempt, await this.#instance.ports.tasks.runningAttempt(attempt.task), end);
  }

  async #settleRunning(attempt: AttemptRef, held: RunningAttempt | undefined, end: AttemptEnd): Promise<void> {
    if (held?.token !== attempt.token || !isOwn(held.holder, attempt)) {
      await this.#endGrace(attempt);
      // Reports why.
      await this.#held(attempt);
      throw LeaseLost(attempt.task);
    }
    // An earlier attempt may have requested a handoff that got no response.
    if (held.attempt > 1) await new Handoffs(this.#instance, attempt.agent).closeExpired(held.id);
    if ((await settleFor(await settleForDeps(this.#instance), held, end)) === 'stale') {
      await this.#endGrace(attempt);
      throw LeaseLost(held.id);
    }
    if (!(end.kind === 'suspended' && end.resident)) this.#freeLocks(held.holder, held.id);
  }

  /** The handler of an attempt that was ended without it has returned, so others may have what it kept. */
  async #endGrace(attempt: AttemptRef): Promise<void> {
    const { tasks } = this.#instance.ports;
    const { task: id, token, instance } = attempt;
    const task = await tasks.find(id);
    const holder = instance ?? task?.agent;
    if (!isOwn(holder, attempt)) return;
    this.#freeLocks(holder, id, { token });
    if (task?.agent === holder) await tasks.extend(id, token, 0);
  }

  /**
   * Returns the task of an attempt that this agent holds. Checks the agent as well as the token, since a token can be
   * guessed. Throws TASK_NOT_FOUND or LEASE_LOST.
   */
  async #held(attempt: AttemptRef): Promise<LockingAttempt & AttemptTask> {
    const { agent, task: id, token } = attempt;
    const { tasks } = this.#instance.ports;
    const { task, message } = await this.#attemptTasks.read(id, token);
    const holder = task.agent;
    if (!isOwn(holder, attempt) || (await tasks.token(id, holder)) !== token) {
      this.#instance.emitter.emit('task.stale', { task: id, capability: task.capability, agent });
      throw LeaseLost(id);
    }
    return { task, message, holder, token };
  }

  /**
   * Renews the agent's lease, and returns its record. `own`: the caller's instance id. Throws AGENT_REPLACED if the
   * agent now has a different instance id.
   */
  async #renewLease(id: string, own?: string): Promise<AgentRecord> {
    const record = await this.#find(validate(agentName, id, 'The agent id'), own, 'full');
    if ((await this.#instance.ports.agents.beat(record.instance, this.#leaseMs)) === 'lost') throw AgentNotFound(id);
    return record;
  }

  /** `ignored`: an SDK agent renews its own lease. Renewing it here could make a dead agent appear alive. */
  async #find(id: string, own: string | undefined, ignored?: 'full'): Promise<AgentRecord> {
    const record = await this.#instance.ports.agents.find(id, isHttpInstanceOf(own, id) ? own : undefined);
    if (record === undefined || record.kind === ignored) throw AgentNotFound(id);
    if (own !== undefined && own !== record.instance) throw AgentReplaced(id);
    return record;
  }
}

function isOwn(holder: string | undefined, { agent, instance }: AttemptRef): holder is string {
  return isHttpInstanceOf(holder, agent) && (instance === undefined || instance === holder);
}

const created = new WeakMap<Instance, HttpAgents>();

/** Returns the shared HttpAgents of an instance. */
export function httpAgentsOf(instance: Instance): HttpAgents {
  return created.getOrInsertComputed(instance, () => new HttpAgents(instance));
}
