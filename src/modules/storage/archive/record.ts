// The record of an archived tree. docs/reference/formats.md describes the format for other programs.

import { NotSupported } from '../../../base/errors/errors.js';
import { type Field, namesByStored, type Values } from '../../../base/redis/fields.js';
import type { Channel } from '../../../core/data/output/store.js';
import type { CoveredTask } from '../../../core/queue/graph/cancellation/store.js';

const FORMAT = 1;

export type Hash = Readonly<Record<string, string>>;
/** Member, score, member, score, ... */
export type Scored = readonly string[];

/** A list of strings, which may be outside the heap. */
export interface Texts extends Iterable<string> {
  readonly length: number;
  at(index: number): string | undefined;
}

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
  covered?: CoveredTask | undefined;
}

export interface OutputLine {
  readonly kind: 'output';
  readonly id: string;
  readonly channel: Channel;
  readonly fields: Hash;
  /** In order, as output/common.lua describes them. */
  readonly records: Texts;
}

export type Line = TreeLine | RunLine | TaskLine | OutputLine;

/** Runs are in the order of lists: newest first. */
export interface TreeRecord {
  readonly tree: TreeLine;
  readonly runs: readonly RunLine[];
  readonly tasks: readonly TaskLine[];
}

type Fields = Readonly<Record<string, Field<unknown>>>;

/** Replaces the abbreviations under which Redis stores fields. A field of a later version keeps its abbreviation. */
export function withNames(fields: Fields, stored: Hash): Hash {
  const names = namesByStored(fields);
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
