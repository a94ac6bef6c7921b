// Passes requests from the broker to an HTTP agent, and its responses back. It refuses the requests that an SDK agent
// would refuse (core/worker/responder.ts), except for lack of capacity, which only the agent knows.

import { z } from 'zod';
import type { Instance } from '../../app/instance.js';
import type { InputCheck } from '../../app/manager/on-behalf/input-check.js';
import { inBackground, reportFailure } from '../../base/async/service.js';
import { isDirectReply, replyExchange } from '../../base/bus/names.js';
import type { IncomingMessage } from '../../base/bus/port.js';
import { InvalidInput, NotSupported } from '../../base/errors/errors.js';
import { errorMessage, errorRecord, propertyOf, withoutStack } from '../../base/errors/record.js';
import { parseMessageBody } from '../../base/json/body.js';
import { digestOf } from '../../base/json/digest.js';
import { encodeResult } from '../../base/json/encode.js';
import { readJson } from '../../base/json/parse.js';
import { redactText } from '../../base/telemetry/redact.js';
import { extrasIn, type TraceExtras } from '../../base/telemetry/trace-extras.js';
import { newTraceparent, parseTraceparent } from '../../base/telemetry/tracing.js';
import { isoTime } from '../../base/time/clock.js';
import { validate } from '../../base/validation/validate.js';
import { completeRequest, selectsStrict, strictRequest, strictResponse } from '../../base/wire/agent-events.js';
import { translate } from '../../base/wire/requests.js';
import { chainOf, type Sponsor, sponsorIn } from '../../core/messaging/requests/chain.js';
import { type RequestEvent, type ResponseEvent, requestEvent } from '../../core/messaging/requests/contract.js';
import { isPushed } from '../../core/messaging/requests/delivery.js';
import { checkSource, RELAYED } from '../../core/messaging/requests/mailbox.js';
import { BUSY, refusesForCallback } from '../../core/messaging/requests/reply.js';
import { sendReply } from '../../core/messaging/requests/send-reply.js';
import { termsIn } from '../../core/messaging/requests/terms.js';
import { UntrustedRefused } from '../../core/queue/task/errors.js';
import { strictest } from '../../core/queue/task/untrusted/contract.js';
import { chainText, guardOf } from '../../core/queue/task/untrusted/rules.js';
import { type AgentRecord, isProcessOf, offers } from '../../core/registry/contract.js';

/** How far the caller's clock may be behind before its requests count as expired too early. */
const CLOCK_SKEW_MS = 2000;
const LATE_RESPONSE_MS = 60_000;

export type Outcome = Pick<ResponseEvent, 'status' | 'result' | 'error' | 'untrusted'> & {
  readonly retryable?: boolean | undefined;
  readonly retry_after_seconds?: number | undefined;
};

export interface RelayedRequest extends Sponsor {
  readonly request: RequestEvent;
  /** An encoded `returnAddress`. The agent carries it, since any API process may get the response. */
  readonly reply_to: string;
  readonly traceparent: string;
  readonly trace_extras?: TraceExtras | undefined;
  readonly chain: string;
  /** See Terms. */
  readonly hold_seconds?: number | undefined;
  readonly waited_seconds?: number | undefined;
  readonly attempt?: number | undefined;
  readonly call_id?: string | undefined;
  /** For a broadcast that the agent must acknowledge. */
  readonly receipt?: string;
  readonly may_repeat?: boolean;
}

const returnAddress = z.strictObject({
  /** The routing key of the reply. Absent if the caller wants none. */
  key: z
    .string()
    .refine((key) => Buffer.byteLength(key) <= 255)
    .optional(),
  /** For a direct reply: the caller's AMQP correlation id. */
  correlation: z.string().max(255).optional(),
  request: requestEvent.shape.event_id,
  source: requestEvent.shape.source_agent,
  action: requestEvent.shape.action,
  since: z.number(),
  untrusted: requestEvent.shape.untrusted,
  /** The caller has selected the strict form. */
  strict: z.literal(true).optional(),
});

export const busy = (agent: string, why: string): Outcome => ({
  status: 'error',
  error: { code: BUSY, message: `Agent '${agent}' is not accepting requests: ${why}` },
});

