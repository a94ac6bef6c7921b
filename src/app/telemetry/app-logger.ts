// Passes log lines to the application's own logger instead of stderr. Their secrets have already been removed.
import { errorMessage } from '../../base/errors/record.js';
import { warnOnce } from '../../base/errors/warn-once.js';
import type { LogSink } from '../../base/telemetry/log-sink.js';

export const LOGGER_METHODS = ['debug', 'info', 'warn', 'error'] as const;

/** An object whose methods `debug`, `info`, `warn` and `error` take the fields and then the message, as in pino. */
export type Logger = Readonly<
  Record<'debug' | 'info' | 'warn' | 'error', (fields: Record<string, unknown>, message: string) => unknown>
>;

/** `also` still gets every line. */
export function sinkOf(logger: Logger, also: LogSink | undefined): LogSink {
  const failed = (error: unknown): void =>
    warnOnce(`The logger has failed, and lines are lost: ${errorMessage(error)}`);
  return {
    replacesStderr: true,
    write(line) {
      also?.write(line);
      try {
        // The logger adds its own time and level.
        const { level, time: _, msg = '', ...fields } = JSON.parse(line);
        const written = logger[level as keyof Logger](fields, msg);
        if (written instanceof Promise) written.catch(failed);
      } catch (error) {
        // A log call must not fail the task that made it.
        failed(error);
      }
    },
    close: async () => also?.close(),
  };
}
