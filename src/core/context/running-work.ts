// The work that the current asynchronous context belongs to: an attempt, a request, a delivery to a listener, or the
// tool call of a model. Every client consults it, so neither the mark nor the tenant depends on the client in use.
//
// Only clients read it. A timer or socket of Muster that a handler starts by chance inherits the context, and stays
// unaffected because Muster sets the context again wherever it calls a program's code.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Await } from '../../base/waiting.js';
import type { LockHolder } from '../policies/locks/keeper.js';
import type { Untrusted } from '../queue/task/untrusted/contract.js';

export interface RunningWork {
  /** The mark that its calls carry now. */
  readonly untrusted: Untrusted | undefined;
  /** The tasks that it runs. */
  readonly tasks: readonly string[];
  /** The tenant of its task, request or event. */
  readonly tenant?: string | undefined;
  /** The root of its task has a budget. */
  readonly isBudgeted?: boolean;
  /** Set in a handler: whether its capability lets it decide approvals. */
  readonly mayDecide?: boolean;
  /** In a request: the task for which it was sent. */
  readonly payer?: string | undefined;
  /** Runs a wait of a client other than `context.client`. Unset if the work has no slots to lend. */
  readonly during?: Await;
  /** Attributes the lock requests of such a client to its task, and runs their waits. */
  readonly lockUser?: Pick<LockHolder, 'task' | 'waitFor'>;
  /** It has ended, although an aborted handler may still run. Code that the handler has left behind still carries its mark. */
  readonly isOver: boolean;
  /** Its handler has returned or thrown, so only code that the handler has left behind can be running. */
  readonly hasReturned?: boolean;
  /** The `Context` of its handler. A listener has that of the running handler which has registered it. */
  readonly context?: object | undefined;
  /** The tasks that it has submitted without a parent. */
  started?: Set<string>;
  /** Called when it submits tasks. The result is called with their ids once they are stored. */
  submitting?(): (ids: readonly string[]) => void;
  /** See Attempt.refusal. */
  refusal?(error: Error): Error;
  /** Called before it gets untrusted data. The read rejects if this does. */
  onUntrusted(mark: Untrusted): Promise<void>;
}

const current = new AsyncLocalStorage<RunningWork | undefined>();

export const currentWork = (): RunningWork | undefined => current.getStore();

/** The error to throw when a safe rule refuses what the calling code does. See Attempt.refusal. */
export const refusal = (error: Error): Error => currentWork()?.refusal?.(error) ?? error;

/** The waits of a client that belongs to no handler. */
export const duringCurrentWork: Await = (id, wait, signal) => {
  const work = currentWork();
  return work?.during === undefined || work.isOver ? wait(signal) : work.during(id, wait, signal);
};

export const runAs = <T>(work: RunningWork, code: () => T): T => current.run(work, code);

/** For starting a service, which outlives the handler that starts it and acts for other callers. */
export const outsideWork = <T>(code: () => T): T =>
  currentWork() === undefined ? code() : current.run(undefined, code);
