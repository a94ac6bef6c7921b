// Finds the `undo` functions of a workflow by running its code once more. Steps that ended return their results, and no
// step begins.

import { NotSupported } from '../../../base/errors/errors.js';
import { splitTaskId } from '../../../base/names.js';
import { mutedWhile } from '../../../base/telemetry/handler-log.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Attempt } from '../../worker/attempt/attempt.js';
import { dependenciesOf, dependencyMethod } from '../../worker/attempt/dependencies.js';
import { landmarksOf, recordedPauseMs } from '../engine/changes/frontier.js';
import { Patches } from '../engine/changes/patches.js';
import { ContextSteps } from '../engine/context-steps.js';
import { Deliveries } from '../engine/deliveries.js';
import { errorOf, Failures } from '../engine/failures.js';
import { inherited } from '../engine/inheritance.js';
import { LockSections } from '../engine/lock-sections.js';
import type { Engine, Inheritance, Step } from '../engine/step.js';
import type { StepEntry } from '../histories/history.js';
import type { Progress } from '../histories/progress/progress.js';
import type { StoredWorkflow } from '../histories/store.js';
import type { WorkflowCode } from './code.js';
import { RunningFlow } from './running-flow.js';

/** How long the code may await something that is not a step, in addition to twice as long as it did in the history. */
const AWAIT_MS = 10_000;
const MAX_AWAIT_MS = 10 * 60_000;
/** How many times in a row the code may skip steps that it did not have when the workflow ran. */
const MAX_SKIPS = 100;

export interface UndoReplay {
  readonly id: string;
  readonly input: unknown;
  readonly code: WorkflowCode;
  readonly progress: Progress;
  readonly workflow: Pick<StoredWorkflow, 'type' | 'doing'>;
  /** The attempt of the compensation task. */
  readonly context: Attempt;
}

/**
 * Resolves to the `wanted` steps that the code reaches. A step that was added to the code later does not run, and
 * returns a placeholder: first an opaque object, and in a second pass undefined, for code that branches on the result.
 */
export async function findSteps(replay: UndoReplay, wanted: readonly string[]): Promise<ReadonlyMap<string, Step>> {
  const found = new Map<string, Step>();
  const isComplete = (): boolean => wanted.every((name) => found.has(name));
  const opaque = opaqueValue();
  for (const standIn of [opaque.value, undefined]) {
    if (isComplete()) break;
    const replayer = new Replayer(replay, found);
    await replayer.run(standIn, isComplete);
    opaque.revoke();
    if (!replayer.hasSkipped) break;
  }
  return found;
}

class Replayer implements Engine {
  hasSkipped = false;
  inheritance: Inheritance | undefined;
  readonly #replay: UndoReplay;
  readonly #clock: Clock;
  readonly #found: Map<string, Step>;
  readonly #deliveries: Deliveries;
  readonly #patches: Patches;
  readonly #failures = new Failures();
  readonly #asked = new Map<string, Promise<StepEntry>>();
  /** Steps that have not ended. */
  readonly #blocked: ((standIn: never) => void)[] = [];
  /**
   * Skips since the code last reached a step of the history. The history is finite, so the replay ends even if the code
   * loops.
   */
  #skips = 0;
  #isOver = false;
  #onActivity: () => void = () => undefined;

