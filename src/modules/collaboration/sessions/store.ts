// The stored records of sessions that the rules need without loading the store.
import type { Marked } from '../../../core/policies/untrusted/marked.js';
import type { Owned } from '../../../core/queue/submit/tenant-names.js';
import type { Category } from './contract.js';

/** The findings of one participant in one category, as sums. */
export interface Weight {
  readonly name: string;
  readonly category: Category;
  /** Sum of 5 + number of evidence items. */
  readonly weight: number;
  /** The sum of each weight multiplied by its finding's confidence in millionths. */
  readonly weighted: number;
}

/** The number of an agent's findings that were graded in completed sessions, and the number that were correct. */
export type Expertise = Readonly<Partial<Record<Category, { readonly judged: number; readonly right: number }>>>;

export interface StoredSummary extends Marked, Owned {
  readonly id: string;
  readonly topic: string;
  readonly startedBy: string;
  readonly startedAt: number;
  readonly changedAt: number;
  readonly findings: number;
  readonly actions: number;
  readonly completedAt?: number;
}
