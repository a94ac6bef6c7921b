// The interface of an attempt, as the engine sees it.

import type { StoredLevel } from '../../../base/defaults.js';
import type { Log } from '../../../base/telemetry/handler-log.js';
import type { Await } from '../../../base/waiting.js';
import type { StepRun } from '../../data/output/segments.js';
import type { EngineClient } from '../../ports/client.js';
import type { AttemptEnd } from '../../queue/attempt/rules/verdict.js';
import type { Untrusted } from '../../queue/task/untrusted/contract.js';
import type { TaskMessage } from '../../tasks/contract.js';
import type { Effects } from '../../worker/attempt/effects.js';
import type { RecordedCalls } from '../../worker/attempt/recorded-calls.js';
import type { WaitOrder } from '../../worker/attempt/wait-order.js';
import type { Workspace } from '../../worker/workspace/workspace.js';

export type Suspension = Extract<AttemptEnd, { kind: 'suspended' }>;
/** Ends an attempt between two steps. 'handed_back': its agent is stopping, and another one continues immediately. */
export type EarlyEnd = Extract<AttemptEnd, { kind: 'suspended' | 'handed_back' }>;

/** What the SUSPENDED error says that the task waits for. */
export const awaitedBy = (end: EarlyEnd): string =>
  end.kind === 'handed_back' ? 'another agent' : end.for.join(', ') || 'its time';

/** The stop of an agent: how long ago it began, and how long running tasks have in all. */
export interface Stop {
  readonly elapsedMs: number;
  readonly graceMs: number;
}

/** Lets a budget that asks for more suspend a task between two pieces of recorded work, so that none is repeated. */
export interface WorkGuard {
  /** Wraps the code of a step or of once(), together with the storing of its result. */
  around<T>(work: () => Promise<T>): Promise<T>;
  /** Call within around(), before the code. Rejects with SUSPENDED. */
  beforeWork(): Promise<void>;
  /** The calling code waits until `ended` settles, so a suspension need not wait for it. */
  onWait?(ended: Promise<unknown>): void;
}

export interface Host {
  readonly id: string;
  readonly token: number;
  readonly attempt: number;
  /**
   * Set if the code runs in an HTTP agent. Each of its requests is a turn with an execution of its own, and a higher
   * number fences the earlier turns.
   */
  readonly turn?: number | undefined;
  /** Set if that agent reports the code that outlasts its attempt. These fields of WaitEntry then name the agent. */
  readonly runner?: { readonly target: string; readonly attempt: number } | undefined;
  /** Set with `turn`: when the attempt started, in Unix ms by the clock of the task store. */
  readonly grantedAt?: number | undefined;
  readonly agent: string;
  /** Unset if the agent has no release, or is an HTTP agent, which cannot claim a task without being registered. */
  readonly agentRelease?: string | undefined;
  readonly capability: string;
  readonly defaults: StoredLevel | undefined;
  readonly message: Pick<
    TaskMessage,
    | 'assigned_to'
    | 'budgeted'
    | 'edited_in'
    | 'fork_of'
    | 'labels'
    | 'limits'
    | 'parent'
    | 'priority'
    | 'requires'
    | 'retry'
    | 'tenant'
    | 'trace_extras'
    | 'workflow_type'
  >;
  /** The trace context of the task's submission. */
  readonly submitTraceparent: string;
  readonly client: EngineClient;
  readonly log: Log;
  /** Aborts when the attempt ends, for whatever reason. */
  readonly signal: AbortSignal;
  /** Calls `listener` once the attempt has ended. Unset if the code runs in an HTTP agent. */
  onEnd?(listener: () => void): void;
  /** Aborts when the agent begins to stop. */
  readonly stopping: AbortSignal;
  /** Set while the agent is stopping, and the attempt may be handed over. */
  readonly stop: Stop | undefined;
  readonly timeoutMs: number | undefined;
  readonly workGuard: WorkGuard | undefined;
  readonly effects: Effects;
  /** Unset if the code runs in an HTTP agent. */
  readonly files?: Workspace;
  /** Unset if the code runs in an HTTP agent. */
  readonly order?: WaitOrder;
  readonly calls: RecordedCalls;
  /** Lends the slot of the attempt during a wait. */
  readonly lend: Await;
  /** Whether the code waits for a task, run or vote through its client. Nothing would resume it for such a wait. */
  readonly waitsWithClient: boolean;
  /**
   * Runs code whose chunks count only if it returns, and stores them before it resolves. It discards the chunks of an
   * earlier run with the same scope. Later attempts keep the chunks, whether or not they reach this call.
   */
  emitting<T>(run: StepRun, code: () => T | Promise<T>): Promise<T>;
  /** Discards the chunks of the scopes that no longer count. */
  retainChunks(counts: (scope: string) => boolean): void;
  /** These scopes have stored chunks. If Redis has lost any, readers are told. */
  expectChunks(scopes: readonly string[]): void;
  /** The code has reached the step with this scope, which may have finished in an earlier attempt. */
  reachChunks(scope: string): void;
  readonly untrusted: Untrusted | undefined;
  /** Marks the task. Await it before the code gets untrusted data. If a guard must decide, it waits in memory or rejects with SUSPENDED. */
  readUntrusted(mark: Untrusted): Promise<void>;
  /** The latest result of readUntrusted(). Unset if the code runs in an HTTP agent. */
  readonly marking?: Promise<void> | undefined;
  /** Ends the attempt, and returns the SUSPENDED error. */
  suspend(end: EarlyEnd): Error;
  /** After a suspension: stops the calling code permanently. Unset if the code runs in an HTTP agent. */
  haltIfSuspended?(): Promise<never> | undefined;
  /** Whether the agent would keep the code in memory through a suspension. `bytes`: the estimated size. */
  mayCache(bytes: number): boolean;
  /**
   * Suspends the task, and keeps the code. Resolves to true when the task has resumed here, and to false if the code
   * must end, as after any suspension. For an HTTP agent, it ends the turn.
   */
  cache(end: Suspension, bytes: number): Promise<boolean>;
  /** Whether the code stays in memory through a wait: a plain handler, or a node of a graph. See worker/attempt/residence.ts. */
  readonly isResident: boolean;
  /**
   * Suspends the task of such code. Resolves when the handler continues, which may be before the wait has ended.
   * Never settles if the attempt ends instead. For an HTTP agent, it ends the request.
   */
  reside(end: Suspension): Promise<void>;
  /** Ends that suspension early. */
  recall(): void;
  /** Cached code has received the ends of its waits. It has kept its slot until now, in case it continues. */
  onCaughtUp?(): void;
  /** True until cache() or reside() resolves. During cache(), the task store refuses the token. */
  readonly isCached: boolean;
  /** Ends the attempt without settling it, because the task has ended or runs elsewhere. */
  abandon(why: Error): void;
  /** Ends the attempt, so that another one starts immediately. It does not count as failed. */
  handBack(why: Error): void;
  /** Earlier attempts that failed or were lost no longer count. */
  resetFailureCount(): void;
}
