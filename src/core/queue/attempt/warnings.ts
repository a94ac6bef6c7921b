// Stores a warning about a mistake in the code of a task. The task may still complete, so it keeps the warning.

import { warningLine } from '../task/rules/tool-errors.js';
import type { AttemptStore } from './store.js';

type Store = Pick<AttemptStore, 'addToolError'>;

const listeners = new WeakMap<Store, (warning: string) => void>();

/** For a test world, whose agents all use one store. */
export function onWarning(tasks: Store, listener: (warning: string) => void): void {
  listeners.set(tasks, listener);
}

/** Resolves to false if the token is stale. */
export function storeWarning(tasks: Store, id: string, token: number, warning: string): Promise<boolean> {
  listeners.get(tasks)?.(warning);
  return tasks.addToolError(id, token, warningLine(warning));
}
