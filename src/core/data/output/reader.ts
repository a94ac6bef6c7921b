// Reads the chunks or log lines of a task or tree. A reader pulls one page at a time, so a slow one holds no more.

import { onAbort } from '../../../base/async/on-abort.js';
import { untilStored } from '../../../base/async/retry-call.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Await } from '../../../base/waiting.js';
import type { Emitter } from '../../emitter.js';
import type { OnRead } from '../../policies/untrusted/marked.js';
import type { Outcomes } from '../../queue/waits/outcomes.js';
import type { CoreStores } from '../../stores.js';
import type { PendingTasks } from '../../tasks/pending.js';
import type { EndEntry, StreamOptions } from './contract.js';
import { checkEnd, findSubject, type Subject } from './ending.js';
import { OutputGone } from './errors.js';
import { split } from './merged.js';
import { fromCursor, toCursor } from './rules.js';
import type { Channel, MergedRecord, OutputPage, OutputRecord } from './store.js';
import { News, type Wakeups } from './wakeups.js';

/** The part of an Instance that reading needs. */
export interface OutputSource {
  readonly id: string;
  readonly ports: Pick<CoreStores, 'tasks' | 'output' | 'workflows' | 'partitions'> & { readonly clock: Clock };
  readonly pendingTasks: PendingTasks;
  readonly emitter: Emitter;
  readonly closed: boolean;
  readonly ending: AbortSignal;
  readonly outputWakeups: Pick<Wakeups, 'listen'>;
  /** Without it, only polls find the end. */
  readonly outcomes?: Pick<Outcomes, 'onNotice'>;
}

export interface ReadOptions extends StreamOptions {
  /** false: stops after what is stored now. The entry 'end' then comes only if the task has ended. Default: true. */
  readonly follow?: boolean | undefined;
  /** With `tree`: ends when the task itself has ended, even if descendants continue. */
  readonly endsWithTask?: boolean | undefined;
  /** Wraps each wait, so that a handler that reads lends its slot to the task that it reads. */
  readonly during?: Await | undefined;
  /** Gets the tasks of each page before the reader does. */
  readonly onRead?: OnRead | undefined;
  /** Called once if the stream has a gap. The reader then gets what remains, unless its own position was lost. */
  readonly onGap?: (() => void) | undefined;
}

/** A chunk or a log line. */
export interface OutputItem {
  readonly type: 'item';
  readonly cursor: string;
  readonly task: string;
  readonly data: unknown;
  readonly attempt: number;
  /** Unix ms. */
  readonly at: number;
  readonly segment: string | undefined;
  readonly step: string | undefined;
  /** How many log lines of the task were dropped before this one. */
  readonly dropped: number | undefined;
}

export type OutputEntry =
  | OutputItem
  | { readonly type: 'discard'; readonly cursor: string; readonly task: string; readonly segments: readonly string[] }
  | EndEntry;

/**
 * Yields pages of entries, none of them empty. A reader that follows waits through outages once it has begun. Rejects
 * with TASK_NOT_FOUND, INVALID_INPUT, OUTPUT_GONE, STORE_UNAVAILABLE, CLOSED, or the reason of the signal.
 */
export async function* readOutput(
  instance: OutputSource,
  channel: Channel,
  given: string,
  { after, tree = false, signal, follow = true, endsWithTask, during, onGap }: ReadOptions = {},
): AsyncGenerator<readonly OutputEntry[], void> {
  const { tasks, clock, partitions } = instance.ports;
  const positions = fromCursor(after, partitions?.count ?? 1);
  const { pendingTasks } = instance;
  const find = () => findSubject(tasks, given, tree);
  const subject = await (follow ? pendingTasks.onceRelayed(given, find, signal) : pendingTasks.orRelayed(given, find));
  const { id } = subject;
  const awaited = endsWithTask ? { ...subject, root: undefined } : subject;
  const isOver = (): boolean => !follow || instance.closed || signal?.aborted === true;
  const checkOpen = (): void => {
    signal?.throwIfAborted();
    instance.ending.throwIfAborted();
  };
  const retrying = { what: `read ${channel}`, clock, emitter: instance.emitter, isOver };
  const call = <T>(ask: () => Promise<T>): Promise<T> =>
    untilStored(retrying, ask).catch((error) => {
      checkOpen();
      throw error;
    });

  const gap = onGap && { isKnown: false, onGap };
  const news = new News();
  const offs: Cancel[] = [];
  let offNotice: Cancel | undefined;
  const release = (): void => {
    offNotice?.();
    for (const off of offs.splice(0)) off();
    news.add(false);
  };
  let pending: string | undefined;
  let hasRead = false;
  // A reader that is receiving entries skips a poll, so that many busy readers do not all check their tasks at once.
  const wake = (isPoll: boolean): void => {
    if (isPoll && hasRead) hasRead = false;
    else news.add(isPoll);
  };
  try {
    if (follow) offs.push(await instance.outputWakeups.listen(`${channel}:${subject.root ?? id}`, wake));
    // Also releases a reader that its caller has abandoned between two entries.
    offs.push(onAbort(signal, release), onAbort(instance.ending, release));
    for (;;) {
      checkOpen();
      if (!news.hasAny) await (during?.(id, (until) => news.next(until), undefined) ?? news.next());
      checkOpen();
      // Before the read: a task has stored all its chunks when it ends.
      const end = news.take() ? await call(() => checkEnd(tasks, awaited, pending ?? id)) : pending!;
      if (follow && typeof end === 'string' && end !== pending) {
        pending = end;
        offNotice?.();
        offNotice = instance.outcomes?.onNotice(end, () => news.add(true));
        if (offNotice !== undefined && (await call(() => tasks.watch(end, instance.id))) !== 'pending') news.add(true);
      }
      for (let more = true; more; checkOpen()) {
        const page = await call(() => readPage(instance.ports, channel, subject, positions, gap));
        more = page.more;
        if (page.entries.length === 0) continue;
        hasRead = true;
        yield page.entries;
      }
      if (typeof end !== 'string') return yield [{ type: 'end', cursor: toCursor(positions), task: id, ...end }];
      if (!follow) return;
    }
  } finally {
    release();
  }
}

