// Turns the commands of an HTTP agent into the steps that the SDK's `flow` and `context` would begin.
import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { compileSchema } from '../../../base/json/schema.js';
import { checkAcquireOptions } from '../../../core/policies/locks/client.js';
import { submitTask } from '../../../core/tasks/client.js';
import { withoutCaller } from '../../../core/workflows/engine/ask-caller.js';
import { taskFailure } from '../../../core/workflows/engine/context-steps.js';
import type { Execution } from '../../../core/workflows/engine/execution.js';
import type { Acquired, LockTickets } from '../../../core/workflows/engine/lock-tickets.js';
import type { LockStep, Step } from '../../../core/workflows/engine/step.js';
import { decisionStep, sleepStep, taskEnd } from '../../../core/workflows/engine/waits.js';
import { isInternal } from '../../../core/workflows/histories/history.js';
import { checkedState } from '../../../core/workflows/histories/state.js';
import { isUnlock, thrownBy } from './completions.js';
import type { Command } from './contract.js';
import type { RemoteHost } from './host.js';
import type { RemoteCode } from './remote-code.js';

type Of<Kind> = Extract<Command, { readonly kind: Kind }>;

const msOf = (seconds: number | undefined): number | undefined => (seconds === undefined ? undefined : seconds * 1000);
/** The agent gets the entry of the history, not the value of the step. */
const read = (): undefined => undefined;

export interface CommandDeps {
  readonly host: RemoteHost;
  readonly execution: Execution;
  readonly code: RemoteCode;
  /** Set if the task is a workflow. */
  readonly tickets: LockTickets | undefined;
  /** The task of this step does not exist, and the request omits its input. */
  readonly onNeeded: (name: string) => void;
}

export class Commands {
  readonly #deps: CommandDeps;
  readonly #groups = new Map<string, object>();

  constructor(deps: CommandDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the function that begins the step. Its promise settles on delivery. A step with an invalid argument fails.
   * Throws INVALID_INPUT if the command breaks the protocol.
   */
  prepare(command: Command): () => Promise<unknown> {
    const { execution, tickets } = this.#deps;
    const { name } = command;
    const kind = command.kind === 'refused' ? command.for : command.kind;
    if (tickets === undefined && (['lock', 'unlock', 'update'].includes(kind) || ('undo' in command && command.undo)))
      throw InvalidInput(`Step '${name}'`, "only a workflow can have locks, state and 'undo' in its steps");
    if (name.startsWith('#lock ') !== (kind === 'lock') || isUnlock(name) !== (kind === 'unlock'))
      throw InvalidInput(
        `Step '${name}'`,
        "name the steps of a section '#lock <id>' and '#unlock <id>', and no others",
      );
    if (command.kind === 'unlock') return this.#unlock(command);
    if (command.kind === 'refused') return this.#refuse(command.for, name, thrownBy(command.failure));
    const held = command.locks.map((lock) => this.#ticketOf(lock));
    try {
      return this.#start(command, held);
    } catch (error) {
      if (!(error instanceof MusterError) || execution.progress.waits.has(name)) throw error;
      return this.#refuse(command.kind, name, error);
    }
  }

  /** The failure is recorded, so that every replay sees it in the same place. */
  #refuse(kind: Step['kind'], name: string, error: Error): () => Promise<unknown> {
    return () => this.#deps.execution.begin({ kind, name, read, refusal: () => error } as Step);
  }

  /** `held`: the tickets of the sections around the step. */
  #start(command: Exclude<Command, Of<'unlock' | 'refused'>>, held: readonly string[]): () => Promise<unknown> {
    const { execution, tickets } = this.#deps;
    const { kind, name } = command;
    const lost = (): unknown =>
      held.map((ticket) => tickets?.holding(ticket)?.signal).find((each) => each?.aborted)?.reason;
    // Code that is running cannot be refused any more.
    const refusal = kind === 'step' && command.ticket !== undefined ? undefined : lost;
    if (kind !== 'lock') {
      const own = this.#stepOf(command);
      const step = { ...own, refusal: () => refusal?.() ?? own.refusal?.() };
      return () => execution.begin(step);
    }
    const { lock, mode, wait_seconds, hold_seconds } = command;
    const options = checkAcquireOptions(lock, { mode, waitMs: msOf(wait_seconds), ttlMs: msOf(hold_seconds) });
    const step = { kind, name, refusal, read: ({ output }) => output as Acquired } as LockStep<Acquired>;
    return () => tickets!.acquire(execution, step, { ...options, within: held });
  }

