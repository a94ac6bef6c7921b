// Values that follow asynchronous calls. All share one AsyncLocalStorage, because before Node 24 every new promise of
// the process, including those of the application, visits every storage in use.
import { AsyncLocalStorage } from 'node:async_hooks';

/** The values of all variables, by their index. */
export const contextStorage = new AsyncLocalStorage<readonly unknown[]>();
let variableCount = 0;

/** Behaves like an AsyncLocalStorage of its own. Create it once per module: its index is never reused. */
export class ContextVariable<Value> {
  readonly #index = variableCount++;

  getStore(): Value | undefined {
    return contextStorage.getStore()?.[this.#index] as Value | undefined;
  }

  run<Args extends unknown[], Result>(value: Value, action: (...args: Args) => Result, ...args: Args): Result {
    // A storage that was never entered costs nothing.
    if (Object.is(value, this.getStore())) return action(...args);
    const values = contextStorage.getStore()?.slice() ?? [];
    values[this.#index] = value;
    return contextStorage.run(values, action, ...args);
  }
}
