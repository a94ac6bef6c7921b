// Handles the reports of bus-only agents about themselves and their tasks. These agents have no Redis connection, so
// managers claim and settle tasks on their behalf. The holder of such a task is 'bus:<agent id>'. A request to start a
// task goes to manager/on-behalf/start.ts instead.

import { Memoized } from '../../../../base/async/memoized.js';
import { Turns } from '../../../../base/async/turns.js';
import type { Bus, Delivery, IncomingMessage } from '../../../../base/bus/port.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { Forbidden } from '../../../../base/errors/http-errors.js';
import { errorRecord } from '../../../../base/errors/record.js';
import { reportedAdvice } from '../../../../base/errors/reported-advice.js';
import { BUS_ONLY } from '../../../../base/instances.js';
import { newTraceparent } from '../../../../base/telemetry/tracing.js';
import { sleep } from '../../../../base/time/clock.js';
import type { CoreInstance } from '../../../instance.js';
import { type IdentityRule, senderProblem } from '../../access/identity.js';
import { endGraceOf } from '../../admission/grace.js';
import { discardUnfinished } from '../../output/discard.js';
import type { OutputStore } from '../../output/store.js';
import type { AgentCard, AgentRecord } from '../../registry/contract.js';
import { AgentNotFound } from '../../registry/errors.js';
import type { Registry } from '../../registry/registry.js';
import type { AgentStore } from '../../registry/store.js';
import { reportUnenforced } from '../../registry/unenforced.js';
import { claimReported } from '../attempts/claim.js';
import { failedWith } from '../attempts/settle.js';
import { heldAttempt, type SettleForDeps, settleFor, settleForDeps } from '../attempts/settle-on-behalf.js';
import type { Task, TaskMessage } from '../contract.js';
import { openAgentQueues, whileJoining } from '../dispatch/agent-queues.js';
import { withAddress, withPriorityOfKey } from '../dispatch/envelope.js';
import { readForeignTask } from '../dispatch/read-message.js';
import { IdempotencyConflict } from '../errors.js';
import { placeOf } from '../lineage.js';
import { type Limits, prepareForeign, type Stated } from '../prepare.js';
import { rescueAll } from '../recovery/rescuer.js';
import { ORDER } from '../rules/reserved-keys.js';
import type { AttemptEnd } from '../rules/verdict.js';
import { guardOf } from '../untrusted/rules.js';
import { isStartRequest, type Report, type ReportResponse, type StartRequest } from './contract.js';
import { failureInPlaceOf, readReport } from './read-report.js';

export interface ReportsDeps extends SettleForDeps {
  readonly bus: Bus;
  readonly agents: AgentStore;
  readonly registry: Registry;
  readonly output: OutputStore;
  readonly prefix: string;
  readonly heartbeatMs: number;
  readonly limits: Limits;
  /** Whether a report must carry the RabbitMQ user that sent it. Default: auto. */
  readonly identity?: IdentityRule;
  /** The RabbitMQ user of the managers. */
  readonly user?: string | undefined;
}

/** The routing key under which a manager queues a report again, after it has authorized the sender. */
export const DEFERRED_KEY = 'deferred';
/** An agent is considered lost after this many missed heartbeats. */
const MISSED = 3;
const ACCEPTED = { status: 'accepted' } as const;
/** The interval and number of polls for a task that another manager may be storing concurrently. */
const ADOPTION_MS = 250;
const ADOPTION_POLLS = 8;

/** For a claim without a start request, as when Redis has lost the start of an agent that asks. */
const IMPLIED_NONCE = 1;

type OfTask = Extract<Report, { task_id: string }>;

/** 'early': an eager agent has finished a task that still waits for its locks or its order key. */
type Handled = ReportResponse | 'early';

/** What only the consumer of the queue can do with a report. Undefined: no response is due yet. */
export interface ReportConsumer {
  start(request: StartRequest): Promise<ReportResponse | undefined>;
  /** Queues the report again. */
  defer(): Promise<undefined>;
}

export class Reports {
  readonly #deps: ReportsDeps;
  /** Serializes the reports on one agent or task, so that 'completed' cannot overtake 'started'. */
  readonly #turns = new Turns();

  constructor(deps: ReportsDeps) {
    this.#deps = deps;
  }

