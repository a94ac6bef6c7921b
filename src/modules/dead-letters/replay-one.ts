// Replays one dead letter, at most once even if several processes try. A task that is still dead from the same death is
// redriven. A task without a record is stored again under its id. Any other message goes back to the handler that could
// not read it, under an idempotent id, and an event to its subscription.

import { isBrokerDenial } from '../../base/bus/amqp-errors.js';
import { addressOf } from '../../base/bus/names.js';
import type { Delivery, IncomingMessage } from '../../base/bus/port.js';
import { exchangeName, subscriptionKey, subscriptionQueue } from '../../base/bus/topology.js';
import type { StoredLevel } from '../../base/defaults.js';
import { Malformed } from '../../base/errors/errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { errorRecord, propertyOf } from '../../base/errors/record.js';
import { compressionOf, parseMessageBody, withPlainBody } from '../../base/json/body.js';
import { splitTaskId, taskId } from '../../base/names.js';
import { extrasIn } from '../../base/telemetry/trace-extras.js';
import { validate } from '../../base/validation/validate.js';
import { ATTEMPT_HEADER, PASSES_HEADER, REPLAY_HEADER } from '../../core/messaging/subscriptions/held-event.js';
import { POLICIES } from '../../core/policies/index.js';
import type { Repin } from '../../core/policies/releases/pin-store.js';
import { GRACE_MS } from '../../core/queue/attempt/grace.js';
import type { DeadLetter, TreePosition } from '../../core/queue/dead-letters/contract.js';
import { ownHeaders, subscriptionOf, TASK_SOURCES } from '../../core/queue/dead-letters/letter.js';
import { positionIn } from '../../core/queue/dead-letters/position.js';
import type { Redrive, RedriveAnswer } from '../../core/queue/dead-letters/task-store.js';
import { copyOf } from '../../core/queue/deliver/copy.js';
import {
  type DecodedTask,
  decodeRun,
  decodeTask,
  eventHeaders,
  parseBody,
  translateTask,
} from '../../core/queue/deliver/read-message.js';
import { type ReplyRequest, replyRequestOf } from '../../core/queue/replies/request.js';
import { prepareForeign } from '../../core/queue/submit/prepare.js';
import type { UniqueClaim } from '../../core/queue/submit/store.js';
import { claimOf } from '../../core/queue/submit/unique.js';
import type { Act } from '../../core/queue/task/acts.js';
import { placeOf } from '../../core/queue/task/lineage.js';
import type { Origin } from '../../core/queue/task/origin.js';
import { retiredText } from '../../core/queue/task/rules/of-workflow.js';
import { APPROVAL } from '../../core/queue/task/rules/reserved-keys.js';
import { UNTRUSTED_APPROVAL } from '../../core/queue/task/untrusted/rules.js';
import { scheduleOfTask } from '../../core/schedules/rules.js';
import { submitSpan, type TracedSubmit, taskTraceparent } from '../../core/spans.js';
import { publishedTask, type TaskMessage } from '../../core/tasks/contract.js';
import type { Ancestry } from '../../core/tasks/replay/ancestry.js';
import { replayIfWanted } from '../../core/tasks/replay/superseded.js';
import type { LetterDeps, LetterWithBody } from './find.js';
import { parametersOf } from './large-input.js';
import { type Destination, holderText, leavesRelease, type PlannedLetter, type PlanOptions } from './plan.js';
import { planSuperseded } from './rules/plan.js';

/**
 * done: this call replayed the dead letter, and `task` is what to wait for. refused: nothing changed. `isObsolete`: the
 * dead letter no longer needs a replay.
 */
export type ReplayResult =
  | { readonly outcome: 'done'; readonly task?: string; readonly isEvent?: true }
  | { readonly outcome: 'refused'; readonly code: string; readonly why: string; readonly isObsolete: boolean };

const refused = (code: string, why: string, isObsolete = false): ReplayResult => ({
  outcome: 'refused',
  code,
  why,
  isObsolete,
});

