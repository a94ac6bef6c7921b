// Keyed steps and waits, in the three places where the code of an adapter can run: a workflow, a plain handler and a
// request.

import type { RetryPolicy } from '../../base/async/retry.js';
import { NotSupported } from '../../base/errors/errors.js';
import { digestOf } from '../../base/json/digest.js';
import type { StepRun } from '../data/output/segments.js';
import { policyOf } from '../queue/attempt/rules/verdict.js';
import { beganAtLevel02 } from '../queue/task/rules/level.js';
import { toolErrorLine } from '../queue/task/rules/tool-errors.js';
import type { Context } from '../worker/attempt/context.js';
import { BEFORE_SUBMIT, OF_LIBRARY, type OwnSubtaskOptions } from '../workflows/engine/context-steps.js';
import type { Execution } from '../workflows/engine/execution.js';
import type { LibraryRules } from '../workflows/engine/library-rules.js';
import { runWithRetries } from '../workflows/engine/run-code.js';
import { type AiRole, beginExposed, type Inheritance, pastStep } from '../workflows/engine/step.js';
import type { Decision, DecisionOptions } from '../workflows/engine/step-options.js';
import { type Trial, trialOf } from '../workflows/engine/trial.js';
import { decodeValue } from '../workflows/engine/values.js';
import { decisionStep, type Named } from '../workflows/engine/waits.js';
import type { Flow } from '../workflows/flow/flow.js';
import type { RunningFlow } from '../workflows/flow/running-flow.js';
import type { StepRole } from '../workflows/histories/contract.js';
import type { StepEntry } from '../workflows/histories/history.js';
import { Progress } from '../workflows/histories/progress/progress.js';
import { attemptOf } from './attempt-of.js';

type Act<T> = (idempotencyKey: string) => Promise<T>;

interface TaskOptions {
  /** The name of the task in its tree. */
  readonly step: string;
  /** Gets the id of the task before it is submitted. */
  readonly beforeSubmit?: (id: string) => Promise<void>;
}

/** Begins steps. The adapter chooses names that are unique in the history. */
interface Recorder {
  /** A step that keeps the books of a call. */
  code<T>(name: string, act: Act<T>): Promise<T>;
  /**
   * code() for a model call or tool call: its start is recorded too, so the timeline shows an interrupted call. Without
   * a role, a rehearsal treats it as a step of the application.
   */
  effect<T>(name: string, act: Act<T>, role?: AiRole, retry?: RetryPolicy): Promise<T>;
  /** Waits for the approval of a tool call. */
  decision(name: string, options: DecisionOptions): Promise<Decision>;
  /** Waits for the task that performs a tool call. */
  task(name: string, capability: Named, input: unknown, options: TaskOptions): Promise<unknown>;
  /** Replays a step that has ended, whatever its kind. Rejects with its error. */
  recall(name: string): Promise<StepEntry>;
  /** Drops the result or the wait of a step. */
  discard(name: string, keepsPlace?: true): Promise<void>;
}

/** What the history holds, and how far the code has come in it. Call recorded() before the others. */
interface Replay {
  /** The steps that have ended, by name. */
  recorded(): Promise<ReadonlyMap<string, StepEntry>>;
  progress(): Progress;
  /** The entry of a step that has ended. */
  ended(name: string): StepEntry | undefined;
  /** Of a step that has begun. */
  roleOf(name: string): StepRole;
  /** Whether a step has ever begun, even if it has been dropped since. */
  knows(name: string): boolean;
  /** Whether a step has ended, waits, or is an effect() that has started. */
  hasBegun(name: string): boolean;
  /** Whether a step has failed, and the code has begun no step since. */
  isUnhandled(name: string): boolean;
  /** Whether the code has reached the last step of the history. */
  hasCaughtUp(): boolean;
  /** The position in the history of the step whose end the code has received last. */
  reached(): number;
}

/** Where the calling code runs. */
interface Position {
  /**
   * Identifies the code that is calling, if a replay may skip it: the body of a step or of once(), a graph's node, or
   * a handler that has received a handoff. Call it after recorded().
   */
  scope(): string | undefined;
  /** The run of the step or node whose code is calling. A request has none. */
  run(): StepRun | undefined;
  /** Differs between the executions of a step's body or a node in one attempt. Undefined outside them. */
  pass(): object | undefined;
  /** Whether that execution belonged to a node and has not failed. If the node runs again, interrupt() has stopped it. */
  wasInterrupted(pass: object | undefined): boolean;
  /** Whether compensation replays the calling code, to find the `undo` functions of a workflow. */
  isCompensating(): boolean;
}

/** Decides when and how the attempt ends. */
interface Control {
  /** Keeps the task from being suspended until the promise is settled. */
  holding<T>(promise: Promise<T>): Promise<T>;
  /** Suspends the task as soon as no step is running, and resumes it immediately. */
  replay(): Promise<never>;
  /** Fails the attempt, even if the caller catches the error. */
  abort(error: unknown): Promise<never>;
  /** See Host.haltIfSuspended. */
  haltIfSuspended(): Promise<never> | undefined;
  /** See Probation.assume. */
  assume(doubt: Error): void;
  /** A request has no rules. */
  enforce(rules: LibraryRules): void;
}

