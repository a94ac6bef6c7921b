// The times that a world in memory has stored: the deadlines at which a clock that skips must stop, and the leases that
// their holders would have renewed during a skip.

import { PRIORITY_CLASSES } from '../../base/priority.js';
import { isGate } from '../../core/policies/breakers/rules.js';
import { TICKET } from '../../core/policies/locks/keys.js';
import { DEFERRED_MS } from '../../core/queue/deliver/rules/outbox.js';
import type { StoredData } from './stored-data.js';

/**
 * The next time at which a poll finds work that a user scheduled. Infinity if there is none. The TTLs of the lock tickets
 * in `renewed` do not count.
 */
export function nextStoredDeadline(data: StoredData, renewed: readonly string[] = []): number {
  const { keys } = data;
  const now = data.server.clock.now();
  let next = Number.POSITIVE_INFINITY;
  const consider = (at: number | undefined): void => {
    if (at !== undefined && at > now && at < next) next = at;
  };
  const { timers, deadlines, expiring, schedules, refills, burying, stopping } = keys;
  for (const index of [timers, deadlines, expiring, schedules, refills, burying, stopping])
    consider(data.scoreAfter(index, now));
  for (const { member, score } of data.entries(keys.lockEnds)) if (!renewed.includes(member)) consider(score);
  // For the following, the indexes hold the times of routine checks too.
  for (const name of data.members(keys.openBreakers).filter(isGate))
    consider((JSON.parse(data.hash(keys.breakers)[name]!) as { tryAt?: number }).tryAt);
  // A gate that releases its tasks in steps.
  for (const { member, score } of data.entries(keys.gates)) if (`>${member}` in data.hash(keys.probes)) consider(score);
  for (const { member } of data.entries(keys.suspended)) consider(data.task(member).resumes_at);
  for (const id of data.votesIn(keys.openVotes)) consider(Number(data.server.execute(['ZSCORE', keys.voteTimes, id])));
  return next;
}

/** When a manager next checks whether the message of a ready task was lost. */
export function nextRecheck(data: StoredData): number {
  const now = data.server.clock.now();
  // A deferred check is also made at its original time, which is DEFERRED_MS before its score.
  const times = PRIORITY_CLASSES.flatMap((priority) =>
    [0, DEFERRED_MS].map((ms) => data.scoreAfter(data.keys.ready(priority), now + ms) - ms),
  );
  return Math.ceil(Math.min(...times));
}

function liveLeases(data: StoredData) {
  const now = data.server.clock.now();
  return data.entries(data.keys.instances).filter(({ score }) => score > now);
}

/** Renews every live lease as its holder would during `ms`. Call it before the clock skips that time. */
export function extendLeases(data: StoredData, ms: number): void {
  const { keys, server } = data;
  const { keyspace } = server;
  const agents = data.hash(keys.owners);
  for (const { member: instance, score } of liveLeases(data)) {
    server.execute(['ZADD', keys.instances, String(score + ms), instance]);
    // A manager that misses its pulse concludes that the store has lost data.
    const pulse = keys.pulse(instance);
    if (keyspace.has(pulse)) keyspace.setExpiry(pulse, keyspace.expiry(pulse)! + ms);
    const beat = instance in agents ? keys.beat(agents[instance]!) : undefined;
    if (beat !== undefined && keyspace.has(beat))
      keyspace.set(beat, String(Number(keyspace.string(beat)) + ms), keyspace.expiry(beat)! + ms);
  }
}

/** The tickets with a TTL that a live process renews. */
export function renewedLocks(data: StoredData): string[] {
  const alive = new Set(liveLeases(data).map(({ member }) => member));
  const tickets = data.entries(data.keys.lockEnds).map(({ member }) => member);
  return tickets.filter((ticket) => {
    const { ends_at, kept, instance = '' } = data.fields(TICKET, data.keys.lockTicket(ticket));
    return ends_at !== undefined && !kept && alive.has(instance);
  });
}

/** Like extendLeases(), for renewedLocks(). */
export function extendLocks(data: StoredData, ms: number): void {
  const { keys, server } = data;
  const renewed = renewedLocks(data);
  for (const { member: ticket, score } of data.entries(keys.lockEnds)) {
    if (!renewed.includes(ticket)) continue;
    server.execute(['HINCRBY', keys.lockTicket(ticket), TICKET.ends_at.stored, String(ms)]);
    server.execute(['ZADD', keys.lockEnds, String(score + ms), ticket]);
  }
}
