// Computes a schedule's occurrences from an interval, or from a cron expression and time zone using croner. Times are
// in ms since 1970.
import { Cron } from 'croner';

export interface Recurrence {
  readonly cron?: string;
  readonly everyMs?: number;
  /** IANA name. Only cron expressions use it. */
  readonly timeZone: string;
  /** Intervals are counted from this time. */
  readonly anchorAt: number;
}

/** Describes why a recurrence is invalid, or returns undefined. It must fire at least once after `from`. */
export function recurrenceProblem(recurrence: Recurrence, from: number): string | undefined {
  const { cron, everyMs, timeZone } = recurrence;
  if ((cron === undefined) === (everyMs === undefined)) return 'it needs either a cron expression or an interval';
  if (!isTimeZone(timeZone)) return `'${timeZone}' is not a time zone; use an IANA name such as Europe/Berlin`;
  if (cron === undefined) return undefined;
  // croner also accepts dates and years, with which a schedule would fire once or never.
  if (!/^@[a-z]+$/.test(cron) && ![5, 6].includes(cron.trim().split(/\s+/).length)) {
    return `the cron expression '${cron}' must have five fields (minute hour day month weekday), or six with seconds first`;
  }
  try {
    return momentAfter(recurrence, from) === undefined ? `the cron expression '${cron}' never fires` : undefined;
  } catch (error) {
    return `the cron expression '${cron}' is invalid (${error instanceof Error ? error.message : String(error)})`;
  }
}

function isTimeZone(timeZone: string): boolean {
  try {
    new Intl.DateTimeFormat('en', { timeZone });
    return true;
  } catch {
    return false;
  }
}

/**
 * The first occurrence after an instant, or undefined if there is none.
 *
 *   cron in Europe/Berlin      at              why
 *   30 2 * * *, 29 March 2026  03:00 summer    02:30 does not exist that night: fires once, when the gap ends
 *   30 2 * * *, 25 Oct 2026    02:30 summer    02:30 occurs twice that night: fires the first time
 *   0/30 * * * *, 25 Oct 2026  every half hour, including the repeated hour
 */
export function momentAfter(recurrence: Recurrence, instant: number): number | undefined {
  if (recurrence.everyMs !== undefined) {
    const turns = Math.max(0, Math.floor((instant - recurrence.anchorAt) / recurrence.everyMs));
    return recurrence.anchorAt + (turns + 1) * recurrence.everyMs;
  }
  return cronOf(recurrence).nextRun(new Date(instant))?.getTime();
}

/** The next occurrences after an instant, in order. */
export function momentsAfter(recurrence: Recurrence, instant: number, count: number): number[] {
  const found: number[] = [];
  for (let at = momentAfter(recurrence, instant); at !== undefined && found.length < count;) {
    found.push(at);
    at = momentAfter(recurrence, at);
  }
  return found;
}

/** The latest occurrences from `from` up to an instant, newest first. */
export function momentsUpTo(recurrence: Recurrence, instant: number, from: number, count: number): number[] {
  const { everyMs, anchorAt } = recurrence;
  if (everyMs === undefined) {
    // croner returns times strictly before the given one, in whole seconds.
    const before = cronOf(recurrence).previousRuns(count + 1, new Date(instant + 1000));
    const moments = before.map((moment) => moment.getTime());
    return moments.filter((moment) => moment <= instant && moment >= from).slice(0, count);
  }
  const found: number[] = [];
  const last = anchorAt + Math.floor((instant - anchorAt) / everyMs) * everyMs;
  for (let at = last; at >= from && at > anchorAt && found.length < count; at -= everyMs) found.push(at);
  return found;
}

function cronOf({ cron, timeZone }: Recurrence): Cron {
  // sloppyRanges accepts the step '0/5', which means the same wherever it is valid.
  return new Cron(cron!, { timezone: timeZone, paused: true, sloppyRanges: true });
}
