// Finds the cause in the message of a nested failure, for lists, which show only the start of a message. Pure functions.
import { clip } from '../../../base/clip.js';

/** Removes the generated ids of failed steps, which would push the cause out of view. The step names remain. */
export const withoutStepIds = (message: string): string =>
  message.replace(/(?<=' failed: )task 'key-[0-9a-f]{40}' is dead \(\w+\): /g, '');

/** What a workflow or a waiting caller puts in front of the error of another task. */
const WRAPPERS = /Step '.{1,200}?' failed: |[Tt]ask '[^']{1,200}' is (?:dead|cancelled) \(\w+\): /g;

/** One line of at most `max` characters. Wrappers are dropped, the outermost first, before the cause is shortened. */
export function errorLine(message: string, max = 160): string {
  const whole = withoutStepIds(message).replace(/\s+/g, ' ').trim();
  let line = whole;
  for (const { 0: wrapper, index } of whole.matchAll(WRAPPERS)) {
    if (line.length <= max) break;
    line = `… ${whole.slice(index + wrapper.length)}`;
  }
  return clip(line, max);
}

/** The innermost task whose error the message quotes, and the quotation, which may be truncated. */
export function quotedFailure(message: string): { readonly task: string; readonly quoted: string } | undefined {
  const last = [...message.matchAll(/task '([^'\s]{1,200})' is (?:dead|cancelled) \(\w+\): /g)].at(-1);
  return last && { task: last[1]!, quoted: message.slice(last.index + last[0].length) };
}
