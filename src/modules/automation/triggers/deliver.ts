// Starts the work that a webhook or event asks for, and records the outcome.
//
// Invariant: a delivery that matches is acknowledged only after its work is stored, it is recorded as a duplicate, or
// the delivery itself is stored as a task (stored-delivery.ts).
//
// The work is stored first, under a key derived from the delivery, and the receipt afterwards. After a crash between
// the two, the redelivery finds the same work. The receipt recognizes a redelivery after that work has been deleted.
// Before both, the delivery reserves its id, so that another body under that id fails instead of counting as a duplicate.

import type { IncomingMessage } from '../../../base/bus/port.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { digestOf } from '../../../base/json/digest.js';
import { extrasIn, type TraceExtras } from '../../../base/telemetry/trace-extras.js';
import { newTraceparent, parseTraceparent } from '../../../base/telemetry/tracing.js';
import { POLICIES } from '../../../core/policies/index.js';
import { refusalError } from '../../../core/queue/policy.js';
import { oweStored } from '../../../core/queue/replies/owe.js';
import { isForeign, type Owned, ownedBy } from '../../../core/queue/submit/tenant-names.js';
import { type Untrusted, untrustedFrom } from '../../../core/queue/task/untrusted/contract.js';
import { isFinal, sourceId, TASK_STATES } from '../../../core/tasks/contract.js';
import { findRoot, findTasks } from '../../../core/tasks/views/list.js';
import { requireRepeat } from '../../../core/workflows/histories/known-event.js';
import { sendMessage } from '../../../core/workflows/histories/outside.js';
import { isErased } from '../../tenancy/tenants/erased.js';
import type { EventTrigger, Recipient, TriggerDelivery } from './contract.js';
import { DeliveryDropped } from './errors.js';
import { type Arrival, reasonToIgnore, tenantOf, type Work, workOf } from './plan.js';
import type { TriggerHost } from './ports.js';
import { refuseDelivery, replyFor } from './reply.js';
import { keepsUnmatched, labelsOf, loopProblem, REFILTERED, RETIRED } from './rules.js';
import type { Receipts, StoredTrigger } from './store.js';
import { idOfKey, submitOnce } from './submit.js';

export interface Incoming extends Arrival {
  readonly receipts: Receipts;
  readonly untrusted: Untrusted | undefined;
  readonly traceparent?: string | undefined;
  readonly traceExtras?: TraceExtras | undefined;
  /** The work that caused the event: the root of its tree, and the triggers that led to it. */
  readonly cause?: { readonly root: string; readonly triggers: readonly string[] } | undefined;
  /** The delivery is stored, so a full Redis does not refuse its work. */
  readonly isAccepted?: boolean;
  /** It comes from a queue that the trigger no longer reads. */
  readonly retired?: boolean | undefined;
  /** Shared by the tries of one delivery, so that it uses the rate limit once. */
  readonly admission?: { isCounted: boolean };
}

export type Delivered = Pick<TriggerDelivery, 'outcome' | 'reason' | 'task'>;

/** Why a delivery that matches is not work yet. Nothing about it has been recorded. */
export type Blocked = { readonly reason: string } & (
  | { readonly obstacle: 'rate'; readonly retryInMs: number }
  | { readonly obstacle: 'outage'; readonly error: unknown }
  | { readonly obstacle: 'recipient' | 'invalid' }
);

/** `receipts`: set if the delivery has started work. */
type Acted = Blocked | (Delivered & { readonly receipts?: Receipts });

const ID_CONFLICT =
  "another delivery has its id; to run both, set distinct=true with 'muster dlq edit' before the replay";
/** The standard's, MassTransit's, and those of CloudEvents in binary mode. */
const TRACE_HEADERS = [
  'traceparent',
  'MT-Activity-Id',
  'cloudEvents_traceparent',
  'cloudEvents:traceparent',
  'ce-traceparent',
];
const MAX_ID_CHARS = 200;
const MAX_REASON_CHARS = 500;
/** How many workflows with the same labels are searched for one without a tenant. */
const MAX_RECIPIENTS = 1000;
export const UNFINISHED_STATES = TASK_STATES.filter((state) => !isFinal(state));

/** The source with which a trigger on a webhook or queue marks its work. */
export const sourceOf = ({ name, when }: EventTrigger): string => `${'queue' in when ? 'queue' : 'webhook'}:${name}`;

