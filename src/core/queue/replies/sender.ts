// Publishes the replies in the outbox (store.ts), and removes each after the broker's confirm. If a manager is killed
// in between, another publishes the reply again. A reply that the broker refuses is retried until it is accepted.
//
// A reply goes only to a queue of the login that asked for it, or to a granted destination (destinations.ts). It contains
// an outcome only if the task was stored with a request of that same requester.

import { exponentialMs } from '../../../base/async/backoff.js';
import { repeat, reportFailure, type Service } from '../../../base/async/service.js';
import { isDirectReply } from '../../../base/bus/names.js';
import { errorMessage, propertyOf, withoutStack } from '../../../base/errors/record.js';
import { brokerUserOf, isAgentUser } from '../../access/identity.js';
import type { Emitter } from '../../emitter.js';
import type { CoreInstance } from '../../instance.js';
import { WORK_POLL_MS, whenPending } from '../../pending-work.js';
import { ReplyUnavailable, RunReplyUnavailable } from '../task/errors.js';
import { addressOfDestination, destinationProblem } from './destinations.js';
import { refusalOf } from './owe.js';
import { isOwedEvent, type OwedEventDeps, publishOwedEvent } from './owed-events.js';
import { type ReplyFormat, type ReplyRequest, requesterOf } from './request.js';
import type { ReplyStore, ReservedReply, SettledReply } from './store.js';

const LOOP = 'replies';
const BATCH = 200;
const MAX_DELAY_MS = 300_000;

/** Evaluates the template of a trigger. */
export type RenderReply = (
  format: ReplyFormat,
  reply: object,
) => { readonly body: string; readonly contentType: string };

/** Builds the reply to a run. Resolves to undefined while the run is unfinished. */
export type ReadRunReply = (id: string) => Promise<Pick<ReservedReply, 'outcome' | 'traceparent'> | undefined>;

interface ReplySenderDeps extends OwedEventDeps {
  readonly tasks: ReplyStore & OwedEventDeps['tasks'];
  readonly emitter: Emitter;
  /** Whether Muster's own processes forward messages with this login. */
  readonly isForwarder: (login: string) => boolean;
  readonly render: RenderReply;
  readonly whyNotGranted: (destination: string) => Promise<string | undefined>;
  readonly readRun: ReadRunReply;
}

/** Runs on every manager. */
export function replySender(
  { ports, emitter, config }: CoreInstance,
  render: RenderReply,
  readRun: ReadRunReply,
): Service {
  const { MUSTER_PREFIX: prefix } = config;
  // Without identities, Muster's processes send no user_id.
  const isAnonymous = config.MUSTER_IDENTITY === 'off' || ports.bus.isAnonymous === true;
  const own = isAnonymous ? '' : decodeURIComponent(brokerUserOf(config.AMQP_URL) ?? 'guest');
  const isForwarder = (login: string): boolean => login === own || isAgentUser(prefix, login);
  const whyNotGranted = (destination: string) => destinationProblem({ ports, config }, destination);
  const hasAliases = config.MUSTER_EVENT_ALIASES === 'on';
  const deps = {
    bus: ports.bus,
    tasks: ports.tasks,
    emitter,
    prefix,
    isForwarder,
    render,
    whyNotGranted,
    readRun,
    hasAliases,
  };
  const turn = async (signal: AbortSignal): Promise<void> => {
    while (await sendDueReplies(deps)) if (signal.aborted) return;
  };
  const iteration = whenPending(ports.pendingWork, 'replies', turn);
  return repeat(LOOP, iteration, { clock: ports.clock, emitter, everyMs: WORK_POLL_MS });
}

/** Resolves to true if more may be due. */
async function sendDueReplies(deps: ReplySenderDeps): Promise<boolean> {
  if (deps.bus.state !== 'ready') return false;
  const due = await deps.tasks.reserveReplies(BATCH);
  if (due.length === 0) return false;
  const withOutcome = async (reply: ReservedReply) => ({
    ...reply,
    ...(reply.isRun && (await deps.readRun(reply.id))),
  });
  const settled = await Promise.all(
    due.map(async (reply) =>
      isOwedEvent(reply.request) ? announce(deps, reply) : send(deps, await withOutcome(reply)),
    ),
  );
  await deps.tasks.settleReplies(settled);
  for (const problem of new Set(settled.flatMap(({ problem }) => problem ?? [])))
    reportFailure(deps.emitter, LOOP, problem);
  return true;
}

async function announce(deps: ReplySenderDeps, reserved: ReservedReply): Promise<SettledReply> {
  try {
    await publishOwedEvent(deps, reserved);
    return reserved;
  } catch (error) {
    reportFailure(deps.emitter, LOOP, error);
    return { ...reserved, retryInMs: exponentialMs(500, MAX_DELAY_MS, reserved.tries) };
  }
}

