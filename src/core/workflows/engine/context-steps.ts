// The steps of `context`: subtasks, results, votes, sleeps and approvals. Their names in the history begin with '#', so
// they never collide with those of `flow`. A repeated key is numbered (repetitions.ts). A plain handler may loop over
// other data in its retry, so there a repetition is refused if the number could then stand for other work.

import { hash } from 'node:crypto';
import { InvalidInput } from '../../../base/errors/errors.js';
import { canonical, digestOf } from '../../../base/json/digest.js';
import { type Duration, type PointInTime, plainTimes } from '../../../base/time/temporal.js';
import { checkOptions } from '../../../base/validation/options.js';
import { refusePromise } from '../../../base/validation/promises.js';
import type { EngineClient } from '../../ports/client.js';
import type { Vote } from '../../ports/votes/contract.js';
import { runIdOfKey } from '../../queue/submit/prepare.js';
import type { SubmitOptions, TaskHandle } from '../../tasks/client.js';
import type { TaskMessage, TaskOutcome } from '../../tasks/contract.js';
import { failureOfOutcome, outcomeOf } from '../../tasks/read-result.js';
import type { Context } from '../../worker/attempt/context.js';
import type { RecentOutcome } from '../../worker/outcomes/contract.js';
import type { EncodedValue } from '../histories/history.js';
import { askCallerStep, withoutCaller } from './ask-caller.js';
import { failedWith } from './failures.js';
import { fitted, MAX_ONCE_KEY, Repetitions, repeatedKey } from './repetitions.js';
import { snapshotOf } from './snapshot.js';
import { type ApprovalStep, beginExposed, type Engine, type StepEnd, type TaskStep } from './step.js';
import type {
  ApprovalStepOptions,
  AskCallerOptions,
  Decision,
  DecisionOptions,
  ResultOptions,
  SubtaskOptions,
} from './step-options.js';
import { SubtaskNames } from './subtask-names.js';
import { decodeValue, type Stored } from './values.js';
import {
  approvalStep,
  checkExpiry,
  decisionStep,
  MAX_SUBTASKS,
  type Named,
  namedBy,
  sleepStep,
  taskEnd,
  taskResult,
} from './waits.js';

export interface ContextStepsDeps {
  /** The task whose history has the steps. */
  readonly id: string;
  readonly engine: Engine;
  readonly client: EngineClient;
  /** The message of that task. Unset if no step can start. */
  readonly message?: Pick<TaskMessage, 'labels' | 'parent'>;
  /** The key under which a step is recorded. Default: the one that the code gives. */
  readonly scopedKey?: (key: string) => string;
  /** The execution of the step or node whose code is calling. Another execution uses the same keys. */
  readonly pass?: () => object | undefined;
  /** True for a plain handler, whose calls may differ in every run. */
  readonly mayVary?: () => boolean;
  /** See Host.isResident. Other code runs again after a mere wait, and must then find its subtasks by their keys. */
  readonly isResident?: () => boolean;
}

interface Question {
  /** The key and the name of its step. */
  readonly key: string;
  readonly name: string;
  /** 'denied' includes an expiry. */
  state: 'open' | 'granted' | 'denied';
}

/** What one execution of some code has done with its keys. */
interface Uses {
  readonly repetitions: Map<string, Repetitions>;
  /** The digest of the first call's arguments. */
  readonly digests: Map<string, string>;
  /** By digest: how many such subtasks the code has asked for. */
  readonly subtasks: Map<string, number>;
  /** The last request for each question that has been asked. */
  readonly questions: Map<string, Question>;
  /** By key of once(): the keys of its calls that have failed, and have not been tried again. */
  readonly failedKeys: Map<string, string[]>;
}

type SubtaskId = Pick<TaskStep<unknown>, 'name' | 'digest'>;

const MAX_KEY = 100;

