// Starts the work that a webhook or event asks for, and records the outcome.
//
// The work is stored first, under a key derived from the delivery, and the receipt afterwards. After a crash between
// the two, the redelivery finds the same work. The receipt recognizes a redelivery after that work has been deleted.
import { MusterError } from '../../base/errors/muster-error.js';
import { newTraceparent } from '../../base/telemetry/tracing.js';
import type { Instance } from '../instance.js';
import { submitTask } from '../tasks/client.js';
import { type Labels, TASK_STATES } from '../tasks/contract.js';
import { isFinalState } from '../tasks/rules/states.js';
import type { Untrusted } from '../tasks/untrusted/contract.js';
import { findRoot, findTasks } from '../tasks/views/list.js';
import { sendMessage } from '../workflows/outside.js';
import type { EventTrigger, Plan, Recipient, TriggerDelivery } from './contract.js';
import { type Arrival, planOf } from './plan.js';
import { causesOf, labelsOf, loopProblem } from './rules.js';
import type { Receipts } from './store.js';

export interface Incoming extends Arrival {
  readonly receipts: Receipts;
  readonly untrusted: Untrusted | undefined;
  readonly traceparent?: string;
  /** The work that caused the event: the root of its tree, and its labels. */
  readonly cause?: { readonly root: string; readonly labels: Labels | undefined } | undefined;
}

type Outcome = Pick<TriggerDelivery, 'outcome' | 'reason' | 'task'>;
export type Delivered = Outcome & { readonly retryInMs?: number };

const MAX_ID_CHARS = 200;
const MAX_REASON_CHARS = 500;
const UNFINISHED = TASK_STATES.filter((state) => !isFinalState(state));

/** Rejects only if a server is unavailable. It is then safe to retry. */
export async function deliver(instance: Instance, trigger: EventTrigger, incoming: Incoming): Promise<Delivered> {
  const { ports, emitter } = instance;
  const { name } = trigger;
  const done = await act(instance, trigger, incoming).catch(failureOf);
  const entry = entryOf(instance, incoming, done);
  const { outcome, task } = done;
  const isNew = outcome === 'started' || outcome === 'sent';
  if (!(await ports.triggers.record(name, entry, isNew ? incoming.receipts : undefined))) {
    await ports.triggers.record(name, { ...entry, outcome: 'duplicate' });
    return { outcome: 'duplicate', task };
  }
  if (outcome === 'started') {
    const reason = 'topic' in trigger.when ? `an event on ${entry.type}` : 'a webhook';
    emitter.emit('trigger.fired', { trigger: name, task: task!, capability: trigger.task.capability, reason });
  }
  if (outcome === 'failed') emitter.emit('trigger.failed', { trigger: name, reason: entry.reason! });
  return done;
}

/** A delivery as its trigger's log shows it. The sender chooses the id and type, so their length is limited. */
export function entryOf(
  { ports }: Instance,
  { id, type }: Omit<Arrival, 'event'>,
  { outcome, reason, task }: Outcome,
): TriggerDelivery {
  return {
    at: new Date(ports.clock.now()).toISOString(),
    id: id?.slice(0, MAX_ID_CHARS),
    type: type?.slice(0, MAX_ID_CHARS),
    outcome,
    reason: reason?.slice(0, MAX_REASON_CHARS),
    task,
  };
}

/** An error of the server, such as a refused login, can be repaired and must not discard the event. */
function failureOf(error: unknown): Delivered {
  const isOfEvent = error instanceof MusterError && !error.retryable && error.status > 401 && error.status < 500;
  if (!isOfEvent) throw error;
  return { outcome: 'failed', reason: error.message };
}

async function act(instance: Instance, trigger: EventTrigger, incoming: Incoming): Promise<Delivered> {
  const plan = planOf(trigger, incoming);
  if (plan.action === 'ignore') return { outcome: 'ignored', reason: plan.reason };
  const loop = loopProblem(trigger.name, causesOf(incoming.cause?.labels));
  if (loop !== undefined) return { outcome: 'ignored', reason: loop };
  const { name, most_per_minute: max } = trigger;
  const admission = await instance.ports.triggers.admit(name, incoming.receipts.keys, max);
  if (admission.outcome === 'duplicate') return admission;
  if (admission.outcome === 'limited') return { ...admission, reason: `the limit of ${max} per minute is reached` };
  return plan.action === 'send'
    ? send(instance, trigger, plan.send, incoming)
    : start(instance, name, plan.task, incoming);
}

async function start(
  instance: Instance,
  name: string,
  task: Extract<Plan, { action: 'start' }>['task'],
  { receipts, untrusted, cause, traceparent = newTraceparent(instance.ports.random, true) }: Incoming,
): Promise<Outcome> {
  const spec = { ...task, labels: { ...task.labels, ...labelsOf(name, causesOf(cause?.labels)) } };
  const origin = { traceparent, caller: `trigger ${name}`, untrusted };
  try {
    const { id } = await submitTask(instance, spec, origin, { idempotencyKey: receipts.keys[0] });
    return { outcome: 'started', task: id };
  } catch (error) {
    // An earlier try stored the task but no receipt, and the trigger has changed since.
    if (!(error instanceof MusterError) || error.code !== 'IDEMPOTENCY_CONFLICT') throw error;
    return { outcome: 'started', task: String(error.details.id) };
  }
}

async function send(instance: Instance, trigger: EventTrigger, to: Recipient, incoming: Incoming): Promise<Outcome> {
  const { capability } = trigger.task;
  const task = await findRecipient(instance, capability, to);
  // Not ignored: the workflow may be about to start, so the sender should try again.
  if (task === undefined) return { outcome: 'failed', reason: `no unfinished workflow of ${capability} matches` };
  if (incoming.cause !== undefined && incoming.cause.root === (await findRoot(instance.ports.tasks, task)))
    return { outcome: 'ignored', reason: 'the recipient caused it, so it could loop', task };
  const isNew = await sendMessage(instance, task, {
    to: to.inbox === undefined ? 'event' : 'inbox',
    topic: to.inbox ?? to.event!,
    data: to.data,
    agent: `trigger:${trigger.name}`,
    untrusted: incoming.untrusted,
    key: `${trigger.name} ${incoming.receipts.keys[0]}`,
  });
  return isNew ? { outcome: 'sent', task } : { outcome: 'duplicate', reason: 'the workflow already has it', task };
}

/** The event chooses the recipient, but only among the workflows of the trigger's capability. */
async function findRecipient({ ports }: Instance, capability: string, to: Recipient): Promise<string | undefined> {
  if (to.workflow === undefined)
    return (await findTasks(ports.tasks, { capability, labels: to.labels, states: UNFINISHED, limit: 1 }))[0]?.id;
  // After a loss of Redis, only the history may know the workflow.
  const type = (await ports.tasks.find(to.workflow))?.capability ?? (await ports.workflows.find(to.workflow))?.type;
  return type === capability ? to.workflow : undefined;
}
