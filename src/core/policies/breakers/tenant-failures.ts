// Decides which failures of tenants' tasks count toward a capability's breakers, which block every tenant. Failures are
// evidence of an outage only if most tenants are failing, and the tenant with the most failures contributes no more
// than all others together. One tenant therefore never opens these breakers, however many tasks it submits.
import type { BreakerRules } from '../../../base/process/config.js';

interface Results {
  succeeded: number;
  failed: number;
}

/** One window, which starts with a failure. */
export class TenantFailures {
  readonly #percent: number;
  readonly #endsAt: number;
  readonly #results = new Map<string, Results>();
  #failingTenants = 0;
  #succeeded = 0;
  #failed = 0;
  #mostFailed = 0;
  #counted = 0;

  constructor({ percent, windowMs }: Pick<BreakerRules, 'percent' | 'windowMs'>, now: number) {
    this.#percent = percent;
    this.#endsAt = now + windowMs;
  }

  isOver(now: number): boolean {
    return now >= this.#endsAt;
  }

  succeeded(tenant: string): void {
    this.#succeeded += 1;
    this.#add(tenant, 'succeeded');
  }

  hasSuccessBesides(tenant: string): boolean {
    return this.#succeeded > (this.#results.get(tenant)?.succeeded ?? 0);
  }

  /** Returns the number of failures to count now, which may include earlier ones that were held back. */
  failed(tenant: string): number {
    this.#failed += 1;
    this.#mostFailed = Math.max(this.#mostFailed, this.#add(tenant, 'failed').failed);
    if (this.#failingTenants * 2 <= this.#results.size) return 0;
    const before = this.#counted;
    this.#counted = Math.min(this.#failed, 2 * (this.#failed - this.#mostFailed));
    return this.#counted - before;
  }

  #add(tenant: string, result: keyof Results): Results {
    const results = this.#results.getOrInsert(tenant, { succeeded: 0, failed: 0 });
    if (this.#isFailing(results)) this.#failingTenants -= 1;
    results[result] += 1;
    if (this.#isFailing(results)) this.#failingTenants += 1;
    return results;
  }

  #isFailing({ succeeded, failed }: Results): boolean {
    return failed > 0 && failed * 100 >= this.#percent * (succeeded + failed);
  }
}
