// Lets a workflow take over the work of another one, as a regenerated answer of a chat does.
import type { EncodedValue } from '../../features/workflows/history.js';
import type { Step } from './step.js';
import { decodeValue } from './values.js';

/** Every replay must have the same. */
export interface Inheritance {
  /** Steps and tasks with these names record the given results instead of running. */
  readonly results: ReadonlyMap<string, EncodedValue>;
  /** An interrupted task. Its steps may have taken effect without a record, so they keep their idempotency keys. */
  readonly keysOf: string | undefined;
}

/** `task`: the workflow that begins the step. */
export function inherited<T>(step: Step<T>, task: string, { results, keysOf }: Inheritance): Step<T> {
  if (step.kind !== 'task' && (step.kind !== 'step' || step.role !== undefined)) return step;
  const { name, undo, read } = step;
  const result = results.get(name);
  if (result !== undefined) return { kind: 'step', name, undo, read, act: () => decodeValue(result) };
  // A step that was undone must take effect again.
  if (step.kind === 'task' || keysOf === undefined || undo !== undefined) return step;
  return { ...step, act: (key) => step.act(keysOf + key.slice(task.length)) };
}
