// The manager's services for the archive: one moves finished trees there, and one applies the retention policy to it.

import { repeat, type Service } from '../../../base/async/service.js';
import { ARCHIVE_FORMAT } from '../../../core/formats/store.js';
import type { Archive } from './archive.js';
import type { ArchiveHost } from './ports.js';

const INTERVAL_MS = 1000;
const EXPIRY_INTERVAL_MS = 10_000;
/** Ended runs are recorded for this long after a manager last asked for it. */
const WATCH_MS = 600_000;
/** While it is busy, the archiver checks this often that it may continue. */
const TURN_MS = 2000;

export function archiveServices(instance: ArchiveHost): Service[] {
  return (instance.ports.archives ?? []).flatMap((archive, partition) => [
    archiver(instance, archive),
    expirer(instance, archive, partition),
  ]);
}

function archiver({ ports, config, emitter }: ArchiveHost, archive: Archive): Service {
  const { clock } = ports;
  const afterMs = config.MUSTER_ARCHIVE_AFTER_MS;
  let hasFailed = false;
  const iterate = async (signal: AbortSignal): Promise<number> => {
    const [{ tasksMs, keepsAnswers }, behind] = await Promise.all([
      ports.retention.policy(),
      ports.formats.behind(ARCHIVE_FORMAT),
    ]);
    const isOn = afterMs < tasksMs && behind.length === 0;
    const isBehind = await archive.watchEnds(isOn ? WATCH_MS : 0, afterMs);
    if (!isOn || !(await ports.recovery!.isComplete({ exceptLetters: true }))) return INTERVAL_MS;
    // A claim delays its trees by `afterMs`, so none is made until PostgreSQL responds again.
    if (hasFailed && (await ports.database!.probe()) !== undefined) return INTERVAL_MS;
    hasFailed = true;
    let more = true;
    for (const until = clock.monotonic() + TURN_MS; more && clock.monotonic() < until && !signal.aborted;) {
      const { trees, tasks, skipped, ...rest } = await archive.moveDue(afterMs, keepsAnswers);
      if (trees > 0) emitter.emit('archive.stored', { trees, tasks });
      for (const tree of skipped) emitter.emit('archive.skipped', tree);
      more = rest.more;
    }
    hasFailed = false;
    return more || isBehind ? 0 : INTERVAL_MS;
  };
  return repeat('archive', iterate, { clock, emitter, everyMs: INTERVAL_MS, reportsOnce: true });
}

function expirer({ ports, emitter }: ArchiveHost, archive: Archive, partition: number): Service {
  const { clock } = ports;
  const iterate = async (signal: AbortSignal): Promise<number> => {
    if (!(await ports.recovery!.isComplete({ exceptLetters: true }))) return INTERVAL_MS;
    const [{ tasksMs, streamsMs }, now] = await Promise.all([ports.retention.policy(), ports.schedules.now()]);
    await ports.recoveries![partition]!.forget(now - tasksMs);
    await archive.expireChunks(now - streamsMs);
    for await (const _ of archive.expire({ before: now - tasksMs, dryRun: false })) if (signal.aborted) break;
    return (await archive.completeTerms()) ? 0 : Math.min(EXPIRY_INTERVAL_MS, tasksMs, streamsMs);
  };
  return repeat('expire the archive', iterate, { clock, emitter, everyMs: EXPIRY_INTERVAL_MS, reportsOnce: true });
}
