// Formats a stored error and its causes for display.
import { describeError } from '../../../base/errors/describe.js';
import { errorRecord } from '../../../base/errors/record.js';

type Pair = readonly [string, string | undefined];

/** Replaces control characters and line breaks. The strings are untrusted and must not control the terminal. */
export function oneLine(text: string): string {
  return text.replace(/[\x00-\x1f\x7f-\x9f]+/g, ' ').trimEnd();
}

/** Entries for pairs() in output.ts. `error` may come from any program, so its shape is unknown. */
export function errorPairs(error: unknown): Pair[] {
  if (error === undefined) return [];
  const { code, message, cause, errors = [] } = errorRecord(error);
  const inner: Pair[] = [];
  for (let at = cause; at !== undefined; at = at.cause) inner.push(['caused by', oneLine(describeError(at))]);
  return [
    ['error', describeError({ code, message })],
    ...inner,
    ...errors.map((each): Pair => ['inner error', oneLine(describeError(each))]),
  ];
}