function unroutable({ queue, granted }: ReplyRequest): string {
  if (granted === true) return `no queue receives what is sent to '${queue}'. Its owner must declare or bind one`;
  return `the reply queue '${queue}' does not exist. Its publisher must declare it, and needs 'replies: true' in the roster`;
}

async function send(deps: ReplySenderDeps, reserved: ReservedReply): Promise<SettledReply> {
  const request = JSON.parse(reserved.request) as ReplyRequest;
  const { queue } = request;
  const id = request.refusal === undefined ? reserved.id : request.refusal.id;
  const later = { ...reserved, retryInMs: exponentialMs(500, MAX_DELAY_MS, reserved.tries) };
  const requester = requesterOf(deps.prefix, request, deps.isForwarder);
  if (requester === undefined) {
    const problem = 'the queue does not belong to the login that sent the message';
    deps.emitter.emit('reply.dropped', { task: id, queue, problem });
    return reserved;
  }
  const body = bodyFor(deps, requester, request, reserved);
  if (body === undefined) return later;
  try {
    const problem = request.granted && (await deps.whyNotGranted(queue));
    if (problem !== undefined) return { ...later, problem };
    await publish(
      deps,
      { ...request, traceparent: request.traceparent ?? reserved.traceparent },
      id,
      body,
      reserved.isRun ?? request.isRun,
    );
    return reserved;
  } catch (error) {
    if (propertyOf(error, 'code') !== 'UNROUTABLE') return { ...later, problem: errorMessage(error) };
    if (!queue.startsWith('amq.')) return { ...later, problem: unroutable(request) };
    // Only RabbitMQ can create such a name. It may return a direct reply even though it has delivered it.
    if (!isDirectReply(queue)) deps.emitter.emit('reply.dropped', { task: id, queue, problem: 'its caller has left' });
    return reserved;
  }
}

/** Returns undefined while the task is unfinished. */
function bodyFor(
  { prefix, isForwarder }: ReplySenderDeps,
  requester: string,
  { refusal, granted }: ReplyRequest,
  { id, ofTask, outcome, isRun }: ReservedReply,
): string | undefined {
  if (refusal !== undefined) return JSON.stringify(refusal);
  if (ofTask !== undefined && requesterOf(prefix, JSON.parse(ofTask), isForwarder) === requester) return outcome;
  const how = granted === true ? 'a request for a reply' : 'a reply queue of your login';
  const error = isRun
    ? RunReplyUnavailable(id, `it is not stored with ${how}`, id)
    : ReplyUnavailable(id, `it is not stored with ${how}, or has the input of another`);
  return JSON.stringify(refusalOf(id, error));
}

async function publish(
  { bus, render }: ReplySenderDeps,
  { queue, granted, correlationId, traceparent, format }: ReplyRequest,
  id: string | undefined,
  json: string,
  isRun = false,
): Promise<void> {
  const sendAs = (reply: { readonly status: string }, text: string): Promise<void> => {
    const { body, contentType } = format === undefined ? { body: text, contentType: undefined } : render(format, reply);
    return bus.publish({
      ...(granted === true ? addressOfDestination(queue) : { exchange: '', routingKey: queue }),
      body: Buffer.from(body),
      contentType,
      correlationId: correlationId ?? id,
      type: isRun ? 'run_reply' : 'task_reply',
      appId: 'muster',
      headers: { 'x-muster-status': reply.status, ...(traceparent && { traceparent }) },
      // Waiting for one publisher's full queue would delay the replies to all others.
      failsOnNack: true,
    });
  };
  const refuseAsTooLarge = (task: string): Promise<void> => {
    const refusal = refusalOf(task, ReplyUnavailable(task, 'its outcome is too large for a message'));
    return sendAs(refusal, JSON.stringify(refusal));
  };
  const reply = JSON.parse(json);
  // A template would take the missing output for null.
  if (format !== undefined && reply.output_blob !== undefined) return refuseAsTooLarge(reply.id);
  // The callers of a trigger or the outbox are outside the fleet.
  const hasStack = granted === true && reply.error !== undefined;
  const shown = hasStack ? { ...reply, error: withoutStack(reply.error) } : reply;
  try {
    await sendAs(shown, hasStack ? JSON.stringify(shown) : json);
  } catch (error) {
    const code = propertyOf(error, 'code');
    if (id === undefined || (code !== 'PAYLOAD_TOO_LARGE' && code !== 'MESSAGE_REFUSED')) throw error;
    await refuseAsTooLarge(id);
  }
}
