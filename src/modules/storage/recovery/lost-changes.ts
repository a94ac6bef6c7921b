// Finds in the journal what operators have done to dead letters and tenants since the state that Redis has returned to.
//
// Invariant: a dead letter that such a change concerns is not replayed unless an operator names and forces it. If the
// journal shows that it was discarded or erased, it is discarded again. Otherwise it is held with CHANGE_LOST.

import { errorRecord, withoutStack } from '../../../base/errors/record.js';
import { partitionOf } from '../../../base/partitions.js';
import { ERASE_ACTION } from '../../../core/journal/chain.js';
import type { JournalEntry } from '../../../core/journal/store.js';
import type { RecoveryState } from '../../../core/ports/recovery/contract.js';
import { ChangeLost, Recovering } from '../../../core/ports/recovery/errors.js';
import type { DeadLetter } from '../../../core/queue/dead-letters/contract.js';
import { fingerprintOf } from '../../../core/queue/dead-letters/letter.js';
import { parseDeadLetterId } from '../../../core/queue/dead-letters/message.js';
import { keyOf } from '../../../core/queue/dead-letters/store.js';
import { catchUp } from '../../../core/workflows/histories/catch-up.js';
import { waitForLetters } from '../../dead-letters/arrivals.js';
import { pagesOf } from '../../dead-letters/find.js';
import type { LetterFilter } from '../../dead-letters/rules/filter.js';
import type { RecoveryHost } from './ports.js';

const PAGE = 200;

export class LostChanges {
  readonly #instance: RecoveryHost;
  readonly #partition: number;
  readonly #state: RecoveryState;
  /** By the id of a dead letter: the changes that it may lack. */
  readonly #doubts = new Map<string, Set<string>>();

  constructor(instance: RecoveryHost, partition: number, state: RecoveryState) {
    this.#instance = instance;
    this.#partition = partition;
    this.#state = state;
  }

