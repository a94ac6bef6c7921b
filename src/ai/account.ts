// The budget, costs and cache to which a model call has access. A request has none of them.
import type { Attempt } from '../agent/attempt/attempt.js';
import { throughOutages } from '../agent/durable/outage.js';
import type { Amounts } from '../features/budgets/contract.js';
import type { Reservation } from '../features/budgets/reservations.js';
import { spend } from '../features/budgets/spend.js';
import { NO_BUDGET, type StoredBudget } from '../features/budgets/store.js';
import { Answers, DEFAULT_TTL_MS } from './cache.js';
import type { CallOptions } from './candidates.js';

/** A call waits for nothing while it holds its reservation, so concurrent calls of one attempt cannot deadlock. */
const RESERVE_TIMEOUT_MS = 15 * 60_000;

export class Account {
  readonly #attempt: Attempt;

  constructor(attempt: Attempt) {
    this.#attempt = attempt;
  }

  get root(): string {
    return this.#attempt.root;
  }

  get tenant(): string | undefined {
    return this.#attempt.message.tenant;
  }

  async budget(): Promise<StoredBudget> {
    const { client, signal, root } = this.#attempt;
    return (await throughOutages(client.instance, signal, () => client.instance.ports.budgets.find(root))) ?? NO_BUDGET;
  }

  reserve(amounts: Amounts): Promise<Reservation> {
    return this.#attempt.reserve(amounts, { timeoutMs: RESERVE_TIMEOUT_MS });
  }

  /** Unlike context.spend(), this succeeds under a spent budget. */
  async recordSavings(model: string, saved: Amounts): Promise<void> {
    const { client, signal, spender } = this.#attempt;
    const nothing = Object.fromEntries(Object.keys(saved).map((unit) => [unit, 0]));
    await spend(client.instance, { ...spender, model }, nothing, { saved, isOver: () => signal.aborted });
  }

  /** The answers that the tasks of this tenant share. */
  cache(cache: CallOptions['cache']): Answers | undefined {
    if (!cache) return undefined;
    const { client, capability } = this.#attempt;
    const ttlMs = cache === true ? DEFAULT_TTL_MS : cache.ttlMs;
    return new Answers(client.instance, { tenant: this.tenant, capability, ttlMs });
  }
}
