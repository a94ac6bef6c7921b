// The steps of a workflow, for the attempt that runs its code. When the code runs again, after a wait or a crash, a step that has ended
// returns its result from the log.
import type { Clock } from '../../base/clock.js';
import { encodeResult } from '../../base/encode-json.js';
import { errorRecord } from '../../base/error-record.js';
import { InvalidInput } from '../../base/errors.js';
import { agentOf } from '../../base/instances.js';
import { MusterError } from '../../base/muster-error.js';
import { checkOptions } from '../../base/options.js';
import { inBackground } from '../../base/service.js';
import { outcomeOf, withOutputTypes } from '../../client/typed.js';
import { TaskHandle } from '../../features/tasks/client.js';
import type { TaskOutcome } from '../../features/tasks/contract.js';
import { MOST_EFFECTS } from '../../features/tasks/model/model.js';
import type { VoteOptions } from '../../features/votes/client.js';
import type { Vote } from '../../features/votes/contract.js';
import type { StateData, StepKind } from '../../features/workflows/contract.js';
import { StepFailed, WorkflowChanged } from '../../features/workflows/errors.js';
import type { Progress, StepEntry } from '../../features/workflows/log.js';
import { keyOfStep, resumedEvent } from '../../features/workflows/rules.js';
import { checkedState } from '../../features/workflows/state.js';
import type { Context } from '../context.js';
import { awaitedLater, MOST_SUBTASKS, type Named, namedBy, type Steps } from '../steps.js';
import type { Flow, StepOptions, TaskOfAll, TaskStepOptions, Undo } from './flow.js';
import type { WorkflowLog } from './log.js';
import { Replay } from './replay.js';

type Ended = { readonly value: unknown } | { readonly error: Error };
/** A step that ended when the code ran before. */
type Recalled = NonNullable<ReturnType<Progress['steps']['get']>>;
/** How a step ended. */
type Done = Omit<StepEntry, 'kind' | 'name' | 'ms' | 'undo'>;

/**
 * What a step returns whose attempt has ended: the code must not go on, and must not take this for a failure. A new promise each time, since
 * a promise keeps all that waits for it in memory.
 */
const never = (): Promise<never> => new Promise(() => undefined);
const LONGEST_NAME = 90;
/** When a manager looks whether the workflow has failed for good. */
const LOOK_MS = 2000;
/** How many steps under way are stored by name. */
const MOST_NAMED = 100;
/** A wait in memory may take so many times as long as the code needs to get back to where it was. */
const REPLAYS = 50;
const MOST_SOON_MS = 60_000;

export interface FlowParts {
  readonly context: Context;
  readonly clock: Clock;
  readonly steps: Steps;
  readonly log: WorkflowLog;
  /** When the attempt began to read the log, by the monotonic clock. */
  readonly beganAt: number;
  /** Called before a step with `undo` begins. */
  readonly beforeUndoable: () => Promise<void>;
  /** Called when the first step has ended that no attempt had finished before. */
  readonly onProgress?: () => void;
  /** The code runs only to find out how its steps are undone: none begins. */
  readonly isReplay?: boolean;
}

export class RunningFlow implements Flow {
  readonly id: string;
  readonly context: Context;
  readonly #parts: FlowParts;
  readonly #asked = new Set<string>();
  readonly #replay: Replay;
  /** Steps under way, in the order in which they began, and since when (ms since 1970). */
  readonly #doing = new Map<string, number>();
  /** Pieces of code that run. */
  readonly #acting = new Set<Promise<unknown>>();
  /** Steps that failed since the last one began. The code may fail because of them, or go on. */
  #failed = new Map<string, StepEntry>();
  /** By error: the step that rejected with it. */
  readonly #failedBy = new Map<unknown, string>();
  #replayMs: number | undefined;
  #hasProgressed = false;
  /** How many steps can be undone. */
  #undoable: number;
  #isOver = false;
  /** The step whose code is being called. */
  #calling: string | undefined;
  /** By step that has ended: undoes it. */
  readonly undos = new Map<string, (context: Context) => unknown>();
  /** Called when a step is added to `undos`. */
  onUndoable: () => void = () => undefined;

  constructor(parts: FlowParts) {
    this.#parts = parts;
    this.context = parts.context;
    this.id = parts.log.workflow.id;
    this.#replay = new Replay(parts.log.progress);
    this.#undoable = [...parts.log.progress.steps.values()].filter(({ undo }) => undo === true).length;
  }

