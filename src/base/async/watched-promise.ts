// A promise that notices whether any code awaits it. `await` calls `then` only on a subclass of Promise.

export class WatchedPromise<T> extends Promise<T> {
  #listeners: (() => void)[] | undefined;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  static of<T>(promise: Promise<T>): WatchedPromise<T> {
    return new WatchedPromise<T>((resolve, reject) => {
      promise.then(resolve, reject);
    });
  }

  /** Calls `listener` at the next subscription. */
  onAwaited(listener: () => void): void {
    this.#listeners ??= [];
    this.#listeners.push(listener);
  }

  // biome-ignore lint/suspicious/noThenProperty: it is a promise.
  override then<A = T, B = never>(
    onFulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const listeners = this.#listeners;
    this.#listeners = undefined;
    if (listeners !== undefined) for (const listener of listeners) listener();
    return super.then(onFulfilled, onRejected);
  }
}
