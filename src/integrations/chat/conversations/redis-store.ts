// The ConversationStore on Redis. A conversation is stored in three keys, so that deleting it is one command.

import type { Redis } from 'ioredis';
import type { Keys } from '../../../app/catalog.js';
import { Channels } from '../../../base/redis/channels.js';
import { storeFull, WATERMARK_PERCENT } from '../../../base/redis/memory.js';
import { type Argument, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { fullAnswer } from '../../../core/queue/submit/answers.js';
import type { Conversation, Turn, TurnState } from './contract.js';
import {
  aboutText,
  conversationFrom,
  FILTERS,
  filterDigest,
  matches,
  outcomeText,
  pageOf,
  previousOf,
  requestText,
  turnFrom,
} from './records.js';
import type {
  Appending,
  ConversationName,
  ConversationQuery,
  ConversationStore,
  NewTurn,
  TurnChange,
  TurnQuery,
} from './store.js';

const script = (name: string) => loadScript('integrations/chat/conversations', name);
const scripts = {
  append: script('append'),
  change: script('change'),
  turns: script('turns'),
  find: script('find'),
  list: script('list'),
  delete: script('delete'),
  sweep: script('sweep'),
};

const ID_PAGE = 1000;
const MIN_FILTERED_PAGE = 200;

export interface ConversationStoreOptions {
  /** For tests only: the current time, in ms. */
  readonly now?: () => number;
}

/** The lists of the conversations with these names, the most selective first. */
function listsOf(names: Pick<ConversationQuery, (typeof FILTERS)[number]>): string[] {
  return [
    ...FILTERS.flatMap((field) => (names[field] === undefined ? [] : [filterDigest(field, names[field])])),
    'all',
  ];
}

function readTurn(reply: Reply): Turn {
  const [number, replaced, at, state, request, outcome] = reply as [string, number, string, TurnState, string, string];
  return turnFrom({ number: Number(number), replaced: replaced === 1, at: Number(at), state, request, outcome });
}

function readConversation(reply: Reply): Conversation {
  const [id, about, ...numbers] = reply as [string, string, ...string[]];
  const [turns, revision, started, updated, retention] = numbers.map(Number) as [
    number,
    number,
    number,
    number,
    number,
  ];
  return conversationFrom({ id, about, turns, revision, started, updated, retention });
}

export class RedisConversationStore implements ConversationStore {
  readonly #redis: Redis;
  readonly #keys: Keys;
  readonly #options: ConversationStoreOptions;
  readonly #changes: Channels<string>;

  /** `redis` runs commands, `subscriber` is a second connection in subscribe mode. */
  constructor(redis: Redis, subscriber: Redis, keys: Keys, options: ConversationStoreOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#options = options;
    this.#changes = new Channels(subscriber, (id) => [id]);
  }

  #run(name: keyof typeof scripts, id: string, ...args: readonly Argument[]): Promise<Reply> {
    return runScript(this.#redis, scripts[name], [this.#keys.prefix, this.#options.now?.() ?? '', id, ...args]);
  }

  async append(name: ConversationName, turn: NewTurn, { title, retentionMs, replaces }: Appending) {
    const about = [aboutText(name, title), listsOf(name).join(' '), Math.round(retentionMs), replaces ?? ''];
    const texts = [turn.task, requestText(turn), outcomeText({ answer: turn.answer })];
    const reply = (await this.#run('append', name.id, WATERMARK_PERCENT, ...about, ...texts)) as Reply[];
    if (reply[0] === 'full') throw storeFull(fullAnswer(reply).memory);
    return readTurn(reply);
  }

  async change(id: string, number: number, from: TurnState, change: TurnChange) {
    const reply = await this.#run('change', id, number, from, change.state, outcomeText(change));
    return reply === null ? undefined : readTurn(reply);
  }

  async find(id: string) {
    const reply = await this.#run('find', id);
    return reply === null ? undefined : readConversation(reply);
  }

  async #turns(id: string, ...which: readonly Argument[]): Promise<Turn[]> {
    return ((await this.#run('turns', id, ...which)) as Reply[]).map(readTurn);
  }

  async turnOf(id: string, task: string) {
    return (await this.#turns(id, 'task', task))[0];
  }

  turns(id: string, { before = Number.MAX_SAFE_INTEGER, limit, withReplaced = false }: TurnQuery) {
    return this.#turns(id, withReplaced ? 'all' : 'current', before, limit);
  }

  openTurns(id: string) {
    return this.#turns(id, 'open');
  }

  async *withOpenTurns(): AsyncGenerator<readonly string[]> {
    for (let from = '-'; ;) {
      const ids = await withStoreErrors(
        () => this.#redis.zrange(this.#keys.openConversations, from, '+', 'BYLEX', 'LIMIT', 0, ID_PAGE),
        'conversations',
      );
      yield ids;
      if (ids.length < ID_PAGE) return;
      from = `(${ids.at(-1)}`;
    }
  }

  async list(query: ConversationQuery) {
    const lists = listsOf(query);
    // With several filters, the others are applied here.
    const size = Math.max(query.limit + 1, lists.length > 2 ? MIN_FILTERED_PAGE : 0);
    const found: Conversation[] = [];
    for (let previous = previousOf(query); found.length <= query.limit;) {
      const after = previous === undefined ? '' : `${String(previous[0]).padStart(13, '0')} ${previous[1]}`;
      const page = ((await this.#run('list', '', lists[0]!, after, size)) as Reply[]).map(readConversation);
      found.push(...page.filter((one) => matches(one, query)));
      if (page.length < size) break;
      previous = [Date.parse(page.at(-1)!.updated_at), page.at(-1)!.id];
    }
    return pageOf(found, query.limit);
  }

  /** `revision`: only if the conversation has not changed since. */
  async delete(id: string, revision?: number) {
    return (await this.#run('delete', id, revision ?? '')) === 1;
  }

  async sweep(limit: number) {
    return (await this.#run('sweep', '', limit)) as number;
  }

  /** For a change in another store. Does not wait, since listeners also poll, and the connection reports its failures. */
  readonly notify = (id: string): void => {
    this.#redis.publish(this.#keys.conversationChannel, id).catch(() => undefined);
  };

  onChange(listener: (id: string) => void) {
    return this.#changes.listen(this.#keys.conversationChannel, listener);
  }
}
