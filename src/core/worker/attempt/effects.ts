// Implements context.once(): runs a side effect once across the attempts of a task, and stores its result with the
// task.

import { AsyncLocalStorage } from 'node:async_hooks';
import { untilStored } from '../../../base/async/retry-call.js';
import { InvalidInput, NotSupported } from '../../../base/errors/errors.js';
import { exceeds } from '../../../base/json/encode.js';
import { jsonLoss } from '../../../base/json/loss.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Values } from '../../data/values/values.js';
import type { Emitter } from '../../emitter.js';
import { LeaseLost } from '../../queue/task/errors.js';
import { MAX_CALLS } from '../../queue/task/rules/reserved-keys.js';
import type { EffectStore, OnceAnswer } from '../../tasks/effects/store.js';
import { decodeValue, encodeEffect, type Stored } from '../../workflows/engine/values.js';
import type { SavedFiles } from '../../workflows/histories/saved-files.js';
import type { Workspace } from '../workspace/workspace.js';
import { awaitSiblings } from './siblings.js';

/** The maximum size of one result in the task store, as JSON. A larger one goes to the blob store. */
const MAX_BYTES = 64 * 1024;

export interface EffectsDeps {
  readonly id: string;
  readonly token: number;
  readonly root: string;
  readonly tasks: EffectStore;
  readonly values: Values;
  readonly clock: Clock;
  readonly emitter: Emitter;
  /** Whether the attempt has ended, after which its results are ignored. */
  readonly isOver: () => boolean;
  readonly signal: () => AbortSignal;
  /** See Lifetime.overrun. Effects in progress are still recorded. */
  readonly overrun?: () => Error | undefined;
  /** Called when another attempt took over. */
  readonly onLost: (why: Error) => void;
}

/** The effects whose code is calling, as `<task id>/<key>`. */
const enclosing = new AsyncLocalStorage<readonly string[]>();

export class Effects {
  readonly #deps: EffectsDeps;
  /** The calls in progress in this attempt. Concurrent calls with the same key share one execution. */
  readonly #running = new Map<string, Promise<unknown>>();
  readonly #abandoned = new Set<string>();
  #isClosed = false;

  constructor(deps: EffectsDeps) {
    this.#deps = deps;
  }

  /** Whether an effect is in progress that the attempt has to finish. */
  get isBusy(): boolean {
    return this.#running.size > 0 && this.#unfinished().length > 0;
  }

  /** The handler has failed. Resolves when the effects in progress are recorded. Only they may begin further ones. */
  close(): Promise<void> {
    this.#isClosed = true;
    return awaitSiblings(this.#unfinished(), this.#deps.clock, this.#deps.signal());
  }

  #unfinished(): Promise<unknown>[] {
    return [...this.#running].flatMap(([key, effect]) =>
      this.#abandoned.has(`${this.#deps.id}/${key}`) ? [] : effect,
    );
  }

  /** The calling code waits for the end of the attempt, so the attempt must not wait for the effects around that code. */
  abandonEnclosing(): void {
    for (const effect of enclosing.getStore() ?? []) this.#abandoned.add(effect);
  }

  /** The JSON stored under a key, or undefined if there is none. */
  async recall(key: string): Promise<string | undefined> {
    const answer = await this.#callStore(key);
    return answer.outcome === 'kept' ? answer.result : undefined;
  }

  /** With `workspace`, the files that `act` writes are recorded and restored with its result. */
  once<T>(key: string, act: (idempotencyKey: string) => T | Promise<T>, workspace?: Workspace): Promise<Stored<T>> {
    const run = () => this.#once(key, act, workspace).finally(() => this.#running.delete(key));
    return this.#running.getOrInsertComputed(key, run) as Promise<Stored<T>>;
  }

