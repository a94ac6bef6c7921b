// Runs a graph for one attempt at a task: resumes it from its checkpoint, and delivers answers until it has finished.
//
// Invariant: a decision applies only to the question that the person saw. LangGraph matches stored answers by position,
// and interrupt() reveals its question only if it has no answer. So after every wait, the stored answers are discarded.
// The nodes then ask again, and `Questions` answers from the task's history those questions that are unchanged.

import { Command, INTERRUPT, type Interrupt, isGraphDrained, isInvalidResume, RunControl } from '@langchain/langgraph';
import { type CheckpointTuple, RESUME } from '@langchain/langgraph-checkpoint';
import { deferred } from '../../base/async/deferred.js';
import { onAbort } from '../../base/async/on-abort.js';
import { inBackground } from '../../base/async/service.js';
import { errorMessage } from '../../base/errors/record.js';
import { type Context, GraphSteps, servicesOf, taskOf } from '../../core/adapter/index.js';
import { refusal } from '../../core/context/running-work.js';
import { AttemptSaver } from './attempt-saver.js';
import { concurrentQuestions, type QuestionWatcher } from './concurrent-questions.js';
import { setHost } from './contexts.js';
import { type GraphSpec, type Invocation, invokeGraph, isQuestion, type Question } from './invoke.js';
import { callingNode } from './namespaces.js';
import { NodeLog } from './node-log.js';
import { GraphOutput } from './output.js';
import { type Answered, Questions } from './questions.js';
import { RecordedAsks } from './recorded-asks.js';
import { Refusals } from './refusals.js';
import { RunningNodes } from './running-nodes.js';
import { StepLimits } from './step-limits.js';
import { SuspectAnswers } from './suspect-answers.js';
import { asTurn } from './turn.js';

/** Stands for a node in the write which records that a suspended graph has asked concurrent questions. */
const LATE_BRANCH = 'concurrent-questions';

export class GraphRun {
  readonly #spec: GraphSpec;
  readonly #context: Context;
  readonly #saver: AttemptSaver;
  readonly #questions: Questions;
  readonly #suspects: SuspectAnswers;
  readonly #log: NodeLog;
  readonly #output: GraphOutput;
  readonly #watcher: Omit<QuestionWatcher, 'onInterrupt'>;
  /** Rejects when concurrent code has asked questions. */
  readonly #refused = deferred<never>();
  #isRefused = false;
  /** That of the current invocation. */
  #refusals: Refusals | undefined;
  /** Aborts the nodes of the latest invocation. */
  #abort: AbortController | undefined;
  readonly #nodes: RunningNodes;
  readonly #control = new RunControl();
  /**
   * The ids of questions whose answers the graph may have used. Such a question can still be in the checkpoint, and
   * LangGraph gives the answer to a node's first question to whichever question is next. So an answer is delivered
   * again only after the graph has repeated its question.
   */
  readonly #delivered = new Set<string>();

  constructor(spec: GraphSpec, context: Context) {
    const steps = new GraphSteps(context);
    const asks = new RecordedAsks(context, steps);
    this.#spec = spec;
    this.#context = context;
    this.#saver = new AttemptSaver(context, asks);
    this.#questions = new Questions(steps, context, this.#saver);
    this.#suspects = new SuspectAnswers(context, this.#saver, this.#questions);
    this.#log = new NodeLog(context, steps);
    this.#output = new GraphOutput(context, this.#log, spec.stream, (namespace) =>
      this.#saver.namespaces.has(namespace),
    );
    this.#nodes = new RunningNodes(context, this.#saver, () => this.#refusals?.hasStopped === true);
    steps.follow({
      currentRun: () => this.#output.currentRun,
      isWorking: () => this.#nodes.isWorking,
      isRunning: () => this.#nodes.isRunning,
      waitFor: (wait) => this.#nodes.waitFor(wait),
      beforeEffect: (effect) => this.#refusals?.beforeEffect(callingNode(), effect),
    });
    setHost(this.#control, { context, asks });
    this.#watcher = {
      onConcurrent: () => {
        if (context.signal.aborted && !this.#isRefused)
          inBackground(
            servicesOf(context.client).emitter,
            'stop a graph',
            this.#markDelivered([[LATE_BRANCH, [true]]]),
          );
        this.#isRefused = true;
        this.#refused.reject(concurrentQuestions());
      },
    };
  }

