// Derives the kind and the readable name of a step from its name in the history. Pure functions.
import { isInternal } from '../../../core/workflows/histories/history.js';
import { impliedRole } from '../../../core/workflows/histories/release-0.2/implied-role.js';
import type { ExecutionNode } from './contract.js';
import type { StepRecord } from './step-record.js';

/** A step of `context` or an operator, such as '#sleep:pause' or '#approval 1:refund'. */
const OF_CONTEXT = /^#(approval|checkpoint|lock|once|outcomes|restore|sleep|task|tasks|vote)(?: \d+)?:(.*)$/s;

export function stepKind({ kind, name, role = impliedRole(name) }: StepRecord): ExecutionNode['kind'] {
  if (kind !== 'step' && kind !== 'update') return kind;
  return role === 'model' || role === 'tool' ? role : 'code';
}

/** undefined: the step is only for the engine. */
export function stepName({
  kind,
  name,
  role = impliedRole(name),
  error,
}: Pick<StepRecord, 'kind' | 'name' | 'role'> & { error?: unknown }): string | undefined {
  if (!isInternal(name)) return kind === 'step' && error === undefined && role === 'bookkeeping' ? undefined : name;
  if (name.startsWith('#node:')) return name.slice('#node:'.length).split('|').at(-1);
  if (name.startsWith('#graph question:')) return 'question';
  const [, of, key] = OF_CONTEXT.exec(name) ?? [];
  return of === 'vote' ? of : key;
}
