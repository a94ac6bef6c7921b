// The manager's service that deletes expired chunks, and the output of deleted tasks.
import { repeat, type Service } from '../../base/async/service.js';
import type { Instance } from '../instance.js';

const SWEEP_MS = 10_000;

export function outputSweeper({ ports, config, emitter }: Instance): Service {
  const retentionMs = config.MUSTER_STREAM_RETENTION_MS;
  const sweep = async (signal: AbortSignal): Promise<void> => {
    while (await ports.output.sweep(retentionMs)) if (signal.aborted) return;
  };
  const everyMs = Math.min(SWEEP_MS, retentionMs);
  return repeat('output', sweep, { clock: ports.clock, emitter, everyMs, startsWithWait: true });
}
