// Runs in every manager: restores the configuration that Redis has lost, and saves what only Redis has.
import { repeat, type Service } from '../../base/async/service.js';
import type { Instance } from '../instance.js';

const INTERVAL_MS = 1000;
/** With thousands of limits or schedules, everything is read less often. */
const MS_PER_ITEM = 0.5;

export function configurationKeeper({ ports, emitter }: Instance): Service[] {
  const { configuration, clock } = ports;
  if (configuration === undefined) return [];
  const adopt = async (): Promise<number> => {
    const items = await configuration.adopt();
    return Math.max(INTERVAL_MS, items * MS_PER_ITEM);
  };
  const options = { clock, emitter, everyMs: INTERVAL_MS, reportsOnce: true };
  return [
    repeat('restore configuration', () => configuration.restore(), options),
    repeat('save configuration', adopt, options),
  ];
}
