// The state machine of circuit breakers. Pure functions, which a process uses while Redis is unavailable. The Lua
// scripts in this folder implement the same rules for the fleet.
//   closed --(enough outcomes, enough of them failures)--> open --(time is up, one probe in the fleet)--> half_open
//     ^------------------------(the probe succeeds)------------------------------------------------------------'
//                                                     open, twice as long <--(the probe fails)-----------------'

import { exponentialMs } from '../../../base/async/backoff.js';
import type { BreakerRules } from '../../../base/process/config.js';
import type { BreakerError, BreakerPhase, BreakerReport, BreakerState, ProbeAnswer } from './redis-store.js';

/** The maximum fraction added at random to the open duration, so that breakers do not all probe together. */
export const JITTER = 0.2;
/** After a probe without a result, the next one may start after this time. */
export const RELEASED_MS = 1000;
/** Bounds the exponent of the backoff. Even the shortest openMs has grown to over 14 hours by then. */
const MAX_DOUBLINGS = 20;

/** The open duration in ms of the nth consecutive trip: by default 5, 10, 20, 40, 80, 120, 120, ... s, plus jitter. */
export function openFor(rules: BreakerRules, trips: number, random: number): number {
  return Math.floor(spanOf(rules, trips) * (1 + JITTER * random));
}

function spanOf(rules: BreakerRules, trips: number): number {
  return exponentialMs(rules.openMs, rules.maxOpenMs, Math.min(trips - 1, MAX_DOUBLINGS));
}

/**
 * The number of consecutive trips. The count continues if the breaker closed recently, so the backoff keeps growing.
 */
export function nextTrips(before: BreakerState | undefined, now: number): number {
  if (before === undefined || before.trips === 0) return 1;
  if (before.state !== 'closed') return before.trips + 1;
  const quiet = Math.max(before.rules.windowMs, 2 * spanOf(before.rules, before.trips));
  return now - before.since >= quiet ? 1 : before.trips + 1;
}

const next = (before: BreakerState | undefined): number => (before?.version ?? 0) + 1;

/** The state after the counts have opened it. */
export function opened(
  before: BreakerState | undefined,
  now: number,
  why: Pick<BreakerReport, 'by' | 'error' | 'rules' | 'random'>,
): BreakerState {
  const trips = nextTrips(before, now);
  return {
    state: 'open',
    version: next(before),
    since: now,
    trips,
    tryAt: now + openFor(why.rules, trips, why.random),
    by: why.by,
    error: why.error,
    rules: why.rules,
  };
}

/** When a breaker that is not closed allows a probe; undefined if an operator opened it indefinitely. */
function probeAt(state: BreakerState): number | undefined {
  return state.state === 'open' ? state.tryAt : state.probe?.until;
}

/** What a call may do now. 'probe': ask the store to reserve the single probe. */
export function admission(state: BreakerState | undefined, now: number): 'admit' | 'probe' | 'refuse' {
  if (state === undefined || state.state === 'closed') return 'admit';
  const freeAt = probeAt(state);
  return freeAt !== undefined && now >= freeAt ? 'probe' : 'refuse';
}

/** The ms until a probe is allowed, or undefined if an operator opened the breaker indefinitely. */
export function triedIn(state: BreakerState, now: number): number | undefined {
  if (state.state === 'closed') return 0;
  const freeAt = probeAt(state);
  return freeAt === undefined ? undefined : Math.max(0, freeAt - now);
}

