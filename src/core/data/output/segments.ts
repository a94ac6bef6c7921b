// Decides to which segment each chunk of an attempt belongs, and which segments of earlier runs are discarded.
//
// The code of a step either counts as a whole or not at all, so each run of it is one segment. Code outside steps runs
// again in every attempt. Its chunks are compared with the stored ones, and only a difference is written. That code
// starts a new segment after each chunk of a step, so that a difference leaves the earlier order intact.
import { crc32 } from 'node:zlib';
import { sizeOf } from './rules.js';
import type { Change, Segment, SegmentNote } from './store.js';

/** One run of the code of a step. */
export interface StepRun {
  /** Resolves if its code awaits something that will not end in this attempt. */
  readonly abandoned?: Promise<void>;
  /** Identifies the step within its task, in every attempt. */
  readonly scope: string;
  /** The name that readers see. */
  readonly step?: string | undefined;
  /** Set once its code has returned or thrown. */
  hasEnded?: boolean;
  /** Set once its code has returned. The step may still fail, in verify() or if its chunks cannot be stored. */
  returned?: { readonly value: unknown };
  /** Called when its code has returned. Rejects if the result must not be recorded. */
  verify?: (() => Promise<void>) | undefined;
  /** Set if it has returned, and has chunks that count. */
  hasChunks?: boolean;
  /** Called when its code has thrown and its chunks are discarded. */
  onDiscarded?: () => void;
}

interface Live {
  readonly segment: string;
  bytes: number;
  note: SegmentNote;
}

/** Segment ids sort in the order in which the segments began. */
export const segmentId = (token: number, number: number): string => `${token.toString(36)}.${number.toString(36)}`;

const orderOf = ({ segment }: Segment): number[] => segment.split('.').map((part) => Number.parseInt(part, 36));

export function byOrder(a: Segment, b: Segment): number {
  const [[tokenA = 0, numberA = 0], [tokenB = 0, numberB = 0]] = [orderOf(a), orderOf(b)];
  return tokenA - tokenB || numberA - numberB;
}

export class Segments {
  /** The size of the segments that are not discarded. */
  bytes = 0;
  readonly #token: number;
  readonly #capability: string;
  readonly #push: (change: Change) => void;
  /** The segments that are not discarded, in order. */
  readonly #live = new Set<Live>();
  readonly #byScope = new Map<string, Live>();
  readonly #byRun = new WeakMap<StepRun, Live>();
  /** The stored segments of code outside steps that this attempt has not repeated yet. */
  #expected: Live[] = [];
  /** The chunks that may be the beginning of the first expected segment. */
  #held: string[] = [];
  #outside: Live | undefined;
  #count = 0;
  #isWorkflow = false;

  constructor(token: number, capability: string, push: (change: Change) => void) {
    this.#token = token;
    this.#capability = capability;
    this.#push = push;
  }

  /** Takes over the segments of earlier attempts. The code of a workflow is known to repeat what it did before. */
  resume(stored: readonly Segment[], isWorkflow: boolean): void {
    this.#isWorkflow = isWorkflow;
    const all = [...stored].sort(byOrder).map(({ segment, bytes, note = {} }): Live => ({ segment, bytes, note }));
    for (const each of all) {
      this.#live.add(each);
      this.bytes += each.bytes;
      if (each.note.scope !== undefined) this.#byScope.set(each.note.scope, each);
    }
    // With nothing to keep, readers are told now rather than at the first difference.
    const compares = isWorkflow || all.some(({ note }) => note.done);
    const isExpected = ({ note }: Live): boolean => compares && note.capability === this.#capability;
    this.#expected = all.filter(isExpected);
    this.#discard(all.filter((each) => !each.note.done && !isExpected(each)));
  }

  /** Discards the segments of the steps that no longer count. */
  retain(counts: (scope: string) => boolean): void {
    this.#discard([...this.#byScope].flatMap(([scope, each]) => (counts(scope) ? [] : [each])));
  }

  /** A step runs again, or has failed. */
  discardStep({ scope }: StepRun): void {
    const earlier = this.#byScope.get(scope);
    if (earlier !== undefined) this.#discard([earlier]);
  }

  /** Discards what a run has emitted so far. Its next chunk begins another segment. */
  restartStep(run: StepRun): void {
    this.discardStep(run);
    this.#byRun.delete(run);
  }

