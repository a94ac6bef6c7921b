// The lines of a history, which the CLI and the dashboard show unchanged. Pure functions.
import { count, shorten } from '../../../base/wording.js';
import type { Act, ValueChange } from '../../../core/queue/task/acts.js';
import type { TaskReason } from '../../../core/tasks/contract.js';
import type { Segment } from '../executions/contract.js';
import type { History } from './contract.js';

/** The events of the other tasks already show a wait for them. */
export const WAITS: Readonly<Partial<Record<NonNullable<Segment['reason']>, string>>> = {
  approval: 'an approval',
  schedule: 'its start time',
  limit: 'a limit',
  lock: 'its locks',
  budget: 'its budget',
};

export const attemptsText = ({ first, last }: { readonly first: number; readonly last: number }): string =>
  first === last ? `attempt ${first}` : `attempts ${first}-${last}`;

const DEATHS: Readonly<Partial<Record<TaskReason, string>>> = {
  attempts_exhausted: 'no attempts remain',
  not_retryable: 'its error is not retried',
  invalid_input: 'a value is invalid',
  deadline: 'it missed its deadline',
  timeout: 'it timed out',
  agents_lost: 'too many of its agents were lost',
  delivery_limit: 'its message was delivered too often',
};

/** `message`: of its error, unless the previous line has it. */
export function endText(kind: 'died' | 'cancelled', reason = '', message?: string): string {
  const word = reason.includes('skipped') ? 'skipped' : kind;
  // The message names the direct dependency, which differs along a chain.
  if (reason.startsWith('dependency_')) return `${word === 'died' ? 'failed' : word} with a dependency`;
  return [word, DEATHS[reason as TaskReason], message].filter(Boolean).join(': ');
}

/** Strings that cannot be mistaken for another value need no quotes. */
const valueText = (json = '(none)'): string =>
  json.replace(/^"(?!true"|false"|null")([a-z][\w./-]*|\[redacted\])"$/i, '$1');

const changeText = ({ path, before, after }: ValueChange): string =>
  `${path || 'input'}: ${valueText(before)} -> ${valueText(after)}`;

export function actText({ act, by, reason, from, to, key, changes = [], among, letter }: Act): string {
  const what = {
    approved: key === undefined ? 'approved' : `'${key}' approved`,
    refused: key === undefined ? 'refused' : `'${key}' refused`,
    skipped: 'skipped',
    supplied: 'completed with a supplied result',
    cancelled: 'cancelled',
    reprioritized: `priority changed from ${from} to ${to}`,
    moved: `moved from ${from} to ${to}`,
    hastened: 'delay ended',
    edited: 'edited',
    replayed: `replayed${letter === undefined ? '' : ` from the dead letter ${letter}`}${to === undefined ? '' : ` to ${to}`}`,
    discarded: 'dead letter discarded',
    paused: 'paused',
    resumed: 'resumed',
  }[act];
  const who = by === undefined ? '' : ` by ${by}`;
  const others = among === undefined ? '' : `, as one of ${count(among, 'dead letter')}`;
  const details = [changes.map(changeText).join(', '), reason && shorten(reason)].filter(Boolean).join('; ');
  return `${what}${who}${others}${details && `: ${details}`}`;
}

/** The line before the open tasks. */
export function openText({ open, truncated }: History): string {
  if (open.length > 0) return 'Still open:';
  return truncated ? 'Some work is omitted, and may be open.' : 'Nothing is open.';
}

/** Abbreviates the id that an idempotency key has given to a run. */
export const shortId = (id: string): string => id.replace(/^(key-[0-9a-f]{6})[0-9a-f]{34}/, '$1…');

/** Such as '4 tasks, 8 attempts, 2 deaths, 2 replays'. */
export function totalText({ total: { tasks, attempts, deaths, replays } }: History): string {
  const repairs = [deaths > 0 && count(deaths, 'death'), replays > 0 && count(replays, 'replay')];
  return [count(tasks, 'task'), count(attempts, 'attempt'), ...repairs].filter(Boolean).join(', ');
}
