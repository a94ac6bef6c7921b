// The state that results from reading the entries of a history in order. The other files here are its parts.

import { strictest, type Untrusted } from '../../../queue/task/untrusted/contract.js';
import type { StepKind, StepRole } from '../contract.js';
import { hasResult } from '../followers.js';
import {
  byPlace,
  type Entry,
  type FailingAttempt,
  isInternal,
  type Numbered,
  placeOf,
  type RetryEntry,
  type StepEntry,
  type TimedEnd,
  type WaitEntry,
} from '../history.js';
import { decodeNotes, type Note } from '../notes.js';
import { impliedRole } from '../release-0.2/implied-role.js';
import { CodeFacts } from './code-facts.js';
import { Compensation } from './compensation.js';
import { LockSections } from './lock-sections.js';
import { Messages } from './messages.js';
import { Repeats } from './repeats.js';

/** The steps that the code is expected to reach again. */
export type Replayed = Pick<Progress, 'steps' | 'waits'>;

/** The current state of a history. */
/** See WaitEntry.saved. A reader that does not load large values sees the reference in the end. */
function withEnd(wait: WaitEntry): WaitEntry {
  const { saved, output, output_blob } = wait;
  return saved === undefined ? wait : { ...wait, ended: { ...saved, output, output_blob } as TimedEnd };
}

export class Progress {
  /** Steps that ended, by name, in the order of the history. */
  readonly steps = new Map<string, Numbered<StepEntry>>();
  /** Steps that have begun and not ended, by name. */
  readonly waits = new Map<string, Numbered<WaitEntry>>();
  /** The latest retry of each step that has not ended, by name. */
  readonly retries = new Map<string, RetryEntry>();
  /** Format 1: the saved values of steps in progress, by key. */
  readonly begun = new Map<string, Numbered<{ readonly output: unknown }>>();
  /** See WaitEntry.digest. By step, even if that has ended or is repeated, since it keeps its task. */
  readonly digests = new Map<string, string>();
  readonly messages = new Messages();
  readonly repeats = new Repeats(this.steps);
  readonly compensation = new Compensation();
  readonly locks = new LockSections(this.steps);
  readonly code = new CodeFacts();
  readonly times = {
    /** When an operator last restored an earlier step or ended a pause, by the clock of the history's store. */
    continuedAt: 0,
    /** When a step last succeeded. A wait counts when it is stored, which may be long after it ended. */
    advancedAt: 0,
    /** When a step last succeeded or a wait began. 0 if a step has failed since then. */
    progressedAt: 0,
  };
  /** See Notes.halted. */
  readonly halted = new Set<string>();
  /** The mark of the task. The history has a copy, since it may outlast the task store. */
  untrusted: Untrusted | undefined;
  /** For a fork: the records of the calls that its original made through `context.client` before the point, by key. */
  inheritedCalls: Readonly<Record<string, string>> = {};
  /** How many entries were read. */
  length = 0;
  /** The position of the last `wait` entry. */
  lastWaitAt = 0;
  #completions: Numbered<StepEntry>[] | undefined;
  readonly #roles = new Map<string, StepRole>();
  /** The waits of sleeps that ended. A restore to a position between the two resumes the timer. */
  readonly #timers = new Map<string, Numbered<WaitEntry>>();
  readonly #final = new Set<string>();
  /** The last `repeat` with `after`, until one of its steps changes or steps are restored or undone. */
  #revocable: { readonly after: FailingAttempt; readonly names: Set<string>; readonly revoke: () => void } | undefined;

