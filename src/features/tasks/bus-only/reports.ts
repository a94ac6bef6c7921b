// Handles the reports of bus-only agents about themselves and their tasks. These agents have no Redis connection, so
// managers claim and settle tasks on their behalf. The holder of such a task is 'bus:<agent id>'.

import { Memoized } from '../../../base/async/memoized.js';
import { Turns } from '../../../base/async/turns.js';
import type { Bus, Delivery, IncomingMessage } from '../../../base/bus/port.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { Forbidden } from '../../../base/errors/http-errors.js';
import { errorRecord } from '../../../base/errors/record.js';
import { reportedAdvice } from '../../../base/errors/reported-advice.js';
import { BUS_ONLY } from '../../../base/instances.js';
import { newTraceparent } from '../../../base/telemetry/tracing.js';
import { sleep } from '../../../base/time/clock.js';
import { validate } from '../../../base/validation/validate.js';
import { type IdentityRule, senderProblem } from '../../access/identity.js';
import type { Instance } from '../../instance.js';
import { discardUnfinished } from '../../output/discard.js';
import type { OutputStore } from '../../output/store.js';
import { AgentNotFound } from '../../registry/errors.js';
import type { AgentStore } from '../../registry/store.js';
import { reportUnenforced } from '../../registry/unenforced.js';
import { claimReported } from '../attempts/claim.js';
import { failedWith } from '../attempts/settle.js';
import { heldAttempt, type SettleForDeps, settleFor, settleForDeps } from '../attempts/settle-on-behalf.js';
import type { Task } from '../contract.js';
import { openAgentQueues } from '../dispatch/agent-queues.js';
import { misnamedIn, parseBody, readForeignTask, withPriorityOfKey } from '../dispatch/read-message.js';
import { IdempotencyConflict } from '../errors.js';
import { type Lineage, placeOf } from '../lineage.js';
import { type Limits, prepareForeign, type Stated } from '../prepare.js';
import type { AttemptEnd } from '../rules/verdict.js';
import type { NewTask } from '../store-types.js';
import { withoutDebounce } from '../unique.js';
import { guardOf } from '../untrusted/rules.js';
import { type Report, type ReportResponse, report as reportSchema } from './contract.js';

export interface ReportsDeps extends SettleForDeps {
  readonly bus: Bus;
  readonly agents: AgentStore;
  readonly output: OutputStore;
  readonly prefix: string;
  readonly heartbeatMs: number;
  readonly limits: Limits;
  /** Whether a report must carry the RabbitMQ user that sent it. Default: auto. */
  readonly identity?: IdentityRule;
}

/** An agent is considered lost after this many missed heartbeats. */
const MISSED = 3;
const ACCEPTED = { status: 'accepted' } as const;
/** The interval and number of polls for a task that another manager may be storing concurrently. */
const ADOPTION_MS = 250;
const ADOPTION_POLLS = 8;

/** The fields of each report type. Unknown fields are allowed unless they look like a misnamed field (SYNONYMS). */
const FIELDS = new Map(reportSchema.options.map(({ shape }) => [shape.type.value, Object.keys(shape)]));
const SYNONYMS = {
  output: ['result', 'results', 'value', 'returnvalue', 'response'],
  error: ['exception'],
  task: ['message'],
  holding: ['held'],
} as const;

