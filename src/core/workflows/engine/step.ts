// The steps that the engine runs. `flow`, the waiting steps of `context`, patterns and graphs are built from these.

import type { z } from 'zod';
import type { RetryPolicy } from '../../../base/async/retry.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { TaskOutcome } from '../../tasks/contract.js';
import type { Context } from '../../worker/attempt/context.js';
import type { StateData, StepKind, StepRole } from '../histories/contract.js';
import type { Asked, CallerQuestion, EncodedValue, StepEntry, WaitEntry } from '../histories/history.js';
import type { Progress } from '../histories/progress/progress.js';
import type { Reading } from '../histories/reading.js';

export interface Completion {
  /** When it happened, which may be before the wait began. */
  readonly at: number;
  /** Orders completions of the same millisecond. Default: the position of the wait. */
  readonly position?: number;
  readonly end: StepEnd;
}

/** How a step ended. */
export type StepEnd = Omit<StepEntry, 'kind' | 'name' | 'at' | 'ms'>;

interface BaseStep<T> {
  /** Unique in the history. A step that is begun twice in one attempt has one result. */
  readonly name: string;
  /** Converts the entry of a step that succeeded to the value that the code gets. Each call returns a new copy. */
  read(entry: StepEntry): T;
  /** For a step with a schema: the reading to store with its end. */
  readonly readingOf?: ((entry: StepEntry) => Reading | undefined) | undefined;
  /** Called instead of read() if the step failed. */
  readonly onFailed?: () => void;
  readonly undo?: ((result: never, context: Context) => unknown) | undefined;
  /** If this returns an error when the step is to start, the step fails with it instead. */
  readonly refusal?: () => unknown;
}

export interface AiRole {
  readonly of: Exclude<StepRole, 'application'>;
  /** For a model call: the developer's name for its conversation, which is only shown. */
  readonly label?: string | undefined;
  /** See WaitEntry.identity. */
  readonly identity?: string | undefined;
  /** For a rehearsal: the digest of a model's request, and what that digest covers. */
  readonly request?: string;
  readonly call?: { readonly request: object; readonly models: readonly object[] } | undefined;
}

export interface CodeStep<T> extends BaseStep<T> {
  readonly kind: 'step';
  act(idempotencyKey: string): unknown;
  readonly retry?: RetryPolicy | undefined;
  /** The start is stored before the code runs, so that an interrupted run leaves a record. Implied by `undo`. */
  readonly recordsStart?: boolean | undefined;
  /** Its effect is committed together with its key. */
  readonly isTransaction?: true;
  /** Set if an earlier turn of this attempt has started the code: when the step began. */
  readonly beganAt?: number | undefined;
  /** Set if the turn reports how the code ended. The outcomes of one turn have one time, and are stored together. */
  readonly endedAt?: number | undefined;
  /** The code is the engine's own, such as the end of a lock. A stopping agent still runs it. */
  readonly isBookkeeping?: true;
  /** The error continues after this step. Neither this step nor one that other code begins meanwhile makes it final. */
  readonly passesOn?: { readonly error: unknown };
  /** Computes StepEntry.checksum. */
  readonly checksum?: () => number;
  /** Set by `muster/ai`. */
  readonly role?: AiRole | undefined;
}

export interface UpdateStep<T> extends BaseStep<T> {
  readonly kind: 'update';
  /** Called again if the state was changed concurrently. */
  change(state: StateData): StateData;
}

interface TimedStep<T> extends BaseStep<T> {
  /** When the wait ends at the latest: after a number of ms, or at a time. */
  readonly limit?: number | Date | undefined;
  /** The key under which format 1 stores that time. */
  readonly format1Key?: string;
}

export interface SleepStep<T> extends TimedStep<T> {
  readonly kind: 'sleep';
}

export interface EventStep<T> extends TimedStep<T> {
  readonly kind: 'event';
  /** Set: it waits for the next message of this inbox. Unset: for the event that has the name of the step. */
  readonly inbox?: string;
  readonly question?: CallerQuestion | undefined;
}

export interface ApprovalStep<T> extends TimedStep<T> {
  readonly kind: 'approval';
  /** The key by which approvers refer to the approval. */
  readonly key: string;
  readonly asked: Omit<Asked, 'capability'>;
  readonly schema?: z.ZodType | undefined;
}

