// The destinations of log lines.
import type { LogSink } from './log-sink.js';

/** A file descriptor, a path, or anything with write(line). */
export type LogDestination = number | string | { write(line: string): void };

/** Writes each line to both destinations. */
export function both(
  first: import('pino').DestinationStream,
  second: LogSink | undefined,
): import('pino').DestinationStream {
  if (second === undefined) return first;
  if (second.replacesStderr === true) return second;
  return {
    write(line) {
      first.write(line);
      second.write(line);
    },
  };
}

/** Opens the log destination. Writing to it never throws. */
export function stream(
  destination: LogDestination,
  pino: typeof import('pino').pino,
): import('pino').DestinationStream {
  if (typeof destination === 'object') return destination;
  const file = pino.destination({ dest: destination, sync: true, mkdir: true });
  // With a closed pipe or a full disk, lines are dropped and the process continues.
  file.on('error', () => {});
  return file;
}