type OfTask = Extract<Report, { task_id: string }>;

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
   */
  async take(delivery: Delivery): Promise<ReportResponse> {
    const report = readReport(delivery.message);
    const agent = report.type === 'agent.register' ? report.agent.agent_id : report.agent_id;
    const { identity = 'auto', prefix } = this.#deps;
    const why = senderProblem(identity, prefix, agent, delivery.message.userId);
    // Otherwise any user that may publish reports could end the tasks of any agent.
    if (why !== undefined) throw Forbidden(`To report as agent '${agent}'`, why);
    return this.handle(report);
  }

  /** Handles a report whose sender is already authorized, such as one received over HTTP. */
  handle(report: Report): Promise<ReportResponse> {
    return this.#turns.run([subjectOf(report)], () => this.#apply(report));
  }

  async #apply(report: Report): Promise<ReportResponse> {
    switch (report.type) {
      case 'agent.register':
        await this.#register(report.agent);
        return ACCEPTED;
      case 'agent.heartbeat':
        return this.#beat(report.agent_id, report.holding);
      case 'agent.leave':
        if (await this.#deps.agents.leave(report.agent_id, holderOf(report.agent_id), 'stopped')) {
          this.#deps.emitter.emit('agent.left', {
            agent: report.agent_id,
            instance: holderOf(report.agent_id),
            reason: 'stopped',
          });
        }
        return ACCEPTED;
      default:
        return (await this.#ofTask(report)) ? ACCEPTED : { status: 'stale', task_id: report.task_id };
    }
  }

  get #leaseMs(): number {
    return this.#deps.heartbeatMs * MISSED;
  }

  /**
   * Renews an agent's lease. An agent that was considered lost does not know it, so it is registered again from its
   * stored card. The response lists the tasks that it has lost.
   */
  async #beat(id: string, holding: readonly string[] | undefined): Promise<ReportResponse> {
    const { agents, tasks } = this.#deps;
    const holder = holderOf(id);
    const rejoined = (await agents.beat(holder, this.#leaseMs)) === 'lost';
    if (rejoined) {
      const record = await agents.find(id);
      if (record?.instance !== holder) return { status: 'refused', error: withoutStack(AgentNotFound(id)) };
      await this.#register(record);
    }
    const held = new Set(holding === undefined || holding.length === 0 ? [] : await tasks.held(holder));
    const lost = holding?.filter((task) => !held.has(task));
    return { ...ACCEPTED, ...(rejoined ? { rejoined } : {}), lost };
  }

  async #register(card: Extract<Report, { type: 'agent.register' }>['agent']): Promise<void> {
    const { agents, emitter } = this.#deps;
    const instance = holderOf(card.agent_id);
    const names = card.capabilities.map((capability) => capability.name);
    const all = [card, ...(await agents.all()).filter(({ agent_id: id }) => id !== card.agent_id)];
    const guarded = names.find((name) => guardOf(all, name) !== undefined);
    if (guarded !== undefined)
      throw InvalidInput(
        'The agent card',
        `'${guarded}' is guarded against untrusted work, which Muster cannot enforce for an agent that takes its tasks from RabbitMQ itself; use the SDK or the HTTP API`,
      );
    await openAgentQueues(this.#deps, card.agent_id, names);
    const joined = await agents.join(card, instance, 'bus', this.#leaseMs);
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
  async #ofTask(report: OfTask): Promise<boolean> {
    const { tasks, taskCommands, emitter } = this.#deps;
    const holder = holderOf(report.agent_id);
    const record = this.#recordOf(report);
    const known = await tasks.find(report.task_id);
    if (
      known !== undefined &&
      record !== undefined &&
      !(await taskCommands.submissions.isStored(record, statedIn(report)))
    )
      throw IdempotencyConflict(report.task_id);
    const task = known ?? (await this.#adopt(report, record)) ?? (await this.#adopted(report));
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
    const by = { holder, redelivered, attempt: report.attempt, copy };
    const grant = over ? undefined : await claimReported(this.#deps, task, by);
    if (grant === undefined) {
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

  /** The record for the task message in the report. A published task may not be stored yet. */
  #recordOf(report: OfTask): NewTask | undefined {
    if (report.type !== 'task.started' || report.task === undefined) return undefined;
    const { task_id: id, task } = report;
    if (task.id !== undefined && task.id !== id)
      throw InvalidInput('The report', `its task_id '${id}' is not the id '${task.id}' of its task`);
    const traceparent = task.traceparent ?? newTraceparent(this.#deps.random, true);
    return prepareForeign(id, withPriorityOfKey(task, report.routing_key ?? ''), traceparent, this.#deps.limits);
  }

  async #adopt(report: OfTask, record: NewTask | undefined): Promise<Task | undefined> {
    if (record === undefined || report.type !== 'task.started') return undefined;
    readForeignTask(report.task);
    const { tasks, taskCommands } = this.#deps;
    const { id, body } = record;
    const message = JSON.parse(body) as Lineage & { traceparent: string };
    // Drop what would delay the task: the agent has already started, and the task would otherwise run again later.
    const { notBefore: _, orderKey: __, ...begun } = withoutDebounce(record);
    const origin = { traceparent: message.traceparent, ...placeOf(id, message), isAccepted: true };
    const { outcome } = await taskCommands.submissions.adopt(begun, origin, statedIn(report));
    if (outcome === 'conflict') throw IdempotencyConflict(id);
    return outcome === 'stored' ? tasks.find(id) : undefined;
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

/** Throws MALFORMED or INVALID_INPUT. */
export function readReport(message: IncomingMessage): Report {
  const body = parseBody(message) as { type?: unknown } | null;
  // The type may be in the AMQP property only.
  const typed =
    typeof body === 'object' && body !== null && body.type === undefined ? { ...body, type: message.type } : body;
  const { type, task_id: task } = (typed ?? {}) as { readonly type?: unknown; readonly task_id?: unknown };
  if (String(type).startsWith('task.') && task === undefined)
    throw InvalidInput(
      'The report',
      "it has no task_id. If the message of the task has no id in its body, its publisher must set the field 'id'",
    );
  const report = validate(reportSchema, typed, 'The report');
  const misnamed = misnamedIn(report, FIELDS.get(report.type) ?? [], SYNONYMS);
  if (misnamed !== undefined) throw InvalidInput('The report', misnamed);
  return report;
}

/** The code and message of an error, for other programs. */
export function withoutStack(error: unknown): { code: string; message: string } {
  const { code, message } = errorRecord(error);
  return { code, message };
}

const statedIn = (report: OfTask): Stated => ({
  priority: report.type === 'task.started' ? report.task?.priority : undefined,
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

const made = new WeakMap<Instance, Memoized<Reports>>();

/** Returns one shared object per instance, so that reports on a task are handled in order. */
export function reportsOf(instance: Instance): Promise<Reports> {
  const reports = made.get(instance) ?? new Memoized(() => make(instance));
  made.set(instance, reports);
  return reports.get();
}

async function make(instance: Instance): Promise<Reports> {
  const { ports, config } = instance;
  return new Reports({
    ...(await settleForDeps(instance)),
    bus: ports.bus,
    agents: ports.agents,
    output: ports.output,
    prefix: config.MUSTER_PREFIX,
    heartbeatMs: config.MUSTER_HEARTBEAT_MS,
    limits: { maxPayload: config.MUSTER_MAX_PAYLOAD },
  });
}
