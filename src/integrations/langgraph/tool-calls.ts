// Runs each of a ToolNode's parallel calls as a task of the functional API, whose result LangGraph records. When the
// node runs again, because one call has failed, asked or waited, the calls that have finished are not repeated.
import {
  Command,
  type LangGraphRunnableConfig as Config,
  getConfig,
  isCommand,
  isGraphDrained,
  isGraphInterrupt,
  isInvalidResume,
  task,
} from '@langchain/langgraph';
import * as prebuilt from '@langchain/langgraph/prebuilt';
import { digestOf } from '../../base/json/digest.js';
import { hostOf } from './contexts.js';
import { importModule } from './model-hooks.js';

/** The protected methods of a ToolNode. */
interface Tools {
  run(input: unknown, config: Config): Promise<unknown>;
  runTool(call: unknown, config: Config, state: unknown): Promise<unknown>;
}

interface Call {
  readonly digest: string;
  readonly make: (config: Config) => Promise<unknown>;
  output?: unknown;
  failure?: { readonly error: unknown };
}

/** The result of a task. */
interface Recorded {
  readonly digest?: string;
  readonly message?: unknown;
  readonly command?: ConstructorParameters<typeof Command>[0];
}

/** The task of a failed call returns this, and is stored as failed. An error would fail the graph, not only its node. */
export const FAILED_CALL: Recorded = {};

/** The CommonJS and ES module builds have separate classes. The second cannot be imported everywhere, as under Jest. */
export const toolNodesHooked = Promise.allSettled([prebuilt, importModule('@langchain/langgraph/prebuilt')]).then(
  (builds) => {
    const classes = builds.flatMap((build) => (build.status === 'fulfilled' ? Object(build.value).ToolNode : []));
    for (const { prototype } of new Set(classes)) hook(prototype);
  },
);

function hook(prototype: Tools): void {
  const { run } = prototype;
  prototype.run = function (input, config) {
    if (hostOf(config)?.recordsToolCalls?.() !== true) return run.call(this, input, config);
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
