import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { capability } from 'muster';

export const inThread = (name: string, file: string | URL) =>
  capability(name, { timeoutMs: 60_000 }).handle(async (input, { signal }) => {
    const worker = new Worker(file, { workerData: input });
    try {
      // Rejects if the thread throws, and when the task times out or is cancelled.
      const [result] = await once(worker, 'message', { signal });
      return result;
    } finally {
      await worker.terminate();
    }
  });