export class ContextSteps {
  readonly #deps: ContextStepsDeps;
  /** By task: how many times the code has waited for it with a timeout. */
  readonly #limitedWaits = new Map<string, number>();
  /** By key of an approval: the different requests that the code has made under it, and whether the last is open. */
  readonly #requests = new Map<string, { readonly asked: string[]; isOpen: boolean }>();
  /** By key of once(): how often it has failed. */
  readonly #failedEffects = new Map<string, number>();
  /** By pass, and then by method and key. */
  readonly #uses = new WeakMap<object, Uses>();
  #subtaskNames: SubtaskNames | undefined;
  #outcomeReads = 0;

  constructor(deps: ContextStepsDeps) {
    this.#deps = deps;
  }

  subtask(key: string, capability: string | Named, input: unknown, options?: SubtaskOptions): Promise<unknown> {
    return beginExposed(this.#deps.engine, () => {
      const given = this.#key(key);
      const args = [namedBy(capability).name, input];
      const id = isOfLibrary(options)
        ? { name: `#task:${given}` }
        : this.#identify(
            this.#use('subtask', given, `#task:${given}`, args),
            ['subtask', given, args],
            (key) => `#task:${key}`,
          );
      return this.#subtask(id, capability, input, withStep(options, fitted(key, MAX_KEY)));
    });
  }

  async subtasks(
    key: string,
    capability: string | Named,
    inputs: readonly unknown[],
    options?: SubtaskOptions,
  ): Promise<unknown[]> {
    checkInputs(inputs);
    const { engine } = this.#deps;
    const group = {};
    const given = this.#key(key);
    const own = this.#use('subtasks', given, `#tasks:${given}/0`, [namedBy(capability).name, inputs]);
    const steps = inputs.map((input, i) => {
      const id = this.#identify(
        own,
        ['subtasks', given, namedBy(capability).name, input],
        (key) => `#tasks:${key}/${i}`,
      );
      return this.#subtask(id, capability, input, withStep(options, fitted(key, MAX_KEY), i + 1));
    });
    const results = Promise.all(steps.map((step) => engine.begin({ ...step, group })));
    return engine.expose(
      results,
      steps.map(({ name }) => name),
    );
  }

  /** See subtask-names.ts. `own`: the result of #use(). `call`: all that equal calls have in common. */
  #identify(own: string, call: unknown, nameOf: (key: string) => string): SubtaskId {
    if (!this.#deps.isResident?.() || this.#isShared(nameOf(own))) return { name: nameOf(own) };
    const { subtasks } = this.#ownUses;
    const digest = digestOfArguments(call);
    const earlier = subtasks.get(digest) ?? 0;
    subtasks.set(digest, earlier + 1);
    this.#subtaskNames ??= new SubtaskNames(this.#deps.engine.progress.digests);
    return { name: this.#subtaskNames.of(digest, earlier, own, nameOf), digest };
  }

  #subtask(
    { name, digest }: SubtaskId,
    capability: string | Named,
    input: unknown,
    options: SubtaskOptions = {},
  ): TaskStep<unknown> {
    const { id, client } = this.#deps;
    const named = namedBy(capability);
    return {
      kind: 'task',
      name,
      digest,
      submits: { capability: named.name, input },
      target: { key: `${id}/${name}`, create: submission(client, named, input, options) },
      end: (outcome) => taskEnd(outcome, named, (failed) => taskFailure(failed, options.step)),
      read: (entry) => taskResult(entry, named),
    };
  }

  result(task: TaskHandle | string, options: ResultOptions = {}): Promise<unknown> {
    return beginExposed(this.#deps.engine, (): TaskStep<unknown> => {
      refusePromise('The task of context.result()', task);
      const id = String(task);
      if (id === this.#deps.id) throw InvalidInput('The task', 'it would wait for itself');
      checkOptions('context.result', options, { timeoutMs: true });
      const { timeoutMs: limit } = plainTimes(options);
      checkExpiry('The time to wait for a result', limit);
      const count = limit === undefined ? 0 : (this.#limitedWaits.get(id) ?? 0) + 1;
      if (count > 0) this.#limitedWaits.set(id, count);
      return {
        kind: 'task',
        name: `#result:${id} ${count}`,
        target: { id },
        limit,
        format1Key: `#until:${shortKey(`${id} ${count}`)}`,
        end: (outcome) => taskEnd(outcome, undefined, taskFailure),
        read: (entry) => outcomeOf(task, { output: decodeValue(entry) } as TaskOutcome).output,
      };
    });
  }

  vote(vote: string | { readonly id: string }): Promise<Vote> {
    return beginExposed(this.#deps.engine, () => {
      refusePromise('The vote of context.vote()', vote);
      const id = typeof vote === 'string' ? vote : vote.id;
      return { kind: 'vote', name: `#vote:${id}`, target: { id }, read: (entry) => decodeValue(entry) as Vote };
    });
  }

  sleep(key: string, time: Duration | PointInTime): Promise<void> {
    const { engine, client } = this.#deps;
    return beginExposed(engine, () => {
      const own = this.#use('sleep', this.#key(key));
      return sleepStep(`#sleep:${own}`, key, time, client.instance.ports.clock.now());
    });
  }

  approval(key: string, options?: ApprovalStepOptions): Promise<boolean> {
    return beginExposed(this.#deps.engine, () => this.#question(approvalStep('', this.#key(key), options), options));
  }

  decision<Data>(key: string, options?: DecisionOptions<Data>): Promise<Decision<Data>> {
    return beginExposed(this.#deps.engine, () => this.#question(decisionStep('', this.#key(key), options), options));
  }

  askCaller<Answer>(key: string, question: string, options?: AskCallerOptions<Answer>): Promise<Answer | undefined> {
    const { engine, message = {} } = this.#deps;
    return beginExposed(engine, () => {
      const given = this.#key(key);
      const own = this.#use('askCaller', given, undefined, question);
      return {
        // Without '#', so that an operator can send the event in the caller's place.
        ...askCallerStep(shortKey(`caller:${own}`), question, options),
        refusal: () => withoutCaller(message),
      };
    });
  }

  get #ownUses(): Uses {
    return this.#uses.getOrInsertComputed(this.#deps.pass?.() ?? this, () => ({
      repetitions: new Map(),
      digests: new Map(),
      subtasks: new Map(),
      questions: new Map(),
      failedKeys: new Map(),
    }));
  }

  /** Returns the key of this call's own step. `first`: the name of the first call's step. */
  #use(method: string, key: string, first?: string, args?: unknown): string {
    const { repetitions, digests } = this.#ownUses;
    const digest = digestOfArguments(args);
    const isEqual = digests.getOrInsert(`${method} ${key}`, digest) === digest;
    if (!isEqual && this.#deps.mayVary?.()) throw repeatedKey(method, key);
    const own = repetitions.getOrInsertComputed(method, () => new Repetitions()).next(key, MAX_KEY);
    return isEqual && first !== undefined && this.#isShared(first) ? key : own;
  }

  /** Whether the step was recorded by release 0.7 or earlier, in which the equal calls under a key shared it. */
  #isShared(name: string): boolean {
    const { steps, waits } = this.#deps.engine.progress;
    const entry = steps.get(name) ?? waits.get(name);
    return entry !== undefined && entry.single !== true;
  }

  #question<T>(step: ApprovalStep<T>, options: unknown): ApprovalStep<T> {
    const { questions } = this.#ownUses;
    const id = `${step.key} ${canonical(step.asked)}`;
    const last = questions.get(id);
    const key = last !== undefined && this.#mayJoin(last) ? last.key : this.#questionKey(step, last, options);
    const request = this.#request({ ...step, key });
    const question: Question = { key, name: request.name, state: 'open' };
    questions.set(id, question);
    const read: typeof step.read = (entry) => {
      question.state = entry.output === true || entry.decision?.outcome === 'approved' ? 'granted' : 'denied';
      return request.read(entry);
    };
    return { ...request, read };
  }

  /** A plain handler may join its open question. Calls that begin together are two questions. */
  #mayJoin({ name, state }: Question): boolean {
    const { engine, mayVary } = this.#deps;
    return mayVary?.() === true && state === 'open' && engine.progress.knows(name);
  }

  /** An equal question under the same key is asked again under a numbered key, so that it needs its own answer. */
  #questionKey(step: ApprovalStep<unknown>, last: Question | undefined, options: unknown): string {
    const { key } = step;
    const { repetitions } = this.#ownUses;
    const number = (this.#requests.get(key)?.asked.indexOf(canonical(step.asked)) ?? 0) + 1;
    const isRepeated = last !== undefined && !isOfLibrary(options) && !this.#isShared(`#approval ${number}:${key}`);
    if (isRepeated && last.state !== 'denied' && this.#deps.mayVary?.()) throw repeatedKey('approval', key);
    const keys = repetitions.getOrInsertComputed('approval', () => new Repetitions());
    return isRepeated || !keys.has(key) ? keys.next(key, MAX_KEY) : key;
  }

  /** Another question or risk under the same key is another step. */
  #request<T>(step: ApprovalStep<T>): ApprovalStep<T> {
    const { key } = step;
    const requests = this.#requests.getOrInsert(key, { asked: [], isOpen: false });
    const asked = canonical(step.asked);
    if (!requests.asked.includes(asked)) {
      if (requests.isOpen)
        throw InvalidInput(`Approval '${key}'`, 'another question is open under this key. Give each its own key');
      requests.asked.push(asked);
      requests.isOpen = true;
    }
    const number = requests.asked.indexOf(asked) + 1;
    const read: typeof step.read = (entry) => {
      if (number === requests.asked.length) requests.isOpen = false;
      return step.read(entry);
    };
    return { ...step, name: `#approval ${number}:${key}`, read };
  }

  /** once() in a workflow: `effect` is its result among the effects of the task, which is kept even after a restore. */
  once<T>(given: string, effect: (key: string) => Promise<T>): Promise<Stored<T>> {
    const key = this.#effectKey(this.#deps.scopedKey?.(given) ?? given);
    const failed = this.#failedEffects.get(key.own) ?? 0;
    const name = `#once ${failed + 1}:${key.own}`;
    const { engine } = this.#deps;
    const result = engine.begin({
      kind: 'step',
      name,
      act: () => effect(key.own),
      read: (entry) => decodeValue(entry) as Stored<T>,
    });
    result.catch(() => {
      // The code may call it again after a failure, which is then another step for the same effect.
      this.#failedEffects.set(key.own, failed + 1);
      key.release();
    });
    return engine.expose(result, [name]);
  }

  /** A value that all callers share: that of the first one. */
  shared(key: string, value: () => Promise<string>): Promise<string> {
    const read = (entry: EncodedValue): string => decodeValue(entry) as string;
    return beginExposed(this.#deps.engine, () => ({ kind: 'step', name: `#once 1:${key}`, act: value, read }));
  }

  /** The key of this call's effect. After release(), the next call gets it again. */
  #effectKey(key: string): { readonly own: string; readonly release: () => void } {
    const { repetitions, failedKeys } = this.#ownUses;
    const free = failedKeys.getOrInsert(key, []);
    const isShared = this.#isShared(`#once 1:${key}`);
    const keys = repetitions.getOrInsertComputed('once', () => new Repetitions());
    const own = isShared ? key : (free.shift() ?? keys.next(key, MAX_ONCE_KEY));
    return { own, release: () => void (free.includes(own) || free.push(own)) };
  }

  /** recentOutcomes() in the code of a workflow. Each call is another step. */
  outcomes(read: () => Promise<readonly RecentOutcome[]>): Promise<readonly RecentOutcome[]> {
    return beginExposed(this.#deps.engine, () => ({
      kind: 'step',
      name: outcomesStep(++this.#outcomeReads),
      act: read,
      read: (entry) => decodeValue(entry) as RecentOutcome[],
    }));
  }

  #key(key: string): string {
    const checked = checkedKey(key);
    return this.#deps.scopedKey?.(checked) ?? checked;
  }
}

