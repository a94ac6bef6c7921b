// Finds, reads and discards dead letters, and declares what all dead-letter operations share.

import { waitForAll } from '../../base/async/wait-for-all.js';
import type { IncomingMessage } from '../../base/bus/port.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { inBatches } from '../../base/in-batches.js';
import { decompressed, withPlainBody } from '../../base/json/body.js';
import type { Values } from '../../core/data/values/values.js';
import type { Emitter } from '../../core/emitter.js';
import type { CorePorts } from '../../core/instance.js';
import { labelDigests } from '../../core/journal/label-digests.js';
import type { NewJournalEntry } from '../../core/journal/store.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { below, labeled } from '../../core/queue/dead-letters/entries.js';
import { type EditedBody, keyOf, type LetterRange } from '../../core/queue/dead-letters/store.js';
import { MAX_EXAMINED } from '../../core/queue/deliver/read-message.js';
import type { Outcomes } from '../../core/queue/waits/outcomes.js';
import type { TaskStore } from '../../core/stores.js';
import type { Reports } from '../../core/tasks/bus-only/reports.js';
import type { TaskCommands } from '../../core/tasks/commands.js';
import { hasLabels } from '../../core/tasks/queries/records.js';
import { idsOfSource } from '../../core/tasks/source-id.js';
import type { LabelFilter } from '../../core/tasks/views/list.js';
import type { EventEnds } from './canary.js';
import { labelsOfLetters } from './labels.js';
import { containsText, type LetterFilter, matches, namesOf } from './rules/filter.js';
import { nameOf, scanQueue } from './scan-queue.js';
import { type Visit, type WalkOptions, walkQueue } from './walk.js';

export interface LetterDeps
  extends Pick<CorePorts, 'tasks' | 'agents' | 'workflows' | 'turns' | 'schedules' | 'letters' | 'journal'>,
    Pick<CorePorts, 'bus' | 'clock' | 'random' | 'names'> {
  readonly emitter: Emitter;
  readonly taskCommands: TaskCommands;
  readonly outcomes: Outcomes;
  /** Handles replayed reports of bus-only agents. */
  readonly reports: Reports;
  /** Delivers the row of the outbox that is the body of a dead letter. Resolves to its task, unless it is an event. */
  readonly replayOutboxRow: (body: string) => Promise<string | undefined>;
  /** For the canary of a replay. */
  readonly watchEventEnds: () => Promise<EventEnds>;
  readonly prefix: string;
  readonly maxPayload: number;
  readonly values: Values;
  /** The actor recorded in the journal. */
  readonly actor: string;
}

/** Maximum number of ids in one journal entry. */
const MAX_JOURNAL_IDS = 100;
/** How long to wait for other consumers of the queue. */
const CLEAR_MS = 5000;
/** How much of a queue is read to remove messages. */
const MIN_SEARCHED = 100;
const SEARCHED_PER_MESSAGE = 20;
/** Bodies read concurrently. */
const BATCH = 100;

export type LetterOrder = Pick<LetterRange, 'oldestFirst' | 'before' | 'pageSize' | 'names'>;

/** The dead letters that match a filter, by default oldest first. */
export async function selectLetters(
  deps: Pick<LetterDeps, 'letters' | 'tasks'>,
  filter: LetterFilter,
  limit = Number.POSITIVE_INFINITY,
  order: LetterOrder = {},
): Promise<DeadLetter[]> {
  const found: DeadLetter[] = [];
  for await (const page of pagesOf(deps, filter, { pageSize: limit, ...order })) {
    found.push(...page);
    if (found.length >= limit) break;
  }
  return found.slice(0, limit);
}

/**
 * Like `selectLetters`, but page by page to bound memory use. `text` is matched against the entire body of a task. For
 * other dead letters only the excerpt is searched, because the rest of the body is only in RabbitMQ.
 */