/** Rejects only if the store or the broker is unavailable. The outcome is then unknown, and a retry is safe. */
export async function replayOne(
  deps: LetterDeps,
  ancestry: Ancestry,
  planned: PlannedLetter,
  { to = {}, isForcedByName = false }: PlanOptions,
  about: Pick<Act, 'reason' | 'among'> = {},
): Promise<ReplayResult> {
  const { id, position } = workOf(planned);
  const isChecked = id !== '' && !planned.isObsolete && !isForcedByName;
  const act = { ...about, by: deps.actor, to: to.capability ?? to.agent };
  const attempt = (premises: Redrive['premises']) => carryOut(deps, planned, to, { premises, act });
  // Only a premise can change.
  if (!isChecked) return (await attempt(undefined)) as ReplayResult;
  const replay = await replayIfWanted({ ancestry, clock: deps.clock }, id, position, attempt);
  if (replay === 'undecided')
    return refused('UNDECIDED', 'a task above it is running and may be handling the failure; retry in a minute');
  return 'result' in replay
    ? replay.result
    : refused('SUPERSEDED', planSuperseded(planned, replay.superseded, false).says);
}

/** The task that a replay starts, or '' for another message. A handler may have continued without a rejected row too. */
function workOf({ letter, body }: PlannedLetter): { id: string; position: TreePosition | undefined } {
  if (letter.task !== undefined) return { id: letter.task, position: positionIn(letter.task, body) };
  const row = letter.source === 'outbox' ? parametersOf(body) : undefined;
  const parent = taskId.safeParse(propertyOf(propertyOf(row, 'origin'), 'parent')).data;
  if (parent === undefined) return { id: '', position: undefined };
  return { id: letter.message_id ?? '', position: { ancestors: [parent] } };
}

type Terms = Pick<Redrive, 'premises' | 'act'>;

/** A redrive records itself. Work that was stored again gets the act afterwards, a run in its first task. */
async function withAct(deps: LetterDeps, result: ReplayResult, act: Omit<Act, 'act'>): Promise<ReplayResult> {
  if (result.outcome !== 'done' || result.task === undefined) return result;
  const [first = result.task] = await deps.tasks.runTasks(result.task);
  await deps.tasks.addAct(first, { act: 'replayed', ...act });
  return result;
}

async function carryOut(
  deps: LetterDeps,
  planned: PlannedLetter,
  to: Destination,
  terms: Terms,
): Promise<ReplayResult | 'changed'> {
  const { deed, says, refusal } = planned;
  try {
    if (deed === 'refuse') return refused((refusal ?? 'refused').toUpperCase(), says, planned.isObsolete);
    const body = planned.body!;
    const act = { ...terms.act, letter: planned.letter.id };
    if (deed === 'resend') return await withAct(deps, await resend(deps, planned, body, to), act);
    const result = await (deed === 'redrive'
      ? redrive(deps, planned, to, terms)
      : withAct(deps, await resubmit(deps, planned, body, to), act));
    if (result === 'changed') return result;
    const root = planned.letter.root ?? splitTaskId(planned.letter.task!).run;
    const schedule = scheduleOfTask(root);
    // The tree is unfinished again, so the overlap policy of its schedule applies to it.
    if (result.outcome === 'done' && schedule !== undefined) await deps.schedules.track(schedule, root);
    return result;
  } catch (error) {
    const { code, message } = errorRecord(error);
    if (code === 'ORDER_KEY_FULL') return orderFull();
    // Any other error affects only this dead letter and must not stop the replay.
    if (error instanceof MusterError && error.retryable) throw error;
    return refused(code, message);
  }
}

