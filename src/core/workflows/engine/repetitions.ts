// Code in a loop passes the same name to every call.
//
// Invariant: two calls in one run never share a result. Each repetition gets a name of its own, which depends only on the
// order of the calls, so a replay gives it the same one.

import { hash } from 'node:crypto';
import { InvalidInput } from '../../../base/errors/errors.js';

export const MAX_ONCE_KEY = 128;

/** Counts the uses of each name by one execution of some code. */
export class Repetitions {
  readonly #counts = new Map<string, number>();

  /** Returns `name` for its first use, and then 'name (2)', 'name (3)' and so on, skipping those that are taken. */
  next(name: string, maxLength: number): string {
    for (;;) {
      const count = (this.#counts.get(name) ?? 0) + 1;
      this.#counts.set(name, count);
      if (count === 1) return fitted(name, maxLength);
      const numbered = `${name} (${count})`;
      if (!this.#counts.has(numbered)) return this.next(numbered, maxLength);
    }
  }

  has(name: string): boolean {
    return this.#counts.has(name);
  }
}

const DIGEST_LENGTH = 16;

/** A name that is too long, such as a URL, keeps its beginning and ends with a digest. */
export function fitted(name: string, maxLength: number): string {
  if (name.length <= maxLength) return name;
  const start = name.slice(0, maxLength - DIGEST_LENGTH - 1).toWellFormed();
  return `${start}~${hash('sha256', name, 'hex').slice(0, DIGEST_LENGTH)}`;
}

export const repeatedKey = (method: string, key: string): Error =>
  InvalidInput(
    `The key '${key}' of context.${method}()`,
    `this run has used it already, and a retry could not tell the two calls apart. Give each call its own key, which names its subject, such as context.${method}(\`${key} \${item.id}\`, ...)`,
  );
