// Runs a graph as a capability of an agent. Its state is stored after each step, so that another agent can continue it.

import { Command, INTERRUPT, type Interrupt, isGraphDrained, RunControl } from '@langchain/langgraph';
import type { CheckpointTuple } from '@langchain/langgraph-checkpoint';
import type { z } from 'zod';
import type { Attempt } from '../agent/attempt.js';
import { capability, type Offer } from '../agent/capability.js';
import type { Context } from '../agent/context.js';
import { NotSupported } from '../base/errors.js';
import { name as nameSchema } from '../base/names.js';
import { onAbort } from '../base/on-abort.js';
import { untilStored } from '../base/until-stored.js';
import { validate } from '../base/validate.js';
import type { CapabilityOptions } from '../client/contract.js';
import { GraphChanged } from '../features/graphs/errors.js';
import { LeaseLost } from '../features/tasks/errors.js';
import { answerOf, keyOf, textOf } from './answers.js';
import { noteContext } from './contexts.js';
import { MusterSaver } from './saver.js';

/** What `compile()` returns. */
export interface Graph {
  invoke(input: never, options?: never): Promise<unknown>;
  withConfig(config: never): unknown;
  readonly interruptBefore?: unknown;
  readonly interruptAfter?: unknown;
}

export interface GraphOptions<In extends z.ZodType, Out extends z.ZodType> extends CapabilityOptions<In, Out> {
  /**
   * Of the graph. Change it if the graph can no longer continue from the states of the version before: tasks that were begun by another
   * version are then refused with GRAPH_CHANGED. Default: '1'.
   */
  readonly version?: string;
  /** For every run of the graph: `recursionLimit`, `context`, `callbacks`, `tags` and others. */
  readonly config?: Readonly<Record<string, unknown>>;
}

/**
 * A graph as a capability. The input of the task is the input of the graph, and the state in the end is the result, or the part of it that
 * the `output` schema names. interrupt() waits for a person, and holds no slot meanwhile: it returns true or the note of whoever approved,
 * and false if somebody refused. The graph may be compiled with or without a checkpointer: each task gets a MusterSaver.
 */
export function graphCapability<
  In extends z.ZodType = z.ZodType<z.core.util.JSONType>,
  Out extends z.ZodType = z.ZodType<z.core.util.JSONType>,
>(name: string, graph: Graph, options: GraphOptions<In, Out> = {}): Offer {
  const { version = '1', config = {}, ...rest } = options;
  validate(nameSchema, version, `The version of graph '${name}'`);
  for (const stop of ['interruptBefore', 'interruptAfter'] as const)
    if (isSet(graph[stop]) || isSet(config[stop]))
      throw NotSupported(
        `Graph '${name}' has ${stop}, and a task would go on after it without an approval`,
        'Call interrupt() in a node instead',
      );
  const run = { name, version, graph, config };
  return capability(name, rest as object).handle((input, context) => {
    if (context.kind !== 'task') return answerRequest(run, input, context);
    const attempt = context as Attempt;
    // A graph resumes after its finished nodes, so an equal call in a later attempt may be that of another node.
    return attempt.calls.within(`graph ${attempt.token}`, () => new GraphRun(run, attempt).run(input));
  });
}

const isSet = (value: unknown): boolean => value !== undefined && (value as unknown[]).length !== 0;

interface GraphSpec {
  readonly name: string;
  readonly version: string;
  readonly graph: Graph;
  readonly config: Readonly<Record<string, unknown>>;
}

interface RunnableGraph {
  checkpointer?: MusterSaver | undefined;
  invoke(input: unknown, config: object): Promise<{ readonly [INTERRUPT]?: readonly Interrupt[] }>;
}

/** A copy: the same graph may run for several tasks at once. */
function copyOf({ graph }: GraphSpec, checkpointer: MusterSaver | undefined): RunnableGraph {
  const copy = graph.withConfig({} as never) as RunnableGraph;
  copy.checkpointer = checkpointer;
  return copy;
}

/** A request runs once, and nothing of it is stored. */
async function answerRequest(spec: GraphSpec, input: unknown, context: Context): Promise<unknown> {
  const control = new RunControl();
  noteContext(control, context);
  return copyOf(spec, undefined).invoke(input, { ...spec.config, signal: context.signal, control });
}

