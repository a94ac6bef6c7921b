// Decides whether a node asks the question that a person has seen, although parts of its text vary. Pure functions.

const DATE = String.raw`\d{1,4}[-/.]\d{1,2}[-/.]\d{1,4}|\w{3},? (?:\w{3} \d\d|\d\d \w{3}) \d{4}`;
/** A time with seconds, as the methods of Date print it, or Unix time in seconds or ms. */
const TIMESTAMP = new RegExp(
  String.raw`(?:(?:${DATE})(?:T|,? ))?\d{1,2}:\d\d:\d\d(?:\.\d+)?(?:\s[AP]M)?|\b(?:1[7-9]|2[01])\d{8}(?:\d{3})?\b`,
  'g',
);

/** The words of a string, and what separates them. */
const partsOf = (text: string): string[] => text.replace(TIMESTAMP, 'time').split(/([^\p{L}\p{N}]+)/u);

/**
 * `asked` and `askedAgain` come from two runs of the same code. Timestamps, and words that differ between those runs,
 * are not the work of a deployment.
 */
export function isSameQuestion(seen: string, asked: string, askedAgain = asked): boolean {
  const [before, first, second] = [partsOf(seen), partsOf(asked), partsOf(askedAgain)];
  if (before.length !== first.length || first.length !== second.length) return false;
  return before.every((part, i) => part === first[i] || first[i] !== second[i]);
}
