// Parses argument and option values: durations, times, names, numbers, and JSON from the command line, a file or stdin.
// Throws INVALID_INPUT with the option's name.

import { createReadStream } from 'node:fs';
import { addAbortSignal } from 'node:stream';
import type { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { MAX_FILE_BYTES, readFileText } from '../../../base/files/read-file.js';
import { measureJson, parseJson } from '../../../base/json/parse.js';
import { limitKey, name, taskId } from '../../../base/names.js';
import { type PriorityInput, priorityInput } from '../../../base/priority.js';
import { costOfParsing, maxCost, requireMemory } from '../../../base/process/memory-budget.js';
import { DURATION_HINT, durationMs } from '../../../base/time/duration.js';
import { timestamp } from '../../../base/time/timestamp.js';
import { explain, problemsOf } from '../../../base/validation/problems.js';
import { validate } from '../../../base/validation/validate.js';

/** Converts '500ms', '60s', '10m', '1.5h' or '2d' to ms. The unit is required, because a bare number is ambiguous. */
export function readDuration(text: string, option: string): number {
  const ms = durationMs(text);
  if (ms === undefined) throw InvalidInput(option, `${quote(text)} is not a duration; ${DURATION_HINT}`);
  return ms;
}

/** Reads a future time: ISO 8601 with an offset, or a duration in ms, which the store adds to its own clock. */
export function readFutureTime(text: string, option: string): Date | number {
  return isTimestamp(text) ? new Date(readAs(timestamp, text, option)) : readDuration(text, option);
}

const isTimestamp = (text: string): boolean => /^\s*\d{4}-/.test(text);

/** Reads a past time: ISO 8601 with an offset, or how long ago. */
export function readPastTime(text: string, option: string, now: number): Date {
  if (isTimestamp(text)) return new Date(readAs(timestamp, text, option));
  if (/^\d/.test(text)) return new Date(now - readDuration(text, option));
  throw InvalidInput(
    option,
    `${quote(text)} is neither a duration, such as 2h, nor a time, such as 2026-01-31T12:00:00Z`,
  );
}

export function readPriority(text: string): PriorityInput {
  return readAs(priorityInput, text, '--priority');
}

export function readName(text: string, what: string): string {
  return readAs(name, text, what);
}

export function readTaskId(text: string): string {
  return readAs(taskId, text, 'The id');
}

export function readCount(text: string, option: string, max: number): number {
  const count = /^\d+$/.test(text) ? Number(text) : 0;
  if (count >= 1 && count <= max) return count;
  throw InvalidInput(option, `${quote(text)} is not a number from 1 to ${max}`);
}

export function readPort(text: string, option: string): number {
  if (/^\d{1,5}$/.test(text) && Number(text) <= 65_535) return Number(text);
  throw InvalidInput(option, `${quote(text)} is not a port; use a number from 0 to 65535`);
}

/** These pass any other string through, for a schema to judge. */
export const asInteger = (text: string): number | string => (/^\d+$/.test(text) ? Number(text) : text);
export const asNumber = (text: string): number | string => (/^\d+(\.\d+)?$/.test(text) ? Number(text) : text);

/** Reads JSON: a literal, '@file' for a file, or '-' for stdin. */
export function readInput(given: string | undefined): unknown {
  if (given === undefined) return {};
  if (given === '-') return parseJson(readText(0, 'stdin'), 'The input (stdin)');
  if (given.startsWith('@'))
    return parseJson(readText(given.slice(1), given.slice(1)), `The input (${given.slice(1)})`);
  return parseJson(given, 'The input');
}

/** For commands that take their input either as an argument or with --input. */
export function readInputOnce(argument: string | undefined, option: string | undefined, name = '--input'): unknown {
  if (argument !== undefined && option !== undefined)
    throw InvalidInput('The input', `it is given twice: as an argument, and with ${name}`);
  return readInput(argument ?? option);
}

/** Less than for a request's body, because a command reads only one input. */
const COST_OF_FILE_BYTE = 8;

export function readText(file: string | 0, what: string): string {
  const read = readFileText(file, Math.min(MAX_FILE_BYTES, maxCost() / COST_OF_FILE_BYTE));
  if ('problem' in read) throw InvalidInput(what, read.problem);
  if (/^\s*[[{]/.test(read.text))
    requireMemory(what, read.text.length * COST_OF_FILE_BYTE + costOfParsing(measureJson(read.text)));
  return read.text;
}

/** Streams a file of any size in chunks; '-' is stdin. */
export async function* chunksOf(file: string, signal?: AbortSignal): AsyncGenerator<Buffer | string> {
  const source = file === '-' ? process.stdin : createReadStream(file);
  if (signal !== undefined) addAbortSignal(signal, source);
  try {
    yield* source;
  } catch (error) {
    throw InvalidInput(file, `it cannot be read (${error instanceof Error ? error.message : String(error)})`);
  }
}

export function readAs<T>(schema: z.ZodType<T>, text: string, what: string): T {
  const parsed = schema.safeParse(text, { error: explain });
  if (parsed.success) return parsed.data;
  throw InvalidInput(what, problemsOf(parsed.error.issues).join('; '));
}

/** Quotes up to 40 characters of a string for an error message. */
export function quote(text: string): string {
  return JSON.stringify(text.length > 40 ? `${text.slice(0, 40)}...` : text);
}

export const readTenant = (given: string | undefined): string | undefined =>
  validate(limitKey.optional(), given, '--tenant');
