// The record of an archived tree. docs/reference/archive.md describes the format for other programs.

import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { getHeapStatistics } from 'node:v8';
import { createGzip, gunzip, gzipSync } from 'node:zlib';
import { NotSupported } from '../../base/errors/errors.js';
import type { Field, Values } from '../../base/redis/fields.js';
import type { Channel } from '../output/store.js';
import type { CoveredTask } from '../tasks/cancellation/store.js';

const FORMAT = 1;
const MAX_RECORD_BYTES = 128 * 1024 * 1024;
/** The heap that a task takes apart from its strings, and that a character of those may take. */
const TASK_BYTES = 4096;
const CHARACTER_BYTES = 2;
const HEAP_BYTES = getHeapStatistics().heap_size_limit;

/** A process holds a whole record while it reads any part of it, so a tree may take a quarter of the heap. */
export const fits = (characters: number, tasks: number): boolean =>
  characters <= MAX_RECORD_BYTES && characters * CHARACTER_BYTES + tasks * TASK_BYTES <= HEAP_BYTES / 4;
export const TOO_LARGE = `it has more than ${MAX_RECORD_BYTES / 2 ** 20} MiB, or needs more than a quarter of the manager's heap`;

export type Hash = Readonly<Record<string, string>>;
/** Member, score, member, score, ... */
export type Scored = readonly string[];

export interface TreeLine {
  readonly kind: 'tree';
  readonly format: number;
  readonly root: string;
  readonly budget?: Hash;
  readonly reservations?: Hash;
  readonly costs?: Hash;
  readonly spenders?: readonly string[];
  readonly spending_steps?: readonly string[];
  readonly cancelled?: Hash;
}

/** Also describes a standalone task, without `fields` and `members`. */
export interface RunLine {
  readonly kind: 'run';
  readonly id: string;
  /** When it was submitted, in Unix ms. */
  readonly at: string;
  readonly indexes: string;
  readonly fields?: Hash;
  readonly members?: readonly string[];
  readonly readers?: Scored;
}

export interface TaskLine {
  readonly kind: 'task';
  readonly id: string;
  readonly fields: Hash;
  readonly body?: string;
  readonly outcome?: string;
  readonly open?: readonly string[];
  readonly after?: readonly string[];
  readonly fallen?: readonly string[];
  readonly history?: readonly string[];
  readonly once?: Hash;
  readonly handoffs?: Hash;
  /** Set if it was cancelled with a tree. */
  readonly covered?: CoveredTask | undefined;
}

export interface OutputLine {
  readonly kind: 'output';
  readonly id: string;
  readonly channel: Channel;
  readonly fields: Hash;
  /** In order, as output/common.lua describes them. */
  readonly records: readonly string[];
}

export type Line = TreeLine | RunLine | TaskLine | OutputLine;

/** Runs are in the order of lists: newest first. */
export interface TreeRecord {
  readonly tree: TreeLine;
  readonly runs: readonly RunLine[];
  readonly tasks: readonly TaskLine[];
}

type Fields = Readonly<Record<string, Field<unknown>>>;
const renamings = new WeakMap<Fields, ReadonlyMap<string, string>>();

/** Replaces the abbreviations under which Redis stores fields. A field of a later version keeps its abbreviation. */
export function withNames(fields: Fields, stored: Hash): Hash {
  let names = renamings.get(fields);
  if (names === undefined) {
    names = new Map(Object.entries(fields).map(([name, field]) => [field.stored, name]));
    renamings.set(fields, names);
  }
  const named: Record<string, string> = {};
  for (const field in stored) named[names.get(field) ?? field] = stored[field]!;
  return named;
}

export const asStored = (fields: Fields, named: Hash): Hash =>
  Object.fromEntries(Object.entries(named).map(([name, value]) => [fields[name]?.stored ?? name, value]));

export function valuesOf<F extends Fields>(fields: F, named: Hash): Values<F> {
  const values: Record<string, unknown> = {};
  for (const name in named) if (Object.hasOwn(fields, name)) values[name] = fields[name]!.read(named[name]!);
  return values as Values<F>;
}

export const treeLine = (root: string, parts: Partial<TreeLine>): TreeLine => ({
  kind: 'tree',
  format: FORMAT,
  root,
  ...parts,
});

export function toRecord(lines: readonly Line[]): TreeRecord {
  const tree = lines[0] as TreeLine;
  if (tree.format > FORMAT)
    throw NotSupported(`Tree '${tree.root}' was archived by a later version of Muster`, 'Upgrade this process');
  return {
    tree,
    runs: lines.filter((line) => line.kind === 'run'),
    tasks: lines.filter((line) => line.kind === 'task'),
  };
}

const decompress = promisify(gunzip);
/** Below this size, a call to the thread pool costs more than the compression. */
const MAX_SYNC_BYTES = 16_384;

/** JSON Lines in gzip. null if there are no lines. */
export async function pack(lines: readonly Line[]): Promise<Buffer | null> {
  if (lines.length === 0) return null;
  const pieces = piecesOf(lines);
  const first = pieces.next().value!;
  if (first.length <= MAX_SYNC_BYTES) return gzipSync(first, { chunkSize: 1024, memLevel: 4 });
  function* all(): Generator<string> {
    yield first;
    yield* pieces;
  }
  return pipeline(all, createGzip(), (packed) => buffer(packed));
}

/** The text of the lines, which is never held whole. Only the last piece can be as short as MAX_SYNC_BYTES. */
function* piecesOf(lines: readonly Line[]): Generator<string, undefined> {
  let piece = '';
  for (const line of lines) {
    piece += `${JSON.stringify(line)}\n`;
    if (piece.length <= MAX_SYNC_BYTES) continue;
    yield piece;
    piece = '';
  }
  if (piece !== '') yield piece;
}

export async function unpack(packed: Buffer | null): Promise<{ lines: Line[]; bytes: number }> {
  const lines: Line[] = [];
  const text = packed === null ? Buffer.alloc(0) : await decompress(packed);
  for (let from = 0; from < text.length; ) {
    const to = text.indexOf('\n', from);
    lines.push(JSON.parse(text.toString('utf8', from, to)));
    from = to + 1;
  }
  return { lines, bytes: text.length };
}