export async function* pagesOf(
  { letters, tasks }: Pick<LetterDeps, 'letters' | 'tasks'>,
  { text, ids, labels, sourceId, ...filter }: LetterFilter,
  order: LetterOrder = {},
): AsyncGenerator<readonly DeadLetter[]> {
  const { since, until, tenant, fingerprint, capability } = filter;
  const name = filter.task ?? filter.run;
  const sources = sourceId === undefined ? undefined : [sourceId, ...(await idsOfSource(tasks, sourceId, tenant))];
  const narrowed = sources?.flatMap((id) => [id, below(id)]) ?? (filter.unreadable ? indexedLabel(labels) : undefined);
  const names = ids ?? (name === undefined ? (order.names ?? narrowed) : [name]);
  const range = { oldestFirst: true, ...order, since, until, tenant, fingerprint, capability, names };
  const named = ids === undefined ? undefined : new Set(ids);
  const isNamed = (letter: DeadLetter): boolean =>
    named === undefined || namesOf(letter).some((name) => named.has(name));
  for await (const page of letters.all(range)) {
    let some = page.filter((letter) => isNamed(letter) && isFrom(letter, sources) && matches(letter, filter));
    if (labels !== undefined) some = await withLabels(tasks, some, labels);
    yield text === undefined ? some : await withText(tasks, some, text);
  }
}

const isFrom = (letter: DeadLetter, sources: readonly string[] | undefined): boolean =>
  sources === undefined ||
  [
    letter.task,
    letter.run,
    letter.root,
    letter.message_id,
    letter.published_as?.id,
    ...(letter.position?.ancestors ?? []),
  ].some((id) => id !== undefined && sources.includes(id));

function indexedLabel(labels: LabelFilter = {}): string[] | undefined {
  const [name, value] = Object.entries(labels).find(([, value]) => value !== null) ?? [];
  return name === undefined ? undefined : [labeled(name, value!)];
}

async function withLabels(tasks: TaskStore, some: readonly DeadLetter[], wanted: LabelFilter): Promise<DeadLetter[]> {
  const labels = await labelsOfLetters(tasks, some, Object.keys(wanted));
  return some.filter((_, i) => hasLabels(labels[i], wanted));
}

async function withText(tasks: TaskStore, some: readonly DeadLetter[], text: string): Promise<DeadLetter[]> {
  const wanted = text.toLowerCase();
  const found = await Promise.all(
    some.map(async (letter) => {
      if (containsText(letter, wanted)) return true;
      if (letter.task === undefined || letter.bytes <= Buffer.byteLength(letter.excerpt)) return false;
      return (await tasks.body(letter.task))?.toLowerCase().includes(wanted) === true;
    }),
  );
  return some.filter((_, i) => found[i]);
}

/** A dead letter with its body, or its edited body if it has one. */
export interface LetterWithBody {
  readonly letter: DeadLetter;
  /** Undefined if another consumer holds the message, or it was removed from the queue. */
  readonly body: Buffer | undefined;
  readonly edited: EditedBody | undefined;
  /** The queued message with that body. Set only for dead letters without a task. */
  readonly message?: IncomingMessage;
}

/**
 * Reads dead-letter bodies: those of tasks from the store in batches, and the rest from their queues, one queue at a
 * time. A body is decompressed if it then fits into a message.
 */
export async function readBodies(
  deps: Pick<LetterDeps, 'bus' | 'clock' | 'random' | 'tasks' | 'letters'> & Partial<Pick<LetterDeps, 'maxPayload'>>,
  chosen: readonly DeadLetter[],
  take: (opened: LetterWithBody) => Promise<void> | void,
  options: Pick<WalkOptions, 'maxWaitMs'> = {},
): Promise<void> {
  const { tasks, letters, maxPayload = MAX_EXAMINED } = deps;
  const queues = new Map<string, Map<string, DeadLetter>>();
  const edits = new Map<string, EditedBody>();
  for (const some of inBatches(chosen, BATCH)) {
    const edited = await letters.edited(some.map(({ id }) => id));
    const bodies = await Promise.all(
      some.map(({ id, task }) => edited.get(id)?.body ?? (task === undefined ? undefined : tasks.body(task))),
    );
    for (const [i, letter] of some.entries()) {
      const text = bodies[i];
      const about = edited.get(letter.id);
      // A dead letter without a task is replayed with its original headers, so the message is read from the queue even
      // if the body was edited.
      if (text !== undefined && letter.task !== undefined)
        await take({ letter, body: Buffer.from(text), edited: about });
      else {
        if (about !== undefined) edits.set(letter.id, about);
        queues.getOrInsertComputed(letter.queue, () => new Map()).set(nameOf(letter), letter);
      }
    }
  }
  for (const [queue, wanted] of queues) {
    const visit: Visit = async (some) => {
      for (const { letter: seen, message: queued } of some) {
        const letter = wanted.get(nameOf(seen));
        if (letter === undefined) continue;
        wanted.delete(nameOf(seen));
        const edited = edits.get(letter.id);
        const message =
          edited === undefined ? decompressed(queued, maxPayload) : withPlainBody(queued, Buffer.from(edited.body));
        await take({ letter, body: message.body, edited, message });
      }
      return { take: some.map(() => false), enough: wanted.size === 0 };
    };
    await walkQueue(deps, queue, visit, options);
    for (const letter of wanted.values()) {
      const edited = edits.get(letter.id);
      await take({ letter, body: edited === undefined ? undefined : Buffer.from(edited.body), edited });
    }
  }
}

