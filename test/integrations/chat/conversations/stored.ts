// Conversations and turns for tests that write to the store directly.
import type { ChatMessage, MessagePart } from '../../../../src/integrations/chat/conversations/contract.js';
import type {
  Appending,
  ConversationName,
  ConversationStore,
  NewTurn,
  TurnChange,
} from '../../../../src/integrations/chat/conversations/store.js';

export const DAY_MS = 86_400_000;
export const KEPT: Appending = { title: 'Hello', retentionMs: DAY_MS };

export const named = (id: string, names: Partial<ConversationName> = {}): ConversationName => ({
  id,
  chat: 'support',
  owner: 'ann',
  key: `page-${id}`,
  ...names,
});

export const said = (text: string): MessagePart => ({ type: 'text', text });
const answerOf = (task: string, parts: MessagePart[]): ChatMessage => ({ id: `a-${task}`, role: 'assistant', parts });

/** `spec`: what a manager submits if the turn has no task. */
export const newTurn = (task: string, text = 'Hello', spec: object = { capability: 'support' }): NewTurn => ({
  task,
  user: 'ann',
  question: { id: `q-${task}`, role: 'user', parts: [said(text)] },
  answer: answerOf(task, []),
  submission: { spec, kept: 0 },
});

export const completed = (task: string, ...parts: MessagePart[]): TurnChange => ({
  state: 'completed',
  answer: answerOf(task, parts),
});

/** Adds a completed turn whose question and answer are both `text`. */
export async function addAnswered(
  store: Pick<ConversationStore, 'append' | 'change'>,
  name: ConversationName,
  task: string,
  text = 'Hello',
  options: Partial<Appending> = {},
): Promise<void> {
  const { number } = await store.append(name, newTurn(task, text), { ...KEPT, title: text, ...options });
  await store.change(name.id, number, 'open', completed(task, said(text)));
}
