// Explains why a limited task is waiting: the limit's usage and the task's position, or the holders of its locks. Part
// of why.ts.

import { formatDuration } from '../../../../base/time/duration.js';
import { count, list } from '../../../../base/wording.js';
import { isFull } from '../../../../core/policies/limits/rules.js';
import type { LimitState } from '../../../../core/policies/limits/store.js';
import { partyText } from '../../../../core/policies/locks/rules.js';
import { commandText, durationSince, type Explained, START_MANAGER, type StoredTaskSnapshot } from './snapshot.js';

export function explainLimited(snapshot: StoredTaskSnapshot): Explained {
  const { task, limited: at, nowMs, managers } = snapshot;
  if (at === undefined && task.locks !== undefined) return explainLocks(snapshot, task.locks);
  const key = at?.seen.key ?? task.limits?.[0] ?? '';
  if (at === undefined) {
    const sentence = `Limited: it is waiting at limit '${key}' and is about to be admitted`;
    return { reason: 'limited', sentence, facts: { limit: key } };
  }
  const { seen, place } = at;
  const { concurrency, rate } = seen.definition ?? {};
  const facts = {
    limit: key,
    ...(seen.pattern === undefined ? {} : { pattern: seen.pattern }),
    ...(seen.pausedMs === undefined ? {} : { paused_ms: seen.pausedMs }),
    in_use: seen.inUse,
    concurrency: concurrency ?? null,
    rate: rate ?? null,
    next_token_ms: seen.tokenInMs,
    tenant: task.tenant ?? '',
    ahead_of_its_tenant: place.ahead,
    tenants: place.tenants,
    ahead_more_urgent: place.urgent,
    ahead_ready: place.invited,
    waited_ms: Math.max(0, nowMs - place.since),
    managers,
  };
  const waited = durationSince(new Date(place.since).toISOString(), nowMs);
  const others = place.tenants - 1;
  const first =
    others > 0 || task.tenant !== undefined ? 'it is the first of its tenant' : 'it is first in the wait queue';
  const line = [
    `${place.ahead === 0 ? first : `${count(place.ahead, 'task')} of its tenant ${place.ahead === 1 ? 'is' : 'are'} ahead of it`}`,
    others > 0 ? `${count(others, 'other tenant')} ${others === 1 ? 'is' : 'are'} also waiting` : '',
    place.urgent > 0 ? `${count(place.urgent, 'more urgent task')} ${place.urgent === 1 ? 'goes' : 'go'} first` : '',
  ].filter((text) => text !== '');
  const managerHint = needsManager(seen) && managers === 0 ? noManager(snapshot) : '';
  return {
    reason: 'limited',
    sentence: `Limited for ${waited}: ${obstacle(at, task.capability)}; ${line.join(', ')}${alsoNeeds(task, key)}${managerHint}`,
    facts,
  };
}

/** A task that frees its slot admits the next one, but any other wait requires a manager. */
export const needsManager = (seen: LimitState): boolean => !isFull(seen) || seen.pausedMs !== undefined;

function obstacle({ seen, place }: NonNullable<StoredTaskSnapshot['limited']>, capability: string): string {
  const limit = `limit '${seen.key}'${seen.pattern === undefined ? '' : ` (by '${seen.pattern}')`}`;
  if (seen.pausedMs !== undefined) return `${limit} is paused for another ${formatDuration(seen.pausedMs)}`;
  if (isFull(seen)) return `${limit} has ${seen.inUse} of ${seen.definition!.concurrency} slots in use`;
  const { nextInMs = 0 } = place;
  // The two times are read a moment apart, and differ much only for a weight or for capacity kept for another task.
  if (nextInMs > seen.tokenInMs + 100) return `${limit} has capacity for its next task in ${formatDuration(nextInMs)}`;
  if (seen.tokenInMs > 0) return `${limit} has its next token in ${formatDuration(seen.tokenInMs)}`;
  if (place.invited === 0) return `${limit} has capacity again`;
  const agents = place.waitsForAgents ? `an agent of '${capability}'` : 'an agent';
  return `${limit} has admitted ${count(place.invited, 'earlier task')}, ${place.invited === 1 ? '' : 'first '}${place.oldestInvited}, which ${agents} has yet to start`;
}

function alsoNeeds({ limits = [], locks = [] }: StoredTaskSnapshot['task'], key: string): string {
  const others = [...limits.filter((other) => other !== key), ...locks];
  return others.length === 0 ? '' : `; it also needs ${list(others.map((name) => `'${name}'`))}`;
}

const noManager = (snapshot: StoredTaskSnapshot): string =>
  `; no manager is running to admit it${commandText(snapshot, START_MANAGER)}`;

function explainLocks(snapshot: StoredTaskSnapshot, needs: readonly string[]): Explained {
  const { locks: held = [], nowMs, managers } = snapshot;
  const facts = { locks: needs, held: held.map(({ lock }) => lock), managers };
  const named = needs.map((lock) => `'${lock}'`);
  const [first] = held;
  if (first === undefined) {
    const managerHint = managers === 0 ? noManager(snapshot) : '';
    const sentence = `Waiting for ${list(named)}: now free, so the task is about to be admitted, unless an earlier task of its capability still waits for an agent${managerHint}`;
    return { reason: 'limited', sentence, facts };
  }
  const holder = first.holders[0]!;
  const since = formatDuration(Math.max(0, nowMs - holder.since));
  const sentence = `Waiting to acquire ${list(named)}: ${partyText(holder)} has held '${first.lock}' for ${since}`;
  return { reason: 'limited', sentence, facts };
}

/** Continues the sentence about a running task whose handler waits for a lock. */
export function awaitedLockText({ locks: [awaited] = [] }: StoredTaskSnapshot): string {
  if (awaited === undefined) return '';
  const [holder] = awaited.holders;
  const which =
    holder === undefined
      ? 'has no holder. After a restart or failover of Redis, no lock is granted for one lease'
      : `${partyText(holder)} holds`;
  return `, and waits for the lock '${awaited.lock}', which ${which}`;
}