/** A task or vote that exists, or that the step creates with an idempotency key. Default key: from the step's name. */
export type Target = { readonly id: string } | { readonly key?: string; create(key: string): Promise<unknown> };

export interface TaskStep<T> extends TimedStep<T> {
  readonly kind: 'task';
  readonly target: Target;
  /** Steps of one group are awaited together, so the code cannot react between two of them. */
  readonly group?: object | undefined;
  /** For a check or a rehearsal. `isDeferred`: an HTTP agent has not sent the input. */
  readonly submits?: { readonly capability: string; readonly input: unknown; readonly isDeferred?: boolean };
  /** See WaitEntry.digest. */
  readonly digest?: string | undefined;
  end(outcome: TaskOutcome): StepEnd;
}

export interface VoteStep<T> extends TimedStep<T> {
  readonly kind: 'vote';
  readonly target: Target;
}

export interface LockStep<T> extends TimedStep<T> {
  readonly kind: 'lock';
  /** Ends the wait, which no store logs. */
  readonly signal?: AbortSignal | undefined;
  /** The name of the ticket for a new wait. */
  newTicket(): string;
  subscribe(ticket: string, poke: () => void): Promise<Cancel>;
  /** Requests the lock. undefined: the ticket is queued. The completion is not later than `now`. */
  check(wait: WaitEntry, now: number): Promise<Completion | undefined>;
}

export type WaitStep<T = unknown> =
  LockStep<T> | SleepStep<T> | EventStep<T> | ApprovalStep<T> | TaskStep<T> | VoteStep<T>;
export type Step<T = unknown> = CodeStep<T> | UpdateStep<T> | WaitStep<T>;

/** The work that a workflow takes over from another one. Every replay must have the same. */
export interface Inheritance {
  /** Steps and tasks with these names record the given results instead of running. */
  readonly results: ReadonlyMap<string, EncodedValue>;
  /** Those with these names and no result fail with the given errors instead. */
  readonly refusals: ReadonlyMap<string, Error>;
  /** An interrupted task. Its steps may have taken effect without a record, so they keep their idempotency keys. */
  readonly keysOf: string | undefined;
}

export interface Engine {
  inheritance?: Inheritance | undefined;
  /** What the history holds so far. */
  readonly progress: Progress;
  /** Resolves when the end of the step is in the history and all earlier ends have been delivered. */
  begin<T>(step: Step<T>): Promise<T>;
  /**
   * Every promise that user code gets passes through here. `steps`: the names of the steps whose results it carries.
   */
  expose<T>(promise: Promise<T>, steps: readonly string[]): Promise<T>;
  /** See Flow.patched. */
  patched(name: string): boolean;
  /** Adds to CodeFacts.readings. */
  recordReading(key: string, reading: Reading): Promise<void>;
}

/** Begins a step for user code. Invalid arguments reject the promise. */
export function beginExposed<T>(engine: Engine, make: () => Step<T>): Promise<T> {
  try {
    const step = make();
    return engine.expose(engine.begin(step), [step.name]);
  } catch (error) {
    return engine.expose(Promise.reject(error), []);
  }
}

/** A step that has ended, for code that can no longer describe it. Its value is its entry. */
export const pastStep = ({ kind, name, asked }: StepEntry): Step<StepEntry> =>
  ({ kind, name, asked, read: (entry: StepEntry) => entry }) as unknown as Step<StepEntry>;

/** Whether the application has written the code of the step, and gets its outcome. A library reads those of its own. */
export const isOfApplication = (step: Step): boolean =>
  step.kind === 'step' && step.role === undefined && !step.recordsStart && !step.isBookkeeping;

/** When the code of a step began, if it is already running in an HTTP agent. */
export const runningSince = (step: Step): number | undefined => (step.kind === 'step' ? step.beganAt : undefined);

/** Whether the step needs code, an agent or a person to start. */
export const isWork = ({ kind }: Step): boolean => kind !== 'sleep' && kind !== 'event' && kind !== 'update';

/** The kinds of steps as named in error messages. */
export const KIND_NAMES: Readonly<Record<StepKind, string>> = {
  step: 'a code step',
  task: 'a task',
  approval: 'an approval',
  sleep: 'a sleep',
  event: 'an event',
  vote: 'a vote',
  update: 'a state update',
  lock: 'a lock',
};
