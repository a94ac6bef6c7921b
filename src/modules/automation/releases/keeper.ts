// A manager service that rolls back a canary which exceeds its limits, pins the workflows from before the first
// release, and removes unused releases. Only the leader acts.

import { isDeepStrictEqual } from 'node:util';
import { repeat, type Service } from '../../../base/async/service.js';
import type { CoreInstance } from '../../../core/instance.js';
import type { ReleaseRecord } from '../../../core/policies/releases/store.js';
import { adopter } from './adopt.js';
import { breachOf } from './judge.js';
import { rollBackRelease } from './manage.js';
import { noteOf } from './note.js';
import { readComparisons, readSnapshot, type Snapshot } from './read.js';
import { supersededAt } from './rules.js';
import { hasUnstartedWork } from './waiting.js';

const INTERVAL_MS = 10_000;
/** A release is removed this long after it was superseded, once the leader has seen it unused for UNUSED_MS. */
const KEPT_MS = 7 * 86_400_000;
const UNUSED_MS = 3_600_000;

export function releaseKeeper(instance: CoreInstance): Service {
  const { ports, emitter } = instance;
  /** By release, on the store's clock. */
  let unusedSince = new Map<string, number>();
  const adopt = adopter(instance);

  const removeUnused = async ({ records, releases }: Snapshot): Promise<void> => {
    const unused = releases.filter(({ status, agents }) => status === 'retired' && agents === 0);
    const now = unused.length === 0 ? 0 : await ports.schedules.now();
    unusedSince = new Map(unused.map(({ name }) => [name, unusedSince.get(name) ?? now]));
    for (const [name, since] of unusedSince) {
      const services = records.filter((record) => record.name === name);
      if (now - since < UNUSED_MS || services.some((each) => now - supersededAt(each, records) < KEPT_MS)) continue;
      const kept = await Promise.all(
        services.map((each) => hasUnstartedWork(ports, each, supersededAt(each, records))),
      );
      if (kept.includes(true)) unusedSince.set(name, now);
      else if (await ports.releases.remove(name)) emitter.emit('release.removed', { release: name });
    }
  };

  const turn = async (signal: AbortSignal): Promise<number> => {
    if (!instance.isLeader) {
      unusedSince.clear();
      return INTERVAL_MS;
    }
    const began = ports.clock.monotonic();
    const snapshot = await readSnapshot(ports);
    for (const record of snapshot.records) if (!signal.aborted) await judge(instance, snapshot, record);
    // Listing closes the breakers of releases that no longer get a probe.
    if (snapshot.records.length > 0) await ports.breakers.list();
    await adopt(snapshot, signal);
    if (!signal.aborted) await removeUnused(snapshot);
    // In a busy fleet, comparisons take at most a tenth of the time.
    return Math.max(INTERVAL_MS, 9 * (ports.clock.monotonic() - began));
  };
  return repeat('releases', turn, { clock: ports.clock, emitter, everyMs: INTERVAL_MS, reportsOnce: true });
}

async function judge(instance: CoreInstance, snapshot: Snapshot, record: ReleaseRecord): Promise<void> {
  const { name } = record;
  const rule = noteOf(record).rollbackIf;
  if (rule === undefined) return;
  const { ports, emitter } = instance;
  const [reason] = (await readComparisons(ports, snapshot, record)).flatMap((each) => breachOf(rule, each) ?? []);
  if (reason === undefined) return;
  // An operator may have promoted it during the comparison.
  const services = (await ports.releases.all()).filter((each) => each.name === name);
  const isOfPromotion = (each: ReleaseRecord): boolean => isDeepStrictEqual(noteOf(each), noteOf(record));
  const promoted = services.filter(isOfPromotion);
  if (promoted.length === 0) return;
  // Services that were promoted together are rolled back together.
  const scopes =
    promoted.length === services.length ? [undefined] : promoted.map(({ capabilities }) => capabilities[0]);
  for (const capability of scopes) await rollBackRelease(instance, name, 'manager', { reason, capability });
  emitter.emit('release.rolled_back', { release: name, reason });
}
