// The error of a failed command says little more than its exit code. The reason is at the end of its output, which the
// errors of node:child_process carry. The Python client has the same rules in _command_output.py.
import { stripVTControlCharacters } from 'node:util';
import { redactText } from '../telemetry/redact-text.js';

/** Begins the output in the message of an error. */
export const OUTPUT_HEADING = /\n(?:stdout|stderr):\n/;
const MAX_READ = 65_536;

export type Streams = Readonly<Record<'stdout' | 'stderr', unknown>>;

const textOf = (stream: unknown): string =>
  typeof stream === 'string' ? stream : ArrayBuffer.isView(stream) ? Buffer.from(stream as Uint8Array).toString() : '';

/** Node's message for a command that a signal has ended does not name the signal. */
export const withSignal = (message: string, signal: unknown): string =>
  typeof signal === 'string' && signal.startsWith('SIG') && !message.startsWith('Killed by ')
    ? `Killed by ${signal}: ${message}`
    : message;

/** `message` and the end of each stream, within `max` characters. undefined if the command has printed nothing. */
export function withOutput(message: string, streams: Streams, max: number): string | undefined {
  const printed = Object.entries(streams)
    .map(([name, stream]) => [name, textOf(stream).trimEnd()] as const)
    .filter(([, text]) => text !== '');
  if (printed.length === 0) return undefined;
  // Node appends the whole of stderr to its message.
  const head = redactText(message.split('\n', 1)[0]!).slice(0, max / 4);
  const share = Math.floor((max - head.length) / printed.length) - '\nstdout:\n'.length;
  return head + printed.map(([name, text]) => `\n${name}:\n${lastLines(text, share)}`).join('');
}

/** Redacts first, and keeps the start of each line, since a secret is recognized by what precedes it. */
function lastLines(text: string, max: number): string {
  const start = text.length > MAX_READ ? text.lastIndexOf('\n', text.length - MAX_READ) + 1 : 0;
  const lines = redactText(stripVTControlCharacters(text.slice(start, start + 2 * MAX_READ))).split(/\r?\n|\r/);
  let kept = lines.pop()!.slice(0, max);
  while (lines.length > 0 && kept.length + lines.at(-1)!.length < max) kept = `${lines.pop()}\n${kept}`;
  return kept;
}
