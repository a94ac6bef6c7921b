// Finds the turn of a chat to whose tree a task belongs.
import type { Attempt } from '../agent/attempt/attempt.js';
import type { Context } from '../agent/attempt/context.js';
import { throughOutages } from '../agent/durable/outage.js';
import type { Turn } from '../features/conversations/contract.js';
import { conversationOfTask } from '../features/tasks/replay/position.js';

/** Undefined outside a chat. */
export const conversationOf = (context: Context): string | undefined =>
  context.kind === 'task' ? conversationOfTask((context as Attempt).message) : undefined;

/** Undefined outside a chat, and if the conversation has been deleted. */
export async function turnOf(context: Context): Promise<Turn | undefined> {
  const conversation = conversationOf(context);
  if (conversation === undefined) return undefined;
  const { instance } = context.client;
  const { root } = context as Attempt;
  return throughOutages(instance, context.signal, () => instance.ports.conversations.turnOf(conversation, root));
}
