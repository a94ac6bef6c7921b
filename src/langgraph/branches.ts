// Tells the concurrent branches of a node apart, and reports when one of them draws a number from LangGraph.
//
// LangGraph numbers the questions, tasks and subgraphs of a node in the order of their calls, and has no hook for that.
// Its counters are in the config that LangChain keeps in an async context, so this file watches that context.
import { getContextVariable } from '@langchain/core/context';
import { AsyncLocalStorageProviderSingleton as Configs } from '@langchain/core/singletons';

/** The context variable that holds the DrawListener of an invocation. */
export const DRAW_LISTENER = 'muster_draws';

const COUNTERS = ['interruptCounter', 'callCounter', 'subgraphCounter'] as const;
export type Counter = (typeof COUNTERS)[number];
type Scratchpad = Record<Counter, number> & { readonly resume: readonly unknown[] };

/** One run of a node, or of a task of the functional API. */
export interface NodeRun {
  /** Equal for the runs that repeat this one. */
  readonly namespace: string;
  /** The node whose code has started this one. */
  readonly outer: NodeRun | undefined;
  readonly scratchpad: Scratchpad;
}

interface Scope {
  readonly node: NodeRun;
  /** The index in each Promise.all() that awaits the code, outermost first, such as '0/2/'. */
  readonly branch: string;
  /** The code runs in a tool of a ToolNode, which has one branch for each tool call. */
  readonly isInToolNode: boolean;
}

export interface Draw extends Scope {
  readonly counter: Counter;
  /** The new value of the counter. */
  readonly number: number;
  /** Equal for two draws if no timer or I/O has completed between them. */
  readonly tick: object;
}

/** What it throws reaches the code that draws. */
export type DrawListener = (draw: Draw) => void;

interface Config {
  readonly configurable?: { readonly checkpoint_ns?: string; readonly __pregel_scratchpad?: Scratchpad };
}

const MAX_FRAMES = 200;
const scopes = new WeakMap<object, Scope>();
const nodes = new WeakMap<Scratchpad, NodeRun>();
let isWatching = false;
let tick: object | undefined;

/** The CommonJS and ES module builds of LangChain share one storage. Code without a listener is not affected. */
export function watchDraws(): void {
  if (isWatching) return;
  isWatching = true;
  const storage = Configs.getInstance();
  const run = storage.run.bind(storage);
  storage.run = <T>(store: unknown, callback: (...args: unknown[]) => T, ...args: unknown[]): T => {
    const listener = getContextVariable<DrawListener>(DRAW_LISTENER);
    const outer = scopes.get(currentKey());
    return run(store, () => {
      if (listener !== undefined) enter(outer, listener);
      return callback(...args);
    });
  };
}

function enter(outer: Scope | undefined, listener: DrawListener): void {
  const config: Config | undefined = Configs.getRunnableConfig();
  const { checkpoint_ns: namespace = '', __pregel_scratchpad: scratchpad } = config?.configurable ?? {};
  // The context in which a subgraph starts has no config.
  const node =
    scratchpad === undefined
      ? outer?.node
      : (nodes.get(scratchpad) ?? watch({ namespace, outer: outer?.node, scratchpad }, listener));
  if (node !== undefined) scopes.set(currentKey(), scopeOfCaller(node, outer));
}

/** setContextVariable() replaces the store, but keeps its config. */
const currentKey = (): object => Configs.getRunnableConfig() ?? Configs.getInstance().getStore() ?? {};

function watch(node: NodeRun, listener: DrawListener): NodeRun {
  nodes.set(node.scratchpad, node);
  for (const counter of COUNTERS) {
    let value = node.scratchpad[counter];
    Object.defineProperty(node.scratchpad, counter, {
      get: () => value,
      set(number: number) {
        listener({
          ...scopeOfCaller(node, scopes.get(currentKey())),
          counter,
          number,
          tick: thisTick(),
        });
        value = number;
      },
    });
  }
  return node;
}

/** LangChain's runnables break the chain of awaits, so each adds its part of the branch to that of the scope around it. */
function scopeOfCaller(node: NodeRun, around: Scope | undefined): Scope {
  if (around?.node !== node) return { node, branch: '', isInToolNode: false };
  const frames = callSites();
  const end = frames.findIndex((frame) => frame.getFunctionName() === '_runWithRetry');
  const own = frames.slice(0, end < 0 ? undefined : end);
  const indexes = own.flatMap((frame) => frame.getPromiseIndex() ?? []);
  return {
    node,
    isInToolNode: around.isInToolNode || own.some((frame) => frame.getFunctionName() === 'runTool'),
    branch: indexes.reduceRight((branch, index) => `${branch}${index}/`, around.branch),
  };
}

/** They include the callers that await the running code. */
function callSites(): NodeJS.CallSite[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Object.assign(Error, { prepareStackTrace: (_: Error, sites: unknown) => sites, stackTraceLimit: MAX_FRAMES });
  try {
    const trace: { stack?: NodeJS.CallSite[] } = {};
    Error.captureStackTrace(trace);
    return trace.stack!;
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}

function thisTick(): object {
  if (tick === undefined) {
    tick = {};
    // It runs once the queue of microtasks is empty.
    queueMicrotask(() => process.nextTick(() => (tick = undefined)));
  }
  return tick;
}
