// The two rules by which a store hides the archive: a read falls through to it, and a change first restores the tree.

import { StoreUnavailable } from '../../../base/errors/errors.js';
import { refusedId } from '../../../core/ports/archive/refusal.js';
import type { Location, Marks } from './marks.js';
import type { ArchiveReader } from './reader.js';
import type { ArchivedTree } from './tree.js';

/** A tree is archived again only after MUSTER_ARCHIVE_AFTER_MS, so a second try almost always succeeds. */
const MAX_TRIES = 5;

export interface Read<T> {
  readonly live: () => Promise<T>;
  /** Whether this answer of Redis shows that it had the whole of what was asked for. */
  readonly isSure: (found: T) => boolean;
  /** undefined: the tree does not have it, and the answer of Redis stands. */
  readonly archived: (tree: ArchivedTree, location: Location) => T | undefined | Promise<T | undefined>;
}

export class ArchiveAccess {
  readonly marks: Marks;
  readonly #reader: ArchiveReader;

  constructor(marks: Marks, reader: ArchiveReader) {
    this.marks = marks;
    this.#reader = reader;
  }

  /**
   * Redis is read first, and the mark afterwards, so a tree that was being deleted during the read is found marked. One
   * that was being restored is not, so the read is repeated after any restore.
   */
  async stable<T>(read: () => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++) {
      const { restores } = this.marks;
      const found = await read();
      if (this.marks.restores === restores || tries === MAX_TRIES) return found;
    }
  }

  read<T>(id: string, { live, isSure, archived }: Read<T>): Promise<T> {
    return this.stable(async () => {
      const found = await live();
      if (isSure(found)) return found;
      const location = await this.marks.locate(id);
      const tree = await this.#reader.find(id, location);
      return (tree && (await archived(tree, location))) ?? found;
    });
  }

  /** The archived tree of each id, if it has one. */
  treesOf(ids: readonly string[]): Promise<(ArchivedTree | undefined)[]> {
    return Promise.all(ids.map(async (id) => this.#reader.find(id, await this.marks.locate(id))));
  }

  /** Resolves to false if the id is not archived. */
  restore(id: string, isReplay = false): Promise<boolean> {
    return this.#reader.restore(id, isReplay);
  }

  /**
   * Runs a change whose script either refuses an archived tree, or does not find the task. `unknown` then names the
   * task.
   */
  async change<T>(run: () => Promise<T>, unknown?: (answer: T) => string | undefined, isReplay = false): Promise<T> {
    for (let tries = 1; tries <= MAX_TRIES; tries++) {
      const { restores } = this.marks;
      let answer: T;
      try {
        answer = await run();
      } catch (error) {
        const id = refusedId(error);
        if (id === undefined) throw error;
        await this.restore(id, isReplay);
        continue;
      }
      const id = unknown?.(answer);
      if (id === undefined) return answer;
      if (!(await this.restore(id, isReplay)) && (this.marks.restores === restores || tries === MAX_TRIES))
        return answer;
    }
    throw StoreUnavailable('a tree could not be restored from the archive');
  }
}
