// The ConversationStore in memory.
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { TurnState } from './contract.js';
import {
  aboutText,
  type ConversationRecord,
  conversationFrom,
  matches,
  outcomeText,
  pageOf,
  previousOf,
  requestText,
  type TurnRecord,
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

interface Stored {
  record: ConversationRecord;
  /** Turn n is at index n - 1. */
  readonly turns: TurnRecord[];
  /** The numbers of the turns that are not replaced, ascending. */
  readonly current: number[];
  readonly open: Set<number>;
  readonly byTask: Map<string, number>;
}

export class MemoryConversationStore implements ConversationStore {
  readonly #clock: Clock;
  readonly #all = new Map<string, Stored>();
  readonly #listeners = new Set<(id: string) => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async append(name: ConversationName, turn: NewTurn, { title, retentionMs, replaces }: Appending) {
    const { id } = name;
    const at = this.#clock.now();
    const stored: Stored = this.#all.get(id) ?? {
      record: { id, about: aboutText(name, title), turns: 0, revision: 0, started: at, updated: at, retention: 0 },
      turns: [],
      current: [],
      open: new Set(),
      byTask: new Map(),
    };
    const { turns, current, byTask } = stored;
    const known = byTask.get(turn.task);
    if (known !== undefined) return turnFrom(turns[known - 1]!);
    const texts = { request: requestText(turn), outcome: outcomeText({ answer: turn.answer }) };
    while (replaces !== undefined && current.length > 0 && current.at(-1)! >= replaces) {
      const index = current.pop()! - 1;
      turns[index] = { ...turns[index]!, replaced: true };
    }
    const number = turns.length + 1;
    current.push(number);
    byTask.set(turn.task, number);
    stored.record = { ...stored.record, turns: number, retention: Math.round(retentionMs) };
    this.#all.set(id, stored);
    return this.#write(stored, { number, at, state: 'open', replaced: false, ...texts });
  }

  async change(id: string, number: number, from: TurnState, change: TurnChange) {
    const stored = this.#all.get(id);
    const turn = stored?.turns[number - 1];
    if (stored === undefined || turn === undefined) return undefined;
    if (turn.state !== from) return turnFrom(turn);
    return this.#write(stored, { ...turn, state: change.state, outcome: outcomeText(change) });
  }

  #write(stored: Stored, turn: TurnRecord) {
    stored.turns[turn.number - 1] = turn;
    if (turn.state === 'open') stored.open.add(turn.number);
    else stored.open.delete(turn.number);
    stored.record = { ...stored.record, revision: stored.record.revision + 1, updated: this.#clock.now() };
    this.#notify(stored.record.id);
    return turnFrom(turn);
  }

  #notify(id: string): void {
    for (const listener of [...this.#listeners]) listener(id);
  }

  async find(id: string) {
    const stored = this.#all.get(id);
    return stored && conversationFrom(stored.record);
  }

  async turnOf(id: string, task: string) {
    const stored = this.#all.get(id);
    const number = stored?.byTask.get(task);
    return number === undefined ? undefined : turnFrom(stored!.turns[number - 1]!);
  }

  async turns(id: string, { before = Number.POSITIVE_INFINITY, limit, withReplaced = false }: TurnQuery) {
    const { turns = [], current = [] } = this.#all.get(id) ?? {};
    const latest = <T>(all: readonly T[], end: number): T[] => all.slice(Math.max(0, end - limit), Math.max(0, end));
    if (withReplaced) return latest(turns, Math.min(turns.length, before - 1)).map(turnFrom);
    let end = current.length;
    while (end > 0 && current[end - 1]! >= before) end -= 1;
    return latest(current, end).map((number) => turnFrom(turns[number - 1]!));
  }

  async openTurns(id: string) {
    const { turns = [], open = [] } = this.#all.get(id) ?? {};
    return [...open].sort((a, b) => a - b).map((number) => turnFrom(turns[number - 1]!));
  }

  async *withOpenTurns(): AsyncGenerator<readonly string[]> {
    yield [...this.#all].flatMap(([id, { open }]) => (open.size > 0 ? [id] : []));
  }

  async list(query: ConversationQuery) {
    const [time = Number.POSITIVE_INFINITY, last = ''] = previousOf(query) ?? [];
    const found = [...this.#all.values()]
      .filter(({ record: { updated, id } }) => updated < time || (updated === time && id < last))
      .map(({ record }) => conversationFrom(record))
      .filter((one) => matches(one, query));
    return pageOf(found, query.limit);
  }

  async delete(id: string) {
    if (!this.#all.delete(id)) return false;
    this.#notify(id);
    return true;
  }

  async sweep(limit: number) {
    const now = this.#clock.now();
    const expired = [...this.#all.values()]
      .filter(({ record, open }) => open.size === 0 && record.updated + record.retention <= now)
      .slice(0, limit);
    await Promise.all(expired.map(({ record }) => this.delete(record.id)));
    return expired.length;
  }

  async onChange(listener: (id: string) => void): Promise<Cancel> {
    // Wrapped, so that the same function can be registered twice.
    const entry = (id: string): void => listener(id);
    this.#listeners.add(entry);
    return () => void this.#listeners.delete(entry);
  }
}
