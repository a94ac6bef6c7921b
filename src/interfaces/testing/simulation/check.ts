// Checks a history for violations of the guarantees in docs/operations/guarantees.md. It follows each task through the
// changes in the store, and compares what clients and agents saw with that.
import { splitTaskId } from '../../../base/names.js';
import type { FailureRule } from '../../../core/tasks/contract.js';
import { RuleChecker } from './check-rules.js';
import type { EntryOf, History } from './history.js';

export interface Violation {
  /** The name of the guarantee. */
  readonly rule: string;
  /** The task for which it was broken. */
  readonly task: string;
  /** What happened, for people. */
  readonly text: string;
}

/**
 * The maximum attempts lost with their agents (core/queue/timers/services.ts), plus one that may be lost
 * concurrently.
 */
const MAX_LOST = 6;
/** No plan needs more attempts, so exceeding this indicates an infinite loop. */
const MAX_ATTEMPTS = 60;

interface TrackedTask {
  readonly after: readonly { readonly task: string; readonly rule: FailureRule }[];
  readonly maxAttempts: number;
  deadlineAt: number | undefined;
  readonly operation: string;
  readonly adopted: boolean;
  state: string;
  /** The token of the last attempt. */
  token: number;
  /** The highest token ever, even if the store has lost data since. */
  highest: number;
  /** The attempts for which it was made ready, since the store last lost data. */
  readonly readied: Set<number>;
  /** All states in which it ended. There may be several, since a dead task may be redriven. */
  readonly ends: Set<string>;
  deaths: number;
}

const FINAL: ReadonlySet<string> = new Set(['completed', 'dead', 'cancelled']);

/** Checks a history against the guarantees in docs/operations/guarantees.md. */
export function violationsOf(history: History): Violation[] {
  return new Checker().check(history);
}

class Checker {
  readonly #tasks = new Map<string, TrackedTask>();
  readonly #violations: Violation[] = [];
  /** Tasks for which the store lost data. They may be lost, or run again. */
  readonly #rewound = new Set<string>();
  /** The highest tokens of tasks that the store lost. */
  readonly #highest = new Map<string, number>();
  readonly #handled = new Set<string>();
  /** Attempts that were given back before a handler began. */
  readonly #givenBack = new Set<string>();
  readonly #asked = new Set<string>();
  readonly #runs = new Set<string>();
  readonly #refused = new Set<string>();
  readonly #accepted = new Set<string>();
  /** Runs of which all tasks had ended at some time. */
  readonly #ended = new Set<string>();
  readonly #told: EntryOf<'told'>[] = [];

  check({ entries, residue, letters, waiting }: History): Violation[] {
    const rules = new RuleChecker((rule, task, text) => this.#fail(rule, task, text));
    for (const [i, entry] of entries.entries()) {
      rules.take(entry, entries[i + 1]);
      switch (entry.what) {
        case 'stored':
          this.#stored(entry);
          break;
        case 'moved':
          this.#moved(entry);
          break;
        case 'settled':
          this.#settled(entry);
          break;
        case 'handled':
          this.#handledBy(entry);
          break;
        case 'rewound':
          this.#rewind(entry);
          break;
        case 'asked':
          this.#asked.add(entry.operation);
          break;
        case 'answered':
          this.#answered(entry);
          break;
        case 'told':
          this.#told.push(entry);
          if (entry.run !== undefined) this.#toldOfRun(entry.run, entry);
          break;
      }
    }
    this.#checkFinalState(residue, waiting);
    this.#compareLetters(letters);
    return this.#violations;
  }

  #fail(rule: string, task: string, text: string): void {
    this.#violations.push({ rule, task, text });
  }

