// Steps for a framework that resumes from its own checkpoint instead of running from the start, such as LangGraph. Its
// nodes are work that the engine cannot see, and its waits are steps in the history of the task.

import type { Cancel } from '../../base/time/clock.js';
import type { StepRun } from '../data/output/segments.js';
import { failureOfOutcome } from '../tasks/read-result.js';
import type { Attempt } from '../worker/attempt/attempt.js';
import type { Context } from '../worker/attempt/context.js';
import type { GraphNodes } from '../worker/attempt/recorded-calls.js';
import { submission } from '../workflows/engine/context-steps.js';
import type { Execution } from '../workflows/engine/execution.js';
import { failedWith } from '../workflows/engine/failures.js';
import type { Target } from '../workflows/engine/step.js';
import type { Decision, DecisionOptions, SubtaskOptions } from '../workflows/engine/step-options.js';
import { decisionStep, type Named, taskEnd, taskResult } from '../workflows/engine/waits.js';
import type { NodeEntry } from '../workflows/histories/history.js';
import type { Progress } from '../workflows/histories/progress/progress.js';
import { keyOfStep } from '../workflows/histories/rules.js';
import { attemptOf } from './attempt-of.js';

/** The name prefix of the graph's own steps. Nodes may start other steps through their context. */
export const GRAPH_STEP = '#graph ';

const isGraphStep = ({ name }: { readonly name: string }): boolean => name.startsWith(GRAPH_STEP);

export interface Nodes extends GraphNodes {
  /** The run of the node whose code is calling. */
  currentRun(): StepRun | undefined;
}

export interface OpenHistory {
  readonly progress: Progress;
  /** Unix time in ms, by the clock of the task store. */
  now(): number;
  /** Waits for a person. */
  decision(name: string, key: string, options: DecisionOptions): Promise<Decision>;
  /** Waits for a task. `step` names it in its failure. */
  task(name: string, capability: Named, target: Target, step: string | undefined): Promise<unknown>;
  /** The idempotency key under which that step creates its task. */
  keyOfTask(name: string): string;
  /** Drops the results or waits of steps, unless they are final. */
  repeat(names: readonly string[]): Promise<void>;
  /** Protects steps that have ended from repeat(). */
  finalize(names: readonly string[]): Promise<void>;
  /** The task is not suspended until the returned function is called. */
  hold(): Cancel;
  /** Resolves when the code has received the end of every step that it has begun and that has ended. */
  caughtUp(): Promise<void>;
  /** Records the start or end of a node. */
  recordNode(entry: Omit<NodeEntry, 'kind' | 'at'>, agoMs: number): Promise<void>;
}

/** A graph resumes after its finished nodes, so outside nodes an equal call in a later attempt is another call. */
export const asGraph = <T>(context: Context, run: () => T): T =>
  attemptOf(context).calls.within(`graph ${context.token}`, run);

/** Whether the calling code is that of a node, outside steps and once(). */
export const isInNode = (context: Context): boolean => attemptOf(context).calls.node !== undefined;

/** Suspension aborts the running nodes, so the graph's own steps suspend the task only within `whileStopped()`. */
export class GraphSteps {
  readonly #attempt: Attempt;
  #opened: Promise<OpenHistory> | undefined;
  #execution: Execution | undefined;
  #release: Cancel = () => undefined;

  constructor(context: Context) {
    this.#attempt = attemptOf(context);
    // The graph resumes from its checkpoint, and never reaches the steps of finished nodes again.
    this.#attempt.steps.skipReplay();
  }

  /** Call it before a node runs. */
  follow(nodes: Nodes): void {
    const { calls } = this.#attempt;
    calls.findRun = () => nodes.currentRun();
    calls.graph = nodes;
  }

  /** Throws if the calling node must not begin this effect. */
  beforeEffect(effect: string): void {
    this.#attempt.calls.graph?.beforeEffect(effect);
  }

  /** Identifies the once() or step around the calling code. A node that runs again skips that code. */
  get enclosing(): string | undefined {
    const { scopeKey, step } = this.#attempt.calls;
    return scopeKey?.startsWith('once ') ? scopeKey : step;
  }

  /** Copies the input and options, and returns a function that submits the task under an idempotency key. */
  submission(capability: Named, input: unknown, options: SubtaskOptions): (key: string) => Promise<unknown> {
    return submission(this.#attempt.client, capability, input, options);
  }

  open(): Promise<OpenHistory> {
    this.#opened ??= this.#attempt.steps.with(async ({ execution }) => {
      this.#execution = execution;
      this.#release = execution.hold(isGraphStep);
      return historyOf(this.#attempt.id, execution);
    });
    return this.#opened;
  }

  /** Waits while no node runs. If the wait does not end soon, the task is suspended and this never settles. */
  async whileStopped(wait: Promise<unknown>): Promise<void> {
    await this.open();
    this.#release();
    try {
      await wait;
    } finally {
      this.#release = this.#execution!.hold(isGraphStep);
    }
  }
}

const historyOf = (id: string, execution: Execution): OpenHistory => ({
  get progress() {
    return execution.progress;
  },
  now: () => execution.now(),
  decision: (name, key, options) => execution.begin(decisionStep(name, key, options)),
  task: (name, capability, target, step) =>
    execution.begin({
      kind: 'task',
      name,
      target,
      end: (outcome) => taskEnd(outcome, capability, (failed) => failedWith(failureOfOutcome(failed, step))),
      read: (entry) => taskResult(entry, capability),
    }),
  keyOfTask: (name) => keyOfStep(id, name, execution.progress.repeats.taskNumber(name)),
  repeat: (names) => execution.repeat(names),
  finalize: (names) => execution.finalize(names),
  hold: () => execution.hold(),
  caughtUp: () => execution.caughtUp(),
  recordNode: (entry, agoMs) => execution.recordNode(entry, agoMs),
});
