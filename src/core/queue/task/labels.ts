// Labels as users type and read them: 'customer=Acme'.
import { InvalidInput } from '../../../base/errors/errors.js';
import { show } from '../../../base/names.js';
import type { Labels, TaskMessage } from '../../tasks/contract.js';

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

/** The labels that a submission has stated, which never change. `added` names the others. */
export const statedLabels = (labels: Labels | undefined, added: readonly string[] | undefined): Labels | undefined =>
  added === undefined
    ? labels
    : Object.fromEntries(Object.entries(labels ?? {}).filter(([name]) => !added.includes(name)));

export type LabelEntry = readonly [name: string, value: string];
export type Labeled = Pick<TaskMessage, 'labels' | 'added_labels'>;

export const addedEntries = ({ labels = {}, added_labels = [] }: Labeled = {}): LabelEntry[] =>
  added_labels.flatMap((name) => (Object.hasOwn(labels, name) ? [[name, labels[name]!] as const] : []));

/** A value may come from an input, so it must not be able to begin a line. */
const valueText = (value: string): string => (/\p{Cc}/u.test(value) ? JSON.stringify(value) : value);

/** Such as 'customer=Acme phase=draft'. */
export const labelsText = (labels: Labels = {}): string =>
  Object.entries(labels)
    .map(([name, value]) => `${name}=${valueText(value)}`)
    .join(' ');
