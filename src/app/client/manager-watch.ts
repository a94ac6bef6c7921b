// Warns a program whose installation has neither a manager nor a stand-in, because its work may wait indefinitely.

import { repeat } from '../../base/async/service.js';
import { isStoreOutage } from '../../base/errors/store-outage.js';
import type { Instance } from '../instance.js';

const FIRST_CHECK_MS = 1000;

/** Warns once per absence, when two checks a lease apart have found none. Ends with the instance. */
export function watchManagers({ ports, config, emitter, ending }: Instance): void {
  let misses = 0;
  const check = async (): Promise<number> => {
    try {
      misses = (await ports.agents.managers()).length === 0 ? misses + 1 : 0;
    } catch (error) {
      // The connection reports an outage, in which no manager can renew its lease.
      if (!isStoreOutage(error)) throw error;
      misses = 0;
    }
    if (misses === 2) emitter.emit('manager.missing', {});
    return config.MUSTER_LEASE_MS;
  };
  const options = { clock: ports.clock, emitter, everyMs: FIRST_CHECK_MS, startsWithWait: true, reportsOnce: true };
  const loop = repeat('manager watch', check, options);
  void loop.start();
  ending.addEventListener('abort', () => void loop.stop(), { once: true });
}
