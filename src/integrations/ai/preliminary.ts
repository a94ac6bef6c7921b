// Passes the preliminary results of a tool to the SDK while the tool's step runs.
import type { Tool } from './tool-run.js';

/** Yields what the tool yields, and then its recorded result. `perform`: runs the call with the given tool. */
export async function* withPreliminary(tool: Tool, perform: (tool: Tool) => Promise<unknown>): AsyncGenerator<unknown> {
  const values: unknown[] = [];
  let wake = (): void => undefined;
  let hasEnded = false;
  async function* execute(...args: Parameters<NonNullable<Tool['execute']>>): AsyncGenerator<unknown> {
    for await (const value of tool.execute!(...args) as AsyncIterable<unknown>) {
      values.push(value);
      wake();
      yield value;
    }
  }
  const result = perform({ ...tool, execute });
  void Promise.allSettled([result]).then(() => {
    hasEnded = true;
    wake();
  });
  while (values.length > 0 || !hasEnded) {
    if (values.length > 0) yield values.shift();
    else
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
  }
  yield await result;
}
