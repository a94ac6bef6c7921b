// Handles the reports of bus-only agents about themselves and their tasks. These agents have no Redis connection, so
// managers claim and settle tasks on their behalf. The holder of such a task is 'bus:<agent id>'. A request to start a
// task goes to manager/on-behalf/start.ts instead.

import { Memoized } from '../../../base/async/memoized.js';
import { Turns } from '../../../base/async/turns.js';
import type { Bus, Delivery, IncomingMessage } from '../../../base/bus/port.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { Forbidden } from '../../../base/errors/http-errors.js';
import { errorRecord } from '../../../base/errors/record.js';
import { reportedAdvice } from '../../../base/errors/reported-advice.js';
import { BUS_ONLY } from '../../../base/instances.js';
import { type IdentityRule, senderProblem } from '../../access/identity.js';
import { discardUnfinished } from '../../data/output/discard.js';
import type { OutputStore } from '../../data/output/store.js';
import type { CoreInstance } from '../../instance.js';
import { claimReported } from '../../queue/attempt/claim.js';
import { endGraceOf } from '../../queue/attempt/grace.js';
import { rescueAll } from '../../queue/attempt/rescue.js';
import type { AttemptEnd } from '../../queue/attempt/rules/verdict.js';
import { failedWith } from '../../queue/attempt/settle.js';
import { openAgentQueues, whileJoining } from '../../queue/deliver/agent-queues.js';
import { storedCard } from '../../registry/card.js';
import type { AgentCard, AgentRecord } from '../../registry/contract.js';
import { AgentNotFound } from '../../registry/errors.js';
import { requireEnforceable } from '../../registry/input-schemas.js';
import type { Registry } from '../../registry/registry.js';
import type { AgentStore } from '../../registry/store.js';
import type { Task } from '../contract.js';
import { heldAttempt, type SettleForDeps, settleFor, settleForDeps } from '../on-behalf/settle.js';
import { isStartRequest, type Report, type ReportResponse, type StartRequest } from './contract.js';
import { failureInPlaceOf, readReport } from './read-report.js';
import { storeUnasked, type UnaskedStart } from './release-0.6/unasked-start.js';

export interface ReportsDeps extends SettleForDeps {
  readonly bus: Bus;
  readonly agents: AgentStore;
  readonly registry: Registry;
  readonly output: OutputStore;
  readonly prefix: string;
  /** The length of an agent's lease, in which it sends MISSED heartbeats. */
  readonly heartbeatMs: number;
  /** Whether a report must carry the RabbitMQ user that sent it. Default: auto. */
  readonly identity?: IdentityRule;
  /** The RabbitMQ user of the managers. */
  readonly user?: string | undefined;
}

/** The routing key under which managers up to release 0.6 queued a report again, after they had authorized its sender. */
const DEFERRED_KEY = 'deferred';
/** An agent is considered lost after this many missed heartbeats. */
const MISSED = 3;
const ACCEPTED = { status: 'accepted' } as const;

const HOW_TO_ASK =
  "set \"asks_to_start\": true in its card, report task.started with the message as 'delivery', and run the task only if the response is 'accepted' (docs/integrations/protocol.md#writing-an-agent)";

/** Identifies a claim without a start request, as when Redis has lost the start. */
const IMPLIED_NONCE = 1;

type OfTask = Extract<Report, { task_id: string }>;

/** Answers a request to start a task. Undefined: no response is due yet. */
type Start = (request: StartRequest) => Promise<ReportResponse | undefined>;

export class Reports {
  readonly #deps: ReportsDeps;
  /** Serializes the reports on one agent or task, so that a result cannot overtake earlier reports. */
  readonly #turns = new Turns();

  constructor(deps: ReportsDeps) {
    this.#deps = deps;
  }

  /**
   * Handles a report from RabbitMQ. Rejects with FORBIDDEN if another agent's user sent it, with MALFORMED or
   * INVALID_INPUT if it is invalid, and with a retryable error if it should be redelivered.
   * An agent does not repeat a refused final report, so that ends its attempt.
   */
  async take({ message }: Delivery, start?: Start): Promise<ReportResponse | undefined> {
    let report: Report | StartRequest | UnaskedStart;
    try {
      report = readReport(message);
    } catch (refusal) {
      const failure = failureInPlaceOf(message, refusal);
      if (failure !== undefined) await this.#endRefused(failure, message);
      throw refusal;
    }
    this.#authorize(report, message);
    if (report.type !== 'task.started') return this.handle(report);
    if (isStartRequest(report)) {
      if (start === undefined) throw InvalidInput('The report', 'its agent no longer waits for a response');
      return start(report);
    }
    await this.#turns.run([report.task_id], () => storeUnasked(this.#deps, report));
    throw mustAsk('The report', report.agent_id);
  }