/** Whether the entries of this step state that no other call shares it. See StepEntry.single. */
export const hasCallersKey = (name: string): boolean => /^#(tasks?:|approval |once )/.test(name);

/** An option for Muster's own libraries, which choose unique keys, and may ask for the same step again. */
export const OF_LIBRARY = Symbol('ofLibrary');
const isOfLibrary = (options: unknown): boolean => Object(options)[OF_LIBRARY] === true;

function digestOfArguments(args: unknown): string {
  try {
    return digestOf(JSON.parse(JSON.stringify(args ?? null)));
  } catch {
    // The step itself refuses what is not JSON, with a better message.
    return '';
  }
}

const outcomesStep = (number: number): string => `#outcomes ${number}:recent outcomes`;
export const isOutcomesStep = (name: string): boolean => name.startsWith('#outcomes ');

/** The members of a context that ContextSteps implements. */
export type WaitingSteps = Pick<
  Context,
  'subtask' | 'subtasks' | 'result' | 'vote' | 'sleep' | 'approval' | 'decision' | 'askCaller'
>;

/** Names a task after its step, unless the options name it. `number` is its position in a fan-out, from 1. */
export function withStep<Options extends SubtaskOptions>(
  options: Options | undefined,
  name: string,
  number?: number,
): Options {
  const step = options?.step ?? name;
  return { ...options!, step: number === undefined ? step : `${step} ${number}` };
}