async function redrive(
  deps: LetterDeps,
  planned: PlannedLetter,
  to: Destination,
  terms: Terms,
): Promise<ReplayResult | 'changed'> {
  const { letter, body, isEdited, liftsDeadline, needsApproval } = planned;
  const task = letter.task!;
  const isMoved = to.capability !== undefined || to.agent !== undefined;
  const message = messageOf(letter, body!, task);
  const changed = isEdited || isMoved || liftsDeadline ? rewriteMessage(message, to, planned).body : undefined;
  const unique = uniqueKeyOf(changed ?? body);
  // The guard of untrusted work asks again when the task starts.
  if (isEdited) await deps.tasks.forget(task, [`${APPROVAL}:${UNTRUSTED_APPROVAL}${letter.capability}`]);
  const { pinned, release, attempt } = planned.task ?? {};
  const isUnpinned =
    pinned === true && leavesRelease(to) && (await repin(deps, { id: task, from: release, to: undefined, attempt }));
  const answer = await deps.taskCommands.redrive({
    id: task,
    death: letter.death,
    ...(changed === undefined ? {} : { body: changed.toString() }),
    capability: to.capability,
    needsApproval,
    ...terms,
    ...(unique === undefined ? {} : { unique }),
    // A task that is moved to another capability is no longer bound to an agent of the old one.
    ...(to.agent !== undefined ? { assignedTo: to.agent } : to.capability !== undefined ? { assignedTo: null } : {}),
  });
  if (isUnpinned && answer.outcome !== 'redriven')
    await repin(deps, { id: task, from: undefined, to: release, attempt });
  if (answer.outcome === 'changed') return answer.outcome;
  if (answer.outcome === 'deduplicated' && !answer.isRun)
    return deduplicated(await holderText(deps, letter, answer.id));
  return resultOfRedrive(answer, task);
}

async function repin({ tasks, taskCommands }: LetterDeps, request: Repin): Promise<boolean> {
  const { outcome, ready } = await tasks.repin(request);
  taskCommands.release(ready);
  return outcome === 'moved';
}

/** The key as a submission of this message would claim it: it depends on the capability, and may have a window. */
function uniqueKeyOf(body: Buffer | undefined): UniqueClaim | undefined {
  const message = body?.includes('"unique"') === true ? parametersOf(body) : undefined;
  if (message?.unique === undefined || message.unique.debounce_ms !== undefined) return undefined;
  return claimOf(message as TaskMessage, body!.toString(), POLICIES);
}

const deduplicated = (holder: string): ReplayResult =>
  refused('DEDUPLICATED', `${holder} holds its unique key; retry when the key is free, or discard the dead letter`);

const orderFull = (): ReplayResult =>
  refused('ORDER_KEY_FULL', 'its order key has too many unfinished tasks; retry after some have finished');

/** Maps the store's reply to a replay result. */
export function resultOfRedrive(
  answer: Exclude<RedriveAnswer, { outcome: 'more' | 'changed' | 'unknown' }>,
  task: string,
): ReplayResult {
  if (answer.outcome === 'redriven') return { outcome: 'done', task };
  if (answer.outcome === 'retired') return refused('RETIRED', retiredText(task, answer.workflow), true);
  if (answer.outcome === 'deduplicated') return deduplicated(`${answer.isRun ? 'run' : 'task'} '${answer.id}'`);
  if (answer.outcome === 'order_full') return orderFull();
  if (answer.outcome === 'stopping')
    return refused('STOPPING', `its last handler may still be running; retry in ${GRACE_MS / 1000} seconds`);
  if (answer.outcome === 'fell')
    return refused(
      'FELL',
      'it failed because a dependency failed; replay the dependency, which also revives this task',
    );
  // Not obsolete: once the task record is deleted, the dead letter holds the only copy of the body.
  if (answer.outcome === 'not_dead' && answer.state === 'expired')
    return refused('EXPIRED', 'its run is being deleted because its retention period has ended; retry in a minute');
  return refused('SUPERSEDED', `its task is now ${answer.state}, so there is nothing to replay`, true);
}

