// Sends the response to a request, for SDK agents and for the API.
import { retryCall } from '../../../base/async/retry-call.js';
import { isDirectReply } from '../../../base/bus/names.js';
import type { Bus, OutgoingMessage } from '../../../base/bus/port.js';
import { propertyOf } from '../../../base/errors/record.js';
import type { Clock } from '../../../base/time/clock.js';

/** How long a caller whose queue is gone may take to reconnect. Usually it has exited. */
const CALLER_RETURNS_MS = 15_000;

export interface ReplyLimits {
  /** How long the caller still waits. */
  readonly leftMs: number;
  /** The caller binds its queue again after a reconnect, and ignores a repeated response. */
  readonly awaitsCaller: () => boolean;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Resolves once the broker has confirmed the response, or nobody is there to receive it. Retries while this process or
 * the caller reconnects. Rejects with an error of Bus.publish.
 */
export async function sendReply(
  { bus, clock }: { readonly bus: Pick<Bus, 'publish'>; readonly clock: Clock },
  reply: OutgoingMessage,
  { leftMs, awaitsCaller, signal }: ReplyLimits,
): Promise<void> {
  const since = clock.monotonic();
  let missingSince: number | undefined;
  const isUnroutable = (error: unknown): boolean => propertyOf(error, 'code') === 'UNROUTABLE';
  const shouldRetry = (error: unknown): boolean => {
    const now = clock.monotonic();
    if (now - since >= leftMs) return false;
    // While the broker is unavailable, the caller cannot return either.
    missingSince = isUnroutable(error) ? (missingSince ?? now) : undefined;
    if (missingSince === undefined) return propertyOf(error, 'retryable') === true;
    // RabbitMQ returns a direct reply even if it has delivered it.
    return now - missingSince < CALLER_RETURNS_MS && !isDirectReply(reply.routingKey) && awaitsCaller();
  };
  try {
    await retryCall({ clock, shouldRetry, signal }, () => bus.publish(reply));
  } catch (error) {
    if (!isUnroutable(error)) throw error;
  }
}
