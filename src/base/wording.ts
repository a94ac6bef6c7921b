// Counts, lists and sentences in messages for people.

/** '12,000'. The first use of a locale takes 20 ms, which a small number does not need. */
export const digits = (n: number): string =>
  Number.isInteger(n) && Math.abs(n) < 1000 ? `${n}` : n.toLocaleString('en-US');

/** '1 agent', '3 agents', '12,000 tasks'. */
export function count(n: number, noun: string): string {
  return `${digits(n)} ${noun}${n === 1 ? '' : 's'}`;
}

/** 'a', 'a and b', 'a, b and c', 'a, b, c and 9 more'. */
export function list(items: readonly string[], max = 3): string {
  const shown = items.length > max + 1 ? [...items.slice(0, max), `${items.length - max} more`] : items;
  if (shown.length < 2) return shown.join('');
  return `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`;
}

/** Abbreviates the quoted ids of steps' tasks, which leave little room for the cause of an error. Commands stay whole. */
const abbreviateDigests = (text: string): string => text.replace(/'(key-[0-9a-f]{6})[0-9a-f]{34}'/g, "'$1…'");

/** Reduces a string, such as a long error message, to one line of at most 160 characters. */
export function shorten(text: string): string {
  const whole = text.replace(/\s+/g, ' ').trim();
  const line = whole.length > 160 ? abbreviateDigests(whole) : whole;
  return line.length > 160 ? `${line.slice(0, 159)}…` : line;
}

/** Adds a full stop if there is none. */
export function endSentence(text: string): string {
  return /[.!?\u2026]$/.test(text) ? text : `${text}.`;
}
