// Refuses or reports the fallback to memory, when no servers are configured and the program did not ask for memory.
import { writeSync } from 'node:fs';
import { InvalidConfig } from '../../base/errors/errors.js';
import { type Config, fromEnvironment } from '../../base/process/config.js';
import { createHandlerLog } from '../../base/telemetry/handler-log.js';
import type { LogSink } from '../../base/telemetry/log-sink.js';
import type { LogLevel } from '../telemetry/log.js';

/** Throws INVALID_CONFIG if the settings forbid the fallback. */
export function checkFallback(config: Config): void {
  if (config.MUSTER_REQUIRE_SERVERS === 'false') return;
  throw InvalidConfig(
    'AMQP_URL and REDIS_URL are not set, and MUSTER_REQUIRE_SERVERS=true forbids running in memory: ' +
      "set both URLs, or for development run 'npx muster up' in this folder",
  );
}

const IN_MEMORY = 'in memory: state is not shared with other processes, and is lost on exit.';
let hasReported = false;

/** Once per process. In production it is an error in the log's format, so that alerts on the log level see it. */
export function reportFallback(level: LogLevel, component: string, sink: LogSink | undefined): void {
  if (hasReported || level === 'silent') return;
  hasReported = true;
  if (fromEnvironment('NODE_ENV') === 'production') {
    createHandlerLog(level, { component }, sink).error(
      `NODE_ENV is production, but AMQP_URL and REDIS_URL are not set, so Muster runs ${IN_MEMORY} ` +
        'Next: set both URLs, and set MUSTER_REQUIRE_SERVERS=true to refuse to start without them. ' +
        'If memory is intended, use connect({ memory: true }).',
    );
    return;
  }
  const text =
    `muster: ${IN_MEMORY} Next: run 'npx muster up' in this folder, ` +
    'or set AMQP_URL and REDIS_URL; use connect({ memory: true }) to silence this warning.\n';
  try {
    writeSync(2, text);
  } catch {
    // stderr is closed. Continue without the warning.
  }
}
