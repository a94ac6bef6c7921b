// A delivery that cannot become work when it arrives is stored as a task of DELIVERY_CAPABILITY. Managers run that task
// with the trigger's current definition, so it has the retries, dead letters and replays of any task.

import { gzipSync } from 'node:zlib';
import { exponentialMs } from '../../../base/async/backoff.js';
import type { RetryPolicy } from '../../../base/async/retry.js';
import type { Service } from '../../../base/async/service.js';
import { InvalidInput, Malformed } from '../../../base/errors/errors.js';
import { decompress } from '../../../base/json/body.js';
import { jsonLoss } from '../../../base/json/loss.js';
import { quoteLongNumbers, type ReadJson, readJson } from '../../../base/json/parse.js';
import type { Json } from '../../../base/json/value.js';
import { newTraceparent } from '../../../base/telemetry/tracing.js';
import { validate } from '../../../base/validation/validate.js';
import { DELIVERY_CAPABILITY } from '../../../core/ports/reserved-names.js';
import type { ClaimedTask } from '../../../core/queue/attempt/claimed.js';
import type { AttemptEnd } from '../../../core/queue/attempt/rules/verdict.js';
import { failedWith, type SettleDeps } from '../../../core/queue/attempt/settle.js';
import { needQueues } from '../../../core/queue/deliver/agent-queues.js';
import { ownedBy } from '../../../core/queue/submit/tenant-names.js';
import { withInputLoaded } from '../../../core/queue/task/large-input.js';
import { isFinal, type TaskMessage } from '../../../core/tasks/contract.js';
import { ManagerWorker } from '../../../core/tasks/on-behalf/manager-worker.js';
import { type EventTrigger, type StoredDelivery, storedDelivery } from './contract.js';
import {
  type Blocked,
  type Delivered,
  entryOf,
  type Incoming,
  markOfSender,
  sourceIdOf,
  sourceOf,
  tryDelivery,
  within,
} from './deliver.js';
import { DeliveryFailed, DeliveryLimited, DeliveryNotKept, TriggerNotFound } from './errors.js';
import { identified, pathsRead, tenantOf } from './plan.js';
import type { TriggerHost } from './ports.js';
import { type RawBody, readStoredBody, receiptsOfMessage, type StoredBody, storedBodyOf } from './queue-message.js';
import { isKept } from './release-0.7/trimmed.js';
import { refuseDelivery } from './reply.js';
import { hasEvents, labelsOfDelivery, maxBodyBytes } from './rules.js';
import type { StoredTrigger } from './store.js';
import { idOfKey, submitOnce } from './submit.js';

/** A delivery waits about ten minutes for its recipient or a server, and weeks for the rate limit. */
const RETRY = { max_attempts: 25, max_rate_limited: 10_000 } as const satisfies RetryPolicy;
const MAX_RETRY_MS = 30_000;
/** The fields of a message besides its input. */
const ENVELOPE_BYTES = 768;
const UNREADABLE = 'its body cannot be read as JSON';
const OUTCOMES = { rate: 'limited', recipient: 'waiting', outage: 'waiting', invalid: 'failed' } as const;

/** No agent has such a name, and no caller of the API can choose `submitted_by`. */
const submitterOf = (trigger: string, { message }: Pick<Incoming, 'message'>): string =>
  `${message === undefined ? 'trigger' : 'queue'}:${trigger}`;

const failureOf = (trigger: string, reason: string, cause?: Error) =>
  DeliveryFailed(trigger, reason.replace(/\.$/, ''), { cause });

export interface Undelivered extends Incoming {
  /** The body of an event, if it is not JSON. */
  readonly text?: string;
  /** The body of a message in another application's queue. */
  readonly body?: RawBody;
}

