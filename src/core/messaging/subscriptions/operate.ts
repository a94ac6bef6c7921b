// Lists, changes and deletes durable subscriptions, for operators.
import type { QueueState } from '../../../base/bus/port.js';
import { subscriptionQueue } from '../../../base/bus/topology.js';
import type { CoreInstance } from '../../instance.js';
import type { SubscriptionState } from './contract.js';
import { SubscriptionInUse, SubscriptionNotFound } from './errors.js';
import type { StoredSubscription } from './fields.js';
import { SubscriptionQueue } from './subscription-queue.js';

/** How often the claims of an HTTP agent are recorded. */
export const CLAIM_EVERY_MS = 5000;
/** How long a claim, and the failure of an event that is due again, remain relevant. */
const RECENT_MS = 3 * CLAIM_EVERY_MS;

/** Resolves to the state of each queue, which is undefined if the queue does not exist. */
export type InspectQueues = (queues: readonly string[]) => Promise<readonly (QueueState | undefined)[]>;

/** Omits the subscriptions whose queues are gone. Without `inspect`, the broker is not asked. */
export async function statesOf(
  stored: readonly StoredSubscription[],
  prefix: string,
  now: number,
  inspect: InspectQueues | undefined,
): Promise<SubscriptionState[]> {
  if (stored.length === 0) return [];
  const queues = await inspect?.(stored.map(({ name }) => subscriptionQueue(prefix, name)));
  return stored.flatMap((entry, i) => (queues && !queues[i] ? [] : stateOf(entry, queues?.[i], now)));
}

function stateOf(stored: StoredSubscription, queue: QueueState | undefined, now: number): SubscriptionState {
  const { name, patterns, claimedAt = 0, failure } = stored;
  return {
    name,
    patterns: [...patterns],
    ...(queue && { backlog: queue.messages, attended: queue.consumers > 0 || now < claimedAt + RECENT_MS }),
    ...(failure && now < Date.parse(failure.retry_at) + RECENT_MS && { failure }),
  };
}

export const inspecting =
  ({ bus }: Pick<CoreInstance['ports'], 'bus'>): InspectQueues =>
  (queues) =>
    Promise.all(queues.map((queue) => bus.inspect(queue)));

/** Also removes the entries of expired subscriptions from the index. Rejects with BROKER_UNAVAILABLE. */
export async function listSubscriptions({ ports, config }: CoreInstance): Promise<SubscriptionState[]> {
  const stored = await ports.subscriptions.list();
  const states = await statesOf(stored, config.MUSTER_PREFIX, ports.clock.now(), inspecting(ports));
  const existing = new Set(states.map(({ name }) => name));
  for (const { name } of stored) if (!existing.has(name)) await ports.subscriptions.remove(name);
  return states;
}

/** The index lacks a subscription that last ran before 0.4, so the broker decides. */
async function findSubscription({ ports, config }: CoreInstance, name: string): Promise<SubscriptionState> {
  const stored = (await ports.subscriptions.list()).find((one) => one.name === name) ?? { name, patterns: [] };
  const [state] = await statesOf([stored], config.MUSTER_PREFIX, ports.clock.now(), inspecting(ports));
  if (state === undefined) throw SubscriptionNotFound(name, "'muster subscription list' shows all subscriptions");
  return state;
}

/** Rejects with SUBSCRIPTION_NOT_FOUND or INVALID_INPUT. */
export async function unbindPattern(instance: CoreInstance, name: string, pattern: string): Promise<SubscriptionState> {
  const { patterns } = await findSubscription(instance, name);
  const kept = patterns.filter((each) => each !== pattern);
  await new SubscriptionQueue(instance, name).unbind([pattern], kept);
  return findSubscription(instance, name);
}

/** Resolves to the number of deleted events. Rejects with SUBSCRIPTION_NOT_FOUND or SUBSCRIPTION_IN_USE. */
export async function deleteSubscription(instance: CoreInstance, name: string, isForced: boolean): Promise<number> {
  const { ports, config } = instance;
  const { attended, backlog = 0, failure } = await findSubscription(instance, name);
  if (attended)
    throw SubscriptionInUse(name, 'a subscriber is running, and would create it again', 'stop its subscribers');
  if (backlog > 0 && !isForced)
    throw SubscriptionInUse(name, `its backlog is ${backlog}`, 'use --force to delete these events with it');
  if (failure !== undefined && Date.parse(failure.retry_at) > ports.clock.now() && !isForced)
    throw SubscriptionInUse(
      name,
      `an event waits for its retry at ${failure.retry_at}`,
      'use --force to delete it anyway',
    );
  await ports.bus.removeQueue(subscriptionQueue(config.MUSTER_PREFIX, name));
  await ports.subscriptions.remove(name);
  return backlog;
}
