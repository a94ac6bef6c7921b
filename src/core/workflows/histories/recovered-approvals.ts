// The task store decides approvals, but it lacks the requests of a recovered workflow until an agent runs that workflow
// again. Until then, decisions are written directly to the history.

import type { CoreInstance } from '../../instance.js';
import { APPROVAL, REFUSAL } from '../../queue/task/rules/reserved-keys.js';
import type { ApprovalAnswer } from '../../queue/task/store-types.js';
import { approvalAmbiguous } from '../../tasks/approvals/command.js';
import { isFinal } from '../../tasks/contract.js';
import type { StoredAnswer } from '../../tasks/rules/approvals.js';
import { type AnswerEntry, type Numbered, questionOf, type WaitEntry } from './history.js';
import { WAKE_MS } from './outside.js';
import { writeOwn } from './ownership.js';
import type { Progress } from './progress/progress.js';
import { readProgress } from './read-progress.js';

/** Resolves to false if the workflow waits for no such approval. */
export async function answerInHistory(instance: CoreInstance, id: string, how: ApprovalAnswer): Promise<boolean> {
  const { ports, taskCommands } = instance;
  const history = await ports.workflows.find(id);
  if (history === undefined || history.ended !== undefined) return false;
  const seen = await ports.tasks.observe({ id });
  if (seen.outcome !== 'seen' || isFinal(seen.state)) return false;
  if ((history.firstOwner ?? history.owner ?? seen.submittedAt) === seen.submittedAt) return false;
  const progress = await readProgress(ports.workflows, history);
  let isAnswered = false;
  const meant = [...progress.waits.values()].filter(
    (wait) => wait.for === 'approval' && !hasAnswer(progress, wait) && isMeant(wait, how),
  );
  // Redis no longer knows what the task has asked before.
  const hasAskedBefore = history.isApproved === true || progress.messages.answers.size > 0;
  if (meant.length > 1 || (meant.length === 1 && (how.key ?? how.question) === undefined && hasAskedBefore))
    throw approvalAmbiguous(
      id,
      meant.map(({ target, asked }) => ({ key: target!, question: questionOf(asked) })),
    );
  for (const wait of meant) {
    const key = wait.target!;
    const task = await ports.tasks.observe({ id, keys: [`${APPROVAL}:${key}`, `${REFUSAL}:${key}`] });
    if (task.outcome !== 'seen' || task.values.some((value) => value !== undefined)) continue;
    if (task.now > (wait.until ?? task.now)) continue;
    const { by, note, data, refuse = false, decision } = how;
    const asked = { question: questionOf(wait.asked) ?? null, risk: wait.asked?.risk ?? null };
    const text = JSON.stringify({ at: task.now, by, note, data, asked } satisfies StoredAnswer);
    const { outcome } = await writeOwn(instance, id, task, {
      creates: { type: task.capability, hasTask: true, ifExists: 'write', isHidden: true },
      entries: [JSON.stringify({ kind: 'answer', key, isRefusal: refuse, text } satisfies AnswerEntry)],
      once: `answer ${wait.number}`,
      set: { isUnread: true },
      checkInMs: WAKE_MS,
    });
    isAnswered ||= outcome === 'written';
    if (outcome === 'written' && decision !== undefined) await ports.journal.decide({ decision, key, asked });
    taskCommands.release(await ports.tasks.wake(id, `${APPROVAL}:${key}`));
  }
  return isAnswered;
}

/** Whether the history has an answer to this request, rather than to an earlier one with its key. */
export const hasAnswer = ({ messages }: Progress, wait: Numbered<WaitEntry>): boolean =>
  (messages.answers.get(wait.target!)?.number ?? 0) > wait.number;

const isMeant = ({ target, asked }: WaitEntry, { key, question, risk }: ApprovalAnswer): boolean =>
  (key === undefined || key === target) &&
  (question === undefined || question === questionOf(asked)) &&
  (risk === undefined || risk === asked?.risk);
