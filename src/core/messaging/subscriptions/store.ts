// The interface of the index of durable subscriptions. RabbitMQ holds their events, but AMQP can list neither queues nor
// bindings. Subscribers write their entries again after a loss, and events flow while the store is unavailable.
import type { SubscriptionFailure } from './contract.js';

export interface StoredSubscription {
  readonly name: string;
  /** Sorted. */
  readonly patterns: readonly string[];
  /** By pattern that a release has added: the patterns of the releases before it. It outlasts the binding. */
  readonly added?: ReadonlyMap<string, readonly string[]>;
  /** By pattern: when a subscriber with it last ran, in ms since 1970. */
  readonly usedAt?: ReadonlyMap<string, number>;
  /** Bound patterns that are removed once no subscriber uses them. */
  readonly unwanted?: readonly string[];
  /** The latest claim of an HTTP agent, in ms since 1970. Such an agent has no consumer between its claims. */
  readonly claimedAt?: number;
  readonly failure?: SubscriptionFailure;
}

export interface SubscriptionChange {
  readonly bound?: readonly string[];
  readonly unbound?: readonly string[];
  readonly added?: ReadonlyMap<string, readonly string[]>;
  readonly used?: { readonly patterns: readonly string[]; readonly at: number };
  readonly unwanted?: readonly string[];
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
  /** No subscriber gets the events that a tenant has published until `at`, in ms since 1970. */
  markErased(tenant: string, at: number): Promise<void>;
  erasedAt(tenant: string): Promise<number | undefined>;
  /** Makes `subscriber` the only active one for `leaseMs`, unless another is. A `leaseMs` of 0 ends its turn. */
  lead(name: string, subscriber: string, leaseMs: number): Promise<boolean>;
}
