// `flow`: checks the arguments of a workflow's steps, and passes them to the engine.

import { isPromise } from 'node:util/types';
import { crc32 } from 'node:zlib';
import { retryPolicy } from '../../../base/async/retry.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { encodeResult } from '../../../base/json/encode.js';
import { show } from '../../../base/names.js';
import { plainTimes } from '../../../base/time/temporal.js';
import { checkOptions } from '../../../base/validation/options.js';
import { refuseOptions } from '../../../base/validation/surplus.js';
import { validate } from '../../../base/validation/validate.js';
import type { Vote, VoteOptions } from '../../ports/votes/contract.js';
import type { Attempt } from '../../worker/attempt/attempt.js';
import type { Context } from '../../worker/attempt/context.js';
import type { OperationPromise } from '../../worker/attempt/operation.js';
import type { Pass } from '../../worker/attempt/recorded-calls.js';
import type { Readings } from '../../worker/readings/input.js';
import { submission, withStep } from '../engine/context-steps.js';
import { Repetitions } from '../engine/repetitions.js';
import { snapshotOf } from '../engine/snapshot.js';
import {
  beginExposed,
  type CodeStep,
  type Engine,
  type Inheritance,
  pastStep,
  type Step,
  type TaskStep,
} from '../engine/step.js';
import { decodeValue, type Stored } from '../engine/values.js';
import {
  approvalStep,
  checkExpiry,
  decisionStep,
  type Named,
  namedBy,
  sleepStep,
  taskEnd,
  taskResult,
} from '../engine/waits.js';
import type { StateData } from '../histories/contract.js';
import type { EncodedValue, StepEntry } from '../histories/history.js';
import { hasReceived } from '../histories/progress/messages.js';
import type { Progress } from '../histories/progress/progress.js';
import type { Reading } from '../histories/reading.js';
import { checkedState } from '../histories/state.js';
import { type FanOut, fanOut } from './fan-out.js';
import type { CodeStepOptions, EventOptions, Flow, Inbox, TaskStepOptions } from './flow.js';

const MAX_NAME = 90;
const MAX_UNDOABLE = 1000;

export class RunningFlow implements Flow {
  readonly id: string;
  readonly context: Context;
  readonly #engine: Engine;
  /** By step: the execution of the enclosing step that began it last, if it is nested. */
  readonly #names = new Map<string, Pass | undefined>();
  /** By execution of the calling code. A replay skips the code of a finished step, so each counts on its own. */
  readonly #repetitions = new WeakMap<object, Repetitions>();
  /** By inbox: how often the code has waited for a message. */
  readonly #received = new Map<string, number>();
  /** The inboxes with a pending receive(). */
  readonly #receiving = new Set<string>();
  /** By step: the promises of the waits for events and messages. */
  readonly #listeners = new Map<string, Promise<unknown>>();
  #undoable = 0;
  /** The step whose code is being called. */
  #calling: string | undefined;

  constructor(id: string, context: Context, engine: Engine) {
    this.id = id;
    this.context = context;
    this.#engine = engine;
  }

  get progress(): Progress {
    return this.#engine.progress;
  }

  get readings(): Readings {
    return {
      find: async (key) => this.progress.code.readings.get(key) as Reading | undefined,
      latest: (prefix) => [...this.progress.code.readings].findLast(([key]) => key.startsWith(prefix))?.[1] as Reading,
      record: (key, reading) => this.#engine.recordReading(key, reading),
    };
  }

