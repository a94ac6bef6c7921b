// Decides which risk a rule allows, and adapts its threshold to outcomes. Pure functions.

import type { GivenApproval } from '../../../../core/tasks/approvals/contract.js';
import type { RiskRule } from './contract.js';

/** A failure halves the threshold, or lowers it to the failed task's risk if that is lower still. */
const FALL = 0.5;
/** A success raises the threshold by this fraction of the range from min to max, so 50 successes cover the range. */
const RISE = 0.02;

/** A threshold of 0 allows nothing. */
export const allows = ({ threshold }: Pick<RiskRule, 'threshold'>, risk: number): boolean => risk < threshold;

/**
 * Returns the rule adapted to the outcome of a task that it approved. A success raises the threshold only if the risk
 * was at least half of it, since harmless tasks are no evidence about riskier ones.
 */
export function learn(rule: RiskRule, outcome: 'succeeded' | 'failed', risk: number): RiskRule {
  const { threshold, min, max } = rule;
  if (outcome === 'failed')
    return { ...rule, threshold: rounded(Math.max(min, Math.min(threshold * FALL, risk))), failed: rule.failed + 1 };
  const rises = risk >= threshold / 2;
  const next = rises ? Math.min(max, threshold + RISE * (max - min)) : threshold;
  return { ...rule, threshold: rounded(next), succeeded: rule.succeeded + 1 };
}

/** Keeps thresholds readable, and identical in every store. */
const rounded = (threshold: number): number => Math.round(threshold * 10_000) / 10_000;

/** Appends an approval. Replaces an open record with the same key, left by a manager that died before granting it. */
export function give(before: readonly GivenApproval[] | undefined, one: GivenApproval): GivenApproval[] {
  const others = (before ?? []).filter(({ approval, outcome }) => approval !== one.approval || outcome !== 'waiting');
  return [...others, one].slice(-MAX_GIVEN);
}
const MAX_GIVEN = 100;

/** The highest risk among the approvals without an outcome, or undefined if there are none. */
export function riskOf(given: readonly GivenApproval[]): number | undefined {
  const open = given.filter(({ outcome }) => outcome === 'waiting').map(({ risk }) => risk);
  return open.length === 0 ? undefined : Math.max(...open);
}

/** The delay until the next check of a task that was approved `ageMs` ago. */
export const nextCheckDelay = (ageMs: number): number => Math.min(60_000, Math.max(1000, ageMs / 10));

export function approvalReason({ rule, risk, threshold }: Pick<GivenApproval, 'rule' | 'risk' | 'threshold'>): string {
  return `its risk of ${risk} is below ${threshold}, the threshold of the rule for ${rule}`;
}
