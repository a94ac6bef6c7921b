// Fetches many messages of a queue with a short-lived consumer. A quorum queue logs two commands for it, and a few for
// the acks, where basic.get needs two for each message.
import type { Clock } from '../time/clock.js';
import type { Bus, Delivery } from './port.js';

/** AMQP does not report that a queue has run empty, so the consumer waits this long for missing messages. */
const WAIT_MS = 50;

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
  let end = (): void => undefined;
  const ended = new Promise<void>((resolve) => {
    end = resolve;
  });
  const subscription = await bus.consume(queue, { prefetch: count }, (delivery) => {
    if (deliveries.push(delivery) === count) end();
  });
  const cancelWait = clock.after(WAIT_MS, end);
  await ended;
  cancelWait();
  await subscription.cancel();
  // A consumer that was restarted has had its prefetch twice.
  const valid = deliveries.filter((delivery) => !delivery.lost);
  for (const surplus of valid.splice(count)) surplus.requeue();
  return valid;
}