/** The id of an event on a topic is a digest. */
export const sourceIdOf = ({ when }: EventTrigger, { id }: Arrival): string | undefined =>
  'topic' in when ? undefined : sourceId.safeParse(id).data;

export const markOfSender = (trigger: EventTrigger): Untrusted | undefined =>
  trigger.trusted === true ? undefined : untrustedFrom(sourceOf(trigger));

export function traceOf({ headers }: IncomingMessage): Pick<Incoming, 'traceparent' | 'traceExtras'> {
  const traceparent = TRACE_HEADERS.map((name) => String(headers[name])).find((value) => parseTraceparent(value));
  return { traceparent, traceExtras: extrasIn(headers) };
}

/** An error of a server, such as a refused login, says nothing about the delivery. */
export const isOutage = (error: unknown): boolean =>
  error instanceof MusterError && (error.retryable || error.status === 401);

/** Rejects only if a server is unavailable. It is then safe to retry. */
export async function tryDelivery(
  instance: TriggerHost,
  trigger: StoredTrigger<EventTrigger>,
  incoming: Incoming,
): Promise<Delivered | Blocked> {
  const { ports, emitter } = instance;
  const { name, when, task: given } = trigger.spec;
  const acted = await actAndAnswer(instance, trigger, incoming).catch((error): Acted => {
    const reason = errorMessage(error);
    return isOutage(error) ? { obstacle: 'outage', reason, error } : { obstacle: 'invalid', reason };
  });
  if ('obstacle' in acted) return acted;
  const { receipts, ...done } = acted;
  const entry = entryOf(instance, { ...incoming, tenant: incoming.tenant ?? tenantOf(trigger.spec, incoming) }, done);
  if (!(await ports.triggers.record(name, entry, receipts))) {
    await ports.triggers.record(name, { ...entry, outcome: 'duplicate' });
    return { outcome: 'duplicate', task: done.task };
  }
  if (done.outcome === 'started') {
    const reason = causeOf(when, entry);
    emitter.emit('trigger.fired', { trigger: name, task: done.task!, capability: given.capability, reason });
  }
  return done;
}

function causeOf(when: EventTrigger['when'], { type }: TriggerDelivery): string {
  if ('queue' in when) return `a message in ${when.queue}`;
  return 'topic' in when ? `an event on ${type}` : 'a webhook';
}

/** A delivery as its trigger's log shows it. The sender chooses the id and type, so their length is limited. */
export function entryOf(
  { ports }: TriggerHost,
  { id, type, tenant }: Omit<Arrival, 'event'>,
  { outcome, reason, task }: Delivered,
): TriggerDelivery {
  return {
    at: new Date(ports.clock.now()).toISOString(),
    id: id?.slice(0, MAX_ID_CHARS),
    type: type?.slice(0, MAX_ID_CHARS),
    outcome,
    reason: reason?.slice(0, MAX_REASON_CHARS),
    task,
    ...ownedBy(tenant),
  };
}

/** A caller that waits at its `reply_to` also learns that its message is dropped. */
async function actAndAnswer(
  instance: TriggerHost,
  trigger: StoredTrigger<EventTrigger>,
  incoming: Incoming,
): Promise<Acted> {
  const { spec } = trigger;
  const acted = await act(instance, trigger, incoming);
  if ('outcome' in acted && acted.outcome === 'ignored' && spec.reply?.to === undefined)
    await refuseDelivery(instance, spec, incoming, DeliveryDropped(acted.reason!));
  return acted;
}

async function act(instance: TriggerHost, trigger: StoredTrigger<EventTrigger>, incoming: Incoming): Promise<Acted> {
  const { spec } = trigger;
  const reasonUnder = (definition: EventTrigger) =>
    reasonToIgnore(definition, incoming) ?? loopProblem(spec.name, incoming.cause?.triggers ?? []);
  const ignored = reasonUnder(spec);
  const wasWanted = ignored !== undefined && reasonUnder(definitionAtPublication(trigger, incoming)) === undefined;
  if (ignored !== undefined && !wasWanted && !keepsUnmatched(spec, incoming))
    return { outcome: 'ignored', reason: ignored };
  const tenant = tenantOf(spec, incoming);
  if (tenant !== undefined && (await isErased(instance.ports, tenant)))
    return { outcome: 'ignored', reason: `the tenant ${tenant} was erased; 'muster tenant create' admits it again` };
  if (ignored !== undefined) return { obstacle: 'invalid', reason: wasWanted ? `${REFILTERED}: ${ignored}` : ignored };
  const { receipts, task } = await findReceipts(instance, trigger, incoming.receipts, tenant);
  if (task !== undefined) {
    const isSame = await claimId(instance, spec, receipts, workIfValid(spec, incoming));
    return isSame ? repeated(instance, spec, task, incoming) : { obstacle: 'invalid', reason: ID_CONFLICT };
  }
  if (incoming.retired === true) return { obstacle: 'invalid', reason: RETIRED };
  const work = workOf(spec, incoming);
  if (!(await claimId(instance, spec, receipts, work))) return { obstacle: 'invalid', reason: ID_CONFLICT };
  return work.action === 'send'
    ? send(instance, spec, work.send, { ...incoming, receipts })
    : start(instance, spec, work.task, { ...incoming, receipts });
}