class GraphRun {
  readonly #spec: GraphSpec;
  readonly #context: Attempt;
  readonly #saver: MusterSaver;

  constructor(spec: GraphSpec, context: Attempt) {
    this.#spec = spec;
    this.#context = context;
    this.#saver = new AttemptSaver(context);
  }

  async run(input: unknown): Promise<unknown> {
    const context = this.#context;
    await this.#open();
    const control = new RunControl();
    noteContext(control, context);
    const config = {
      ...this.#spec.config,
      configurable: { ...(this.#spec.config.configurable as object | undefined), thread_id: context.id },
      // Otherwise a node that has finished could run again after a crash.
      durability: 'sync',
      signal: context.signal,
      control,
    };
    const off = onAbort(context.stopping, () => control.requestDrain('the agent stops'));
    try {
      const graph = copyOf(this.#spec, this.#saver);
      const stored = await this.#saver.getTuple(config);
      for (let next = stored === undefined ? input : await this.#resumption(stored); ; ) {
        const state = await graph.invoke(next, config);
        const questions = state?.[INTERRUPT] ?? [];
        if (questions.length === 0) return state;
        next = new Command({ resume: Object.fromEntries(await Promise.all(questions.map((one) => this.#ask(one)))) });
      }
    } catch (error) {
      // Another agent continues after the last step.
      if (isGraphDrained(error)) context.handBack(error);
      throw isEndless(error) ? Object.assign(error, { retryable: false }) : error;
    } finally {
      off();
    }
  }

  async #open(): Promise<void> {
    const { id, token, client } = this.#context;
    const { name, version } = this.#spec;
    const own = `graph ${name}, version ${version}`;
    const opened = await untilKept(this.#context, () => client.instance.ports.graphs.open(id, own, token));
    if (opened === 'stale') throw LeaseLost(id);
    if (opened !== 'open') throw GraphChanged(id, opened.graph, own);
  }

  /** What the graph goes on with: the answers that were given since it stopped, or nothing. */
  async #resumption({ pendingWrites = [] }: CheckpointTuple): Promise<Command | null> {
    const questions = pendingWrites.flatMap(([, channel, value]) =>
      channel === INTERRUPT ? ([value].flat() as Interrupt[]) : [],
    );
    const answers = await Promise.all(questions.map(async (one) => [one.id!, await answerOf(this.#context, one)]));
    const given = answers.filter(([, answer]) => answer !== undefined);
    return given.length === 0 ? null : new Command({ resume: Object.fromEntries(given) });
  }

  /** Ends the attempt with SUSPENDED until a person has answered. */
  async #ask(question: Interrupt): Promise<readonly [id: string, answer: unknown]> {
    const approved = await this.#context.approval(keyOf(question), { question: textOf(question) });
    return [question.id!, (await answerOf(this.#context, question)) ?? approved];
  }
}

/** The graph took more steps than `recursionLimit`. Another attempt would take as many again. */
const isEndless = (error: unknown): error is Error => error instanceof Error && error.name === 'GraphRecursionError';

class AttemptSaver extends MusterSaver {
  readonly #context: Attempt;
  #hasProgressed = false;

  constructor(context: Attempt) {
    super(context.client, { token: context.token });
    this.#context = context;
  }

  override async put(...args: Parameters<MusterSaver['put']>): ReturnType<MusterSaver['put']> {
    const stored = await untilKept(this.#context, () => super.put(...args));
    // The graph got further than in all attempts before, so their failures count no longer.
    if (args[2].source === 'loop' && this.#context.attempt > 1 && !this.#hasProgressed) {
      this.#hasProgressed = true;
      this.#context.countAnew();
    }
    return stored;
  }

  override putWrites(...args: Parameters<MusterSaver['putWrites']>): Promise<void> {
    return untilKept(this.#context, () => super.putWrites(...args));
  }
}

/** Repeats a call until the store answers or the attempt has ended: otherwise what a node has done would be lost. */
function untilKept<T>({ client, signal }: Context, call: () => Promise<T>): Promise<T> {
  const { emitter, ports } = client.instance;
  const options = { emitter, clock: ports.clock, isOver: () => signal.aborted };
  return untilStored({ what: 'store the state of a graph', ...options }, call);
}
