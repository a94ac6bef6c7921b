// Passes the results of the page's tools to the latest answer.
import { exceeds } from '../../../base/json/encode.js';
import { resultFor } from '../calls.js';
import type { Turn } from '../conversations/contract.js';
import { endPageWait, pageWaitsOf } from '../conversations/page-waits.js';
import { readTurns, remember } from '../conversations/turns.js';
import { isForPage } from '../protocol.js';
import type { Sending } from './requests.js';
import type { Visit } from './visit.js';

/** Larger results may not fit into a history. The page sends them again when the answer has completed. */
const MAX_EVENT_BYTES = 256 * 1024;

export type Delivery =
  /** The turn has them. `after`: a call of the last step that the page has. */
  | { readonly outcome: 'delivered'; readonly turn: Turn; readonly after: string }
  /** The task has completed without a response to them. */
  | { readonly outcome: 'late'; readonly turn: Turn }
  | { readonly outcome: 'unwanted' };

/** Safe to repeat. */
export async function deliverResults(
  { deps, conversation }: Visit,
  { answer, results }: Extract<Sending, { kind: 'results' }>,
): Promise<Delivery> {
  const [turn] = await readTurns(deps, conversation.id, { limit: 1 });
  if (turn?.answer.id !== answer || (turn.state !== 'open' && turn.state !== 'completed'))
    return { outcome: 'unwanted' };
  const given = new Set<unknown>(results.map(({ toolCallId }) => toolCallId));
  const all = await pageWaitsOf(deps, turn.task);
  const after = all.flatMap(({ pageCalls }) => pageCalls).findLast((id) => given.has(id));
  if (turn.state === 'completed' && endsAt(turn, given, after)) return { outcome: 'late', turn };
  if (after === undefined) return { outcome: 'unwanted' };
  // A repeated request sends its event again, since the first may have failed before it woke the task. The page sends
  // results only once, even if several loops wait.
  const named = all.filter(({ pageCalls }) => pageCalls.includes(after));
  const open = all.filter(({ state }) => state === 'open');
  for (const wait of open.includes(named[0]!) ? open : named) {
    const ordered = wait.pageCalls.map((id) => resultFor(id, results));
    await endPageWait(deps, turn.task, wait, exceeds(JSON.stringify(ordered), MAX_EVENT_BYTES) ? null : ordered);
  }
  // The new revision makes other tabs follow the answer again.
  await remember(deps, conversation.id, turn.task, {});
  return { outcome: 'delivered', turn, after };
}

/** Whether one of these calls is open, or `stopWhen` has ended the loop directly after the call that it `awaited`. */
function endsAt({ answer: { parts } }: Turn, given: ReadonlySet<unknown>, awaited: string | undefined): boolean {
  if (parts.some((part) => isForPage(part) && given.has(part.toolCallId))) return true;
  const lastStep = parts.slice(parts.findLastIndex(({ type }) => type === 'step-start') + 1);
  return awaited !== undefined && lastStep.some(({ toolCallId }) => toolCallId === awaited);
}
