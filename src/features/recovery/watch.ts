// The service by which a manager detects a loss of data, and recovers from it.
import { repeat, type Service } from '../../base/async/service.js';
import type { Instance } from '../instance.js';

const INTERVAL_MS = 500;

export function recoveryWatch(instance: Instance): Service[] {
  const { ports, emitter, backup } = instance;
  const { recovery, clock } = ports;
  if (recovery === undefined) return [];
  const check = async (signal: AbortSignal): Promise<void> => {
    // The types are loaded while Redis has its registry, to tell workflows from plain tasks after a loss.
    await Promise.all([recovery.lead(instance, signal), backup!.types.load()]);
  };
  return [repeat('recovery', check, { clock, emitter, everyMs: INTERVAL_MS, reportsOnce: true })];
}
