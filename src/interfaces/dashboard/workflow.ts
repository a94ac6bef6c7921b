// The name and state of a workflow.
import type { WorkflowState } from '../../core/workflows/histories/contract.js';
import type { Mark as MarkKind } from './format.js';

export const nameOf = ({ type, pattern }: WorkflowState): string => pattern ?? type;

/** The icon and label for a workflow's state. */
export function stateOf({ status, phase, paused, doing }: WorkflowState): readonly [MarkKind, string] {
  if (status === 'completed') return ['done', 'completed'];
  if (phase === 'cancelled') return ['off', 'cancelled'];
  if (status === 'failed') return ['dead', 'failed'];
  if (doing.some((step) => step.waits_for === 'approval')) return ['ask', 'awaiting approval'];
  if (paused) return ['hold', 'paused'];
  if (doing.some((step) => step.inbox !== undefined)) return ['hold', 'waiting for a message'];
  if (doing.some((step) => step.waits_for === 'event')) return ['hold', 'waiting for an event'];
  return phase === 'waiting' && !doing.some((step) => step.waits_for === 'task')
    ? ['hold', 'waiting']
    : ['run', 'running'];
}
