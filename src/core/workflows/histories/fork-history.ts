// Builds the history with which a fork begins.
//
// Invariant: the steps in effect are those that a restore to the same point would keep, at their original positions, and
// no entry refers to anything that belongs to the original: a blob, a workspace, a lock ticket or a task that could be
// replayed. The fork can therefore neither change the original, nor lose anything with it.
import { basename } from 'node:path';
import { ARTIFACT_PREFIX, type BlobRef } from '../../data/blobs/contract.js';
import type { CoreInstance } from '../../instance.js';
import { CALL } from '../../queue/task/rules/reserved-keys.js';
import type { StateData } from './contract.js';
import { CannotFork, WorkflowNotFound } from './errors.js';
import { type Entry, type MessageEntry, type Numbered, placeOf, type StepEntry } from './history.js';
import { encodeNote } from './notes.js';
import { Progress } from './progress/progress.js';
import type { RestorePoint } from './restore.js';
import type { FileChange, SavedFiles } from './saved-files.js';
import type { StoredWorkflow } from './store.js';

const READ_BATCH = 5000;
const MIN_DISTINCT_ID = 12;
/** Takes the position of an entry that is not copied. */
const BLANK: Entry = encodeNote('steps', []);
/** The records of a call; see attempt/recorded-calls.ts. */
const CALL_RECORD = new RegExp(`^(${CALL}[^:]+:\\d+)(?::result|:failure \\d+(?::thrown)?)?$`);

export interface ForkSource {
  readonly original: StoredWorkflow;
  readonly point: RestorePoint;
  /** The step or checkpoint at the point, if any. */
  readonly name: string | undefined;
  /** Whether the original has failed, and its compensation has not finished. */
  readonly isBeingUndone: boolean;
  readonly by: string;
}

export class ForkHistory {
  readonly #instance: CoreInstance;
  readonly #id: string;
  readonly #source: ForkSource;
  /** By name. */
  readonly #kept: ReadonlyMap<string, Numbered<StepEntry>>;
  /** The positions of the messages that those steps have received. */
  readonly #received = new Set<number | undefined>();
  readonly #workspaces = new Set<string>();
  /** By the key of the original blob. Steps that overlap in time refer to the same archive. */
  readonly #archives = new Map<string, BlobRef>();

  /** `id`: of the fork. Throws CANNOT_FORK. */
  constructor(instance: CoreInstance, id: string, source: ForkSource) {
    const { to, progress } = source.point;
    const later = new Set(progress.after(to));
    this.#instance = instance;
    this.#id = id;
    this.#source = source;
    this.#kept = new Map([...progress.steps].filter(([, step]) => !later.has(step)));
    for (const { kind, name, message, files } of this.#kept.values()) {
      if (kind === 'event') this.#received.add(message ?? progress.messages.events.get(name)?.number);
      if (files !== undefined) this.#workspaces.add(files.path);
    }
    this.#refuseUndone();
    this.#refuseOwnId();
  }

