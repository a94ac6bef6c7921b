// Writes events as log lines: JSON by pino, without secrets. The text and level of each line are declared with its
// event, in the events.ts of the feature. By default the log goes to stderr, since the CLI prints its results to
// stdout. pino is loaded for the first line, since many processes write none.

import { splitTaskId } from '../../base/names.js';
import type { LineLevel } from '../../base/telemetry/define-event.js';
import type { LogSink } from '../../base/telemetry/log-sink.js';
import { both, type LogDestination, stream } from '../../base/telemetry/log-streams.js';
import { redact } from '../../base/telemetry/redact.js';
import { currentTraceparent, traceIdOf } from '../../base/telemetry/tracing.js';
import type { EventListener } from '../../core/emitter.js';
import { EVENT_NAMES, EVENTS, type EventName, type EventRecord } from '../catalog.js';

export type LogLevel = LineLevel | 'silent';
const WEIGHT: Readonly<Record<LogLevel, number>> = { debug: 20, info: 30, warn: 40, error: 50, silent: 60 };

export interface LogOptions {
  /** The lowest level to write. Default: info. */
  readonly level?: LogLevel;
  /** Default: 2, which is stderr. */
  readonly destination?: LogDestination;
  /** A second destination for all lines. */
  readonly also?: LogSink;
  /** Added to every line, such as the agent's id. */
  readonly fields?: Readonly<Record<string, string>>;
}

/** Any other state of a connection is logged as a warning. */
const GOOD_STATES = new Set(['ready', 'connecting', 'closed']);

function levelOf(record: EventRecord): LineLevel {
  if ((record.event === 'bus.state' || record.event === 'store.state') && !GOOD_STATES.has(record.state)) return 'warn';
  return EVENTS[record.event].level;
}

/** For `Emitter.on`: the events that a log of this level writes. The others need not be built. */
export function logged(level: LogLevel): (event: EventName) => boolean {
  const least = WEIGHT[level];
  const wanted = new Set<EventName>(['bus.state', 'store.state']);
  for (const event of EVENT_NAMES) if (WEIGHT[EVENTS[event].level] >= least) wanted.add(event);
  return (event) => wanted.has(event);
}

/** The fields of an event's log line, without secrets, time and level. */
export function logLine(record: EventRecord): Record<string, unknown> {
  const { event, at: _at, source, ...data } = record;
  const { agent, task, run, error, problem, ...rest } = data as Record<string, unknown>;
  const messageOf = EVENTS[event].message as (record: EventRecord) => string;
  const runId = run ?? (typeof task === 'string' ? splitTaskId(task).run : undefined);
  return redact({
    component: source,
    event,
    ...optional('agent_id', agent),
    ...optional('task_id', task),
    ...optional('run_id', runId),
    ...optional('trace_id', traceIdOf(currentTraceparent())),
    ...rest,
    ...(error === undefined && problem === undefined ? {} : { err: { message: error ?? problem } }),
    msg: messageOf(record),
  }) as Record<string, unknown>;
}

function optional(name: string, value: unknown): Record<string, unknown> {
  return value === undefined ? {} : { [name]: value };
}

/** A listener for `Emitter.on` that writes the log. */
export function createLog(options: LogOptions = {}): EventListener {
  const least = WEIGHT[options.level ?? 'info'];
  if (least === WEIGHT.silent) return function log() {};
  let logger: import('pino').Logger | undefined;
  const fields = redact(options.fields ?? {}) as Record<string, unknown>;
  return function log(record: EventRecord): void {
    const level = levelOf(record);
    if (WEIGHT[level] < least) return;
    logger ??= openLogger(options);
    logger[level]({ time: record.at, ...fields, ...logLine(record) });
  };
}

function openLogger(options: LogOptions): import('pino').Logger {
  const { pino } = require('pino') as typeof import('pino');
  return pino(
    {
      level: options.level ?? 'info',
      base: null,
      serializers: { err: (err) => err },
      // The line has the time of the event, in `time`, instead of the time of writing.
      timestamp: false,
      formatters: { level: (label) => ({ level: label }) },
    },
    both(stream(options.destination ?? 2, pino), options.also),
  );
}