/** The request in a message. Undefined if it is none, is malformed, or its caller has stopped waiting. */
export function readRequest(
  { ports, config, emitter, losses }: Instance,
  message: IncomingMessage,
): RelayedRequest | undefined {
  if (message.type === 'control') return undefined;
  try {
    const request = validate(
      requestEvent,
      translate({}, requestEvent, parseMessageBody(message, config.MUSTER_MAX_PAYLOAD, 'The request')),
      'The request',
    );
    checkSource(config.MUSTER_IDENTITY, config.MUSTER_PREFIX, request.source_agent, message.userId);
    if (refusesForCallback(losses, undefined, request, message.replyTo !== undefined)) return undefined;
    const since = ports.clock.now();
    // Python writes a time without an offset for both UTC and local time, so such a time does not give the age.
    const createdAt = /(?:Z|[+-]\d\d:?\d\d)$/i.test(request.created_at) ? Date.parse(request.created_at) : since;
    // Nobody waits for a broadcast without a reply address, so it never expires.
    const isAwaited = request.target_agent !== '*' || message.replyTo !== undefined;
    const waitedMs = (isAwaited && Math.max(0, since - createdAt - CLOCK_SKEW_MS)) || 0;
    const timeout_seconds = request.timeout_seconds - waitedMs / 1000;
    if (timeout_seconds <= 0) return undefined;
    const { event_id, source_agent: source, action, untrusted } = request;
    const strict = selectsStrict(message.headers) || undefined;
    const correlation = isDirectReply(message.replyTo) ? message.correlationId : undefined;
    const address = { key: message.replyTo, correlation, request: event_id, source, action, since, untrusted, strict };
    const { traceparent } = message.headers;
    const isTraced = typeof traceparent === 'string' && parseTraceparent(traceparent) !== undefined;
    const terms = termsIn(message.headers);
    return {
      request: { ...request, timeout_seconds },
      reply_to: Buffer.from(JSON.stringify(address)).toString('base64url'),
      traceparent: isTraced ? traceparent : newTraceparent(ports.random, true),
      trace_extras: extrasIn(message.headers),
      chain: chainOf(message.headers, untrusted),
      ...sponsorIn(message.headers),
      hold_seconds: terms.holdMs && terms.holdMs / 1000,
      waited_seconds: terms.waitedMs && terms.waitedMs / 1000,
      attempt: terms.attempt,
      call_id: terms.call,
    };
  } catch (error) {
    emitter.emit('message.malformed', { queue: 'requests', problem: errorMessage(error) });
    return undefined;
  }
}

/** Whether it is a broadcast that the agent does not ignore. */
export function isBroadcastFor(agent: AgentRecord, { target_agent: target, action, exclude }: RequestEvent): boolean {
  const isExcluded = Array.isArray(exclude) && exclude.some((id) => isProcessOf(agent, String(id)));
  return target === '*' && !isExcluded && offers(agent, action);
}

/** Whether the agent gets the request. If not, the caller is told why, unless the agent ignores it as a broadcast. */
export function admit(
  instance: Instance,
  agent: AgentRecord,
  relayed: RelayedRequest,
  check: InputCheck | undefined,
): boolean {
  if (relayed.request.target_agent === '*' && !isBroadcastFor(agent, relayed.request)) return false;
  const refusal = refusalOf(agent, relayed.request, check);
  if (refusal !== undefined) respondOrReport(instance, agent.agent_id, relayed.reply_to, refusal);
  return refusal === undefined;
}

/** An admitted request in the form that the agent receives. */
export function requestFor(agent: AgentRecord, request: RequestEvent): RequestEvent {
  if (agent.strict_events !== true) return isPushed(agent) ? completeRequest(request) : request;
  // admit() has applied the exclusions.
  const { exclude: _, ...event } = request;
  return strictRequest(event as RequestEvent);
}

function refusalOf(agent: AgentRecord, request: RequestEvent, check: InputCheck | undefined): Outcome | undefined {
  const { agent_id: id, capabilities, draining } = agent;
  if (draining && request.target_agent !== '*') return busy(id, 'it is draining');
  const offered = capabilities.map(({ name }) => name);
  try {
    if (!offered.includes(request.action))
      throw NotSupported(`Agent '${id}' does not offer '${request.action}'`, `It offers: ${offered.join(', ')}`);
    if (request.untrusted !== undefined && guardOf([agent], request.action, request.untrusted) !== undefined)
      throw UntrustedRefused(request.action, chainText(request.untrusted), true);
    check?.(request.action, request.parameters);
    return undefined;
  } catch (error) {
    return { status: 'error', error: { ...withoutStack(errorRecord(error)) } };
  }
}

