// Unsent input. It outlasts a visit to another screen, and is shown only to the user who typed it.
import { useState } from 'preact/hooks';
import { caller } from './api.js';

const drafts = new Map<string, unknown>();
const keyOf = (name: string): string => JSON.stringify([caller.value?.name, name]);

/** Like useState(). With a name, a later component of that name continues with the value. */
export function useDraft<T>(name: string | undefined, first: T): [T, (value: T) => void] {
  const [value, setValue] = useState(((name && drafts.get(keyOf(name))) ?? first) as T);
  const set = (next: T): void => {
    if (name !== undefined) drafts.set(keyOf(name), next);
    setValue(next);
  };
  return [value, set];
}

/** Call it once the input has been sent. */
export function dropDrafts(...names: readonly string[]): void {
  for (const name of names) drafts.delete(keyOf(name));
}