export interface Steps extends Recorder, Replay, Position, Control {
  readonly context: Context;
  /** Unset in a request. */
  readonly capability?: string;
  readonly isWorkflow: boolean;
  /** Set in a check or a rehearsal. */
  readonly trial?: Trial | undefined;
  /** The retry policy of the task. */
  readonly policy: RetryPolicy;
  /** An earlier attempt has thrown, timed out or lost its agent. */
  readonly hasFailed: boolean;
  /** Its records may lack keys and waits that the safe rules add. */
  readonly beganAtLevel02?: boolean;
  /** Logs even during a replay. */
  warn(line: string): void;
  /** See Attempt.reportToolError. A request only logs it. */
  reportToolError(tool: string, error: unknown): void;
}

/** Wraps the code of a step as it begins, to carry the adapter's asynchronous context into the step's retries. */
type Carry = <T>(context: Context, act: Act<T>) => Act<T>;

const BOOKKEEPING: AiRole = { of: 'bookkeeping' };

export const isFlow = (target: Flow | Context): target is Flow => 'context' in target;

/** The flow of the workflow whose context this is. */
export const flowOf = (context: Context): Flow | undefined =>
  context.kind === 'task' ? attemptOf(context).flow : undefined;

/** Makes the flow take over the work of another workflow. Call it before the steps begin, in every attempt. */
export const inherit = (flow: Flow, inheritance: Inheritance): void => (flow as RunningFlow).inherit(inheritance);

/** The decision in the entry of an approval. */
export const decisionIn = (entry: StepEntry): Decision => decisionStep(entry.name, entry.name).read(entry);

const subtaskOptions = ({ step, beforeSubmit }: TaskOptions): OwnSubtaskOptions =>
  beforeSubmit === undefined ? { step } : { step, [BEFORE_SUBMIT]: beforeSubmit };

const ofLibrary = <Options extends object>(options: Options | undefined) => ({ ...options!, [OF_LIBRARY]: true });

/** The signature of flow.task() and context.subtask() for a capability that has only a name. */
type Submit = (name: string, capability: Named, input: unknown, options: OwnSubtaskOptions) => Promise<unknown>;

/** ContextSteps records the subtasks and approvals of a plain handler under names with a prefix. */
const namesOf = (name: string): string[] => [name, `#task:${name}`, `#approval 1:${name}`];

