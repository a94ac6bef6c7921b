// The store interface for risk rules and the approvals that they granted.

import type { GivenApproval } from '../../../../core/tasks/approvals/contract.js';
import type { RiskRule } from './contract.js';

export const GIVEN_KEPT_MS = 30 * 86_400_000;

/** The expected value and its replacement. undefined means absent. */
export interface Swap<T> {
  readonly from: T | undefined;
  readonly to: T | undefined;
}

export interface Step {
  readonly capability: string;
  readonly rule: Swap<RiskRule>;
  readonly task: string;
  readonly given: Swap<readonly GivenApproval[]>;
  /** When trials() next returns the task, in ms since 1970. undefined if the task has ended. */
  readonly checkAt?: number;
}

/** Methods reject with STORE_UNAVAILABLE if the outcome is unknown, and are safe to retry. */
export interface RiskStore {
  /** By capability. */
  rules(): Promise<ReadonlyMap<string, RiskRule>>;
  rule(capability: string): Promise<RiskRule | undefined>;
  /** Replaces the rule, or removes it if `rule` is undefined. Resolves to whether a rule existed. */
  set(capability: string, rule: RiskRule | undefined): Promise<boolean>;
  /** The approvals that a rule granted to a task, oldest first. */
  given(task: string): Promise<readonly GivenApproval[] | undefined>;
  /** Atomically replaces the rule and the approvals. Resolves to false if either differs from its expected value. */
  change(step: Step): Promise<boolean>;
  /** The tasks that are due for a check, most overdue first. */
  trials(nowMs: number, limit: number): Promise<readonly string[]>;
  /** Defers the next check of a task. */
  postpone(task: string, checkAt: number): Promise<void>;
}