/** Rejects if the delivery could not be stored. */
export async function storeDelivery(
  instance: TriggerHost,
  { spec, setAt }: StoredTrigger<EventTrigger>,
  incoming: Undelivered,
  blocked: Blocked,
): Promise<Delivered> {
  const { ports, config, emitter } = instance;
  const { name } = spec;
  const { receipts, cause, untrusted, traceExtras, traceparent = newTraceparent(ports.random, true) } = incoming;
  const log = async (delivered: Delivered): Promise<Delivered> => {
    const entry = entryOf(instance, { ...incoming, tenant: incoming.tenant ?? tenantOf(spec, incoming) }, delivered);
    await ports.triggers.record(name, entry);
    return { ...delivered, reason: entry.reason };
  };
  const outcome = OUTCOMES[blocked.obstacle];
  let key = `delivery ${receipts.keys[0]} ${receipts.content ?? ''} ${setAt}`;
  const earlier = await ports.tasks.find(idOfKey(name, key));
  if (earlier !== undefined) {
    if (!isFinal(earlier.status) || (earlier.status === 'dead' && outcome === 'failed')) {
      // The stored copy answers only the sender of the first.
      if (outcome === 'failed') await refuseDelivery(instance, spec, incoming, failureOf(name, blocked.reason));
      return log({ outcome: 'duplicate', reason: `it is already stored: ${blocked.reason}`, task: earlier.id });
    }
    // Receipts keep two stored copies from both starting work.
    key = `${key} ${ports.names.name(16)}`;
  }
  const { id, type, reason } = entryOf(instance, incoming, { outcome, reason: blocked.reason });
  const about = {
    trigger: name,
    id,
    type,
    outcome,
    receipts,
    cause,
    message: incoming.message,
    retired: incoming.retired,
    ...ownedBy(incoming.tenant),
  };
  const content = await contentOf(instance, incoming, about);
  if (content === undefined) throw DeliveryNotKept(blocked.reason.replace(/\.$/, ''));
  const task = {
    capability: DELIVERY_CAPABILITY,
    parameters: { ...about, ...content } as unknown as Json,
    tenant: tenantOf(spec, incoming),
    labels: labelsOfDelivery(name, cause?.triggers ?? []),
    retry: RETRY,
  };
  await needQueues({ ...ports, prefix: config.MUSTER_PREFIX }, [DELIVERY_CAPABILITY]);
  const origin = {
    traceparent,
    traceExtras,
    untrusted,
    isAgent: true,
    author: submitterOf(name, incoming),
    sourceId: sourceIdOf(spec, incoming),
  };
  const stored = await submitOnce(instance, name, key, task, origin);
  if (outcome === 'failed') emitter.emit('trigger.failed', { trigger: name, task: stored.id, reason: reason! });
  return log({ outcome, reason, task: stored.id });
}

/** The whole event in a form that a task can hold, or undefined if it is too large. */
async function contentOf({ values }: TriggerHost, given: Undelivered, about: object): Promise<StoredBody | undefined> {
  const { event, body } = given;
  const bytes = (await values.maxBytes()) - Buffer.byteLength(JSON.stringify(about)) - ENVELOPE_BYTES;
  if (body !== undefined) return storedBodyOf(body, event, bytes);
  // A task's input has a lower limit of nesting than a body.
  const text = given.text ?? (jsonLoss({ event }) === undefined ? undefined : JSON.stringify(event));
  if (Buffer.byteLength(JSON.stringify(text ?? event)) <= bytes) return text === undefined ? { event } : { text };
  const packed = { bytes: gzipSync(text ?? JSON.stringify(event)).toString('base64'), encoding: 'gzip' };
  return JSON.stringify(packed).length <= bytes ? packed : undefined;
}

/** Runs stored deliveries one at a time, since each may be large. */
export function deliveryWorker(instance: TriggerHost, settling: SettleDeps): Service {
  return new ManagerWorker(instance, settling, {
    loop: 'stored deliveries',
    capability: DELIVERY_CAPABILITY,
    prefetch: 1,
    isNeeded: () => instance.ports.agents.hasQueues(DELIVERY_CAPABILITY),
    run: (claimed) => run(instance, claimed),
  });
}