  /** Nothing else may name such a queue, and a dead letter that is indexed after the pass would not be held. */
  async editedQueues(): Promise<ReadonlySet<string>> {
    const queues = new Set<string>();
    for await (const { details } of this.#entries('letter.edit'))
      if (typeof details?.queue === 'string') queues.add(details.queue);
    return queues;
  }

  /** Call once the messages of the dead letters are indexed. Idempotent. */
  async reconcile(): Promise<void> {
    await this.#repeatDiscards();
    await this.#findEdits();
    // An empty Redis gets its dead letters from RabbitMQ and PostgreSQL, which reflect replays and erasures.
    if (this.#state.reconciledUntil > 0) {
      await this.#findErasures();
      await this.#findReplays();
    }
    for (const [id, changes] of this.#doubts) await this.#hold(id, [...changes].join(' and '));
  }

  async #repeatDiscards(): Promise<void> {
    const { journal, retention } = this.#instance.ports;
    // An import restores discarded dead letters, and the journal does not say which.
    const [imported] = await journal.read({ limit: 1, filter: { action: 'letter.import' } });
    // After the retention period, another task may have the id.
    const expiredAt = this.#state.now - (await retention.policy()).tasksMs;
    const since = Math.max(this.#state.reconciledUntil || expiredAt, imported ? Date.parse(imported.at) : 0);
    for await (const { at, outcome, details = {} } of this.#entries('letter.discard', since)) {
      const ids = (details.ids ?? []) as readonly string[];
      for (const id of ids) await this.#discard(id, Date.parse(at));
      // The outcome begins with the number of dead letters, of which the entry may name only the first.
      if (details.filter !== undefined && Number.parseInt(outcome, 10) > ids.length)
        for await (const { id } of this.#selected(details.filter as LetterFilter, at)) this.#doubt(id, 'a discard');
    }
  }

  async #discard(id: string, discardedAt: number): Promise<void> {
    const { tasks, letters } = this.#instance.ports;
    const of = parseDeadLetterId(id);
    const task = of && partitionOf(of.task) === this.#partition ? await tasks.find(of.task) : undefined;
    if (of === undefined || task?.status !== 'dead' || task.deaths !== of.death) return;
    const diedAt = Date.parse(task.finished_at!);
    // A death that the recovery has restored has the time of the recovery.
    if (diedAt <= discardedAt || diedAt >= this.#state.loss!.at)
      await letters.settle([{ id, diedAt, ...of }], 'discarded');
  }

  /** The journal has only the digests of an edit, since it outlasts the erasure of a tenant. */
  async #findEdits(): Promise<void> {
    const { ports, config } = this.#instance;
    const digests = new Map<string, unknown>();
    for await (const { object, details } of this.#entries('letter.edit'))
      if (details?.after !== undefined) digests.set(object, details.after);
    if (digests.size === 0) return;
    const ids = [...digests.keys()];
    // A workflow that the recovery has restored gets a new dead letter under the same id.
    const coming = await waitForLetters({ ...ports, prefix: config.MUSTER_PREFIX }, { ids, unreadable: false });
    if (coming > 0) throw Recovering('a manager has yet to publish dead letters');
    const edited = await ports.letters.edited(ids);
    for (const [id, digest] of digests)
      if (!edited.get(id)?.edits.some(({ after }) => after === digest)) this.#doubt(id, 'an edit');
  }

  /** Repeating the whole erasure is left to an operator, because the tenant may have new work since. */
  async #findErasures(): Promise<void> {
    const { letters, recoveries } = this.#instance.ports;
    for await (const { object: tenant, outcome, at } of this.#entries(ERASE_ACTION)) {
      if (outcome !== 'done' || Date.parse(at) <= this.#state.erasedUntil) continue;
      await recoveries![this.#partition]!.markUnerased(tenant);
      for await (const letter of this.#selected({ tenant }, at)) await letters.settle([keyOf(letter)], 'discarded');
    }
  }

  async #findReplays(): Promise<void> {
    for await (const { object, at, details } of this.#entries('letter.replay')) {
      const filter = parseDeadLetterId(object) ? { ids: [object] } : (details?.filter as LetterFilter | undefined);
      for await (const letter of filter === undefined ? [] : this.#selected(filter, at))
        await this.#checkReplay(letter);
    }
  }

  async #checkReplay(letter: DeadLetter): Promise<void> {
    const { workflows, tasks, letters } = this.#instance.ports;
    const { id, task, root } = letter;
    if (task === undefined) return this.#doubt(id, 'a replay');
    await this.#catchUp(task, root ?? task);
    // The archive has the end of the replay.
    if ((await tasks.find(task))?.status === 'completed')
      return void (await letters.settle([keyOf(letter)], 'redriven'));
    const history = await workflows.find(task);
    // The replay of a workflow has been repeated from its history.
    if (history === undefined || history.isHidden) this.#doubt(id, 'a replay');
  }

  /** The earlier stages do not see a tree that Redis still takes for archived. */
  async #catchUp(task: string, root: string): Promise<void> {
    const { archives, tasks, workflows } = this.#instance.ports;
    for (const history of await workflows.findMany([...new Set([task, root])])) {
      if ((await tasks.find(history.id))?.status !== 'dead') continue;
      await archives![partitionOf(history.id)]!.restore(history.id);
      await catchUp(this.#instance, history, 0);
    }
  }

  #doubt(id: string, change: string): void {
    this.#doubts.set(id, (this.#doubts.get(id) ?? new Set<string>()).add(change));
  }

  async #hold(id: string, changes: string): Promise<void> {
    const { letters } = this.#instance.ports;
    const letter = await letters.find(id);
    const error = withoutStack(errorRecord(ChangeLost(changes)));
    if (letter === undefined || letter.error.message === error.message) return;
    const fingerprint = fingerprintOf(letter.reason, error);
    await letters.replace({ ...letter, fingerprint, error: { ...error, cause: letter.error } });
  }

  /** The dead letters of this partition that a filter would have selected at that time. */
  async *#selected(filter: LetterFilter, at: string): AsyncGenerator<DeadLetter> {
    for await (const page of pagesOf(this.#instance.ports, filter))
      yield* page.filter(({ task = '', died_at }) => died_at <= at && partitionOf(task) === this.#partition);
  }

  async *#entries(action: string, since = this.#state.reconciledUntil): AsyncGenerator<JournalEntry> {
    const { journal } = this.#instance.ports;
    const next = (after: string) => journal.read({ after, limit: PAGE, filter: { action, since } });
    for (let page = await next('0-0'); page.length > 0; page = await next(page.at(-1)!.id)) yield* page;
  }
}
