// The pure rule that chooses the next model of a call.
import type { CallOutcome, ChoiceReason } from './models/contract.js';

export const COMPLEXITIES = ['low', 'medium', 'high'] as const;
/** How demanding a model call is. See docs/guides/models.md. */
export type Complexity = (typeof COMPLEXITIES)[number];

export interface Contender {
  readonly complexity: Complexity;
  /** What the remaining budget covers: the call as it is, the call with a shorter answer, or neither. */
  readonly fit: 'full' | 'capped' | 'none';
}

/** A model that has not given a usable answer. `index`: its position in the list. */
export interface Miss {
  readonly index: number;
  readonly outcome: Extract<CallOutcome, 'invalid' | 'unavailable'>;
}

export interface Choice {
  readonly index: number;
  readonly reason: ChoiceReason;
}

/**
 * Models of the highest complexity up to `wanted` come first, then the stronger ones, then the weaker ones. The list
 * orders models of the same complexity. No model is asked twice, and an invalid answer rules out the weaker models.
 *
 * undefined: no model is left. The first choice always exists, so that its reservation reports a spent budget.
 */
export function choose(models: readonly Contender[], wanted: Complexity, misses: readonly Miss[]): Choice | undefined {
  const levels = models.map(({ complexity }) => COMPLEXITIES.indexOf(complexity));
  const target = Math.max(Math.min(...levels), ...levels.filter((level) => level <= COMPLEXITIES.indexOf(wanted)));
  const distance = (i: number): number =>
    levels[i]! >= target ? levels[i]! - target : COMPLEXITIES.length - levels[i]!;
  const isStronger = (a: number, b: number): boolean => (levels[a]! - levels[b]! || a - b) > 0;
  const order = [...models.keys()]
    .filter((i) => misses.every(({ index, outcome }) => (outcome === 'invalid' ? isStronger(i, index) : i !== index)))
    .sort((a, b) => distance(a) - distance(b));
  const affordable = order.find((i) => models[i]!.fit === 'full') ?? order.find((i) => models[i]!.fit === 'capped');

  const last = misses.at(-1);
  if (last === undefined) {
    const index = affordable ?? order[0]!;
    return { index, reason: index === order[0] ? 'preferred' : 'budget' };
  }
  if (affordable === undefined) return undefined;
  return { index: affordable, reason: last.outcome === 'invalid' ? 'escalation' : 'fallback' };
}