  async #once<T>(
    key: string,
    act: (idempotencyKey: string) => T | Promise<T>,
    workspace?: Workspace,
  ): Promise<Stored<T>> {
    if (typeof key !== 'string' || key === '')
      throw InvalidInput('The key of once()', 'it is not a string, or is empty');
    const { id } = this.#deps;
    if (this.#isClosed && !enclosing.getStore()?.some((each) => each.startsWith(`${id}/`))) throw LeaseLost(id);
    const before = await this.#callStore(key);
    if (before.outcome === 'kept') {
      const files = filesOf(before.result);
      if (files !== undefined) await workspace?.restore(files);
      return this.#read(before.result);
    }
    if (before.outcome === 'full')
      throw NotSupported(
        `Task '${id}' has reached its limit of recorded effects, so '${key}' was not run`,
        TOO_MANY_EFFECTS_HINT,
      );
    const overrun = this.#deps.overrun?.();
    if (overrun !== undefined) throw overrun;
    const idempotencyKey = `${id}/${key}`;
    const run = () => enclosing.run([...(enclosing.getStore() ?? []), idempotencyKey], act, idempotencyKey);
    const value = await (workspace === undefined ? run() : workspace.run(idempotencyKey, run));
    return this.#read(await this.#record(key, value, MAX_BYTES, workspace));
  }

  /** For an answer that a library has paid for. It may be as large as the result of a step or task. */
  record(key: string, value: unknown): Promise<string> {
    return this.#record(key, value, this.#deps.values.maxInline);
  }

  /** Stores the result of an effect that has run, unless the key has one. Resolves to the one that counts, encoded. */
  async #record(key: string, value: unknown, maxWithoutBlobs: number, workspace?: Workspace): Promise<string> {
    const { id } = this.#deps;
    const result = encode(value, `What once('${key}') of task '${id}' returned`);
    let stored = exceeds(result, MAX_BYTES) ? await this.#shrink(key, value, result, maxWithoutBlobs) : result;
    const saving = workspace?.save(`${id}/${key}`, workspace.isNamedIn(result));
    if (saving !== undefined) {
      const { files, failure } = await saving;
      if (failure !== undefined) throw failure;
      stored = withFiles(stored, files);
    }
    const after = await this.#callStore(key, stored);
    // Another key of this attempt reached the limit in the meantime.
    if (after.outcome === 'full')
      throw NotSupported(
        `The effect '${key}' of task '${id}' has run, but the task has reached its limit of recorded effects`,
        TOO_MANY_EFFECTS_HINT,
      );
    const recorded = after.outcome === 'kept' ? after.result : stored;
    return recorded === stored && stored.startsWith(BLOB) ? result : recorded;
  }

  /** What the task store records in place of a result above MAX_BYTES. */
  async #shrink(key: string, value: unknown, result: string, maxWithoutBlobs: number): Promise<string> {
    const { id, root, values } = this.#deps;
    const max = await this.#throughOutages(() => values.maxInStore());
    if (max !== undefined && !exceeds(result, max))
      return BLOB + JSON.stringify(await this.#throughOutages(() => values.put(root, result)));
    if (!exceeds(result, maxWithoutBlobs)) return result;
    // The effect has run, so a result that fits only as plain JSON is recorded in that form rather than rejected.
    const plain = result.startsWith(TYPED) && jsonLoss(value) === undefined ? JSON.stringify(value) : result;
    if (!exceeds(plain, MAX_BYTES)) return plain;
    throw NotSupported(
      `The effect '${key}' of task '${id}' has run, but its result of ${Buffer.byteLength(plain)} bytes is too large to be recorded`,
      `Return at most ${max ?? MAX_BYTES} bytes, for example a reference to the data, or ${max === undefined ? 'set MUSTER_BLOBS' : 'raise MUSTER_MAX_VALUE'}`,
    );
  }

  async #read<T>(stored: string): Promise<T> {
    if (!stored.startsWith(BLOB)) return decode(stored);
    return decode(await this.#throughOutages(() => this.#deps.values.read(JSON.parse(stored.slice(BLOB.length)))));
  }

  #throughOutages<T>(call: () => Promise<T>): Promise<T> {
    return this.#deps.values.throughOutages(call, this.#deps.signal());
  }

  async #callStore(key: string, result?: string): Promise<OnceAnswer> {
    const { id, token, tasks, onLost } = this.#deps;
    const answer = await this.retryUntilStored(() => tasks.once(id, token, key, result));
    if (answer.outcome !== 'stale') return answer;
    const lost = LeaseLost(id);
    onLost(lost);
    throw lost;
  }

  /** Retries a call until Redis responds or the attempt ends, since the result of a finished effect must be stored. */
  retryUntilStored<T>(call: () => Promise<T>): Promise<T> {
    const { clock, emitter, isOver } = this.#deps;
    return untilStored({ what: 'once', clock, emitter, isOver }, call);
  }
}

const TOO_MANY_EFFECTS_HINT = `Use at most ${MAX_CALLS} keys per task, and group related effects under one key`;

/** Precedes the JSON of a result with values that JSON cannot represent. No other result begins with a space. */
const TYPED = ' ';
/** Precedes the reference to a result in the blob store. No JSON begins with it. */
const BLOB = '@';

function encode(value: unknown, what: string): string {
  const encoded = encodeEffect(value, what);
  // Undefined fields are common, and agents of the first release must be able to read such a result.
  if (encoded.types?.every(([, type]) => type === 'fields') ?? true) return JSON.stringify(encoded.output ?? null);
  return TYPED + JSON.stringify(encoded);
}

/** Adds a field to one of the two forms that are objects. Absent before 0.2. */
function withFiles(stored: string, files: SavedFiles | undefined): string {
  if (files === undefined) return stored;
  if (!isObjectForm(stored)) return TYPED + JSON.stringify({ files, output: JSON.parse(stored) });
  return stored[0] + JSON.stringify({ files, ...JSON.parse(stored.slice(1)) });
}

const isObjectForm = (stored: string): boolean => stored.startsWith(TYPED) || stored.startsWith(BLOB);

const filesOf = (stored: string): SavedFiles | undefined =>
  isObjectForm(stored) && stored.startsWith('{"files":', 1) ? JSON.parse(stored.slice(1)).files : undefined;

function decode<T>(text: string): T {
  return (text.startsWith(TYPED) ? decodeValue(JSON.parse(text)) : JSON.parse(text)) as T;
}
