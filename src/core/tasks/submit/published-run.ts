// Stores a run that another program has published to `muster.submit`, and responds at its `reply_to`. A publisher
// that asks for a reply gets only that, when the run has ended or is refused.

import { reportFailure } from '../../../base/async/service.js';
import { replyExchange } from '../../../base/bus/names.js';
import type { IncomingMessage } from '../../../base/bus/port.js';
import { isRanked, rankRefusal } from '../../../base/bus/rank.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { errorRecord } from '../../../base/errors/record.js';
import { extrasIn } from '../../../base/telemetry/trace-extras.js';
import type { CoreInstance } from '../../instance.js';
import { expiryOf } from '../../queue/deliver/envelope.js';
import { checkedReplyRequest, replyRequestOf } from '../../queue/replies/request.js';
import type { RunArrival, SubmittedRun } from '../../queue/submit/run.js';
import type { FromWaitlist } from '../../queue/submit/store.js';
import { BacklogFull } from '../../queue/task/errors.js';
import { submitSpan } from '../../spans.js';
import type { RunSpec } from '../contract.js';

export async function submitPublishedRun(
  instance: CoreInstance,
  spec: RunSpec,
  message: IncomingMessage,
  { isUncapped, ...arrival }: Omit<FromWaitlist, 'since'> & RunArrival = {},
): Promise<SubmittedRun> {
  const { taskCommands, ports, config } = instance;
  const reply = checkedReplyRequest(config.MUSTER_PREFIX, message, 'The run');
  const header = message.headers.traceparent;
  const given = spec.traceparent ?? (typeof header === 'string' ? header : undefined);
  // The message id serves as the idempotency key, so that a message that is published twice makes one run.
  const key = spec.idempotency_key ?? (spec.id === undefined ? message.messageId : undefined);
  if (spec.unique?.replace === true) {
    if (isRanked(message)) throw rankRefusal('The run', 'its unique key');
    if ((spec.id ?? key) === undefined)
      throw InvalidInput(
        'The run',
        "with 'unique.replace', give it an id or a message_id, so that a redelivery cannot replace a newer run",
      );
  }
  const keyed = key === undefined ? spec : { ...spec, idempotency_key: key };
  const now = ports.clock.now();
  const expiresAt = expiryOf(message, now);
  const expiresInMs = expiresAt === undefined ? undefined : expiresAt - now;
  const submit = (traceparent: string) => {
    const origin = { traceparent, traceExtras: extrasIn(message.headers), isAccepted: isUncapped, reply };
    return taskCommands.submissions.submitRun(keyed, origin, undefined, { ...arrival, expiresInMs });
  };
  const about = {
    run: spec.id,
    name: spec.name,
    labels: spec.labels,
    tasks: spec.tasks.length,
    exchange: message.exchange,
  };
  return given === undefined ? submitSpan(about, ports.random, submit) : submit(given);
}

/** For a run whose position among others matters, which it would lose on a waitlist. */
export function submitInOrder(
  instance: CoreInstance,
  spec: RunSpec,
  message: IncomingMessage,
  isEarly = false,
): Promise<SubmittedRun> {
  return submitPublishedRun(instance, spec, message, { isEarly }).catch((error) => {
    if (errorRecord(error).code !== BacklogFull.code) throw error;
    // The first attempt has shown that Redis has room.
    return submitPublishedRun(instance, spec, message, { isEarly, isUncapped: true });
  });
}

export function respondAccepted(instance: CoreInstance, message: IncomingMessage, submitted: SubmittedRun): void {
  const { tasks } = submitted;
  const accepted = { status: 'accepted', ...submitted };
  // Omit the task ids of a very large run, or RabbitMQ would refuse the response even though the run is stored.
  const isLarge = JSON.stringify(tasks).length > instance.config.MUSTER_MAX_PAYLOAD;
  respondToRun(instance, message, isLarge ? { ...accepted, tasks: [], omitted_tasks: tasks.length } : accepted);
}

export function respondToRun(instance: CoreInstance, message: IncomingMessage, body: object): void {
  if (replyRequestOf(instance.config.MUSTER_PREFIX, message) === undefined)
    respond(instance, message, body, 'run_response');
}

/** Publishes a response with the sender's `reply_to` as the routing key. It is dropped if no queue is bound. */
export function respond(
  { ports, config, emitter }: CoreInstance,
  { replyTo, correlationId, messageId }: IncomingMessage,
  body: object,
  type: string,
): void {
  if (replyTo === undefined) return;
  const response = {
    exchange: replyExchange(config.MUSTER_PREFIX, replyTo),
    routingKey: replyTo,
    body: Buffer.from(JSON.stringify(body)),
    persistent: false,
    type,
    correlationId: correlationId ?? messageId,
  };
  ports.bus.send(response, (error) => error && reportFailure(emitter, 'reply', error));
}
