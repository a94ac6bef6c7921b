// A publish that awaits its confirm, and how to match it to a returned message.
import type { Message, Options } from 'amqplib';
import { toOptions } from './codec.js';
import type { OutgoingMessage } from './port.js';

export interface PublishLimits {
  /** A publish fails if it is not confirmed within this time. Default 10,000. */
  readonly publishTimeoutMs: number;
  /** Maximum unconfirmed publishes. Further ones are rejected with THROTTLED. Default 10,000. */
  readonly maxPending: number;
  /** Maximum total size of their bodies. Default 64 MiB. */
  readonly maxPendingBytes: number;
  readonly maxPayloadBytes: number;
}

/** A message that the broker has not confirmed yet. */
export interface Pending {
  readonly message: OutgoingMessage;
  options: Options.Publish;
  readonly mark: number | undefined;
  readonly deadline: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  /** The message was written to the socket at least once, so its outcome is unknown without a confirm. */
  written: boolean;
  /** When it was last written, on the monotonic clock. */
  writtenAt: number;
  returned: boolean;
  nacks: number;
  /** The last response was a nack, so at least one queue does not have the message. */
  refused: boolean;
  /** After a nack: the earliest time to send it again. */
  dueAt: number;
  settled: boolean;
}

export function pendingOf(
  message: OutgoingMessage,
  mark: number | undefined,
  userId: string | undefined,
  deadline: number,
  resolve: () => void,
  reject: (error: unknown) => void,
): Pending {
  return {
    message,
    options: toOptions(message, true, message.persistent !== false, { returnId: mark, userId }),
    mark,
    deadline,
    resolve,
    reject,
    written: false,
    writtenAt: 0,
    returned: false,
    nacks: 0,
    refused: false,
    dueAt: 0,
    settled: false,
  };
}

/** Whether a returned message is this one, by its mark, or by its id, exchange and routing key. */
export function isSame(pending: Pending, raw: Message, mark: number | undefined): boolean {
  if (mark !== undefined) return pending.mark === mark;
  const { message } = pending;
  return (
    message.messageId === raw.properties.messageId &&
    message.exchange === raw.fields.exchange &&
    message.routingKey === raw.fields.routingKey
  );
}
