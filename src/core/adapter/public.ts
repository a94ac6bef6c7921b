// `muster/adapter`: what an adapter for an agent framework needs, with one meaning in a workflow, a handler and a request.

import { markHandled } from '../../base/async/mark-handled.js';
import { type RetryPolicy, retryPolicy } from '../../base/async/retry.js';
import { inBackground } from '../../base/async/service.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { propertyOf } from '../../base/errors/record.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { type Amounts, amounts } from '../policies/budgets/contract.js';
import type { Reservation } from '../policies/budgets/reservations.js';
import type { Context } from '../worker/attempt/context.js';
import type { Stored } from '../workflows/engine/values.js';
import type { Flow } from '../workflows/flow/flow.js';
import { checkName } from '../workflows/flow/running-flow.js';
import { isControlError } from './control.js';
import { payerOfRequest } from './payer.js';
import { flowOf, isFlow, type Steps, stepsOf } from './steps.js';
import { onEnd } from './task.js';

/** The options of Adapter.step(). */
export interface AdapterStepOptions {
  /** Repeats the step after an error. Default: the step runs once in each attempt of the task. */
  readonly retry?: RetryPolicy;
}

/** The operations with which an adapter makes a framework durable. See docs/integrations/writing-an-adapter.md. */
export interface Adapter {
  /** The context of the task or request, for its `signal`, `log` and `client`. */
  readonly context: Context;
  /**
   * Runs `act` and records its result or error under `key`, which must be unique in the task and the same in every
   * attempt. A replay gets the record instead. In a request, `act` simply runs.
   */
  step<T>(
    this: void,
    key: string,
    act: (idempotencyKey: string) => T | Promise<T>,
    options?: AdapterStepOptions,
  ): Promise<Stored<T>>;
  /** Whether the step with this key has ended, also in earlier code that has since dropped it. */
  hasEnded(this: void, key: string): boolean;
  /** Waits for a person to approve or refuse. Rejects with NOT_SUPPORTED in a request. */
  readonly decision: Context['decision'];
  /** Submits a task, and waits for its result. */
  readonly subtask: Context['subtask'];
  /** Waits for a number of ms or until a Date. */
  readonly sleep: Context['sleep'];
  /** Appends a chunk to the task's stream. The chunks of a step count only if it succeeds. */
  emit(this: void, chunk: unknown): Promise<void>;
  /** Sets aside the most that a call may cost. Call it inside the step, and settle it with the actual usage. */
  reserve(this: void, amounts: Amounts): Promise<Reservation>;
  /** Keeps the task from being suspended during work that is no step. */
  hold<T>(this: void, work: () => T | Promise<T>): Promise<T>;
  /** Fails the attempt, even if the framework catches the error. In a workflow, the promise never settles. */
  abort(this: void, error: unknown): Promise<never>;
}

const adapters = new WeakMap<Flow | Context, Adapter>();

/** `target` is the `flow` of a workflow, or the `context` of a handler. */
export function adapterOf(target: Flow | Context): Adapter {
  if (typeof target !== 'object' || target === null || !('context' in target || 'client' in target))
    throw InvalidInput(
      'The argument of adapterOf()',
      'it is neither the flow of a workflow nor the context of a handler',
    );
  const owner = isFlow(target) ? target : (flowOf(target) ?? target);
  return adapters.getOrInsertComputed(owner, () => createAdapter(owner));
}

function createAdapter(owner: Flow | Context): Adapter {
  const steps = stepsOf(owner);
  const { context } = steps;
  const claim = keyClaimer(steps);
  const abort = (error: unknown): Promise<never> => markHandled(steps.recorded().then(() => steps.abort(error)));
  // A framework would pass these errors to its model as the result of a tool, which has then been skipped, or has had its effect.
  const mustAbort = (error: unknown): boolean =>
    isControlError(error) || propertyOf(error, 'code') === 'RESULT_NOT_JSON';
  const keyed =
    <Rest extends unknown[], T>(
      begin: (key: string, ...rest: Rest) => Promise<T>,
      check?: (key: string, ...rest: Rest) => unknown,
    ) =>
    (key: string, ...rest: Rest): Promise<T> => {
      const run = async (): Promise<T> => {
        let isValid = false;
        try {
          claim(key);
          check?.(key, ...rest);
          isValid = true;
          return await begin(key, ...rest);
        } catch (error) {
          if (isValid && !mustAbort(error)) throw error;
          return abort(error);
        }
      };
      return markHandled(run());
    };
  const step = (key: string, act: (idempotencyKey: string) => unknown, options?: AdapterStepOptions) => {
    const retry = retryOf(key, options);
    // A workflow refuses a step that the code of another begins synchronously, and a tool may begin one.
    return steps.effect(key, (idempotencyKey) => Promise.resolve(idempotencyKey).then(act), undefined, retry);
  };
  return {
    context,
    step: keyed(step, (key, _act, options) => retryOf(key, options)) as Adapter['step'],
    hasEnded: (key) => steps.ended(key) !== undefined,
    decision: keyed(owner.decision) as Adapter['decision'],
    subtask: keyed((isFlow(owner) ? owner.task : owner.subtask) as Context['subtask']) as Adapter['subtask'],
    sleep: keyed(owner.sleep),
    emit: context.emit,
    reserve: (wanted) => (context.kind === 'task' ? context.reserve(wanted) : reserveInRequest(context, wanted)),
    async hold(work) {
      await steps.recorded();
      return steps.holding(Promise.resolve().then(work));
    },
    abort,
  };
}

/** Throws INVALID_INPUT. */
function retryOf(key: string, options: AdapterStepOptions = {}) {
  checkOptions('adapter.step', options, { retry: true });
  return validate(retryPolicy.optional(), options.retry, `The retry policy of step '${key}'`);
}

/** A plain handler would give the second step with a key the result of the first. */
function keyClaimer(steps: Steps): (key: string) => void {
  /** By key: the execution of the enclosing step. The retry of that step reaches its nested steps again. */
  const passes = new Map<string, object | undefined>();
  return (key) => {
    checkName(key, 'a step');
    if (steps.context.kind !== 'task') return;
    if (passes.has(key) && passes.get(key) === steps.pass())
      throw InvalidInput(`Step '${key}'`, 'another step has the same key. In a loop, add a number to the key');
    passes.set(key, steps.pass());
  };
}

async function reserveInRequest(context: Context, given: Amounts): Promise<Reservation> {
  const used = validate(amounts, given, 'The reservation');
  const payer = await payerOfRequest(context);
  const { settle, release } = await payer.reserveCall({
    needed: used,
    most: used,
    estimate: { ...payer.spender(), used },
  });
  onEnd(context, () => inBackground(context.client.instance.emitter, 'release reservations', release()));
  return { amounts: used, settle, release, [Symbol.asyncDispose]: release };
}
