// Pure rules of log lines: their levels, and their stored form within its size limit.
import { LOG_LEVELS, type LogLevel, type LogLine } from './contract.js';

/** The maximum size of a stored line as JSON. */
export const MAX_LINE_BYTES = 8192;

/** The limits with which a line is shortened, in turn, until it fits. */
const CUTS = [
  { text: MAX_LINE_BYTES, members: 1000, depth: 20 },
  { text: 3000, members: 100, depth: 8 },
  { text: 1000, members: 30, depth: 5 },
  { text: 200, members: 10, depth: 3 },
] as const;
/** The characters of a message that fit even if JSON escapes each of them. */
const ALWAYS_FITS = 1000;

/** What the store keeps of a line. The store adds the task, attempt and step. */
export interface StoredLine extends Pick<LogLine, 'level' | 'message' | 'fields' | 'agent' | 'truncated'> {
  /** Unix ms. */
  readonly at: number;
}

export const isAtLeast = (level: LogLevel, least: LogLevel | 'silent'): boolean =>
  least !== 'silent' && LOG_LEVELS.indexOf(level) >= LOG_LEVELS.indexOf(least);

/** The line as JSON of at most MAX_LINE_BYTES. `fields` are a result of redact(), and may have cycles. */
export function encodeLine({ message, fields, ...about }: Omit<StoredLine, 'fields'> & { fields: object }): string {
  for (const cut of CUTS) {
    const pruner = new Pruner(cut);
    const line = {
      ...about,
      message: pruner.text(message, Math.max(cut.text, ALWAYS_FITS)),
      ...(Object.keys(fields).length > 0 && { fields: pruner.copy(fields) }),
    };
    const json = JSON.stringify(pruner.hasCut ? { ...line, truncated: true } : line);
    if (pruner.budget > 0 && Buffer.byteLength(json) <= MAX_LINE_BYTES) return json;
  }
  return JSON.stringify({ ...about, message: shorten(message, ALWAYS_FITS), truncated: true });
}

/** Keeps both ends, since the output of a failed command ends with its cause. */
function shorten(text: string, max: number): string {
  if (text.length <= max) return text;
  const [head, tail] = [text.slice(0, max / 2), text.slice(1 - max / 2)];
  return `${head.replace(/[\ud800-\udbff]$/, '')}…${tail.replace(/^[\udc00-\udfff]/, '')}`;
}

/** Copies a value within limits, as a value that JSON can represent. */
class Pruner {
  hasCut = false;
  /** The values that may still be visited. A copy with more cannot fit. */
  budget = MAX_LINE_BYTES / 2;
  readonly #cut: (typeof CUTS)[number];

  constructor(cut: (typeof CUTS)[number]) {
    this.#cut = cut;
  }

  text(text: string, max: number = this.#cut.text): string {
    this.hasCut ||= text.length > max;
    return shorten(text, max);
  }

  copy(value: unknown, around: readonly object[] = []): unknown {
    if (--this.budget <= 0 || typeof value === 'function') return undefined;
    if (typeof value === 'string' || typeof value === 'bigint') return this.text(String(value));
    if (typeof value !== 'object' || value === null) return value;
    if (around.includes(value)) return '[Circular]';
    const { members, depth } = this.#cut;
    const names = Object.keys(value);
    this.hasCut ||= around.length === depth || names.length > members;
    if (around.length === depth) return '…';
    const path = [...around, value];
    const kept = names.slice(0, members).map((name) => [this.text(name), this.copy(Reflect.get(value, name), path)]);
    return Array.isArray(value) ? kept.map(([, inner]) => inner) : Object.fromEntries(kept);
  }
}