  readonly step = <T>(
    name: string,
    act: (idempotencyKey: string) => T | Promise<T>,
    options: CodeStepOptions<Stored<T>> = {},
  ): Promise<Stored<T>> => {
    checkOptions('flow.step', options, { undo: true, retry: true });
    return this.#begin('flow.step', name, (name) => ({
      ...this.#codeStep(name, act, options),
      checksum: () => checksumOf(act),
    }));
  };

  readonly transaction = ((
    name: string,
    database: never,
    work: () => unknown,
    options: CodeStepOptions<unknown> = {},
  ) => {
    checkOptions('flow.transaction', options, { undo: true, retry: true });
    const act = (key: string) => this.context.client.transaction(database, key, work);
    return this.#begin('flow.transaction', name, (name) => ({
      ...this.#codeStep(name, act, options),
      isTransaction: true,
      checksum: () => checksumOf(work),
    }));
  }) as Flow['transaction'];

  /** step() for Muster's own libraries, which choose names that are unique in the history. */
  code<T>(
    name: string,
    act: (idempotencyKey: string) => T | Promise<T>,
    { retry, ...traits }: Pick<CodeStep<T>, 'retry' | 'recordsStart' | 'role'>,
  ): Promise<Stored<T>> {
    return beginExposed(this.#engine, () => this.#checked({ ...this.#codeStep(name, act, { retry }), ...traits }));
  }

  #codeStep<T>(
    name: string,
    act: (idempotencyKey: string) => T | Promise<T>,
    options: CodeStepOptions<Stored<T>>,
  ): CodeStep<Stored<T>> {
    if (typeof act !== 'function')
      throw InvalidInput(`Step '${name}'`, `its code must be a function, but is ${show(act)}`);
    return {
      kind: 'step',
      name,
      undo: options.undo,
      retry: validate(retryPolicy.optional(), options.retry, `The retry policy of step '${name}'`),
      act: (key) => {
        this.#calling = name;
        try {
          return act(key);
        } finally {
          this.#calling = undefined;
        }
      },
      read: (entry) => decodeValue(entry) as Stored<T>,
    };
  }

  inherit(inheritance: Inheritance): void {
    this.#engine.inheritance = inheritance;
  }

  /** Replays a step that has ended. */
  recall(entry: StepEntry): Promise<StepEntry> {
    return beginExposed(this.#engine, () => pastStep(entry));
  }

  readonly task = ((name: string, capability: string | Named, input?: unknown, options?: TaskStepOptions<never>) =>
    this.#begin('flow.task', name, (name) => this.#taskStep(name, capability, input, options))) as Flow['task'];

  #taskStep(
    name: string,
    capability: string | Named,
    input: unknown,
    { undo, ...options }: TaskStepOptions<never> = {},
  ): TaskStep<unknown> {
    const named = namedBy(capability);
    return {
      kind: 'task',
      name,
      undo,
      submits: { capability: named.name, input },
      target: { create: submission(this.context.client, named, input, withStep(options, name)) },
      // A task that completed has taken effect, even if its result does not fit.
      end: (outcome) => ({ ...taskEnd(outcome, named), ...(undo && outcome.status === 'completed' && { undo: true }) }),
      read: (entry) => taskResult(entry, named),
    };
  }

  readonly all = ((...args: FanOut) => this.#fanOut('all', args)) as Flow['all'];
  readonly allSettled = ((...args: FanOut) => this.#fanOut('allSettled', args)) as Flow['allSettled'];

  #fanOut(how: 'all' | 'allSettled', args: FanOut): Promise<unknown> {
    const results = fanOut(this.#engine, how, args, (name, [capability, input, options]) =>
      this.#own(this.#checked(this.#taskStep(this.#numbered(name), capability, input, options))),
    );
    return this.#watched(`flow.${how}`, args[0], results);
  }

  readonly approval: Flow['approval'] = (name, options) =>
    this.#begin('flow.approval', name, (name) => approvalStep(name, name, options));
  readonly decision: Flow['decision'] = (name, options) =>
    this.#begin('flow.decision', name, (name) => decisionStep(name, name, options));

  readonly sleep: Flow['sleep'] = (name, time, surplus?: unknown) => {
    refuseOptions('flow.sleep', surplus);
    const { clock } = this.context.client.instance.ports;
    return this.#begin('flow.sleep', name, (name) => sleepStep(name, name, time, clock.now()));
  };

  readonly event = <T>(name: string, options: EventOptions = {}): Promise<T | undefined> => {
    checkOptions('flow.event', options, { expiresMs: true });
    const event = this.#begin('flow.event', name, (): Step<T | undefined> => {
      const { expiresMs } = plainTimes(options);
      checkExpiry('The time to wait for an event', expiresMs);
      const read = decodeValue as () => T | undefined;
      return { kind: 'event', name, limit: expiresMs, format1Key: `#expires:${name}`, read };
    });
    return this.#listening(name, event);
  };

  readonly inbox = <T>(inbox: string, surplus?: unknown): Inbox<T> => {
    refuseOptions('flow.inbox', surplus);
    checkName(inbox, 'an inbox');
    const receive = (options: EventOptions = {}): Promise<T> =>
      beginExposed(this.#engine, () => {
        checkOptions('inbox.receive', options, { expiresMs: true });
        const { expiresMs } = plainTimes(options);
        if (expiresMs !== 0) checkExpiry('The time to wait for a message', expiresMs);
        // A receive() that has lost a race would take the next message, and nothing would read it.
        if (this.#receiving.has(inbox))
          throw InvalidInput(
            `Inbox '${inbox}'`,
            'an earlier receive() is still pending. To set a timeout, use receive({ expiresMs }). In a loop around Promise.race, keep the promise until it has won',
          );
        const number = (this.#received.get(inbox) ?? 0) + 1;
        this.#received.set(inbox, number);
        const read = (entry: EncodedValue): T => {
          this.#receiving.delete(inbox);
          return decodeValue(entry) as T;
        };
        const step = { kind: 'event', name: `${inbox} #${number}`, inbox, limit: expiresMs, read } as const;
        this.#unique(step);
        this.#receiving.add(inbox);
        return { ...step, onFailed: () => this.#receiving.delete(inbox) };
      });
    return {
      receive: (options?: EventOptions) => {
        const message = this.#watched('inbox.receive', inbox, receive(options));
        return this.#listening(`${inbox} #${this.#received.get(inbox)}`, message);
      },
      [Symbol.asyncIterator]: () => ({ next: async () => ({ done: false, value: await receive() }) }),
    };
  };

  #listening<T>(step: string, promise: Promise<T>): Promise<T> {
    this.#listeners.getOrInsert(step, promise);
    return promise;
  }

  /** The waits whose event or message only a lost race has received. */
  get unread(): string[] {
    const isUnread = (step: string, promise: Promise<unknown>): boolean =>
      (promise as OperationPromise<unknown>).hasLost === true && hasReceived(this.progress.steps.get(step));
    return [...this.#listeners].flatMap(([step, promise]) => (isUnread(step, promise) ? step : []));
  }

  readonly vote = (name: string, question: string, options: VoteOptions): Promise<Vote> =>
    this.#begin('flow.vote', name, (name) => {
      const given = snapshotOf(options) as VoteOptions;
      const create = (idempotencyKey: string) => this.context.client.votes.open(question, { ...given, idempotencyKey });
      return { kind: 'vote', name, target: { create }, read: (entry) => decodeValue(entry) as Vote };
    });

  readonly update = ((name: string, change: (state: StateData) => StateData) =>
    this.#begin('flow.update', name, (name) => ({
      kind: 'update',
      name,
      change: (before) => {
        const after: unknown = change(before);
        if (isPromise(after))
          throw InvalidInput(
            `Step '${name}'`,
            'its change returned a promise. Await in a flow.step, and pass the result to a synchronous change',
          );
        return checkedState(JSON.parse(encodeResult(after, 'The state of a workflow')));
      },
      read: ({ state }) => decodeValue({ output: state }) as StateData,
    }))) as Flow['update'];

  readonly patched = (name: string): boolean => {
    checkName(name, 'a patch');
    return this.#engine.patched(name);
  };

  #begin<T>(method: string, name: string, make: (name: string) => Step<T>): Promise<T> {
    // The sender of an event addresses it by its name.
    const step = () => make(method === 'flow.event' ? name : this.#numbered(name));
    const result = beginExposed(this.#engine, () => this.#own(this.#checked(step())));
    return this.#watched(method, name, result);
  }

  #numbered(name: string): string {
    if (typeof name !== 'string') return name;
    const pass = (this.context as Attempt).calls.pass ?? this;
    return this.#repetitions.getOrInsertComputed(pass, () => new Repetitions()).next(name, MAX_NAME);
  }

  #watched<T>(method: string, name: unknown, result: Promise<T>): Promise<T> {
    return (this.context as Attempt).watch(method, name, result);
  }

  /** Gives a step another name if a workflow that held the task earlier has used its own. */
  #own<S extends Step>(step: S): S {
    if (step.kind === 'event') return step;
    const name = this.progress.code.owners.stored((this.context as Attempt).capability, step.name);
    return name === step.name ? step : { ...step, name };
  }

  #checked<S extends Step>(step: S): S {
    checkName(step.name, 'a step');
    if (step.undo !== undefined && ++this.#undoable > MAX_UNDOABLE)
      throw InvalidInput(`Step '${step.name}'`, `a workflow can have at most ${MAX_UNDOABLE} steps with 'undo'`);
    return this.#unique(step);
  }

  #unique<S extends Step>(step: S): S {
    const { name } = step;
    if (this.#calling !== undefined)
      throw InvalidInput(
        `Step '${name}'`,
        `it cannot be nested in the code of step '${this.#calling}'. Run the steps in sequence`,
      );
    const [before, { pass }] = [this.#names.get(name), (this.context as Attempt).calls];
    // The retry of a step reaches its nested steps again.
    if (this.#names.has(name) && (before === pass || before?.key !== pass?.key))
      throw InvalidInput(
        `Step '${name}'`,
        step.kind === 'event'
          ? 'another step has the same name. To receive several messages, use flow.inbox()'
          : 'another step has the same name, and a replay may skip one of them. Give each its own name',
      );
    this.#names.set(name, pass);
    return step;
  }
}

/** Ignores the layout and the quotes, which loaders change. */
const checksumOf = (code: object): number => crc32(String(code).replace(/[\s;,'"()]+/g, ''));

export function checkName(name: string, of: string): void {
  if (typeof name !== 'string' || name === '' || name.length > MAX_NAME || name.startsWith('#'))
    throw InvalidInput(
      `The name of ${of}`,
      `it is not a string of 1 to ${MAX_NAME} characters that does not begin with '#'`,
    );
}
