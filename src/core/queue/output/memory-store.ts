// The OutputStore in memory. It is the model of the scripts in this folder.
import { StoreUnavailable } from '../../../base/errors/errors.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import { pathOf } from '../tasks/lineage.js';
import type { MemoryTaskWorld } from '../tasks/memory/store.js';
import { beginsAnswer, DISCARDED_FACTOR, isUnder, MAX_LOG_LINES, runsOf, sizeOf } from './rules.js';
import {
  type Change,
  type Channel,
  followsOf,
  type Items,
  type Merged,
  NOTICE_BATCH,
  type OutputPage,
  type OutputRecord,
  type OutputStore,
  PAGE_BYTES,
  PAGE_RECORDS,
  type ReadQuery,
  type Replacement,
  type Segment,
  type Unmerged,
  type Unreadable,
  type Write,
  type Written,
} from './store.js';

interface Stored {
  readonly task: string;
  readonly first: number;
  readonly last: number;
  readonly at: number;
  readonly attempt: number;
  readonly change: Change;
  readonly merged?: Merged;
}

interface TaskOutput {
  readonly channel: Channel;
  readonly id: string;
  readonly root: string;
  /** The submission time of the task, which tells it from a deleted one with the same id. */
  readonly born: number;
  readonly segments: Map<string, Segment>;
  records: Stored[];
  token: number;
  batch: number;
  /** Including discarded segments. */
  bytes: number;
  dropped: number;
  /** The last position that has expired. */
  expired: number;
  /** The last position that a merge has covered. */
  merged: number;
  /** Whether the chunks have a model's answer. */
  answered?: true;
}

export class MemoryOutputStore implements OutputStore {
  readonly #tasks: MemoryTaskWorld;
  readonly #clock: Clock;
  /** All by topic. */
  readonly #outputs = new Map<string, TaskOutput>();
  readonly #trees = new Map<string, { readonly root: string; records: Stored[]; expired: number }>();
  readonly #listeners = new Set<(topic: string) => void>();
  /** By task: when one of its segments was done. */
  readonly #unmerged = new Map<string, number>();
  #position = 0;

  constructor(tasks: MemoryTaskWorld, clock: Clock) {
    this.#tasks = tasks;
    this.#clock = clock;
  }

