// Reads the options --unique, --unique-replace, --unique-for, --debounce and --max-wait.
import { InvalidInput } from '../../../base/errors/errors.js';
import type { SubmitOptions } from '../../../core/tasks/client.js';
import { type Options, optional, text } from '../program/command.js';
import { readDuration } from './option-values.js';

export function readUnique(options: Options): SubmitOptions['unique'] {
  const [key, span] = [text(options, 'unique'), text(options, 'uniqueFor')];
  const readMs = (typed: string, flag: string): number => Math.ceil(readDuration(typed, flag));
  const debounceMs = optional(options, 'debounce', readMs);
  const maxWaitMs = optional(options, 'maxWait', readMs);
  if (maxWaitMs !== undefined && debounceMs === undefined) throw InvalidInput('--max-wait', 'it needs --debounce');
  if (key === undefined) {
    if (debounceMs !== undefined) throw InvalidInput('--debounce', 'it needs a key; add --unique');
    if (span !== undefined) throw InvalidInput('--unique-for', 'it needs a key; add --unique');
    if (options.uniqueReplace === true) throw InvalidInput('--unique-replace', 'it needs a key; add --unique');
    return undefined;
  }
  if (key === '' || key.length > 256) throw InvalidInput('--unique', 'a key has 1 to 256 characters');
  if (debounceMs !== undefined && span !== undefined)
    throw InvalidInput('--debounce', 'it cannot be used with --unique-for');
  if (options.uniqueReplace === true) {
    if ((debounceMs ?? span) === undefined) return { key, replace: true };
    throw InvalidInput('--unique-replace', 'it cannot be used with --debounce or --unique-for');
  }
  if (span === undefined) return debounceMs === undefined ? { key } : { key, debounceMs, maxWaitMs };
  if (span === 'until_started' || span === 'until_finished') return { key, for: span };
  return { key, for: readDuration(span, '--unique-for') / 1000 };
}
