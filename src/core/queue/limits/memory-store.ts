// The LimitStore in memory. Limits are part of the task model, since a task and its slot change atomically.

import type { PriorityClass } from '../../../base/priority.js';
import { keysOf, msUntilSlot, msUntilTokens, pausedMs, termsOf, weightAt } from '../admission/memory/capacity.js';
import { invitationsOf, routeOf } from '../admission/memory/invitations.js';
import { headOf, queueOf } from '../admission/memory/lanes.js';
import { ageOf, firstWaiting, isAt, placeOf } from '../admission/memory/wait-queues.js';
import type { LimitRecord } from '../tasks/memory/model.js';
import type { MemoryTaskWorld } from '../tasks/memory/store.js';
import {
  burstOf,
  byTenant,
  exists,
  firstOf,
  inOrder,
  isFull,
  MAIN_LINE,
  type TenantInLine,
  withLanes,
} from './rules.js';
import {
  type LimitBacklog,
  type LimitedGroup,
  type LimitState,
  type LimitStore,
  type LoanAnswer,
  MAX_AWAITED,
} from './store.js';

function tenantsOf(limit: LimitRecord | undefined): TenantInLine[] {
  return (limit?.classes ?? []).flatMap(({ lines }, priority) =>
    [...lines.values()].flatMap(({ turns, waiting }) =>
      [...turns].map(([tenant, turn]) => ({
        tenant,
        turn,
        priority: priority as PriorityClass,
        tasks: waiting.get(tenant)?.size ?? 0,
      })),
    ),
  );
}

export class MemoryLimitStore implements LimitStore {
  readonly #world: MemoryTaskWorld;

  constructor(world: MemoryTaskWorld) {
    this.#world = world;
  }

  async set(...[key, definition]: Parameters<LimitStore['set']>): ReturnType<LimitStore['set']> {
    return this.#world.carryOut({ do: 'setLimit', key, definition: structuredClone(definition) });
  }

  async clear(key: string): Promise<boolean> {
    return this.#world.carryOut({ do: 'clearLimit', key });
  }

  async pause(key: string, ms: number): Promise<number> {
    return this.#world.carryOut({ do: 'pauseLimit', key, ms });
  }

  async resume(key: string): Promise<boolean> {
    return this.#world.carryOut({ do: 'pauseLimit', key, ms: 0 }) === 1;
  }

  async changeLoan(id: string, token: number, lends: boolean, awaited: readonly string[] = []): Promise<LoanAnswer> {
    return this.#world.carryOut({ do: 'changeLoan', id, token, lends, awaited: awaited.slice(0, MAX_AWAITED) });
  }

  async pausedMs(key: string): Promise<number | undefined> {
    return pausedMs({ ...this.#world.model, now: this.#world.now() }, key) || undefined;
  }

  async find(key: string): Promise<LimitState | undefined> {
    const model = { ...this.#world.model, now: this.#world.now() };
    const { pattern, ...terms } = termsOf(model, key);
    const inUse = model.using.get(key)?.size ?? 0;
    const lanes = [...(model.lanesAt.get(key) ?? [])].map((lane) => [lane, model.lanes.get(lane)?.size ?? 0] as const);
    const state: LimitState = {
      key,
      definition: (terms.concurrency ?? terms.rate) === undefined ? undefined : structuredClone(terms),
      pattern,
      pausedMs: pausedMs(model, key) || undefined,
      inUse,
      waiting: withLanes(byTenant(tenantsOf(model.limits.get(key))), lanes),
      tokenInMs: msUntilTokens(model, key, 1) ?? 0,
    };
    return exists(state) ? state : undefined;
  }

  async list(): Promise<readonly LimitState[]> {
    const keys = [...this.#world.model.limits.keys()].sort();
    return (await Promise.all(keys.map((key) => this.find(key)))).filter((seen) => seen !== undefined);
  }

  async backlog(): Promise<LimitBacklog> {
    this.#world.checkAvailable();
    const model = { ...this.#world.model, now: this.#world.now() };
    const groups = [...model.tasks.values()].flatMap((record): LimitedGroup[] => {
      const head = record.lane === undefined ? record : headOf(model, record.lane.name);
      const key = record.state === 'limited' && head !== undefined ? queueOf(head) : undefined;
      if (key === undefined) return [];
      const { capability, priority } = record.task;
      const isAside = placeOf(model, key, head!).line !== MAIN_LINE;
      return [{ capability, priority, keys: head === record ? [key] : keysOf(record), isAside, tasks: 1 }];
    });
    const limits = [...new Set(groups.flatMap(({ keys }) => keys))].map((key) => {
      const { pattern, concurrency, rate } = termsOf(model, key);
      return {
        key,
        pattern,
        pausedMs: pausedMs(model, key) || undefined,
        concurrency,
        taken: (model.using.get(key)?.size ?? 0) + invitationsOf(model, key).size,
        hasSpareTokens: rate === undefined || msUntilTokens(model, key, Math.ceil(burstOf(rate) / 2)) === undefined,
      };
    });
    return { groups, limits, isMore: false };
  }

  async place(id: string): ReturnType<LimitStore['place']> {
    this.#world.checkAvailable();
    const model = { ...this.#world.model, now: this.#world.now() };
    const record = model.tasks.get(id);
    const head = record?.lane === undefined ? record : headOf(model, record.lane.name);
    const limit = head && queueOf(head);
    if (limit === undefined) return undefined;
    const place = placeOf(model, limit, head!);
    if (!isAt(model, limit, place)) return undefined;
    const { lines } = model.limits.get(limit)!.classes[place.priority]!;
    const own = lines.get(place.line)!.waiting.get(place.tenant)!;
    const older = [...lines]
      .flatMap(([name, { waiting }]) => (name === place.line ? [] : [...(waiting.get(place.tenant)?.values() ?? [])]))
      .filter((since) => since < own.get(place.task)!);
    const urgent = tenantsOf(model.limits.get(limit)).filter(({ priority }) => priority < place.priority);
    const behind = record!.lane === undefined ? 0 : inOrder(model.lanes.get(record!.lane.name)!).indexOf(id);
    const next = model.tasks.get(firstWaiting(model, limit, new Set())?.task ?? '');
    const waitsForAgents = place.line !== MAIN_LINE;
    const invitations = [...invitationsOf(model, limit)].filter(
      ([, { route }]) => !waitsForAgents || route === routeOf(head!.task),
    );
    return {
      limit,
      since: Math.floor(ageOf(record!)),
      ahead: inOrder(own).indexOf(place.task) + behind + older.length,
      tenants: Math.max(...[...lines.values()].map(({ turns }) => turns.size)),
      urgent: urgent.reduce((sum, { tasks }) => sum + tasks, 0),
      nextInMs:
        (next && (msUntilSlot(model, limit) ?? msUntilTokens(model, limit, weightAt(next, limit)))) || undefined,
      waitsForAgents,
      invited: invitations.length,
      oldestInvited: firstOf(new Map(invitations.map(([other, { since }]) => [other, since]))),
    };
  }

  async holdersIfFull(key: string, max: number): Promise<readonly string[] | undefined> {
    const state = await this.find(key);
    return isFull(state) && state!.inUse <= max ? [...(this.#world.model.using.get(key) ?? [])].sort() : undefined;
  }
}
