// Reconciles the dead-letter index with the queues, on the leader. Removes messages left by an interrupted replay or
// discard, indexes dead letters that the index lost, and has publisher.ts republish a task's dead letter if its message
// was removed from the queue.

import { exponentialMs } from '../../base/async/backoff.js';
import { repeat, type Service } from '../../base/async/service.js';
import { deadLetterQueue, malformedQueue } from '../../base/bus/topology.js';
import { sum } from '../../base/counts.js';
import { inBatches } from '../../base/in-batches.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { keyOf, type LetterKey } from '../../core/queue/dead-letters/store.js';
import type { TaskStore } from '../../core/stores.js';
import { attributeLetters } from './release-0.1/attribute.js';
import { nameOf, type ScanDeps, scanQueue } from './scan-queue.js';

const INTERVAL_MS = 15_000;
/** If a repair does not change the difference, the interval doubles, up to this limit. */
const MAX_INTERVAL_MS = 600_000;
const REPUBLISH_BATCH_SIZE = 32;

export interface IndexSyncDeps extends ScanDeps {
  readonly tasks: TaskStore;
  /** Capabilities in the registry. */
  readonly capabilities: () => Iterable<string>;
  /** Whether this process is currently the leader. */
  readonly isLeader: () => boolean;
}

export class IndexSync {
  readonly #deps: IndexSyncDeps;
  #waitMs = INTERVAL_MS;
  /** The difference at the last check. Counts lag behind, so a new difference is not repaired yet. */
  #lastDifference = 0;
  #recountsAt = Number.NEGATIVE_INFINITY;
  #attributesAt = Number.NEGATIVE_INFINITY;
  /**
   * Missing queues, and until when to assume that they are missing. RabbitMQ logs an error for each query about one.
   */
  readonly #missing = new Map<string, number>();

  constructor(deps: IndexSyncDeps) {
    this.#deps = deps;
  }

  /** Checks periodically while this process is the leader. */
  service(): Service {
    const turn = async (signal: AbortSignal): Promise<number> => {
      if (this.#deps.isLeader()) await this.check(signal);
      return this.#waitMs;
    };
    return repeat('letter keeper', turn, { ...this.#deps, everyMs: INTERVAL_MS, startsWithWait: true });
  }

  /** Compares counts, and repairs if two checks in a row found a difference. */
  async check(signal?: AbortSignal): Promise<void> {
    if (this.#deps.bus.state !== 'ready') return;
    await this.#attribute();
    await this.#recount();
    const queues = await this.queues();
    let difference = await this.#difference(queues);
    // A queue that was missing may exist again.
    if (difference < 0 && this.#missing.size > 0) {
      this.#missing.clear();
      difference = await this.#difference(queues);
    }
    const isNew = this.#lastDifference === 0 || difference === 0;
    if (isNew) this.#waitMs = INTERVAL_MS;
    else {
      await this.repair(queues, signal);
      this.#waitMs =
        difference === this.#lastDifference ? exponentialMs(this.#waitMs, MAX_INTERVAL_MS, 1) : INTERVAL_MS;
    }
    this.#lastDifference = difference;
  }

  async #recount(): Promise<void> {
    const { clock, letters } = this.#deps;
    if (clock.monotonic() < this.#recountsAt) return;
    await letters.recount();
    this.#recountsAt = clock.monotonic() + MAX_INTERVAL_MS;
  }

  async #attribute(): Promise<void> {
    const now = this.#deps.clock.monotonic();
    // Each attempt at a message that is missing reads its whole queue.
    if (now >= this.#attributesAt && (await attributeLetters(this.#deps)) > 0)
      this.#attributesAt = now + MAX_INTERVAL_MS;
  }

  /** Messages in the queues minus entries of the index. */
  async #difference(queues: readonly string[]): Promise<number> {
    const { bus, letters, clock } = this.#deps;
    const now = clock.monotonic();
    for (const [queue, until] of this.#missing) if (until <= now) this.#missing.delete(queue);
    const depthOf = async (queue: string): Promise<number> => {
      const state = await bus.inspect(queue);
      if (state === undefined) this.#missing.set(queue, now + MAX_INTERVAL_MS);
      return state?.messages ?? 0;
    };
    const depths = await Promise.all(queues.filter((queue) => !this.#missing.has(queue)).map(depthOf));
    return sum(depths) - (await letters.count());
  }

  /** All dead-letter queues that the registry or the index knows. */
  async queues(): Promise<string[]> {
    const { letters, prefix, capabilities } = this.#deps;
    const offered = [...capabilities()].map((capability) => deadLetterQueue(prefix, capability));
    return [...new Set([malformedQueue(prefix), ...offered, ...(await letters.queues())])].sort();
  }

  /** Scans the queues, and requests republication of dead letters whose messages are missing. */
  async repair(queues: readonly string[], signal?: AbortSignal): Promise<void> {
    const { letters, tasks } = this.#deps;
    // Read the index before the queues: a dead letter is queued before it is indexed.
    const expected = new Map<string, Map<string, LetterKey>>(queues.map((queue) => [queue, new Map()]));
    for await (const page of letters.all()) {
      for (const letter of page)
        if (letter.task !== undefined && letter.death > 0)
          expected.get(letter.queue)?.set(nameOf(letter), keyOf(letter));
    }
    for (const [queue, missing] of expected) {
      const onLetter = (letter: DeadLetter): void => void missing.delete(nameOf(letter));
      const { isWhole } = await scanQueue(this.#deps, queue, { signal, onLetter });
      if (signal?.aborted === true) return;
      // Another process may hold the messages that were not seen.
      if (!isWhole || missing.size === 0) continue;
      const keys = [...missing.values()];
      const statuses = await letters.check(keys);
      const gone = keys.filter((_, i) => statuses[i] === 'known');
      for (const some of inBatches(gone, REPUBLISH_BATCH_SIZE))
        await Promise.all(some.map(({ task }) => tasks.repair({ id: task!, letter: true })));
    }
  }
}
