// The services of a manager that store pending decisions and charges, and delete old ones.
import { repeat, type Service } from '../../base/async/service.js';
import type { CoreInstance } from '../instance.js';

/** Without an outage, this is the longest time that an entry exists only in Redis. */
const DRAIN_MS = 250;
const EXPIRE_MS = 600_000;

export function ledgerKeeper({ ports, emitter, config }: CoreInstance): Service[] {
  const { journal, charges, retention, clock, redis } = ports;
  // In memory, a decision is appended immediately, and nothing outlives the process.
  if (redis === undefined) return [];
  const options = { clock, emitter, reportsOnce: true };
  const draining = (name: string, store: { drain(): Promise<void>; flush(): Promise<void> }): Service => {
    const loop = repeat(name, () => store.drain(), { ...options, everyMs: DRAIN_MS });
    return {
      start: loop.start,
      async stop() {
        await loop.stop();
        await store.flush();
      },
    };
  };
  const expire = async (signal: AbortSignal): Promise<void> => {
    const { journalMs } = await retention.policy();
    while (!signal.aborted && (await journal.expire(clock.now() - journalMs)));
    while (!signal.aborted && (await charges?.expire(clock.now())));
  };
  return [
    draining('store journal entries', journal),
    ...(charges === undefined ? [] : [draining('store charges', charges)]),
    repeat('expire journal entries and charges', expire, {
      ...options,
      // The other managers have proposed their periods by then.
      startsWithWait: true,
      everyMs: Math.min(EXPIRE_MS, config.MUSTER_JOURNAL_RETENTION_MS),
    }),
  ];
}