export function stepsOf(target: Flow | Context, carry: Carry = (_, act) => act): Steps {
  const context = isFlow(target) ? target.context : target;
  if (!('steps' in context)) return unrecorded(context);
  const attempt = attemptOf(context);
  // Undefined until the history of a plain handler is open, and in the replay that finds the `undo` functions.
  let execution = attempt.steps.workflow?.execution;
  let rules: LibraryRules | undefined;
  const progress = (): Progress => (isFlow(target) ? (target as RunningFlow).progress : execution!.progress);
  const ended = (name: string) =>
    namesOf(name).reduce<StepEntry | undefined>((found, each) => found ?? progress().steps.get(each), undefined);
  /** The approval or the task of a tool call. */
  const ofTool = (name: string): string => {
    for (const each of namesOf(name)) execution?.roles.declare(each, 'tool');
    return name;
  };
  const common = {
    context,
    trial: trialOf(attempt),
    warn: (line: string) => execution?.warn(line),
    hasFailed: attempt.hasFailed,
    beganAtLevel02: beganAtLevel02(attempt),
    progress,
    ended,
    roleOf: (name: string) => execution?.roles.of(name) ?? 'application',
    knows: (name: string) => namesOf(name).some((each) => progress().knows(each)),
    discard: async (name: string, keepsPlace?: true) =>
      execution?.repeat(
        namesOf(name).filter((each) => progress().knows(each)),
        keepsPlace,
      ),
    hasCaughtUp: () => execution?.changes.probation.hasCaughtUp ?? false,
    reached: () => execution?.reached ?? 0,
    replay: () => execution!.suspendFor({ until: execution!.now(), isReplay: true }),
    assume: (doubt: Error) => execution?.changes.probation.assume(doubt),
    capability: attempt.capability,
    isWorkflow: isFlow(target) || execution !== undefined,
    policy: { max_attempts: attempt.maxAttempts, ...policyOf(attempt) },
    scope() {
      // The replay that finds the `undo` functions of a workflow knows nothing of handoffs, and needs the same names.
      const received = !isFlow(target) && execution?.isHandedOver === true ? attempt.capability : undefined;
      // The key of a step begins with the id of its task, which a replayed dead letter may not keep, and with a number
      // that a restore changes. The calls before the point of a restore remain valid, unlike those of an undone step.
      const { node, scopeKey } = attempt.calls;
      const key = node?.scope ?? scopeKey?.replace(`${context.id}/`, '').replace(/^#\d+ /, '');
      const within = key ? (execution?.scopedKey(key) ?? key) : undefined;
      return (received ?? within) && digestOf([received, within]).slice(0, 8);
    },
    run: () => attempt.calls.run,
    isCompensating: () => attempt.calls.isReplaying,
    pass: () => attempt.calls.node ?? attempt.calls.pass,
    wasInterrupted: (pass: object | undefined) => (pass as StepRun | undefined)?.returned !== undefined,
    hasBegun(name: string) {
      const { steps, waits } = progress();
      const { requested } = progress().messages;
      return requested.has(name) || namesOf(name).some((each) => steps.has(each) || waits.has(each));
    },
    isUnhandled: (name: string) => progress().steps.get(name)?.error !== undefined && !progress().isFinal(name),
    reportToolError: (tool: string, error: unknown) => attempt.reportToolError(tool, error),
    holding: <T>(promise: Promise<T>) => promise.finally(execution?.hold()),
    enforce(given: LibraryRules) {
      rules = given;
      if (execution !== undefined) execution.rules = rules;
    },
    abort: (error: unknown) => execution?.abort(error) ?? Promise.reject(error),
    haltIfSuspended: () => attempt.haltIfSuspended(),
  };
  if (isFlow(target))
    return {
      ...common,
      recorded: async () => progress().steps,
      code: (name, act) =>
        (target as RunningFlow).code(name, carry(context, act), { role: BOOKKEEPING }) as Promise<never>,
      effect: (name, act, role, retry) =>
        (target as RunningFlow).code(name, carry(context, act), {
          retry,
          role,
          recordsStart: true,
        }) as Promise<never>,
      recall: (name) => (target as RunningFlow).recall(ended(name)!),
      decision: (name, options) => target.decision(ofTool(name), options),
      task: (name, capability, input, options) =>
        (target.task as Submit)(ofTool(name), capability, input, subtaskOptions(options)),
    };
  const open = async (): Promise<Execution> => {
    execution = await attempt.steps.with(async (open) => open.execution);
    // Another adapter in the same handler may have rules.
    if (rules !== undefined) execution.rules = rules;
    return execution;
  };
  const effect: Steps['effect'] = async (name, given, role, retry) => {
    const act = carry(context, given);
    const [read, recordsStart] = [decodeValue as () => never, role !== BOOKKEEPING];
    return beginExposed(await open(), () => ({ kind: 'step', name, act, retry, role, recordsStart, read }));
  };
  return {
    ...common,
    recorded: async () => (await open()).progress.steps,
    code: (name, act) => effect(name, act, BOOKKEEPING),
    effect,
    recall: async (name) => beginExposed(await open(), () => pastStep(ended(name)!)),
    decision: (name, options) => context.decision(ofTool(name), ofLibrary(options)),
    task: (name, capability, input, options) =>
      (context.subtask as Submit)(ofTool(name), capability, input, ofLibrary(subtaskOptions(options))),
  };
}

/** A request is not stored and has one attempt, so its code simply runs. */
function unrecorded(context: Context): Steps {
  let failure: { readonly error: unknown } | undefined;
  const effect: Steps['effect'] = async (name, act, _, retry) => {
    if (failure !== undefined) throw failure.error;
    const ran = await runWithRetries(context, retry, () => act(`${context.id}/${name}`));
    if ('error' in ran) throw ran.error;
    return ran.value;
  };
  return {
    context,
    isWorkflow: false,
    warn: (line) => context.log.warn(line),
    policy: {},
    recorded: async () => new Map(),
    hasFailed: false,
    progress: () => new Progress(),
    ended: () => undefined,
    roleOf: () => 'application',
    knows: () => false,
    recall: (name) => Promise.reject(NotSupported(`A request has no step '${name}'`, 'Submit a task instead')),
    discard: async () => undefined,
    hasCaughtUp: () => true,
    reached: () => 0,
    replay: () => Promise.reject(NotSupported('A request cannot be replayed', 'Submit a task instead')),
    assume: () => undefined,
    hasBegun: () => false,
    isUnhandled: () => false,
    scope: () => undefined,
    run: () => undefined,
    isCompensating: () => false,
    pass: () => undefined,
    wasInterrupted: () => false,
    code: (name, act) => effect(name, act, BOOKKEEPING),
    effect,
    decision: (name, options) => context.decision(name, options),
    task: (name, capability, input, options) =>
      (context.subtask as Submit)(name, capability, input, subtaskOptions(options)),
    reportToolError: (tool, error) => context.log.warn(toolErrorLine(tool, error), error),
    holding: (promise) => promise,
    enforce: () => undefined,
    haltIfSuspended: () => undefined,
    abort(error) {
      failure ??= { error };
      return Promise.reject(error);
    },
  };
}
