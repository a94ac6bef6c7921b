// Stores what ai.stream() shows, and tells a replay which of its chunks an earlier attempt has shown.
//
// A replay may split deltas differently, and omits what finished tools wrote, so chunks cannot be counted. The stream is
// divided into units instead: a block of text, the input of a tool call, or any other single chunk. Units are stored in
// segments, each of which ends with a memo of its units and of the steps on which they depend.
//
// Invariant: a segment counts only while the history has those steps, and a unit of such a segment is not shown again.

import { type Output, outputOf, type Steps, stepOfScope } from '../../core/adapter/index.js';
import type { StepRun } from '../../core/data/output/segments.js';
import type { Chunks } from './chunks.js';
import type { Part } from './protocol.js';

export interface Unit {
  /** The same in every replay. Units with one key are told apart by their digests, or else by their order. */
  readonly key: string;
  readonly digest?: number | undefined;
}

interface Memo {
  readonly units: readonly (readonly [key: string, digest?: number])[];
  /** The length of the history when the segment ended, and how many steps had ended by then. */
  readonly length: number;
  readonly ended: number;
  /** The model calls that had contributed, and were not recorded yet. */
  readonly needs: readonly string[];
  /** The scopes of the steps whose code was running, and may have written the units. They count if one has ended. */
  readonly writers: readonly string[];
}

interface Earlier extends Unit {
  readonly scope: string;
  readonly memo: Memo;
}

export interface Segment {
  readonly run: StepRun;
  readonly writers: readonly string[];
  readonly units: Unit[];
  /** How many of its blocks have not ended. */
  open: number;
}

export class Shown {
  readonly #steps: Steps;
  readonly #output: Output;
  readonly #chunks: Chunks;
  readonly #prefix: string;
  /** The length of the history before this attempt showed anything. */
  readonly #startLength: number;
  /** The segments of earlier attempts, by scope. */
  readonly #stored: Map<string, Memo>;
  /** By key: their units that this attempt has not repeated. */
  readonly #earlier = new Map<string, Earlier[]>();
  /** Those of which it has repeated a unit. They must stay, since the unit was skipped. */
  readonly #repeated = new Set<string>();
  readonly #open = new Map<unknown, Segment>();
  /** By model call that has contributed to the stream: the segments that have ended while it was not recorded. */
  readonly #dependents = new Map<string, StepRun[]>();
  #count = 0;

