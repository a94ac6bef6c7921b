// A failover of PostgreSQL can lose the end of a history. Its steps would run again, and its events would never arrive.
// Redis therefore has a mark of the latest entry (histories/history-marks.ts).
//
// Invariant: code continues a history only if that has the marked entry, or a person has accepted its loss. The length
// alone would not do, because messages can fill the history again.

import { inBackground } from '../../../base/async/service.js';
import type { HistoryMark } from '../../ports/recovery/store.js';
import { APPROVAL, HISTORY_APPROVAL, REFUSAL } from '../../queue/task/rules/reserved-keys.js';
import type { StoredAnswer } from '../../tasks/rules/approvals.js';
import { recoveryStoreOf } from '../histories/conclusions.js';
import { advanceMark, nameOfLoss } from '../histories/history-marks.js';
import { encodeNote } from '../histories/notes.js';
import { type History, lose } from './history.js';
import type { Host } from './host.js';
import { TaskView } from './task-view.js';

/** Call before any code runs. Rejects with SUSPENDED until a person has decided. */
export async function requireWholeHistory(host: Host, history: History): Promise<void> {
  const { instance } = host.client;
  if (instance.ports.recoveries === undefined) return;
  const { id } = history.workflow;
  const store = recoveryStoreOf(instance, id);
  const view = new TaskView(host);
  const mark = await view.call(() => store.historyMark(id));
  if (mark !== undefined && !(await history.has(mark))) {
    await askToContinue(host, view, history, mark);
    if (id === host.id) await history.append([encodeNote('gap', true)]);
    await view.call(() => store.unmarkHistory(id));
  }
  // No step waits for its mark: a late one only leaves that step unprotected.
  let known = mark;
  history.onWritten = (latest) => {
    inBackground(instance.emitter, 'mark a history', advanceMark(instance, id, latest, known));
    known = latest;
  };
}

async function askToContinue(host: Host, view: TaskView, { workflow }: History, lost: HistoryMark): Promise<void> {
  const key = `${HISTORY_APPROVAL}${nameOfLoss(lost)}`;
  const [approval, refusal] = (await view.observe([`${APPROVAL}:${key}`, `${REFUSAL}:${key}`])).values;
  if (approval !== undefined) return;
  if (refusal !== undefined) {
    const { by, note } = JSON.parse(refusal) as StoredAnswer;
    await view.call(() =>
      host.client.instance.taskCommands.cancel(host.id, { reason: 'refused', note: `${by} refused it: ${note}`, by }),
    );
    throw lose(host);
  }
  const consequence =
    workflow.id === host.id
      ? 'Send lost events and messages again first. Continue, and run lost steps again?'
      : 'Continue its compensation, which may repeat or omit the undo of a step?';
  const question = `PostgreSQL has lost the latest steps or messages of '${workflow.type}' (${workflow.id}). Its steps may have taken effect. ${consequence}`;
  await view.observe([], { approvals: [{ key, question }] });
  throw host.suspend({ kind: 'suspended', for: [`${APPROVAL}:${key}`], keepsLocks: workflow.isHidden !== true });
}
