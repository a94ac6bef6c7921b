// Distinguishes Muster's own errors, which must stop the loop of a framework, from errors that a model or its caller can handle.

import { propertyOf } from '../../base/errors/record.js';
import { causesOf } from '../../base/errors/retry-advice.js';
import { DEFERRING_CODES } from '../queue/attempt/rules/verdict.js';
import { isOutage } from '../workflows/engine/outage.js';

const CONTROL_CODES: readonly unknown[] = [
  ...DEFERRING_CODES,
  'BUDGET_RESERVED',
  'LEASE_LOST',
  'LOCK_LOST',
  'MODEL_CALL_FAILED',
  'PRICE_UNKNOWN',
  'SUSPENDED',
  'TREE_CANCELLED',
  'WORKFLOW_CHANGED',
  'WORKFLOW_FULL',
];

/** Compares names, not classes, since a program may have loaded Muster twice. */
export const isMusterError = (error: unknown): boolean => propertyOf(error, 'name') === 'MusterError';

/** `handled`: the code of an error that this caller can handle. */
export function isControlError(thrown: unknown, handled?: string): boolean {
  const chain = causesOf(thrown);
  const has = (field: string, value: string): boolean => chain.some((error) => propertyOf(error, field) === value);
  // A subtask shares the budget. If it died of anything else, that is an ordinary failure of the tool.
  if (has('code', 'BUDGET_SPENT') || has('name', 'RateLimitedError') || isOutage(thrown)) return true;
  const code = propertyOf(chain.find(isMusterError), 'code');
  return code !== handled && CONTROL_CODES.includes(code);
}
