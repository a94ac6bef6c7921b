// Reads the labels of a dead letter from its message, which may be the invalid work of another program.
import type { IncomingMessage } from '../../../base/bus/port.js';
import { isRecord } from '../../../base/is-record.js';
import { type Labels, labels, MAX_LABELS } from '../../tasks/contract.js';
import { publishedFields } from '../deliver/read-message.js';
import type { LabelEntry } from '../task/labels.js';

/** The labels that a capability takes from this input. */
export type LabelsOfInput = (capability: string, input: unknown) => readonly LabelEntry[];

const MAX_OF_REFUSED = 2 * MAX_LABELS;

/** The valid labels of a task or run that was not stored, and those that it would have got from its inputs. */
export function labelsOfRefused(
  message: IncomingMessage,
  capability: string,
  ofInput: LabelsOfInput,
): Labels | undefined {
  const fields = publishedFields(message);
  const tasks = Array.isArray(fields.tasks) ? fields.tasks.filter(isRecord) : [fields];
  const derived = tasks.flatMap((task) =>
    ofInput(typeof task.capability === 'string' ? task.capability : capability, task.parameters),
  );
  const agreed = [...Map.groupBy(derived, ([name]) => name).values()].flatMap(([first, ...others]) =>
    others.every(([, value]) => value === first![1]) ? [first!] : [],
  );
  const stated = Object.entries(isRecord(fields.labels) ? fields.labels : {})
    .map(([name, value]) => [name, typeof value === 'number' ? String(value) : value] as const)
    .slice(0, MAX_OF_REFUSED)
    .filter(([name, value]) => labels.safeParse({ [name]: value }).success);
  const all = [...agreed.slice(0, MAX_OF_REFUSED), ...stated];
  return all.length === 0 ? undefined : (Object.fromEntries(all) as Labels);
}