async function run(instance: TriggerHost, { grant, message, traceparent }: ClaimedTask): Promise<AttemptEnd> {
  const { ports, emitter, values } = instance;
  const { parameters } = await withInputLoaded(values, grant.id, message);
  const given = validate(storedDelivery, parameters, 'The delivery');
  // A replay can edit the input, but not the tenant of the task.
  const stored = { ...given, tenant: message.tenant ?? given.tenant };
  const { trigger: name } = stored;
  if (message.submitted_by !== submitterOf(name, stored))
    throw InvalidInput('The delivery', 'only its trigger can submit it');
  const trigger = await ports.triggers.find(name);
  if (trigger === undefined || !hasEvents(trigger)) throw TriggerNotFound(name);
  const retired = stored.retired === true && !(await ports.tasks.find(grant.id))?.deaths;
  const read = eventOf(trigger.spec, stored, message, maxBodyBytes(instance.config));
  const tried: Delivered | Blocked =
    'problem' in read
      ? { obstacle: 'invalid', reason: read.problem }
      : await tryDelivery(instance, trigger, {
          ...withEvent(trigger.spec, stored, read.value),
          untrusted: markOf(trigger.spec, message),
          traceparent,
          traceExtras: message.trace_extras,
          isAccepted: true,
          retired,
        });
  if (!('obstacle' in tried)) return { kind: 'returned', output: JSON.stringify(tried) };
  if (tried.obstacle === 'rate') {
    const advice = { retryable: true, rateLimited: true, retryAfterMs: tried.retryInMs };
    return failedWith(DeliveryLimited(name, tried.reason), advice);
  }
  const retryable = tried.obstacle !== 'invalid' && grant.failedAttempts + 1 < grant.maxAttempts;
  const isLogged = stored.outcome === 'failed' && grant.attempt === 1;
  if (!retryable && !isLogged) {
    const entry = entryOf(instance, stored, { outcome: 'failed', reason: tried.reason, task: grant.id });
    await ports.triggers.record(name, entry);
    emitter.emit('trigger.failed', { trigger: name, task: grant.id, reason: entry.reason! });
  }
  if (!retryable) {
    const arrival = { ...stored, event: 'value' in read ? read.value : undefined, traceparent };
    await refuseDelivery(instance, trigger.spec, arrival, failureOf(name, tried.reason));
  }
  // `muster status` then advises an edit, since a replay alone would fail again.
  const isUnreadable = 'problem' in read && read.problem.startsWith(UNREADABLE);
  const cause = isUnreadable ? Malformed('The body', 'it is not JSON') : undefined;
  return failedWith(failureOf(name, tried.reason, cause), {
    retryable: tried.obstacle !== 'invalid',
    retryAfterMs: exponentialMs(1000, MAX_RETRY_MS, grant.failedAttempts),
  });
}

function eventOf(spec: EventTrigger, stored: StoredDelivery, { tenant }: TaskMessage, maxBytes: number): ReadJson {
  const read = readStored(spec, stored, maxBytes);
  if ('problem' in read) return { problem: `${UNREADABLE}: ${read.problem}` };
  const lost = pathsRead(spec).find((path) => !isKept(stored, path));
  if (lost !== undefined)
    return {
      problem: `${['event', ...lost].join('.')} was too large to store; read smaller fields, or add a blob store and deliver it again`,
    };
  // Otherwise, the right to edit one tenant's dead letters would start work for any tenant.
  const planned = tenantOf(spec, { ...withEvent(spec, stored, read.value), tenant: undefined }) ?? tenant;
  return tenant === undefined || planned === tenant
    ? read
    : { problem: `it belongs to the tenant ${tenant}, so it cannot start work for another; deliver it again` };
}

function readStored(spec: EventTrigger, stored: StoredDelivery, maxBytes: number): ReadJson {
  if (stored.message !== undefined) return readStoredBody(spec, stored, stored.message, maxBytes);
  // An `event` or `text` that an operator has added wins over the original.
  const { event, text, bytes } = stored;
  if (text !== undefined) return readJson(quoteLongNumbers(text));
  if (event !== undefined || bytes === undefined) return { value: event };
  const plain = decompress(Buffer.from(bytes, 'base64'), { contentEncoding: 'gzip', maxBytes });
  return 'problem' in plain ? plain : readJson(quoteLongNumbers(plain.bytes.toString()));
}

/** The id of a message follows the current definition, and its corrected body. */
function withEvent(spec: EventTrigger, stored: StoredDelivery, event: unknown): Omit<Incoming, 'untrusted'> {
  const { content } = stored.receipts;
  const arrival = stored.message === undefined ? { ...stored, event } : identified(spec, { ...stored, event });
  const receipts = (stored.message && receiptsOfMessage(spec, arrival, content)) ?? stored.receipts;
  return { ...stored, ...arrival, receipts: stored.distinct === true ? within(receipts, content ?? '') : receipts };
}

/** The mark of a webhook or queue follows the current definition. An event keeps the mark of its publisher. */
function markOf(spec: EventTrigger, { untrusted }: TaskMessage): Incoming['untrusted'] {
  const isOwn = untrusted === undefined || untrusted.source === sourceOf(spec);
  return !('topic' in spec.when) && isOwn ? markOfSender(spec) : untrusted;
}
