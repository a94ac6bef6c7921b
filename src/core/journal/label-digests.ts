// An action on dead letters records their labels as digests. A filter then finds it, and an erasure need not rewrite it.
import { hash } from 'node:crypto';

/** null stands for any value. */
export const labelDigest = (name: string, value: string | null): string =>
  hash('sha256', JSON.stringify([name, value])).slice(0, 12);

/** Every filter by one label that any of these sets satisfies. undefined if they are all empty. */
export function labelDigests(sets: readonly Readonly<Record<string, string>>[]): string[] | undefined {
  const labels = sets.flatMap((set) => Object.entries(set));
  const digests = new Set(labels.flatMap(([name, value]) => [labelDigest(name, value), labelDigest(name, null)]));
  return digests.size === 0 ? undefined : [...digests];
}
