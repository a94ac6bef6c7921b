// Sends log lines to Loki with pino-loki: the same lines as on stderr, in batches. Loaded only if MUSTER_LOKI_URL is
// set. There are few labels with few values, since Loki makes a stream for each combination. Ids are in the line, for
// `| json`.

import { loadError } from '../../base/process/packages.js';
import type { LogSink } from '../../base/telemetry/log-sink.js';
import { type Clock, systemClock } from '../../base/time/clock.js';

export interface LokiOptions {
  /** Loki's address. A user and password in it are sent as basic authentication. */
  readonly url: string;
  /** The installation, such as production or staging. */
  readonly env: string;
  /** The kind of process: manager, agent, client. Never an id. */
  readonly component: string;
  /** Seconds between batches. Default 2. */
  readonly everySeconds?: number;
  readonly clock?: Clock;
}

const TIMEOUT_MS = 3000;
/** pino's level numbers, which pino-loki expects. */
const LEVELS: Readonly<Record<string, number>> = { trace: 10, debug: 20, info: 30, warn: 40, error: 50, fatal: 60 };

export function openLoki(options: LokiOptions): LogSink {
  const { pinoLoki } = load();
  const { host, basicAuth } = addressOf(options.url);
  const clock = options.clock ?? systemClock;
  const stream = pinoLoki({
    host,
    ...(basicAuth === undefined ? {} : { basicAuth }),
    labels: { app: 'muster', env: options.env, component: options.component },
    batching: { interval: options.everySeconds ?? 2 },
    timeout: TIMEOUT_MS,
    structuredMetaKey: false,
    logFormat: ({ line }) => line,
  });
  const nextTimestamp = timestampGenerator();
  let closing: Promise<void> | undefined;
  return {
    write(line) {
      // Later lines, such as those about closing connections, are only on stderr.
      if (closing !== undefined) return;
      const { level, time } = JSON.parse(line) as { level: string; time: string | number };
      const at = typeof time === 'number' ? time : Date.parse(time);
      stream.write(
        `${JSON.stringify({ level: LEVELS[level] ?? 30, time: nextTimestamp(at), line: line.trimEnd() })}\n`,
      );
    },
    close() {
      closing ??= new Promise((resolve) => {
        const cancel = clock.after(TIMEOUT_MS, resolve);
        stream.once('close', () => {
          cancel();
          resolve();
        });
        stream.end();
      });
      return closing;
    },
  };
}

function load(): typeof import('pino-loki') {
  try {
    return require('pino-loki') as typeof import('pino-loki');
  } catch (error) {
    throw loadError(error);
  }
}

/**
 * Generates nanosecond timestamps as strings. Loki drops a line that repeats another with the same timestamp, so lines
 * within a millisecond are spaced one nanosecond apart.
 */
function timestampGenerator(): (ms: number) => string {
  let last = 0;
  let lines = 0;
  return (ms) => {
    lines = ms === last ? Math.min(lines + 1, 999_999) : 0;
    last = ms;
    return `${ms}${String(lines).padStart(6, '0')}`;
  };
}

function addressOf(url: string): {
  readonly host: string;
  readonly basicAuth?: { username: string; password: string };
} {
  const at = new URL(url);
  const [username, password] = [decodeURIComponent(at.username), decodeURIComponent(at.password)];
  at.username = '';
  at.password = '';
  // Keeps the path of a gateway in front of Loki: pino-loki resolves its endpoint relative to the address.
  const host = at.href.endsWith('/') ? at.href : `${at.href}/`;
  return username === '' ? { host } : { host, basicAuth: { username, password } };
}
