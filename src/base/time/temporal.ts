// Converts the Temporal values that a program passes to the SDK. Inside Muster, a duration is a number of ms, and a point
// in time is a Date. `muster/client` loads this file, also where the global `Temporal` does not exist, and a project's
// `lib` may lack its types. Values are therefore recognized by their tag.
import { InvalidInput } from '../errors/call-errors.js';

interface TemporalDuration {
  readonly [Symbol.toStringTag]: 'Temporal.Duration';
  readonly years: number;
  readonly months: number;
}

interface TemporalTime {
  readonly [Symbol.toStringTag]: 'Temporal.Instant' | 'Temporal.ZonedDateTime';
  readonly epochMilliseconds: number;
}

/**
 * A number of ms, or a `Temporal.Duration`, which is rounded up to whole ms. A day is 24 hours. Months and years are
 * refused with INVALID_INPUT, because they have no fixed length.
 */
export type Duration = number | TemporalDuration;

/** A `Date`, a `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export type PointInTime = Date | TemporalTime;

/** The options of a schema, whose durations a program may also give as Temporal values. */
export type WithDurations<Options> = {
  [Name in keyof Options]: Name extends `${string}Ms` ? Options[Name] | Duration : Options[Name];
};

type PlainTime<Value> = Exclude<Value, TemporalDuration | TemporalTime>;
export type PlainTimes<Options> = { [Name in keyof Options]: PlainTime<Options[Name]> };

/** Returns any other value unchanged, for the caller to validate. `name` is that of the option or parameter. */
export function plainTime<Value>(value: Value, name: string): PlainTime<Value> {
  const tag = (value as Partial<TemporalDuration | TemporalTime> | undefined)?.[Symbol.toStringTag];
  if (tag === 'Temporal.Duration') return msOf(value as Temporal.Duration, name) as PlainTime<Value>;
  const isTime = tag === 'Temporal.Instant' || tag === 'Temporal.ZonedDateTime';
  return (isTime ? new Date((value as TemporalTime).epochMilliseconds) : value) as PlainTime<Value>;
}

/** Applies plainTime() to each option, but not to nested ones. Copies the object only if one changes. */
export function plainTimes<Options>(options: Options): PlainTimes<Options> {
  let converted = options;
  if (typeof options === 'object')
    for (const name in options) {
      const value = plainTime(options[name], name);
      if (!Object.is(value, options[name])) converted = { ...converted, [name]: value };
    }
  return converted as PlainTimes<Options>;
}

function msOf(duration: Temporal.Duration, name: string): number {
  if (duration.years !== 0 || duration.months !== 0)
    throw InvalidInput(`The duration ${duration} in '${name}'`, 'months and years have no fixed length; use days');
  const inDays = duration.with({ weeks: 0, days: duration.weeks * 7 + duration.days });
  return Math.ceil(inDays.total('milliseconds'));
}