  /** The code of a step has returned. */
  finishStep(run: StepRun, memo?: unknown): void {
    const own = this.#byRun.get(run);
    if (own === undefined || !this.#live.has(own)) return;
    run.hasChunks = true;
    if (memo !== undefined) own.note = { ...own.note, memo };
    this.#markDone(own);
  }

  /** The memos of the finished runs whose scopes have this prefix, in order, by scope. */
  memos(prefix: string): Map<string, unknown> {
    const found = [...this.#byScope].filter(([scope, { note }]) => scope.startsWith(prefix) && note.memo !== undefined);
    return new Map(found.map(([scope, { note }]) => [scope, note.memo]));
  }

  isDone(scope: string): boolean {
    return this.#byScope.get(scope)?.note.done === true;
  }

  /** Whether the chunks of a finished run are stored, rather than the empty segment of expect(). */
  has(scope: string): boolean {
    return this.isDone(scope) && this.#byScope.get(scope)!.bytes > 0;
  }

  /** Makes a run count as one with chunks, although they are in other segments, so that expect() finds their loss. */
  claim(run: StepRun): void {
    if (this.#byRun.has(run) || this.#byScope.has(run.scope)) return;
    const empty = this.#begin({ scope: run.scope });
    this.#byRun.set(run, empty);
    this.#byScope.set(run.scope, empty);
  }

  /** These steps have finished with chunks. If the store has lost any, it is told, once. */
  expect(scopes: readonly string[]): void {
    for (const scope of scopes) {
      if (this.isDone(scope)) continue;
      this.discardStep({ scope });
      const empty = this.#begin({ scope, done: true });
      this.#byScope.set(scope, empty);
      this.#push({ items: [], segment: empty.segment, note: empty.note, isAfterGap: true });
    }
  }

  /**
   * The code of a workflow has reached a step. If it has emitted as many chunks as are stored directly before those of
   * that step, the stored ones stay even if they differ, as a time would. Their replacements would be out of order.
   */
  reach(scope: string): void {
    if (!this.#isHeldInFull) return;
    const live = [...this.#live];
    const next = live[live.indexOf(this.#expected[0]!) + 1];
    if (next?.note.scope !== scope || !next.note.done) return;
    this.#expected.shift();
    this.#held = [];
  }

  /** Whether the held chunks are as many as those of the first expected segment, but differ from them. */
  get #isHeldInFull(): boolean {
    return this.#held.length > 0 && this.#held.length === this.#expected[0]!.note.count;
  }

  /** The size of the stored chunks that the code has yet to repeat. They do not count towards the limit twice. */
  get expectedBytes(): number {
    return this.#expected.reduce((sum, { bytes }) => sum + bytes, 0) - sizeOf(this.#held);
  }

  add(json: string, run: StepRun | undefined): void {
    if (this.#isHeldInFull) this.#diverge(0);
    if (run !== undefined) this.#addToStep(json, run);
    else if (this.#expected.length === 0) this.#addOutside(json);
    else this.#compare(json);
  }

  /** The code has returned or is suspended, so what it has not repeated by now no longer counts. */
  end(isSuspended: boolean): void {
    this.#diverge(0);
    if (!isSuspended) this.#discard([...this.#byScope.values()].filter(({ note }) => !note.done));
    else for (const each of this.#live) if (each.note.scope === undefined && !each.note.done) this.#markDone(each);
  }

  #addToStep(json: string, run: StepRun): void {
    let own = this.#byRun.get(run);
    if (own === undefined) {
      this.#makeWay();
      own = this.#begin({ scope: run.scope });
      this.#byRun.set(run, own);
      this.#byScope.set(run.scope, own);
    }
    // Another run of the same step has replaced this one.
    if (!this.#live.has(own)) return;
    this.#outside = undefined;
    this.#append(own, json, run.step);
  }

  /**
   * A step emits before the code has repeated all its chunks, so those may belong after the step's. They are discarded
   * and written again, except those that must stay ahead of the chunks of a finished step.
   */
  #makeWay(): void {
    if (this.#expected.length === 0) return;
    const trailing = this.#trailing();
    const from = this.#expected.findIndex((each) => trailing.has(each));
    if (from !== -1) this.#diverge(from);
  }

  /** The segments after the last one of a finished step. */
  #trailing(): Set<Live> {
    const live = [...this.#live];
    return new Set(live.slice(live.findLastIndex(({ note }) => note.scope !== undefined && note.done) + 1));
  }

  #addOutside(json: string): void {
    this.#outside ??= this.#begin({});
    const { count = 0, crc = 0 } = this.#outside.note;
    this.#outside.note = { capability: this.#capability, count: count + 1, crc: checksum(crc, json) };
    this.#append(this.#outside, json, undefined);
  }

  #compare(json: string): void {
    const { count, crc } = this.#expected[0]!.note;
    if (this.#held.push(json) !== count) return;
    if (this.#held.reduce(checksum, 0) === crc) {
      this.#expected.shift();
      this.#held = [];
    } else if (!this.#isWorkflow || this.#trailing().has(this.#expected[0]!)) this.#diverge(0);
  }

  /** Discards the expected segments from this index on. */
  #diverge(from: number): void {
    this.#discard(this.#expected.splice(from));
    if (from === 0) for (const json of this.#held.splice(0)) this.#addOutside(json);
  }

  #begin(note: SegmentNote): Live {
    const live = { segment: segmentId(this.#token, ++this.#count), bytes: 0, note };
    this.#live.add(live);
    return live;
  }

  #append(to: Live, json: string, step: string | undefined): void {
    const items = [json];
    const bytes = sizeOf(items);
    to.bytes += bytes;
    this.bytes += bytes;
    this.#push({ items, segment: to.segment, step, note: to.note });
  }

  #markDone(live: Live): void {
    live.note = { ...live.note, done: true };
    this.#push({ items: [], segment: live.segment, note: live.note });
  }

  #discard(some: readonly Live[]): void {
    if (some.length === 0) return;
    for (const each of some) {
      this.#live.delete(each);
      this.bytes -= each.bytes;
      if (each.note.scope !== undefined) this.#byScope.delete(each.note.scope);
    }
    this.#push({ discard: some.map(({ segment }) => segment) });
  }
}

/** The line break keeps the chunks 1 and 23 apart from 12 and 3. */
const checksum = (crc: number, json: string): number => crc32(`${json}\n`, crc);