  #stepOf(command: Exclude<Command, Of<'lock' | 'unlock' | 'refused'>>): Step {
    const { host, code } = this.#deps;
    const { name } = command;
    switch (command.kind) {
      case 'step': {
        const { retry, records_start: recordsStart } = command;
        return { kind: 'step', name, read, retry, recordsStart, ...undoOf(command), ...code.of(command) };
      }
      case 'task':
        return this.#task(command);
      case 'sleep': {
        const time = typeof command.until === 'number' ? command.until * 1000 : new Date(command.until);
        return sleepStep(name, name, time, host.client.instance.ports.clock.now());
      }
      case 'event': {
        const { inbox, question, expires_seconds } = command;
        const step = { kind: 'event', name, read, inbox, limit: msOf(expires_seconds) } as const;
        if (question === undefined) return step;
        if (inbox !== undefined) throw InvalidInput(`Step '${name}'`, 'it cannot have both an inbox and a question');
        return { ...step, question, refusal: () => withoutCaller(host.message) };
      }
      case 'approval': {
        const { key, question, risk, schema, expires_seconds } = command;
        const options = { question, risk, schema: schema && checkedBy(schema), expiresMs: msOf(expires_seconds) };
        return { ...decisionStep(name, key, options), read, readingOf: undefined };
      }
      case 'vote': {
        const { question, timeout_ms: timeoutMs, ...options } = command.vote;
        const create = (idempotencyKey: string) =>
          host.client.votes.open(question, { ...options, timeoutMs, idempotencyKey });
        return { kind: 'vote', name, read, target: { create } };
      }
      case 'update':
        return { kind: 'update', name, read, change: (state) => checkedState({ ...state, ...command.state }) };
    }
  }

  #task(command: Of<'task'>): Step {
    const { id, client, origin } = this.#deps.host;
    const { name, task, group, undo, deferred } = command;
    // Without its input, the wait stays as after a crash before the submission.
    const create = async (idempotencyKey: string) =>
      deferred ? this.#deps.onNeeded(name) : submitTask(client.instance, task, origin, { idempotencyKey });
    const submits = { capability: task.capability, input: task.parameters, isDeferred: deferred === true };
    const identity = group === undefined ? undefined : this.#groups.getOrInsert(group, {});
    const step = { kind: 'task', name, read, submits, group: identity, ...undoOf(command) } as const;
    // As context.subtask(): the step keeps its task when the handler is retried.
    if (isInternal(name))
      return {
        ...step,
        target: { key: `${id}/${name}`, create },
        end: (outcome) => taskEnd(outcome, undefined, (failed) => taskFailure(failed, task.step)),
      };
    return {
      ...step,
      target: { create },
      end: (outcome) => ({ ...taskEnd(outcome, undefined), ...(undo && outcome.status === 'completed' && { undo }) }),
    };
  }

  /** As in engine/lock-sections.ts: a failed section keeps its lock, since the next attempt may continue it. */
  #unlock({ name, failed }: Of<'unlock'>): () => Promise<unknown> {
    const { execution, tickets } = this.#deps;
    const ticket = this.#ticketOf(lockStepOf(name));
    const signal = tickets!.holding(ticket)?.signal;
    const act = (): void => {
      if (failed) throw new Error('The section under the lock ended with an error.');
      signal?.throwIfAborted();
    };
    return () =>
      execution.begin({ kind: 'step', name, read, act, isBookkeeping: true }).finally(() => {
        if (!failed || signal?.aborted) tickets!.release(ticket);
      });
  }

  #ticketOf(lockStep: string): string {
    const { kind, output } = this.#deps.execution.progress.steps.get(lockStep) ?? {};
    if (kind === 'lock' && output !== undefined) return (output as Acquired).ticket;
    throw InvalidInput(`Step '${lockStep}'`, 'it is not a lock that this workflow has acquired');
  }
}

const lockStepOf = (unlockStep: string): string => `#${unlockStep.slice('#un'.length)}`;

/** The engine only checks that there is a function. The agent calls its own. */
const undoOf = ({ undo }: Of<'step' | 'task'>): Pick<Step, 'undo'> => (undo ? { undo: () => undefined } : {});

function checkedBy(schema: Record<string, unknown>): z.ZodType {
  const check = compileSchema(JSON.stringify(schema));
  return z
    .unknown()
    .refine((data) => check(data ?? null).length === 0)
    .meta(schema);
}
