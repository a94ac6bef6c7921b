// What the three stores of conversations share: the stored form of a conversation and of a turn, and the order of lists.
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { fromCursor, type Page, toCursor } from '../../../base/paging.js';
import { isoTime } from '../../../base/time/clock.js';
import type { Conversation, Turn, TurnState } from './contract.js';
import type { ConversationName, ConversationQuery, ConversationStore, NewTurn, TurnChange } from './store.js';

/** Times are in ms since 1970. Users' strings are stored only as JSON, which escapes NUL and lone surrogates. */
export interface ConversationRecord {
  readonly id: string;
  /** From aboutText(). */
  readonly about: string;
  readonly turns: number;
  readonly revision: number;
  readonly started: number;
  readonly updated: number;
  readonly retention: number;
}

export interface TurnRecord {
  readonly number: number;
  readonly at: number;
  readonly state: TurnState;
  readonly replaced: boolean;
  /** From requestText(). Never changes. */
  readonly request: string;
  /** From outcomeText(). */
  readonly outcome: string;
}

export const aboutText = ({ chat, tenant, owner, key }: ConversationName, title: string): string =>
  JSON.stringify({ chat, tenant, owner, key, title });

export const requestText = ({ task, user, question, submission }: NewTurn): string =>
  JSON.stringify({ task, user, question, submission });

export const outcomeText = ({ answer, error, memory }: Omit<TurnChange, 'state'>): string =>
  JSON.stringify({ answer, error, memory });

export function conversationFrom(record: ConversationRecord): Conversation {
  return {
    id: record.id,
    ...JSON.parse(record.about),
    turns: record.turns,
    revision: record.revision,
    started_at: isoTime(record.started),
    updated_at: isoTime(record.updated),
    expires_at: isoTime(record.updated + record.retention),
  };
}

export function turnFrom({ number, at, state, replaced, request, outcome }: TurnRecord): Turn {
  const { task, user, question, submission } = JSON.parse(request);
  return {
    number,
    task,
    user,
    at: isoTime(at),
    state,
    question,
    ...JSON.parse(outcome),
    ...(replaced && { replaced }),
    submission,
  };
}

export const FILTERS = ['owner', 'tenant', 'chat'] as const;

/** Stands for a name of any length and content in an index. */
export const filterDigest = (field: (typeof FILTERS)[number], value: string): string =>
  createHash('sha256')
    .update(JSON.stringify([field, value]))
    .digest('hex')
    .slice(0, 24);

export const matches = (one: Conversation, query: ConversationQuery): boolean =>
  FILTERS.every((field) => query[field] === undefined || query[field] === one[field]);

/** Lists are in descending order of this string. */
const positionOf = ({ id, updated_at }: Conversation): string => `${updated_at} ${id}`;

/** The time and the id of the conversation at which the previous page ended. Throws INVALID_INPUT. */
export function previousOf({ cursor }: ConversationQuery): readonly [updated: number, id: string] | undefined {
  return fromCursor('conversations', z.tuple([z.int().min(0).max(9_999_999_999_999), z.string()]), cursor);
}

/** `found`: in any order, and more than `limit` if the list continues. */
export function pageOf(found: readonly Conversation[], limit: number): Page<Conversation> {
  const items = [...found].sort((a, b) => (positionOf(a) < positionOf(b) ? 1 : -1)).slice(0, limit);
  return found.length > limit ? { items, next: cursorAfter(items.at(-1)!) } : { items };
}

const cursorAfter = ({ updated_at, id }: Conversation): string =>
  toCursor('conversations', [Date.parse(updated_at), id]);

const TURN_PAGE = 50;

/** Yields the turns that a conversation had when it was read, including replaced ones, oldest first. */
export async function* turnPages(store: Pick<ConversationStore, 'turns'>, { id, turns }: Conversation) {
  for (let read = 0; read < turns; read += TURN_PAGE) {
    const limit = Math.min(TURN_PAGE, turns - read);
    yield await store.turns(id, { before: read + limit + 1, limit, withReplaced: true });
  }
}
