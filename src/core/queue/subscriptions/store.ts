// The interface of the index of durable subscriptions. RabbitMQ holds their events, but AMQP can list neither queues nor
// bindings. Subscribers write their entries again after a loss, and only the order of events depends on the store.
import type { SubscriptionFailure } from './contract.js';

export interface StoredSubscription {
  readonly name: string;
  /** Sorted. */
  readonly patterns: readonly string[];
  /** The latest claim of an HTTP agent, in ms since 1970. Such an agent has no consumer between its claims. */
  readonly claimedAt?: number;
  readonly failure?: SubscriptionFailure;
}

export interface SubscriptionChange {
  readonly bound?: readonly string[];
  readonly unbound?: readonly string[];
  readonly claimedAt?: number;
  readonly failure?: SubscriptionFailure;
}

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export interface SubscriptionStore {
  /** Sorted by name. */
  list(): Promise<readonly StoredSubscription[]>;
  /** Creates the entry if necessary. Resolves to whether it did. */
  change(name: string, change: SubscriptionChange): Promise<boolean>;
  remove(name: string): Promise<void>;
  /** Makes `subscriber` the only active one for `leaseMs`, unless another is. A `leaseMs` of 0 ends its turn. */
  lead(name: string, subscriber: string, leaseMs: number): Promise<boolean>;
}
