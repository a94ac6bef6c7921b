// Holds the lines of a large tree outside the JavaScript heap, and decodes one value at a time.
import type { Line, TaskLine, Texts } from './record.js';

/** The lines in the first this many bytes of a record stay plain objects, which are faster. */
export const ON_HEAP_BYTES = 4 * 1024 * 1024;

class OffHeapTexts implements Texts {
  readonly #bytes: Buffer;
  readonly #ends: readonly number[];

  constructor(texts: readonly string[]) {
    let end = 0;
    this.#ends = texts.map((text) => {
      end += Buffer.byteLength(text);
      return end;
    });
    this.#bytes = Buffer.allocUnsafe(end);
    for (const [i, text] of texts.entries()) this.#bytes.write(text, this.#ends[i - 1] ?? 0);
  }

  get length(): number {
    return this.#ends.length;
  }

  at(index: number): string | undefined {
    const i = index < 0 ? this.length + index : index;
    const end = this.#ends[i];
    return end === undefined ? undefined : this.#bytes.toString('utf8', this.#ends[i - 1] ?? 0, end);
  }

  *[Symbol.iterator](): Generator<string> {
    for (let i = 0; i < this.length; i++) yield this.at(i)!;
  }

  toJSON(): string[] {
    return [...this];
  }
}

const STORED = ['fields', 'body', 'outcome', 'open', 'after', 'fallen', 'history', 'once', 'handoffs'] as const;

/** The properties in STORED are getters of the prototype, which a spread omits: copy a task with onHeap(). */
class OffHeapTask implements TaskLine {
  readonly kind = 'task';
  readonly id: string;
  covered: TaskLine['covered'];
  declare readonly fields: TaskLine['fields'];
  readonly #values: Texts;

  static {
    for (const [i, name] of STORED.entries())
      Object.defineProperty(OffHeapTask.prototype, name, {
        get(this: OffHeapTask): unknown {
          const json = this.#values.at(i)!;
          return json === '' ? undefined : JSON.parse(json);
        },
      });
  }

  constructor(line: TaskLine) {
    this.id = line.id;
    this.covered = line.covered;
    this.#values = new OffHeapTexts(STORED.map((name) => JSON.stringify(line[name]) ?? ''));
  }

  toJSON(): TaskLine {
    return onHeap(this);
  }
}

export function onHeap(task: TaskLine): TaskLine {
  return { ...task, ...Object.fromEntries(STORED.map((name) => [name, task[name]])) };
}

/** An equal line. `bytes`: the size of its record up to and including it. */
export function held<Kind extends Line>(line: Kind, bytes: number): Kind;
export function held(line: Line, bytes: number): Line {
  if (bytes <= ON_HEAP_BYTES) return line;
  if (line.kind === 'task') return new OffHeapTask(line);
  return line.kind === 'output' ? { ...line, records: new OffHeapTexts([...line.records]) } : line;
}
