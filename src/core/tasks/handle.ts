// The reference to a submitted task, which the SDK and `muster/client` share.

/** A submitted task. `Out` is the type of its result. */
export class TaskHandle<Out = unknown, Chunk = unknown> {
  /** The task id. For a task in a run, it has the form `<run>.<key>`. */
  readonly id: string;
  /** Carries the result type for the type checker. Not set at runtime. */
  declare readonly output?: Out;
  /** The same for the type of its chunks. */
  declare readonly chunk?: Chunk;

  /** True if nothing was stored because this existing task holds the same `unique` key. */
  readonly deduplicated: boolean;

  constructor(id: string, deduplicated = false) {
    this.id = id;
    this.deduplicated = deduplicated;
  }

  /** Returns the task id. */
  toString(): string {
    return this.id;
  }

  /** Returns the task id. */
  toJSON(): string {
    return this.id;
  }
}
