// The manager's service that deletes expired chunks, and the output of deleted tasks.
import { repeat, type Service } from '../../../base/async/service.js';
import type { CoreInstance } from '../../instance.js';

const SWEEP_MS = 10_000;

export function outputSweeper({ ports, config, emitter }: CoreInstance): Service {
  const sweep = async (signal: AbortSignal): Promise<number> => {
    const { streamsMs, keepsAnswers } = await ports.retention.policy();
    while (await ports.output.sweep(streamsMs, keepsAnswers)) if (signal.aborted) break;
    return Math.min(SWEEP_MS, streamsMs);
  };
  const everyMs = Math.min(SWEEP_MS, config.MUSTER_STREAM_RETENTION_MS);
  return repeat('output', sweep, { clock: ports.clock, emitter, everyMs, startsWithWait: true });
}
