// Finds the task on whose behalf a graph runs, from within one of its nodes.
import type { Context } from '../../core/adapter/index.js';
import type { RecordedAsks } from './recorded-asks.js';

/** The parts of a node's second argument that Muster uses. */
export interface NodeRuntime {
  /** Not typed as RunControl: its CommonJS and ES module declarations are incompatible. */
  readonly control?: object | undefined;
  /** Identifies the running node. LangGraph sets it. */
  readonly executionInfo?:
    | {
        readonly taskId: string;
        readonly checkpointNs?: string;
        readonly threadId?: string | undefined;
        readonly nodeAttempt?: number;
      }
    | undefined;
  /** Aborts when the node should stop. */
  readonly signal?: AbortSignal | undefined;
}

interface GraphHost {
  readonly context: Context;
  /** Undefined if the graph is serving a request. */
  readonly asks?: RecordedAsks;
}

/** Each run has its own RunControl, which all its nodes get, including those of subgraphs. */
const hosts = new WeakMap<object, GraphHost>();

export function setHost(control: object, host: GraphHost): void {
  hosts.set(control, host);
}

export const hostOf = ({ control }: NodeRuntime): GraphHost | undefined => control && hosts.get(control);

/**
 * The task's context, with `progress`, `spend`, `log` and so on. Undefined if the graph is not running as a capability.
 */
export function contextOf(runtime: NodeRuntime): Context | undefined {
  return hostOf(runtime)?.context;
}
