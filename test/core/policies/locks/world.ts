// Harness for the LockStore suites: a store with a manual clock, processes that request locks, and their notifications.
import type { PriorityClass } from '../../../../src/base/priority.js';
import type { LockMode } from '../../../../src/core/policies/locks/contract.js';
import type { LockStore } from '../../../../src/core/policies/locks/redis-store.js';
import type { LockNotice, LockReply, LockRequest, TicketState } from '../../../../src/core/policies/locks/store.js';

export const LEASE = 15_000;

export interface LockStoreWorld {
  readonly store: LockStore;
  /** Advances the store's clock. */
  pass(ms: number): void;
  /** Registers the instance as an agent. */
  join(instance: string): Promise<void>;
  /** Simulates managers detecting that an instance's process is gone or its lease has expired. */
  giveUp(instance: string, cause: 'agent_gone' | 'lease_expired'): Promise<void>;
  /** Resolves once all pending notifications are delivered. */
  heard(): Promise<void>;
  /** Resolves to a function that restores the current state, as a Redis crash or failover may do. */
  remember(): Promise<() => Promise<void>>;
  /** All remaining keys, except those for the last token and the last recovery. */
  left(): Promise<readonly string[]>;
  close(): Promise<void>;
}

/** A caller that acquires locks in sequence and releases them all at the end. */
export class Session {
  readonly instance: string;
  readonly notices: LockNotice[] = [];
  readonly #store: LockStore;
  readonly #about: Partial<LockRequest>;
  readonly #held: string[] = [];
  /** By ticket. */
  readonly #questions = new Map<string, LockRequest>();
  #count = 0;

  constructor(store: LockStore, instance: string, about: Partial<LockRequest> = {}) {
    this.#store = store;
    this.instance = instance;
    this.#about = about;
  }

  static async open(store: LockStore, instance: string, about: Partial<LockRequest> = {}): Promise<Session> {
    const session = new Session(store, instance, about);
    await store.onNotice(
      instance,
      (notice) => session.notices.push(notice),
      () => undefined,
    );
    return session;
  }

  /** Requests a lock, nested under the locks already held. */
  async ask(
    lock: string,
    mode: LockMode = 'exclusive',
    over: Partial<LockRequest> = {},
  ): Promise<LockReply & { readonly ticket: string }> {
    this.#count += 1;
    const ticket = over.ticket ?? `${this.instance}-t${this.#count}`;
    const within = [...this.#held];
    const question: LockRequest = {
      lock,
      mode,
      instance: this.instance,
      leaseMs: LEASE,
      waits: true,
      within,
      priority: 2 as PriorityClass,
      ...this.#about,
      ...over,
      ticket,
    };
    this.#questions.set(ticket, question);
    const answer = await this.#store.acquire(question);
    if (answer.outcome === 'held' || answer.outcome === 'waits') this.#held.push(ticket);
    return { ...answer, ticket };
  }

  /** The outcomes of its tickets, in request order. */
  async states(): Promise<readonly TicketState['outcome'][]> {
    const { tickets } = await this.#store.poll(this.instance, LEASE, this.#held);
    return tickets.map(({ outcome }) => outcome);
  }

  /** Reasserts a lock that it acquired with this token. */
  regain({ ticket, token }: { readonly ticket: string; readonly token: number }): Promise<boolean> {
    return this.#store.regain(this.#questions.get(ticket)!, { token });
  }

  /** Releases everything, like the end of a transaction. */
  async end(): Promise<void> {
    await this.#store.release(this.instance, this.#held.splice(0));
  }
}
