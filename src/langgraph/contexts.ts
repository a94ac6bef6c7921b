// Finds the task on whose behalf a graph runs, from within one of its nodes.
import type { Context } from '../agent/context.js';

/** What a node gets as its second argument; the parts that are used here. */
export interface NodeRuntime {
  /** Not typed as RunControl: its CommonJS and ES module declarations are incompatible. */
  readonly control?: object | undefined;
  readonly executionInfo?: { readonly taskId: string } | undefined;
}

/** Each run has a RunControl of its own, which all its nodes get, also those of graphs within it. */
const contexts = new WeakMap<object, Context>();

export function noteContext(control: object, context: Context): void {
  contexts.set(control, context);
}

/** The context of the task, with `progress`, `spend`, `log` and the others. undefined: the graph does not run as a capability. */
export function contextOf({ control }: NodeRuntime): Context | undefined {
  return control === undefined ? undefined : contexts.get(control);
}
