// Reads and appends to the history of a task for one attempt. `progress` always reflects a prefix of the stored
// history: an entry is added to it only after it is stored, at the position that the store gave it.

import { nextMicrotask } from '../../../base/async/event-loop.js';
import { ValueTooLarge } from '../../data/values/errors.js';
import { blobBytes } from '../../data/values/values.js';
import type { HistoryMark } from '../../ports/recovery/store.js';
import { LeaseLost } from '../../queue/task/errors.js';
import { levelField } from '../../queue/task/rules/level.js';
import { isStricter, passedOn } from '../../queue/task/untrusted/contract.js';
import type { ObservedTask } from '../../tasks/effects/store.js';
import type { StateData } from '../histories/contract.js';
import { WorkflowFull } from '../histories/errors.js';
import type { Entry, Numbered, StepEntry } from '../histories/history.js';
import { hasEntry, markOf } from '../histories/history-marks.js';
import { writeOwn } from '../histories/ownership.js';
import { Progress } from '../histories/progress/progress.js';
import { isCancelledByCaller } from '../histories/rules.js';
import { type Change, MAX_HISTORY, type StoredWorkflow, type WorkflowStore } from '../histories/store.js';
import { failedWith } from './failures.js';
import { keepHistory, takeHistory } from './history-cache.js';
import type { Host } from './host.js';
import { throughDatabaseOutages, throughOutages } from './outage.js';

const READ_BATCH = 5000;
const WRITE_BATCH = 500;
/** The tables of an empty Progress. */
const PROGRESS_BYTES = 16_384;
/** The range of batch numbers that belongs to one turn of an attempt. */
const BATCHES_PER_TURN = 1_000_000;

type Fields = NonNullable<Change['set']>;

export interface HistoryListener {
  /** A step has ended. Called in the order of the history. */
  onStep(step: Numbered<StepEntry>): void;
  /** `workflow` was read again. */
  onRefreshed(): void;
  /** Fields to store with the next write. */
  fields(): Fields;
  /** Adds what only the engine knows about the step of an entry. */
  marked(entry: Entry): Entry;
}

interface Append {
  readonly entries: readonly Entry[];
  readonly set: Fields | undefined;
}
type Job = { readonly resolve: () => void; readonly reject: (error: unknown) => void } & (
  | Append
  | { readonly alone: () => Promise<void> }
);

export class History {
  progress = new Progress();
  /** As of the last response of the store. */
  workflow: StoredWorkflow;
  listener: HistoryListener | undefined;
  /** Receives the last entry of each write. See lost-steps.ts. */
  onWritten: ((mark: HistoryMark) => void) | undefined;
  /** This is the first attempt after a replay. */
  wasDead = false;
  readonly #host: Host;
  readonly #store: WorkflowStore;
  /** undefined: it is the history of another task, whose attempts are not fenced. */
  readonly #token: number | undefined;
  readonly #jobs: Job[] = [];
  #isWorking = false;
  #isClosed = false;
  #batch = 0;
  #lastEntry = '';
  /** The size of the values in `progress` that are in the blob store, which `workflow.bytes` does not count. */
  #blobBytes = 0;

  private constructor(host: Host, workflow: StoredWorkflow, token: number | undefined) {
    this.#host = host;
    this.#store = host.client.instance.ports.workflows;
    this.#token = token;
    this.workflow = workflow;
  }

