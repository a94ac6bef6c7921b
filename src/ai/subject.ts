// Limits `changedPrompt: 'reuse'`, by which code declares that a changed request is the one recorded at its position.
// This never selects a record. It only holds a task whose requests contradict that declaration. Pure functions.
// clients/python/src/muster/pydantic_ai/_subject.py has the same rule.

/** A date or a time is one word. */
const WORD = /(?:[\p{L}\p{N}]|(?<=\d)[-:.](?=\d))+/gu;

const wordsOf = (text: string): Set<string> => new Set(text.toLowerCase().match(WORD));
const without = (words: ReadonlySet<string>, others: ReadonlySet<string>): string[] =>
  [...words].filter((word) => !others.has(word));

/**
 * Whether a request names a word of its key that the record lacks, or has lost what distinguishes the record from one of
 * the `others`.
 */
export function hasOtherSubject(request: string, key: string, record: string, others: readonly string[]): boolean {
  const words = wordsOf(request);
  const recorded = wordsOf(record);
  if (without(wordsOf(key), recorded).some((word) => words.has(word))) return true;
  const share = (marks: readonly string[]): number => marks.filter((word) => words.has(word)).length / marks.length;
  return others.map(wordsOf).some((other) => {
    const own = without(recorded, other);
    const foreign = without(other, recorded);
    const marks = [...own, ...foreign];
    // The two records differ only in values that vary, such as the time.
    if (marks.every((word) => /\d/.test(word) && !words.has(word))) return false;
    if (own.length === 0) return share(foreign) === 1;
    return share(own) <= (foreign.length === 0 ? 0 : share(foreign));
  });
}