  async run(input: unknown): Promise<unknown> {
    await this.#saver.open(this.#spec);
    const { thread } = this.#spec;
    if (thread === undefined) return this.#run(input);
    return asTurn(this.#context, this.#saver, thread(input as never), () => this.#run(input));
  }

  async #run(input: unknown): Promise<unknown> {
    const context = this.#context;
    const off = onAbort(taskOf(context).stopping, () => this.#control.requestDrain('the agent stops'));
    try {
      let { state, questions } = await this.#begin(input);
      while (questions.length > 0) {
        await this.#markDelivered(questions.filter(({ id }) => this.#delivered.has(id)).map(({ id }) => [id, []]));
        await this.#questions.findRecords(questions);
        await this.#suspects.onAsked(questions);
        await this.#questions.reportChanges(questions);
        ({ state, questions } = await this.#answer(questions));
      }
      return state;
    } catch (error) {
      // Another agent continues after the last step.
      if (isGraphDrained(error)) taskOf(context).handBack(error);
      await this.#suspects.onFailure(error, this.#refusals?.questionsOfFailedNodes() ?? []);
      if (this.#isRefused) throw refusal(concurrentQuestions());
      throw isEndless(error) ? refusal(Object.assign(error, { retryable: false })) : error;
    } finally {
      off();
      await this.#log.flush();
    }
  }

  async #begin(input: unknown): Promise<Invocation> {
    const stored = await this.#checkpoint();
    const open = stored === undefined ? [] : this.#openQuestions(stored);
    if (this.#delivered.has(LATE_BRANCH)) {
      await this.#markDelivered([[LATE_BRANCH, []]]);
      this.#isRefused = true;
      throw concurrentQuestions();
    }
    // This moves the decisions that were made during the suspension into the history.
    await this.#questions.ask(open);
    this.#saver.discardAnswers();
    return stored === undefined ? this.#invoke(input) : this.#askAgain();
  }

  async #answer(questions: readonly Question[]): Promise<Invocation> {
    // A new question counts as a wait, however soon its answer arrives.
    const unasked = await this.#questions.unasked(questions);
    const given = (await this.#questions.ask(questions)).filter(({ question }) => !unasked.has(question.id));
    if (given.length > 0) return this.#resume(given);
    await Promise.race([this.#questions.answered(), this.#refused.promise]);
    await this.#questions.ask(questions);
    this.#saver.discardAnswers();
    return this.#askAgain();
  }

  #askAgain(): Promise<Invocation> {
    this.#delivered.clear();
    return this.#invoke(null);
  }

  /** Undefined if the graph has yet to receive the task's input. */
  async #checkpoint(): Promise<CheckpointTuple | undefined> {
    const found = await this.#saver.getTuple({ configurable: { thread_id: this.#saver.thread } });
    return found === undefined || this.#saver.isEarlier(found) ? undefined : found;
  }

  #openQuestions({ pendingWrites = [] }: CheckpointTuple): Question[] {
    for (const [id, channel, answers] of pendingWrites)
      if (channel === RESUME && (answers as unknown[]).length > 0) this.#delivered.add(id);
    return pendingWrites
      .flatMap(([, channel, value]) => (channel === INTERRUPT ? ([value].flat() as Interrupt[]) : []))
      .filter(isQuestion)
      .filter(({ id }) => !this.#delivered.has(id));
  }

  async #resume(given: readonly Answered[]): Promise<Invocation> {
    // A zod schema may reject what its JSON Schema allows, and the error does not name the question.
    const checked = given.find(hasSchema);
    const answers = given.filter((answer) => answer === checked || !hasSchema(answer));
    await this.#markDelivered(answers.map(({ question, value }) => [question.id, [value]]));
    try {
      const resume = Object.fromEntries(answers.map(({ question, value }) => [question.id, value]));
      return await this.#invoke(new Command({ resume }));
    } catch (error) {
      const errors: unknown[] = error instanceof AggregateError ? error.errors : [error];
      const invalid = errors.find(isInvalidResume);
      if (checked === undefined || invalid === undefined) throw error;
      await this.#questions.reject(checked.question, errorMessage(invalid));
      if (!errors.every(isInvalidResume)) throw error;
      return this.#invoke(null);
    }
  }

  /**
   * Stores `#delivered` in the writes that LangGraph makes for a resume command. LangGraph itself starts the nodes
   * without waiting for these writes. An empty list of answers removes the mark.
   */
  async #markDelivered(marks: readonly (readonly [id: string, answers: readonly unknown[]])[]): Promise<void> {
    if (marks.length === 0) return;
    const { config } = (await this.#checkpoint())!;
    await Promise.all(marks.map(([id, answers]) => this.#saver.putWrites(config, [[RESUME, answers]], id)));
    for (const [id, answers] of marks)
      if (answers.length > 0) this.#delivered.add(id);
      else this.#delivered.delete(id);
  }

  /** Prepares the next invocation for the decisions that have been made. */
  async #applyDecisions(): Promise<Refusals> {
    const decisions = await this.#questions.decisions();
    this.#saver.limits = new StepLimits(decisions.size);
    const refused = [...decisions.keys()].filter((id) => !decisions.get(id));
    this.#refusals = new Refusals(this.#saver, refused, this.#spec.graph);
    this.#refusals.check();
    return this.#refusals;
  }

  async #invoke(input: unknown): Promise<Invocation> {
    if (this.#abort !== undefined) {
      if (!(await this.#nodes.ended())) this.#abort.abort();
      this.#context.signal.throwIfAborted();
    }
    if (this.#isRefused) throw concurrentQuestions();
    const refusals = await this.#applyDecisions();
    const { signal } = this.#context;
    const abort = new AbortController();
    this.#abort = abort;
    const off = onAbort(signal, (reason) => abort.abort(reason));
    try {
      const config = {
        configurable: { ...(this.#spec.config.configurable as object | undefined), thread_id: this.#saver.thread },
        // Otherwise a node that has finished could run again after a crash.
        durability: 'sync',
        signal: abort.signal,
        control: this.#control,
        ...(this.#spec.stream && { writer: this.#context.emit }),
      };
      const callbacks = [this.#output, this.#saver.observer, refusals, this.#nodes];
      const watcher = { ...this.#watcher, onInterrupt: refusals.onInterrupt.bind(refusals) };
      const invocation = await invokeGraph(this.#spec, this.#saver, input, config, callbacks, watcher);
      if (this.#isRefused) throw concurrentQuestions();
      refusals.check();
      return invocation;
    } catch (error) {
      // LangGraph leaves a subgraph running when a parallel node fails. It must not overlap with the retry.
      abort.abort(error);
      refusals.check();
      throw error;
    } finally {
      off();
    }
  }
}

const hasSchema = ({ question }: Answered): boolean => question.response_schema !== undefined;

/** The graph took more steps than `recursionLimit`. Another attempt would take as many again. */
const isEndless = (error: unknown): error is Error => error instanceof Error && error.name === 'GraphRecursionError';
