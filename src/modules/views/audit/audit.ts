// The audit checks every stored task and run against the invariants in rules/invariants.ts, and compares the broker's
// queues with the store. It reads incrementally while tasks keep running, so a task may look inconsistent for a moment.
// Each suspect is therefore read twice more before it is reported as drift.

import { inBatches } from '../../../base/in-batches.js';
import { sleep } from '../../../base/time/clock.js';
import { isConfirmed } from '../../../core/queue/deliver/rules/outbox.js';
import type { AuditDeps, AuditFinding } from './deps.js';
import { LetterAudit } from './letters.js';
import { auditQueues } from './queues.js';
import { repairAll } from './repair.js';
import type { Finding } from './rules/invariants.js';
import { checkRun } from './rules/run.js';
import { checkTask } from './rules/task.js';
import type { AuditSubject, TaskSnapshot, TaskSubject } from './store.js';

export interface AuditOptions {
  /** Check only this run, and no queues. */
  readonly run?: string;
  /** false: check only the store, not the queues. */
  readonly queues?: boolean;
  /** Repair what can be repaired safely. */
  readonly repair?: boolean;
  readonly onProgress?: (progress: AuditProgress) => void;
}

export interface AuditProgress {
  readonly step: 'tasks' | 'letters' | 'queues' | 'repair';
  /** The number of tasks and runs, dead letters, queues or findings processed so far, depending on the step. */
  readonly looked: number;
  readonly suspects: number;
}

export interface AuditReport {
  /** No drift was found, and no dead letter was waiting to be indexed. */
  readonly conserved: boolean;
  /** Number of tasks by state. 'dispatched' is a ready task whose message the broker confirmed. */
  readonly states: Readonly<Record<string, number>>;
  readonly tasks: number;
  readonly runs: number;
  readonly queues: number;
  /** Dead letters in the index. */
  readonly letters: number;
  /** Dead letters still waiting to be indexed at the end. Their tasks could not be checked. */
  readonly indexing: number;
  /** Runs that changed each time their tasks were counted. */
  readonly unsettled: number;
  /** Tasks that the backlog index counts wrongly, as after a version before 0.5 has changed them. They are no drift. */
  readonly miscounted?: number;
  /** Number of findings. `findings` has the first thousand. */
  readonly drift: number;
  readonly findings: readonly AuditFinding[];
  readonly duration_ms: number;
}

/** Pause before a suspect is read again. Longer than the round trip of any script. */
const RECHECK_PAUSE_MS = 300;
const RECHECKS = 2;
/** Suspects collected before they are rechecked. */
const MAX_SUSPECTS = 200;
const MAX_FINDINGS = 1000;
const MAX_CONCURRENT_READS = 32;

export class Audit {
  readonly #deps: AuditDeps;
  readonly #letters: LetterAudit;
  #options: AuditOptions = {};
  #states: Record<string, number> = {};
  #tasks = 0;
  #runs = 0;
  #unsettled = new Set<string>();
  #suspended = new Set<string>();
  #suspects = new Map<string, AuditSubject>();
  #miscounted = 0;
  #drift = 0;
  #findings: Finding[] = [];

  private constructor(deps: AuditDeps) {
    this.#deps = deps;
    this.#letters = new LetterAudit(deps);
  }

  /** Rejects with STORE_UNAVAILABLE or BROKER_UNAVAILABLE. Changes nothing without `repair`. */
  static run(deps: AuditDeps, options: AuditOptions = {}): Promise<AuditReport> {
    return new Audit(deps).#run(options);
  }