  constructor(replay: UndoReplay, found: Map<string, Step>) {
    this.#replay = replay;
    this.#found = found;
    this.#clock = replay.context.client.instance.ports.clock;
    const { progress, workflow, context } = replay;
    const { capability } = context;
    const landmarks = landmarksOf(progress, capability, workflow.type);
    this.#patches = new Patches({ progress, capability, landmarks, doing: workflow.doing, record: () => undefined });
    this.#deliveries = new Deliveries(progress, this.#clock, {
      barrier: () => Number.POSITIVE_INFINITY,
      onHeld: () => undefined,
      onDelivered: (step) => this.#patches.onDelivered(step),
    });
  }

  get progress(): Progress {
    return this.#replay.progress;
  }

  begin<T>(given: Step<T>): Promise<T> {
    const step = inherited(given, this.#replay.id, this.inheritance);
    if (this.#isOver) return this.#block();
    const { progress, code } = this.#replay;
    const { name, kind } = step;
    this.#patches.onAsked(name);
    const recorded = progress.steps.get(name);
    const isSame = (recorded?.kind ?? progress.waits.get(name)?.for) === kind;
    if (isSame && step.undo !== undefined && !this.#found.has(name)) this.#found.set(name, step);
    if (!this.#asked.has(name)) {
      // A step that failed and is due to run again no longer has an entry.
      if (isSame || progress.repeats.isRepeated(name)) this.#skips = 0;
      this.#asked.set(name, this.#deliveries.ask(name));
      if (recorded !== undefined && isSame) this.#deliveries.offer(recorded);
    }
    this.#onActivity();
    if (recorded === undefined || !isSame) return this.#block();
    return this.#asked.get(name)!.then((entry) => {
      if (entry.error === undefined) return step.read(entry);
      step.onFailed?.();
      throw errorOf(entry, code.errors);
    });
  }

  expose<T>(promise: Promise<T>, steps: readonly string[]): Promise<T> {
    return this.#failures.expose(promise, steps);
  }

  patched(name: string): boolean {
    return this.#isOver || this.#patches.applies(name);
  }

  /** The workflow has ended, so no step of it will use the value. */
  async recordReading(): Promise<void> {}

  async run(standIn: unknown, isComplete: () => boolean): Promise<void> {
    const { input, code, context } = this.#replay;
    context.lockHolder.workflow = new LockSections(this, context.capability);
    let hasEnded = false;
    // The outcome of the code is already known: the workflow has failed or was cancelled.
    void Promise.allSettled([code.run(structuredClone(input), this.#flow())]).then(() => {
      hasEnded = true;
      this.#onActivity();
    });
    while (this.#skips < MAX_SKIPS) {
      await this.#deliveries.caughtUp();
      if (isComplete()) break;
      if (this.#blocked.length > 0) {
        this.#skips += 1;
        this.hasSkipped = true;
        for (const resolve of this.#blocked.splice(0)) resolve(standIn as never);
      } else if (hasEnded || !(await this.#activity())) break;
    }
    this.#deliveries.stop();
    this.#isOver = true;
    // The `undo` functions take real locks.
    context.lockHolder.workflow = undefined;
  }

  /** Resolves to whether the code reached a step or ended in time. */
  #activity(): Promise<boolean> {
    return new Promise((resolve) => {
      const pauseMs = recordedPauseMs(this.progress, (name) => this.#asked.has(name));
      const cancel = this.#clock.after(Math.min(MAX_AWAIT_MS, AWAIT_MS + 2 * pauseMs), () => resolve(false));
      this.#onActivity = () => {
        cancel();
        resolve(true);
      };
    });
  }

  #block<T>(): Promise<T> {
    if (!this.#isOver) return new Promise((resolve) => this.#blocked.push(resolve));
    const next = "Use its context argument: undo: (result, context) => context.subtask('refund', ...)";
    return Promise.reject(NotSupported("'undo' cannot begin a step of the workflow, which has ended", next));
  }

  /** Its context is that of the compensation task, with the steps of the workflow and without side effects. */
  #flow(): RunningFlow {
    const { id, context } = this.#replay;
    const { ports, values } = context.client.instance;
    const steps = new ContextSteps({ id, engine: this, client: context.client });
    const names = [
      'once',
      'subtask',
      'subtasks',
      'result',
      'vote',
      'sleep',
      'approval',
      'decision',
      'askCaller',
    ] as const;
    const reader = { tasks: ports.tasks, values, instance: context.holder, signal: context.signal };
    const replaced: Partial<Record<string | symbol, unknown>> = {
      __proto__: null,
      ...Object.fromEntries(names.map((name) => [name, steps[name].bind(steps)])),
      recentOutcomes: () => steps.outcomes(() => this.#block()),
      handOff: () => this.#block(),
      spend: () => this.#block(),
      reserve: () => this.#block(),
      log: mutedWhile(() => !this.#isOver, context.log),
      id,
      key: splitTaskId(id).key,
      dependencies: () => dependenciesOf(reader, id),
      dependency: dependencyMethod((key) => dependenciesOf(reader, id, key)),
      handoffs: () => context.client.handoffs.list(id),
    };
    const proxy = new Proxy(context, { get: (target, name) => replaced[name] ?? Reflect.get(target, name, target) });
    const flow = new RunningFlow(id, proxy, this);
    replaced.flow = flow;
    return flow;
  }
}

/**
 * Every property access or call returns the value itself. It cannot be converted to a string or number, and throws once
 * revoked.
 */
function opaqueValue(): { readonly value: unknown; readonly revoke: () => void } {
  const { proxy, revoke } = Proxy.revocable(() => undefined, {
    get: (_, name): unknown => (name === 'then' || typeof name === 'symbol' ? undefined : proxy),
    apply: (): unknown => proxy,
  });
  return { value: proxy, revoke };
}