/** The outcome of `holder`'s request for the probe, and the resulting state. */
export function probing(
  before: BreakerState | undefined,
  now: number,
  holder: string,
  leaseMs: number,
): { readonly outcome: ProbeAnswer['outcome']; readonly state?: BreakerState; readonly changed?: BreakerPhase } {
  if (before === undefined || before.state === 'closed') return { outcome: 'closed', state: before };
  const probe = { holder, until: now + leaseMs };
  if (before.state === 'half_open' && before.probe?.holder === holder)
    return { outcome: 'granted', state: { ...before, version: next(before), probe } };
  if (admission(before, now) === 'refuse') return { outcome: 'refused', state: before };
  const again = before.state === 'half_open';
  const times = again ? {} : { since: now, openedAt: before.openedAt ?? before.since };
  return {
    outcome: 'granted',
    state: { ...before, state: 'half_open', version: next(before), ...times, probe },
    ...(again ? {} : { changed: 'half_open' as const }),
  };
}

/**
 * The state after a probe's result, or undefined if the caller does not hold the probe. A success is also accepted from
 * an earlier holder, or a breaker whose calls outlast the lease would never close.
 */
export function probed(
  before: BreakerState | undefined,
  now: number,
  holder: string,
  result: 'succeeded' | 'failed' | 'released',
  more: { readonly random: number; readonly error?: BreakerError },
): { readonly state: BreakerState; readonly changed?: BreakerPhase } | undefined {
  if (before?.state !== 'half_open') return undefined;
  if (before.probe?.holder !== holder && result !== 'succeeded') return undefined;
  const { probe: _, tryAt: __, error, reason: ___, ...kept } = before;
  const rest = { ...kept, version: next(before) };
  switch (result) {
    case 'succeeded':
      return { state: { ...rest, state: 'closed', since: now }, changed: 'closed' };
    case 'failed': {
      const trips = before.trips + 1;
      const last = more.error ?? error;
      return {
        state: {
          ...rest,
          state: 'open',
          since: now,
          trips,
          tryAt: now + openFor(before.rules, trips, more.random),
          by: holder,
          error: last,
        },
        changed: 'open',
      };
    }
    case 'released':
      return {
        state: {
          ...rest,
          state: 'open',
          since: now,
          tryAt: now + RELEASED_MS,
          error,
        },
      };
  }
}

/** Parses 'capability:deploy' (fleet-wide) or 'deploy@ann' (one agent). undefined for any other breaker. */
export function capabilityOf(name: string): { readonly capability: string; readonly agent?: string } | undefined {
  if (name.startsWith('capability:')) return { capability: name.split(/[:/]/)[1]! };
  const at = name.indexOf('@');
  return at < 0 ? undefined : { capability: name.slice(0, at), agent: name.slice(at + 1) };
}

export const fleetBreaker = (capability: string): string => `capability:${capability}`;
export const agentBreaker = (capability: string, agent: string): string => `${capability}@${agent}`;

/** The breaker for one tenant's tasks of a capability: fleet-wide, or on one agent. */
export const tenantBreaker = (capability: string, tenant: string, agent?: string): string =>
  `tenant:${capability}${agent === undefined ? '' : `.${agent}`}:${tenant}`;

/** Whether the breaker concerns the tasks of a capability, or of one of its tenants, on all agents. */
export const isFleetWide = (name: string): boolean => /^(capability|tenant:[^.:]+):/.test(name);

/** Whether the store withholds tasks while the breaker is open: it is fleet-wide, or that of a service. */
export const isGate = (name: string): boolean => isFleetWide(name) || !/[:@]/.test(name);

/** The agents of a release open fleet-wide breakers of their own, such as 'capability:deploy/v2'. */
export const inRelease = (breaker: string, release: string | undefined): string =>
  release === undefined ? breaker : `${breaker}/${release}`;

export const releaseOfBreaker = (name: string): string | undefined =>
  isFleetWide(name) ? name.split('/')[1] : undefined;

/** The fleet-wide breakers of a task. One that names no release applies to all. */
export function fleetWideBreakers(
  capability: string,
  tenant: string | undefined,
  release: string | undefined,
): string[] {
  const names = [fleetBreaker(capability), ...(tenant === undefined ? [] : [tenantBreaker(capability, tenant)])];
  return release === undefined ? names : names.flatMap((name) => [name, inRelease(name, release)]);
}