/** An option of a subtask for Muster's own libraries: a function that gets the id of the task before it is submitted. */
export const BEFORE_SUBMIT = Symbol('beforeSubmit');
export type OwnSubtaskOptions = SubtaskOptions & {
  readonly [BEFORE_SUBMIT]?: (id: string) => Promise<void>;
  readonly [OF_LIBRARY]?: boolean;
};

/** Submits the task of a step under the given idempotency key. */
export function submission(
  client: EngineClient,
  named: Named,
  input: unknown,
  { [BEFORE_SUBMIT]: beforeSubmit, [OF_LIBRARY]: _, ...options }: OwnSubtaskOptions,
): (key: string) => Promise<unknown> {
  // The code may change the input before the step is registered.
  const [given, how] = snapshotOf([input, options]) as [unknown, SubtaskOptions];
  // The type omits debouncing, but JavaScript may ask for it. The result might be that of another input.
  if (Object((how as SubmitOptions).unique).debounceMs !== undefined)
    return () => Promise.reject(InvalidInput('The task of a step', 'it cannot be debounced: use client.submit()'));
  const submit = (idempotencyKey: string) => client.direct.submit(named as never, given, { ...how, idempotencyKey });
  return beforeSubmit === undefined ? submit : (key) => beforeSubmit(runIdOfKey(key)).then(() => submit(key));
}

export const taskFailure = (outcome: TaskOutcome, step?: string): StepEnd =>
  failedWith(failureOfOutcome(outcome, step));

export function checkInputs(inputs: readonly unknown[]): void {
  if (!Array.isArray(inputs) || inputs.length > MAX_SUBTASKS)
    throw InvalidInput('The argument of subtasks()', `the inputs must be an array of at most ${MAX_SUBTASKS} items`);
}

export function checkedKey(key: string): string {
  if (typeof key === 'string' && key !== '') return fitted(key, MAX_KEY);
  throw InvalidInput('The key of a step', 'it is not a string, or is empty');
}

/** A capability name and an agent id together may exceed the maximum length of a key. */
export const shortKey = (key: string): string => (key.length <= 100 ? key : hash('sha256', key, 'hex').slice(0, 40));