  /**
   * Handles a report from RabbitMQ. Rejects with FORBIDDEN if another agent's user sent it, with MALFORMED or
   * INVALID_INPUT if it is invalid, and with a retryable error if it should be redelivered.
   * An agent does not repeat a refused final report, so that ends its attempt.
   */
  async take({ message }: Delivery, consumer?: ReportConsumer): Promise<ReportResponse | undefined> {
    let report: Report | StartRequest;
    try {
      report = readReport(message);
    } catch (refusal) {
      const failure = failureInPlaceOf(message, refusal);
      if (failure !== undefined && (await this.#endRefused(failure, message)) === 'early' && consumer)
        return consumer.defer();
      throw refusal;
    }
    this.#authorize(report, message);
    if (isStartRequest(report)) {
      if (consumer === undefined) throw InvalidInput('The report', 'its agent no longer waits for a response');
      return consumer.start(report);
    }
    const response = await this.handle(report, message.replyTo !== undefined);
    return response === 'early' ? consumer?.defer() : response;
  }

  async #endRefused(failure: Report, message: IncomingMessage): Promise<Handled | undefined> {
    this.#authorize(failure, message);
    try {
      return await this.handle(failure);
    } catch (error) {
      // An unknown task has no attempt to end.
      if (errorRecord(error).code === 'INVALID_INPUT') return undefined;
      throw error;
    }
  }

  #authorize(report: Report | StartRequest, { userId, routingKey }: IncomingMessage): void {
    if (routingKey === DEFERRED_KEY && userId !== undefined && userId === this.#deps.user) return;
    const agent = report.type === 'agent.register' ? report.agent.agent_id : report.agent_id;
    const { identity = 'auto', prefix } = this.#deps;
    const why = senderProblem(identity, prefix, agent, userId);
    // Otherwise any user that may publish reports could end the tasks of any agent.
    if (why !== undefined) throw Forbidden(`To report as agent '${agent}'`, why);
  }

  /** Handles a report whose sender is already authorized, such as one received over HTTP. */
  handle(report: Report, awaitsResponse = false): Promise<Handled> {
    return this.#turns.run([subjectOf(report)], () => this.#apply(report, awaitsResponse));
  }

  async #apply(report: Report, awaitsResponse: boolean): Promise<Handled> {
    switch (report.type) {
      case 'agent.register':
        await this.#register(report.agent);
        return report.agent.asks_to_start === true
          ? { ...ACCEPTED, heartbeat_seconds: this.#leaseMs(report.agent) / MISSED / 1000 }
          : ACCEPTED;
      case 'agent.heartbeat':
        return this.#beat(report.agent_id, report.holding);
      case 'agent.leave':
        await this.#leave(report.agent_id);
        return ACCEPTED;
      default: {
        if (report.type === 'task.started' && this.#asks(report.agent_id))
          throw InvalidInput('The report', "an agent with 'asks_to_start' must send the message as 'delivery'");
        const counts = await this.#ofTask(report, awaitsResponse);
        if (counts === 'early') return counts;
        return counts ? ACCEPTED : { status: 'stale', task_id: report.task_id };
      }
    }
  }

  #asks(id: string): boolean {
    return this.#deps.registry.get(id)?.asks_to_start === true;
  }

  /** An agent that asks acknowledges its messages early, so only its lease reveals a crash. That lease is shorter. */
  #leaseMs({ asks_to_start: asks }: AgentCard): number {
    return this.#deps.heartbeatMs * (asks === true ? 1 : MISSED);
  }

