// The chunks and log lines of an archived tree: which of them expire early, and how they are read.

import { splitTaskId } from '../../../base/names.js';
import { toPage } from '../../../core/data/output/redis-store.js';
import { isUnder } from '../../../core/data/output/rules.js';
import {
  type OutputPage,
  PAGE_BYTES,
  PAGE_RECORDS,
  type ReadQuery,
  type Unreadable,
} from '../../../core/data/output/store.js';
import type { OutputLine, TreeRecord } from './record.js';

/** The position of the last item of a record. It is converted, because a slice would keep the record on the heap. */
export const positionOf = (record: string): string => String(BigInt(record.slice(0, record.indexOf(' '))));

/**
 * Separates the chunks that MUSTER_STREAM_RETENTION_MS applies to, by the rule of output/sweep.lua. `lasting` is the
 * output after they have expired. Until then, the lines of `expiring` replace their counterparts.
 */
export function divideOutput(
  { tree: { root }, runs, tasks }: TreeRecord,
  output: readonly OutputLine[],
  keepsAnswers: boolean,
) {
  const answered = new Set(output.flatMap(({ id, fields }) => (keepsAnswers && fields.answered ? id : [])));
  const states = new Map(tasks.map(({ id, fields }) => [id, fields.state]));
  const rootState = runs.find(({ id }) => id === root)?.fields?.state ?? states.get(root);
  const isKept = (id: string): boolean =>
    answered.has(id) || answered.has(root) || [rootState, states.get(id)].some((s) => s === 'dead' || s === 'failed');
  const expiring = output.filter((line) => line.channel === 'chunks' && line.records.length > 0 && !isKept(line.id));
  if (expiring.length === 0) return { lasting: output, expiring };

  const expired = expiring.map((line) => ({
    ...line,
    fields: { ...line.fields, expired: positionOf(line.records.at(-1)!) },
    records: [],
  }));
  const ofRoot = (lines: readonly OutputLine[]): OutputLine =>
    lines.find(({ id, channel }) => id === root && channel === 'chunks') ??
    ({ kind: 'output', id: root, channel: 'chunks', fields: {}, records: [] } as const);
  const lasting = joinOutput(output, expired);
  const { fields } = ofRoot(lasting);
  const last = expired.reduce(
    (most, line) => Math.max(most, Number(line.fields.expired)),
    Number(fields.tree_expired ?? 0),
  );
  return {
    lasting: joinOutput(lasting, [{ ...ofRoot(lasting), fields: { ...fields, tree_expired: String(last) } }]),
    expiring: joinOutput(expiring, [ofRoot(output)]),
  };
}

/** A later line replaces an earlier one of the same task and channel. */
export const joinOutput = (earlier: readonly OutputLine[], later: readonly OutputLine[]): OutputLine[] => [
  ...new Map([...earlier, ...later].map((line) => [`${line.channel} ${line.id}`, line])).values(),
];

interface Entry {
  readonly last: number;
  /** Of its record in the line. */
  readonly index: number;
  readonly line: OutputLine;
}

/** Reads as output/read.lua does. */
export class ArchivedOutput {
  readonly #lines: ReadonlyMap<string, OutputLine>;
  /** By channel and task, and by channel and root with '#'. */
  readonly #entries = new Map<string, Entry[]>();
  readonly #pathOf: (id: string) => readonly string[];

  constructor(lines: readonly OutputLine[], pathOf: (id: string) => readonly string[]) {
    this.#lines = new Map(lines.map((line) => [`${line.channel} ${line.id}`, line]));
    this.#pathOf = pathOf;
    for (const line of lines) {
      const own = Array.from(line.records, (record, index) => ({ last: Number(positionOf(record)), index, line }));
      const tree = `${line.channel} #${line.fields.root ?? splitTaskId(line.id).run}`;
      const all = this.#entries.get(tree) ?? [];
      for (const entry of own) all.push(entry);
      this.#entries.set(`${line.channel} ${line.id}`, own).set(tree, all);
    }
    for (const entries of this.#entries.values()) entries.sort((a, b) => a.last - b.last);
  }

  read({ channel, id, root, after, since }: ReadQuery): OutputPage | Unreadable {
    const entries = this.#entries.get(root === undefined ? `${channel} ${id}` : `${channel} #${root}`) ?? [];
    const from = Math.max(after, since * 1000 - 1);
    if (channel === 'chunks') {
      const { fields } = this.#lines.get(`chunks ${root ?? id}`) ?? {};
      const expired = Number(fields?.[root === undefined ? 'expired' : 'tree_expired'] ?? 0);
      if (expired > from) return { goneUntil: expired };
      const holder = entries[firstAfter(entries, after - 1)];
      if (after > expired && (holder === undefined || holder.last - Number(headerOf(holder).count) >= after))
        return 'unknown';
    }
    const shown: string[] = [];
    let [at, next, bytes] = [firstAfter(entries, from), after, 0];
    for (const end = Math.min(entries.length, at + PAGE_RECORDS); at < end && bytes < PAGE_BYTES; at++) {
      const entry = entries[at]!;
      const task = entry.line.id;
      const record = recordOf(entry);
      if ((root === undefined || id === root || isUnder(id, task, this.#pathOf(task))) && !isDiscarded(entry))
        shown.push(`${task} ${droppedBefore(entry)} ${record}`);
      next = entry.last;
      bytes += record.length;
    }
    return toPage([`${next} ${Number(at < entries.length)}`, ...shown].join('\n'));
  }
}

const recordOf = ({ line, index }: Entry): string => line.records.at(index)!;

function headerOf(entry: Entry) {
  const record = recordOf(entry);
  const [, count, , number, segment] = record.slice(0, record.indexOf('\n')).split(' ');
  return { count, number, segment };
}

function isDiscarded(entry: Entry): boolean {
  const { segment } = headerOf(entry);
  return entry.line.channel === 'chunks' && segment !== '!' && entry.line.fields[`s${segment}`] === undefined;
}

/** For the oldest log line that a task still has: the number of lines before it. */
function droppedBefore(entry: Entry): number {
  const { channel, fields } = entry.line;
  const dropped = Number(fields.total ?? 0) - Number(fields.live ?? 0);
  return channel === 'logs' && dropped === Number(headerOf(entry).number) - 1 ? dropped : 0;
}

/** The index of the first entry that ends after a position. */
function firstAfter(entries: readonly Entry[], position: number): number {
  let [low, high] = [0, entries.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (entries[middle]!.last > position) high = middle;
    else low = middle + 1;
  }
  return low;
}