  /** `name`: identifies the call of ai.stream() in its task. Call it after Steps.recorded(). */
  constructor(steps: Steps, chunks: Chunks, name: string) {
    this.#steps = steps;
    this.#output = outputOf(steps.context);
    this.#chunks = chunks;
    this.#prefix = `show ${name}/`;
    this.#startLength = steps.progress().length;
    this.#stored = this.#output.memos(this.#prefix) as Map<string, Memo>;
    for (const [scope, memo] of this.#stored)
      for (const [key, digest] of memo.units) this.#earlier.getOrInsert(key, []).push({ key, digest, scope, memo });
    this.discardOutdated();
  }

  /** Discards the segments of earlier attempts whose steps were never recorded, or have been dropped. */
  discardOutdated(): void {
    const { steps } = this.#steps.progress();
    for (const [scope, { length, ended, needs, writers }] of this.#stored) {
      const counts =
        writers.length > 0
          ? writers.map(stepOfScope).some((step) => step === undefined || steps.has(step))
          : needs.every((step) => steps.has(step)) && this.#endedUpTo(length) === ended;
      if (counts || this.#repeated.has(scope)) continue;
      this.#stored.delete(scope);
      this.#output.discard({ scope });
    }
  }

  /** Whether an earlier attempt has shown a unit with this key, which this attempt has yet to repeat. */
  has(key: string): boolean {
    const found = this.#earlier.get(key)?.find(({ scope }) => this.#stored.has(scope));
    if (found !== undefined) this.#repeated.add(found.scope);
    return found !== undefined;
  }

  /** Whether this unit repeats one of an earlier attempt. `writers`: the running steps that may have written it. */
  repeats({ key, digest }: Unit, writers: readonly string[]): boolean {
    const all = this.#earlier.get(key) ?? [];
    const isData = key.startsWith('data-');
    const reached = this.#steps.reached();
    const isDue = ({ memo }: Earlier): boolean => reached <= this.#lastCause(memo);
    const isSame = (unit: Earlier): boolean => {
      if (unit.digest !== digest) return false;
      const before = unit.memo.writers;
      if (writers.length > 0 && before.length > 0) return writers.some((step) => before.includes(step));
      // A slow transform may delay data beyond later steps of the history.
      return isDue(unit) || (isData && reached <= this.#startLength);
    };
    // Code outside steps repeats what it did, although a time or a random id may differ.
    const isInPlace = (unit: Earlier): boolean =>
      writers.length + unit.memo.writers.length === 0 && (!isData || isDue(unit));
    for (const matches of [isSame, isInPlace]) {
      const index = all.findIndex((unit) => this.#stored.has(unit.scope) && matches(unit));
      if (index < 0) continue;
      this.#repeated.add(all.splice(index, 1)[0]!.scope);
      return true;
    }
    return false;
  }

  /** The segment for the chunks of a new unit. */
  add(unit: Unit, writers: readonly string[], isBlock = false): Segment {
    // A block that one step is writing must not keep the data of another from being stored.
    const lane = isBlock && writers.length > 0 ? unit : writers.join('\n');
    const segment = this.#open.getOrInsertComputed(lane, () => ({
      run: { scope: `${this.#prefix}${this.#steps.context.token}.${++this.#count}` },
      writers,
      units: [],
      open: 0,
    }));
    segment.units.push(unit);
    if (isBlock) segment.open += 1;
    return segment;
  }

  emit({ run }: Segment, chunk: Part): Promise<void> {
    return this.#output.within(run, () => this.#chunks.emit(chunk));
  }

  /** A model call contributes before it is recorded. */
  dependOn(step: string): void {
    this.close((writers) => writers.length === 0);
    this.#dependents.set(step, []);
  }

  /** Discards what may have come from this model call. */
  retract(step: string): void {
    const runs = [...(this.#dependents.get(step) ?? []), this.#open.get('')?.run ?? []].flat();
    this.#open.delete('');
    for (const run of runs) this.#output.discard(run);
  }

  /** Whether a model call that has contributed is not recorded. */
  get isProvisional(): boolean {
    return this.#unrecorded().length > 0;
  }

  /** Ends the selected segments, except those with an open block. Later attempts keep only segments that have ended. */
  close(selects: (writers: readonly string[]) => boolean): void {
    for (const [lane, { run, writers, units, open }] of this.#open) {
      if (open > 0 || !selects(writers)) continue;
      this.#open.delete(lane);
      const { length } = this.#steps.progress();
      const needs = writers.length > 0 ? [] : this.#unrecorded();
      for (const step of needs) this.#dependents.get(step)!.push(run);
      const memo: Memo = {
        units: units.map(({ key, digest }) => (digest === undefined ? [key] : [key, digest])),
        length,
        ended: this.#endedUpTo(length),
        needs,
        writers,
      };
      this.#output.keep(run, memo);
    }
  }

  #unrecorded(): string[] {
    return [...this.#dependents.keys()].filter((step) => !this.#steps.progress().steps.has(step));
  }

  #endedUpTo(length: number): number {
    let count = 0;
    for (const { number } of this.#steps.progress().steps.values()) if (number <= length) count += 1;
    return count;
  }

  /** The position in the history of the last step that may have caused the units of a segment. */
  #lastCause({ length, needs }: Memo): number {
    return Math.max(length, ...needs.map((step) => this.#steps.progress().steps.get(step)?.number ?? 0));
  }
}
