// What the stored state of a limit means, such as when its rate allows another task (docs/internals/adr/0009).

import type { LimitState, Rate, TenantWaiting } from './store.js';
import { laneOwner } from './uses.js';

const isPattern = (key: string): boolean => key.endsWith('*');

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

const burstOf = ({ tokens, burst = tokens }: Rate): number => Math.min(burst, tokens);

/**
 * The time in which `weight` tokens accrue. A weight above the whole rate counts as the whole rate, so that one wrong
 * estimate cannot block a shared limit for longer than one period.
 */
const costOf = ({ tokens, perMs }: Rate, weight: number): number => (perMs * Math.min(weight, tokens)) / tokens;

/** How far `spentUntil` can be ahead just after a task with this weight has started. */
const maxAhead = (rate: Rate, lastWeight = 1): number => costOf(rate, Math.max(burstOf(rate), lastWeight));

/** `spentUntil` of a key under a pattern, whose rate may have been raised since tokens were spent at `spentAt`. */
export function capSpent(rate: Rate | undefined, spentUntil: number, spentAt?: number, lastWeight?: number): number {
  return rate === undefined || spentAt === undefined
    ? spentUntil
    : Math.min(spentUntil, spentAt + maxAhead(rate, lastWeight));
}

/** The name of the line in which tasks wait unless they wait only for their own agents. */
export const MAIN_LINE = '';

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
