// Restarts the shared RabbitMQ if it has lost the supervisor of its dead-letter workers (docs/operations.md, "RabbitMQ"). Without that, every
// later test that declares a queue would fail, most of them at their timeout. The few files that the restart disturbs run once more.
import { createReadStream, unwatchFile, watchFile } from 'node:fs';
import { text } from 'node:stream/consumers';
import type { Services } from '../../src/local/services.js';

const GAVE_UP = /supervisor: \{local,rabbit_fifo_dlx_sup\}\n.*errorContext: shutdown/;
/** Of the part before, since a report may be written in two parts. */
const OVERLAP_BYTES = 200;
const CRASHED_WORKER = /initial call: rabbit_fifo_dlx_worker(?:.*\n){12}/;

export function watchBroker(services: Services, logFile: string): { stop(): Promise<void> } {
  let checked = Promise.resolve();
  let reportedUntil = 0;

  async function check(from: number, to: number): Promise<void> {
    const start = Math.max(reportedUntil, from - OVERLAP_BYTES);
    const lines = await text(createReadStream(logFile, { start, end: to }));
    if (!GAVE_UP.test(lines)) return;
    reportedUntil = to;
    const cause = CRASHED_WORKER.exec(lines)?.[0] ?? '';
    process.stderr.write(`The shared RabbitMQ can start no more task queues, and is restarted. Its log:\n${cause}\n`);
    await services.restartBroker();
  }

  watchFile(logFile, { interval: 500 }, (now, before) => {
    checked = checked
      .then(() => check(before.size, now.size))
      .catch((error) => void process.stderr.write(`Watching the shared RabbitMQ failed: ${error}\n`));
  });
  return {
    stop() {
      unwatchFile(logFile);
      return checked;
    },
  };
}
