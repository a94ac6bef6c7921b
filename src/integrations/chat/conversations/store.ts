// The interface of the store for conversations. A conversation is a numbered list of turns.
import type { z } from 'zod';
import type { Page } from '../../../base/paging.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { Conversation, conversationQuery, Turn, TurnState } from './contract.js';

export type ConversationName = Pick<Conversation, 'id' | 'chat' | 'tenant' | 'owner' | 'key'>;
export type NewTurn = Pick<Turn, 'task' | 'user' | 'question' | 'answer' | 'submission'>;
export type TurnChange = Pick<Turn, 'state' | 'answer' | 'error' | 'memory'>;

export interface Appending {
  /** Used only for the first turn. */
  readonly title: string;
  /** The conversation expires this long after its last change. Replaces the earlier value. */
  readonly retentionMs: number;
  /** Marks the turns from this number on as replaced. */
  readonly replaces?: number | undefined;
}

export interface TurnQuery {
  /** Only turns with a lower number. */
  readonly before?: number | undefined;
  readonly limit: number;
  /** Default: false. */
  readonly withReplaced?: boolean | undefined;
}

export type ConversationQuery = z.output<typeof conversationQuery>;

/**
 * Each method is atomic and safe to retry, and rejects with STORE_UNAVAILABLE if the outcome is unknown. Its cost does
 * not depend on the length of a conversation. Messages are returned as they were given, with the order of their fields.
 */
export interface ConversationStore {
  /** Adds an open turn, and creates the conversation if needed. If a turn has that task, returns it unchanged. */
  append(name: ConversationName, turn: NewTurn, options: Appending): Promise<Turn>;
  /** Changes a turn if its state is `from`. Returns the turn as it then is, or undefined if it does not exist. */
  change(id: string, number: number, from: TurnState, change: TurnChange): Promise<Turn | undefined>;
  find(id: string): Promise<Conversation | undefined>;
  /** The turn with this task, even a replaced one. */
  turnOf(id: string, task: string): Promise<Turn | undefined>;
  /** The latest turns that match, oldest first. */
  turns(id: string, query: TurnQuery): Promise<readonly Turn[]>;
  /** The open turns of a conversation, including replaced ones, oldest first. */
  openTurns(id: string): Promise<readonly Turn[]>;
  /** Yields the conversations that have open turns, in pages. */
  withOpenTurns(): AsyncIterable<readonly string[]>;
  /** Most recently changed first. */
  list(query: ConversationQuery): Promise<Page<Conversation>>;
  /** Returns false if the conversation does not exist. */
  delete(id: string): Promise<boolean>;
  /** Deletes expired conversations without open turns. Returns how many. */
  sweep(limit: number): Promise<number>;
  /** Calls `listener` with the id of each conversation that changes, in any process. A notice may be lost. */
  onChange(listener: (id: string) => void): Promise<Cancel>;
}
