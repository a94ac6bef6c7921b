// Which waiting task is admitted next, and when a rate allows another one (docs/internals/adr/0009).

import type { LimitState, Rate, TenantWaiting } from './store.js';
import { laneOwner } from './uses.js';

export const isPattern = (key: string): boolean => key.endsWith('*');

/** Whether there is anything to show about a key. */
export function exists({ definition, pausedMs, inUse, waiting }: LimitState): boolean {
  return definition !== undefined || pausedMs !== undefined || inUse > 0 || waiting.length > 0;
}

/** Whether all slots are in use. */
export function isFull(state: LimitState | undefined): boolean {
  return state?.definition?.concurrency !== undefined && state.inUse >= state.definition.concurrency;
}

/** The patterns that match a key, longest first: 'a:b:*' and 'a:*' for 'a:b:c'. */
export function patternsOf(key: string): string[] {
  if (isPattern(key)) return [];
  return [...key.matchAll(/:/g)].map(({ index }) => `${key.slice(0, index)}:*`).reverse();
}

/**
 * Returns the ms until `weight` tokens are available, or undefined if they are. This is the generic cell rate
 * algorithm. Its only state is `spentUntil`, the time up to which tokens are spent. That may be ahead of `now` by the
 * time in which a burst accrues. A weight above the burst waits for a whole burst, and leaves a debt.
 *
 *   100 per minute: a burst of 100, then one every 600 ms; at most 200 in any minute, and 100 on average
 */
export function waitForToken(rate: Rate, spentUntil: number, now: number, weight = 1): number | undefined {
  const burst = burstOf(rate);
  // Durations only: the rounding error of adding one to a time would leave a full bucket short of a whole burst.
  const spare = costOf(rate, burst) - costOf(rate, Math.min(weight, burst));
  const wait = Math.ceil(Math.max(spentUntil - now, 0) - spare);
  return wait > 0 ? wait : undefined;
}

export const burstOf = ({ tokens, burst = tokens }: Rate): number => Math.min(burst, tokens);

/**
 * The time in which `weight` tokens accrue. A weight above the whole rate counts as the whole rate, so that one wrong
 * estimate cannot block a shared limit for longer than one period.
 */
export const costOf = ({ tokens, perMs }: Rate, weight: number): number => (perMs * Math.min(weight, tokens)) / tokens;

/** `spentUntil` after `weight` more tokens. */
export function spend(rate: Rate, spentUntil: number, now: number, weight = 1): number {
  return Math.max(spentUntil, now) + costOf(rate, weight);
}

/** How far `spentUntil` can be ahead just after a task with this weight has started. */
export const maxAhead = (rate: Rate, lastWeight = 1): number => costOf(rate, Math.max(burstOf(rate), lastWeight));

/** `spentUntil` of a key under a pattern, whose rate may have been raised since tokens were spent at `spentAt`. */
export function capSpent(rate: Rate | undefined, spentUntil: number, spentAt?: number, lastWeight?: number): number {
  return rate === undefined || spentAt === undefined
    ? spentUntil
    : Math.min(spentUntil, spentAt + maxAhead(rate, lastWeight));
}

/** The name of the line in which tasks wait unless they wait only for their own agents. */
export const MAIN_LINE = '';

export interface Line {
  readonly turns: Map<string, number>;
  /** By tenant, the tasks that wait and their age: the time (ms) when each first could have started. */
  readonly waiting: Map<string, Map<string, number>>;
}

/** The tasks of one priority class that wait for a limit. Round-robin between tenants, by age within a tenant. */
export interface WaitQueue {
  /** The turn that was served last. */
  clock: number;
  /** The lines that have tasks. They share the round-robin. */
  readonly lines: Map<string, Line>;
}

export function emptyWaitQueue(): WaitQueue {
  return { clock: 0, lines: new Map() };
}

/**
 * Adds a task that costs `turns`. A tenant without waiting tasks is placed after the last turn served, so it cannot
 * save up turns while idle.
 */
export function addTask(queue: WaitQueue, tenant: string, task: string, at: number, turns = 1, name = MAIN_LINE): void {
  const line: Line = queue.lines.get(name) ?? { turns: new Map(), waiting: new Map() };
  const known = [line, ...queue.lines.values()].find((each) => each.turns.has(tenant))?.turns.get(tenant);
  queue.lines.set(name, line);
  line.turns.set(tenant, known ?? queue.clock + turns);
  const waiting = line.waiting.get(tenant) ?? new Map<string, number>();
  line.waiting.set(tenant, waiting);
  if (!waiting.has(task)) waiting.set(task, at);
}