  /** Takes over the history from earlier attempts, or creates it. */
  static async open(host: Host, task: ObservedTask, isWorkflow: boolean): Promise<History> {
    const { id, token, capability, signal, client } = host;
    const { instance } = client;
    const creates = { type: capability, hasTask: true, ifExists: 'write', isHidden: !isWorkflow } as const;
    // For a recovery of the task.
    const set = { ...levelField(host), ...(task.release !== undefined && { release: task.release }) };
    let wasDead = false;
    let batch = firstBatch(host);
    const fence = () => (host.turn === undefined ? { token } : { token, batch: ++batch });
    const opened = await throughDatabaseOutages(host, signal, async () => {
      let taken = await writeOwn(instance, id, task, {
        creates,
        ...fence(),
        ...((set.defaults ?? set.release) && { set }),
      });
      // The task has left its release since the last attempt.
      if (taken.outcome === 'written' && task.release === undefined && taken.workflow.release !== undefined)
        taken = await writeOwn(instance, id, task, { creates, ...fence(), set: { release: null } });
      if (taken.outcome !== 'written' || taken.workflow.status === 'running') return taken;
      wasDead = taken.workflow.status === 'failed';
      if (!isCancelledByCaller(taken.workflow))
        return writeOwn(instance, id, task, { creates, ...fence(), set: { status: 'running', ended: null } });
      // Redis has lost the cancellation.
      await instance.taskCommands.cancel(id);
      throw lose(host);
    });
    if (opened.outcome !== 'written') throw lose(host);
    // An HTTP agent can send its results to another API process.
    if (instance.ports.postgres !== undefined) host.onEnd?.(instance.ports.postgres.keepOpen());
    const history = new History(host, opened.workflow, token);
    history.wasDead = wasDead;
    history.#batch = batch;
    await history.#useCache();
    await history.#readNew();
    return history;
  }

  /** Reads the history of another task. undefined: it has none. */
  static async of(host: Host, id: string): Promise<History | undefined> {
    const { instance } = host.client;
    const found = await throughOutages(instance, host.signal, () => instance.ports.workflows.find(id));
    if (found === undefined) return undefined;
    const history = new History(host, found, undefined);
    await history.#readNew();
    return history;
  }

  /** For a turn after the end of its attempt. undefined: there is no history, or a later attempt has taken it over. */
  static async ofPastAttempt(host: Host): Promise<History | undefined> {
    const { instance } = host.client;
    const found = await throughOutages(instance, host.signal, () => instance.ports.workflows.find(host.id));
    if (found?.token !== host.token) return undefined;
    const history = new History(host, found, host.token);
    history.#batch = firstBatch(host);
    await history.#readNew();
    return history;
  }

  get isBusy(): boolean {
    return this.#isWorking;
  }

  /** Resolves once the entries are stored and in `progress`. Concurrent calls are written together, in order. */
  append(entries: readonly Entry[], set?: Fields): Promise<void> {
    return this.#enqueue({ entries, set });
  }

  /** Changes the state. `change` is called again if the state was changed concurrently. */
  update(change: (state: StateData) => StepEntry & { readonly state: StateData }): Promise<void> {
    const alone = async (): Promise<void> => {
      for (;;) {
        const { untrusted } = this.workflow;
        if (untrusted !== undefined) await this.#host.readUntrusted(untrusted);
        const entry = change(structuredClone(this.workflow.state));
        if (await this.#write([entry], { state: entry.state }, this.workflow.version)) return;
        await this.#refresh();
      }
    };
    return this.#enqueue({ alone });
  }

  /** Reads the entries that other writers have appended. */
  refresh(): Promise<void> {
    return this.#enqueue({ alone: () => this.#refresh() });
  }

  /** Whether the store had this entry when the history was last read, or has it now. */
  async has(mark: HistoryMark): Promise<boolean> {
    return mark.length === this.progress.length
      ? mark.digest === markOf(mark.length, this.#lastEntry).digest
      : this.#isStored(mark);
  }

  #isStored(mark: HistoryMark): Promise<boolean> {
    return this.#call(() => hasEntry(this.#store, this.workflow.id, mark));
  }

  /** Whether the stored history still begins with `progress`. `added`: what this attempt has just appended. */
  async #isContinuedBy({ entries, bytes }: StoredWorkflow, added: readonly string[]): Promise<boolean> {
    const { length } = this.progress;
    if (entries < length + added.length) return false;
    if (this.onWritten === undefined || length === 0) return true;
    // Otherwise there are entries of other writers, which may have taken the places of lost ones.
    const isOnlyWriter = bytes === added.reduce((sum, text) => sum + Buffer.byteLength(text), this.workflow.bytes);
    return isOnlyWriter || this.#isStored(markOf(length, this.#lastEntry));
  }

