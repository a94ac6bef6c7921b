// Checks a chaos history in one pass, with memory proportional to the number of tasks. Lines of different processes may
// arrive in any order; their timestamps are comparable only because they come from one machine's clock. It does no I/O.
import { splitTaskId } from '../../src/base/names.js';
import type { HistoryLine, PlannedTask, StoredLine } from './history.js';
import { type LockCount, LockRules } from './lock-rules.js';

export interface Violation {
  /** I1, I2, ...: defined in docs/internals/fault-matrix.md. */
  readonly rule: string;
  readonly task: string;
  readonly text: string;
}

export interface Verdict {
  readonly violations: readonly Violation[];
  readonly attempted: number;
  readonly accepted: number;
  readonly completed: number;
  readonly dead: number;
  readonly cancelled: number;
  /** Accepted, and neither finished nor stored at the end. */
  readonly lost: number;
  /** Those of `lost` whose acknowledged write a rewind has removed, as a failover to a lagging replica does. */
  readonly forgotten: number;
  /** Announced as completed more than once. Allowed only after a rewind. */
  readonly again: number;
  readonly duplicates: number;
  readonly stale: number;
  /** Dead letters that were redriven, as announced. */
  readonly redriven: number;
  readonly rescued: number;
  readonly executions: number;
  readonly executionsPerTask: number;
  readonly locks: LockCount;
}

/** Covers the sampling interval of the log size, and the delay until a response is recorded. */
const SAMPLE_MS = 100;
const REPLY_MS = 50;

interface Seen {
  planned?: PlannedTask;
  invokedAt: number;
  /** The time of each acknowledgement. */
  accepted: number[];
  refused: boolean;
  /** The outcome is unknown, or the submission was repeated, so the task may be stored. */
  open: boolean;
  stored?: StoredLine['task'];
  ends: Map<string, number>;
  lastEndAt: number;
  /** By token. */
  begun: Map<number, { attempt: number; at: number; times: number }>;
  firstBegin: number;
  firstEnd: number;
}

/** `patienceMs`: extra time to allow on a shared machine. */
export function judge(lines: Iterable<HistoryLine>, patienceMs = 0): Verdict {
  const checker = new Checker(patienceMs);
  for (const line of lines) checker.take(line);
  return checker.verdict();
}

class Checker {
  readonly #tasks = new Map<string, Seen>();
  readonly #rewinds: { from: number; at: number }[] = [];
  readonly #violations: Violation[] = [];
  /**
   * By run: the dead letters whose replay was requested. They and the dependents that fail with them may end once more.
   */
  readonly #replayed = new Map<string, Set<string>>();
  /** By dead letter: how often it was announced as redriven. */
  readonly #redriven = new Map<string, number>();
  readonly #locks: LockRules;
  #duplicates = 0;
  #stale = 0;
  #rescued = 0;
  #executions = 0;

  constructor(patienceMs: number) {
    this.#locks = new LockRules(patienceMs);
  }

  take(line: HistoryLine): void {
    this.#locks.take(line);
    switch (line.what) {
      case 'client':
        for (const planned of line.tasks) {
          const seen = this.#seen(planned.id);
          seen.planned = planned;
          seen.invokedAt = Math.min(seen.invokedAt, line.at);
          if (line.step === 'ok') seen.accepted.push(line.at);
          if (line.step === 'fail') seen.refused = true;
          if (line.step === 'info') seen.open = true;
        }
        break;
      case 'handler':
        this.#handled(line);
        break;
      case 'event':
        this.#event(line.record);
        break;
      case 'redrive':
        for (const { task, letter } of line.letters) {
          const { run } = splitTaskId(task);
          this.#replayed.set(run, (this.#replayed.get(run) ?? new Set()).add(letter));
        }
        break;
      case 'rewind':
        this.#rewinds.push(line);
        break;
      case 'stored':
        this.#seen(line.task.id).stored = line.task;
        break;
      case 'residue':
        this.#fail('I14', '', `${line.count} left in ${line.where}`);
    }
  }

