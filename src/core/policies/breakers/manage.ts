// Operator actions on circuit breakers, for the CLI and the HTTP API: show, open and close.

import { isoTime } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { type Breaker, tenantOf } from './contract.js';
import type { BreakerAnswer } from './redis-store.js';
import { capabilityOf, isFleetWide, isGate, triedIn } from './rules.js';

/** Converts a state to its public form, with ISO 8601 times. */
export function toBreaker({ name, now, state }: Pick<BreakerAnswer, 'name' | 'now' | 'state'>): Breaker {
  if (state === undefined) return { breaker: name, state: 'closed' as const };
  const { probe, tryAt, since, rules, version: _, openedAt: __, ...rest } = state;
  const inMs = state.state === 'closed' ? undefined : triedIn(state, now);
  return {
    breaker: name,
    of: scopeOf(name),
    ...rest,
    since: isoTime(since),
    ...(tryAt === undefined ? {} : { try_at: isoTime(tryAt) }),
    tried_in_ms: inMs,
    ...(probe === undefined ? {} : { probe: { holder: probe.holder, until: isoTime(probe.until) } }),
    rules: {
      window_ms: rules.windowMs,
      volume: rules.volume,
      percent: rules.percent,
      open_ms: rules.openMs,
      max_open_ms: rules.maxOpenMs,
    },
  };
}

export function scopeOf(name: string): 'outside' | 'capability' | 'agent' | 'tenant' {
  if (tenantOf(name) !== undefined) return 'tenant';
  const of = capabilityOf(name);
  return of === undefined ? 'outside' : of.agent === undefined ? 'capability' : 'agent';
}

/** Blocks the calls fleet-wide, for `forMs` or until an operator closes the breaker. */
export async function openBreaker(
  { breakers, ports }: CoreInstance,
  name: string,
  order: { readonly by: string; readonly reason: string; readonly forMs?: number },
): Promise<BreakerAnswer> {
  const answer = await ports.breakers.open(name, { ...order, rules: breakers.rules });
  breakers.accept(answer);
  return answer;
}

/** Closes the breaker, in every release, and resets its trip count. The result lacks `changed` if it was already closed. */
export async function closeBreaker(
  { breakers, ports, taskCommands }: CoreInstance,
  name: string,
  order: { readonly by: string; readonly reason: string },
): Promise<BreakerAnswer> {
  let answer = await ports.breakers.close(name, order);
  breakers.accept(answer);
  for (const other of isFleetWide(name) ? await ports.breakers.list() : []) {
    if (!other.name.startsWith(`${name}/`)) continue;
    const closed = await ports.breakers.close(other.name, order);
    breakers.accept(closed);
    if (answer.changed === undefined && closed.changed !== undefined) answer = closed;
  }
  if (answer.changed !== undefined && isGate(name)) await taskCommands.releaseDue();
  return answer;
}
