// client.conversations: lists, reads and deletes the conversations of chats.

import type { Page } from '../../../base/paging.js';
import { checkFilter } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import type { CallerContext } from '../../../core/context/caller-context.js';
import { CHAT_SOURCE, untrustedFrom } from '../../../core/queue/task/untrusted/contract.js';
import { type Conversation, conversationId, conversationQuery, type Transcript, transcriptQuery } from './contract.js';
import type { ChatDeps } from './ports.js';
import { deleteConversation, readTurns } from './turns.js';

/** The SDK's name for it, since `Conversation` is that of postOrStart(). */
export type ChatConversation = Conversation;

export interface ConversationListOptions {
  /** The name of the chat. */
  readonly chat?: string | undefined;
  /** The tenant of the end user. */
  readonly tenant?: string;
  /** The end user or group that the conversations belong to. */
  readonly owner?: string;
  /** The page size. Default: 50. */
  readonly limit?: number | undefined;
  /** The `next` value of the previous page. */
  readonly cursor?: string | undefined;
}

export interface TranscriptOptions {
  /** Only turns with a lower number. */
  readonly before?: number | undefined;
  /** How many of the latest turns. Default: 50. */
  readonly limit?: number | undefined;
}

/** The stored conversations of chats, as `client.conversations`. See docs/guides/chat.md. */
export class Conversations {
  readonly #deps: ChatDeps;
  readonly #identity: string;
  readonly #callerContext: CallerContext;

  /** Use client.conversations. */
  constructor(deps: ChatDeps, identity: string, callerContext: CallerContext) {
    this.#deps = deps;
    this.#identity = identity;
    this.#callerContext = callerContext;
  }

  /** Lists conversations, most recently changed first. An omitted filter matches every conversation. */
  async list(options: ConversationListOptions = {}): Promise<Page<ChatConversation>> {
    checkFilter('conversations.list', options);
    const page = await this.#deps.conversations.list(validate(conversationQuery, options, 'The query'));
    await this.#markReader(page.items[0]);
    return page;
  }

  /** A conversation with its latest turns, including replaced ones. An open turn has its answer so far. */
  async get(id: string, options: TranscriptOptions = {}): Promise<Transcript | undefined> {
    const query = { ...validate(transcriptQuery, options, 'The query'), withReplaced: true };
    const turns = await readTurns(this.#deps, validate(conversationId, id, 'The conversation'), query);
    const found = await this.#deps.conversations.find(id);
    await this.#markReader(found);
    return found && { ...found, items: turns.map(({ submission: _, memory: _memory, ...turn }) => turn) };
  }

  /**
   * Stops the open turns of a conversation, and deletes it. The tasks of its turns stay until their retention ends.
   * Resolves to false if it does not exist.
   */
  async delete(id: string, by = this.#identity): Promise<boolean> {
    return deleteConversation(this.#deps, validate(conversationId, id, 'The conversation'), by);
  }

  /** End users write the messages and the title. */
  #markReader(conversation: Conversation | undefined): Promise<void> {
    return this.#callerContext.read(conversation && untrustedFrom(CHAT_SOURCE + conversation.chat));
  }
}