/** An event that does not state its time has the current definition. */
function definitionAtPublication({ spec, earlier }: StoredTrigger<EventTrigger>, { event }: Incoming): EventTrigger {
  const filter = earlier?.find(({ until }) => Date.parse(String(propertyOf(event, 'at'))) < until);
  return filter === undefined ? spec : { ...spec, when: { ...spec.when, match: filter.match } };
}

/**
 * A caller that repeats its message still waits for the outcome. A fixed destination has been sent the same reply already,
 * unless the message has a correlation id of its own.
 */
async function repeated(
  instance: TriggerHost,
  trigger: EventTrigger,
  task: string,
  incoming: Incoming,
): Promise<Acted> {
  const isNamed =
    trigger.reply?.to?.includes('${') === false && incoming.message?.properties.correlation_id === undefined;
  const request = isNamed ? undefined : await replyFor(instance, trigger, incoming);
  const { capability } = trigger.task;
  if (request !== undefined) await oweStored(instance.ports.tasks, instance.backup, { id: task, capability }, request);
  return { outcome: 'duplicate', task };
}

/** A duplicate need not be valid under the current definition. */
function workIfValid(spec: EventTrigger, arrival: Arrival): Work | undefined {
  try {
    return workOf(spec, arrival);
  } catch (error) {
    if (error instanceof MusterError) return undefined;
    throw error;
  }
}

/**
 * Resolves to false if another delivery has the id. A redelivery has the same body, or at least asks for the same work:
 * a sender may change its envelope, and an operator the trigger.
 */
async function claimId({ ports }: TriggerHost, { name }: EventTrigger, receipts: Receipts, work: Work | undefined) {
  const { keys, content, keepMs } = receipts;
  if (content === undefined) return true;
  return ports.triggers.claim(name, keys.at(-1)!, { content, work: digestOf(work ?? content) }, keepMs);
}

/**
 * The receipts of this delivery, and the task that they name if they exist. A receipt does not count if it predates the
 * removal of the trigger, or if its task has failed and the trigger has been set again since. Tenants that share a queue
 * have separate ids.
 */
async function findReceipts(
  { ports }: TriggerHost,
  { spec, generation, setAt }: StoredTrigger<EventTrigger>,
  given: Receipts,
  tenant: string | undefined,
): Promise<{ readonly receipts: Receipts; readonly task: string | undefined }> {
  for (let receipts = generation === undefined ? given : within(given, generation); ;) {
    const task = await ports.triggers.receipt(spec.name, receipts.keys);
    if (task === undefined) return { receipts, task };
    const found = spec.send === undefined ? await ports.tasks.find(task) : undefined;
    const isOfTenants = 'queue' in spec.when && spec.task.tenant?.includes('${') === true;
    if (isOfTenants && tenant !== undefined && found?.tenant !== undefined && found.tenant !== tenant) {
      receipts = within(receipts, `tenant ${tenant}`);
      continue;
    }
    const hasFailed = found?.status === 'dead' || found?.status === 'cancelled';
    if (!hasFailed || Date.parse(found.submitted_at) >= setAt) return { receipts, task };
    receipts = within(receipts, task);
  }
}

export function within({ keys: [first, ...rest], ...others }: Receipts, scope: string): Receipts {
  const scoped = (key: string): string => digestOf([scope, key]);
  return { ...others, keys: [scoped(first), ...rest.map(scoped)] };
}

