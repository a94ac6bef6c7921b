// Labels that no submission states: a capability takes them from its input, or a handler adds them.
//
// Invariant: a stated label never changes. An added one has the value that was added last, in the task or above it.

import { InvalidInput } from '../../../base/errors/errors.js';
import { isRecord } from '../../../base/is-record.js';
import { show } from '../../../base/names.js';
import type { LabelEntry, Labeled } from '../../queue/task/labels.js';
import { type LabelFields, MAX_LABEL_LENGTH, MAX_LABELS } from '../../tasks/contract.js';

/** A field gives no label if it is missing, null, an object or a list, or if it is too long. */
export function labelsOfInput(fields: LabelFields, input: unknown): LabelEntry[] {
  return Object.entries(fields).flatMap(([name, path]) => {
    const value = path.split('.').reduce((at, key) => (isRecord(at) ? at[key] : undefined), input);
    const isText = ['string', 'number', 'boolean'].includes(typeof value) && String(value).length <= MAX_LABEL_LENGTH;
    return isText ? [[name, String(value).toWellFormed()] as const] : [];
  });
}

const isStated = ({ labels = {}, added_labels = [] }: Labeled, name: string): boolean =>
  Object.hasOwn(labels, name) && !added_labels.includes(name);

/** The entries that would change the labels of the task. */
export const changesTo = (task: Labeled, entries: readonly LabelEntry[]): LabelEntry[] =>
  entries.filter(([name, value]) => !isStated(task, name) && task.labels?.[name] !== value);

/** `changes`: a result of changesTo(). */
export const withLabels = ({ labels, added_labels = [] }: Labeled, changes: readonly LabelEntry[]): Labeled => ({
  labels: { ...labels, ...Object.fromEntries(changes) },
  added_labels: [...new Set([...added_labels, ...changes.map(([name]) => name)])],
});

/** Throws INVALID_INPUT if a handler may not add these labels. */
export function checkAdded(task: Labeled, entries: readonly LabelEntry[]): void {
  for (const [name, value] of entries)
    if (isStated(task, name) && task.labels![name] !== value)
      throw InvalidInput(
        `The label ${show(name)}`,
        `the task was submitted with the value ${show(task.labels![name])}, which cannot be changed; use another label name`,
      );
  if (withLabels(task, changesTo(task, entries)).added_labels!.length > MAX_LABELS)
    throw InvalidInput(
      'The number of labels',
      `at most ${MAX_LABELS} labels can be added to a task, including inherited ones`,
    );
}
