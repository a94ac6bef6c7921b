// Lets a workflow take over the work of another one, as a regenerated answer of a chat does.
import type { Inheritance, Step } from './step.js';
import { decodeValue } from './values.js';

/** `task`: the workflow that begins the step. */
export function inherited<T>(step: Step<T>, task: string, inheritance: Inheritance | undefined): Step<T> {
  if (inheritance === undefined) return step;
  const { results, refusals, keysOf } = inheritance;
  if (step.kind !== 'task' && (step.kind !== 'step' || step.role !== undefined)) return step;
  const { name, undo, read } = step;
  const result = results.get(name);
  if (result !== undefined) return { kind: 'step', name, undo, read, act: () => decodeValue(result) };
  if (refusals.has(name)) return { kind: 'step', name, read, act: () => Promise.reject(refusals.get(name)) };
  // A step that was undone must take effect again.
  if (step.kind === 'task' || keysOf === undefined || undo !== undefined) return step;
  return { ...step, act: (key) => step.act(keysOf + key.slice(task.length)) };
}