const isMerged = (record: OutputRecord): record is MergedRecord => 'merged' in record;

/** Reads the next entries, and advances `positions` past them. */
async function readPage(
  { output: store, workflows }: OutputSource['ports'],
  channel: Channel,
  { id, root, since, partition: home }: Subject,
  positions: number[],
  gap: { isKnown: boolean; onGap(): void } | undefined,
): Promise<{ entries: OutputEntry[]; more: boolean }> {
  const gone = (why: string, partition: number, until: number): Error => {
    const rest = toCursor(positions.with(partition, until));
    return OutputGone(id, why, `Read the task's result, or the rest of the stream after the cursor '${rest}'`);
  };
  const restore = async (record: OutputRecord, partition: number): Promise<readonly OutputRecord[]> => {
    if (!isMerged(record)) return [record];
    const numbers = new Set(Object.values(record.merged.results).map(({ entry }) => entry));
    const entries = await Promise.all([...numbers].map((number) => workflows.log(record.task, number - 1, 1)));
    const records = split(record, new Map(entries.flat().map(({ number, text }) => [number, text])));
    if (records !== undefined) return records;
    throw gone(`the history of '${record.task}' no longer has a tool result`, partition, record.last);
  };
  const read = async (partition: number): Promise<OutputPage & { partition: number }> => {
    const after = positions[partition] ?? 0;
    const ignoresGap = gap?.isKnown;
    const query = { channel, id, root, partition, after, since: partition === home ? since : 0, ignoresGap };
    const page = await store.read(query);
    if (page === 'unknown')
      throw OutputGone(id, 'the cursor is from another stream, or Redis has lost data', 'Read it from the start');
    if ('goneUntil' in page && gap !== undefined && !ignoresGap) {
      if (!gap.isKnown) gap.onGap();
      gap.isKnown = true;
      return read(partition);
    }
    if ('goneUntil' in page)
      throw gone('chunks have expired (MUSTER_STREAM_RETENTION_MS), or Redis has lost them', partition, page.goneUntil);
    if (!page.records.some(isMerged)) return { ...page, partition };
    const records = await Promise.all(page.records.map((record) => restore(record, partition)));
    return { ...page, records: records.flat(), partition };
  };
  const pages = await Promise.all(root === undefined ? [read(home)] : positions.map((_, i) => read(i)));
  const records = pages.flatMap((page) => page.records.map((record) => ({ record, partition: page.partition })));
  // Partitions are merged by time. A record must wait if another partition may still have earlier ones.
  const horizon = Math.min(...pages.map(({ more, next }) => (more ? next : Infinity)));
  if (pages.length > 1) records.sort((a, b) => a.record.last - b.record.last);
  const entries: OutputEntry[] = [];
  for (const { record, partition } of records) {
    const { task, last, at } = record;
    if (last > horizon) break;
    if ('discard' in record) {
      positions[partition] = last;
      entries.push({ type: 'discard', cursor: toCursor(positions), task, segments: record.discard });
      continue;
    }
    const { items, attempt, segment, step, dropped } = record;
    for (const [i, data] of items.entries()) {
      const position = last - items.length + 1 + i;
      if (position <= (positions[partition] ?? 0)) continue;
      positions[partition] = position;
      entries.push({ type: 'item', cursor: toCursor(positions), task, data, attempt, at, segment, step, dropped });
    }
  }
  for (const { partition, next } of pages) if (next <= horizon) positions[partition] = next;
  return { entries, more: horizon < Infinity };
}
