// RabbitMQ deletes an HTTP agent's own subscription when it has been unused for a week, since the agent or its listener
// may have been renamed. That would delete its events too, so a manager first makes dead letters of them.
import { repeat, type Service } from '../../../base/async/service.js';
import { waitForAll } from '../../../base/async/wait-for-all.js';
import { errorRecord } from '../../../base/errors/record.js';
import type { CoreInstance } from '../../instance.js';
import { SubscriptionAbandoned } from './errors.js';
import type { StoredSubscription } from './fields.js';
import { HeldEvent } from './held-event.js';
import { EventScreen } from './screen.js';
import { SubscriptionQueue } from './subscription-queue.js';

const DAY_MS = 86_400_000;
export const OWN_EXPIRES_MS = 7 * DAY_MS;
const ABANDONED_DAYS = 6;
const INTERVAL_MS = 600_000;

/** The name of a shared subscription has no dot. */
const isAgentsOwn = ({ name }: StoredSubscription): boolean => name.includes('.');

export function abandonedSubscriptions(instance: CoreInstance): Service {
  const { ports, emitter } = instance;
  const screen = new EventScreen(instance);
  const check = async (stored: StoredSubscription, signal: AbortSignal): Promise<void> => {
    const { name, patterns, claimedAt = 0, usedAt } = stored;
    const [lastUsedAt, now] = [Math.max(claimedAt, ...(usedAt?.values() ?? [])), ports.clock.now()];
    if (lastUsedAt === 0) await ports.subscriptions.change(name, { used: { patterns, at: now } });
    else if (now - lastUsedAt > ABANDONED_DAYS * DAY_MS) await end(instance, screen, stored, signal);
  };
  const turn = async (signal: AbortSignal): Promise<void> => {
    if (!instance.isLeader) return;
    await waitForAll((await ports.subscriptions.list()).filter(isAgentsOwn).map((one) => check(one, signal)));
  };
  return repeat('abandoned subscriptions', turn, { clock: ports.clock, emitter, everyMs: INTERVAL_MS });
}

async function end(instance: CoreInstance, screen: EventScreen, stored: StoredSubscription, signal: AbortSignal) {
  const { bus, subscriptions } = instance.ports;
  const own = new SubscriptionQueue(instance, stored.name);
  const state = await bus.inspect(own.queue);
  if (state === undefined) return subscriptions.remove(own.name);
  if (state.consumers > 0) return;
  await own.unbind(stored.patterns, []);
  const error = errorRecord(SubscriptionAbandoned(own.name, ABANDONED_DAYS));
  for (let delivery = await bus.get(own.queue); delivery !== undefined; delivery = await bus.get(own.queue)) {
    const taker = await screen.takerOf(own, undefined, delivery.message);
    if (signal.aborted || taker === 'unchecked') return void delivery.requeue();
    const event = new HeldEvent(instance, own, delivery);
    if (taker === 'erased') delivery.ack();
    else await event.fail({ do: 'die', reason: 'not_retryable', error }, false);
    if (event.isReturned) return;
  }
  // An agent that has returned in the meantime keeps the queue.
  if ((await own.indexed()).patterns.length > 0) return;
  await bus.removeQueue(own.queue);
  await subscriptions.remove(own.name);
}
