// Tells Muster's own errors, which must stop a tool loop, from the errors that a model or its caller can react to.
import { propertyOf } from '../base/errors/record.js';
import { causesOf } from '../base/errors/retry-advice.js';
import { DEFERRING_CODES } from '../features/tasks/rules/verdict.js';

const CONTROL_CODES: readonly unknown[] = [
  ...DEFERRING_CODES,
  'BUDGET_RESERVED',
  'BUDGET_SPENT',
  'LEASE_LOST',
  'LOCK_LOST',
  'MODEL_CALL_FAILED',
  'PROMPT_CHANGED',
  'SUSPENDED',
  'TREE_CANCELLED',
  'WORKFLOW_CHANGED',
  'WORKFLOW_FULL',
];

/** Compares names, not classes, since a program may have loaded Muster twice. */
export const isMusterError = (error: unknown): boolean => propertyOf(error, 'name') === 'MusterError';

/** Only the outermost of Muster's errors counts: a subtask that died of any cause is an ordinary failure. */
export function isControlError(thrown: unknown): boolean {
  const chain = causesOf(thrown);
  if (chain.some((error) => propertyOf(error, 'name') === 'RateLimitedError')) return true;
  return CONTROL_CODES.includes(propertyOf(chain.find(isMusterError), 'code'));
}
