// Builds every suggested command that answers an approval.
//
// Invariant: the command names its key. Without one, it would answer all pending approvals of the task, including those
// that were not shown, or that the task requests later.
import { quoteInSentence, shellQuote } from '../../../../base/shell-quote.js';
import { APPROVAL } from '../rules/reserved-keys.js';

export interface Answerable {
  readonly task: string;
  /** undefined: the approval that the task needs in order to start. */
  readonly key?: string | undefined;
  readonly needs_data?: boolean | undefined;
}

export function answerCommand(verb: 'approve' | 'refuse', { task, key = APPROVAL, needs_data }: Answerable): string {
  const rest = verb === 'refuse' ? ' --reason TEXT' : needs_data === true ? ' --data JSON' : '';
  return `muster task ${verb} ${shellQuote(task)} --key ${quoteInSentence(key)}${rest}`;
}

export const approveCommand = (approval: Answerable): string => answerCommand('approve', approval);