  /** Reads the next entry. `storedAt`: when the store appended it. Returns it if it is the end of a step. */
  add(entry: Entry, storedAt = 0): Numbered<StepEntry> | undefined {
    this.length += 1;
    const number = this.length;
    // A message marks the task only once a step has received it.
    if (entry.kind !== 'message' && 'untrusted' in entry) this.untrusted = strictest([this.untrusted, entry.untrusted]);
    switch (entry.kind) {
      case 'wait':
        if (!entry.nested) this.#onBegun(entry.step);
        this.compensation.onContinued();
        this.compensation.followers.delete(entry.step);
        this.#changes(entry.step);
        this.lastWaitAt = number;
        if (this.steps.delete(entry.step)) this.#completions = undefined;
        this.halted.delete(entry.step);
        this.waits.set(entry.step, { ...withEnd(entry), number });
        this.code.owners.add(entry.step, entry.for);
        if (entry.role !== undefined) this.#roles.set(entry.step, entry.role);
        if (entry.digest !== undefined) this.digests.set(entry.step, entry.digest);
        if (entry.identity !== undefined) this.code.starts.set(entry.step, this.waits.get(entry.step)!);
        if (entry.for !== 'step') this.times.progressedAt = Math.max(entry.at, storedAt);
        if (entry.for === 'approval') this.messages.requested.add(entry.target!);
        if (entry.for === 'lock') this.locks.hasLocks = true;
        return undefined;
      case 'message':
        this.messages.receive({ ...entry, number });
        return undefined;
      case 'answer':
        this.messages.addAnswer({ ...entry, number });
        return undefined;
      case 'final':
        for (const note of decodeNotes(entry)) this.#note(note, number);
        return undefined;
      case 'begun':
        this.begun.set(entry.name, { output: entry.output, number });
        return undefined;
      case 'repeat': {
        const { after, names } = entry;
        const revocable = after && { after, names: new Set(names), revoke: this.#save(names) };
        for (const name of names) this.repeats.repeat(name, entry, () => this.#drop(name, entry.keepsKeys === true));
        if (entry.outdated) this.compensation.onContinued();
        if (entry.calls !== undefined) this.inheritedCalls = entry.calls;
        if (revocable !== undefined) this.#revocable = revocable;
        return undefined;
      }
      case 'reinstate':
        this.#completions = undefined;
        this.#revocable?.revoke();
        this.#revocable = undefined;
        return undefined;
      case 'undo':
        this.#revocable = undefined;
        this.compensation.onUndo(number, entry.names, this.#dependentsOf(entry.names));
        this.compensation.later = this.#workAfter(entry.names, () => true).names;
        for (const name of [...(this.locks.hasLocks ? this.locks.sectionsAround(entry.names) : []), ...entry.names]) {
          if (entry.keepsPlaces) this.repeats.keepPlace(name);
          this.repeats.keepEnd(name);
          this.compensation.countUndo(name);
          this.#drop(name);
        }
        return undefined;
      case 'overtake':
        for (const [name, { place, beganAt }] of this.repeats.places)
          this.repeats.places.set(name, { place: Math.max(place, entry.place), beganAt });
        return undefined;
      case 'restore':
        this.#completions = undefined;
        this.#revocable = undefined;
        this.#restore(entry);
        this.times.continuedAt = storedAt;
        return undefined;
      case 'resume':
        this.times.continuedAt = storedAt;
        return undefined;
      case 'retry':
        this.compensation.followers.delete(entry.step);
        this.#changes(entry.step);
        this.waits.delete(entry.step);
        this.retries.set(entry.step, entry);
        this.code.owners.add(entry.step, 'step');
        this.times.progressedAt = 0;
        return undefined;
      case 'node':
      case 'checkpoint':
      case 'change':
        return undefined;
      default:
        if (entry.within === undefined) this.#onBegun(entry.name);
        if (this.repeats.isAdvance(entry)) this.times.advancedAt = Math.max(entry.at ?? 0, storedAt);
        this.times.progressedAt = entry.error === undefined ? this.times.advancedAt : 0;
        this.compensation.onContinued();
        this.compensation.followers.onEnded(entry, this.repeats.earlierEnds.get(entry.name));
        // In format 1, a receiver may have used the step already.
        if (entry.at !== undefined) this.code.owners.add(entry.name, entry.kind);
        if (entry.role !== undefined) this.#roles.set(entry.name, entry.role);
        return this.#end({ number, ...entry });
    }
  }

  /**
   * The ends that a replay of the code reaches, in the order in which it gets them. The array only grows: any other
   * change, and the drop of a wait, replaces it.
   */
  get completions(): readonly Numbered<StepEntry>[] {
    this.#completions ??= [...this.steps.values()].filter(({ within }) => within === undefined).sort(byPlace);
    return this.#completions;
  }

  /** Whether a compensation has undone a step, and has not finished. */
  get isUndoing(): boolean {
    return [...this.steps.values()].some(({ number }) => this.compensation.undoneEnds.has(number));
  }

  /** The attempt whose failed steps an entry 'reinstate' would bring back. */
  get failingAttempt(): FailingAttempt | undefined {
    return this.#revocable?.after;
  }

  roleOf(name: string): StepRole {
    return this.#roles.get(name) ?? impliedRole(name);
  }

  /** Whether a step has ever begun, as far as the history shows. */
  knows(name: string): boolean {
    return this.steps.has(name) || this.waits.has(name) || this.retries.has(name) || this.repeats.isRepeated(name);
  }

  /** The steps that it knows, and that have not ended. */
  unfinished(): string[] {
    return [...this.waits.keys(), ...this.retries.keys(), ...this.repeats.dropped.keys()].filter(
      (name) => !this.steps.has(name),
    );
  }

  /** The application's steps that would begin again with the idempotency key of a run that has finished or failed. */
  reusingKeys(): string[] {
    return [...new Set([...this.repeats.keptKeys, ...this.retries.keys()])].filter(
      (name) => !this.steps.has(name) && !this.waits.has(name) && this.isOfApplication(name),
    );
  }

  /** False for the steps of `context` and of libraries. */
  isOfApplication(name: string): boolean {
    return !isInternal(name) && this.roleOf(name) === 'application';
  }

  /** Whether the code has acted on the failure of a step. Format 1 keeps only such failures. */
  isFinal(name: string): boolean {
    return this.#final.has(name) || this.steps.get(name)?.at === undefined;
  }

  /** The steps that have been declared final, in that order. */
  get finalSteps(): Iterable<string> {
    return this.#final;
  }

  /** The steps whose ends the code sees after an entry. */
  after(entry: number): Numbered<StepEntry>[] {
    const point = this.pointAt(entry);
    return [...this.steps.values()].filter((step) => byPlace(step, point) > 0);
  }

  /** An entry with its place, if it is the end of a repeated step. */
  pointAt(entry: number): Numbered<object> {
    return [...this.steps.values()].find(({ number }) => number === entry) ?? { number: entry };
  }

  #onBegun(name: string): void {
    if (this.code.missed.size > 0 && !this.knows(name)) this.code.missed.clear();
  }

  #note(note: Note, number: number): void {
    const { kind, value } = note;
    const { code, compensation, repeats } = this;
    switch (kind) {
      case 'steps':
        for (const name of value) this.#final.add(name);
        break;
      case 'halted':
        for (const name of value) this.halted.add(name);
        break;
      case 'unread':
        this.messages.ignored = value;
        break;
      case 'rejected':
        this.messages.rejections.set(value.step, value.why);
        break;
      case 'reread': {
        const step = this.steps.get(value.step);
        if (step !== undefined) this.steps.set(value.step, { ...step, reading: value.reading });
        this.#completions = undefined;
        break;
      }
      case 'abandoned':
        repeats.abandoned = value;
        break;
      case 'edit':
        repeats.editedIn = value.letter;
        for (const task of repeats.failedTasks.values()) repeats.outdatedTasks.add(task);
        compensation.followers.onEdited(value.renews);
        break;
      default:
        code.add(note, number);
        compensation.add(note);
    }
  }

  #end(entry: Numbered<StepEntry>): Numbered<StepEntry> {
    const place = (this.repeats.places.get(entry.within ?? entry.name) ?? this.repeats.places.get(entry.name))?.place;
    const step = place === undefined ? entry : { ...entry, place };
    this.repeats.places.delete(step.name);
    this.locks.onEnded(step);
    this.#changes(step.name);
    this.code.heldAt = undefined;
    const wait = this.waits.get(step.name);
    if (wait?.for === 'sleep') this.#timers.set(step.name, wait);
    this.waits.delete(step.name);
    this.retries.delete(step.name);
    if (this.steps.delete(step.name) || place !== undefined) this.#completions = undefined;
    if (step.within === undefined) this.#completions?.push(step);
    this.steps.set(step.name, step);
    this.messages.onEnded(step);
    return step;
  }

