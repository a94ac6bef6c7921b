// client.autonomy: measures and controls how much the fleet does without human intervention.

import { checkOptions } from '../../../base/validation/options.js';
import type { TaskHandle } from '../../../core/tasks/client.js';
import type { Autonomy as Shares } from './contract.js';
import type { AutonomyHost } from './ports.js';
import { readAutonomy } from './read.js';
import type { RiskRule, RiskTerms } from './risk/contract.js';
import { allowRisk, forbidRisk, markApprovalWrong } from './risk/manage.js';
import type { Routing, RoutingMode } from './routing/contract.js';
import { readRouting, setRouting } from './routing/manage.js';

/** What the fleet may do without approval, as `client.autonomy`. See docs/guides/autonomy.md. */
export class Autonomy {
  readonly #instance: AutonomyHost;
  readonly #identity: string;

  /** Use client.autonomy. */
  constructor(instance: AutonomyHost, identity: string) {
    this.#instance = instance;
    this.#identity = identity;
  }

  /**
   * Returns the share of tasks and runs that finished without human intervention in the last `days` days (1 to 30,
   * default 7).
   */
  async shares(options: { readonly days?: number } = {}): Promise<Shares> {
    checkOptions('autonomy.shares', options, { days: true });
    const { autonomy, schedules } = this.#instance.ports;
    return readAutonomy(autonomy, await schedules.now(), options.days);
  }

  /**
   * Approves tasks of a capability automatically if their risk is below `risk`. The threshold then adapts between `min`
   * and `max`: it falls quickly when an approved task fails and rises slowly after successes. Replaces any existing
   * rule. Rejects with INVALID_INPUT.
   */
  allow(capability: string, terms: RiskTerms): Promise<RiskRule> {
    return allowRisk(this.#instance, capability, terms, this.#identity);
  }

  /** Removes a capability's rule, so that its tasks need manual approval. Rejects with RISK_RULE_NOT_FOUND. */
  forbid(capability: string): Promise<void> {
    return forbidRisk(this.#instance, capability, this.#identity);
  }

  /** Lists the rules, one per capability. */
  async rules(): Promise<readonly RiskRule[]> {
    return [...(await this.#instance.ports.risks.rules()).values()];
  }

  /**
   * Compares learned routing with least-load routing, and reports which is in use, for each capability that has tasks
   * with the route 'least-connections'.
   */
  async routing(): Promise<readonly Routing[]> {
    return readRouting(this.#instance.ports.routing);
  }

  /**
   * Sets a capability's routing mode. 'auto' (default) prefers the best-performing agents once that proves faster,
   * 'shadow' only compares, and 'off' does neither.
   */
  route(capability: string, mode: RoutingMode): Promise<void> {
    return setRouting(this.#instance, capability, mode, this.#identity);
  }

  /** Marks an automatic approval as wrong, which lowers the rule's threshold. Rejects with NOT_APPROVED_BY_RULE. */
  async wrong(task: TaskHandle | string, reason: string): Promise<void> {
    await markApprovalWrong(this.#instance, String(task), reason);
  }
}
