// Explains an IDEMPOTENCY_CONFLICT. A digest shows only that two submissions differ, so the stored tasks are read and
// compared, after the store has refused the submission.

import { canonical } from '../../../base/json/digest.js';
import type { RootTerms, Task, TaskMessage, TaskSpec } from '../../tasks/contract.js';
import { IdempotencyConflict, SubmissionDiffers } from '../task/errors.js';
import { statedLabels } from '../task/labels.js';
import type { TaskLookup } from '../task/lookup.js';
import { asSubmitted, differingFields } from './prepare.js';
import { RELATIVE_TIMES } from './relative-times.js';
import type { NewTask } from './store.js';

type Tasks = TaskLookup;

const MAX_COMPARED_TASKS = 1000;
const BATCH_SIZE = 50;
const MAX_NAMED = 5;
/** Muster derives these fields from others, or from the caller. */
const DERIVED: readonly string[] = ['workflow_type', 'submitted_by', 'event_source'];

const stated = ({ labels, added_labels }: TaskMessage) => statedLabels(labels, added_labels) ?? {};

export interface Difference {
  readonly field: string;
  /** The index of the task in a run. */
  readonly index?: number;
  /** False if the stored task does not show what was submitted. */
  readonly isCertain: boolean;
}

/** How the stored task differs from `again`, the record of `spec`. */
export async function taskDifferences(tasks: Tasks, again: NewTask, spec: TaskSpec): Promise<Difference[]> {
  const { id } = again;
  const [known, body, handoffs] = await Promise.all([tasks.find(id), tasks.body(id), tasks.handoffs(id)]);
  if (known === undefined || body === undefined) return [];
  // A replay, a debounced submission or a handoff may have changed the body.
  const isCertain =
    (known.deaths ?? 0) === 0 && (known.merged ?? known.moved_from) === undefined && handoffs.length === 0;
  const stored = JSON.parse(body) as TaskMessage;
  const given = JSON.parse(again.body) as TaskMessage;
  // The caller may have no right to read the tasks of another capability.
  if (stored.capability !== given.capability) return [{ field: 'capability', isCertain }];
  const fields = differingFields(asSubmitted(body, known), again, { ...spec, priority: given.priority });
  if (canonical(stated(stored)) !== canonical(stated(given))) fields.push('labels');
  if (stored.budgeted !== given.budgeted) fields.push('budget');
  if (dependenciesOf(known) !== canonical(again.dependencies.map(({ key, rule }) => `${key} ${rule}`).sort()))
    fields.push('after');
  const found = fields.filter((field) => !DERIVED.includes(field)).map((field) => ({ field, isCertain }));
  for (const { duration, time } of RELATIVE_TIMES) {
    if (spec[duration] === undefined) continue;
    const absent = found.find(({ field }) => field === time);
    if (absent === undefined) found.push({ field: duration, isCertain: false });
    else absent.field = duration;
  }
  return found;
}

const dependenciesOf = ({ after }: Task): string =>
  canonical(after.map(({ task, on_failure }) => `${task} ${on_failure}`).sort());

/** How the stored run differs from `again`, the records of `specs`. */
export async function runDifferences(
  tasks: Tasks,
  run: string,
  again: readonly NewTask[],
  specs: readonly TaskSpec[],
): Promise<Difference[]> {
  const ids = await tasks.runTasks(run);
  if (ids.length === 0) return [];
  const stored = new Set(ids);
  if (again.some(({ id }) => !stored.has(id))) return [{ field: 'tasks', isCertain: true }];
  // The other tasks may have been added since.
  const found: Difference[] = ids.length > again.length ? [{ field: 'tasks', isCertain: false }] : [];
  for (let from = 0; from < Math.min(again.length, MAX_COMPARED_TASKS); from += BATCH_SIZE) {
    const batch = again.slice(from, from + BATCH_SIZE);
    const each = await Promise.all(batch.map((task, i) => taskDifferences(tasks, task, specs[from + i]!)));
    for (const [i, differences] of each.entries())
      for (const one of differences)
        found.push(one.field === 'labels' || one.field === 'budget' ? one : { ...one, index: from + i });
  }
  return found;
}

/** `id`: the task or run that the key names. */
export function conflictOf(key: string, id: string, found: readonly Difference[], terms: RootTerms = {}): Error {
  // An operator may have changed the stored budget.
  const all: readonly Difference[] =
    terms.budget === undefined ? found : [...found, { field: 'budget', isCertain: false }];
  const certain = all.filter(({ isCertain }) => isCertain);
  const named = certain.length > 0 ? certain : all;
  if (named.length === 0) return IdempotencyConflict(key, { details: { id } });
  const paths = [
    ...new Set(named.map(({ field, index }) => (index === undefined ? field : `tasks[${index}].${field}`))),
  ];
  const fields = paths.slice(0, MAX_NAMED);
  const list = fields.map((path) => `'${path}'`).join(certain.length > 0 ? ', ' : ' or ');
  const more = paths.length > MAX_NAMED ? ` and ${paths.length - MAX_NAMED} more` : '';
  const how = `${certain.length > 0 ? 'it differs' : 'it probably differs'} in ${list}${more}`;
  return SubmissionDiffers(key, how, nextStep(id, named), { details: { id, fields } });
}

function nextStep(id: string, named: readonly Difference[]): string {
  const times = RELATIVE_TIMES.filter(({ time }) => named.some(({ field }) => field === time));
  if (!named.every(({ field }) => times.some(({ time }) => time === field))) return 'use a new key for different work';
  const options = times.map(({ duration, durationOption }) => `${durationOption} ('${duration}')`).join(' and ');
  return `its id is '${id}'. A time that is computed from the clock changes with every call, so submit such work with ${options}`;
}
