// Decides whether a bus-only agent may start the task of a message. The agent forwards the message, and the manager
// takes it through the claim and the checks of every other agent. Whatever the response, the agent then acknowledges
// the message: its lease protects a task that it runs, and any other task gets a new message when it needs one.

import { hash } from 'node:crypto';
import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { withExpiry } from '../../../base/bus/codec.js';
import {
  COPY_HEADER,
  EXPIRES_HEADER,
  exchangeName,
  inboxQueue,
  plainKey,
  REPLY_HEADER,
} from '../../../base/bus/names.js';
import type { Delivery, HeaderValue, IncomingMessage } from '../../../base/bus/port.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { errorRecord } from '../../../base/errors/record.js';
import { sleep } from '../../../base/time/clock.js';
import { agentBreaker } from '../../../core/policies/breakers/rules.js';
import { announceStart, type Claimer, claimTask, readTask } from '../../../core/queue/attempt/claim.js';
import type { ClaimedTask } from '../../../core/queue/attempt/claimed.js';
import { decodeTask } from '../../../core/queue/deliver/read-message.js';
import { unpack } from '../../../core/queue/deliver/release-0.6/unpack.js';
import type { AgentRecord } from '../../../core/registry/contract.js';
import type { ReportedDelivery, ReportResponse } from '../../../core/tasks/bus-only/contract.js';
import { refused } from '../../../core/tasks/bus-only/reports.js';
import type { Instance } from '../../instance.js';
import { deliverable } from './claimed-task.js';
import { inputCheckOf } from './input-check.js';
import { passesBreakers } from './probe.js';

const NUMERIC_HEADERS: ReadonlySet<string> = new Set(['x-muster-attempt', COPY_HEADER, EXPIRES_HEADER]);

/** Records how the claim settles the agent's message. */
class ForwardedDelivery implements Delivery {
  readonly message: IncomingMessage;
  readonly #report: Pick<Delivery, 'lost'>;
  settled: 'ack' | 'requeue' | 'reject' | undefined;

  constructor(message: IncomingMessage, report: Pick<Delivery, 'lost'>) {
    this.message = message;
    this.#report = report;
  }

  get lost(): boolean {
    return this.#report.lost;
  }

  ack = () => this.#settle('ack');
  requeue = () => this.#settle('requeue');
  reject = () => this.#settle('reject');
  lighten(): void {}

  #settle(how: ForwardedDelivery['settled']): 'sent' {
    this.settled = how;
    return 'sent';
  }
}

/**
 * Safe to repeat: the same nonce gets the same attempt. Resolves to undefined if RabbitMQ delivers `report` again.
 * Rejects with a retryable error while Redis is unavailable.
 */
export async function answerStart(
  instance: Instance,
  agent: AgentRecord,
  sent: ReportedDelivery,
  report: Pick<Delivery, 'lost'>,
): Promise<ReportResponse | undefined> {
  const delivery = new ForwardedDelivery(messageOf(instance, agent, sent), report);
  const packed = unpack(delivery.message)?.map(({ messageId }) => messageId!);
  if (packed !== undefined) {
    // From the store, because an agent must not make a manager publish what it likes.
    await Promise.all(packed.map((id) => instance.ports.tasks.messageGone(id)));
    return { status: 'stale', task_id: packed[0]! };
  }
  const claimer = claimerOf(instance, agent, sent.nonce);
  const task = await readTask(instance, delivery, claimer, { storesFirst: true });
  const claimed = task && (await claimTask(instance, task, delivery, claimer));
  if (claimed !== undefined) return admit(instance, agent, claimed);
  if (report.lost) return undefined;
  if (task === undefined) return answerDropped(instance, delivery);
  if (delivery.settled === 'requeue') {
    await instance.ports.tasks.messageGone(task.id);
    // The agent keeps consuming. While it waits for this response, other agents can take the message.
    await sleep(instance.ports.clock, RETRY_DELAY_MS);
  }
  return { status: 'stale', task_id: task.id };
}

