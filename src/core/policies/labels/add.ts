// Adds labels to a running task, for every kind of agent.

import { validate } from '../../../base/validation/validate.js';
import { LeaseLost } from '../../queue/task/errors.js';
import type { LabelEntry, Labeled } from '../../queue/task/labels.js';
import type { TaskStore } from '../../stores.js';
import { addedByHandler, type LabelFields, type TaskMessage } from '../../tasks/contract.js';
import { changesTo, checkAdded, labelsOfInput, withLabels } from './rules.js';

type Store = Pick<TaskStore, 'body' | 'relabel'>;
interface Running {
  readonly id: string;
  readonly token: number;
}

/** Resolves to all labels of the task. Rejects with INVALID_INPUT or LEASE_LOST. */
export function addLabels(tasks: Store, attempt: Running, labels: unknown, known: Labeled = {}): Promise<Labeled> {
  return store(tasks, attempt, Object.entries(validate(addedByHandler, labels, 'A label')), known, checkAdded);
}

/** For a task that was stored before its capability declared the fields, or whose input has changed since. */
export function addLabelsOfInput(tasks: Store, attempt: Running, fields: LabelFields, message: TaskMessage) {
  return store(tasks, attempt, labelsOfInput(fields, message.parameters), message);
}

async function store(
  tasks: Store,
  { id, token }: Running,
  entries: readonly LabelEntry[],
  known: Labeled,
  check?: typeof checkAdded,
): Promise<Labeled> {
  check?.(known, entries);
  if (changesTo(known, entries).length === 0) return labeled(known);
  for (;;) {
    const body = await tasks.body(id);
    if (body === undefined) throw LeaseLost(id);
    const stored = labeled(JSON.parse(body));
    check?.(stored, entries);
    const changes = changesTo(stored, entries);
    if (changes.length === 0) return stored;
    const next = withLabels(stored, changes);
    const outcome = await tasks.relabel(id, token, body, next, changes);
    if (outcome === 'stale') throw LeaseLost(id);
    if (outcome === 'stored') return next;
  }
}

const labeled = ({ labels, added_labels }: Labeled): Labeled => ({ labels, added_labels });
