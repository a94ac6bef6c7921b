// Stores a run that another program has published to `muster.submit`, and responds at its `reply_to`.

import { reportFailure } from '../../../base/async/service.js';
import { REPLY_HEADER, replyExchange } from '../../../base/bus/names.js';
import type { IncomingMessage } from '../../../base/bus/port.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { extrasIn } from '../../../base/telemetry/trace-extras.js';
import type { CoreInstance } from '../../instance.js';
import { asksForReply } from '../../queue/replies/request.js';
import type { SubmittedRun } from '../../queue/submit/run.js';
import type { FromWaitlist } from '../../queue/submit/store.js';
import { submitSpan } from '../../spans.js';
import type { RunSpec } from '../contract.js';

export async function submitPublishedRun(
  instance: CoreInstance,
  spec: RunSpec,
  message: IncomingMessage,
  { isUncapped, heldUntil }: Omit<FromWaitlist, 'since'> = {},
): Promise<SubmittedRun> {
  const { taskCommands, ports, config } = instance;
  if (asksForReply(message))
    throw InvalidInput('The run', `only a single task can ask for its outcome; omit the header ${REPLY_HEADER}`);
  const header = message.headers.traceparent;
  const given = spec.traceparent ?? (typeof header === 'string' ? header : undefined);
  // The message id serves as the idempotency key, so that a message that is published twice makes one run.
  const key = spec.idempotency_key ?? (spec.id === undefined ? message.messageId : undefined);
  const keyed = key === undefined ? spec : { ...spec, idempotency_key: key };
  const submit = (traceparent: string) => {
    const origin = { traceparent, traceExtras: extrasIn(message.headers), isAccepted: isUncapped };
    return taskCommands.submissions.submitRun(keyed, origin, undefined, heldUntil);
  };
  const about = { run: spec.id, tasks: spec.tasks.length, exchange: message.exchange };
  const submitted = await (given === undefined ? submitSpan(about, ports.random, submit) : submit(given));

  const { run, tasks } = submitted;
  const accepted = { status: 'accepted', run, tasks };
  // Omit the task ids of a very large run, or RabbitMQ would refuse the response even though the run is stored.
  const isLarge = JSON.stringify(tasks).length > config.MUSTER_MAX_PAYLOAD;
  respond(instance, message, isLarge ? { ...accepted, tasks: [], omitted_tasks: tasks.length } : accepted);
  return submitted;
}

/** Publishes a response with the sender's `reply_to` as the routing key. It is dropped if no queue is bound. */
export function respond(
  { ports, config, emitter }: CoreInstance,
  { replyTo, correlationId, messageId }: IncomingMessage,
  body: object,
  type = 'run_response',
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
