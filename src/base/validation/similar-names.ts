// Suggests the capabilities, agents or files that an unknown name may have meant.
import { distance } from './closest.js';

/** Up to `limit` known names that resemble an unknown name, most similar first. */
export function similarNames(name: string, known: Iterable<string>, limit = 3): string[] {
  const wanted = name.toLowerCase();
  // Mistakes allowed: one in a short name, one for every three letters of a longer one.
  const tolerated = Math.max(1, Math.floor(wanted.length / 3));
  const near: { readonly name: string; readonly steps: number }[] = [];
  for (const other of new Set(known)) {
    const steps = sharesWords(wanted, other) ? 1 : distance(wanted, other.toLowerCase());
    if (steps <= tolerated) near.push({ name: other, steps });
  }
  return near
    .sort((a, b) => a.steps - b.steps || (a.name < b.name ? -1 : 1))
    .slice(0, limit)
    .map((one) => one.name);
}

/** True for 'review-code' and 'code-review', and for 'review' and 'code-review'. */
function sharesWords(wanted: string, other: string): boolean {
  const [few, many] = [wanted, other.toLowerCase()].map(wordsOf).sort((a, b) => a.length - b.length);
  return few!.length > 0 && few!.every((word) => many!.includes(word));
}

const wordsOf = (name: string): string[] => name.split(/[^a-z0-9]+/).filter((word) => word.length > 2);
