// Tells the core which turns may not run again, as a fork or as the replay of a dead letter.

import { CannotFork } from '../../../core/adapter/history.js';
import type { Turns } from '../../../core/ports/modules.js';
import type { TaskMessage } from '../../../core/tasks/contract.js';
import { ORDER_KEY_PREFIX } from './contract.js';
import type { ConversationStore } from './store.js';

export function refuseForkOfTurn(id: string, message: TaskMessage): void {
  if (message.order_key !== ORDER_KEY_PREFIX + Object(message.parameters).conversation) return;
  throw CannotFork(
    id,
    'it is a turn of a chat, whose conversation would not know the new task',
    'Regenerate the answer in the conversation instead',
  );
}

export const storedTurns = (conversations: ConversationStore): Turns => ({
  async whyClosed(id, task, isDead) {
    const [conversation, turn] = await Promise.all([conversations.find(id), conversations.turnOf(id, task)]);
    if (conversation === undefined) return 'its conversation was deleted';
    if (turn === undefined || turn.state === 'completed') return undefined;
    if (turn.state === 'stopped') return 'its turn of the conversation was stopped';
    const hasFailed = turn.state === 'failed' || isDead;
    const isOvertaken = turn.replaced || (hasFailed && conversation.turns > turn.number);
    return isOvertaken ? 'its conversation has continued without it' : undefined;
  },
});