  #stored(entry: EntryOf<'stored'>): void {
    const { task, operation, after, maxAttempts, deadlineAt, state, adopted } = entry;
    const known = this.#tasks.get(task);
    if (known !== undefined && !this.#rewound.has(task)) this.#fail('stored once', task, 'it was stored twice');
    // A task submitted by a handler has the run of the handler's task as its root.
    const isAsked = this.#asked.has(operation) || this.#runs.has(operation);
    this.#runs.add(splitTaskId(task).run);
    // Managers submit the tasks of triggers and notification rules, always with an idempotency key.
    const isTriggered = entry.by.startsWith('manager-') && task.startsWith('key-');
    if (!adopted && entry.scheduled !== true && !isTriggered && !isAsked)
      this.#fail('nothing unasked', task, `no client submitted it (${operation})`);
    this.#tasks.set(task, {
      after,
      maxAttempts,
      deadlineAt,
      operation,
      adopted,
      state,
      token: 0,
      highest: this.#highest.get(task) ?? 0,
      readied: new Set(state === 'ready' ? [1] : []),
      // A task that is added to a run and depends on a failed task ends immediately.
      ends: new Set(FINAL.has(state) ? [state] : []),
      deaths: 0,
    });
    if (state === 'ready') this.#checkDependencies(task, entry.at);
  }

  #moved(entry: EntryOf<'moved'>): void {
    const { task: id, from, to, attempt, token, failed, lost, at, command, reason } = entry;
    const task = this.#tasks.get(id);
    if (task === undefined) {
      this.#fail('nothing unasked', id, `it went to ${to} and was never stored`);
      return;
    }
    if (command === 'redrive') this.#redriven(id, task, entry);
    else if (FINAL.has(task.state)) this.#fail('one end', id, `it was ${task.state} and went to ${to} at ${at}`);
    task.state = to;
    if (FINAL.has(to)) {
      task.ends.add(to);
      // A task that ended because of a dependency has no dead letter.
      if (to === 'dead' && reason?.startsWith('dependency_') !== true) task.deaths += 1;
      this.#mayEndRun(id);
    }
    // The task lost its locks before an agent claimed it, and is waiting for them again.
    if (from === 'ready' && to === 'limited') task.readied.delete(attempt + 1);
    if (to === 'ready' || to === 'scheduled') this.#released(id, task, entry);
    const isSameAttempt = token === task.token;
    if (!isSameAttempt) this.#granted(id, task, entry);
    if (failed > task.maxAttempts) this.#fail('attempts are bounded', id, `${failed} failed of ${task.maxAttempts}`);
    if (lost > MAX_LOST) this.#fail('attempts are bounded', id, `${lost} attempts were lost with their agents`);
    if (attempt > MAX_ATTEMPTS) this.#fail('attempts are bounded', id, `attempt ${attempt}`);
    if (from === 'running' && command === 'claim')
      this.#fail('one run per attempt', id, `a claim took it from the agent that was running it, at ${at}`);
    if (from === 'running' && to === 'running' && isSameAttempt) {
      this.#fail('tokens grow', id, `a new attempt with the old token ${token}`);
    }
  }

  #released(id: string, task: TrackedTask, { from, to, attempt, at }: EntryOf<'moved'>): void {
    if (from === 'blocked') this.#checkDependencies(id, at);
    if (to !== 'ready') return;
    if (task.readied.has(attempt + 1))
      this.#fail('released once', id, `ready twice for attempt ${attempt + 1}, at ${at}`);
    task.readied.add(attempt + 1);
  }

  #granted(id: string, task: TrackedTask, { to, attempt, token, at }: EntryOf<'moved'>): void {
    if (token <= task.highest) {
      this.#fail('tokens grow', id, `token ${token} after ${task.highest}, attempt ${attempt} at ${at}`);
    }
    task.token = token;
    task.highest = Math.max(task.highest, token);
    if (to === 'running') this.#checkDependencies(id, at);
    if (task.deadlineAt !== undefined && at >= task.deadlineAt) {
      this.#fail('no start past the deadline', id, `attempt ${attempt} at ${at}, its deadline was ${task.deadlineAt}`);
    }
  }

  #checkDependencies(id: string, at: number): void {
    for (const { task: parent, rule } of this.#tasks.get(id)!.after) {
      const { state = 'unknown', ends } = this.#tasks.get(parent) ?? {};
      // With the rule 'continue', the task may have begun before the dependency was redriven.
      const met = rule === 'continue' ? (ends?.size ?? 0) > 0 : state === 'completed';
      if (!met && !this.#rewound.has(parent)) {
        this.#fail('dependencies first', id, `it may start at ${at} though ${parent} is ${state} (${rule})`);
      }
    }
  }

  /** The history has this entry before the change of state that it causes. */
  #settled({ task: id, token, outcome, verdict, by, at }: EntryOf<'settled'>): void {
    if (outcome !== 'settled') return;
    const task = this.#tasks.get(id);
    if (task === undefined) this.#fail('nothing unasked', id, `it was settled and never stored`);
    else if (task.state !== 'running' || task.token !== token) {
      const why = `token ${token} of ${by} at ${at} was accepted; the task is ${task.state} with token ${task.token}`;
      this.#fail('no stale write', id, why);
    } else if (verdict === 'decline' || verdict === 'hand_back') {
      const had = this.#handled.has(`${id} ${token}`);
      if (!had) this.#givenBack.add(`${id} ${token}`);
      if (verdict === 'hand_back') return;
      // A decline does not count as an attempt, so the task becomes ready for the same attempt again.
      task.readied.delete(Math.max(...task.readied));
      // A rewind can revive an attempt that its agent has finished and forgotten.
      if (had && !this.#rewound.has(id))
        this.#fail('one run per attempt', id, `${by} declined token ${token} at ${at} after starting it`);
    }
  }

  #handledBy({ task: id, token, by, at }: EntryOf<'handled'>): void {
    const task = this.#tasks.get(id);
    if (task === undefined && !this.#rewound.has(id)) this.#fail('nothing unasked', id, `${by} ran it at ${at}`);
    const once = `${id} ${token}`;
    if (this.#handled.has(once))
      this.#fail('one run per attempt', id, `token ${token} was run twice, again by ${by} at ${at}`);
    if (this.#givenBack.has(once))
      this.#fail('one run per attempt', id, `${by} began token ${token} at ${at}, which was given back`);
    this.#handled.add(once);
  }

  #answered({ operation, code, tasks }: EntryOf<'answered'>): void {
    for (const task of tasks ?? []) this.#accepted.add(task);
    // With STORE_UNAVAILABLE the task may have been stored. Any other error means that it was not.
    if (code !== undefined && code !== 'STORE_UNAVAILABLE') this.#refused.add(operation);
  }

  /** A dead task becomes ready again, and its dependents wait for it again. */
  #redriven(id: string, task: TrackedTask, { from, at }: EntryOf<'moved'>): void {
    if (from !== 'dead' && from !== 'cancelled') this.#fail('one end', id, `it was ${from} and was redriven`);
    task.readied.clear();
    // A deadline that has passed is removed.
    if (task.deadlineAt !== undefined && task.deadlineAt <= at) task.deadlineAt = undefined;
  }

  #mayEndRun(id: string): void {
    const { run } = splitTaskId(id);
    if (this.#tasksOf(run).every(({ state }) => FINAL.has(state))) this.#ended.add(run);
  }

  #tasksOf(run: string): TrackedTask[] {
    return [...this.#tasks].filter(([id]) => splitTaskId(id).run === run).map(([, task]) => task);
  }

  /** The run must have ended at some time. Tasks may have been added to it since. */
  #toldOfRun(run: string, { status, by, at }: EntryOf<'told'>): void {
    const rewound = [...this.#rewound].some((id) => splitTaskId(id).run === run);
    if (rewound || this.#ended.has(run)) return;
    this.#fail('clients hear the truth', run, `${by} was told at ${at} that the run is ${status}, and it never ended`);
  }

  /** The lost changes may happen again, but tokens must still grow. */
  #rewind({ gone, back }: EntryOf<'rewound'>): void {
    for (const id of gone) {
      this.#rewound.add(id);
      this.#highest.set(id, this.#tasks.get(id)?.highest ?? 0);
      this.#tasks.delete(id);
    }
    for (const { task: id, state, token } of back) {
      this.#rewound.add(id);
      const task = this.#tasks.get(id);
      if (task === undefined) continue;
      task.state = state;
      task.token = token;
      task.readied.clear();
    }
  }

  /**
   * Every death must have a dead letter, and duplicates are allowed. Dead letters moved by RabbitMQ carry no death
   * number.
   */
  #compareLetters(letters: readonly string[]): void {
    const written = new Set(letters);
    const tasks = new Set(letters.map((letter) => letter.split(':', 1)[0]!));
    for (const [id, { state, deaths }] of this.#tasks) {
      if (state !== 'dead' || deaths === 0) continue;
      // If the store lost data, deaths may be numbered differently.
      const has = this.#rewound.has(id) ? tasks.has(id) : written.has(id) || written.has(`${id}:${deaths}`);
      if (!has) this.#fail('the dead have a letter', id, `it has no dead letter for death ${deaths}`);
    }
    for (const letter of written) {
      const [id = '', death = '1'] = letter.split(':');
      const deaths = this.#tasks.get(id)?.deaths ?? 0;
      if (deaths < Number(death) && !this.#rewound.has(id))
        this.#fail('only the dead have a letter', id, `${letter} matches no death: the task died ${deaths} times`);
    }
  }

  #checkFinalState(residue: readonly string[], waiting: readonly string[]): void {
    for (const [id, task] of this.#tasks) {
      if (!FINAL.has(task.state)) this.#fail('every task ends', id, `it is still ${task.state}`);
      if (this.#refused.has(task.operation))
        this.#fail('refused is refused', id, `${task.operation} was told that it failed`);
    }
    for (const id of this.#accepted) {
      if (!this.#tasks.has(id) && !this.#rewound.has(id))
        this.#fail('accepted is accepted', id, 'the store does not know it');
    }
    for (const { task: id, status, by } of this.#told) {
      if (id === undefined) continue;
      const task = this.#tasks.get(id);
      if (task !== undefined && !task.ends.has(status) && !this.#rewound.has(id)) {
        this.#fail('clients hear the truth', id, `${by} was told ${status}, it is ${task.state}`);
      }
    }
    for (const where of residue) this.#fail('nothing is left', '', where);
    for (const wait of waiting)
      this.#fail('clients hear the end', wait.split(' ')[1]!, `${wait.split(' ')[0]} still waits`);
  }
}
