// Finds the tool call in which the calling code runs, so that the chunks of a sub-agent can name it.

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Context } from '../../core/adapter/index.js';

const current = new AsyncLocalStorage<{ readonly context: Context; readonly call: string | undefined }>();

/** The id in the task's stream of the innermost tool call that the stream shows. */
export function enclosingCall(context: Context): string | undefined {
  const found = current.getStore();
  // A tool of another task can be the asynchronous origin of this attempt, if both run in one process.
  return found?.context === context ? found.call : undefined;
}

export const inCall = <T>(context: Context, call: string | undefined, code: () => T): T =>
  current.run({ context, call }, code);

/** Keeps the code of a step in the caller's tool call. A retry starts from a timer of the engine. */
export function inSameCall<T>(context: Context, act: (key: string) => T): (key: string) => T {
  const call = enclosingCall(context);
  return (key) => (call === enclosingCall(context) ? act(key) : inCall(context, call, () => act(key)));
}
