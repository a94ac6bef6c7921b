// Makes the SDK's writes take effect once, even if a handler runs again.

export interface CallSpec {
  /** The SDK function, such as 'threads.send'. */
  readonly name: string;
  /** The validated arguments, as JSON. Calls with different content are different calls. */
  readonly content: unknown;
  /** The identity of the current caller. */
  readonly by: string;
  /** The capability, topic or agent that the call addresses. See call-series.ts. */
  readonly target?: unknown;
  /** Other arguments in a later attempt are intended: the call has a key, or its content derives from stored state. */
  readonly mayVary?: boolean;
  /** The result names tasks that the call has submitted. */
  readonly startsWork?: boolean;
  /** The result is a reply, which a plain handler asks for again after a failed attempt. */
  readonly isRequest?: boolean | undefined;
  /** The call only waits, so the task may be suspended meanwhile. */
  readonly isWait?: boolean;
}

/** A write may be repeated after a crash. It then gets the same values, which lets its store deduplicate it. */
export interface Call {
  /** The identity to write as. */
  readonly by: string;
  /** An idempotency key. undefined outside a handler. */
  readonly key?: string;
}

export interface Calls {
  /** Runs a wait with a time limit for the task, run or vote `id`. A later run of the code gets the same timeout. */
  limitedResult?<T>(id: string, wait: () => Promise<T>): Promise<T>;
  /** The name of the step or effect whose code is calling. */
  readonly step?: string | undefined;
  /**
   * Writes the handler's output so far, so that it precedes that of the tasks that it submits next. Resolves once the
   * chunks are stored, and never rejects. undefined: there is nothing to wait for.
   */
  storeOutput?(): Promise<unknown> | undefined;
  /** Records with the task that the handler has reached `point`. */
  reach?(point: string): Promise<void>;
  /** Whether an earlier attempt of the task reached `point`. */
  reachedEarlier?(point: string): Promise<boolean>;
  /** Performs a write, or returns its result if an earlier attempt made the same call. The result must be JSON. */
  once<T>(spec: CallSpec, write: (call: Call) => Promise<T>): Promise<T>;
}

/** Hides a suspension from the code of a handler. */
export interface Gate {
  /** Makes the call. After a suspension, it does not begin or does not settle. */
  pass<T>(call: () => Promise<T>): Promise<T>;
  /** For code around which Muster holds a resource: the returned function rejects when the task is suspended. */
  section<Args extends unknown[], T>(work: (...args: Args) => T | Promise<T>): (...args: Args) => Promise<T>;
}

/** The calls of `context.client` in an attempt. */
export interface HandlerCalls extends Pick<Calls, 'step' | 'once'> {
  readonly capability: string;
  readonly gate: Gate;
  /** Makes a write through the gate, and returns the promise to give to the code. `name`: its first argument. */
  watch<T>(method: string, name: unknown, write: () => Promise<T>): Promise<T>;
  /** watch() for a write whose outcome is recorded, so that later runs receive it in the same order. */
  watchRecorded<T>(method: string, name: unknown, write: () => Promise<T>): Promise<T>;
  /** The attempt lets this write finish before it is suspended or fails. */
  finishing<T>(write: Promise<T>): Promise<T>;
  /** Every later attempt gets these tasks and runs from the same call. */
  onSubmitted(ids: readonly string[]): void;
}

/** For code that runs once: every call is performed. */
export const directCalls: Calls = { once: ({ by }, write) => write({ by }) };
