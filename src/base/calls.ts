// How the SDK's writes to sessions, threads, votes and handoffs take effect once, although a handler runs again.

export interface CallSpec {
  /** The function of the SDK, such as 'threads.send'. */
  readonly name: string;
  /** The validated arguments, as JSON. Calls with different content are different calls. */
  readonly content: unknown;
  /** Who makes the call now. */
  readonly by: string;
  /** The call creates something that handlers wait for, so a new one in every attempt would never end. */
  readonly isAwaited?: boolean;
}

/** A write may be performed again after a crash. It then gets the same values, by which its store recognizes it. */
export interface Call {
  /** In whose name to write. */
  readonly by: string;
  /** An idempotency key. undefined outside a handler. */
  readonly key?: string;
}

export interface Calls {
  /** Performs a write, or returns its result if an earlier attempt made the same call. The result must be JSON. */
  once<T>(spec: CallSpec, write: (call: Call) => Promise<T>): Promise<T>;
}

/** For code that runs once: every call is performed. */
export const directCalls: Calls = { once: ({ by }, write) => write({ by }) };
