// Labels as users type and read them: 'customer=Acme'.
import { InvalidInput } from '../../../base/errors/errors.js';
import { show } from '../../../base/names.js';
import type { Labels } from '../../tasks/contract.js';

/** Parses 'team=core', or 'team' for any value. Throws INVALID_INPUT if a name has two values. */
export function readLabels(typed: readonly string[] = []): Record<string, string | null> {
  const labels = new Map<string, string | null>();
  for (const label of typed) {
    const at = label.indexOf('=');
    const [name, value] = at < 0 ? [label, null] : [label.slice(0, at), label.slice(at + 1)];
    const known = labels.get(name) ?? value;
    if (value !== null && value !== known)
      throw InvalidInput(
        `The label ${show(name)}`,
        `it has the values ${show(known)} and ${show(value)}; give only one`,
      );
    labels.set(name, known);
  }
  return Object.fromEntries(labels);
}

/** Such as 'customer=Acme phase=draft'. */
export const labelsText = (labels: Labels = {}): string =>
  Object.entries(labels)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ');
