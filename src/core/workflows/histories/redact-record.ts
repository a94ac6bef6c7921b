// Hides the secrets in a record for a viewer. It keeps what a replay needs to follow the history, such as the names of steps
// and locks, even if a name resembles a secret. Every other field is redacted as in the viewer's other responses.

import { nextTurn } from '../../../base/async/event-loop.js';
import { mapValues } from '../../../base/objects.js';
import { REDACTED, redactLabels, redactPayload, redactText } from '../../../base/telemetry/redact.js';
import type { EncodedValue, Entry } from './history.js';
import type { ExportedWorkflow, WorkflowRecord } from './record.js';
import type { Survey } from './survey.js';

/** The fields of entries that hold names, or lists of names. */
const NAMES = new Set(['name', 'names', 'step', 'steps', 'within', 'topic', 'inbox', 'events', 'key', 'target']);
/** Redacting a long history would otherwise delay the other requests of the API. */
const ENTRIES_PER_TURN = 200;

type Fields = Readonly<Record<string, unknown>>;

export async function redactRecord(record: ExportedWorkflow): Promise<ExportedWorkflow> {
  if ('unreadable' in record) return { ...record, unreadable: redactText(record.unreadable) };
  let isChanged = false;
  const noting = <T>(before: T, after: unknown): T => {
    isChanged ||= JSON.stringify(before) !== JSON.stringify(after);
    return after as T;
  };
  const entries: WorkflowRecord['entries'][number][] = [];
  for (const { at, entry } of record.entries)
    if (entries.push({ at, entry: noting(entry, redactEntry(entry)) }) % ENTRIES_PER_TURN === 0) await nextTurn();
  const shown = mapValues(record as unknown as Fields, (value, field) =>
    field === 'entries' ? entries : noting(value, redactField(value, field)),
  );
  return (isChanged ? { ...shown, redacted: true } : shown) as unknown as WorkflowRecord;
}

/** Omits the inputs that have secrets. A check would draw wrong conclusions from what is left of them. */
export function redactSurvey(survey: Survey): Survey {
  const isPlain = ({ input }: { readonly input?: unknown }): boolean =>
    JSON.stringify(redactPayload(input)) === JSON.stringify(input);
  return { ...survey, work: survey.work.map((group) => ({ ...group, inputs: group.inputs?.filter(isPlain) })) };
}

function redactField(value: unknown, field: string): unknown {
  if (field === 'labels') return redactLabels(value as Record<string, string>);
  if (field === 'tenant') return value;
  if (!['doing', 'dependencies', 'calls', 'subtasks'].includes(field)) return redactPayload(value);
  return Object.fromEntries(
    Object.entries(value as Fields).map(([name, one]) => [redactName(name), redactPayload(one)]),
  );
}

function redactEntry(entry: Entry): unknown {
  const shown = mapValues(entry as Fields, (value, field) => {
    if (NAMES.has(field)) return Array.isArray(value) ? value.map(redactName) : redactName(String(value));
    // The engine writes it: the name of the lock, and a ticket, which is no credential.
    if (field === 'output' && entry.kind === 'lock') return value;
    if (field === 'types') return value;
    if (field === 'thrown')
      return withFittingTypes({ ...(value as EncodedValue), output: redactPayload(Object(value).output) });
    return (redactPayload({ [field]: value }) as Fields)[field];
  });
  return withFittingTypes(shown);
}

/** A colon in a name, as in 'token:refresh', does not assign a value. */
function redactName(name: string): string {
  const words = name.replace(/:(?=[\w-])(?![^\s/]*@)/g, ' ');
  return redactText(words) === words ? name : redactText(name);
}

/** A redacted part is a string, and can no longer be decoded as the type that it had. */
function withFittingTypes(value: EncodedValue): EncodedValue {
  const isIntact = (part: unknown, path: readonly (string | number)[]): boolean =>
    part !== REDACTED && (path.length === 0 || isIntact(Object(part)[path[0]!], path.slice(1)));
  return value.types === undefined
    ? value
    : { ...value, types: value.types.filter(([path]) => isIntact(value.output, path)) };
}