  async #run(options: AuditOptions): Promise<AuditReport> {
    const { clock, emitter, store } = this.#deps;
    this.#options = options;
    const began = clock.monotonic();
    for await (const subjects of store.subjects(options.run)) {
      await this.#check(subjects);
      if (this.#suspects.size >= MAX_SUSPECTS) await this.#checkSuspects();
      this.#progress('tasks', this.#tasks + this.#runs);
    }
    await this.#checkSuspects();
    for await (const findings of this.#deps.workflows.findings(options.run, this.#suspended)) this.#report(findings);
    this.#report(await this.#letters.check(options));
    this.#progress('letters', this.#letters.indexed);
    let queues = 0;
    if (options.run === undefined && options.queues !== false) {
      const seen = await auditQueues(this.#deps, (looked) => this.#progress('queues', looked));
      queues = seen.queues;
      this.#report(seen.findings);
    }
    const findings: readonly AuditFinding[] =
      options.repair === true
        ? await repairAll(this.#deps, this.#findings, (looked) => this.#progress('repair', looked))
        : this.#findings;
    if (options.repair === true) await this.#repairBacklog();
    const duration = Math.round(clock.monotonic() - began);
    const mended = findings.filter((finding) => finding.mended === true).length;
    emitter.emit('audit.finished', { tasks: this.#tasks, drift: this.#drift, mended, duration_ms: duration });
    return {
      conserved: this.#drift === 0 && this.#letters.indexing === 0,
      states: this.#states,
      tasks: this.#tasks,
      runs: this.#runs,
      queues,
      letters: this.#letters.indexed,
      indexing: this.#letters.indexing,
      unsettled: this.#unsettled.size,
      ...(this.#miscounted > 0 && { miscounted: this.#miscounted }),
      drift: this.#drift,
      findings,
      duration_ms: duration,
    };
  }

  async #repairBacklog(): Promise<void> {
    const { tasks } = this.#deps;
    const { signal } = new AbortController();
    await tasks.repairBacklog(signal, this.#miscounted > 0);
    if (this.#miscounted > 0) await tasks.completeIndexes(signal);
  }

  #progress(step: AuditProgress['step'], looked: number): void {
    this.#options.onProgress?.({ step, looked, suspects: this.#suspects.size + this.#drift });
  }

  async #check(subjects: readonly AuditSubject[]): Promise<void> {
    const tasks = subjects.filter((subject) => 'task' in subject);
    const seen = tasks.length === 0 ? [] : await this.#deps.store.readTasks(tasks);
    seen.forEach((task, i) => {
      if (isFoundByRecord(tasks[i]!)) this.#count(task);
      if (task.record?.state === 'suspended') this.#suspended.add(tasks[i]!.task);
      if (checkTask(task).length > 0) this.#suspects.set(keyOf(tasks[i]!), tasks[i]!);
    });
    await this.#letters.addTasks(seen.filter((_, i) => isFoundByRecord(tasks[i]!)));
    const runs = subjects.filter((subject) => 'run' in subject);
    await concurrently(runs, async (subject) => {
      const found = await this.#checkRun(subject.run);
      if (found === 'none') return;
      this.#runs += 1;
      if (found === 'unsettled') this.#unsettled.add(subject.run);
      if (found === 'unsettled' || found.length > 0) this.#suspects.set(keyOf(subject), subject);
    });
  }

  async #checkRun(run: string): Promise<readonly Finding[] | 'unsettled' | 'none'> {
    const seen = await this.#deps.store.readRun(run);
    if (seen === undefined) return 'unsettled';
    return seen.status === undefined ? 'none' : checkRun(seen);
  }

  #count({ record, ready, miscounted }: TaskSnapshot): void {
    if (record === undefined) return;
    this.#tasks += 1;
    if (miscounted) this.#miscounted += 1;
    const confirmed = record.state === 'ready' && isConfirmed(ready[record.priority] ?? 0);
    const state = confirmed ? 'dispatched' : record.state;
    this.#states[state] = (this.#states[state] ?? 0) + 1;
  }

  /** Rereads all suspects. A violation that persists is drift; anything else was a change in progress. */
  async #checkSuspects(): Promise<void> {
    let left = [...this.#suspects.values()];
    this.#suspects.clear();
    const known = new Map<string, Set<string>>();
    for (let pass = 0; pass < RECHECKS && left.length > 0; pass++) {
      await sleep(this.#deps.clock, RECHECK_PAUSE_MS);
      const again: AuditSubject[] = [];
      await concurrently(left, async (subject) => {
        const before = known.get(keyOf(subject));
        const found = (await this.#recheck(subject)).filter(({ rule }) => before === undefined || before.has(rule));
        if (found.length === 0) return;
        if (pass === RECHECKS - 1) this.#report(found);
        known.set(keyOf(subject), new Set(found.map(({ rule }) => rule)));
        again.push(subject);
      });
      left = again;
    }
  }

  async #recheck(subject: AuditSubject): Promise<readonly Finding[]> {
    if ('task' in subject) {
      const [seen] = await this.#deps.store.readTasks([subject], 'again');
      return checkTask(seen!);
    }
    const found = await this.#checkRun(subject.run);
    if (found !== 'unsettled') this.#unsettled.delete(subject.run);
    return typeof found === 'string' ? [] : found;
  }

  #report(findings: readonly Finding[]): void {
    for (const finding of findings) {
      // A task may be a subject twice: through its record, and through a set that references it.
      if (
        this.#findings.some(
          (other) => other.rule === finding.rule && other.what === finding.what && other.subject === finding.subject,
        )
      )
        continue;
      this.#drift += 1;
      if (this.#findings.length < MAX_FINDINGS) this.#findings.push(finding);
    }
  }
}

/** Runs requests concurrently, in batches, to hide network latency. */
async function concurrently<T>(items: readonly T[], action: (item: T) => Promise<void>): Promise<void> {
  for (const some of inBatches(items, MAX_CONCURRENT_READS)) await Promise.all(some.map(action));
}

/** Whether the task was found by its record, and not through a reference from a queue, a limit or an instance. */
function isFoundByRecord({ task: _, ...namedBy }: TaskSubject): boolean {
  return Object.values(namedBy).every((value) => value === undefined);
}

function keyOf(subject: AuditSubject): string {
  if ('run' in subject) return `run ${subject.run}`;
  const { task, holder, unique, slot, line } = subject;
  return `task ${task} ${[holder, unique, slot, line].map((hint) => hint ?? '').join(' ')}`;
}