/** A task's message with the changes of a replay, and without a CloudEvents envelope. Throws MALFORMED. */
function rewriteMessage(
  from: IncomingMessage,
  to: Destination,
  { letter, isChanged, liftsDeadline, needsApproval }: Partial<PlannedLetter> = {},
): IncomingMessage {
  const message = fieldsOf(from);
  if (liftsDeadline) delete message.deadline_at;
  // The agent then gives new idempotency keys to the steps that begin again.
  if (isChanged) message.edited_in = letter!.id;
  // The risk was stated for the original task, and an autonomy rule would approve by it.
  if (needsApproval) message.constraints = { ...Object(message.constraints), requires_approval: true, risk: undefined };
  if (to.capability !== undefined) {
    message.capability = to.capability;
    delete message.assigned_to;
  }
  if (to.agent !== undefined) message.assigned_to = to.agent;
  const headers = { ...from.headers, ...eventHeaders(from) };
  // The new destination replaces the agent to which the message was published.
  const address = (to.capability ?? to.agent) !== undefined &&
    addressOf(from) !== undefined && { exchange: '', routingKey: '' };
  const body = Buffer.from(JSON.stringify(message));
  return withPlainBody({ ...from, ...address, headers, contentType: 'application/json' }, body);
}

/** The fields of a task's message. Throws MALFORMED, since any client can write a dead letter with any body. */
function fieldsOf(message: IncomingMessage): Record<string, unknown> {
  const fields = translateTask(parseBody(message));
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields))
    throw Malformed('The message body', 'it is not a JSON object');
  return { ...fields };
}

async function resubmit(
  deps: LetterDeps,
  { letter, message: original, isChanged, liftsDeadline, needsApproval }: PlannedLetter,
  body: Buffer,
  to: Destination,
): Promise<ReplayResult> {
  const message = messageOf(letter, body, letter.task!, original);
  const isLate = isPast(message, deps.clock.now()) || liftsDeadline;
  // `appId`: Muster, possibly a newer version, wrote this message, so unknown fields are accepted.
  const decoded = decodeTask(
    { ...rewriteMessage(message, to, { letter, isChanged, liftsDeadline: isLate, needsApproval }), appId: 'muster' },
    deps,
  );
  // A failed workflow's history is kept for its dead letter. Any other task with this id would start a new history.
  const history = await deps.workflows.find(decoded.id);
  const continues = history?.status === 'failed';
  if (continues) await deps.workflows.write(decoded.id, { set: { isReplayed: true } });
  const hasBegun = (letter.attempts ?? 0) > 0 || (continues && history.isHidden !== true);
  const level = hasBegun ? ((continues ? history.defaults : undefined) ?? decoded.task.defaults ?? '0.2') : undefined;
  const result = await storeAgain(deps, decoded.id, decoded.task, letter, original, level);
  if (continues && result.outcome === 'refused' && !result.isObsolete)
    await deps.workflows.write(decoded.id, { set: { isReplayed: null } });
  return result;
}

function isPast(message: IncomingMessage, now: number): boolean {
  const { deadline_at: deadline } = fieldsOf(message);
  return typeof deadline === 'string' && Date.parse(deadline) <= now;
}

/** Work that has no trace yet gets one, whose root is the span of its submission. */
function inTrace<T>(
  { random }: LetterDeps,
  letter: DeadLetter,
  given: string | undefined,
  about: Omit<TracedSubmit, 'exchange'>,
  submit: (traceparent: string) => T,
): T {
  return given === undefined
    ? submitSpan({ ...about, exchange: letter.exchange ?? letter.queue }, random, submit)
    : submit(given);
}

function storeAgain(
  deps: LetterDeps,
  id: string,
  task: TaskMessage,
  letter: DeadLetter,
  original: IncomingMessage | undefined,
  defaults?: StoredLevel,
): Promise<ReplayResult> {
  const about = { run: id, tasks: 1, capability: task.capability, labels: task.labels };
  return inTrace(deps, letter, letter.traceparent ?? task.traceparent, about, (submitted) =>
    store(deps, { id, task, letter, original, submitted }, defaults),
  );
}

interface Resubmission {
  readonly id: string;
  readonly task: TaskMessage;
  readonly letter: DeadLetter;
  readonly original: IncomingMessage | undefined;
  /** The trace context of its submission. */
  readonly submitted: string;
}

