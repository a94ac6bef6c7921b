// Restarts the shared RabbitMQ if it has lost the supervisor of its dead-letter workers (docs/operations/deployment.md,
// "RabbitMQ"). Without that, every later test that declares a queue would fail, most of them at their timeout. The
// files that the restart disturbs still fail.
import { createReadStream, type Stats, unwatchFile, watchFile } from 'node:fs';
import { text } from 'node:stream/consumers';
import type { Services } from '../../src/interfaces/local/services.js';

const GAVE_UP = /supervisor: \{local,rabbit_fifo_dlx_sup\}\n.*errorContext: shutdown/;
/** The overlap with the previous read, since a report may be written in two parts. */
const OVERLAP_BYTES = 200;
const CRASHED_WORKER = /initial call: rabbit_fifo_dlx_worker(?:.*\n){12}/;

export function watchBroker(services: Services, logFile: string): { stop(): Promise<void> } {
  let checked = Promise.resolve();
  let reportedUntil = 0;

  async function check(before: Stats, now: Stats): Promise<void> {
    // At a restart, a large log is replaced by a new file.
    const isNew = now.ino !== before.ino;
    if (isNew) reportedUntil = 0;
    const start = isNew ? 0 : Math.max(reportedUntil, before.size - OVERLAP_BYTES);
    const lines = await text(createReadStream(logFile, { start, end: now.size }));
    if (!GAVE_UP.test(lines)) return;
    reportedUntil = now.size;
    const cause = CRASHED_WORKER.exec(lines)?.[0] ?? '';
    process.stderr.write(`The shared RabbitMQ can start no more task queues, and is restarted. Its log:\n${cause}\n`);
    await services.broker!.restart();
  }

  watchFile(logFile, { interval: 500 }, (now, before) => {
    checked = checked
      .then(() => check(before, now))
      .catch((error) => void process.stderr.write(`Watching the shared RabbitMQ failed: ${error}\n`));
  });
  return {
    stop() {
      unwatchFile(logFile);
      return checked;
    },
  };
}
