// Reorders the chunks of parallel steps and tasks, so that a terminal shows whole lines instead of alternating tokens.
// Chunks are held while another passage is in the middle of a line and still emits.
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { ChunkEntry } from '../../../core/data/output/contract.js';
import { Passages } from '../../../integrations/ai/web/passages.js';

/** A passage that has emitted nothing for this long gives way. */
const QUIET_MS = 500;

interface Passage {
  readonly held: ChunkEntry[];
  /** The numbers of its first held chunk and of its latest chunk. */
  first: number;
  last: number;
  lastAt: number;
}

export interface Lines {
  isInLine(): boolean;
  endLine(): void;
  print(chunk: ChunkEntry): void;
}

export class Untangler {
  readonly #lines: Lines;
  readonly #clock: Clock;
  readonly #passages: Passages;
  /** By segment. */
  readonly #open = new Map<string, Passage>();
  readonly #waiting = new Set<Passage>();
  #printing: Passage | undefined;
  #count = 0;
  #cancel: Cancel | undefined;

  constructor(lines: Lines, clock: Clock, task: string) {
    this.#lines = lines;
    this.#clock = clock;
    this.#passages = new Passages(task);
  }

  add(chunk: ChunkEntry): void {
    for (const ended of this.#passages.next(chunk)) this.#open.delete(ended);
    const passage = this.#open.getOrInsert(chunk.segment, { held: [], first: 0, last: 0, lastAt: 0 });
    passage.last = ++this.#count;
    passage.lastAt = Date.parse(chunk.at);
    if (passage.held.push(chunk) === 1) passage.first = passage.last;
    if (passage === this.#printing) this.#print(passage);
    else this.#waiting.add(passage);
    this.#release(passage.lastAt);
  }

  discard(segments: readonly string[]): void {
    for (const passage of this.#waiting) if (segments.includes(passage.held[0]!.segment)) this.#waiting.delete(passage);
    for (const segment of segments) this.#open.delete(segment);
  }

  /** Prints all held chunks. */
  flush(): void {
    this.#release(Infinity);
  }

  /** `now`: by the times of the chunks, so that a stored stream is printed like a live one. */
  #release(now: number): void {
    this.#cancel?.();
    for (const passage of this.#waiting) {
      const before = this.#printing;
      if (before !== undefined && this.#lines.isInLine() && now - before.lastAt < QUIET_MS) {
        this.#cancel = this.#clock.after(QUIET_MS, () => this.flush());
        return;
      }
      // A passage that follows another continues its line.
      if (before !== undefined && passage.first < before.last) this.#lines.endLine();
      this.#waiting.delete(passage);
      this.#print(passage);
    }
  }

  #print(passage: Passage): void {
    this.#printing = passage;
    for (const chunk of passage.held.splice(0)) this.#lines.print(chunk);
  }
}
