// "Did you mean": finds the known words and names that a mistyped one is close to.

/**
 * The known word closest to `word`; undefined if none is close. Case, '_' and '-' are ignored, so 'requiresApproval'
 * matches 'requires_approval'.
 */
export function closest(word: string, known: readonly string[]): string | undefined {
  const plain = normalized(word);
  // A third of the letters may be wrong, but at most three.
  let least = Math.min(3, Math.floor(plain.length / 3)) + 1;
  let found: string | undefined;
  for (const one of known) {
    const other = normalized(one);
    const isShortened = plain.length >= 4 && other.startsWith(plain);
    const steps = plain.length > 40 ? least : isShortened ? 1 : distance(plain, other);
    if (steps < least) [found, least] = [one, steps];
  }
  return found;
}

/** By a name that is not supported: what to do instead. */
export type Alternatives = Readonly<Record<string, string>>;

/**
 * "unknown 'prioritty' (did you mean 'priority'?)", or the list of known words. The hint is in parentheses, so that the
 * message can continue after it.
 */
export function unknownName(word: string, known: readonly string[], alternatives: Alternatives = {}): string {
  if (Object.hasOwn(alternatives, word)) return `unknown '${word}' (${alternatives[word]})`;
  const meant = closest(word, known);
  const shown = `unknown '${word.length > 40 ? `${word.slice(0, 40)}...` : word}'`;
  if (meant !== undefined) return `${shown} (did you mean '${meant}'?)`;
  return known.length === 0 || known.length > 30 ? shown : `${shown}; the known names are ${known.join(', ')}`;
}

const normalized = (word: string): string => word.toLowerCase().replace(/[^a-z0-9]/g, '');

/** How many letters must be added, removed, replaced or swapped with their neighbour (optimal string alignment). */
export function distance(a: string, b: string): number {
  let [before, last]: number[][] = [[], Array.from({ length: b.length + 1 }, (_, j) => j)];
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const replaced = last![j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1);
      row[j] = Math.min(replaced, last![j]! + 1, row[j - 1]! + 1);
      if (a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) row[j] = Math.min(row[j]!, before![j - 2]! + 1);
    }
    [before, last] = [last, row];
  }
  return last![b.length]!;
}
