// Runs each of a ToolNode's parallel calls as a task of the functional API, whose result LangGraph records. When the
// node runs again, because one call has failed, asked or waited, the calls that have finished are not repeated.
import {
  Command,
  CompiledStateGraph,
  type LangGraphRunnableConfig as Config,
  getConfig,
  isCommand,
  isGraphDrained,
  isGraphInterrupt,
  isInvalidResume,
  task,
} from '@langchain/langgraph';
import { ToolNode } from '@langchain/langgraph/prebuilt';
import { digestOf } from '../../base/json/digest.js';
import { importModule } from './model-hooks.js';

/** The protected methods of a ToolNode. */
interface Tools {
  run(input: unknown, config: Config): Promise<unknown>;
  runTool(call: unknown, config: Config, state: unknown): Promise<unknown>;
}

interface AgentGraph {
  readonly nodes: { readonly tools?: { readonly bound?: unknown } };
  stream(...given: unknown[]): unknown;
}

/** The part of AttemptSaver that other checkpointers lack. */
interface Recorder {
  readonly recordsToolCalls: boolean;
}

interface Call {
  readonly digest: string;
  readonly make: (config: Config) => Promise<unknown>;
  output?: unknown;
  failure?: { readonly error: unknown };
}

/** The result of a task. */
export interface Recorded {
  readonly digest?: string;
  readonly message?: unknown;
  readonly command?: ConstructorParameters<typeof Command>[0];
}

/** The task of a failed call returns this, and is stored as failed. An error would fail the graph, not only its node. */
export const FAILED_CALL: Recorded = {};

const hooked = new WeakSet<object>();

export const toolNodesHooked = Promise.all([
  hookBuilds('@langchain/langgraph/prebuilt', 'ToolNode', ToolNode, hookTools),
  hookBuilds('@langchain/langgraph', 'CompiledStateGraph', CompiledStateGraph, hookAgents),
]);

/** The CommonJS and ES module builds have separate classes. The second cannot be imported everywhere, as under Jest. */
async function hookBuilds<T>(module: string, name: string, own: object, hook: (prototype: T) => void): Promise<void> {
  const [imported] = await Promise.allSettled([importModule(module)]);
  const other = imported.status === 'fulfilled' ? Object(imported.value)[name] : own;
  for (const { prototype } of new Set([own, other])) hook(prototype);
}

/** LangChain's createAgent() has its own ToolNode, and does not export it. The graph of an agent reveals the class. */
function hookAgents(prototype: AgentGraph): void {
  const { stream } = prototype;
  prototype.stream = function (...given) {
    const tools = Object(this.nodes.tools?.bound);
    if ('runTool' in tools && 'wrapToolCall' in tools) hookTools(Object.getPrototypeOf(tools));
    return stream.apply(this, given);
  };
}

function hookTools(prototype: Tools): void {
  if (hooked.has(prototype.run)) return;
  const { run } = prototype;
  prototype.run = function (input, config) {
    // Unlike the RunControl, the AttemptSaver also reaches a graph that a tool invokes.
    const saver: Recorder | undefined = config.configurable?.__pregel_checkpointer;
    if (saver?.recordsToolCalls !== true) return run.call(this, input, config);
    const calls: Call[] = [];
    let made: Promise<void> | undefined;
    const runTool: Tools['runTool'] = async (given, _config, state) => {
      const call: Call = { digest: digestOf(given), make: (own) => this.runTool(given, own, state) };
      calls.push(call);
      // The node begins all its calls before it awaits one.
      await Promise.resolve();
      if (calls.length === 1) return call.make(config);
      made ??= makeAll(calls, config);
      await made;
      return call.output;
    };
    return run.call(Object.assign(Object.create(this), { runTool }), input, config);
  };
  hooked.add(prototype.run);
}

/** LangGraph finds a task by its number. A call that finds the record of another gets a new task in the next round. */
async function makeAll(calls: readonly Call[], config: Config): Promise<void> {
  for (let open = calls; open.length > 0; open = open.filter(({ output }) => output === undefined)) {
    const tasks = open.map((call) => makeInTask(call, config));
    await Promise.allSettled(tasks);
    for (const { failure } of open) if (failure !== undefined) throw failure.error;
    await Promise.all(tasks);
  }
}

async function makeInTask(call: Call, node: Config): Promise<void> {
  const { digest, message, command } = await task(String(node.metadata?.langgraph_node), () => record(call, node))();
  if (digest === call.digest) call.output ??= command === undefined ? message : new Command(command);
}

async function record(call: Call, node: Config): Promise<Recorded> {
  const own = getConfig();
  // Tools read the state with getCurrentTaskInput().
  own.configurable!.__pregel_scratchpad.currentTaskInput = node.configurable!.__pregel_scratchpad.currentTaskInput;
  try {
    call.output = await call.make({ ...node, ...own, signal: node.signal! });
  } catch (error) {
    if (isGraphInterrupt(error) || isGraphDrained(error) || isInvalidResume(error)) throw error;
    call.failure = { error };
    return FAILED_CALL;
  }
  const { digest, output } = call;
  if (!isCommand(output)) return { digest, message: output };
  // LangGraph would store a command without its `graph`.
  const { graph, update, goto } = output;
  return { digest, command: { graph, update, goto } as NonNullable<Recorded['command']> };
}
