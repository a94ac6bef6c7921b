// Builds every suggested command that answers an approval.
//
// Invariant: the command names its key. Without one, it would be refused once the task has asked another question.
import type { MusterError } from '../../../base/errors/muster-error.js';
import { quoteInSentence, shellQuote } from '../../../base/shell-quote.js';
import { list, shorten } from '../../../base/wording.js';
import { ApprovalAmbiguous } from '../../queue/task/errors.js';
import { APPROVAL } from '../../queue/task/rules/reserved-keys.js';
import type { DataTerms } from './contract.js';

const MAX_FIELDS = 10;

export interface Answerable extends DataTerms {
  readonly task: string;
  /** undefined: the approval that the task needs in order to start. */
  readonly key?: string | undefined;
}

export function answerCommand(
  verb: 'approve' | 'refuse',
  { task, key = APPROVAL, needs_data, schema }: Answerable,
): string {
  const rest = verb === 'refuse' ? ' --reason TEXT' : needs_data === true ? ` --data ${templateOf(schema)}` : '';
  return `muster task ${verb} ${shellQuote(task)} --key ${quoteInSentence(key)}${rest}`;
}

export const approveCommand = (approval: Answerable): string => answerCommand('approve', approval);

export function approvalAmbiguous(
  id: string,
  open: readonly { key: string; question?: string | undefined }[],
): MusterError {
  const named = open.map(({ key, question }) => `'${key}'${question ? ` (${shorten(question)})` : ''}`);
  return ApprovalAmbiguous(id, list(named), { details: { keys: open.map(({ key }) => key) } });
}

/** Such as '{"usd":NUMBER}'. It is not JSON, so the command fails until the approver has filled in every value. */
function templateOf(schema: unknown): string {
  const { properties, required } = Object(schema);
  const names: unknown[] = Array.isArray(required) && required.length > 0 ? required : Object.keys(Object(properties));
  if (names.length === 0 || names.length > MAX_FIELDS) return 'JSON';
  const fields = names.map((name) => {
    const { type } = Object(Object(properties)[String(name)]);
    return `${JSON.stringify(name)}:${typeof type === 'string' ? type.toUpperCase() : 'JSON'}`;
  });
  return shellQuote(`{${fields.join(',')}}`);
}
