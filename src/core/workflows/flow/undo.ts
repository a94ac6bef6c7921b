// Undoes the steps of a failed or cancelled workflow in reverse order. This includes steps that were in progress at the
// time and take effect later. A step that cannot be undone does not block the others.

import { InvalidInput, NotSupported } from '../../../base/errors/errors.js';
import { errorMessage, errorRecord } from '../../../base/errors/record.js';
import { adviceOf, EXHAUSTED, IMPOSED } from '../../../base/errors/retry-advice.js';
import { agentOf } from '../../../base/instances.js';
import { redactError } from '../../../base/telemetry/redact.js';
import { sleep } from '../../../base/time/clock.js';
import { isUnavailable } from '../../policies/breakers/counted.js';
import { markOfResult } from '../../queue/task/untrusted/contract.js';
import type { Task } from '../../tasks/contract.js';
import { failedWith } from '../engine/failures.js';
import { History } from '../engine/history.js';
import type { Host } from '../engine/host.js';
import { requireWholeHistory } from '../engine/lost-steps.js';
import { throughOutages } from '../engine/outage.js';
import { defersTask, type Ran } from '../engine/run-code.js';
import type { StepEnd } from '../engine/step.js';
import { encodeEffect, encodePartially } from '../engine/values.js';
import { taskEnd } from '../engine/waits.js';
import { CannotUndo, UndoIncomplete } from '../histories/errors.js';
import type { Numbered, StepEntry, WaitEntry } from '../histories/history.js';
import { encodeNote } from '../histories/notes.js';
import { recordEnd } from '../histories/outside.js';
import { keyOfStep } from '../histories/rules.js';
import { tasksBeforeUndo } from './undo-order.js';
import { hasUndone, undoTaskOf } from './undo-task.js';

/** How long after the end of the workflow a running step may delay the compensation of earlier steps. */
const IN_ORDER_MS = 60_000;
/** The agent of the workflow may still be submitting a task for this long. */
const SUBMITTING_MS = 2000;
/** Code that has not reported its end for this long is run again, even if its agent is alive. */
const MAX_RUNNING_MS = 3_600_000;
const MIN_POLL_MS = 50;
const MAX_POLL_MS = 300_000;
const IN_MEMORY_MS = 500;

/** A step with `undo` that has begun but not ended. `task`: the task that it waits for. */
interface Pending {
  readonly isRunning: boolean;
  readonly task?: string;
}

/** The code of a step with `undo`. Both functions include their retries. */
export interface Undoable {
  /** Runs the code of the step again. */
  run(idempotencyKey: string): Promise<Ran<unknown>>;
  /** Takes effect once, even if the compensation task runs again. */
  undo(entry: Numbered<StepEntry>): Promise<Ran<unknown>>;
}

/** Resolves to those of the named steps that the code of the workflow still has. `task`: the workflow's task. */
export type FindUndoable = (
  names: readonly string[],
  history: History,
  task: Task,
) => Promise<ReadonlyMap<string, Undoable>>;

export async function undoSteps(
  id: string,
  attempt: Host,
  code: FindUndoable,
): Promise<{ readonly undone: readonly string[] }> {
  const { client, signal } = attempt;
  // After this, the workflow's agent begins no further step, even if it has missed the cancellation.
  await throughOutages(client.instance, signal, () => recordEnd(client.instance, id));
  const history = await History.of(attempt, id);
  const task = await throughOutages(client.instance, signal, () => client.instance.ports.tasks.find(id));
  // An earlier attempt finished the work but was lost before it could complete the task, or Redis has lost that
  // attempt.
  if (
    history !== undefined &&
    undoTaskOf(history) !== attempt.id &&
    (attempt.attempt > 1 || hasUndone(history, attempt.id))
  )
    return { undone: history.progress.compensation.lastUndone };
  if (history !== undefined && undoTaskOf(history) === attempt.id && task === undefined)
    throw NotSupported(
      `Workflow '${id}' has expired, and with it the record of which steps were undone`,
      `Undo the remaining steps manually: 'muster workflow steps ${id}' lists them`,
    );
  // Any client may submit a task with this input.
  if (history === undefined || undoTaskOf(history) !== attempt.id || task === undefined)
    throw InvalidInput('The input', `it asks to undo workflow '${id}', which has another task for that`);
  // The code returned just after its task was cancelled.
  if (history.workflow.ended?.as === 'completed' && task.status !== 'completed') {
    await throughOutages(client.instance, signal, () => recordEnd(client.instance, id));
    await history.refresh();
  }
  if (!hasFailed(history, task)) {
    if (history.workflow.ended !== undefined) await history.append([], { undo: '' });
    return { undone: [] };
  }
  await requireWholeHistory(attempt, history);
  const undone = await new Compensation(attempt, history, task, code).run();
  // Written even without names: if the workflow is replayed and fails again, the next compensation task needs a new
  // key.
  await history.append([{ kind: 'undo', names: undone, keepsPlaces: true }], { undo: '' });
  return { undone };
}

