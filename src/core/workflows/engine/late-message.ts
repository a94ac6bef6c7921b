// Reopens a workflow that has completed while a message for its inbox arrived.
import { lateMessage } from './completions.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import type { Step } from './step.js';

/**
 * A message was accepted after the last wait for one had expired, and before the workflow completed. Nothing has been
 * done because of that expiry, so the message replaces it as the end of that wait. false: there is no such message.
 */
export async function reopenForLateMessage(
  host: Host,
  history: History,
  asked: ReadonlyMap<string, { readonly step: Step }>,
): Promise<boolean> {
  if (history.progress.messages.allUnread(history.progress.steps).length === 0) return false;
  const steps = Array.from(asked.values(), ({ step }) => step);
  const entries = lateMessage(steps, history.progress);
  if (entries === undefined) return false;
  await history.append(entries, { status: 'running', ended: null });
  host.handBack(new Error('A message arrived while the workflow completed'));
  return true;
}