  #restore({ to, renews, events = [] }: Extract<Entry, { kind: 'restore' }>): void {
    const dropped = this.after(to);
    const last = placeOf(this.pointAt(to));
    const timers = [...this.waits.values(), ...dropped.flatMap(({ name }) => this.#timers.get(name) ?? [])];
    for (const { name } of dropped) this.#drop(name);
    this.repeats.onRestored(last, dropped, renews);
    this.waits.clear();
    this.retries.clear();
    for (const wait of timers) if (wait.for === 'sleep' && wait.number <= last) this.waits.set(wait.step, wait);
    for (const [key, { number }] of this.begun) if (number > to) this.begun.delete(key);
    this.code.patches = this.code.patches.filter(({ number }) => number <= to);
    this.messages.onRestored(dropped, events);
  }

  /**
   * Only work depends on a result. Events, timers and decisions are facts, the keys of `context` steps name one effect
   * for the whole task, and the request of a model call shows what it depends on.
   */
  #dependentsOf(undone: readonly string[]): string[] {
    const { compensation } = this;
    const { names, aiSteps } = this.#workAfter(undone, (end) => compensation.renewsKeys || hasResult(end));
    for (const name of aiSteps) compensation.mayBeOutdated.add(name);
    return names;
  }

  /** The work that began after the first of the undone steps that `counts`. */
  #workAfter(undone: readonly string[], counts: (end: StepEntry) => boolean): { names: string[]; aiSteps: string[] } {
    const names = new Set(undone);
    const ends = undone.flatMap((name) => this.steps.get(name) ?? []);
    const [first] = ends.filter(counts).sort(byPlace);
    if (first?.at === undefined) return { names: [], aiSteps: [] };
    const isLater = (beganAt: number, entry: Numbered<object>): boolean =>
      beganAt >= first.at! && byPlace(entry, first) > 0;
    const later: { name: string; kind: StepKind; within?: string | undefined }[] = [
      ...[...this.steps.values()].filter((step) => isLater((step.at ?? 0) - (step.ms ?? 0), step)),
      ...[...this.waits.values()].flatMap((wait) =>
        isLater(wait.at, wait) ? { name: wait.step, kind: wait.for } : [],
      ),
    ];
    const work: readonly StepKind[] = ['step', 'task', 'vote', 'update'];
    // The files that a tool has saved would replace those of the repeated step.
    const hadFiles = ends.some(({ files }) => files !== undefined);
    const isAiStep = (name: string): boolean => this.roleOf(name) !== 'application';
    const isKept = (name: string): boolean =>
      isInternal(name) || names.has(name) || (isAiStep(name) && !(hadFiles && this.steps.get(name)?.files));
    return {
      names: later.flatMap(({ name, kind, within = '' }) =>
        work.includes(kind) && !isKept(name) && !isAiStep(within) ? name : [],
      ),
      aiSteps: later.map(({ name }) => name).filter(isAiStep),
    };
  }

  /** Returns a function that reverses #drop() of these steps. */
  #save(names: readonly string[]): () => void {
    const { steps, waits } = this;
    const maps: Map<string, unknown>[] = [steps, waits, this.#timers, ...this.repeats.revocable];
    const saved = maps.flatMap((map) => names.map((name) => ({ map, name, value: map.get(name) })));
    const final = names.filter((name) => this.#final.has(name));
    return () => {
      for (const { map, name, value } of saved)
        if (value === undefined) map.delete(name);
        else map.set(name, value);
      for (const name of final) this.#final.add(name);
      sortByPosition(steps);
      sortByPosition(waits);
    };
  }

  #changes(name: string): void {
    this.locks.onChanged(name);
    if (this.#revocable?.names.has(name)) this.#revocable = undefined;
  }

  #drop(name: string, keepsKey = false): void {
    this.#changes(name);
    this.#completions = undefined;
    this.steps.delete(name);
    this.waits.delete(name);
    this.#timers.delete(name);
    this.compensation.mayBeOutdated.delete(name);
    this.#final.delete(name);
    this.code.mismatches.delete(name);
    this.repeats.onDropped(name, keepsKey);
    if (!keepsKey) this.compensation.followers.delete(name);
  }
}

function sortByPosition<T>(map: Map<string, Numbered<T>>): void {
  const sorted = [...map].sort(([, a], [, b]) => a.number - b.number);
  map.clear();
  for (const [name, entry] of sorted) map.set(name, entry);
}
