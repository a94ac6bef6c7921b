// Prints command output. Results go to stdout, as text or with --json as one document (one per line for streams).
// Notes, progress and errors go to stderr. Colours are used only on terminals.

import { writeSync } from 'node:fs';
import { styleText } from 'node:util';
import { unicodeEscape } from '../../../base/json/text.js';
import { isShuttingDown } from '../../../base/process/signals.js';
import { redactPayload } from '../../../base/telemetry/redact.js';
import { logsOnlyJson, statusLine } from '../../../base/telemetry/status-line.js';
import { digits } from '../../../base/wording.js';

/** Of the process, because main() prints the error of a command with an Output of its own. */
let isLog = false;

export class Output {
  readonly json: boolean;

  constructor(json: boolean) {
    this.json = json;
  }

  /** For the main command of a container. With MUSTER_LOG_FORMAT=json, its text becomes JSON lines from now on. */
  belongsToLog(): void {
    isLog = !this.json && logsOnlyJson();
  }

  /** The `url` of a server that listens on `host`. A log is read on other machines, so it names no loopback address. */
  address(url: string, host: string): string {
    if (!isLog || (host !== '0.0.0.0' && host !== '::')) return url;
    return url.replace(new URL(url).hostname, host === '::' ? '[::]' : host);
  }

  /** Ends the line in which a long-running command reports its start. */
  get stopHint(): string {
    return isLog ? '' : '; press Ctrl-C to stop';
  }

  /** The result of the command: `document` with --json, otherwise `text`. */
  result(document: unknown, text: () => string | readonly string[]): void {
    if (this.json) write(1, `${printableJson(document, 2)}\n`);
    else writeText(1, printable([text()].flat().join('\n'), paint));
  }

  /**
   * Prints a result that contains stored user data, with secrets redacted. `text` receives the redacted copy, because a
   * secret may be unrecognizable after formatting or truncation.
   */
  redactedResult<T>(document: T, text: (shown: T) => string | readonly string[]): void {
    const shown = redactPayload(document) as T;
    this.result(shown, () => text(shown));
  }

  /** Prints a JSON array like redactedResult(), but holds only one of its items. */
  async redactedList(items: AsyncIterable<unknown>): Promise<void> {
    let before = '[';
    for await (const item of items) {
      write(1, `${before}\n  ${printableJson(redactPayload(item), 2).replaceAll('\n', '\n  ')}`);
      before = ',';
    }
    write(1, before === '[' ? '[]\n' : '\n]\n');
  }

  /** One item of a stream. */
  item(document: unknown, text: () => string): void {
    writeText(1, this.json ? printableJson(document) : printable(text(), paint));
  }

  note(text: string): void {
    writeText(2, printable(text, paintErr));
  }

  /** Shows a progress line that the next output replaces. Prints nothing if stderr is not a terminal. */
  progress(text: string): void {
    if (this.json || process.stderr.isTTY !== true) return;
    if (!isClearedAtExit) process.once('exit', () => write(2, ''));
    isClearedAtExit = true;
    write(2, printable(text).slice(0, (process.stderr.columns ?? 80) - 1));
    hasProgressLine = true;
  }

  /** With --json the error takes a single line, because the command may be printing a stream. */
  error(text: string, document: unknown): void {
    if (this.json) write(1, `${printableJson({ error: document })}\n`);
    write(2, isLog ? statusLine(text, 'error') : `${paintErr.red('error')}: ${printable(text)}\n`);
  }
}

function writeText(stream: 1 | 2, text: string): void {
  write(stream, isLog ? statusLine(text) : `${text}\n`);
}

let hasProgressLine = false;
let isClearedAtExit = false;

/** A progress bar, such as '[=====>    ] 50 % of 12, dead letters exported'. */
export function progressBar(done: number, of: number, words: string): string {
  const share = of === 0 ? 1 : Math.min(1, done / of);
  const full = Math.floor(share * 24);
  return `[${'='.repeat(full)}${full < 24 ? '>' : ''}${' '.repeat(Math.max(0, 23 - full))}] ${Math.floor(share * 100)} % of ${digits(of)}, ${words}`;
}

/**
 * Writes synchronously, because the process may exit right afterwards. Clears any progress line first. If a pipe's
 * reader has closed it (`| head`), the process exits: successfully, unless the command has set `process.exitCode`.
 * A shutdown continues without its output.
 */
export function write(stream: 1 | 2 | 3, text: string): void {
  const clearsProgress = hasProgressLine && (stream === 2 || process.stdout.isTTY === true);
  if (clearsProgress) hasProgressLine = false;
  const bytes = Buffer.from(clearsProgress ? `\r\u001b[2K${text}` : text);
  for (let at = 0; at < bytes.length;) {
    try {
      at += writeSync(stream, bytes, at);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code !== 'EAGAIN' && isShuttingDown()) return;
      if (code === 'EPIPE') process.exit();
      // The pipe is full: wait 5 ms for its reader.
      if (code === 'EAGAIN') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
      else throw error;
    }
  }
}

