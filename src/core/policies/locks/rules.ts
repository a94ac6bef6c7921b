// Lock rules: the choice of a deadlock victim, and the descriptions of holders and cycles in errors.

import { InvalidInput } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { agentOf } from '../../../base/instances.js';
import { WaitCycle } from '../../queue/task/errors.js';
import { Deadlock, LockHeld, LockLost } from './errors.js';
import type { Cycle, LockParty, LockState, TicketEnd } from './store.js';

/** The criteria for choosing a victim. `place`: the position in the wait queue, which increases monotonically. */
export interface Rank {
  readonly priority: number;
  readonly began: number;
  readonly place: number;
}

/** The waiter with the lowest priority, then the latest start of work, then the latest request. As in deadlocks.lua. */
export function victimOf<W extends Rank>(cycle: readonly W[]): W {
  return cycle.reduce((victim, wait) => (isWorse(wait, victim) ? wait : victim));
}

function isWorse(a: Rank, b: Rank): boolean {
  if (a.priority !== b.priority) return a.priority > b.priority;
  return a.began === b.began ? a.place > b.place : a.began > b.began;
}

/** 'task 1ma3w (ann)' or 'ann'. */
export function partyText({ instance, task }: Pick<LockParty, 'instance' | 'task'>): string {
  if (instance === '') return `task ${task}`;
  return task === undefined ? agentOf(instance) : `task ${task} (${agentOf(instance)})`;
}

/** Describes each wait in a cycle. */
export function describeCycle(cycle: Cycle): string {
  const [only] = cycle;
  if (cycle.length === 1) return `${partyText(only!)} already holds it`;
  const steps = cycle.map((wait, i) => {
    const holder = cycle[(i + 1) % cycle.length]!;
    return `${partyText(wait)} waits for '${wait.lock}', which ${partyText(holder)} holds`;
  });
  return steps.join('; ');
}

/**
 * The error for a lock wait that a manager refused. Unlike DEADLOCK it is not retried: the same tasks would form the
 * same cycle.
 */
export function cycleError(lock: string, cycle: string): MusterError {
  const message = `Waiting for lock '${lock}' would deadlock: ${cycle}. The wait was refused; while holding a lock, do not wait for a task that needs the same lock.`;
  return new MusterError(WaitCycle.code, WaitCycle.traits, message, { details: { lock, cycle } });
}

/** The error for a lock not acquired within `waitMs`. `recoveryMs`: the time left in a recovery, if positive. */
export function heldError(lock: string, state: LockState | undefined, waitMs: number, recoveryMs = 0): MusterError {
  const holders = state?.holders ?? [];
  const [holder, ...others] = holders;
  const who =
    recoveryMs > 0
      ? `Redis may have lost its holder, and grants no locks for another ${Math.ceil(recoveryMs / 1000)} s`
      : holder === undefined
        ? 'earlier requests are waiting'
        : `${partyText(holder)} holds it${others.length === 0 ? '' : ` with ${others.length} more`}`;
  const waited = waitMs === 0 ? 'The request did not wait' : `The request timed out after ${waitMs} ms`;
  return LockHeld(lock, who, waited, { details: { lock, holders } });
}

export const lostLock = (lock: string, why: string): MusterError => LockLost(lock, why, { details: { lock } });

export const forcedBy = ({ by, reason }: { readonly by: string; readonly reason: string }): string =>
  `${by} freed it by force (${reason})`;

const MAX_MS = 7 * 86_400_000;

/** Validates a duration. `name`: the option's name. */
export function checkTime(name: string, ms: number, least: number): void {
  if (!(typeof ms === 'number' && ms >= least && ms <= MAX_MS))
    throw InvalidInput('The lock', `${name}: ${ms} is not between ${least} ms and 7 days`);
}

/** A task whose handler was a deadlock victim is retried after this delay, plus jitter. */
export const DEADLOCK_BACKOFF_MS = 1000;

/** The waiter occupies `capacity`, which it cannot lend to the task `needed`. */
export function occupiedError(lock: string, needed: string, capacity: string): Error {
  const cycle = `it stays held until task ${needed} has run, which needs ${capacity}, and waiters occupy them all`;
  return Deadlock(lock, cycle, { details: { lock, retry_after_ms: DEADLOCK_BACKOFF_MS } });
}

/** Why a task-owned ticket has lost its lock. */
export function reasonOfEnd(why: TicketEnd): string {
  if (why.cause === 'forced') return forcedBy(why);
  return why.cause === 'expired' ? 'its TTL expired' : 'acquiring it again would deadlock';
}

/** The error of a task-owned ticket that has ended. A retry would keep the locks of a deadlock, so it is not retryable. */
export function endError(lock: string, why: TicketEnd): Error {
  if (why.cause === 'cycle') return cycleError(lock, why.cycle);
  if (why.cause !== 'deadlock') return lostLock(lock, reasonOfEnd(why));
  const error = Deadlock(lock, describeCycle(why.circle), { details: { lock, circle: why.circle } });
  return Object.defineProperty(error, 'retryable', { value: false });
}
