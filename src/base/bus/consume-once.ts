// Fetches many messages of a queue with a short-lived consumer. A quorum queue logs two commands for it, and a few for
// the acks, where basic.get needs two for each message.
import { deferred } from '../async/deferred.js';
import type { Clock } from '../time/clock.js';
import type { Bus, Delivery } from './port.js';

/**
 * AMQP does not report that a queue has run empty, so the consumer waits for missing messages: this long, or on a slow
 * or busy system, twice as long as it took to subscribe.
 */
const MIN_WAIT_MS = 50;
const MAX_WAIT_MS = 300;

/**
 * Up to `count` messages in queue order. The prefetch bounds their number, since the caller can settle none before the
 * consumer is cancelled. Use it only if the queue very likely holds that many.
 */
export async function consumeOnce(
  bus: Pick<Bus, 'consume'>,
  clock: Clock,
  queue: string,
  count: number,
): Promise<Delivery[]> {
  const deliveries: Delivery[] = [];
  const { promise: ended, resolve: end } = deferred();
  const since = clock.monotonic();
  const subscription = await bus.consume(queue, { prefetch: count }, (delivery) => {
    // A consumer that was restarted gets its prefetch again.
    if (deliveries.length === count) delivery.requeue();
    else if (deliveries.push(delivery) === count) end();
  });
  const cancelWait = clock.after(Math.min(MAX_WAIT_MS, Math.max(MIN_WAIT_MS, 2 * (clock.monotonic() - since))), end);
  await ended;
  cancelWait();
  const cancelled = subscription.cancel();
  // With its prefetch used up, the consumer receives nothing more, and the broker reads the cancel before any ack.
  if (deliveries.length < count) await cancelled;
  return deliveries.filter((delivery) => !delivery.lost);
}