  /** An estimate of the memory that it occupies. A character may take twice as much there as in UTF-8. */
  get bytesInMemory(): number {
    return PROGRESS_BYTES + 2 * (this.workflow.bytes + this.#blobBytes + this.#lastEntry.length);
  }

  /** Offers the history to the next attempt on this agent. This attempt must not use it any more. */
  keep(): void {
    const { id, startedAt } = this.workflow;
    if (this.#isWorking || this.progress.length === 0) return;
    const cached = {
      progress: this.progress,
      startedAt,
      blobBytes: this.#blobBytes,
      lastEntry: this.#lastEntry,
    };
    keepHistory(this.#host.client.instance, id, cached, this.bytesInMemory);
  }

  /** Resolves when the pending writes have ended. */
  idle(): Promise<void> {
    return this.#enqueue({ alone: async () => undefined });
  }

  /** Ends a turn: finishes the pending writes, and offers the history to the next turn. Later calls never resolve. */
  async close(): Promise<void> {
    const idle = this.idle();
    this.#isClosed = true;
    await idle;
    this.keep();
  }

  #enqueue(job: Append | { readonly alone: () => Promise<void> }): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) return;
      this.#jobs.push({ resolve, reject, ...job });
      if (this.#isWorking) return;
      this.#isWorking = true;
      // The code may begin more steps before it awaits one.
      nextMicrotask(() => void this.#work());
    });
  }

  async #work(): Promise<void> {
    while (this.#jobs.length > 0) {
      const first = this.#jobs[0]!;
      let count = 1;
      if (!('alone' in first)) while (count < WRITE_BATCH && 'entries' in (this.#jobs[count] ?? {})) count += 1;
      const jobs = this.#jobs.splice(0, count);
      try {
        if ('alone' in first) await first.alone();
        else {
          const appends = jobs as readonly Append[];
          const entries = appends.flatMap((append) => append.entries);
          await this.#write(entries, Object.assign({}, ...appends.map(({ set }) => set)));
        }
        for (const { resolve } of jobs) resolve();
      } catch (error) {
        for (const { reject } of jobs) reject(error);
      }
    }
    this.#isWorking = false;
  }

  /** false: the state has another version. */
  async #write(given: readonly Entry[], set: Fields, version?: number): Promise<boolean> {
    const { id } = this.workflow;
    const { values } = this.#host.client.instance;
    const entries = given.map((entry) => this.listener?.marked(entry) ?? entry);
    const { untrusted } = this.#host;
    const isFirstMarked =
      untrusted !== undefined && entries.length > 0 && isStricter(untrusted, this.progress.untrusted);
    if (isFirstMarked) entries[0] = Object.assign({ untrusted }, entries[0]);
    const texts = entries.map((entry) => JSON.stringify(entry));
    for (const [i, text] of texts.entries()) {
      if (!values.isLarge(text)) continue;
      entries[i] = await values.throughOutages(() => this.#withinLimit(entries[i]!));
      // The result of another tree's task is copied, since that tree may expire first.
      const stored = await values.throughOutages(() => values.offloadFields(id, entries[i]!));
      this.#blobBytes += blobBytes(stored);
      texts[i] = JSON.stringify(stored);
    }
    this.#batch += 1;
    const change: Change = {
      entries: texts,
      set: Object.assign({}, this.listener?.fields(), set, isFirstMarked && { untrusted: passedOn(id, untrusted) }),
      ...(this.#token !== undefined && { token: this.#token, batch: this.#batch }),
      ...(version !== undefined && { version }),
    };
    const answer = await this.#call(() => this.#store.write(id, change));
    if (answer.outcome === 'changed') return false;
    if (answer.outcome === 'full') throw WorkflowFull(id, MAX_HISTORY);
    if (answer.outcome === 'stale') throw lose(this.#host);
    const expected = this.progress.length + entries.length;
    // The whole history is lost, possibly before it had any entry to mark.
    if (answer.outcome === 'unknown' && texts.length > 0) this.onWritten?.(markOf(expected, texts.at(-1)!));
    if (answer.outcome !== 'written' || !(await this.#isContinuedBy(answer.workflow, texts))) throw this.#rewound();
    this.workflow = answer.workflow;
    if (this.workflow.entries > expected) await this.#readNew();
    else for (const [i, entry] of entries.entries()) this.#add(entry, texts[i]!, this.workflow.updatedAt);
    if (entries.length > 0) this.onWritten?.(markOf(this.progress.length, this.#lastEntry));
    this.listener?.onRefreshed();
    return true;
  }

  /**
   * A code step fails if its result exceeds MUSTER_MAX_VALUE, unless its `undo` needs that result. The values of other
   * steps were accepted before. Without a blob store, only the limit of the whole history applies.
   */
  async #withinLimit(entry: Entry): Promise<Entry> {
    if (entry.kind !== 'step' || entry.undo) return entry;
    const { output = null, types: _, emitted: __, ...rest } = entry;
    const max = await this.#host.client.instance.values.maxInStore();
    const bytes = Buffer.byteLength(JSON.stringify(output));
    if (max === undefined || bytes <= max) return entry;
    const what = `The result of step '${entry.name}' of task '${this.workflow.id}'`;
    return { ...rest, ...failedWith(ValueTooLarge(what, bytes, max)) };
  }

  async #refresh(): Promise<void> {
    const found = await this.#call(() => this.#store.find(this.workflow.id));
    if (found === undefined || !(await this.#isContinuedBy(found, []))) throw this.#rewound();
    if (found.token > (this.#token ?? found.token)) throw lose(this.#host);
    this.workflow = found;
    await this.#readNew();
    this.listener?.onRefreshed();
  }

  async #useCache(): Promise<void> {
    const { id, startedAt } = this.workflow;
    const cached = takeHistory(this.#host.client.instance, id);
    if (cached?.startedAt !== startedAt) return;
    const [last] = await this.#call(() => this.#store.log(id, cached.progress.length - 1, 1));
    if (last?.text !== cached.lastEntry) return;
    this.progress = cached.progress;
    this.#lastEntry = cached.lastEntry;
    this.#blobBytes = cached.blobBytes;
  }

  async #readNew(): Promise<void> {
    const { id, entries } = this.workflow;
    const { signal, client } = this.#host;
    /** By position: why the result of a step could not be loaded. A later entry may drop that step. */
    const lost = new Map<number, unknown>();
    const load = (entry: Entry): Promise<Entry> =>
      client.instance.values.loadThroughOutages(entry, signal).catch((error) => {
        if (signal.aborted || entry.kind === 'message' || this.listener !== undefined) throw error;
        lost.set(this.progress.length + 1, error);
        return entry;
      });
    while (this.progress.length < entries) {
      const { length } = this.progress;
      const some = await this.#call(() => this.#store.log(id, length, Math.min(READ_BATCH, entries - length)));
      if (some.length === 0) throw this.#rewound();
      for (const { text, at } of some) {
        const entry = JSON.parse(text) as Entry;
        const bytes = blobBytes(entry);
        this.#blobBytes += bytes;
        this.#add(bytes === 0 ? entry : await load(entry), text, at);
      }
    }
    if (lost.size === 0) return;
    for (const { number } of this.progress.steps.values()) if (lost.has(number)) throw lost.get(number);
  }

  #add(entry: Entry, text: string, storedAt: number): void {
    this.#lastEntry = text;
    const step = this.progress.add(entry, storedAt);
    if (step !== undefined) this.listener?.onStep(step);
  }

  /**
   * Retries even after the attempt has ended: a step that finishes late has taken effect, and may have to be undone.
   */
  #call<T>(call: () => Promise<T>): Promise<T> {
    const { instance } = this.#host.client;
    return throughDatabaseOutages(this.#host, instance.ending, call);
  }

  /** The store has lost entries that the code has seen. The next attempt finds what is left. */
  #rewound(): Error {
    const why = LeaseLost(this.#host.id);
    this.#host.handBack(why);
    return why;
  }
}

/** A request that is delivered twice has one turn number. The random part keeps its writes from passing as repeats. */
const firstBatch = ({ turn, client }: Host): number =>
  turn === undefined ? 0 : Math.floor((turn + client.instance.ports.random() / 2) * BATCHES_PER_TURN);

/** Abandons an attempt that has been superseded, and returns the LEASE_LOST error. */
export function lose(host: Host): Error {
  const why = LeaseLost(host.id);
  host.abandon(why);
  return why;
}
