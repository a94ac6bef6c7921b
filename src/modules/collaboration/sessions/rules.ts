// Computes a session's confidence, and normalizes questions. Pure functions.
import type { Action, Category } from './contract.js';
import type { Expertise, StoredSummary, Weight } from './store.js';

/** The smoothed share of an agent's correct findings in a category; 0.5 for an agent without graded findings. */
export function expertiseIn(expertise: Expertise | undefined, category: Category): number {
  const { right, judged } = expertise?.[category] ?? { right: 0, judged: 0 };
  return (right + 1) / (judged + 2);
}

/** A finding's weight in tenths, before its author's expertise: 0.5, plus 0.1 per item of evidence. */
export const weightOf = (evidence: readonly unknown[]): number => 5 + evidence.length;

const MILLION = 1_000_000;
/** Uses integers, so that sums do not depend on the order of addition. */
export const weightedOf = (evidence: readonly unknown[], confidence: number): number =>
  weightOf(evidence) * Math.round(confidence * MILLION);

/** The mean confidence of all findings, weighted by their authors' expertise and their evidence. 0 without findings. */
export function confidenceOf(weights: readonly Weight[], expertise: ReadonlyMap<string, Expertise>): number {
  let [sum, total] = [0, 0];
  for (const { name, category, weight, weighted } of weights) {
    const share = expertiseIn(expertise.get(name), category);
    sum += share * weighted;
    total += share * weight;
  }
  return total === 0 ? 0 : sum / total / MILLION;
}

/** Normalizes case and whitespace, so that equivalent questions compare equal. */
export const sameQuestion = (question: string): string => question.trim().toLowerCase().replace(/\s+/g, ' ');

/** The sort order of session lists: most recently changed first. */
export const isBefore = (
  { changedAt, id }: Pick<StoredSummary, 'changedAt' | 'id'>,
  before: { readonly at: number; readonly id: string },
): boolean => changedAt < before.at || (changedAt === before.at && id < before.id);

export const actionText = ({ by, type, target }: Action): string => `${by} proposes to ${type} ${target}`;