async function store(
  deps: LetterDeps,
  { id, task, letter, original, submitted }: Resubmission,
  defaults: StoredLevel | undefined,
): Promise<ReplayResult> {
  // The span of the deleted task is exported. The new task continues below it, and so gets another id.
  const traceparent = letter.death > 0 ? taskTraceparent(id, submitted) : submitted;
  const record = { ...prepareForeign(id, task, traceparent, deps, POLICIES), ...(defaults && { defaults }) };
  const origin = { traceparent, ...placeOf(id, task) };
  // A message that has no death may be as its publisher wrote it, with a budget or a delay to resolve.
  const outcome = await (letter.death === 0 && defaults === undefined
    ? storePublished(deps, id, task, origin, original && replyRequestOf(deps.prefix, original))
    : deps.taskCommands.submissions.resubmit(record, origin));
  switch (outcome) {
    case 'accepted':
    case 'stored':
      return { outcome: 'done', task: id };
    // A replay names no queued message, so the store gives neither of the first two answers.
    case 'ended':
    case 'early':
    case 'duplicate':
    case 'known':
      return refused('SUPERSEDED', `task '${id}' has already been resubmitted, so there is nothing to replay`, true);
    case 'conflict':
      return refused('CONFLICT', `the id '${id}' belongs to another task or run; edit or discard the dead letter`);
    case 'deduplicated':
      return deduplicated('another task');
  }
}

async function storePublished(
  { taskCommands }: LetterDeps,
  id: string,
  message: TaskMessage,
  origin: Origin,
  reply?: ReplyRequest,
) {
  const task = validate(publishedTask, message, 'The task message');
  const adopted = await taskCommands.submissions.adopt(
    { id, task, stated: task, kind: 'replayed', reply: reply && JSON.stringify(reply) },
    { ...origin, isAccepted: true },
  );
  if (adopted.outcome === 'stored' && adopted.ready !== undefined) taskCommands.release([adopted.ready]);
  return adopted.outcome;
}

/**
 * Passes the message back to the handler that could not read it. If that fails again, the dead letter stays and the
 * reason is returned.
 */
async function resend(
  deps: LetterDeps,
  { letter, message: original }: PlannedLetter,
  body: Buffer,
  to: Destination,
): Promise<ReplayResult> {
  const { taskCommands, reports } = deps;
  const message = messageOf(letter, body, letter.message_id, original);
  switch (letter.source) {
    case 'submit': {
      const spec = decodeRun(message);
      // The dead letter's id is the idempotency key, so a second replay returns the same run.
      const key = spec.idempotency_key ?? (spec.id === undefined ? letter.id : undefined);
      const keyed = key === undefined ? spec : { ...spec, idempotency_key: key };
      const about = { run: spec.id, name: spec.name, labels: spec.labels, tasks: spec.tasks.length };
      const accepted = await inTrace(deps, letter, spec.traceparent ?? letter.traceparent, about, (traceparent) =>
        taskCommands.submissions.submitRun(keyed, {
          traceparent,
          traceExtras: extrasIn(message.headers),
          isAccepted: true,
        }),
      );
      return { outcome: 'done', task: accepted.run };
    }
    case 'outbox': {
      const task = await deps.replayOutboxRow(body.toString());
      return task === undefined ? { outcome: 'done' } : { outcome: 'done', task };
    }
    case 'subscription':
      return redeliver(deps, letter, message, original && subscriptionOf(original, letter.queue), to);
    case 'result':
      await reports.take({ message } as Delivery);
      return { outcome: 'done' };
    default: {
      const decoded = decodeAgain(deps, letter, message, to);
      const task = { trace_extras: extrasIn(message.headers), ...decoded.task };
      return storeAgain(deps, decoded.id, task, letter, original);
    }
  }
}

/** Throws like decodeTask(). */
function decodeAgain(deps: LetterDeps, letter: DeadLetter, message: IncomingMessage, to: Destination): DecodedTask {
  if (!TASK_SOURCES.includes(letter.source))
    throw Malformed('The dead letter', `messages from '${letter.source}' cannot be replayed`);
  const isMoved = to.capability !== undefined || to.agent !== undefined;
  const moved = isMoved ? rewriteMessage(message, to) : message;
  return decodeTask({ ...moved, messageId: letter.message_id ?? letter.id }, deps);
}

