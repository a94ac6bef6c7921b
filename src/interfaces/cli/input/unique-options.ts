// Reads the options --unique, --unique-for, --debounce and --max-wait.
import { InvalidInput } from '../../../base/errors/errors.js';
import type { SubmitOptions } from '../../../core/tasks/client.js';
import { type Options, text } from '../program/command.js';
import { readDuration } from './option-values.js';

export function readUnique(options: Options): SubmitOptions['unique'] {
  const [key, span] = [text(options, 'unique'), text(options, 'uniqueFor')];
  const ms = (option: string, flag: string): number | undefined => {
    const value = text(options, option);
    return value === undefined ? undefined : Math.ceil(readDuration(value, flag));
  };
  const debounceMs = ms('debounce', '--debounce');
  const maxWaitMs = ms('maxWait', '--max-wait');
  if (maxWaitMs !== undefined && debounceMs === undefined) throw InvalidInput('--max-wait', 'it needs --debounce');
  if (key === undefined) {
    if (debounceMs !== undefined) throw InvalidInput('--debounce', 'it needs a key; add --unique');
    if (span !== undefined) throw InvalidInput('--unique-for', 'it needs a key; add --unique');
    return undefined;
  }
  if (key === '' || key.length > 256) throw InvalidInput('--unique', 'a key has 1 to 256 characters');
  if (debounceMs !== undefined && span !== undefined)
    throw InvalidInput('--debounce', 'it cannot be used with --unique-for');
  if (span === undefined) return debounceMs === undefined ? { key } : { key, debounceMs, maxWaitMs };
  if (span === 'until_started' || span === 'until_finished') return { key, for: span };
  return { key, for: readDuration(span, '--unique-for') / 1000 };
}