/** The fields that locate a dead letter's message in its queue. A full dead letter takes several KiB of memory. */
export type MessageKey = Pick<DeadLetter, 'id' | 'died_at' | 'queue'>;
export const messageKeyOf = ({ id, died_at, queue }: DeadLetter): MessageKey => ({ id, died_at, queue });

/**
 * Removes the messages of replayed or discarded dead letters from their queues. A queue can only be read from its head,
 * so this leaves the messages that are far behind it to the managers.
 */
export async function removeMessages(
  deps: LetterDeps,
  settled: readonly MessageKey[],
  signal?: AbortSignal,
): Promise<void> {
  for (const [queue, letters] of Map.groupBy(settled, (letter) => letter.queue)) {
    const wanted = new Set(letters.map((letter) => nameOf(letter)));
    const maxSeen = MIN_SEARCHED + SEARCHED_PER_MESSAGE * wanted.size;
    await scanQueue(deps, queue, { wanted, maxSeen, signal, maxWaitMs: CLEAR_MS });
  }
}

export interface Discarded {
  readonly discarded: readonly string[];
}

/**
 * Discards dead letters, one page at a time. Dependent tasks that failed with them stay failed. An import can restore a
 * discarded dead letter.
 */
export async function discardLetters(
  deps: LetterDeps,
  filter: LetterFilter,
  reason: string,
  limit = Number.POSITIVE_INFINITY,
): Promise<Discarded> {
  if (reason.trim() === '')
    throw InvalidInput('The reason', 'it is empty; give a reason for discarding these dead letters');
  const { letters, emitter } = deps;
  const settled: MessageKey[] = [];
  let left = limit;
  let label_digests: string[] | undefined;
  try {
    for await (const page of pagesOf(deps, filter)) {
      const chosen = page.slice(0, left);
      left -= chosen.length;
      if (settled.length === 0) label_digests = await labelDigestsOf(deps, chosen);
      const was = await letters.settle(chosen.map(keyOf), 'discarded');
      const discarded = chosen.filter((_, i) => was[i]);
      for (const letter of discarded) {
        settled.push(messageKeyOf(letter));
        emitter.emit('letter.discarded', { letter: letter.id, capability: letter.capability, reason });
      }
      const act = { act: 'discarded', by: deps.actor, reason } as const;
      await waitForAll(discarded.flatMap(({ task }) => (task === undefined ? [] : [deps.tasks.addAct(task, act)])));
      if (left <= 0) break;
    }
  } finally {
    // Written even after an error, because these dead letters have been discarded.
    const ids = settled.map(({ id }) => id);
    await addToJournal(deps, {
      action: 'letter.discard',
      ...journalSubject(ids, { filter, label_digests }),
      reason,
      outcome: `${ids.length} discarded`,
    });
  }
  await removeMessages(deps, settled);
  return { discarded: settled.map(({ id }) => id) };
}

/** How the journal names the dead letters of one action. */
export function journalSubject(
  ids: readonly string[],
  details: { readonly filter: LetterFilter; readonly to?: unknown; readonly label_digests: string[] | undefined },
): Pick<NewJournalEntry, 'object' | 'details'> {
  const object = ids.length === 1 ? ids[0]! : `${ids.length} letters`;
  return { object, details: { ...details, ids: ids.slice(0, MAX_JOURNAL_IDS) } };
}

/** What lets a filter by label find an action on these dead letters in the journal. */
export async function labelDigestsOf({ tasks }: LetterDeps, letters: readonly DeadLetter[]) {
  return labelDigests(await labelsOfLetters(tasks, letters.slice(0, MAX_JOURNAL_IDS)));
}

export async function addToJournal(
  { journal, actor }: LetterDeps,
  entry: Omit<NewJournalEntry, 'actor'>,
): Promise<void> {
  await journal.append({ actor, ...entry });
}
