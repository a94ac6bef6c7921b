// Stored stacks are truncated, and are read to find the fault in a handler. The frames of Node and of Muster therefore
// follow those of the application.
import { join, sep } from 'node:path';
import type { ErrorRecord } from './record.js';

/** An ES module bundle has no __dirname. */
const MUSTER = typeof __dirname === 'string' ? join(__dirname, '..', '..') + sep : undefined;

const isFrame = (line: string): boolean => /^\s+at /.test(line);
const isInternal = (frame: string): boolean =>
  (MUSTER !== undefined && frame.includes(MUSTER)) || /[( ]node:/.test(frame);

export function withOwnFramesFirst(error: ErrorRecord): ErrorRecord {
  const lines = error.stack?.split('\n');
  if (lines === undefined) return error;
  const frames = lines.splice(lines.findLastIndex((line) => !isFrame(line)) + 1);
  const stack = [...lines, ...frames.filter((frame) => !isInternal(frame)), ...frames.filter(isInternal)].join('\n');
  return { ...error, stack, ...(error.cause && { cause: withOwnFramesFirst(error.cause) }) };
}
