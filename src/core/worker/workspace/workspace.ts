// Makes the files in `context.workspace` live as long as the steps that wrote them.
//
// The record of a step includes what changed in the directory while its code ran. A later attempt begins with an empty
// directory, and applies those changes when it receives the step's result. Code outside steps runs again and writes its
// own files again, so it finds at every point what it found the first time. A step whose files cannot be saved fails.
import { basename } from 'node:path';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import type { Emitter } from '../../emitter.js';
import type { CoreInstance } from '../../instance.js';
import { WorkspaceLost, WorkspaceNotSaved } from '../../workflows/histories/errors.js';
import { byPlace, type Numbered, type StepEntry } from '../../workflows/histories/history.js';
import type { Progress } from '../../workflows/histories/progress/progress.js';
import type { FileChange, SavedFiles } from '../../workflows/histories/saved-files.js';
import type { Directory } from './directory.js';
import { type Loaded, type Missing, Restorer } from './restorer.js';
import { Storage } from './storage.js';
import { compare, type Listing, list, withOpaque } from './tree.js';

export interface WorkspaceHost {
  readonly id: string;
  readonly signal: AbortSignal;
  readonly client: { readonly instance: CoreInstance };
}

/** The files of one step, ready to be applied. */
interface Prepared {
  readonly step: Numbered<StepEntry>;
  readonly changes: readonly Loaded[];
}

export interface Saved {
  readonly files?: SavedFiles;
  /** Set if the step must fail, because some of its files were not saved. */
  readonly failure?: Error | undefined;
}

export class Workspace {
  readonly #host: WorkspaceHost;
  readonly #directory: Directory;
  #storage: Storage | undefined;
  #restorer: Restorer | undefined;
  /** The directory as of the last change that was saved, or that code outside steps made. */
  #listing: Listing = new Map();
  /** The changes of this attempt, in order. */
  readonly #changes: FileChange[] = [];
  /** The steps that have begun and are not recorded, each with the number of changes before it. */
  readonly #open = new Map<string, number>();
  #running = 0;
  /** The paths that could not be saved. The content of such a directory is not listed again. */
  readonly #unsaved = new Set<string>();
  /** The top-level folders whose content need not be saved. */
  readonly #dispensable = new Set<string>();
  /** Listings run one at a time. */
  #queue: Promise<void> = Promise.resolve();
  /** Set while a listing waits in the queue, so that steps which end together share it. */
  #nextSave: Promise<void> | undefined;
  #baseline: Promise<void> | undefined;
  /** The recorded steps whose files are not applied yet, in the order in which the code sees them. */
  readonly #pending = new Map<string, Prepared>();
  /** The same for ends that were saved before they had a position, by step. */
  readonly #unplaced = new Map<string, readonly Loaded[]>();
  readonly #loaded = new Map<string, Promise<Loaded>>();
  readonly #applied = new Set<string>();
  /** Recorded paths of the workspace that do not exist on this agent. */
  readonly #foreignPaths = new Set<string>();
  #isPathRecorded = false;
  /** The last use of a missing path. Each use is a new object. */
  #used: Missing | undefined;

  constructor(host: WorkspaceHost, directory: Directory) {
    this.#host = host;
    this.#directory = directory;
  }

  /** Whether the string contains the path of the workspace. */
  isNamedIn(text: string): boolean {
    return this.#directory.isMade && text.includes(basename(this.#directory.path));
  }

  /** Steps succeed even if these top-level folders cannot be saved. */
  dispenseWith(folders: readonly string[]): void {
    for (const folder of folders) this.#dispensable.add(folder);
  }

  /** For code that can do without a folder of the workspace, but not with part of it. */
  lacksPartOf(folder: string): boolean {
    return this.#restorer?.lacksPartOf(folder) === true;
  }