export interface Turn {
  readonly line: string;
  readonly tenant: string;
  readonly turn: number;
  /** '' if the line is damaged. */
  readonly task: string;
  readonly since: number;
}

/** The tenant with the lowest turn, and its oldest task. Within a line, ties are broken by name. */
export function nextInTurn(queue: WaitQueue, isPassed: (line: string) => boolean = () => false): Turn | undefined {
  const heads = [...queue.lines].flatMap(([line, { turns, waiting }]): Turn[] => {
    const tenant = firstOf(turns);
    if (tenant === undefined || isPassed(line)) return [];
    const tasks = waiting.get(tenant) ?? new Map<string, number>();
    const task = firstOf(tasks) ?? '';
    return [{ line, tenant, turn: turns.get(tenant)!, task, since: tasks.get(task) ?? 0 }];
  });
  return heads.sort((a, b) => a.turn - b.turn || a.since - b.since || (a.task < b.task ? -1 : 1))[0];
}

/** Moves a tenant back by the `turns` that its task costs. A line that was passed over has saved up no turns. */
export function useTurn(queue: WaitQueue, { tenant, turn }: Turn, turns = 1): void {
  queue.clock = Math.max(queue.clock, turn);
  for (const line of queue.lines.values()) if (line.turns.has(tenant)) line.turns.set(tenant, queue.clock + turns);
}

/** Also removes the turn of a tenant, and the line, once they have no more waiting tasks. */
export function removeTask(queue: WaitQueue, tenant: string, task: string, name = MAIN_LINE): void {
  const line = queue.lines.get(name);
  const waiting = line?.waiting.get(tenant);
  waiting?.delete(task);
  if (line === undefined || (waiting !== undefined && waiting.size > 0)) return;
  line.waiting.delete(tenant);
  line.turns.delete(tenant);
  if (line.turns.size === 0) queue.lines.delete(name);
  if (queue.lines.size === 0) queue.clock = 0;
}

/** The tasks of one tenant in one line, and the tenant's turn. */
export type TenantInLine = TenantWaiting & { readonly turn: number };

/** The maximum number of waiting tenants that are shown per class. */
export const MAX_TENANTS_SHOWN = 100;

/** Combines the lines of a limit into one list in admission order. */
export function byTenant(entries: readonly TenantInLine[]): TenantWaiting[] {
  const sorted = entries.toSorted(
    (a, b) => a.priority - b.priority || a.turn - b.turn || (a.tenant < b.tenant ? -1 : 1),
  );
  const found = new Map<string, TenantWaiting>();
  for (const { priority, tenant, tasks } of sorted) {
    const name = `${priority}/${tenant}`;
    if (tasks > 0) found.set(name, { tenant, priority, tasks: tasks + (found.get(name)?.tasks ?? 0) });
  }
  return [0, 1, 2, 3].flatMap((each) =>
    [...found.values()].filter(({ priority }) => priority === each).slice(0, MAX_TENANTS_SHOWN),
  );
}

/** Adds the tasks behind each lane's head to the tenant of that lane. `lanes`: by name, their sizes with the head. */
export function withLanes(
  queues: readonly TenantWaiting[],
  lanes: readonly (readonly [string, number])[],
): TenantWaiting[] {
  const byOwner = new Map(queues.map((queue) => [`${queue.priority}/${queue.tenant}`, { ...queue }]));
  for (const [lane, size] of lanes) {
    const { priority, tenant } = laneOwner(lane);
    const queue = byOwner.get(`${priority}/${tenant}`);
    if (queue !== undefined) queue.tasks += Math.max(0, size - 1);
  }
  return [...byOwner.values()];
}

/** The first element of inOrder(). */
export function firstOf(scores: ReadonlyMap<string, number>): string | undefined {
  let first: string | undefined;
  let lowest = Number.POSITIVE_INFINITY;
  for (const [name, score] of scores) {
    if (score < lowest || (score === lowest && name < first!)) [first, lowest] = [name, score];
  }
  return first;
}

/** Returns the ids in order of arrival, with ties broken by id. */
export function inOrder(waiting: ReadonlyMap<string, number>): string[] {
  return [...waiting].sort(([a, atA], [b, atB]) => atA - atB || (a < b ? -1 : 1)).map(([task]) => task);
}