function messageOf({ config, ports }: Instance, agent: AgentRecord, sent: ReportedDelivery): IncomingMessage {
  const { MUSTER_PREFIX: prefix } = config;
  const headers: Record<string, HeaderValue> = {};
  for (const [name, value] of Object.entries(sent.headers ?? {}))
    if (typeof value !== 'object') headers[name] = NUMERIC_HEADERS.has(name) ? Number(value) : (value as HeaderValue);
  // An agent that does not report the property must not make a valid request for a reply invalid.
  if (!sent.reply_to) delete headers[REPLY_HEADER];
  const key = plainKey(sent.routing_key);
  const isShared = key.startsWith('task.');
  return {
    exchange: exchangeName(prefix, isShared ? 'task' : 'agent'),
    routingKey: isShared ? sent.routing_key : agent.agent_id,
    queue: isShared ? `${prefix}.${key}` : inboxQueue(prefix, agent.agent_id),
    redelivered: sent.redelivered === true,
    body: Buffer.from(sent.body),
    // Go has '' for an absent property.
    messageId: sent.message_id || undefined,
    appId: sent.app_id || undefined,
    contentType: sent.content_type || undefined,
    replyTo: sent.reply_to || undefined,
    correlationId: sent.correlation_id || undefined,
    userId: sent.user_id || undefined,
    headers: withExpiry(headers, sent.expiration, ports.clock),
  };
}

function claimerOf(instance: Instance, agent: AgentRecord, nonce: string): Claimer {
  return {
    holder: agent.instance,
    nonce: Number.parseInt(hash('sha256', nonce, 'hex').slice(0, 12), 16),
    isOver: false,
    ready: ({ id }) => takesTask(instance, agent, id),
    knows: () => false,
    onHeld({ id, message: { capability } }, _by, delivery) {
      instance.emitter.emit('task.duplicate', { task: id, capability, state: 'running' });
      delivery.ack();
    },
  };
}

/** False if an SDK agent would not have consumed the message. */
async function takesTask({ ports, breakers }: Instance, agent: AgentRecord, id: string): Promise<boolean> {
  const task = await ports.tasks.find(id);
  if (task === undefined || (task.status === 'running' && task.agent === agent.instance)) return true;
  return (
    !agent.draining &&
    agent.capabilities.some(({ name }) => name === task.capability) &&
    breakers.known.admission(agentBreaker(task.capability, agent.agent_id)) !== 'refuse'
  );
}

async function admit(instance: Instance, agent: AgentRecord, claimed: ClaimedTask): Promise<ReportResponse> {
  const { grant, message, root } = claimed;
  const stale = { status: 'stale', task_id: grant.id } as const;
  if (claimed.isRepeat !== true) {
    await announceStart(instance, grant, message, agent.agent_id, root);
    if (!(await passesBreakers(instance, agent.instance, claimed))) return stale;
  }
  try {
    const task = await deliverable(instance, agent.instance, claimed, inputCheckOf(agent.capabilities));
    if (task === undefined) return stale;
    // No report says that a handler is still running after its timeout, so the grace period is granted in advance.
    const { timeout_seconds: timeout, grace_seconds: grace } = task;
    if (timeout && grace) await instance.ports.tasks.extend(grant.id, grant.token, Math.ceil((timeout + grace) * 1000));
    // A large input would not fit into the response.
    const { parameters, parameters_blob, tenant } = message;
    const input = parameters_blob === undefined ? (parameters ?? {}) : null;
    return { status: 'accepted', task: { ...task, parameters: input, parameters_blob, tenant } };
  } catch (error) {
    if (errorRecord(error).code === 'LEASE_LOST') return stale;
    throw error;
  }
}

/** The response for a message that was merged, replaced, deferred or dead-lettered. */
function answerDropped({ config }: Instance, { message, settled }: ForwardedDelivery): ReportResponse {
  let response: ReportResponse;
  try {
    response = { status: 'stale', task_id: decodeTask(message, { maxPayload: config.MUSTER_MAX_PAYLOAD }).id };
  } catch (error) {
    response = refused(error);
  }
  if (settled === 'ack') return response;
  // The message could not be dead-lettered, so the report that contains it is.
  throw InvalidInput('The delivery', response.status === 'refused' ? response.error.message : 'it cannot be stored');
}
