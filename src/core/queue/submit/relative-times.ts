// Converts `delay_ms` and `deadline_ms` to times on the store's clock, which is the clock that compares them.
//
// The digest of a submission keeps the durations, so a repeated call matches. The stored task has only the times, so a
// replay and a recovery treat it like any other.

import { InvalidInput } from '../../../base/errors/errors.js';
import type { TaskSpec } from '../../tasks/contract.js';

export const RELATIVE_TIMES = [
  { duration: 'delay_ms', time: 'not_before', durationOption: 'delayMs', timeOption: 'notBefore' },
  { duration: 'deadline_ms', time: 'deadline_at', durationOption: 'deadlineMs', timeOption: 'deadlineAt' },
] as const;

export const hasRelativeTime = ({ delay_ms, deadline_ms }: TaskSpec): boolean =>
  (delay_ms ?? deadline_ms) !== undefined;

/** Both durations count from `now`. Throws INVALID_INPUT if the task also has the time that a duration would set. */
export function withAbsoluteTimes<Spec extends TaskSpec>(spec: Spec, now: number): Spec {
  let timed = spec;
  for (const { duration, time, durationOption, timeOption } of RELATIVE_TIMES) {
    const ms = spec[duration];
    if (ms === undefined) continue;
    if (spec[time] !== undefined)
      throw InvalidInput(
        spec.key === undefined ? 'The task' : `Task '${spec.key}'`,
        `it has both '${duration}' and '${time}' (${durationOption} and ${timeOption}); use one of them`,
      );
    timed = { ...timed, [time]: new Date(Math.ceil(now + ms)).toISOString() };
  }
  return timed;
}
