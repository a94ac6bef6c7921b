// Finds the cron expressions that other schedulers read differently, so that one which was copied from there would fire
// at other times without an error.

const WEEKDAYS = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT'];
/** A weekday as a number. Those after '/' and '#' are counts. */
const NUMBERED = /(?<![/#\d])\d/g;

/** `sunday`: its number. */
const withNames = (weekday: string, sunday: number): string =>
  weekday.replace(NUMBERED, (number) => WEEKDAYS[(Number(number) - sunday + 7) % 7]!);

const isAny = (field: string): boolean => field === '*' || field === '?';

/** Why the expression is ambiguous, with the form to write, or undefined if it is not. */
export function cronAmbiguity(cron: string): string | undefined {
  const fields = cron.trim().split(/\s+/);
  if (fields.length !== 5 && fields.length !== 6) return undefined;
  const written = (parts: readonly string[]): string => `'${parts.join(' ').replaceAll('?', '*')}'`;
  const times = fields.slice(0, -3);
  const [day, month, weekday] = fields.slice(-3) as [string, string, string];
  const isAs = `the cron expression '${cron}'`;

  if (fields.length === 6 && (fields[2] === '?' || fields[4] === '?')) {
    const five = [...fields.slice(0, 4), withNames(fields[4]!, 1)];
    return `${isAs} ends with a year, as in Amazon EventBridge, but here the first of six fields is the second; write ${written(five)}${fields[5] === '*' ? '' : ', which runs in every year'}`;
  }
  if (fields.length === 6 && day === '?' && withNames(weekday, 0) !== weekday) {
    const [quartz, spring] = [1, 0].map((sunday) => written([...times, day, month, withNames(weekday, sunday)]));
    return `${isAs} has a numbered weekday, which Quartz counts from 1 for Sunday; write ${quartz} for Quartz, or else ${spring}`;
  }
  if (isAny(day) || isAny(weekday) || weekday.startsWith('+') || !(day.startsWith('*') || weekday.startsWith('*')))
    return undefined;
  const [days, weekdays] = [day.replace('*', '1-31'), weekday.replace('*', '0-6')];
  const both = `${day} ${weekday}` === '1-7 */7' ? ['*', month, 'SUN#1'] : [days, month, `+${weekdays}`];
  return `${isAs} restricts both the day and the weekday, and schedulers combine them in different ways; write ${written([...times, ...both])} if both must match, as in Unix cron, or ${written([...times, days, month, weekdays])} if either may`;
}