  async #endRefused(failure: Report, message: IncomingMessage): Promise<void> {
    this.#authorize(failure, message);
    try {
      await this.handle(failure);
    } catch (error) {
      // An unknown task has no attempt to end.
      if (errorRecord(error).code !== 'INVALID_INPUT') throw error;
    }
  }

  #authorize(report: Report | StartRequest | UnaskedStart, { userId, routingKey }: IncomingMessage): void {
    if (routingKey === DEFERRED_KEY && userId !== undefined && userId === this.#deps.user) return;
    const agent = report.type === 'agent.register' ? report.agent.agent_id : report.agent_id;
    const { identity = 'auto', prefix } = this.#deps;
    const why = senderProblem(identity, prefix, agent, userId);
    // Otherwise any user that may publish reports could end the tasks of any agent.
    if (why !== undefined) throw Forbidden(`To report as agent '${agent}'`, why);
  }

  /** Handles a report whose sender is already authorized, such as one received over HTTP. */
  handle(report: Report): Promise<ReportResponse> {
    return this.#turns.run([subjectOf(report)], () => this.#apply(report));
  }

  async #apply(report: Report): Promise<ReportResponse> {
    switch (report.type) {
      case 'agent.register':
        await this.#register(report.agent);
        return { ...ACCEPTED, heartbeat_seconds: this.#deps.heartbeatMs / MISSED / 1000 };
      case 'agent.heartbeat':
        return this.#beat(report.agent_id, report.holding);
      case 'agent.leave':
        await this.#leave(report.agent_id);
        return ACCEPTED;
      default:
        return (await this.#ofTask(report)) ? ACCEPTED : { status: 'stale', task_id: report.task_id };
    }
  }

  /**
   * Renews an agent's lease. An agent that was considered lost does not know it, so it is registered again from its
   * stored card. Resolves to undefined if there is none.
   */
  async renew(id: string): Promise<{ readonly agent: AgentRecord; readonly rejoined: boolean } | undefined> {
    const { agents } = this.#deps;
    const agent = await agents.find(id);
    if (agent?.instance !== holderOf(id)) return undefined;
    // Releases up to 0.6 stored such cards. Without a lease, the agent gets no tasks in its inbox and loses those it holds.
    requireAsking(agent);
    const rejoined = (await agents.beat(agent.instance, this.#deps.heartbeatMs)) === 'lost';
    if (rejoined) await this.#register(agent);
    return { agent, rejoined };
  }

  /** The response lists the tasks that the agent has lost. */
  async #beat(id: string, holding: readonly string[] | undefined): Promise<ReportResponse> {
    const { agent, rejoined } = (await this.renew(id)) ?? {};
    if (agent === undefined) return refused(AgentNotFound(id));
    if (holding === undefined)
      return refused(InvalidInput('The heartbeat', "list the running tasks in 'holding', or send [] for none"));
    // The agent has restarted under its id, or never received the response that granted a task.
    const heartbeat = { holding, leaseMs: this.#deps.heartbeatMs };
    await rescueAll(this.#deps, agent.instance, 'agent_gone', { own: true, heartbeat });
    const held = new Set(holding.length > 0 ? await this.#deps.tasks.held(agent.instance) : []);
    const lost = holding.filter((task) => !held.has(task));
    return { ...ACCEPTED, ...(rejoined ? { rejoined } : {}), lost };
  }

  async #leave(agent: string): Promise<void> {
    const { agents, tasks, emitter } = this.#deps;
    const instance = holderOf(agent);
    // Its successor under the same id may be running these tasks. If not, the lease expires.
    if ((await tasks.held(instance)).length > 0) return;
    if (await agents.leave(agent, instance, 'stopped'))
      emitter.emit('agent.left', { agent, instance, reason: 'stopped' });
  }

  async #register(card: AgentCard): Promise<void> {
    requireAsking(card);
    requireEnforceable(storedCard(card));
    const { agents, emitter, heartbeatMs } = this.#deps;
    const instance = holderOf(card.agent_id);
    const names = card.capabilities.map((capability) => capability.name);
    await whileJoining(this.#deps, card.agent_id, names, async () => {
      await openAgentQueues(this.#deps, card.agent_id, names);
      return agents.join(card, instance, 'bus', heartbeatMs);
    });
    emitter.emit('agent.joined', {
      agent: card.agent_id,
      instance,
      capabilities: names,
    });
  }

  /**
   * Handles a task report. Returns false, with no effect, if the task is finished, unknown or held by another agent.
   */
  async #ofTask(report: OfTask): Promise<boolean> {
    const { tasks, emitter } = this.#deps;
    const holder = holderOf(report.agent_id);
    const task = await tasks.find(report.task_id);
    const isLast = report.type !== 'task.progressed';
    if (task === undefined) {
      // Progress can be dropped, and a task may be missing because another one holds its unique key. Dropping a result
      // must be an error.
      if (isLast && (await tasks.survivorOf(report.task_id)) === undefined)
        throw InvalidInput('The report', `task '${report.task_id}' was never started: report task.started first`);
      emitter.emit('task.stale', { task: report.task_id, capability: '', agent: report.agent_id });
      return false;
    }
    const over = task.status !== 'running' && report.attempt !== undefined && report.attempt <= task.attempt;
    // The agent is repeating its report because it did not receive the first response.
    if (hasEndedWith(task, report.type) && task.agent === holder && over) return report.attempt === task.attempt;
    // Progress starts no attempt for an agent that has no lease to keep it.
    const mayClaim =
      isLast || task.agent === holder || this.#deps.registry.get(report.agent_id)?.asks_to_start === true;
    const by = { holder, attempt: report.attempt, nonce: IMPLIED_NONCE };
    const grant = over || !mayClaim ? undefined : await claimReported(this.#deps, task, by);
    if (grant === undefined) {
      if (isLast && (report.attempt ?? task.attempt) === task.attempt) await endGraceOf(tasks, task, holder);
      emitter.emit('task.stale', { task: task.id, capability: task.capability, agent: report.agent_id });
      return false;
    }
    if (grant.emitted) await discardUnfinished(this.#deps.output, { ...grant, id: task.id });
    if (report.type === 'task.progressed') {
      const noted = await tasks.progress(task.id, grant.token, report.fraction, report.note);
      if (noted) {
        const note = report.note === undefined ? {} : { note: report.note };
        emitter.emit('task.progressed', {
          task: task.id,
          capability: task.capability,
          fraction: report.fraction,
          ...note,
        });
      }
      return noted;
    }
    const held = await heldAttempt(tasks, task, holder, grant);
    return (await settleFor(this.#deps, held, endOf(report))) === 'settled';
  }
}

function endOf(report: Exclude<OfTask, { type: 'task.progressed' }>): AttemptEnd {
  if (report.type === 'task.failed') return failedWith(report.error, reportedAdvice(report));
  if (report.type === 'task.skipped') return { kind: 'returned', output: 'null', skipReason: report.reason };
  return { kind: 'returned', output: JSON.stringify(report.output ?? null) };
}

/** Whether such a report, and not an operator, has ended the task. */
export const hasEndedWith = ({ status, reason }: Task, type: Report['type']): boolean =>
  type === 'task.skipped' ? reason === 'skipped' : type === 'task.completed' && status === 'completed' && !reason;

/** The response for an error, without its stack. */
export function refused(error: unknown): Extract<ReportResponse, { status: 'refused' }> {
  const { code, message } = errorRecord(error);
  return { status: 'refused', error: { code, message } };
}

const mustAsk = (subject: string, agent: string): Error =>
  InvalidInput(subject, `agent '${agent}' must ask before it starts a task: ${HOW_TO_ASK}`);

/** An agent that runs every message would also run cancelled, delayed and over-budget tasks. */
function requireAsking(card: AgentCard): void {
  if (card.asks_to_start !== true) throw mustAsk('The agent card', card.agent_id);
}

/** The task or agent that the report is about. */
function subjectOf(report: Report): string {
  switch (report.type) {
    case 'agent.register':
      return report.agent.agent_id;
    case 'agent.heartbeat':
    case 'agent.leave':
      return report.agent_id;
    default:
      return report.task_id;
  }
}

/** The instance under which a bus-only agent holds tasks and its lease. */
export function holderOf(agentId: string): string {
  return `${BUS_ONLY}${agentId}`;
}

const made = new WeakMap<CoreInstance, Memoized<Reports>>();

/** Returns one shared object per instance, so that reports on a task are handled in order. */
export function reportsOf(instance: CoreInstance): Promise<Reports> {
  const reports = made.getOrInsertComputed(instance, () => new Memoized(() => make(instance)));
  return reports.get();
}

async function make(instance: CoreInstance): Promise<Reports> {
  const { ports, config } = instance;
  return new Reports({
    ...(await settleForDeps(instance)),
    bus: ports.bus,
    agents: ports.agents,
    registry: instance.registry,
    output: ports.output,
    prefix: config.MUSTER_PREFIX,
    heartbeatMs: config.MUSTER_HEARTBEAT_MS,
  });
}