/** Counts the delivery towards the rate limit. undefined: it is admitted. */
async function admit({ ports }: TriggerHost, trigger: EventTrigger, incoming: Incoming): Promise<Acted | undefined> {
  if (incoming.admission?.isCounted) return undefined;
  const { name, most_per_minute: max } = trigger;
  const admission = await ports.triggers.admit(name, incoming.receipts.keys, max);
  if (incoming.admission !== undefined) incoming.admission.isCounted = admission.outcome === 'admitted';
  if (admission.outcome !== 'limited') return admission.outcome === 'duplicate' ? admission : undefined;
  return { obstacle: 'rate', retryInMs: admission.retryInMs, reason: `the limit of ${max} per minute is reached` };
}

async function start(
  instance: TriggerHost,
  trigger: EventTrigger,
  task: Extract<Work, { action: 'start' }>['task'],
  incoming: Incoming,
): Promise<Acted> {
  const { receipts, untrusted, cause, isAccepted, traceExtras } = incoming;
  const traceparent = incoming.traceparent ?? newTraceparent(instance.ports.random, true);
  const reply = await replyFor(instance, trigger, incoming);
  const refusal = await admit(instance, trigger, incoming);
  if (refusal !== undefined && 'outcome' in refusal) return repeated(instance, trigger, refusal.task!, incoming);
  // A delivery that is stored for its rate counts as accepted, so no cap would refuse its work later.
  if (refusal !== undefined && isAccepted !== true) {
    const capped = await instance.ports.tasks.fullCap([{ ...task, id: idOfKey(trigger.name, receipts.keys[0]) }]);
    if (capped !== undefined) throw refusalError(capped, POLICIES);
  }
  if (refusal !== undefined) return refusal;
  const spec = { ...task, labels: { ...task.labels, ...labelsOf(trigger.name, cause?.triggers ?? []) } };
  const origin = { traceparent, traceExtras, untrusted, isAccepted, reply, sourceId: sourceIdOf(trigger, incoming) };
  const { id, deduplicated } = await submitOnce(instance, trigger.name, receipts.keys[0], spec, origin);
  if (deduplicated && task.unique?.debounce_ms === undefined)
    return { outcome: 'duplicate', reason: `task ${id} holds its unique key`, task: id };
  return { outcome: 'started', task: id, receipts };
}

async function send(instance: TriggerHost, trigger: EventTrigger, to: Recipient, incoming: Incoming): Promise<Acted> {
  const { capability } = trigger.task;
  const { receipts, cause } = incoming;
  const task = await findRecipient(instance, capability, to, incoming);
  if (task === undefined) return { obstacle: 'recipient', reason: `no unfinished workflow of ${capability} matches` };
  if (cause !== undefined && cause.root === (await findRoot(instance.ports.tasks, task)))
    return { outcome: 'ignored', reason: 'the recipient caused it, so it could loop', task };
  const refusal = await admit(instance, trigger, incoming);
  if (refusal !== undefined) return refusal;
  const message = {
    to: to.inbox === undefined ? 'event' : 'inbox',
    topic: to.inbox ?? to.event!,
    data: to.data,
    agent: `trigger:${trigger.name}`,
    untrusted: incoming.untrusted,
    key: `${trigger.name} ${receipts.keys[0]}`,
  } as const;
  if (await sendMessage(instance, task, message)) return { outcome: 'sent', task, receipts };
  await requireRepeat(instance, task, message);
  return { outcome: 'duplicate', reason: 'the workflow already has it', task };
}

/**
 * The event chooses the recipient, but only among the workflows of the trigger's capability and tenant. A tenant's event
 * reaches that tenant's workflow, or else one without a tenant.
 */
async function findRecipient(
  { ports, backup }: TriggerHost,
  capability: string,
  { workflow, labels, tenant }: Recipient,
  event: Owned,
): Promise<string | undefined> {
  const owner = tenant ?? event.tenant;
  if (workflow === undefined) {
    const filter = { capability, labels, states: UNFINISHED_STATES };
    const [own] = await findTasks(ports.tasks, { ...filter, tenant: owner, limit: 1 });
    if (own !== undefined || owner === tenant) return own?.id;
    const all = await findTasks(ports.tasks, { ...filter, limit: MAX_RECIPIENTS });
    return all.find((task) => !isForeign(task, event))?.id;
  }
  let task = await ports.tasks.find(workflow);
  // After a loss of Redis, only the history may know the workflow.
  if (task === undefined && (await backup?.recover(workflow))) task = await ports.tasks.find(workflow);
  const type = task?.capability ?? (await ports.workflows.find(workflow))?.type;
  const isOwn = tenant === undefined ? !isForeign(task, event) : task?.tenant === tenant;
  return type === capability && isOwn ? workflow : undefined;
}
