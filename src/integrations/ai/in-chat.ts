// Finds the turn of a chat to whose tree a task belongs.

import { chatDepsOf } from '../../app/integrations.js';
import { historiesOf } from '../../core/adapter/history.js';
import { type Context, servicesOf, taskOf } from '../../core/adapter/index.js';
import { conversationOfTask } from '../../core/queue/dead-letters/position.js';
import type { Turn } from '../chat/conversations/contract.js';
import { HISTORY_STEP } from '../chat/conversations/kept-work.js';
import { EarlierWork } from './earlier-work.js';
import { loadedEntry, progressOfTask } from './history/tool-calls.js';

/** Undefined outside a chat. */
export const conversationOf = (context: Context): string | undefined =>
  context.kind === 'task' ? conversationOfTask(taskOf(context).message) : undefined;

/** Undefined outside a chat, and if the conversation has been deleted. */
export async function turnOf(context: Context): Promise<Turn | undefined> {
  const conversation = conversationOf(context);
  if (conversation === undefined) return undefined;
  const { conversations } = chatDepsOf(context.client);
  const { root } = taskOf(context);
  return servicesOf(context.client).throughOutages(context.signal, () => conversations.turnOf(conversation, root));
}

/** For a sub-agent of a regenerated answer. It reads the turn's first step, which is the same in every replay. */
export async function earlierWorkOf(context: Context): Promise<EarlierWork | undefined> {
  const turn = await turnOf(context);
  if (turn?.submission.isRegenerated !== true) return undefined;
  const histories = historiesOf(context.client);
  const recalled = await servicesOf(context.client).throughOutages(context.signal, async () => {
    const entry = (await progressOfTask(histories, turn.task))?.steps.get(HISTORY_STEP);
    return entry && loadedEntry(histories, entry);
  });
  return new EarlierWork(Object(recalled?.output));
}