  /** The names of the events that the fork has already received. */
  get events(): string[] {
    const { events } = this.#source.point.progress.messages;
    return [...events.values()].flatMap(({ number, topic }) => (this.#received.has(number) ? topic : []));
  }

  get state(): StateData {
    return this.#relocated(this.#source.point.state);
  }

  /** The entries as JSON. It copies their blobs, and keeps the artifacts to which they refer. */
  async build(): Promise<string[]> {
    const { original, point, name = String(point.to), by } = this.#source;
    const { to, progress } = point;
    const texts: string[] = [];
    const copied = new Progress();
    for await (const entry of this.#prefix(copied)) texts.push(JSON.stringify(await this.#copy(entry, copied.length)));
    // The engine takes a step that the history does not know for one that was added to the code.
    const begun = [...progress.steps.keys(), ...progress.unfinished(), ...Object.keys(original.doing)];
    const names = [...new Set([...begun, ...copied.steps.keys(), ...copied.unfinished()])].filter(
      (step) => !this.#kept.has(step),
    );
    const calls = await this.#calls();
    const closing: Entry[] = [
      { kind: 'repeat', names, keepsPlaces: true, isOfFork: true, ...(calls && { calls }) },
      { kind: 'restore', name, to, renews: true, agent: by, state: this.state, fork_of: original.id },
    ];
    texts.push(...closing.map((entry) => JSON.stringify(entry)));
    for (const text of texts) await this.#instance.blobs.keepFor(this.#id, text);
    return texts;
  }

  /** With its own id, the fork's code would not recognize such a step. A short id may be a common word. */
  #refuseOwnId(): void {
    const { id } = this.#source.original;
    const { promptOf, readableName } = this.#instance.modules.stepNames;
    const hasId = ({ name, output }: StepEntry): boolean =>
      !/^#(result:|lock |unlock )/.test(name) && JSON.stringify([name, promptOf(name, output)]).includes(id);
    const found = id.length < MIN_DISTINCT_ID ? undefined : [...this.#kept.values()].find(hasId);
    if (found === undefined) return;
    throw CannotFork(
      id,
      `the name or the prompt of its step '${readableName(found.name)}' contains its id, which differs in a fork`,
      'Fork it from an earlier step, or from 0',
    );
  }

  /** The fork would either rely on an effect that no longer exists, or repeat steps before its point. */
  #refuseUndone(): void {
    const { original, point, isBeingUndone } = this.#source;
    const last = placeOf(point.progress.pointAt(point.to));
    const isLost = (step: Numbered<StepEntry>): boolean => placeOf(step) <= last && !this.#kept.has(step.name);
    const doomed = isBeingUndone ? [...this.#kept.values()].filter(({ undo }) => undo) : [];
    const [first] = [...point.undone.filter(isLost), ...doomed].sort((a, b) => placeOf(a) - placeOf(b));
    if (first === undefined) return;
    const { readableName } = this.#instance.modules.stepNames;
    throw CannotFork(
      original.id,
      `its step '${readableName(first.name)}' ${doomed.includes(first) ? 'is being' : 'has been'} undone`,
      `Fork it from an earlier step, or from 0, so that this step runs again`,
    );
  }

  /**
   * The entries up to the point, each after it was added to `copied`. They reach further if a kept step has ended later,
   * as a repeated step does.
   */
  async *#prefix(copied: Progress): AsyncGenerator<Entry> {
    const { original, point } = this.#source;
    const kept = [...this.#kept.values()];
    const end = kept.reduce((last, { number }) => Math.max(last, number), point.to);
    const isComplete = (): boolean =>
      copied.length >= end && kept.every(({ name, number }) => copied.steps.get(name)?.number === number);
    while (!isComplete()) {
      const page = await this.#instance.ports.workflows.log(original.id, copied.length, READ_BATCH);
      if (page.length === 0) throw WorkflowNotFound(original.id);
      for (const { text } of page) {
        const entry = JSON.parse(text) as Entry;
        copied.add(entry);
        yield entry;
        if (isComplete()) return;
      }
    }
  }

  async #copy(entry: Entry, number: number): Promise<Entry> {
    switch (entry.kind) {
      case 'message':
        return this.#received.has(number) ? this.#withOwnValues(entry) : BLANK;
      case 'answer':
        return BLANK;
      case 'wait':
        return this.#kept.has(entry.step) ? { ...entry, undo: undefined, ended: undefined } : BLANK;
      case 'retry':
        return this.#kept.has(entry.step) ? entry : BLANK;
      case 'repeat':
        // If the original is a fork too, #calls() selects among these records.
        return { ...entry, calls: undefined };
      case 'final':
        // The fork may run other code, which is not held.
        return { ...entry, heldAt: undefined };
      case 'begun':
      case 'change':
      case 'checkpoint':
      case 'node':
      case 'overtake':
      case 'reinstate':
      case 'restore':
      case 'resume':
      case 'undo':
        return entry;
      default:
        return this.#copyStep(entry, number);
    }
  }

  /** The fork neither undoes the step nor has its chunks. */
  async #copyStep({ undo: _, emitted: __, files, ...step }: StepEntry, number: number): Promise<StepEntry> {
    const { kind, name, at, ms, error, within, state } = step;
    // A step that is dropped, or has ended again, needs no result.
    if (this.#kept.get(name)?.number !== number) return { kind, name, at, ms, error, within, state };
    // If a step runs again after a failure, the engine retires the dead letter of its task.
    if (error !== undefined) step.task = undefined;
    else if (kind === 'lock') step.output = this.#withOwnTickets(step.output as Section);
    return { ...(await this.#withOwnValues(step)), files: files && (await this.#copyFiles(files)) };
  }

  /** An agent requests the ticket of a section in progress again before it runs any code. */
  #withOwnTickets(section: Section): Section {
    const own = (ticket: string): string => this.#id + ticket.slice(this.#source.original.id.length);
    return { ...section, ticket: own(section.ticket), within: section.within.map(own) };
  }

  async #withOwnValues<T extends StepEntry | MessageEntry>(entry: T): Promise<T> {
    const { values } = this.#instance;
    return values.offloadFields(this.#id, this.#relocated(await values.load(entry)));
  }

  /** A result may contain the path of the workspace, whose name begins with the id of its task. */
  #relocated<T>(value: T): T {
    if (this.#workspaces.size === 0) return value;
    const escaped = (path: string): string => JSON.stringify(path).slice(1, -1);
    let json = JSON.stringify(value);
    for (const path of this.#workspaces) {
      const name = basename(path);
      const own = path.slice(0, -name.length) + this.#id + name.slice(name.lastIndexOf('-'));
      json = json.replaceAll(escaped(path), () => escaped(own));
    }
    return JSON.parse(json);
  }

  async #copyFiles({ path, changes }: SavedFiles): Promise<SavedFiles> {
    const { blobs } = this.#instance;
    const isInline = Array.isArray(changes);
    const list: FileChange[] = isInline ? changes : JSON.parse((await blobs.read(changes as BlobRef)).toString());
    const own: FileChange[] = [];
    for (const { archive, ...change } of list)
      own.push({ ...change, archive: typeof archive === 'object' ? await this.#copyArchive(archive) : archive });
    return {
      path: this.#relocated(path),
      changes: isInline ? own : await blobs.put(this.#id, JSON.stringify(own), ARTIFACT_PREFIX),
    };
  }

  async #copyArchive(archive: BlobRef): Promise<BlobRef> {
    const { blobs } = this.#instance;
    if (!this.#archives.has(archive.blob))
      this.#archives.set(archive.blob, await blobs.put(this.#id, await blobs.stream(archive), ARTIFACT_PREFIX));
    return this.#archives.get(archive.blob)!;
  }

  /** The records of the calls that the code made before the point. A record without a place counts as one of them. */
  async #calls(): Promise<Record<string, string> | undefined> {
    const { original, point } = this.#source;
    if (point.to === 0) return undefined;
    const own = await this.#instance.ports.tasks.effects(original.id);
    const effects = new Map([...Object.entries(point.progress.inheritedCalls), ...own]);
    const earlier = [...effects].filter(([key]) => {
      const intent = effects.get(CALL_RECORD.exec(key)?.[1] ?? '');
      if (intent === undefined) return false;
      const { after } = JSON.parse(intent) as { readonly after?: string };
      return after === undefined || (this.#kept.get(after)?.number ?? point.to) !== point.to;
    });
    return earlier.length === 0 ? undefined : Object.fromEntries(earlier);
  }
}

/** The tickets in the result of a lock step. Each begins with the id of its task. */
interface Section {
  readonly ticket: string;
  readonly within: readonly string[];
}
