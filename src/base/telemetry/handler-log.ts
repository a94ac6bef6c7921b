// The log for handlers: writes JSON lines to stderr, with the ids of task and trace, and passes them on for storage.
// Pino is loaded with the first line. A log call never throws, whatever its arguments are: it would fail the task that
// made it.
import { format } from 'node:util';
import { errorMessage } from '../errors/record.js';
import type { LogSink } from './log-sink.js';
import { both, stream } from './log-streams.js';
import { redact, redactText } from './redact.js';
import { traceIdOf } from './tracing.js';

/** Fields that every line has. */
const OWN = new Set(['time', 'level', 'msg']);
const PLACEHOLDER = /%[sdifjoO]/;

type Severity = 'debug' | 'info' | 'warn' | 'error';

/**
 * Takes the message first, or the fields first as pino does. An error in place of the fields becomes the field `err`.
 */
export interface LogMethod {
  (this: void, message: string, fields?: unknown, ...values: unknown[]): void;
  (this: void, fields: unknown, message?: string, ...values: unknown[]): void;
}

/** A handler's log. Lines of `info` and above are stored with the task; see docs/guides/task-trees.md. */
export type Log = Readonly<Record<Severity, LogMethod>>;

/** The context of a log line, such as the task. `traceparent` becomes the field `trace_id`. */
export interface LogSubject {
  readonly traceparent?: string | undefined;
  readonly [field: string]: unknown;
}

/** A line without secrets. */
export interface HandlerLine {
  readonly level: Severity;
  readonly message: string;
  readonly fields: object;
}

/** A second destination for the lines of one subject, with a level of its own. */
export interface LineKeeper {
  accepts(level: Severity): boolean;
  /** Must not throw. */
  keep(line: HandlerLine): void;
}

export interface HandlerLog extends Log {
  /** A log whose lines also have these fields. */
  about(subject: LogSubject, keeper?: LineKeeper): Log;
}

type Line = Omit<HandlerLine, 'level'>;
type Hide = (text: string) => string;

const WEIGHT: Readonly<Record<string, number>> = { trace: 0, debug: 1, info: 2, warn: 3, error: 4, silent: 5 };

const logOf = (write: (severity: Severity, args: readonly unknown[]) => void): Log => ({
  debug: (...args: unknown[]) => write('debug', args),
  info: (...args: unknown[]) => write('info', args),
  warn: (...args: unknown[]) => write('warn', args),
  error: (...args: unknown[]) => write('error', args),
});

/** A log that ignores the calls made while `isMuted()`. */
export const mutedWhile = (isMuted: () => boolean, log: Log): Log =>
  logOf((severity, args) => isMuted() || Reflect.apply(log[severity], undefined, args));

/**
 * `level`: MUSTER_LOG_LEVEL. `fields`: added to every line. `also`: gets every line of stderr too. `hide`: removes the
 * secrets from a string.
 */
export function createHandlerLog(
  level: string,
  fields: Readonly<Record<string, string>>,
  also?: LogSink,
  hide: Hide = redactText,
): HandlerLog {
  let logger: import('pino').Logger | undefined;

  function print(line: HandlerLine, { traceparent, ...subject }: LogSubject): void {
    logger ??= openLogger(level, also);
    const common = { ...fields, ...subject, trace_id: traceIdOf(traceparent) };
    try {
      logger[line.level]({ ...common, ...withoutOwnNames(line.fields) }, line.message);
    } catch (error) {
      logger[line.level]({ ...common, unreadable_fields: hide(errorMessage(error)) }, line.message);
    }
  }

  const about = (subject: LogSubject, keeper?: LineKeeper): Log =>
    logOf((severity, args) => {
      const isPrinted = WEIGHT[severity]! >= WEIGHT[level]!;
      const isKept = keeper?.accepts(severity) === true;
      if (!isPrinted && !isKept) return;
      const line = { level: severity, ...redactedLine(args, hide) };
      if (isPrinted) print(line, subject);
      if (isKept) keeper.keep(line);
    });
  return { ...about({}), about };
}

function redactedLine(args: readonly unknown[], hide: Hide): Line {
  try {
    const { message, fields } = lineOf(args, hide);
    return { message: hide(message), fields: toFields(redact(fields, hide)) };
  } catch (error) {
    const message = args.find((arg) => typeof arg === 'string') ?? '';
    return { message: hide(message), fields: { unreadable_fields: hide(errorMessage(error)) } };
  }
}

function openLogger(level: string, also: LogSink | undefined): import('pino').Logger {
  const { pino } = require('pino') as typeof import('pino');
  return pino(
    {
      level,
      base: null,
      formatters: { level: (label) => ({ level: label }) },
      // The same format as in the lines for events (log.ts).
      timestamp: pino.stdTimeFunctions.isoTime,
      serializers: { err: (err) => err },
    },
    both(stream(2, pino), also),
  );
}

function lineOf([first, ...rest]: readonly unknown[], hide: Hide): Line {
  if (typeof first === 'string') {
    const [second] = rest;
    const isFields = typeof second === 'object' || !PLACEHOLDER.test(first);
    if (rest.length <= 1 && isFields) return { message: first, fields: toFields(second) };
    return { message: formatted([first, ...rest], hide), fields: {} };
  }
  const message = rest.length > 0 ? formatted(rest, hide) : isError(first) ? errorMessage(first) : '';
  return { message, fields: toFields(first) };
}

/** Objects are redacted before formatting, while their field names are still available. */
const formatted = (parts: readonly unknown[], hide: Hide): string =>
  format(...parts.map((part) => (typeof part === 'object' ? redact(part, hide) : part)));

const isError = (value: unknown): boolean => Error.isError(value) || value instanceof Error;

function toFields(given: unknown): object {
  if (given === undefined || given === null) return {};
  if (isError(given)) return { err: given };
  return typeof given === 'object' && !Array.isArray(given) ? given : { value: given };
}

/** Renames fields that collide with the reserved ones, since a JSON parser would keep only the second value. */
function withoutOwnNames(fields: object): object {
  const entries = Object.entries(fields).map(([name, value]) => [OWN.has(name) ? `${name}_` : name, value]);
  return Object.fromEntries(entries);
}
