// Prints the entries of a stream. Text goes to stdout as it arrives, and everything about it to stderr.
import type { Clock } from '../../../base/time/clock.js';
import type { ChunkEntry, StreamEntry } from '../../../core/data/output/contract.js';
import { isMarker } from '../../../core/data/output/markers.js';
import { isUiChunk } from '../../../integrations/ai/web/ui-chunk.js';
import { CallLines } from './call-lines.js';
import { type Output, paintErr, printable, printableJson, write } from './output.js';
import { Untangler } from './untangler.js';

export class StreamPrinter {
  readonly #output: Output;
  /** The segments that something was printed for. */
  readonly #printed = new Set<string>();
  /** Whether an earlier command printed the beginning. */
  readonly #isResumed: boolean;
  readonly #untangler: Untangler;
  readonly #calls: CallLines;
  #task: string;
  #isInLine = false;

  constructor(output: Output, clock: Clock, task: string, isResumed = false) {
    this.#output = output;
    this.#task = task;
    this.#isResumed = isResumed;
    const lines = { isInLine: () => this.#isInLine, endLine: () => this.#endLine(), print: this.#chunk.bind(this) };
    this.#untangler = new Untangler(lines, clock, task);
    this.#calls = new CallLines(clock, (source, line) => {
      this.#begin(source);
      this.note(line);
    });
  }

  get hasPrinted(): boolean {
    return this.#printed.size > 0;
  }

  print(entry: StreamEntry): void {
    if (this.#output.json) this.#output.item(entry, () => '');
    else if (entry.type === 'chunk') this.#untangler.add(entry);
    else if (entry.type === 'end') this.finish();
    else this.#reset(entry.discard);
  }

  /** Prints what is held back, and ends the line. */
  finish(): void {
    this.#untangler.flush();
    this.#calls.flush();
    this.#endLine();
  }

  #reset(segments: readonly string[]): void {
    this.#untangler.discard(segments);
    this.#calls.discard(segments);
    if (segments.filter((segment) => this.#printed.delete(segment)).length > 0 || this.#isResumed)
      this.note('[output above was discarded, because the code that emitted it failed or runs again]');
  }

  #endLine(): void {
    if (this.#isInLine) this.#write('\n');
  }

  #chunk(entry: ChunkEntry): void {
    const { data } = entry;
    if (isMarker(data)) return;
    const ui = isUiChunk(data) ? data : undefined;
    if (ui?.type === 'text-end') this.#endLine();
    const text = ui?.type === 'text-delta' ? ui.delta : data;
    if (ui !== undefined && this.#calls.add(entry, ui)) return;
    // The other chunks of a model call are shown only with --json.
    if (typeof text !== 'string' && /^(text|reasoning)-|-step$|^finish$/.test(ui?.type ?? '')) return;
    this.#calls.flush();
    this.#begin(entry);
    // A line break may be split between two chunks.
    if (typeof text === 'string') this.#write(printable(text.replace(/\r$/, '')));
    else {
      this.#endLine();
      this.#write(`${printableJson(data)}\n`);
    }
  }

  #begin({ task, segment }: Pick<ChunkEntry, 'task' | 'segment'>): void {
    if (task !== this.#task) this.note(`[${task}]`);
    this.#task = task;
    this.#printed.add(segment);
  }

  /** Prints a line about the stream. */
  note(text: string): void {
    this.#endLine();
    this.#output.note(paintErr.dim(printable(text)));
  }

  #write(text: string): void {
    if (text === '') return;
    write(1, text);
    this.#isInLine = !text.endsWith('\n');
  }
}