const addressId = (agent: string, request: string): string => digestOf([agent, request]);

/** Lets the agent respond by the request's id. Never rejects, since `reply_to` works without the store. */
export function keepReturnAddress({ ports, emitter }: Instance, agent: string, relayed: RelayedRequest): Promise<void> {
  const { request, reply_to } = relayed;
  const keepMs = Math.ceil(request.timeout_seconds * 1000) + LATE_RESPONSE_MS;
  return ports.returnAddresses
    .put(addressId(agent, request.event_id), reply_to, keepMs)
    .catch((error) => reportFailure(emitter, 'return address', error));
}

/** The `reply_to` of a request that the agent has claimed. Rejects with INVALID_INPUT or STORE_UNAVAILABLE. */
export async function returnAddressOf({ ports }: Instance, agent: string, request: string): Promise<string> {
  const found = await ports.returnAddresses.find(addressId(agent, request));
  if (found !== undefined) return found;
  const problem = `request_id: agent '${agent}' has no such request, or it has timed out; send the \`event_id\` of a claimed request`;
  throw InvalidInput('The response', problem);
}

/** Sends the agent's response to the caller, who ignores a repeat. Rejects with INVALID_INPUT or an error of the bus. */
export async function respond(instance: Instance, agent: string, replyTo: string, outcome: Outcome): Promise<void> {
  const { ports, config, emitter } = instance;
  const read = readJson(Buffer.from(replyTo, 'base64url'));
  const address = returnAddress.safeParse('value' in read ? read.value : undefined).data;
  if (address === undefined) throw InvalidInput('The response', "reply_to: send the request's `reply_to` unchanged");
  const { key, request, source, action, since } = address;
  const { status, result = null, error, retryable, retry_after_seconds: seconds } = outcome;
  const now = ports.clock.now();
  const duration_ms = Math.max(0, now - since);
  if (error?.code !== BUSY) emitter.emit('request.served', { agent, action, status, duration_ms });
  if (key === undefined) {
    if (error?.code === BUSY) instance.losses.add({ kind: 'broadcast', name: action, reason: 'declined', agent });
    else if (error != null)
      emitter.emit('loop.failed', { loop: `broadcast ${action}`, error: redactText(error.message) });
    return;
  }
  const response: ResponseEvent = {
    event_type: 'agent_response',
    event_id: ports.names.runId(),
    request_id: request,
    source_agent: agent,
    target_agent: source,
    status,
    ...(status === 'success'
      ? { result }
      : { result: result ?? undefined, error: error && { code: error.code, message: redactText(error.message) } }),
    untrusted: strictest([address.untrusted, outcome.untrusted]),
    ...(!address.strict && { retryable, retry_after_ms: seconds && seconds * 1000 }),
    duration_ms,
    created_at: isoTime(now),
  };
  const message = {
    exchange: replyExchange(config.MUSTER_PREFIX, key),
    routingKey: key,
    body: Buffer.from(
      encodeResult(address.strict ? strictResponse(response) : response, `The response to '${action}'`),
    ),
    persistent: false,
    type: 'agent_response',
    messageId: response.event_id,
    correlationId: address.correlation ?? request,
    headers: { [RELAYED]: true },
  };
  await ports.bus.publish(message).catch((refused) => {
    // The agent repeats the call while the broker is unavailable, but must not wait for a caller that may have exited.
    if (propertyOf(refused, 'code') !== 'UNROUTABLE') throw refused;
    if (isDirectReply(key)) return;
    const limits = { leftMs: LATE_RESPONSE_MS, awaitsCaller: () => true, signal: instance.ending };
    inBackground(emitter, 'reply', sendReply(ports, message, limits));
  });
}

/** Like respond(), where nobody can repeat the call. If it fails, the caller of the request times out. */
export function respondOrReport(instance: Instance, agent: string, replyTo: string, outcome: Outcome): void {
  respond(instance, agent, replyTo, outcome).catch((error) => reportFailure(instance.emitter, 'reply', error));
}