/** Why the message of a dead letter without a task would be unreadable again. Changes nothing. */
export function readingProblem(
  deps: LetterDeps,
  { letter, body, message: original }: Pick<LetterWithBody, 'letter' | 'body'> & Pick<PlannedLetter, 'message'>,
  to: Destination = {},
): string | undefined {
  if (letter.task !== undefined || body === undefined) return undefined;
  const message = messageOf(letter, body, letter.message_id, original);
  try {
    if (letter.source === 'submit') decodeRun(message);
    else if (TASK_SOURCES.includes(letter.source)) decodeAgain(deps, letter, message, to);
    else if (letter.source === 'subscription') parseMessageBody(message, deps.maxPayload, 'The event');
    return undefined;
  } catch (error) {
    if (!(error instanceof MusterError)) throw error;
    return error.message;
  }
}

/**
 * An exchange and a key that reach only this subscription, and return the event if its queue is gone. The default
 * exchange reaches every queue, so operators may not use it. They bind a key that no agent may publish or bind.
 */
async function routeTo({ bus, prefix }: LetterDeps, name: string): Promise<[exchange: string, routingKey: string]> {
  const queue = subscriptionQueue(prefix, name);
  const binding = { exchange: exchangeName(prefix, 'reply'), queue, routingKey: subscriptionKey(name) };
  try {
    if ((await bus.inspect(queue)) !== undefined)
      await bus.declare({ exchanges: [], queues: [], bindings: [binding], isOwn: true }, 'once');
    return [binding.exchange, binding.routingKey];
  } catch (error) {
    if (!isBrokerDenial(error)) throw error;
    // For a manager whose administrator makes all bindings.
    return ['', queue];
  }
}

async function redeliver(
  deps: LetterDeps,
  letter: DeadLetter,
  message: IncomingMessage,
  inHeaders: string | undefined,
  to: Destination,
): Promise<ReplayResult> {
  // The index of a version before 0.4 lacks the name.
  const name = letter.subscription ?? inHeaders;
  if (name === undefined) throw Malformed('The dead letter', 'it names no subscription');
  if ((to.capability ?? to.agent) !== undefined)
    return refused('NOT_SUPPORTED', `it is an event, and can only return to the subscription '${name}'`);
  const { [ATTEMPT_HEADER]: _attempt, [PASSES_HEADER]: _passes, ...own } = message.headers;
  const address = { 'x-muster-exchange': message.exchange, 'x-muster-key': message.routingKey };
  const headers = { ...own, ...address, [REPLAY_HEADER]: letter.id };
  try {
    const route = await routeTo(deps, name);
    await deps.bus.publish({ ...copyOf({ message }, ...route), appId: 'muster', headers });
    return { outcome: 'done', isEvent: true };
  } catch (error) {
    const { code } = errorRecord(error);
    if (code === 'UNROUTABLE')
      return refused(
        'SUBSCRIPTION_NOT_FOUND',
        `the subscription '${name}' no longer exists; start its subscriber first`,
      );
    if (code !== 'BROKER_REFUSED') throw error;
    return refused(
      code,
      'this RabbitMQ user may not write to subscriptions; replay it in the dashboard or through the API',
    );
  }
}

/**
 * `original` is the queued message. The kind of a report may appear only in its type, and the id of a CloudEvent only
 * in its headers.
 */
function messageOf(
  letter: DeadLetter,
  body: Buffer,
  messageId: string | undefined,
  original?: IncomingMessage,
): IncomingMessage {
  return {
    exchange: letter.exchange ?? '',
    routingKey: letter.routing_key ?? '',
    queue: letter.queue,
    redelivered: false,
    body,
    headers: original === undefined ? {} : ownHeaders(original),
    type: original?.type,
    messageId,
    contentType: letter.content_type,
    contentEncoding: original && compressionOf(original),
  };
}
