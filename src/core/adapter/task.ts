// What an adapter may know about its task beyond `Context`, and the ways in which it may end or pause the attempt.

import { basename, dirname } from 'node:path';
import { beganAtLevel02 } from '../queue/task/rules/level.js';
import type { TaskMessage } from '../tasks/contract.js';
import type { Attempt } from '../worker/attempt/attempt.js';
import type { Context } from '../worker/attempt/context.js';
import type { RequestContext } from '../worker/request-context.js';
import { Directory } from '../worker/workspace/directory.js';
import type { Stored } from '../workflows/engine/values.js';
import { attemptOf } from './attempt-of.js';

/** Values that are stored with the task. Unlike steps, they have no place in its history, no files and no chunks. */
export interface TaskEffects {
  /** Resolves to the value under the key. If there is none, stores what `act` returns. */
  once<T>(key: string, act: (idempotencyKey: string) => T | Promise<T>): Promise<Stored<T>>;
  /** The JSON under the key. */
  recall(key: string): Promise<string | undefined>;
  /** Stores a value, unless the key has one. */
  record(key: string, value: unknown): Promise<unknown>;
  /** Repeats a call of the task store until Redis responds or the attempt ends. */
  retryUntilStored<T>(call: () => Promise<T>): Promise<T>;
}

/** Calls `listener` when the attempt or request has ended. */
export const onEnd = (context: Context, listener: () => void): void =>
  (context.kind === 'task' ? attemptOf(context) : (context as RequestContext)).onEnd(listener);

/** Only for a context whose `kind` is 'task'. */
export const taskOf = (context: Context): RunningTask => new RunningTask(attemptOf(context));

export class RunningTask {
  readonly #attempt: Attempt;

  constructor(attempt: Attempt) {
    this.#attempt = attempt;
  }

  get message(): TaskMessage {
    return this.#attempt.message;
  }

  get beganAtLevel02(): boolean {
    return beganAtLevel02(this.#attempt);
  }

  get root(): string {
    return this.#attempt.root;
  }

  get timeoutMs(): number | undefined {
    return this.#attempt.timeoutMs;
  }

  get effects(): TaskEffects {
    return this.#attempt.effects;
  }

  /** Identifies the step or once() whose code is calling, in every attempt. */
  get currentStepKey(): string | undefined {
    return this.#attempt.calls.scopeKey;
  }

  /** Aborts when the agent starts to shut down. */
  get stopping(): AbortSignal {
    return this.#attempt.stopping;
  }

  /** Lends the slot during a wait that must stay in memory. `what` names the wait for operators. */
  lendSlot<T>(what: string, wait: () => Promise<T>): Promise<T> {
    return this.#attempt.lend(what, wait, undefined);
  }

  /** Ends the attempt, and returns the SUSPENDED error. The next attempt begins after `afterMs`. */
  suspend(afterMs: number): Error {
    return this.#attempt.suspend({ kind: 'suspended', for: [], any: false, afterMs });
  }

  /** The handler runs again after every wait, like a workflow, instead of staying in memory. */
  waitWithoutMemory(): void {
    this.#attempt.resumesFromRecords = true;
  }

  /** Ends the attempt, so that another agent continues immediately. It does not count as failed. */
  handBack(why: Error): void {
    this.#attempt.handBack(why);
  }

  /** The task has made progress, so earlier attempts that failed or were lost no longer count. */
  resetFailureCount(): void {
    this.#attempt.resetFailureCount();
  }

  /** `explain` may amend the error with which the attempt fails. */
  explainFailure(explain: (error: unknown) => void): void {
    this.#attempt.explain = explain;
  }

  /** Steps succeed even if these top-level folders of the workspace cannot be saved. Check them with lacksFilesOf(). */
  dispenseWithFiles(folders: readonly string[]): void {
    this.#attempt.files.dispenseWith(folders);
  }

  /** Whether a part of this path in the workspace was not saved or restored. */
  lacksFilesOf(path: string): boolean {
    return this.#attempt.files.lacksPartOf(path);
  }

  /** Calls `use` with a directory beside the workspace, which has the same path in every attempt and is not saved. */
  async withDirectory<T>(purpose: string, use: (path: string) => Promise<T>): Promise<T> {
    const { workspace, client } = this.#attempt;
    const name = `${basename(workspace)}@${purpose}`;
    const directory = new Directory(dirname(workspace), name);
    try {
      return await use(directory.takeOver(name));
    } finally {
      await directory.remove(client.instance.emitter);
    }
  }
}
