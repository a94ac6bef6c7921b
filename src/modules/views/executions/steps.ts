// Reduces a history to the times and ends of its steps. It keeps no results, so it is small enough to cache.
import type { Entry, RetryEntry, StepEntry, WaitEntry } from '../../../core/workflows/histories/history.js';
import { Labels, readableName } from '../../../integrations/ai/history/model-steps.js';
import { causeOf } from './causes.js';
import { GraphNodes } from './graph-nodes.js';
import { stepName } from './step-names.js';
import { addRun, type Note, newStep, type StepRecord } from './step-record.js';

export class StepLog {
  /** By name, in the order of their first entries. */
  readonly steps = new Map<string, StepRecord>();
  readonly notes: Note[] = [];
  /** How many entries were read. */
  length = 0;
  /** The position and time of each end of a step. */
  readonly #ends: [number: number, at: number][] = [];
  /** The position of the latest restore or fork. No code runs across one. */
  #restored = 0;
  readonly #labels = new Labels();
  readonly #nodes = new GraphNodes(this.steps);

  /** Reads the next entry. `storedAt`: when the store appended it. */
  add(entry: Entry, storedAt: number): void {
    this.length += 1;
    switch (entry.kind) {
      case 'wait':
        if ((entry.ended ?? entry.saved) === undefined) this.#wait(entry, storedAt);
        return;
      case 'retry':
        this.#retry(entry, storedAt);
        return;
      case 'repeat':
      case 'undo':
        for (const name of entry.names) invalidate(this.steps.get(name), storedAt);
        if (entry.kind === 'undo' && entry.error === undefined)
          this.notes.push({ kind: 'undo', names: entry.names, number: this.length, at: storedAt });
        return;
      case 'message':
        if (entry.to === 'event')
          this.notes.push({ kind: 'event', names: [entry.topic], number: this.length, at: storedAt });
        return;
      case 'restore':
        this.#restore(entry.to, storedAt, entry.fork_of !== undefined);
        return;
      case 'checkpoint':
        this.#mark('checkpoint', entry.name ?? '', storedAt);
        return;
      case 'node':
        this.#nodes.add(entry);
        return;
      case 'answer':
      case 'final':
      case 'resume':
      case 'begun':
      case 'overtake':
      case 'reinstate':
      case 'change':
        return;
      default:
        this.#end(entry, storedAt);
    }
  }

  #restore(to: number, at: number, isFork: boolean): void {
    let point = to === 0 ? 'the beginning' : `step ${to}`;
    for (const step of this.steps.values()) {
      if (step.kind === 'restore' || step.kind === 'node') continue;
      if (step.number === to) point = `'${readableName(stepName(step) ?? step.name, step.label)}'`;
      const isAfter = (step.number ?? Number.POSITIVE_INFINITY) > to;
      // A timer that began before the point of the restore continues.
      if (isAfter || (step.since !== undefined && step.kind !== 'sleep')) invalidate(step, at);
    }
    this.#restored = this.length;
    this.#mark('restore', isFork ? `forked ${to === 0 ? 'at' : 'after'} ${point}` : `restored to ${point}`, at);
  }

  #mark(kind: 'checkpoint' | 'restore', name: string, at: number): void {
    const step = this.#named(`#${kind} ${this.length}:${name}`, kind);
    step.began = this.length - 1;
    step.number = this.length;
    addRun(step, { from: at, to: at, isFailed: false, end: { number: this.length, at } });
  }

  #wait({ step: name, for: kind, at, until, target, role, label }: WaitEntry, storedAt: number): void {
    const step = this.#named(name, kind);
    this.#labels.read({ name, label });
    step.label = this.#labels.of(name);
    step.role = role;
    // Code that starts again without an end or a retry was interrupted, at the latest now.
    if (kind === 'step' && step.since !== undefined && step.number !== undefined) {
      addRun(step, { from: step.since, to: at, isFailed: true });
      step.since = at;
    }
    step.since ??= at;
    step.start ??= { number: this.length, at: storedAt };
    step.began ??= this.length - 1;
    step.outcome = undefined;
    if (kind === 'approval' && target !== undefined) step.approval = { key: target, until };
    step.number = this.length;
    step.error = undefined;
    step.within ??= this.#nodes.askerOf(name);
    this.#nodes.onWait(at);
    if (kind === 'task' && target !== undefined) {
      step.taskBegan = { [target]: this.length - 1, ...step.taskBegan };
      step.tasks.set(target, this.length);
    }
  }

  #retry({ step: name, at, until, error }: RetryEntry, storedAt: number): void {
    const step = this.#named(name, 'step');
    addRun(step, { from: step.since ?? at, to: storedAt, isFailed: true, retryAt: until });
    step.began ??= this.#lastEndBefore(at);
    step.since = until;
    step.retried = error && causeOf(error);
    step.number = undefined;
  }

  #end(entry: StepEntry, storedAt: number): void {
    const { name, kind, at, ms = 0, task, within, error, role } = entry;
    const step = this.#named(name, kind);
    this.#labels.read(entry);
    step.label = this.#labels.of(name);
    step.role = role;
    const to = at ?? storedAt;
    step.began ??= this.#lastEndBefore(to - ms);
    this.#ends.push([this.length, to]);
    step.outcome = outcomeOf(entry);
    step.error = error && causeOf(error);
    addRun(step, {
      from: step.since ?? to - ms,
      to,
      isFailed: error !== undefined,
      end: { number: this.length, at: storedAt },
      error: step.error,
      isExpired: step.outcome === 'expired',
    });
    step.since = undefined;
    step.number = this.length;
    step.within = within ?? this.#nodes.askerOf(name);
    if (task !== undefined) step.tasks.set(task, this.length);
  }

  /** Code begins without an entry. The engine keeps the times within one history consistent. */
  #lastEndBefore(startedAt: number): number {
    return Math.max(this.#restored, this.#ends.findLast(([, at]) => at <= startedAt)?.[0] ?? 0);
  }

  #named(name: string, kind: StepRecord['kind']): StepRecord {
    const step = this.steps.getOrInsertComputed(name, () => newStep(name, kind));
    step.kind = kind;
    step.isUndone = false;
    return step;
  }
}

function outcomeOf({ kind, decision, output, output_blob, error }: StepEntry): StepRecord['outcome'] {
  if (error !== undefined) return undefined;
  // Format 1 stores only whether it was approved.
  if (kind === 'approval') return decision?.outcome ?? (output === true ? 'approved' : 'refused');
  return kind === 'event' && output === undefined && output_blob === undefined ? 'expired' : undefined;
}

/** A step that has failed keeps its error until it runs again. */
function invalidate(step: StepRecord | undefined, at: number): void {
  if (step === undefined || step.error !== undefined) return;
  if (step.since !== undefined)
    addRun(step, { from: Math.min(step.since, at), to: at, isFailed: false, isAbandoned: true });
  step.since = undefined;
  step.isUndone = true;
}
