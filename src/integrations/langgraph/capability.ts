// Runs a graph as a capability of an agent. Its state is stored after each step, so that another agent can continue it.

import { RunControl } from '@langchain/langgraph';
import type { z } from 'zod';
import { InvalidInput, NotSupported } from '../../base/errors/errors.js';
import { name as nameSchema } from '../../base/names.js';
import { checkOptions, type NamesOf } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { asGraph, CAPABILITY_OPTIONS, type Context, capability, type Offer } from '../../core/adapter/index.js';
import { GRAPH_TAG } from '../../core/queue/task/rules/of-workflow.js';
import type { CapabilityOptions } from '../../core/tasks/capability-contract.js';
import type { Price } from '../ai/prices.js';
import { setHost } from './contexts.js';
import { type Graph, type GraphSpec, invokeGraph } from './invoke.js';
import { ModelMeter } from './meter.js';
import { GraphRun } from './run.js';
import { separateTenants } from './separate-tenants.js';
import { resultOf } from './values.js';

export interface GraphOptions<In extends z.ZodType, Out extends z.ZodType> extends CapabilityOptions<In, Out> {
  /**
   * The version of the graph. Change it when the graph can no longer resume from the previous version's state: tasks
   * started by another version then fail with GRAPH_CHANGED. Default: '1'.
   */
  readonly version?: string;
  /** For every run of the graph: `recursionLimit`, `context`, `callbacks`, `tags` and others. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** Emits the text of chat models, and what nodes pass to `runtime.writer`, to the task's stream. Default: false. */
  readonly stream?: boolean;
  /** By model name, in USD per million tokens. They override the bundled prices. */
  readonly prices?: Readonly<Record<string, Price>>;
  /**
   * Takes a task's input, and names a conversation of its tenant that the task continues. Give the tasks of one
   * conversation the same `orderKey`. Default: each task starts with an empty state.
   */
  readonly thread?: (input: z.output<In>) => string;
}

const OPTIONS: NamesOf<GraphOptions<z.ZodType, z.ZodType>> = {
  ...CAPABILITY_OPTIONS,
  version: true,
  config: true,
  stream: true,
  prices: true,
  thread: true,
};

/**
 * Creates a capability from a graph. The task's input is the graph's input. The result is the final state, or the part
 * of it that the `output` schema names.
 *
 * interrupt() waits for a person without holding a slot. It returns the approver's data or note, true if there is
 * neither. A refusal ends the task.
 * The graph may be compiled with or without a checkpointer: each task gets a MusterSaver.
 */
export function graphCapability<
  In extends z.ZodType = z.ZodType<z.core.util.JSONType>,
  Out extends z.ZodType = z.ZodType<z.core.util.JSONType>,
>(name: string, graph: Graph, options: GraphOptions<In, Out> = {}): Offer {
  checkOptions('graphCapability', options, OPTIONS);
  const { version = '1', config: given, stream = false, prices, thread, ...rest } = options;
  const config = { ...given };
  if (thread !== undefined && typeof thread !== 'function')
    throw InvalidInput(`The option 'thread' of graph '${name}'`, "it must be a function of the task's input");
  if (Object(config.configurable).thread_id !== undefined)
    throw InvalidInput(
      `The config of graph '${name}'`,
      "it has a thread_id; name a conversation with the option 'thread', as in { thread: (input) => input.user }",
    );
  validate(nameSchema, version, `The version of graph '${name}'`);
  for (const stop of ['interruptBefore', 'interruptAfter'] as const)
    if (isSet(graph[stop]) || isSet(config[stop]))
      throw NotSupported(
        `Graph '${name}' has ${stop}, but a task would continue past it without an approval`,
        'Call interrupt() in a node instead',
      );
  for (const each of [graph, config]) separateTenants(each);
  const start = async (run: GraphSpec, input: unknown, context: Context): Promise<unknown> => {
    if (context.kind !== 'task') return answerRequest(run, input, context);
    return asGraph(context, () => new GraphRun(run, context).run(input));
  };
  const offer = capability(name, ofCapability(rest)).handle(async (input, context) => {
    const meter = new ModelMeter(context, prices);
    const state = await start({ name, version, graph, config, stream, meter, thread }, input, context);
    return rest.output === undefined ? resultOf(state) : state;
  });
  // A schema must see the state's own values.
  const invoke: Offer['invoke'] =
    rest.output === undefined ? offer.invoke : async (...given) => resultOf(await offer.invoke(...given));
  return { ...offer, invoke, record: { ...offer.record, tags: [...new Set([...offer.record.tags, GRAPH_TAG])] } };
}

const ofCapability = (options: object): object =>
  Object.fromEntries(Object.entries(options).filter(([option]) => Object.hasOwn(CAPABILITY_OPTIONS, option)));

const isSet = (value: unknown): boolean => value !== undefined && (value as unknown[]).length !== 0;

/** A request runs once, without checkpoints. */
async function answerRequest(spec: GraphSpec, input: unknown, context: Context): Promise<unknown> {
  if (spec.thread !== undefined)
    throw NotSupported(
      `Graph '${spec.name}' continues a thread, and a request stores nothing`,
      'Submit a task instead',
    );
  const control = new RunControl();
  setHost(control, { context });
  const { state, questions } = await invokeGraph(spec, undefined, input, { signal: context.signal, control });
  if (questions.length > 0)
    throw NotSupported(`Graph '${spec.name}' asked a question, and a request cannot wait`, 'Submit a task instead');
  return state;
}
