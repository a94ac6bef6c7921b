// Records the calls of ask() as steps in the history of the graph's task.
//
// A node that runs again after a crash or an interrupt gets the recorded results. A node that failed may have failed
// because of a result, so its results are dropped and it asks again. Results that a node had when it asked a person
// are final: LangGraph keeps the answer, which must not apply to other results. The node gets them again even if
// the input of its calls changes between runs, as it does with a timestamp.

import type { SubmitOptions } from '../../app/client/client.js';
import { errorRecord } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import { checkJson } from '../../base/json/encode.js';
import type { Progress } from '../../core/adapter/history.js';
import {
  type Context,
  GRAPH_STEP,
  type GraphSteps,
  type Named,
  type OpenHistory,
  servicesOf,
  type Target,
} from '../../core/adapter/index.js';
import { runIdOfKey } from '../../core/queue/submit/prepare.js';

export interface AskCall {
  readonly named: Named;
  readonly input: unknown;
  readonly options: SubmitOptions;
  /** The same object for all calls in one run of a node. `nodeAttempt` counts the runs of its `retryPolicy`. */
  readonly node: { readonly taskId: string; readonly nodeAttempt?: number };
  readonly signal: AbortSignal | undefined;
  /** Identifies the call by its position in the node. */
  readonly positionKey: string;
}

interface NodeRun {
  readonly signal: AbortSignal | undefined;
  /** By digest of capability and input. Positions are not used, since concurrent calls may change their order. */
  readonly counts: Map<string, number>;
  /** The steps of its calls, in the order of the calls. */
  readonly called: Set<string>;
  /** The steps whose results or errors the node has received. */
  readonly received: string[];
  /** Resolves when the results of the failed run before it have been dropped. */
  readonly ready: Promise<void> | undefined;
}

type Submit = (idempotencyKey: string) => Promise<unknown>;

export class RecordedAsks {
  readonly #context: Context;
  readonly #steps: GraphSteps;
  readonly #runs = new WeakMap<object, NodeRun>();
  /** The latest run of each node that has not ended, by LangGraph's task id. */
  readonly #current = new Map<string, NodeRun>();

  constructor(context: Context, steps: GraphSteps) {
    this.#context = context;
    this.#steps = steps;
  }

  /** Call it before LangGraph stores that a node has ended. */
  async onNodeEnd(taskId: string, end: 'completed' | 'failed' | 'interrupted'): Promise<void> {
    const run = this.#current.get(taskId);
    if (run === undefined) return;
    this.#current.delete(taskId);
    // LangGraph also reports a node as failed if it was aborted, for example by the failure of a parallel node.
    if (end === 'failed' && !run.signal?.aborted && !this.#context.signal.aborted) await this.#drop(run);
    if (end !== 'interrupted') return;
    const received = new Set(run.received);
    await (await this.#steps.open()).finalize([...run.called].filter((name) => received.has(name)));
  }

  async ask(call: AskCall): Promise<unknown> {
    const { named, input, options, signal } = call;
    signal?.throwIfAborted();
    checkJson(input, `The input of '${named.name}'`);
    this.#steps.beforeEffect(`ask('${named.name}')`);
    const run = this.#runOf(call);
    // A call within once() or a tool is not made again, so it has no position or count among those of the node.
    const within = this.#steps.enclosing;
    const hasPosition = within === undefined;
    const digest = digestOf(hasPosition ? [named.name, input] : [named.name, input, within]);
    const count = (run.counts.get(digest) ?? 0) + 1;
    run.counts.set(digest, count);
    const submit = this.#steps.submission(named, input, options);
    await run.ready;
    const history = await this.#steps.open();
    const name = stepOf(history.progress, run, call, `${digest}/${count}`, hasPosition);
    if (hasPosition) run.called.add(name);
    const adopted = await this.#format1Task(history, name, call, submit);
    const target = adopted ?? (await this.#targetOf(history, name, options, submit));
    const result = await history.task(name, named, target, options.step).finally(() => run.received.push(name));
    // Format 1 does not record whether a person has answered a question about this result.
    if (adopted !== undefined) await history.finalize([name]);
    return result;
  }

  #runOf({ node, signal }: AskCall): NodeRun {
    const known = this.#runs.get(node);
    if (known !== undefined) return known;
    const failed = (node.nodeAttempt ?? 1) > 1 ? this.#current.get(node.taskId) : undefined;
    const run = {
      signal,
      counts: new Map(),
      called: new Set<string>(),
      received: [],
      ready: failed && this.#drop(failed),
    };
    this.#runs.set(node, run);
    this.#current.set(node.taskId, run);
    return run;
  }

  async #drop({ received }: NodeRun): Promise<void> {
    await (await this.#steps.open()).repeat(received);
  }

  /** The task that an agent of format 1 submitted for this call. Only its idempotency key remembers it. */
  async #format1Task(
    { progress }: OpenHistory,
    name: string,
    { options, positionKey: key }: AskCall,
    submit: Submit,
  ): Promise<Target | undefined> {
    const { attempt, client } = this.#context;
    if (attempt === 1 || progress.steps.has(name) || progress.waits.has(name) || progress.repeats.isRepeated(name))
      return;
    if (options.after === undefined && (await servicesOf(client).tasks.find(runIdOfKey(key))) === undefined) return;
    try {
      return { id: String(await submit(key)) };
    } catch (error) {
      // That task has another input.
      if (errorRecord(error).code === 'IDEMPOTENCY_CONFLICT') return;
      throw error;
    }
  }

  async #targetOf(history: OpenHistory, name: string, options: SubmitOptions, submit: Submit): Promise<Target> {
    const { progress } = history;
    if (options.after === undefined || progress.steps.has(name)) return { create: submit };
    // A task with `after` joins a run, so the engine cannot derive its id from the idempotency key.
    const key = history.keyOfTask(name);
    return { id: progress.waits.get(name)?.target ?? String(await submit(key)) };
  }
}

/** The step of a call: its own, or else the one at its position whose result a person has been asked about. */
function stepOf(
  progress: Progress,
  { called }: NodeRun,
  { node, named }: AskCall,
  suffix: string,
  hasPosition: boolean,
): string {
  const ofNode = `${GRAPH_STEP}ask:${node.taskId}/`;
  const ofCapability = `${ofNode}${named.name}/`;
  const own = ofCapability + suffix;
  if (!hasPosition || progress.steps.has(own) || progress.waits.has(own)) return own;
  const seen = [...progress.finalSteps].filter((name) => name.startsWith(ofNode))[called.size];
  return seen?.startsWith(ofCapability) && !called.has(seen) ? seen : own;
}
