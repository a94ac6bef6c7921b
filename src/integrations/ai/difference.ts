// Says how a request differs from a recorded one, for a held task and for a check. Pure functions.
import { redactText } from '../../base/telemetry/redact.js';
import type { StepEntry } from '../../core/adapter/history.js';
import { isSameRequest, type PromptDigests } from './identity.js';
import { digestsIn, messagesIn } from './past.js';
import type { Message } from './protocol.js';
import { newMessages, type ShownMessage } from './transcript.js';

/** How many characters are shown before and after the first difference. */
const CONTEXT = { before: 30, after: 50 };

/** undefined: the requests are the same. */
export function requestDifference(
  entry: StepEntry,
  prompt: readonly Message[],
  digests: PromptDigests,
): string | undefined {
  const recorded = digestsIn(entry);
  if (recorded === undefined || isSameRequest(recorded, digests)) return undefined;
  if (recorded.all === digests.all) return 'the model, the tools or the settings differ';
  const isInstructions = recorded.messages === digests.messages;
  const join = (messages: readonly ShownMessage[]): string =>
    redactText(messages.flatMap(({ role, text }) => ((role === 'system') === isInstructions ? text : [])).join('\n'));
  const before = join(messagesIn(entry));
  const after = join(newMessages(prompt, true));
  const subject = isInstructions ? 'the instructions' : 'the messages';
  // A step has neither earlier messages, nor the end of a long one, nor instructions that an earlier step has.
  const isShown = before !== '' && before !== after && !(before.endsWith('…') && after.startsWith(before.slice(0, -1)));
  if (!isShown) return `${subject} differ`;
  let at = 0;
  while (before[at] === after[at]) at += 1;
  return `${subject} were ${excerpt(before, at)} and are now ${excerpt(after, at)}`;
}

function excerpt(text: string, at: number): string {
  const from = Math.max(0, at - CONTEXT.before);
  const to = at + CONTEXT.after;
  return JSON.stringify(`${from > 0 ? '…' : ''}${text.slice(from, to)}${to < text.length ? '…' : ''}`);
}
