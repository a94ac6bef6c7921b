// The SubscriptionStore in memory.
import type { Clock } from '../../../base/time/clock.js';
import { fieldChanges, isFieldOf, knownField, readFields } from './fields.js';
import type { StoredSubscription, SubscriptionChange, SubscriptionStore } from './store.js';

export class MemorySubscriptionStore implements SubscriptionStore {
  readonly #clock: Clock;
  readonly #fields = new Map<string, string>();
  readonly #erased = new Map<string, number>();
  readonly #leaders = new Map<string, { readonly subscriber: string; readonly until: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async list(): Promise<readonly StoredSubscription[]> {
    return readFields(this.#fields);
  }

  async change(name: string, change: SubscriptionChange): Promise<boolean> {
    const isNew = !this.#fields.has(knownField(name));
    const { set, deleted } = fieldChanges(name, change);
    this.#fields.set(knownField(name), '1');
    for (const field of deleted) this.#fields.delete(field);
    for (const [field, value] of set) this.#fields.set(field, value);
    return isNew;
  }

  async remove(name: string): Promise<void> {
    for (const field of this.#fields.keys()) if (isFieldOf(name, field)) this.#fields.delete(field);
  }

  async markErased(tenant: string, at: number): Promise<void> {
    this.#erased.set(tenant, at);
  }

  async erasedAt(tenant: string): Promise<number | undefined> {
    return this.#erased.get(tenant);
  }

  async lead(name: string, subscriber: string, leaseMs: number): Promise<boolean> {
    const now = this.#clock.now();
    const leader = this.#leaders.get(name);
    if (leader !== undefined && leader.until > now && leader.subscriber !== subscriber) return false;
    this.#leaders.set(name, { subscriber, until: now + leaseMs });
    return leaseMs > 0;
  }
}
