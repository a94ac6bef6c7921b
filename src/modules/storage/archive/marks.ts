// Reads and maintains the marks of archived runs in one partition of Redis. See core/ports/archive/marks.lua.

import type { Redis } from 'ioredis';
import { batchedOverSocket } from '../../../base/async/batch.js';
import { type Argument, runScript, type Script } from '../../../base/redis/script.js';
import type { ArchiveKeys } from './keys.js';
import { scripts } from './scripts.js';

/** 'doubtful': it is not in Redis, which may have lost its mark. */
export type Place = 'redis' | 'archive' | 'doubtful';
const PLACES: readonly Place[] = ['redis', 'archive', 'doubtful'];

export interface Location {
  readonly place: Place;
  /** By the clock of Redis. */
  readonly now: number;
  /** Differs from an earlier value if a record may have changed or been deleted since. */
  readonly version: string;
  /** Whether anything was ever archived. */
  readonly isUsed: boolean;
}

const BATCH = 500;

export class Marks {
  readonly #redis: Redis;
  readonly #keys: ArchiveKeys;
  #restores = 0;

  constructor(redis: Redis, keys: ArchiveKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  #run(script: Script, ...args: Argument[]) {
    return runScript(this.#redis, script, [this.#keys.prefix, ...args]);
  }

  /** The number of restores that the latest locate() has seen. */
  get restores(): number {
    return this.#restores;
  }

  /** `id`: a run or a task. */
  readonly locate = batchedOverSocket(BATCH, async (ids: readonly string[]): Promise<Location[]> => {
    const reply = await this.#run(scripts.locate, ...ids);
    const [now, restores, deletions, used, places] = reply as [number, number, number, number, number[]];
    this.#restores = restores;
    const version = `${restores} ${deletions}`;
    return places.map((place) => ({ place: PLACES[place]!, now, version, isUsed: used === 1 }));
  });

  async remove(names: readonly string[]): Promise<void> {
    for (let from = 0; from === 0 || from < names.length; from += 4 * BATCH)
      await this.#run(scripts.unmark, ...names.slice(from, from + 4 * BATCH));
  }

  /** Stops a move of the tree to the archive. Resolves to false if it is not in Redis. */
  async keepInRedis(root: string): Promise<boolean> {
    return (await this.#run(scripts.keep, root)) === 1;
  }

  /** Restores a page of the marks that Redis may have lost. Resolves to whether all are there. */
  async check(read: (after: string) => Promise<{ pairs: string[]; last: string | undefined }>): Promise<boolean> {
    const [loss, progress] = (await this.#run(scripts.checkMarks)) as [string, string];
    if (progress === '*') return true;
    const { pairs, last = '*' } = await read(progress);
    return ((await this.#run(scripts.checkMarks, loss, progress, last, ...pairs)) as string[])[1] === '*';
  }

  /** For `ms`, runs become due when they end. Resolves to whether runs that ended earlier remain to be added. */
  async watchEnds(ms: number, afterMs: number): Promise<boolean> {
    return (await this.#run(scripts.watchEnds, ms, afterMs)) === 1;
  }

  async overdue(byMs: number): Promise<number> {
    return (await this.#run(scripts.overdue, byMs)) as number;
  }
}