  /** Whether code of a step runs, or steps that ended before have still to return. */
  get isActing(): boolean {
    return this.#acting.size > 0 || this.#replay.isBusy;
  }

  /** For how long it pays to wait in memory: once the attempt ends, the code runs again from its start. */
  get soonMs(): number {
    return Math.min(MOST_SOON_MS, (this.#replayMs ?? 0) * REPLAYS);
  }

  readonly step = <T>(
    name: string,
    act: (idempotencyKey: string) => T | Promise<T>,
    options: StepOptions<T> = {},
  ): Promise<T> => {
    checkOptions('flow.step', options, { undo: true });
    const work = async (): Promise<Done> => {
      const acting = (async () => {
        this.#calling = name;
        try {
          return act(this.#keyOf(name, 'effect'));
        } finally {
          this.#calling = undefined;
        }
      })();
      this.#acting.add(acting);
      try {
        const output = JSON.parse(encodeResult(await acting, `The result of step '${name}'`));
        return { output, agent: this.context.agent };
      } finally {
        this.#acting.delete(acting);
      }
    };
    return this.#once('step', name, work, ({ output }) => output as T, options.undo as Undo<unknown>);
  };

  readonly task = ((
    name: string,
    capability: string | Named,
    input?: unknown,
    options: TaskStepOptions<never> = {},
  ) => {
    const named = namedBy(capability);
    const work = async (): Promise<Done> => {
      const [outcome] = await this.#outcomes([await this.#submit(name, named, input, options)]);
      return doneBy(outcome!);
    };
    return this.#once('task', name, work, (entry) => resultOf(entry, named), options.undo as Undo<unknown>);
  }) as Flow['task'];

  readonly all = ((tasks: Readonly<Record<string, TaskOfAll>>) => {
    const all = async (): Promise<Record<string, unknown>> => {
      const ended = Object.entries(await this.#allEnded(tasks));
      const failed = ended.find(([, result]) => 'error' in result)?.[1];
      if (failed !== undefined && 'error' in failed) throw failed.error;
      return Object.fromEntries(ended.map(([name, result]) => [name, (result as { value: unknown }).value]));
    };
    return awaitedLater(all());
  }) as Flow['all'];

  readonly allSettled = ((tasks: Readonly<Record<string, TaskOfAll>>) =>
    awaitedLater(this.#allEnded(tasks))) as Flow['allSettled'];

  async #allEnded(tasks: Readonly<Record<string, TaskOfAll>>): Promise<Record<string, Ended>> {
    const given = Object.entries(tasks).map(([name, [capability, input, options = {}]]) => {
      const named = namedBy(capability);
      return { name, named, input, options, known: this.#recall('task', name) };
    });
    const fresh = given.filter(({ known }) => known === undefined);
    const numbers = given.flatMap(({ known }) => (known === undefined ? [] : [known.number]));
    // If one of them failed, the code comes no further than this when the others are undone.
    for (const { name, named, options, known } of given) {
      const undo = options.undo as Undo<unknown> | undefined;
      if (undo === undefined || known === undefined || known.error !== undefined) continue;
      this.undos.set(name, (context) => undo(resultOf(known, named), context));
      this.onUndoable();
    }
    const turn = numbers.length === 0 ? undefined : this.#replay.turn(numbers);
    if (turn !== undefined) await turn;
    if (fresh.length > MOST_SUBTASKS)
      throw InvalidInput('What flow.all() got', `it names more than ${MOST_SUBTASKS} tasks`);
    const ended = await this.#unlessOver(async () => {
      for (const { name, options } of fresh) await this.#begin(name, options.undo !== undefined);
      const ids = await Promise.all(
        fresh.map(({ name, named, input, options }) => this.#submit(name, named, input, options)),
      );
      // One wait for all of them, so that the workflow is suspended once.
      const outcomes = ids.length === 0 ? [] : await this.#outcomes(ids);
      return new Map(outcomes.map((outcome, i) => [fresh[i]!.name, outcome]));
    });
    const results = new Map<string, Ended>();
    for (const { name, named, options, known } of given) {
      try {
        const done = known ?? doneBy(ended.get(name)!);
        const entry = known ?? this.#entry('task', name, done, options.undo !== undefined);
        const value = resultOf(known === undefined ? await this.#end(entry) : this.#again(entry), named);
        results.set(name, { value: this.#canUndo(name, options.undo as Undo<unknown>, value) });
      } catch (error) {
        results.set(name, { error: error as Error });
      }
    }
    return Object.fromEntries(results);
  }

  readonly approval: Flow['approval'] = (name, options) => {
    const work = async (): Promise<Done> => ({
      output: await this.#parts.steps.approval(name, options),
    });
    return this.#once('approval', name, work, ({ output }) => output as boolean);
  };

  readonly sleep: Flow['sleep'] = (name, time) => {
    const work = async (): Promise<Done> => {
      await this.#parts.steps.sleep(name, time);
      return {};
    };
    return this.#once('sleep', name, work, () => undefined);
  };

  readonly event = <T>(name: string, options: { readonly expiresMs?: number } = {}): Promise<T | undefined> => {
    checkOptions('flow.event', options, { expiresMs: true });
    const work = async (): Promise<Done> => {
      const sent = await this.#parts.steps.event(name, options);
      return sent === undefined ? {} : { output: sent.data };
    };
    return this.#once('event', name, work, ({ output }) => output as T | undefined);
  };

  readonly vote = (name: string, question: string, options: VoteOptions): Promise<Vote> => {
    const work = async (): Promise<Done> => {
      const { votes } = this.context.client;
      const { id } = await votes.open(question, { ...options, idempotencyKey: this.#keyOf(name, 'effect') });
      return { output: await this.#parts.steps.vote(id) };
    };
    return this.#once('vote', name, work, ({ output }) => output as Vote);
  };

  readonly update = ((name: string, change: (state: StateData) => StateData) =>
    awaitedLater(this.#update(name, change))) as Flow['update'];

  async #update(name: string, change: (state: StateData) => StateData): Promise<StateData> {
    const known = this.#recall('update', name);
    if (known !== undefined) {
      await this.#replay.turn([known.number]);
      return known.state!;
    }
    return this.#unlessOver(async () => {
      await this.#begin(name, false);
      const state = await this.#parts.log.update((before) => {
        const after = JSON.parse(encodeResult(change(before), 'The state of a workflow'));
        return { name, state: checkedState(after) };
      });
      this.#announce(this.#entry('update', name, {}));
      return state;
    });
  }

  /** Does a step once, and remembers how it ended. */
  #once<T>(
    kind: StepKind,
    name: string,
    work: () => Promise<Done>,
    read: (entry: StepEntry) => T,
    undo?: Undo<unknown>,
  ): Promise<T> {
    const once = async (): Promise<T> => {
      const known = this.#recall(kind, name);
      if (known !== undefined) {
        const turn = this.#replay.turn([known.number]);
        if (turn !== undefined) await turn;
        return this.#canUndo(name, undo, read(this.#again(known)));
      }
      const entry = await this.#unlessOver(async () => {
        await this.#begin(name, undo !== undefined);
        try {
          return this.#entry(kind, name, await work(), undo !== undefined);
        } catch (error) {
          if (this.context.signal.aborted) throw error;
          this.#fail(this.#entry(kind, name, { error: errorRecord(error) }), error);
          throw error;
        }
      });
      return this.#canUndo(name, undo, read(await this.#end(entry)));
    };
    return awaitedLater(once());
  }

  #canUndo<T>(name: string, undo: Undo<unknown> | undefined, result: T): T {
    if (undo === undefined) return result;
    this.undos.set(name, (context) => undo(result, context));
    this.onUndoable();
    return result;
  }

  /** How the step ended when the code ran before. */
  #recall(kind: StepKind, name: string): Recalled | undefined {
    if (typeof name !== 'string' || name === '' || name.length > LONGEST_NAME || name.startsWith('#'))
      throw InvalidInput(
        'The name of a step',
        `it is not a text of 1 to ${LONGEST_NAME} characters that does not begin with '#'`,
      );
    if (this.#calling !== undefined)
      throw InvalidInput(
        `Step '${name}'`,
        `it begins within the code of step '${this.#calling}', which could not wait for it. Do one after the other`,
      );
    if (this.#asked.has(name))
      throw InvalidInput(`Step '${name}'`, 'there are two steps of this name. In a loop, add a number to the name');
    this.#asked.add(name);
    const { progress, workflow } = this.#parts.log;
    const known = progress.steps.get(name);
    if (known !== undefined && known.kind !== kind)
      throw WorkflowChanged(workflow.type, name, KINDS[known.kind], KINDS[kind]);
    return known;
  }

  /** A step that ended before: returns it, or throws as it did then. */
  #again(entry: StepEntry): StepEntry {
    if (entry.error === undefined) return entry;
    const error = failureOf(entry);
    this.#failedBy.set(error, entry.name);
    throw error;
  }

  async #begin(name: string, canUndo: boolean): Promise<void> {
    const { log, clock, steps, beganAt, beforeUndoable, isReplay } = this.#parts;
    if (isReplay === true || this.#isOver) return never();
    await this.#replay.caughtUp();
    log.check();
    this.#replayMs ??= clock.monotonic() - beganAt;
    if (this.#failed.size > 0) {
      // The code went on after these failures. It must go the same way when it runs again.
      const failed = [...this.#failed.values()];
      this.#failed = new Map();
      await Promise.all(failed.map((entry) => log.write(entry)));
    }
    while (log.workflow.isPaused) {
      await steps.event(resumedEvent(log.workflow));
      await log.refresh();
    }
    if (canUndo) {
      this.#undoable += 1;
      if (this.#undoable > MOST_EFFECTS)
        throw InvalidInput(`Step '${name}'`, `a workflow can have at most ${MOST_EFFECTS} steps with 'undo'`);
      await beforeUndoable();
    }
    if (this.#isOver) return never();
    const { doing } = log.workflow;
    this.#doing.set(name, (Object.hasOwn(doing, name) && doing[name]) || clock.now());
    log.later(undefined, this.#present());
  }

  async #end(entry: StepEntry): Promise<StepEntry> {
    const { log } = this.#parts;
    if (entry.error !== undefined) {
      const error = failureOf(entry);
      this.#fail(entry, error);
      throw error;
    }
    log.tookPart(entry.agent);
    this.#doing.delete(entry.name);
    // The result of a task can be read again, so nobody has to wait until it is in the log.
    if (entry.kind === 'task') log.later(entry, this.#present());
    else await log.write(entry, this.#present());
    this.#announce(entry);
    return entry;
  }

  /** A new step has ended. */
  #announce({ name, kind, ms = 0 }: StepEntry): void {
    this.#doing.delete(name);
    if (!this.#hasProgressed) this.#parts.onProgress?.();
    this.#hasProgressed = true;
    this.context.client.instance.emitter.emit('workflow.step.completed', {
      ...{ workflow: this.id, workflow_type: this.#parts.log.workflow.type, step: name, kind, duration_ms: ms },
    });
  }

  #fail(entry: StepEntry, error: unknown): void {
    this.#doing.delete(entry.name);
    this.#failed.set(entry.name, entry);
    this.#failedBy.set(error, entry.name);
  }

  #entry(kind: StepKind, name: string, done: Done, canUndo = false): StepEntry {
    const now = this.#parts.clock.now();
    const ms = Math.max(0, Math.round(now - (this.#doing.get(name) ?? now)));
    return { kind, name, ...done, ms, ...(canUndo ? { undo: true } : {}) };
  }

  /** If the attempt ends meanwhile, the code stops there. */
  async #unlessOver<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (this.context.signal.aborted) return never();
      throw error;
    }
  }

  /** What it does now, for people, and for the next attempt. */
  #present(): { readonly doing?: Readonly<Record<string, number>> } {
    // Not a copy of all: this runs for each step, and thousands may be under way.
    const named: [string, number][] = [];
    for (const step of this.#doing) if (named.push(step) === MOST_NAMED) break;
    return named.length === 0 ? {} : { doing: Object.fromEntries(named) };
  }

  /** A task that failed has ended, so the next attempt needs another one. Other effects keep their key until they are undone. */
  #keyOf(name: string, kind: 'task' | 'effect'): string {
    const { progress } = this.#parts.log;
    return keyOfStep(
      this.id,
      name,
      kind === 'task'
        ? progress.taskNumber(name)
        : (progress.renewed.get(name) ?? 0) + 1 + progress.restoresThatDropped,
    );
  }

  async #submit(name: string, named: Named, input: unknown, options: TaskStepOptions<never>): Promise<string> {
    const { undo: _, ...rest } = options;
    const failed = this.#parts.log.progress.failedTasks.get(name);
    // Somebody may have replayed the task that failed.
    const status = failed === undefined ? undefined : (await this.context.client.task(failed))?.status;
    if (status !== undefined && status !== 'dead' && status !== 'cancelled') return failed!;
    return this.#parts.steps.submit(this.#keyOf(name, 'task'), named, input, rest);
  }

  #outcomes(ids: readonly string[]): Promise<TaskOutcome[]> {
    const { client } = this.context;
    return this.#parts.steps.forTasks(ids, () => Promise.all(ids.map((id) => client.outcome(id))));
  }

  /** The code has returned or thrown. Parts of it may still run, but begin no further step. */
  end(): void {
    this.#isOver = true;
  }

  /** The code has returned. It went on after its last failures, too. */
  async completed(): Promise<void> {
    const { log } = this.#parts;
    for (const entry of this.#failed.values()) log.later(entry);
    await log.write(undefined, { status: 'completed' });
    const { type, startedAt, updatedAt } = log.workflow;
    this.context.client.instance.emitter.emit('workflow.ended', {
      ...{ workflow: this.id, workflow_type: type, status: 'completed', duration_ms: updatedAt - startedAt },
    });
  }

  /** The code has thrown: the steps that failed run again in the next attempt. */
  async threw(error: unknown): Promise<void> {
    const { log } = this.#parts;
    const names = new Set([...this.#failed.keys(), ...this.#stepsIn(error)]);
    for (const entry of this.#failed.values()) log.later(entry);
    if (names.size > 0) {
      // They stay what it did last, and begin anew in the next attempt.
      const doing = Object.fromEntries([...names].slice(0, MOST_NAMED).map((name) => [name, 0]));
      await log.write({ kind: 'repeat', names: [...names], keepsKeys: true }, { doing });
    }
    // A manager notes it if this was the last attempt.
    const { clock, workflows } = this.context.client.instance.ports;
    inBackground(
      this.context.client.instance.emitter,
      'look at a workflow',
      workflows.lookAgain(this.id, clock.now() + LOOK_MS),
    );
  }

  /** Resolves when no piece of code runs any more. */
  async settled(): Promise<void> {
    while (this.#acting.size > 0) await Promise.allSettled(this.#acting);
    // Their results are written in the same moment.
    while (this.#parts.log.isBusy) await this.#parts.log.write(undefined);
  }

  /** The steps whose errors are in this one. */
  #stepsIn(error: unknown, depth = 0): string[] {
    if (depth > 10) return [];
    // Code may throw anything, such as a text.
    const own = this.#failedBy.get(error);
    const found = own === undefined ? [] : [own];
    if (typeof error !== 'object' || error === null) return found;
    const { cause, errors } = error as { cause?: unknown; errors?: unknown };
    const inner = [cause, ...(Array.isArray(errors) ? errors.slice(0, 1000) : [])];
    return [...found, ...inner.flatMap((each) => this.#stepsIn(each, depth + 1))];
  }
}

/** For sentences. */
const KINDS: Readonly<Record<StepKind, string>> = {
  ...{ step: 'a piece of code', task: 'a task', approval: 'an approval', sleep: 'a sleep', event: 'an event' },
  ...{ vote: 'a vote', update: 'a change of the state' },
};

function doneBy({ id, status, agent, attempt, output, error, reason = status }: TaskOutcome): Done {
  const about = { task: id, attempts: attempt, ...(agent === undefined ? {} : { agent: agentOf(agent) }) };
  if (status === 'completed') return { ...about, output: output ?? null };
  const message = `task '${id}' is ${status} (${reason})${error === undefined ? '' : `: ${error.message}`}`;
  return { ...about, error: { code: 'STEP_FAILED', message, ...(error && { cause: errorRecord(error) }) } };
}

function resultOf({ task, output }: StepEntry, named: Named): unknown {
  const outcome = { id: task!, status: 'completed', attempt: 1, output } as TaskOutcome;
  return outcomeOf(withOutputTypes(new TaskHandle(task!), named), outcome).output;
}

/** The error of a step, whether it failed now or when the code ran before. */
function failureOf({ kind, name, task, error }: StepEntry): Error {
  const { code, message, cause } = error!;
  if (kind === 'task' && code === 'STEP_FAILED')
    return StepFailed(name, message, { cause, details: { step: name, task } });
  return new MusterError(code, { status: 500, retryable: true }, message, { cause });
}
