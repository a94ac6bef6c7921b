// The steps of `context`: subtasks, results, votes, sleeps and approvals. Their names in the history begin with '#', so
// they never collide with those of `flow`. A key may be used again for an equal task or question, which is then the same step.

import { hash } from 'node:crypto';
import { InvalidInput } from '../../../base/errors/errors.js';
import { canonical, digestOf } from '../../../base/json/digest.js';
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
import { askCallerStep, withoutCaller } from './ask-caller.js';
import { failedWith } from './failures.js';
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
}

export class ContextSteps {
  readonly #deps: ContextStepsDeps;
  /** By task: how many times the code has waited for it with a timeout. */
  readonly #limitedWaits = new Map<string, number>();
  /** By key of an approval: the different requests that the code has made under it, and whether the last is open. */
  readonly #requests = new Map<string, { readonly asked: string[]; isOpen: boolean }>();
  /** By key of once(): how often it has failed. */
  readonly #failedEffects = new Map<string, number>();
  /** By pass, method and key: the digest of the arguments. */
  readonly #used = new WeakMap<object, Map<string, string>>();
  #outcomeReads = 0;

  constructor(deps: ContextStepsDeps) {
    this.#deps = deps;
  }

  subtask(key: string, capability: string | Named, input: unknown, options?: SubtaskOptions): Promise<unknown> {
    return beginExposed(this.#deps.engine, () => {
      const step = this.#subtask(`#task:${this.#key(key)}`, capability, input, withStep(options, key));
      this.#use('subtask', key, [namedBy(capability).name, input]);
      return step;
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
    const steps = inputs.map((input, i) =>
      this.#subtask(`#tasks:${this.#key(key)}/${i}`, capability, input, withStep(options, key, i + 1)),
    );
    this.#use('subtasks', key, [namedBy(capability).name, inputs]);
    const results = Promise.all(steps.map((step) => engine.begin({ ...step, group })));
    return engine.expose(
      results,
      steps.map(({ name }) => name),
    );
  }

  #subtask(name: string, capability: string | Named, input: unknown, options: SubtaskOptions = {}): TaskStep<unknown> {
    const { id, client } = this.#deps;
    const named = namedBy(capability);
    return {
      kind: 'task',
      name,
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
      const { timeoutMs: limit } = options;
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

  sleep(key: string, time: number | Date): Promise<void> {
    const { engine, client } = this.#deps;
    return beginExposed(engine, () => {
      const step = sleepStep(`#sleep:${this.#key(key)}`, key, time, client.instance.ports.clock.now());
      this.#use('sleep', key, time, typeof time === 'number' && time > 0);
      return step;
    });
  }

  approval(key: string, options?: ApprovalStepOptions): Promise<boolean> {
    return beginExposed(this.#deps.engine, () => this.#request(approvalStep('', this.#key(key), options)));
  }

  decision<Data>(key: string, options?: DecisionOptions<Data>): Promise<Decision<Data>> {
    return beginExposed(this.#deps.engine, () => this.#request(decisionStep('', this.#key(key), options)));
  }

  askCaller<Answer>(key: string, question: string, options?: AskCallerOptions<Answer>): Promise<Answer | undefined> {
    const { engine, message = {} } = this.#deps;
    return beginExposed(engine, () => {
      this.#use('askCaller', this.#key(key), question);
      return {
        // Without '#', so that an operator can send the event in the caller's place.
        ...askCallerStep(shortKey(`caller:${this.#key(key)}`), question, options),
        refusal: () => withoutCaller(message),
      };
    });
  }

  /** Throws if the result of an earlier call with this key would replace other work. `addsUp`: even equal calls are. */
  #use(method: string, key: string, args: unknown, addsUp = false): void {
    const pass = this.#deps.pass?.() ?? this;
    const used = this.#used.getOrInsertComputed(pass, () => new Map());
    const digest = digestOfArguments(args);
    const before = used.get(`${method} ${key}`);
    if (before !== undefined && (addsUp || before !== digest))
      throw InvalidInput(
        `The key '${key}' of context.${method}()`,
        `this run has used it already. Give each call its own key, such as context.${method}(\`${key} \${i}\`, ...)`,
      );
    used.set(`${method} ${key}`, digest);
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
    const key = this.#deps.scopedKey?.(given) ?? given;
    const failed = this.#failedEffects.get(key) ?? 0;
    const name = `#once ${failed + 1}:${key}`;
    const { engine } = this.#deps;
    const result = engine.begin({
      kind: 'step',
      name,
      act: () => effect(key),
      read: (entry) => decodeValue(entry) as Stored<T>,
    });
    // The code may call it again after a failure, which is then another step.
    result.catch(() => this.#failedEffects.set(key, failed + 1));
    return engine.expose(result, [name]);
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
    checkedKey(key);
    return this.#deps.scopedKey?.(key) ?? key;
  }
}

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
export type OwnSubtaskOptions = SubtaskOptions & { readonly [BEFORE_SUBMIT]?: (id: string) => Promise<void> };

/** Submits the task of a step under the given idempotency key. */
export function submission(
  client: EngineClient,
  named: Named,
  input: unknown,
  { [BEFORE_SUBMIT]: beforeSubmit, ...options }: OwnSubtaskOptions,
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
  if (typeof key === 'string' && key !== '' && key.length <= 100) return key;
  throw InvalidInput('The key of a step', 'it is not a string of 1 to 100 characters');
}

/** A capability name and an agent id together may exceed the maximum length of a key. */
export const shortKey = (key: string): string => (key.length <= 100 ? key : hash('sha256', key, 'hex').slice(0, 40));