/** The history decides. It has no end if the workflow was replayed before its compensation had finished. */
function hasFailed({ workflow: { ended }, progress }: History, { status, deaths = 0 }: Task): boolean {
  if (ended !== undefined) return ended.as !== 'completed';
  return status !== 'completed' && (deaths > 0 || status === 'cancelled' || progress.isUndoing);
}

class Compensation {
  readonly #attempt: Host;
  readonly #history: History;
  readonly #task: Task;
  readonly #code: FindUndoable;
  readonly #undone: string[] = [];
  /** Steps whose `undo` failed. */
  readonly #failed = new Map<string, unknown>();
  /** Steps that the code no longer has. */
  readonly #missing = new Set<string>();

  constructor(attempt: Host, history: History, task: Task, code: FindUndoable) {
    this.#attempt = attempt;
    this.#history = history;
    this.#task = task;
    this.#code = code;
  }

  async run(): Promise<string[]> {
    const { schedules } = this.#attempt.client.instance.ports;
    const endedAt = Date.parse(this.#task.finished_at ?? this.#task.submitted_at);
    for (;;) {
      const sinceMs = (await this.#call(() => schedules.now())) - endedAt;
      const pending: Pending[] = [];
      for (const wait of [...this.#history.progress.waits.values()]) {
        const isOpen = wait.undo === true && !this.#missing.has(wait.step) && !this.#failed.has(wait.step);
        const found = isOpen ? await this.#conclude(wait, sinceMs) : undefined;
        if (found !== undefined) pending.push(found);
      }
      const holdsBack = sinceMs <= IN_ORDER_MS && pending.some(({ isRunning }) => isRunning);
      if (!holdsBack) {
        await this.#awaitDescendants();
        await this.#undoEnded();
      }
      if (pending.length === 0) return this.#result();
      const tasks = pending.flatMap(({ task }) => task ?? []);
      const pollMs = Math.min(MAX_POLL_MS, Math.max(MIN_POLL_MS, sinceMs / 4));
      await this.#waitFor(tasks, holdsBack || tasks.length < pending.length ? pollMs : undefined);
    }
  }

  async #awaitDescendants(): Promise<void> {
    const tasks = await this.#call(() => tasksBeforeUndo(this.#attempt.client.instance.ports.tasks, this.#task));
    if (tasks.length > 0) throw this.#attempt.suspend({ kind: 'suspended', for: tasks });
  }

  /** Waits until one of the tasks has ended, or for `ms`. A long wait suspends this task, which then starts again. */
  async #waitFor(tasks: readonly string[], ms: number | undefined): Promise<void> {
    const attempt = this.#attempt;
    if (ms === undefined || ms > IN_MEMORY_MS) {
      const until = ms === undefined ? {} : { afterMs: ms };
      throw attempt.suspend({ kind: 'suspended', for: tasks, any: true, reads: tasks, ...until });
    }
    await attempt.lend(this.#task.id, () => sleep(attempt.client.instance.ports.clock, ms));
    attempt.signal.throwIfAborted();
    await this.#history.refresh();
  }

  /**
   * Records the end of a step that was in progress. Returns undefined if the step has ended, and its status otherwise.
   */
  async #conclude(wait: WaitEntry, sinceMs: number): Promise<Pending | undefined> {
    const { id, ports } = this.#attempt.client.instance;
    const target = wait.target!;
    if (wait.ended !== undefined) return void (await this.#history.append([wait.ended]));
    if (wait.for === 'step') {
      const agent = await this.#call(() => ports.agents.find(agentOf(target), target));
      const { token } = this.#history.workflow;
      const mayReport = agent?.instance === target && agent.status !== 'offline' && (wait.attempt ?? token) === token;
      if (mayReport && sinceMs < MAX_RUNNING_MS) return { isRunning: true };
      await this.#runAgain(wait);
      return undefined;
    }
    const outcome = await this.#call(() => ports.tasks.watch(target, id));
    if (outcome === 'unknown' && sinceMs < SUBMITTING_MS) return { isRunning: true };
    if (outcome === 'pending') {
      const status = (await this.#call(() => ports.tasks.find(target)))?.status;
      return { task: target, isRunning: status !== 'suspended' && status !== 'blocked' && status !== 'scheduled' };
    }
    // A task that failed has nothing to undo. If the workflow is replayed, it finds that task again.
    if (outcome !== 'unknown' && !('run' in outcome) && outcome.status === 'completed') {
      const mark = markOfResult(outcome);
      if (mark !== undefined) await this.#attempt.readUntrusted(mark);
      await this.#record(wait, { ...taskEnd(await this.#load(outcome), undefined), undo: true });
    }
    return undefined;
  }

  /**
   * The agent was lost while the code of a step ran, so the step may have taken effect. Running it again with the same
   * idempotency key yields the result that its `undo` needs.
   */
  async #runAgain(wait: WaitEntry): Promise<void> {
    const name = wait.step;
    await this.#history.refresh();
    if (!this.#history.progress.waits.has(name)) return;
    const step = (await this.#find([name])).get(name);
    if (step === undefined) return void this.#missing.add(name);
    const key = keyOfStep(this.#task.id, name, this.#history.progress.repeats.effectNumber(name));
    const ran = await step.run(key);
    this.#attempt.signal.throwIfAborted();
    // The step's code begins a step of `context`, which cannot run here. Whether it took effect is unknown, so it is
    // reported.
    if ('error' in ran && errorRecord(ran.error).code === 'NOT_SUPPORTED')
      return void this.#failed.set(
        name,
        NotSupported('It was interrupted, and may have taken effect', 'Check it manually'),
      );
    const { agent } = this.#attempt;
    await this.#record(wait, { agent, ...('value' in ran ? undoableEnd(name, ran.value) : failedWith(ran.error)) });
  }

  async #record(wait: WaitEntry, end: StepEnd): Promise<void> {
    const at = await this.#call(() => this.#attempt.client.instance.ports.schedules.now());
    await this.#history.append([{ kind: wait.for, name: wait.step, ...end, at, ms: Math.max(0, at - wait.at) }]);
  }

  async #undoEnded(): Promise<void> {
    const handled = new Set([...this.#undone, ...this.#failed.keys(), ...this.#missing]);
    const entries = [...this.#history.progress.steps.values()].filter(({ undo, name }) => undo && !handled.has(name));
    const steps = await this.#find(entries.map(({ name }) => name));
    for (const entry of entries.reverse()) {
      const step = steps.get(entry.name);
      if (step === undefined) this.#missing.add(entry.name);
      else await this.#undo(step, entry);
    }
  }

  async #undo(step: Undoable, entry: Numbered<StepEntry>): Promise<void> {
    if (this.#history.progress.compensation.undoneEnds.has(entry.number)) return void this.#undone.push(entry.name);
    const ran = await step.undo(entry);
    const isRecorded = this.#history.progress.compensation.undoneEnds.has(entry.number);
    if ('value' in ran && !isRecorded && this.#attempt.client.instance.backup !== undefined)
      await this.#history.append([encodeNote('undid', entry.number)]);
    this.#attempt.signal.throwIfAborted();
    if ('value' in ran) this.#undone.push(entry.name);
    else if (defersTask(ran.error)) throw ran.error;
    else this.#failed.set(entry.name, ran.error);
  }

  async #result(): Promise<string[]> {
    if (this.#failed.size + this.#missing.size === 0) return this.#undone;
    const missing = [...this.#missing].map((name) => `'${name}'`).join(', ');
    const failures = [...this.#failed].map(([name, error]) => `'${name}' (${errorMessage(error).slice(0, 300)})`);
    if (missing !== '') failures.push(`${missing} (no longer in the code)`);
    // A replay of this task waits again for each subtask whose error is among the causes.
    const causes = [...this.#failed.values()];
    const ofOutage = causes.find(suggestsOutage);
    const cause =
      causes.length > 1
        ? new AggregateError(causes, errorMessage(ofOutage ?? causes[0]), { cause: ofOutage })
        : causes[0];
    const error =
      this.#failed.size === 0
        ? CannotUndo(this.#history.workflow.type, missing)
        : UndoIncomplete(this.#task.id, failures.join(', '), { cause });
    await this.#history.append([{ kind: 'undo', names: [], error: redactError(errorRecord(error)) }]);
    // The task can still outlast an outage, and its next attempt repeats only what has failed.
    if (ofOutage !== undefined)
      Object.defineProperties(error, { [IMPOSED]: { value: true }, [EXHAUSTED]: { value: true } });
    throw error;
  }

  #find(names: readonly string[]): Promise<ReadonlyMap<string, Undoable>> {
    return names.length === 0 ? Promise.resolve(new Map()) : this.#code(names, this.#history, this.#task);
  }

  #load<T extends object>(record: T): Promise<T> {
    return this.#attempt.client.instance.values.loadThroughOutages(record, this.#attempt.signal);
  }

  #call<T>(call: () => Promise<T>): Promise<T> {
    return throughOutages(this.#attempt.client.instance, this.#attempt.signal, call);
  }
}

function suggestsOutage(error: unknown): boolean {
  const advice = adviceOf(error, 0);
  return advice.retryable && isUnavailable(errorRecord(error), advice);
}

/** A step whose result cannot be stored has failed, but it has taken effect too. */
export function undoableEnd(name: string, result: unknown): StepEnd {
  try {
    return { ...encodeEffect(result, `The result of step '${name}'`), undo: true };
  } catch (error) {
    return { ...failedWith(error), ...encodePartially(result), undo: true };
  }
}
