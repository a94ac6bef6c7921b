// Decides which submissions the watermark (base/redis/memory.ts) applies to. The script that stores a task checks its
// own Redis, after it has ruled out a duplicate. This file covers the writes that the script cannot see.
import { partitionOf } from '../../../base/partitions.js';
import { type MemoryUse, reaches, storeFull, WATERMARK_PERCENT } from '../../../base/redis/memory.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Origin } from '../task/origin.js';

/** How long a reading below the watermark is trusted. */
const READING_MS = 1000;
/** How long a partition is not read again after it failed to respond. */
const UNAVAILABLE_MS = 60_000;

/** Whether a submission adds work, rather than continuing accepted work. */
export const isNewWork = ({ hops = 0, parent, isAccepted }: Origin): boolean =>
  hops === 0 && parent === undefined && isAccepted !== true;

/** How the store treats a submission. */
export interface Entrance {
  /** See SubmitContext. */
  readonly watermark?: number;
  /** Set if Redis or a backlog is already known to be full. The submission can then only be a duplicate. */
  readonly refusal?: Error;
}

const OPEN: Entrance = {};
const CHECKED: Entrance = { watermark: WATERMARK_PERCENT };

export const closedBy = (refusal: Error): Entrance => ({ watermark: 0, refusal });

export class Watermark {
  readonly #read: ((partition: number) => Promise<MemoryUse | undefined>) | undefined;
  readonly #clock: Clock;
  readonly #readings = new Map<number, { until: number; readonly full: Promise<MemoryUse | undefined> }>();
  #lossy: MemoryUse | undefined;

  /** Without `read`, the stores are in memory. */
  constructor(clock: Clock, read?: (partition: number) => Promise<MemoryUse | undefined>) {
    this.#clock = clock;
    this.#read = read;
  }

  /**
   * `writesFirst`: the caller writes something before it stores the task, which a refusal would leave behind. The first
   * partition is always checked, because it holds the histories and events of all runs.
   */
  entrance(id: string, origin: Origin, writesFirst: boolean): Entrance | Promise<Entrance> {
    if (!isNewWork(origin)) return OPEN;
    const own = partitionOf(id);
    const partitions = [...(own === 0 ? [] : [0]), ...(writesFirst ? [own] : [])];
    if (this.#read === undefined || partitions.length === 0) return CHECKED;
    return Promise.all(partitions.map((partition) => this.full(partition))).then((found) => {
      const full = found.find((memory) => memory !== undefined);
      return full === undefined ? CHECKED : closedBy(storeFull(full));
    });
  }

  /**
   * Throws if the latest reading has found servers that would lose work. It does not wait for a new reading, so that the
   * caller keeps its order and works without Redis.
   */
  checkServers(): void {
    void this.full(0);
    if (this.#lossy !== undefined) throw storeFull(this.#lossy);
  }

  /** The memory of a partition's Redis if it refuses new work. */
  full(partition: number): Promise<MemoryUse | undefined> | undefined {
    if (this.#read === undefined) return undefined;
    const known = this.#readings.get(partition);
    if (known !== undefined && known.until > this.#clock.monotonic()) return known.full;
    const full = this.#read(partition).then(
      (memory) => {
        this.#lossy = memory?.lossy === undefined ? undefined : memory;
        const isFull = memory !== undefined && (memory.lossy !== undefined || reaches(memory, WATERMARK_PERCENT));
        reading.until = isFull ? 0 : this.#clock.monotonic() + READING_MS;
        return isFull ? memory : undefined;
      },
      () => {
        // The calls that need this partition report its outage. Those for other partitions must not wait for it.
        this.#lossy = undefined;
        reading.until = this.#clock.monotonic() + UNAVAILABLE_MS;
        return undefined;
      },
    );
    const reading = { until: Number.POSITIVE_INFINITY, full };
    this.#readings.set(partition, reading);
    return full;
  }
}