/** Terminal control and bidirectional override characters, except tab, newline and escape. */
const CONTROLS = /[\u0000-\u0008\u000b-\u001a\u001c-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]/g;
const STYLES = /\u001b\[[0-9;]*m/g;

/**
 * Makes control characters visible. Names and messages are untrusted, and must not control the terminal or forge output
 * lines. On a stream with colours, the styles that `paint` uses are kept and reset at the end. Otherwise all styles are
 * removed.
 */
export function printable(text: string, { isColorSupported } = { isColorSupported: false }): string {
  const shown = (isColorSupported ? text : text.replace(STYLES, ''))
    .replace(/\r\n/g, '\n')
    .replace(isColorSupported ? /\u001b(?!\[(?:1|2|22|3\d)m)/g : /\u001b/g, '␛')
    .replace(CONTROLS, '�');
  return shown.includes('\u001b') ? `${shown}\u001b[0m` : shown;
}

/** Equivalent JSON that also escapes the control characters that JSON.stringify leaves as they are. */
export function printableJson(value: unknown, indent?: number): string {
  return (JSON.stringify(value, undefined, indent) ?? 'null').replace(CONTROLS, unicodeEscape);
}

function paintFor(stream: NodeJS.WriteStream) {
  const isColorSupported = !process.env.NO_COLOR && stream.isTTY === true;
  const style = (format: Parameters<typeof styleText>[0]) => (text: string) =>
    isColorSupported ? styleText(format, text, { validateStream: false }) : text;
  return {
    isColorSupported,
    bold: style('bold'),
    dim: style('dim'),
    red: style('red'),
    green: style('green'),
    yellow: style('yellow'),
    cyan: style('cyan'),
  };
}

export const paint = paintFor(process.stdout);
export const paintErr = paintFor(process.stderr);

/** Colours a state: green is good, red is bad, yellow needs attention or waits, cyan is in progress. */
export function painted(state: string): string {
  if (/^(completed|active|healthy|ok)$/.test(state)) return paint.green(state);
  if (/^(dead|failed|offline|unhealthy|error)$/.test(state)) return paint.red(state);
  if (/^(blocked|suspended|limited|retrying|busy|paused|waiting|draining|degraded|warning|cancelled)$/.test(state))
    return paint.yellow(state);
  return /^(running|dispatched|queued)$/.test(state) ? paint.cyan(state) : state;
}

/**
 * A table with a header row. Colour codes do not count towards column widths. Only the last column may span several
 * lines, which are indented to match.
 */
export function table(titles: readonly string[], all: readonly (readonly string[])[]): string[] {
  const last = titles.length - 1;
  const rows = all.map((row) => row.map((cell, i) => (i === last ? cell : cell.replace(/\s*\n\s*/g, ' '))));
  const widths = titles.map((title, i) => Math.max(title.length, ...rows.map((row) => visibleLength(row[i] ?? ''))));
  const indent = widths.slice(0, last).reduce((sum, width) => sum + width + 2, 0);
  const line = (cells: readonly string[]): string =>
    cells
      .map((cell, i) =>
        i === last ? below(cell, indent) : cell + ' '.repeat(Math.max(0, widths[i]! - visibleLength(cell))),
      )
      .join('  ')
      .trimEnd();
  return [paint.dim(line(titles)), ...rows.map(line)];
}

/** Indents continuation lines to the given column. */
const below = (text: string, column: number): string => text.replace(/\n/g, `\n${' '.repeat(column)}`);

/** Name and value lines with aligned values, including multi-line ones. Pairs without a value are omitted. */
export function pairs(entries: readonly (readonly [string, string | undefined])[]): string[] {
  const given = entries.filter((entry): entry is readonly [string, string] => entry[1] !== undefined);
  const width = Math.max(0, ...given.map(([name]) => name.length));
  return given.map(([name, value]) => `${paint.dim(name.padEnd(width))}  ${below(value, width + 2)}`);
}

function visibleLength(text: string): number {
  return text.replace(STYLES, '').length;
}

/** The width of the terminal, or 100 if there is none. */
export function columns(): number {
  return process.stdout.columns ?? 100;
}

/** Like table(), with a column 'name' after the first. It is omitted if no row has a path. */
export function namedTable(
  titles: readonly string[],
  rows: readonly (readonly string[])[],
  paths: readonly (string | undefined)[],
): string[] {
  if (paths.every((path) => path === undefined)) return table(titles, rows);
  return table(
    titles.toSpliced(1, 0, 'name'),
    rows.map((row, i) => row.toSpliced(1, 0, paths[i] ?? '')),
  );
}