  #seen(id: string): Seen {
    let seen = this.#tasks.get(id);
    if (seen === undefined) {
      seen = {
        invokedAt: Number.POSITIVE_INFINITY,
        accepted: [],
        refused: false,
        open: false,
        ends: new Map(),
        lastEndAt: 0,
        begun: new Map(),
        firstBegin: Number.POSITIVE_INFINITY,
        firstEnd: Number.POSITIVE_INFINITY,
      };
      this.#tasks.set(id, seen);
    }
    return seen;
  }

  #fail(rule: string, task: string, text: string): void {
    this.#violations.push({ rule, task, text });
  }

  #handled(line: HistoryLine & { what: 'handler' }): void {
    const seen = this.#seen(line.task);
    if (line.step === 'end') {
      seen.firstEnd = Math.min(seen.firstEnd, line.at);
      return;
    }
    this.#executions += 1;
    seen.firstBegin = Math.min(seen.firstBegin, line.at);
    const known = seen.begun.get(line.token);
    if (known === undefined) seen.begun.set(line.token, { attempt: line.attempt, at: line.at, times: 1 });
    else known.times += 1;
  }

  #event(record: (HistoryLine & { what: 'event' })['record']): void {
    switch (record.event) {
      case 'task.completed':
      case 'task.dead':
      case 'task.cancelled': {
        const seen = this.#seen(record.task);
        const state = record.event.slice('task.'.length);
        seen.ends.set(state, (seen.ends.get(state) ?? 0) + 1);
        seen.lastEndAt = Math.max(seen.lastEndAt, Date.parse(record.at));
        break;
      }
      case 'letter.redriven':
        this.#redriven.set(record.letter, (this.#redriven.get(record.letter) ?? 0) + 1);
        break;
      case 'task.duplicate':
        this.#duplicates += 1;
        break;
      case 'task.stale':
        this.#stale += 1;
        break;
      case 'task.rescued':
        this.#rescued += 1;
    }
  }

  /** Whether Redis lost writes made after `since`. */
  #isTouched(since: number): boolean {
    return this.#rewinds.some(({ at }) => since <= at);
  }

  verdict(): Verdict {
    const count = { attempted: 0, accepted: 0, completed: 0, dead: 0, cancelled: 0, lost: 0, forgotten: 0, again: 0 };
    for (const [id, seen] of this.#tasks) {
      if (seen.planned === undefined) {
        this.#fail('I2', id, 'nobody submitted it');
        continue;
      }
      count.attempted += 1;
      if (seen.accepted.length > 0) count.accepted += 1;
      this.#fate(id, seen, count);
      this.#ends(id, seen, count);
      this.#attempts(id, seen, seen.planned);
      this.#order(id, seen, seen.planned);
    }
    for (const [letter, times] of this.#redriven) {
      const task = letter.slice(0, letter.lastIndexOf(':'));
      if (times > 1 && !this.#isTouched(this.#seen(task).invokedAt))
        this.#fail('I16', task, `its letter ${letter} was redriven ${times} times`);
    }
    const locks = this.#locks.verdict((...violation) => this.#fail(...violation));
    return {
      violations: this.#violations,
      ...count,
      locks,
      duplicates: this.#duplicates,
      stale: this.#stale,
      rescued: this.#rescued,
      executions: this.#executions,
      redriven: this.#redriven.size,
      executionsPerTask: count.attempted === 0 ? 0 : this.#executions / count.attempted,
    };
  }

  #fate(
    id: string,
    seen: Seen,
    count: Record<'completed' | 'dead' | 'cancelled' | 'lost' | 'forgotten', number>,
  ): void {
    const { stored } = seen;
    const accepted = seen.accepted.length > 0;
    if (stored === undefined) {
      if (!accepted) return;
      // Accepted only within the lost interval, so neither its record nor its message need have survived.
      const isForgotten = this.#rewinds.some(({ from, at }) =>
        seen.accepted.every((ok) => ok >= from - SAMPLE_MS && ok <= at + REPLY_MS),
      );
      count.lost += 1;
      if (isForgotten) count.forgotten += 1;
      else this.#fail('I1', id, 'it was accepted, and the store does not know it');
      return;
    }
    if (stored.status === 'completed' || stored.status === 'dead' || stored.status === 'cancelled') {
      count[stored.status] += 1;
    } else {
      if (accepted) count.lost += 1;
      this.#fail('I1', id, `it is still ${stored.status}`);
    }
    if (seen.refused && !accepted && !seen.open) this.#fail('I13', id, 'it was refused, and is stored');
  }

  #ends(id: string, seen: Seen, count: { again: number }): void {
    const total = [...seen.ends.values()].reduce((sum, n) => sum + n, 0);
    const replayed = this.#replayed.get(splitTaskId(id).run)?.size ?? 0;
    if (total > 1 + replayed) {
      if (this.#isTouched(seen.lastEndAt) || this.#isTouched(seen.invokedAt)) count.again += 1;
      else
        this.#fail(
          'I3',
          id,
          `it ended ${total} times: ${[...seen.ends].map(([state, n]) => `${n} ${state}`).join(', ')}`,
        );
      return;
    }
    const [said] = seen.ends.keys();
    // One of several outcomes may come from a process that was killed before it could announce it.
    if (replayed > 0 || said === undefined || seen.stored === undefined || said === seen.stored.status) return;
    if (!this.#isTouched(seen.invokedAt)) this.#fail('I3', id, `announced as ${said}, stored as ${seen.stored.status}`);
  }

  #attempts(id: string, seen: Seen, { maxAttempts }: PlannedTask): void {
    const byToken = [...seen.begun].sort(([a], [b]) => a - b);
    for (const [i, [token, { attempt, times }]] of byToken.entries()) {
      if (times > 1) this.#fail('I4', id, `attempt ${attempt} with token ${token} was run ${times} times`);
      const [earlier = 0, before] = byToken[i - 1] ?? [];
      // A token is the time of its claim in microseconds. The handler of a lost claim may start after the rewind.
      const isForgotten = this.#rewinds.some(({ from, at }) => from <= earlier / 1000 && earlier / 1000 <= at);
      if (before !== undefined && before.attempt >= attempt && !this.#isTouched(before.at) && !isForgotten)
        this.#fail('I6', id, `token ${token} of attempt ${attempt} is greater than that of attempt ${before.attempt}`);
    }
    const failed = seen.stored?.failed_attempts ?? 0;
    if (failed > maxAttempts) this.#fail('I9', id, `${failed} attempts failed of ${maxAttempts}`);
    if (seen.stored?.status === 'completed' && seen.begun.size === 0)
      this.#fail('I7', id, 'it completed and never ran');
  }

  #order(id: string, seen: Seen, { after }: PlannedTask): void {
    for (const parent of after) {
      const ended = this.#tasks.get(parent)?.firstEnd ?? Number.POSITIVE_INFINITY;
      if (seen.firstBegin < ended) this.#fail('I5', id, `it began before ${parent} it waits for had ended`);
    }
  }
}