  /** Runs the code of a step, possibly again after a failure. Rejects with WORKSPACE_LOST if it used a missing file. */
  async run<T>(step: string, code: () => T | Promise<T>): Promise<T> {
    this.check();
    if (this.#open.size === 0 && this.#isTracked) this.#baseline = this.#enqueue(() => this.#skipChanges());
    if (!this.#open.has(step)) this.#open.set(step, this.#changes.length);
    const usedBefore = this.#used;
    this.#running += 1;
    try {
      if (this.#baseline !== undefined) await this.#baseline;
      const value = await code();
      this.check(usedBefore);
      return value;
    } catch (error) {
      throw this.explain(error, usedBefore);
    } finally {
      this.#running -= 1;
    }
  }

  /**
   * What to record with the end of a step. Returns undefined synchronously if the task has no workspace, and never
   * rejects. `keepsPath`: later attempts need this path even without files, since results or prompts may contain it.
   */
  save(step: string, keepsPath = true): Promise<Saved> | undefined {
    const since = this.#open.get(step);
    if (since !== undefined && this.#isTracked) return this.#save(step, since, keepsPath);
    this.#open.delete(step);
    return undefined;
  }

  /** Downloads the files of recorded steps. Call it before the code receives their results. */
  async prepare({ steps, waits }: Progress, task = this.#host.id): Promise<void> {
    // The record of a step includes the changes of the steps inside it.
    const own = [...steps.values()].filter(({ files, within = '' }) => files !== undefined && !steps.has(within));
    for (const step of own.sort(byPlace))
      this.#pending.set(step.name, { step, changes: await this.#prepare(step.files!, task) });
    for (const { ended } of waits.values())
      if (ended?.files !== undefined) this.#unplaced.set(ended.name, await this.#prepare(ended.files, task));
  }

  /**
   * The code receives the result of a step. Earlier steps that it has not reached keep their files too, except nested
   * ones, whose files belong to the step around them. Without `reached`, all steps count as earlier.
   */
  reach(reached?: Numbered<StepEntry>): void {
    this.#reachPlaced(reached);
    for (const [name, changes] of this.#unplaced)
      if (name === (reached?.name ?? name) && this.#unplaced.delete(name)) this.#apply(changes);
  }

  #reachPlaced(reached: Numbered<StepEntry> | undefined): void {
    for (const [name, { step, changes }] of this.#pending) {
      if (reached !== undefined && byPlace(step, reached) > 0) return;
      // The step was dropped, and has ended again.
      if (name === reached?.name && step.number !== reached.number) this.#pending.delete(name);
      else if (step.within === undefined || name === reached?.name) {
        this.#pending.delete(name);
        this.#apply(changes);
      }
    }
  }

  /** For the result of once(), which has no place in a history. */
  async restore(files: SavedFiles): Promise<void> {
    this.#apply(await this.#prepare(files, this.#host.id));
  }

  /** Throws WORKSPACE_LOST if code has used a missing file. */
  check(usedBefore = this.#used): void {
    this.#used = this.#restorer?.takeUsed() ?? this.#used;
    if (this.#used !== usedBefore) throw this.#lost(this.#used!);
  }

  /** WORKSPACE_LOST if a missing file has caused the error, and otherwise the error. */
  explain(error: unknown, usedBefore = this.#used): unknown {
    if (this.#restorer === undefined || this.#host.signal.aborted) return error;
    if (propertyOf(error, 'code') === WorkspaceLost.code) return error;
    this.#used = this.#restorer.takeUsed(error) ?? this.#used;
    if (this.#used !== usedBefore) return this.#lost(this.#used!, error);
    const path = [...this.#foreignPaths].find((each) => errorMessage(error).includes(each));
    return path === undefined ? error : this.#lost({ path, why: 'this agent has another WORKSPACE_DIR' }, error);
  }

  /** A step that outlives its attempt may still be recorded, so its files are saved first. Never rejects. */
  async remove(emitter: Emitter): Promise<void> {
    if (this.#running > 0 && this.#isTracked) void this.#saveChanges();
    await this.#enqueue(async () => {
      this.#listing = new Map();
      await this.#directory.remove(emitter);
    });
  }

  get #isTracked(): boolean {
    return this.#directory.isMade && this.#host.client.instance.config.MUSTER_MAX_WORKSPACE > 0;
  }

  get #store(): Storage {
    this.#storage ??= new Storage(this.#host.client.instance, this.#host.id);
    return this.#storage;
  }

  async #save(step: string, since: number, keepsPath: boolean): Promise<Saved> {
    await this.#saveChanges();
    this.#open.delete(step);
    const changes = this.#changes.slice(since);
    if (changes.length === 0 && (this.#isPathRecorded || !keepsPath)) return {};
    this.#isPathRecorded = true;
    for (const { id } of changes) this.#applied.add(id);
    const encoded = await this.#store.encode(changes);
    const failure = this.#failureOf(Array.isArray(encoded) ? encoded : changes);
    return { files: { path: this.#directory.path, changes: encoded }, failure };
  }

  /** A path that has been removed or saved since does not count. */
  #failureOf(changes: readonly FileChange[]): Error | undefined {
    const isNeeded = (path: string): boolean =>
      path === '.' || (this.#unsaved.has(path) && !this.#dispensable.has(path.split('/', 1)[0]!));
    for (const { written, unsaved } of changes) {
      const path = written.find(isNeeded);
      if (unsaved !== undefined && path !== undefined) return WorkspaceNotSaved(this.#host.id, path, unsaved);
    }
    return undefined;
  }

  #saveChanges(): Promise<void> {
    this.#nextSave ??= this.#enqueue(async () => {
      this.#nextSave = undefined;
      const before = this.#listing;
      await this.#skipChanges();
      const { written, removed } = compare(before, this.#listing);
      if (written.length + removed.length === 0) return;
      for (const change of await this.#store.save(this.#directory.path, written, removed)) {
        this.#changes.push(change);
        if (change.unsaved === undefined) for (const path of change.written) this.#unsaved.delete(path);
        else this.#leaveUnsaved(change);
      }
    });
    return this.#nextSave;
  }

  #leaveUnsaved({ written }: FileChange): void {
    for (const path of written) this.#unsaved.add(path);
    this.#listing = withOpaque(this.#listing, this.#unsaved);
  }

  /** Lists the directory, so that the changes so far belong to no later step. */
  async #skipChanges(): Promise<void> {
    this.#listing = await list(
      this.#directory.path,
      this.#listing,
      (path, stats) => (stats.isDirectory() && this.#unsaved.has(path)) || this.#restorer?.isMissing(path) === true,
    );
    for (const path of this.#unsaved) if (!this.#listing.has(path)) this.#unsaved.delete(path);
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    this.#queue = this.#queue.then(work);
    return this.#queue;
  }

  async #prepare({ path, changes }: SavedFiles, task: string): Promise<readonly Loaded[]> {
    const { signal, client } = this.#host;
    if (client.instance.config.MUSTER_MAX_WORKSPACE === 0) return [];
    // A record may choose the name of the directory only among those of this task.
    const name = basename(path);
    if (name.replace(/-\d+$/, '-') === `${task}-` && this.#directory.takeOver(name) !== path)
      this.#foreignPaths.add(path);
    const loaded: Loaded[] = [];
    for (const change of await this.#store.decode(changes, signal)) {
      if (this.#applied.has(change.id)) continue;
      if (!this.#loaded.has(change.id))
        this.#loaded.set(
          change.id,
          this.#store.load(change, () => this.#directory.scratchPath(), signal),
        );
      loaded.push(await this.#loaded.get(change.id)!);
    }
    signal.throwIfAborted();
    return loaded;
  }

  #apply(changes: readonly Loaded[]): void {
    this.#restorer ??= new Restorer(this.#directory.path);
    for (const change of changes) {
      if (this.#applied.has(change.id)) continue;
      this.#applied.add(change.id);
      this.#restorer.apply(change);
    }
  }

  #lost({ path, why }: Missing, cause?: unknown): Error {
    return WorkspaceLost(this.#host.id, path, why, cause === undefined ? {} : { cause });
  }
}
