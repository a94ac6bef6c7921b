// A replay keeps the results of finished steps, which were computed from the input before its edit. Nothing records which
// part of the input a step has read, but a result that repeats a replaced value would contradict the edit.

/** The strings and numbers in a JSON value. */
function* leavesOf(value: unknown): Generator<string> {
  if (typeof value === 'string' || typeof value === 'number') yield String(value);
  else if (typeof value === 'object' && value !== null)
    for (const inner of Object.values(value)) yield* leavesOf(inner);
}

/** Shorter values, such as 1, occur in results by chance. */
const MIN_LENGTH = 2;

/** The names of the results that contain a value which the edit has replaced or removed. */
export function staleResults(before: unknown, after: unknown, results: ReadonlyMap<string, unknown>): string[] {
  const remaining = new Set(leavesOf(after));
  const replaced = [...leavesOf(before)].filter((text) => text.length >= MIN_LENGTH && !remaining.has(text));
  const quotes = (text: string): boolean => replaced.some((old) => hasWord(text, old));
  return [...results].flatMap(([name, result]) => (leavesOf(result).some(quotes) ? name : []));
}

/** A part of an id or a time, such as the 50 in '12:50:03', is no occurrence. */
const ENDS_IN_WORD = /[\p{L}\p{N}][-:.]?$/u;
const BEGINS_IN_WORD = /^[-:.]?[\p{L}\p{N}]/u;

function hasWord(text: string, word: string): boolean {
  for (let at = text.indexOf(word); at >= 0; at = text.indexOf(word, at + 1)) {
    const end = at + word.length;
    if (!ENDS_IN_WORD.test(text.slice(Math.max(0, at - 2), at)) && !BEGINS_IN_WORD.test(text.slice(end, end + 2)))
      return true;
  }
  return false;
}
