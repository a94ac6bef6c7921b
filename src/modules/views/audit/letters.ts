// Checks that every dead task has a dead letter in the index, and that every indexed dead letter has a message in its
// queue. A dead letter is published before it is indexed, and leaves the index before its message is removed, so
// mismatches are rechecked later. While the indexer has a backlog, a missing dead letter may be in it: the backlog is
// reported as `indexing`, and the audit is inconclusive.

import { lettersQueue, malformedQueue } from '../../../base/bus/topology.js';
import { addCount } from '../../../base/counts.js';
import { inBatches } from '../../../base/in-batches.js';
import { sleep } from '../../../base/time/clock.js';
import { messagesIn } from '../../../core/queue/dead-letters/message.js';
import type { LetterKey } from '../../../core/queue/dead-letters/store.js';
import type { AuditDeps } from './deps.js';
import type { Finding } from './rules/invariants.js';
import { checkLetter, checkLetterQueue, expectedLetter, type LetterQueueCounts } from './rules/letter.js';
import type { TaskSnapshot } from './store.js';

/** The broker's message count is up to five seconds old. The second pause lets the indexer finish a batch. */
const PAUSES_MS = [6000, 1500];
/** A manager removes leftover messages within two of its checks (dead-letters/sync-index.ts). */
const SYNC_MS = 36_000;
/** Tasks per read. */
const BATCH = 200;

export class LetterAudit {
  readonly #deps: AuditDeps;
  /** By task: deaths that have no dead letter in the index. */
  readonly #deaths = new Map<string, LetterKey>();
  /** Dead letters in the index. */
  indexed = 0;
  /** The indexer's backlog at the last check, which may contain the missing dead letters. */
  indexing = 0;

  constructor(deps: AuditDeps) {
    this.#deps = deps;
  }

  /** Checks the dead letters of dead tasks, and remembers the missing ones. */
  async addTasks(seen: readonly TaskSnapshot[]): Promise<void> {
    const keys = seen.flatMap((task) => expectedLetter(task) ?? []);
    const statuses = keys.length === 0 ? [] : await this.#deps.letters.check(keys);
    keys.forEach((key, i) => {
      if (checkLetter(key, statuses[i]!).length > 0) this.#deaths.set(key.task!, key);
    });
  }

  /** Rechecks the missing dead letters, and checks the dead-letter queues unless `run` is set or `queues` is false. */
  async check({ run, queues = true }: { readonly run?: string; readonly queues?: boolean }): Promise<Finding[]> {
    const { clock } = this.#deps;
    const broker = run === undefined && queues;
    let wrongQueues = broker ? await this.#wrongQueues() : [];
    const isWrong = (): boolean => this.#deaths.size > 0 || wrongQueues.length > 0;
    this.indexing = broker || isWrong() ? await this.#count() : 0;
    for (const pause of PAUSES_MS) {
      if (!isWrong() && this.indexing === 0) return [];
      await sleep(clock, pause);
      const before = this.indexing;
      this.indexing = await this.#count();
      await this.#recheckDeaths();
      // Dead letters that arrived in the meantime may belong to any queue.
      if (broker && before > 0) wrongQueues = await this.#wrongQueues();
      else if (wrongQueues.length > 0) wrongQueues = await this.#wrongQueues(wrongQueues);
      // The indexer may still hold the last of them.
      if (isWrong() && this.indexing === 0) this.indexing = before;
      else if (!broker && !isWrong()) this.indexing = 0;
    }
    if (this.indexing > 0) return [];
    if (wrongQueues.some(({ letters, messages = 0 }) => messages > letters)) {
      await sleep(clock, SYNC_MS);
      wrongQueues = await this.#wrongQueues(wrongQueues);
    }
    return [
      ...[...this.#deaths.values()].flatMap((key) => checkLetter(key, 'missing')),
      ...wrongQueues.flatMap(checkLetterQueue),
    ];
  }

  async #recheckDeaths(): Promise<void> {
    const deaths = Array.from(this.#deaths.keys(), (task) => ({ task }));
    this.#deaths.clear();
    for (const some of inBatches(deaths, BATCH)) await this.addTasks(await this.#deps.store.readTasks(some, 'again'));
  }

  /** Dead-letter queues whose number of messages differs from the index. `only`: check only these. */
  async #wrongQueues(only?: readonly LetterQueueCounts[]): Promise<LetterQueueCounts[]> {
    const { bus, tasks } = this.#deps;
    // Dead letters that may be queued but not yet indexed. Read first: later ones are counted below.
    const coming = (await tasks.unpublishedDeadLetters()).length;
    const before = await this.#indexed();
    const wrong: LetterQueueCounts[] = [];
    for (const [queue, count] of before) {
      if (only?.every((counts) => counts.queue !== queue)) continue;
      const seen = await messagesIn(bus, queue);
      const counts = { queue, letters: count, messages: seen?.messages };
      // A consumer holds some of the messages, so the count means nothing.
      if ((seen?.consumers ?? 0) === 0 && checkLetterQueue(counts).length > 0) wrong.push(counts);
    }
    if (wrong.length === 0) return wrong;
    // Count again, because dead letters may have been added or removed while the queues were inspected.
    const after = await this.#indexed();
    return wrong.filter(({ queue, letters, messages = 0 }) => {
      const now = after.get(queue) ?? 0;
      return messages < Math.min(letters, now) || messages > Math.max(letters, now) + coming;
    });
  }

  /** Number of dead letters in the index, by queue. */
  async #indexed(): Promise<ReadonlyMap<string, number>> {
    const { letters, prefix } = this.#deps;
    const counts = new Map<string, number>([malformedQueue(prefix), ...(await letters.queues())].map((q) => [q, 0]));
    this.indexed = 0;
    for await (const page of letters.all()) {
      this.indexed += page.length;
      for (const { queue } of page) addCount(counts, queue);
    }
    return counts;
  }

  async #count(): Promise<number> {
    const { bus, prefix } = this.#deps;
    return (await bus.inspect(lettersQueue(prefix)))?.messages ?? 0;
  }
}