  /**
   * Renews an agent's lease. An agent that was considered lost does not know it, so it is registered again from its
   * stored card. Resolves to undefined if there is none.
   */
  async renew(id: string): Promise<{ readonly agent: AgentRecord; readonly rejoined: boolean } | undefined> {
    const { agents } = this.#deps;
    const agent = await agents.find(id);
    if (agent?.instance !== holderOf(id)) return undefined;
    const rejoined = (await agents.beat(agent.instance, this.#leaseMs(agent))) === 'lost';
    if (rejoined) await this.#register(agent);
    return { agent, rejoined };
  }

  /** The response lists the tasks that the agent has lost. */
  async #beat(id: string, holding: readonly string[] | undefined): Promise<ReportResponse> {
    const { agent, rejoined } = (await this.renew(id)) ?? {};
    if (agent === undefined) return refused(AgentNotFound(id));
    if (agent.asks_to_start === true) {
      if (holding === undefined)
        return refused(InvalidInput('The heartbeat', "list the running tasks in 'holding', or send [] for none"));
      // The agent has restarted under its id, or never received the response that granted a task.
      const heartbeat = { holding, leaseMs: this.#leaseMs(agent) };
      await rescueAll(this.#deps, agent.instance, 'agent_gone', { own: true, heartbeat });
    }
    const held = new Set(holding?.length ? await this.#deps.tasks.held(agent.instance) : []);
    const lost = holding?.filter((task) => !held.has(task));
    return { ...ACCEPTED, ...(rejoined ? { rejoined } : {}), lost };
  }

  async #leave(agent: string): Promise<void> {
    const { agents, tasks, emitter } = this.#deps;
    const instance = holderOf(agent);
    // Its successor under the same id may be running these tasks. If not, the lease expires.
    if (this.#asks(agent) && (await tasks.held(instance)).length > 0) return;
    if (await agents.leave(agent, instance, 'stopped'))
      emitter.emit('agent.left', { agent, instance, reason: 'stopped' });
  }

  async #register(card: AgentCard): Promise<void> {
    const { agents, emitter } = this.#deps;
    const instance = holderOf(card.agent_id);
    const names = card.capabilities.map((capability) => capability.name);
    const all = [card, ...(await agents.all()).filter(({ agent_id: id }) => id !== card.agent_id)];
    const guarded = names.find((name) => guardOf(all, name) !== undefined);
    if (guarded !== undefined && card.asks_to_start !== true)
      throw InvalidInput(
        'The agent card',
        `'${guarded}' is guarded against untrusted work, which Muster cannot enforce for an agent that starts its tasks unasked; set 'asks_to_start', or use the SDK or the HTTP API`,
      );
    const joined = await whileJoining(this.#deps, card.agent_id, names, async () => {
      await openAgentQueues(this.#deps, card.agent_id, names);
      return agents.join(card, instance, 'bus', this.#leaseMs(card));
    });
    reportUnenforced(emitter, joined);
    emitter.emit('agent.joined', {
      agent: card.agent_id,
      instance,
      capabilities: names,
    });
  }

  /**
   * Handles a task report. Returns false, with no effect, if the task is finished, unknown or held by another agent.
   */
  async #ofTask(report: OfTask, awaitsResponse: boolean): Promise<boolean | 'early'> {
    const { tasks, taskCommands, emitter } = this.#deps;
    const holder = holderOf(report.agent_id);
    const known = await tasks.find(report.task_id);
    const message = messageIn(report, known);
    const record = message && prepareForeign(report.task_id, message, '', this.#deps.limits);
    if (
      known !== undefined &&
      record !== undefined &&
      !(await taskCommands.submissions.isStored(record, statedIn(report)))
    )
      throw IdempotencyConflict(report.task_id);
    const task = known ?? (await this.#adopt(report, message)) ?? (await this.#adopted(report));
    if (task === undefined) {
      // Progress can be dropped, and a task may be missing because another one holds its unique key. Dropping a result
      // must be an error.
      const isResult = report.type !== 'task.progressed' && record === undefined;
      if (isResult && (await tasks.survivorOf(report.task_id)) === undefined) throw neverStarted(report);
      emitter.emit('task.stale', { task: report.task_id, capability: '', agent: report.agent_id });
      return false;
    }
    const started = report.type === 'task.started';
    const redelivered = started && report.redelivered === true;
    const over =
      task.status !== 'running' && !redelivered && report.attempt !== undefined && report.attempt <= task.attempt;
    const copy = started ? report.copy : undefined;
    // The agent is repeating its report because it did not receive the first response.
    if (report.type === 'task.completed' && task.status === 'completed' && task.agent === holder && over)
      return report.attempt === task.attempt;
    const nonce = this.#asks(report.agent_id) ? IMPLIED_NONCE : undefined;
    const by = { holder, redelivered, attempt: report.attempt, copy, nonce };
    let grant = over ? undefined : await claimReported(this.#deps, task, by);
    if (grant === undefined && nonce === undefined && !over && waitsForTurn((await tasks.find(task.id)) ?? task)) {
      if (!awaitsResponse && (report.type === 'task.completed' || report.type === 'task.failed')) return 'early';
      // An agent that reads the response drops its message, as one that asks does.
      if (started && awaitsResponse) grant = await claimReported(this.#deps, task, { ...by, nonce: IMPLIED_NONCE });
    }
    if (grant === undefined) {
      const isLast = report.type === 'task.completed' || report.type === 'task.failed';
      if (isLast && (report.attempt ?? task.attempt) === task.attempt) await endGraceOf(tasks, task, holder);
      emitter.emit('task.stale', { task: task.id, capability: task.capability, agent: report.agent_id });
      return false;
    }
    if (grant.emitted) await discardUnfinished(this.#deps.output, { ...grant, id: task.id });
    if (started) return true;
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
    const end: AttemptEnd =
      report.type === 'task.completed'
        ? { kind: 'returned', output: JSON.stringify(report.output ?? null) }
        : failedWith(report.error, reportedAdvice(report));
    const held = await heldAttempt(tasks, task, holder, grant);
    return (await settleFor(this.#deps, held, end)) === 'settled';
  }

  /** Stores the task in a report. A published task may not be stored yet. */
  async #adopt(report: OfTask, message: TaskMessage | undefined): Promise<Task | undefined> {
    if (message === undefined) return undefined;
    const { tasks, taskCommands, random } = this.#deps;
    const { task_id: id } = report;
    const task = readForeignTask(message);
    const traceparent = task.traceparent ?? newTraceparent(random, true);
    const hasMessage = task.constraints?.requires_approval !== true;
    const { outcome } = await taskCommands.submissions.adopt(
      { id, task, stated: statedIn(report), kind: 'begun', hasMessage },
      { traceparent, ...placeOf(id, task), isAccepted: true },
    );
    if (outcome === 'conflict') throw IdempotencyConflict(id);
    return outcome === 'deduplicated' ? undefined : tasks.find(id);
  }

  /** Waits for a task that another manager may be storing in response to 'task.started'. */
  async #adopted(report: OfTask): Promise<Task | undefined> {
    if (report.type === 'task.started') return undefined;
    for (let poll = 0; poll < ADOPTION_POLLS; poll++) {
      await sleep(this.#deps.clock, ADOPTION_MS);
      const task = await this.#deps.tasks.find(report.task_id);
      if (task !== undefined) return task;
    }
    return undefined;
  }
}

/** The response for an error, without its stack. */
export function refused(error: unknown): Extract<ReportResponse, { status: 'refused' }> {
  const { code, message } = errorRecord(error);
  return { status: 'refused', error: { code, message } };
}

const waitsForTurn = ({ status, attempt, waiting_for }: Task): boolean =>
  attempt === 0 && (status === 'limited' || (status === 'blocked' && waiting_for.join() === ORDER));

/** The task message in a report, with what its routing key supplies. Throws INVALID_INPUT. */
function messageIn(report: OfTask, known: Task | undefined): TaskMessage | undefined {
  if (report.type !== 'task.started' || report.task === undefined) return undefined;
  const { task_id: id, agent_id: agent, routing_key: key, task } = report;
  if (task.id !== undefined && task.id !== id)
    throw InvalidInput('The report', `its task_id '${id}' is not the id '${task.id}' of its task`);
  // Muster also sends unassigned tasks to an inbox, but those are stored.
  const isAddressed = task.assigned_to === undefined && (known === undefined ? key : known.assigned_to) === agent;
  const addressed = withAddress(task, isAddressed ? agent : undefined);
  // The report does not show who published the message, and only Muster may set the level.
  return { ...withPriorityOfKey(addressed, key ?? ''), defaults: undefined };
}

const statedIn = (report: OfTask): Stated => ({
  ...(report.type === 'task.started' && report.task),
  isUnwrapped: true,
});

function neverStarted({ type, task_id: id }: OfTask): Error {
  const why =
    type === 'task.started'
      ? `no task '${id}' is stored: send the message it came with as 'task'`
      : `task '${id}' was never started: report task.started first, with the message it came with as 'task'`;
  return InvalidInput('The report', why);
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
  const reports = made.get(instance) ?? new Memoized(() => make(instance));
  made.set(instance, reports);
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
    limits: { maxPayload: config.MUSTER_MAX_PAYLOAD },
  });
}