  async write(write: Write): Promise<Written> {
    const { channel, id, token, attempt, batch, changes, maxBytes = Infinity } = write;
    this.#checkAvailable();
    const task = this.#tasks.model.tasks.get(id);
    const isNotice = batch === NOTICE_BATCH;
    if (task === undefined || (!isNotice && task.token !== token)) return 'stale';
    const root = task.context.root || task.run;
    const known = this.#outputs.get(`${channel}:${id}`);
    const output: TaskOutput =
      known?.born === task.submittedAt
        ? known
        : {
            channel,
            id,
            root,
            born: task.submittedAt,
            segments: new Map(),
            records: [],
            token,
            batch: 0,
            bytes: 0,
            dropped: 0,
            expired: 0,
            merged: 0,
          };
    const lastBatch = output.token === token ? output.batch : 0;
    if (isNotice ? output.segments.has((changes[0] as Items).segment!) : batch <= lastBatch) return 'stored';
    if (channel === 'chunks' && !isNotice && task.state !== 'running') return 'stale';
    if (channel === 'chunks' && !fits(output, changes, maxBytes)) return 'full';
    if (known !== undefined && known !== output) this.#delete(known, known.records.length);
    this.#outputs.set(`${channel}:${id}`, isNotice ? output : Object.assign(output, { token, batch }));
    if (channel === 'chunks') Object.assign(task, { emitted: true, activeAt: this.#clock.now() });
    if (channel === 'chunks' && followsOf(write) > lastBatch) {
      this.#position = this.#nextPosition();
      output.expired = this.#position;
      this.#treeOf(output).expired = this.#position;
    }
    for (const change of changes) this.#apply(output, attempt, change);
    if (changes.some((change) => 'items' in change && change.items.some(beginsAnswer))) output.answered = true;
    const excess = channel === 'logs' ? output.records.length - MAX_LOG_LINES : 0;
    if (excess > 0) {
      output.dropped += excess;
      this.#delete(output, excess);
    }
    for (const topic of new Set([id, root])) for (const listener of this.#listeners) listener(`${channel}:${topic}`);
    return 'stored';
  }

  #nextPosition(): number {
    return Math.max(this.#position + 1, Math.floor(this.#clock.now()) * 1000);
  }

  #treeOf({ channel, root }: TaskOutput): { records: Stored[]; expired: number } {
    const tree = this.#trees.get(`${channel}:${root}`) ?? { root, records: [], expired: 0 };
    this.#trees.set(`${channel}:${root}`, tree);
    return tree;
  }

  #apply(output: TaskOutput, attempt: number, change: Change): void {
    const { channel, id, segments } = output;
    const append = (stored: Change, count: number): void => {
      const at = this.#clock.now();
      const first = this.#nextPosition();
      this.#position = first + count - 1;
      const record = { task: id, first, last: this.#position, at, attempt, change: stored };
      this.#treeOf(output).records.push(record);
      output.records.push(record);
    };
    if ('discard' in change) {
      for (const segment of change.discard) segments.delete(segment);
      if (change.discard.length > 0) append({ discard: [...change.discard] }, 1);
      return;
    }
    const { items, segment, step } = change;
    if (channel === 'logs') {
      if (change.skipped) {
        output.dropped += output.records.length + change.skipped;
        this.#delete(output, output.records.length);
      }
      for (const item of items) append({ items: [item], step }, 1);
      return;
    }
    const before = segments.get(segment!);
    const note = change.note ?? before?.note;
    const bytes = sizeOf(items);
    segments.set(segment!, { segment: segment!, bytes: (before?.bytes ?? 0) + bytes, ...(note && { note }) });
    output.bytes += bytes;
    if (change.note?.done && !this.#unmerged.has(id)) this.#unmerged.set(id, this.#clock.now());
    if (items.length > 0) append({ items: [...items], segment, step }, items.length);
  }

  async segments(id: string): Promise<readonly Segment[]> {
    this.#checkAvailable();
    const output = this.#outputs.get(`chunks:${id}`);
    if (output === undefined || output.born !== this.#tasks.model.tasks.get(id)?.submittedAt) return [];
    return [...output.segments.values()];
  }

  async read({ channel, id, root, after, since, ignoresGap }: ReadQuery): Promise<OutputPage | Unreadable> {
    this.#checkAvailable();
    const source = root === undefined ? this.#outputs.get(`${channel}:${id}`) : this.#trees.get(`${channel}:${root}`);
    const all = source?.records ?? [];
    const expired = ignoresGap ? 0 : (source?.expired ?? 0);
    const from = Math.max(after, Math.floor(since) * 1000 - 1);
    if (channel === 'chunks') {
      if (expired > from) return { goneUntil: expired };
      if (after > expired && (all[indexAfter(all, after - 1)]?.first ?? Infinity) > after) return 'unknown';
    }
    const records: OutputRecord[] = [];
    const start = indexAfter(all, from);
    let [next, end, bytes] = [after, start, 0];
    for (; end < all.length && end - start < PAGE_RECORDS && bytes < PAGE_BYTES; end++) {
      const stored = all[end]!;
      const { task, last, change } = stored;
      next = last;
      const output = this.#outputs.get(`${channel}:${task}`)!;
      if (root !== undefined && id !== root && !isUnder(id, task, this.#pathOf(task))) continue;
      if ('discard' in change) records.push(toRecord(stored));
      else if (channel === 'logs' || output.segments.has(change.segment!)) {
        bytes += sizeOf(change.items);
        records.push({
          ...toRecord(stored),
          ...(output.dropped > 0 && output.records[0] === stored && { dropped: output.dropped }),
        });
      }
    }
    return { records, next, more: end < all.length };
  }

  async takeUnmerged(ageMs: number): Promise<readonly Unmerged[]> {
    this.#checkAvailable();
    const now = this.#clock.now();
    return [...this.#unmerged].flatMap(([id, doneAt]) => {
      if (doneAt > now - ageMs) return [];
      this.#unmerged.delete(id);
      const output = this.#outputs.get(`chunks:${id}`);
      if (output === undefined) return [];
      const all = output.records.slice(indexAfter(output.records, output.merged));
      const old = all.filter(({ at }) => at <= now - ageMs);
      if (old.length < all.length) this.#unmerged.set(id, now);
      if (old.length === 0) return [];
      const { records: tree } = this.#treeOf(output);
      const runs = runsOf(old.map((stored) => ({ record: toRecord(stored), rank: indexAfter(tree, stored.last) })));
      return [{ id, version: versionOf(output), upTo: old.at(-1)!.last, runs }];
    });
  }

  async merge({ id, version, upTo }: Unmerged, replacements: readonly Replacement[]): Promise<void> {
    this.#checkAvailable();
    const output = this.#outputs.get(`chunks:${id}`);
    if (output === undefined || versionOf(output) !== version) return;
    output.merged = upTo;
    for (const { first, replaces, record } of replacements) {
      const { last, at, attempt, segment, step, items, merged } = record;
      const lists = [output.records, this.#trees.get(`chunks:${output.root}`)?.records ?? []];
      if (lists.some((list) => indexAfter(list, last) - indexAfter(list, first - 1) !== replaces)) continue;
      const change = { items: items.map((item) => JSON.stringify(item)), segment, step };
      const stored = { task: id, first, last, at, attempt, change, merged };
      for (const list of lists) list.splice(indexAfter(list, first - 1), replaces, stored);
    }
  }

  async sweep(retentionMs: number, keepsAnswers = false): Promise<boolean> {
    this.#checkAvailable();
    const { tasks, runs } = this.#tasks.model;
    const isOver = (ended: { readonly state: string; readonly finishedAt?: number } | undefined): boolean =>
      ended === undefined ||
      (['completed', 'cancelled'].includes(ended.state) && ended.finishedAt! + retentionMs <= this.#clock.now());
    for (const [topic, output] of this.#outputs) {
      const { channel, id, root, records } = output;
      const task = tasks.get(id);
      const isKept = keepsAnswers && (output.answered || this.#outputs.get(`chunks:${root}`)?.answered);
      const hasExpired = channel === 'chunks' && !isKept && isOver(task) && isOver(runs.get(root) ?? tasks.get(root));
      if (task !== undefined && !hasExpired) continue;
      if (records.length > 0) {
        const tree = this.#trees.get(`${channel}:${root}`)!;
        output.expired = records.at(-1)!.last;
        tree.expired = Math.max(tree.expired, output.expired);
        this.#delete(output, records.length);
      }
      if (task === undefined) this.#outputs.delete(topic);
    }
    for (const [topic, { root, records }] of this.#trees)
      if (records.length === 0 && !tasks.has(root) && !runs.has(root)) this.#trees.delete(topic);
    return false;
  }

  async *review(retentionMs = Number.POSITIVE_INFINITY, keepsAnswers = false): AsyncGenerator<void> {
    await this.sweep(retentionMs, keepsAnswers);
    yield;
  }

  async onChange(listener: (topic: string) => void): Promise<Cancel> {
    const entry = (topic: string): void => listener(topic);
    this.#listeners.add(entry);
    return () => void this.#listeners.delete(entry);
  }

  /** Deletes the oldest records of a task. */
  #delete({ channel, root, records }: TaskOutput, count: number): void {
    if (count === 0) return;
    const deleted = new Set(records.splice(0, count));
    const tree = this.#trees.get(`${channel}:${root}`)!;
    tree.records = tree.records.filter((record) => !deleted.has(record));
  }

  #pathOf(id: string): readonly string[] {
    return pathOf(this.#tasks.model.tasks.get(id)?.task.lineage ?? {});
  }

  #checkAvailable(): void {
    if (this.#tasks.outage !== undefined) throw StoreUnavailable(this.#tasks.outage);
  }
}

const versionOf = ({ born, merged }: TaskOutput): string => `${born} ${merged}`;

function toRecord({ task, last, at, attempt, change, merged }: Stored): OutputRecord {
  if ('discard' in change) return { task, last, at, discard: change.discard };
  const { items, segment, step } = change;
  return {
    task,
    last,
    at,
    attempt,
    items: items.map((item) => JSON.parse(item)),
    ...(segment !== undefined && { segment }),
    ...(step !== undefined && { step }),
    ...(merged !== undefined && { merged }),
  };
}

function fits({ segments, bytes }: TaskOutput, changes: readonly Change[], maxBytes: number): boolean {
  const sizes = new Map([...segments.values()].map((each) => [each.segment, each.bytes]));
  let added = 0;
  for (const change of changes) {
    if ('discard' in change) {
      for (const segment of change.discard) sizes.delete(segment);
      continue;
    }
    const size = sizeOf(change.items);
    sizes.set(change.segment!, (sizes.get(change.segment!) ?? 0) + size);
    added += size;
  }
  const live = [...sizes.values()].reduce((sum, size) => sum + size, 0);
  return added === 0 || (live <= maxBytes && bytes + added <= maxBytes * DISCARDED_FACTOR);
}

/** The index of the first record that ends after `position`. */
function indexAfter(records: readonly Stored[], position: number): number {
  let [low, high] = [0, records.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (records[middle]!.last > position) high = middle;
    else low = middle + 1;
  }
  return low;
}
