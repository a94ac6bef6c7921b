// The public view of locks, and forced release.

import { agentOf } from '../../../base/instances.js';
import { isoTime, sleep } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { recorded } from '../../journal/record.js';
import { type Lock, readResource } from './contract.js';
import { LockNotFound } from './errors.js';
import { FORCED_MS, type LockChoice, type LockParty, type LockState } from './store.js';

const toParty = ({ instance, task }: LockParty) => ({ agent: agentOf(instance), instance, task });

/** Converts to the public form, with ISO 8601 times. */
export function toLock({ lock, holders, waiting, line }: LockState): Lock {
  const { type, id } = readResource(lock)!;
  return {
    lock,
    resource_type: type,
    resource_id: id,
    lock_mode: holders[0]?.mode ?? line[0]?.mode ?? 'exclusive',
    holders: holders.map(({ token, since, endsAt, ...party }) => ({
      ...toParty(party),
      token,
      since: isoTime(since),
      ...(endsAt === undefined ? {} : { ends_at: isoTime(endsAt) }),
    })),
    waiting,
    line: line.map(({ since, ...party }) => ({ ...toParty(party), lock_mode: party.mode, since: isoTime(since) })),
  };
}

/**
 * Force-releases locks and records that in the journal. Resolves to their names once they can be granted again. Rejects
 * with LOCK_NOT_FOUND if none is held.
 */
export function freeLocks(
  instance: CoreInstance,
  choice: LockChoice,
  order: { readonly by: string; readonly reason: string },
): Promise<readonly string[]> {
  const { ports, emitter } = instance;
  const [[kind, object]] = Object.entries(choice) as [[string, string]];
  const act = { actor: order.by, action: 'lock.free', object: kind === 'lock' ? object : `${kind}:${object}` };
  const free = async (): Promise<readonly string[]> => {
    const held = await ports.locks.force(choice, order);
    if (held.length === 0)
      throw LockNotFound(kind === 'lock' ? `Lock '${object}' is not held` : `The ${kind} '${object}' holds no locks`);
    for (const { lock, instance: holder, task } of held)
      emitter.emit('lock.freed', { lock, holder, task, cause: 'forced', ...order });
    await sleep(ports.clock, FORCED_MS);
    await ports.locks.sweep();
    return [...new Set(held.map(({ lock }) => lock))].sort();
  };
  return recorded(ports, { ...act, reason: order.reason }, free, (locks) => ({ locks: locks.slice(0, 100) }));
}
