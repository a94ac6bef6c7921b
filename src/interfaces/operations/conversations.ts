// Operations on the conversations of chats: list, show and delete them.
import { z } from 'zod';
import { gives, page } from '../../base/validation/named-schemas.js';
import {
  conversation,
  conversationId,
  conversationQuery,
  transcript,
  transcriptQuery,
} from '../../integrations/chat/conversations/contract.js';
import { ConversationNotFound } from '../../integrations/chat/conversations/errors.js';
import { operation } from './operation.js';
import type { Scoping } from './scoping.js';

const params = z.strictObject({ id: conversationId });
const OF_CONVERSATION: Scoping<{ readonly id: string }> = { work: ({ id }) => [{ id, kind: 'conversation' }] };

export const listConversations = operation({
  id: 'listConversations',
  path: 'GET /api/v1/conversations',
  command: 'conversation list',
  role: 'viewer',
  scope: { filters: { capability: 'chat' } },
  summary: 'List the conversations of chats, most recently changed first',
  input: conversationQuery,
  output: page('ConversationPage', gives('ChatConversation', conversation)),
  answer: 'A page of conversations.',
  // The CLI passes an omitted option as undefined.
  run: ({ client }, { tenant, owner, ...query }) =>
    client.conversations.list({ ...query, ...(tenant && { tenant }), ...(owner && { owner }) }),
});

export const showConversation = operation({
  id: 'showConversation',
  path: 'GET /api/v1/conversations/{id}',
  command: 'conversation show',
  role: 'viewer',
  scope: OF_CONVERSATION,
  summary: 'Get a conversation with its latest turns',
  description:
    'Includes replaced turns, and the answer so far of an open turn. For earlier turns, set `before` to the number of the first one.',
  params,
  input: transcriptQuery,
  output: gives('Transcript', transcript),
  answer: 'The conversation.',
  errors: ['CONVERSATION_NOT_FOUND'],
  async run({ client }, { id, ...query }) {
    const found = await client.conversations.get(id, query);
    if (found === undefined) throw ConversationNotFound(id);
    return found;
  },
});

export const deleteConversation = operation({
  id: 'deleteConversation',
  path: 'DELETE /api/v1/conversations/{id}',
  command: 'conversation delete',
  role: 'operator',
  scope: OF_CONVERSATION,
  summary: 'Stop the open turns of a conversation, and delete it',
  description: 'The tasks of its turns, which also hold its messages, stay until their retention ends.',
  params,
  answer: 'The conversation was deleted.',
  errors: ['CONVERSATION_NOT_FOUND'],
  changes: ({ id }) => ({ action: 'conversation.delete', object: id }),
  async run({ client, actor }, { id }) {
    if (!(await client.conversations.delete(id, actor))) throw ConversationNotFound(id);
  },
});

export const operations = [listConversations, showConversation, deleteConversation];
