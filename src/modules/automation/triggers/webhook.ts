// Receives a webhook: reads it, verifies it, and passes it to its trigger. Nothing is parsed before it is verified.

import { UnreadableRequest } from '../../../base/errors/http-errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { decompress } from '../../../base/json/body.js';
import { secretFromEnv } from '../../../base/process/secrets.js';
import { isStoreFull } from '../../../base/redis/memory.js';
import type { TraceExtras } from '../../../base/telemetry/trace-extras.js';
import { readSendersJson } from './body.js';
import type { WebhookCondition } from './contract.js';
import { type Delivered, entryOf, markOfSender, tryDelivery } from './deliver.js';
import { DeliveryRefused, DeliveryTooLarge, HookFailed, HookLimited, HookNotFound, HookNotReady } from './errors.js';
import { tenantOf } from './plan.js';
import type { TriggerHost } from './ports.js';
import { hasEvents, maxBodyBytes } from './rules.js';
import { challengeOf, digest, type Header, jsonIn, receiptsOf, SENDERS } from './senders.js';
import { storeDelivery } from './stored-delivery.js';

export interface Webhook {
  readonly header: Header;
  readonly body: AsyncIterable<Buffer> | readonly Buffer[];
  readonly traceparent: string;
  readonly traceExtras?: TraceExtras | undefined;
  /** Called before a verified body is decoded, and before its JSON is parsed. They throw if memory is short. */
  beforeDecoding(bytes: number): Promise<void>;
  beforeParsing(json: string): void;
}

/**
 * Once this resolves, or rejects with DELIVERY_FAILED, a delivery that matches is stored. Also rejects with
 * TRIGGER_NOT_FOUND, PAYLOAD_TOO_LARGE, DELIVERY_REFUSED, SECRET_UNAVAILABLE, UNREADABLE_REQUEST, RATE_LIMITED or
 * BACKLOG_FULL.
 */
export async function receiveWebhook(
  instance: TriggerHost,
  name: string,
  webhook: Webhook,
): Promise<Delivered & { readonly challenge?: string | undefined }> {
  const trigger = await instance.ports.triggers.find(name);
  if (trigger === undefined || !hasEvents(trigger) || !('webhook' in trigger.spec.when)) throw HookNotFound(name);
  const { when } = trigger.spec;
  const { header, traceparent, traceExtras } = webhook;
  const { idOf, typeOf, signedAt } = SENDERS[when.webhook];
  const read = await readEvent(instance, name, when, webhook);
  if ('error' in read) {
    const about = { id: idOf(header, undefined), type: typeOf(header, undefined) };
    await instance.ports.triggers.record(name, entryOf(instance, about, { outcome: 'refused', reason: read.reason }));
    throw read.error;
  }
  const { event, bodyDigest } = read;
  const arrival = { id: idOf(header, event), type: typeOf(header, event), event };
  const nonce = `${bodyDigest} ${signedAt?.(header) ?? instance.ports.names.name(20)}`;
  const incoming = {
    ...arrival,
    receipts: receiptsOf(when, arrival, bodyDigest, nonce),
    untrusted: markOfSender(trigger.spec),
    traceparent,
    traceExtras,
  };
  const tried = await tryDelivery(instance, trigger, incoming);
  if (!('obstacle' in tried)) return { ...tried, challenge: challengeOf(when, arrival) };
  const refuse = async (error: unknown): Promise<never> => {
    const about = { ...arrival, tenant: tenantOf(trigger.spec, arrival) };
    const reason = errorMessage(error);
    await instance.ports.triggers.record(name, entryOf(instance, about, { outcome: 'refused', reason }));
    throw error;
  };
  // Stored for later, the delivery would take the memory that the cap protects.
  if (tried.obstacle === 'outage' && propertyOf(tried.error, 'code') === 'BACKLOG_FULL') return refuse(tried.error);
  const stored = await storeDelivery(instance, trigger, incoming, tried).catch((error) => {
    if (propertyOf(error, 'code') === 'PAYLOAD_TOO_LARGE') return refuse(error);
    if (tried.obstacle !== 'rate' || !isStoreFull(error)) throw error;
    const seconds = Math.ceil(tried.retryInMs / 1000);
    throw HookLimited(tried.reason, seconds, { details: { retry_after_seconds: seconds } });
  });
  if (stored.outcome === 'failed') throw HookFailed(stored.reason!.replace(/\.$/, ''), stored.task!);
  return stored;
}

type Read =
  | { readonly event: unknown; readonly bodyDigest: string }
  /** The trigger's log gets `reason`, and the sender `error`. */
  | { readonly reason: string; readonly error: MusterError };

/** A function of its own, so that the bytes and the text of a large body are freed before its work is stored. */
async function readEvent(instance: TriggerHost, name: string, when: WebhookCondition, webhook: Webhook): Promise<Read> {
  const limit = maxBodyBytes(instance.config);
  const unreadable = (problem: string): Read => ({
    reason: 'its body cannot be read as JSON',
    error: UnreadableRequest('The body', problem),
  });
  const tooLarge = (): Read => ({ reason: `its body exceeds ${limit} bytes`, error: DeliveryTooLarge(limit) });
  try {
    const body = await receiveBytes(webhook, limit);
    if (body === undefined) return tooLarge();
    const { secrets, problems } = secretsOf(instance, [when.secret_env].flat());
    // The caller is anonymous, so only the log names the variable.
    if (secrets.length === 0) return { reason: problems[0]!, error: HookNotReady(name) };
    const problem = SENDERS[when.webhook].problem(webhook.header, body, secrets, instance.ports.clock.now());
    if (problem !== undefined) return { reason: problem, error: DeliveryRefused(problem) };
    const plain = decompress(body, { contentEncoding: webhook.header('content-encoding'), maxBytes: limit });
    if ('problem' in plain) return plain.isTooLarge ? tooLarge() : unreadable(plain.problem);
    await webhook.beforeDecoding(plain.bytes.length);
    const json = jsonIn(plain.bytes);
    if ('problem' in json) return unreadable(json.problem);
    webhook.beforeParsing(json.text);
    const read = readSendersJson(json.text);
    return 'problem' in read ? unreadable(read.problem) : { event: read.value, bodyDigest: digest(body) };
  } catch (error) {
    // The API lacks the memory. An operator must see that, since some senders never retry.
    if (!(error instanceof MusterError)) throw error;
    return { reason: error.message, error };
  }
}

/** undefined: the body exceeds the limit. The rest is not read. */
async function receiveBytes({ header, body }: Webhook, limit: number): Promise<Buffer | undefined> {
  if (Number(header('content-length')) > limit) return undefined;
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    bytes += chunk.length;
    if (bytes > limit) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** During a rotation, a process may have only one of the variables. */
function secretsOf({ config }: TriggerHost, names: readonly string[]): { secrets: string[]; problems: string[] } {
  const [secrets, problems]: [string[], string[]] = [[], []];
  for (const name of names) {
    try {
      secrets.push(secretFromEnv(config, name));
    } catch (error) {
      if (!(error instanceof MusterError)) throw error;
      problems.push(error.message);
    }
  }
  return { secrets, problems };
}
