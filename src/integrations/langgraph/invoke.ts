// Invokes a graph once, and distinguishes a graph that finished from one that stopped part-way.
import { AsyncLocalStorageProviderSingleton } from '@langchain/core/singletons';
import { GraphCallbackHandler, type Interrupt, isGraphInterrupt } from '@langchain/langgraph';
import { NotSupported } from '../../base/errors/errors.js';
import { CONCURRENT, concurrentQuestions, type QuestionWatcher, watchQuestions } from './concurrent-questions.js';
import { type ModelMeter, modelsHooked } from './meter.js';
import type { MusterSaver } from './saver.js';
import { toolNodesHooked } from './tool-calls.js';

/** What `compile()` returns. */
export interface Graph {
  /** Runs the graph. */
  invoke(input: never, options?: never): Promise<unknown>;
  /** Returns the graph with default options. */
  withConfig(config: never): unknown;
  /** The nodes before which the graph was compiled to stop. */
  readonly interruptBefore?: unknown;
  /** The nodes after which the graph was compiled to stop. */
  readonly interruptAfter?: unknown;
}

export interface GraphSpec {
  readonly name: string;
  readonly version: string;
  readonly graph: Graph;
  readonly config: Readonly<Record<string, unknown>>;
  readonly stream: boolean;
  readonly meter: ModelMeter;
  /** Names the thread that a task with this input continues. */
  readonly thread?: ((input: never) => string) | undefined;
}

/** A call of interrupt(). LangGraph derives the id from the node's run and the number of questions before it. */
export type Question = Interrupt & { readonly id: string };

export interface Invocation {
  /** The result of the graph. It is partial unless `questions` is empty. */
  readonly state: unknown;
  readonly questions: readonly Question[];
}

interface RunnableGraph {
  checkpointer?: MusterSaver | undefined;
  invoke(input: unknown, config: object): Promise<unknown>;
}

/**
 * The value that invoke() returns does not show every stop: it omits the interrupts if the state is not an object, and
 * a breakpoint in a subgraph if a parallel node asks a question or fails.
 */
class StopObserver extends GraphCallbackHandler {
  override name = 'MusterStopObserver';
  override awaitHandlers = true;
  interrupts: readonly Interrupt[] = [];
  hitBreakpoint = false;

  override handleInterrupt({ interrupts }: { readonly interrupts: readonly Interrupt[] }): void {
    this.interrupts = interrupts;
    if (interrupts.length === 0) this.hitBreakpoint = true;
  }

  override handleChainError(error: unknown): void {
    if (isGraphInterrupt(error) && error.interrupts.length === 0) this.hitBreakpoint = true;
  }
}

export const isQuestion = (interrupt: Interrupt): interrupt is Question => interrupt.id !== undefined;

/** Rejects with NOT_SUPPORTED if the graph stops in a way that no person can answer. */
export async function invokeGraph(
  spec: GraphSpec,
  checkpointer: MusterSaver | undefined,
  input: unknown,
  config: object,
  callbacks: readonly object[] = [],
  watcher?: QuestionWatcher,
): Promise<Invocation> {
  const observer = new StopObserver();
  // A copy, because the same graph may run for several tasks concurrently.
  const graph = spec.graph.withConfig({ callbacks: [observer, spec.meter, ...callbacks] } as never) as RunnableGraph;
  graph.checkpointer = checkpointer;
  // With other stream options, invoke() returns the chunks of the last invocation instead of the final state.
  const options = { ...spec.config, ...config, streamMode: 'values', subgraphs: false };
  await Promise.all([modelsHooked, toolNodesHooked]);
  // The attempt may have begun in the async context of another graph's node. LangGraph would run it as a subgraph.
  const invoked = AsyncLocalStorageProviderSingleton.getInstance().run(undefined, () =>
    watchQuestions(watcher, () => graph.invoke(input, options)),
  );
  const state = await invoked.catch((error: unknown) => {
    // Retrying the error of a parallel node would resume the graph past the breakpoint.
    if (!observer.hitBreakpoint) throw error;
  });
  if (observer.hitBreakpoint)
    throw NotSupported(
      `Graph '${spec.name}' stopped at an interruptBefore or interruptAfter breakpoint, which asks no question`,
      'Call interrupt() in a node instead. Replaying this task continues past the breakpoint',
    );
  const { interrupts } = observer;
  if (interrupts.some(({ value }) => value === CONCURRENT)) throw concurrentQuestions();
  if (!interrupts.every(isQuestion))
    throw NotSupported(
      `A node of graph '${spec.name}' threw NodeInterrupt, which cannot receive an answer`,
      'Call interrupt() in the node instead',
    );
  // An entrypoint reports the question of a task again if it awaits that task.
  return { state, questions: [...new Map(interrupts.map((one) => [one.id, one])).values()] };
}
