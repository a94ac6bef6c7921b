// Passes the events of one tree from a subscription to its handler, in order.
import { reportFailure } from '../../../../base/async/service.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { taskId } from '../../../../base/names.js';
import { validate } from '../../../../base/validation/validate.js';
import type { CoreInstance } from '../../../instance.js';
import { type Subscribed, subscribe, type TopicEvent, type TopicHandler } from '../../events/topics.js';
import { TreeFilter } from './event-filter.js';

/** While Redis is unavailable, events wait in memory. Like the subscription's queue, the buffer drops the oldest. */
const MAX_WAITING = 100_000;
const BATCH = 1000;

export async function subscribeToTree(
  instance: CoreInstance,
  pattern: string,
  handler: TopicHandler,
  { root, durable }: { readonly root: string; readonly durable?: string | undefined },
): Promise<Subscribed> {
  if (durable !== undefined)
    throw InvalidInput(
      'The subscription',
      "'root' cannot be used with 'durable', whose events may outlast the tree; omit one of them",
    );
  const filter = await TreeFilter.of(instance, validate(taskId, root, 'The root'));
  const waiting: TopicEvent[] = [];
  let isDraining = false;
  let isCancelled = false;
  const isOver = (): boolean => isCancelled || instance.closed;
  const fail = (error: unknown): void => reportFailure(instance.emitter, `subscription ${pattern}`, error);
  const deliver = async (event: TopicEvent): Promise<void> => handler(event);

  async function drain(): Promise<void> {
    isDraining = true;
    while (waiting.length > 0 && !isOver()) {
      const events = waiting.splice(0, BATCH);
      try {
        const wanted = await filter.test(events, isOver);
        for (const [i, event] of events.entries()) if (wanted[i] && !isOver()) deliver(event).catch(fail);
      } catch (error) {
        if (!isOver()) fail(error);
      }
    }
    isDraining = false;
  }

  const collect = (event: TopicEvent): void => {
    // Any program may publish to the exchange, and one bad message must not fail the batch.
    if (typeof event !== 'object' || event === null) return;
    if (waiting.push(event) > MAX_WAITING) waiting.splice(0, BATCH);
    if (!isDraining) void drain();
  };
  const subscription = await subscribe(instance, pattern, collect, {});
  return {
    cancel() {
      isCancelled = true;
      return subscription.cancel();
    },
  };
}
