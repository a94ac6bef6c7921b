// Runs the steps of one attempt against the history of its task. #run() lists the stages of a step, and
// docs/internals/architecture.md has their map.

import { markHandled } from '../../../base/async/mark-handled.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { OrderedWork } from '../../worker/attempt/wait-order.js';
import { WorkflowChanged } from '../histories/errors.js';
import { byPlace, type Numbered, type StepEntry, type TimedEnd, type WaitEntry } from '../histories/history.js';
import { encodeNote } from '../histories/notes.js';
import type { Replayed } from '../histories/progress/progress.js';
import { Activity } from './activity.js';
import { type Admission, decideAdmission } from './admission.js';
import type { Agenda } from './agenda.js';
import type { CodeChanges, ComparisonOptions } from './changes/code-changes.js';
import { CodeRunner } from './code-runner.js';
import { isSameRequest } from './completions.js';
import { Deliveries } from './deliveries.js';
import { endFailedAttempt, type ReportedFailures } from './failed-attempt.js';
import { errorOf, Failures, failedWith } from './failures.js';
import type { FollowedTasks } from './followed-tasks.js';
import { HandOver } from './hand-over.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import { recordLapse } from './lapses.js';
import type { LibraryRules } from './library-rules.js';
import { LogicalTime } from './logical-time.js';
import { NestedSteps } from './nested-steps.js';
import type { Observer } from './observer.js';
import { Overtaking } from './overtaking.js';
import { Pause } from './pause.js';
import { Registrar } from './registrar.js';
import { canOutrun } from './repeats.js';
import { ReplayTracker } from './replay-tracker.js';
import { Sequencer } from './sequencer.js';
import {
  isOfApplication,
  isWork,
  KIND_NAMES,
  runningSince,
  type Step,
  type StepEnd,
  type UpdateStep,
  type WaitStep,
} from './step.js';
import { traceWaits } from './step-spans.js';
import type { OutsideWait, Suspender } from './suspender.js';
import type { TaskView } from './task-view.js';
import type { Trial } from './trial.js';
import { ErrorClasses } from './values.js';
import { WaitRunner } from './wait-runner.js';

/** What sets a workflow apart from a plain handler that waits. */
export interface WorkflowTraits {
  readonly version: string;
  /** Set if the engine sees every step that the code reaches. */
  readonly changes?: ComparisonOptions | undefined;
  readonly errors: ErrorClasses;
  /** See WorkflowOptions.renewKeys. */
  readonly renewsKeys?: boolean | undefined;
  /** Called before a step with `undo` begins. */
  readonly beforeUndoable: () => Promise<void>;
  /** Called before cached code continues. */
  readonly beforeResuming?: () => Promise<void>;
  /** Ties a step to the locks under which the code begins it. */
  readonly scoped: (step: Step) => Step;
  /** The name of the step whose code is calling. */
  readonly enclosingStep: () => string | undefined;
}

export interface StepRunnerDeps {
  readonly host: Host;
  readonly history: History;
  readonly view: TaskView;
  readonly replayed: Replayed;
  readonly workflow: WorkflowTraits | undefined;
  readonly trial: Trial | undefined;
  readonly changes: CodeChanges;
  readonly suspender: Suspender;
  readonly followed: FollowedTasks;
  readonly observer: Observer;
  readonly agenda: Agenda;
  readonly outside: Set<OutsideWait>;
  readonly rules: () => LibraryRules | undefined;
  /** The code has returned or thrown, or was interrupted. */
  readonly isOver: () => boolean;
  readonly interruption: () => { readonly error: unknown } | undefined;
  /** Ends the attempt, because the engine cannot continue. */
  readonly interrupt: (error: unknown) => void;
  /** See Execution.abort. */
  readonly abort: (error: unknown) => Promise<never>;
  /** Calls `next` at the given time. The task may be suspended in the meantime. */
  readonly at: (time: number, next: () => Promise<void>) => Cancel;
}

interface AskedStep {
  readonly step: Step;
  readonly ended: Promise<StepEntry>;
  readonly work?: OrderedWork | undefined;
}

/** Returns a new promise each time, since a shared promise would keep all of its subscribers in memory. */
export const never = (): Promise<never> => new Promise(() => undefined);
const NO_CLASSES = new ErrorClasses([], true);

export class StepRunner {
  /** How many steps the code has begun whose end the history did not have. */
  unrecorded = 0;
  readonly activity: Activity;
  readonly #deps: StepRunnerDeps;
  readonly #host: Host;
  readonly #history: History;
  readonly #workflow: WorkflowTraits | undefined;
  readonly #trial: Trial | undefined;
  readonly #changes: CodeChanges;
  readonly #suspender: Suspender;
  readonly #pause: Pause;
  readonly #handOver: HandOver;
  readonly #code: CodeRunner;
  readonly #waits: WaitRunner;
  readonly #registrar: Registrar;
  readonly #sequencer: Sequencer;
  readonly #deliveries: Deliveries;
  readonly #overtaking: Overtaking;
  readonly #time: LogicalTime;
  readonly #nested: NestedSteps;
  readonly #replay: ReplayTracker | undefined;
  readonly #failures = new Failures();
  readonly #asked = new Map<string, AskedStep>();
  /** The errors that step code threw in this attempt. They may hold more than was stored. */
  readonly #thrown = new Map<string, unknown>();
  /** The steps that the code of a step, of once() or of a graph's node has begun. That code must be able to finish. */
  readonly #enclosed = new Set<string>();
  /** The steps of a plain handler whose code has received the interruption. Their ends are not recorded. */
  readonly #disturbed = new Set<string>();
  /** Steps that are being registered, created or started. */
  readonly #starting = new Set<Promise<void>>();
  /** See #readAgain(). */
  #readings: Promise<void> | undefined;
  #lastDelivered: Numbered<StepEntry> | undefined;

  constructor(deps: StepRunnerDeps) {
    const { host, history, view, replayed, workflow, followed, observer, agenda, outside } = deps;
    const { instance } = host.client;
    this.#deps = deps;
    this.#host = host;
    this.#history = history;
    this.#workflow = workflow;
    this.#trial = deps.trial;
    this.#changes = deps.changes;
    this.#suspender = deps.suspender;
    this.#replay =
      workflow === undefined || host.turn !== undefined ? undefined : new ReplayTracker(history, host.capability);
    this.#overtaking = new Overtaking({ history, now: () => view.now(), at: (time, next) => deps.at(time, next) });
    this.#deliveries = new Deliveries(replayed, instance.ports.clock, {
      barrier: () => this.#overtaking.barrier,
      onHeld: (steps) => this.#overtaking.onHeld(steps),
      onDelivered: (step) => this.#onDelivered(step),
    });
    this.#time = new LogicalTime(instance.ports.clock, history.progress);
    this.activity = new Activity(instance, history, deps.interrupt);
    const renewsKeys = workflow?.renewsKeys;
    const beforeUndoable = async (): Promise<void> => {
      await workflow!.beforeUndoable();
      if (renewsKeys && !history.progress.compensation.renewsKeys)
        await history.append([encodeNote('renewsKeys', renewsKeys)]);
    };
    this.#code = new CodeRunner({
      renewsKeys,
      host,
      history,
      replayed,
      activity: this.activity,
      now: () => view.now(),
      beforeUndoable,
      beforeRetry: (name, error) => this.repeat([...this.#nested.failedIn(name), ...this.#unusable(error)]),
      track: (set, work) => this.#track(set, work),
      retryAt: (name, time, next) => {
        this.#nested.awaitsRetry(name);
        deps.at(time, async () => {
          if (this.#mayWithhold(name) && (await this.#handOver.withholds())) return;
          this.#nested.retries(name);
          return next();
        });
      },
      around: (name) => this.#nested.around(name),
      failure: (name, error) => this.#failure(name, error),
      finish: (step, end, at) => (this.#disturbed.has(step.name) ? Promise.resolve() : this.#finish(step, end, at)),
    });
    this.#nested = new NestedSteps(history.progress, (name) => this.#code.abandon(name));
    this.#handOver = new HandOver({
      host,
      deciding: (decision) => {
        this.#track(this.#waits.opening, () => decision);
        this.#track(this.#starting, () => decision);
      },
      start: (step) => {
        if (deps.interruption() === undefined) this.#admit(step, 'trial');
      },
      onWithheld: ({ name }) => this.activity.began(name, this.#deps.view.now()),
    });
    this.#pause = new Pause({
      history,
      outside,
      readmit: (step) => this.#admit(step, 'pause'),
      onHeld: () => {
        this.#sequencer.poke();
        this.#suspender.update();
      },
    });
    this.#sequencer = new Sequencer({
      host,
      view,
      observer,
      agenda,
      quiescent: () => this.#quiescent(),
      isRegistering: () => this.#waits.opening.size > 0,
      isPaused: () => this.#pause.isHolding,
      record: (entries) => this.#record(entries),
      save: (entries) => this.#code.save(entries),
      repair: (wait, problem) => this.#waits.repair(wait, problem),
      onError: deps.interrupt,
    });
    const { poke, reread: onAborted } = this.#sequencer;
    this.#registrar = new Registrar({ host, history, view, followed, renewsKeys, poke, onAborted });
    this.#waits = new WaitRunner({
      host,
      isWorkflow: workflow !== undefined,
      registrar: this.#registrar,
      sequencer: this.#sequencer,
      activity: this.activity,
      time: this.#time,
      now: () => view.now(),
      beforeUndoable,
      track: (work) => this.#track(this.#starting, work),
      fail: (step, error, at) => this.#finish(step, this.#failure(step.name, error), at),
      onOpened: () => this.#suspender.update(),
    });
  }

  /** See Engine.begin. */
  begin<T>(step: Step<T>): Promise<T> {
    const ended = this.#deps.isOver()
      ? this.#askAfterEnd(step)
      : (this.#asked.get(step.name)?.ended ?? this.#run(this.#workflow?.scoped(step) ?? step));
    const read = (entry: StepEntry): T | Promise<T> => {
      if (entry.error === undefined) return this.#trial?.watch ? this.#trial.watch(step, entry) : step.read(entry);
      const { name } = entry;
      step.onFailed?.();
      const error = this.#errorFor(step, entry);
      this.#failures.add(name, error);
      throw error;
    };
    this.#host.calls.graph?.waitFor(ended);
    return ended.then(read, this.disturb);
  }

  /** The code of a workflow gets the recorded copy in every run, so that it takes the same branch as its replays. */
  #errorFor(step: Step, entry: StepEntry): unknown {
    if (!this.#thrown.has(entry.name)) return errorOf(entry, this.#classes);
    const original = this.#thrown.get(entry.name);
    const isReplayed = this.#workflow !== undefined && isOfApplication(step) && this.#host.turn === undefined;
    return isReplayed ? errorOf(entry, this.#classes) : original;
  }

  /**
   * A step that the code reaches for the first time in this attempt. Once it has ended, it passes through #finish(),
   * #record() and #onDelivered(), and the returned promise resolves.
   */
  #run(step: Step): Promise<StepEntry> {
    const { steps, waits } = this.#history.progress;
    const recorded = steps.get(step.name);
    const wait = waits.get(step.name);
    const within = this.enclosingStep();

    const refused = this.#refuse(step, recorded, wait, within);
    if (refused !== undefined) return refused;

    this.#announce(step, within);
    // What the history has about an approval counts only for the same question.
    const isCurrent =
      step.kind !== 'approval' || isSameRequest((recorded ?? wait)?.asked, this.#registrar.askedBy(step));
    this.#changes.onAsked(step.name, within, isCurrent ? undefined : recorded);
    if (this.#changes.isComparing && this.#deps.isOver()) return this.halt();

    const ended = this.#expectEnd(step, within);
    if (recorded !== undefined && isCurrent) {
      this.#deliveries.offer(this.#readAgain(step, recorded));
      return ended;
    }
    this.unrecorded += 1;
    this.#changes.onOpen(step.name);
    if (wait !== undefined && isCurrent && step.kind !== 'step' && step.kind !== 'update') this.#resume(step, wait);
    else if (wait?.ended !== undefined && this.#trial === undefined) this.#resumeEnded(wait.at, wait.ended);
    else if (within === undefined) this.#admit(step, 'examine');
    else this.#admitNested(step, within);
    return ended;
  }

  /** The step around it is running, so a pause does not hold it back. */
  #admitNested(step: Step, within: string): void {
    const start = (): void => this.#admit(step, 'hand-over');
    this.#changes.examineNested(step.name, within, start, () => this.#nested.abandon(within));
  }

  /** A schema may have gained a default since the step ended. No later step starts before its first value is stored. */
  #readAgain(step: Step, recorded: Numbered<StepEntry>): Numbered<StepEntry> {
    const reading = step.readingOf?.(recorded);
    if (reading === undefined) return recorded;
    const stored = this.#history.append([encodeNote('reread', { step: step.name, reading })]);
    this.#readings = markHandled(stored);
    this.#track(this.#starting, () => stored);
    return { ...recorded, reading };
  }

  /** Fails the attempt if the history has another kind of step under the name, or a library forbids the nesting. */
  #refuse(
    step: Step,
    recorded: StepEntry | undefined,
    wait: WaitEntry | undefined,
    within: string | undefined,
  ): Promise<never> | undefined {
    const before = recorded?.kind ?? wait?.for ?? step.kind;
    if (before !== step.kind) {
      this.#deps.interrupt(
        WorkflowChanged(this.#history.workflow.type, step.name, KIND_NAMES[before], KIND_NAMES[step.kind]),
      );
      return this.halt();
    }
    const broken =
      within === undefined || recorded !== undefined ? undefined : this.#deps.rules()?.nested(step, within);
    return broken === undefined ? undefined : this.#deps.abort(broken);
  }

  #announce(step: Step, within: string | undefined): void {
    this.#deps.rules()?.onBegun();
    if (within !== undefined || this.#host.calls.run !== undefined) this.#enclosed.add(step.name);
    this.#code.onAsked(step.name);
    this.#trial?.onAsked(step);
  }

  /** Resolves when the step has ended, and its turn in the order of the history has come. */
  #expectEnd(step: Step, within: string | undefined): Promise<StepEntry> {
    const passed = step.kind === 'step' ? step.passesOn : undefined;
    const mayReact = passed === undefined;
    if (mayReact) this.#finalizeFailures(within);
    else this.#failures.onPassing(step.name, passed.error, this.#lastDelivered);
    const work = mayReact ? this.#host.order?.begin(this.#host.client.instance.ports.clock.monotonic()) : undefined;
    if (this.#history.progress.repeats.places.size > 0) this.#overtaking.onAsked(step.name).catch(this.#deps.interrupt);
    const delivered = this.#deliveries.ask(step.name);
    if (step.kind !== 'step') this.#host.workGuard?.onWait?.(delivered);
    const ended = within === undefined ? delivered : this.#nested.add(step, within, delivered);
    this.#asked.set(step.name, { step, ended, work });
    return ended;
  }

  /** Whatever holds the step back calls this again when it lets the step continue. */
  #admit(step: Step, from: Admission): void {
    const circumstances = {
      isDoubted: this.#changes.doubts(step),
      isPaused: Boolean(this.#history.workflow.isPaused),
      mayHandOver: this.#mayWithhold(step.name),
      isOnTrial: this.#trial !== undefined,
    };
    switch (decideAdmission(step, circumstances, from)) {
      case 'examine':
        this.#changes.examine(step, () => this.#admit(step, 'pause'));
        break;
      case 'pause':
        this.#pause.hold(step);
        break;
      case 'hand-over':
        this.#handOver.admit(step);
        break;
      case 'trial':
        if (!this.#isAnswered(step, false)) this.#start(step);
        break;
      case 'start':
        this.#start(step);
    }
  }

  #start(step: Step): void {
    this.#replay?.onStarted(step.name);
    this.#suspender.onReplayed(this.#history.progress.length);
    this.#overtaking.onBegan(step.name, runningSince(step));
    if (isWork(step)) this.#time.onWorkBegan(runningSince(step) ?? this.#deps.view.now());
    const start = (): Promise<void> => {
      const refusal = step.refusal?.();
      if (refusal !== undefined) return this.#finish(step, this.#failure(step.name, refusal), this.#deps.view.now());
      if (step.kind === 'step') return this.#code.start(step);
      if (step.kind === 'update') return this.#update(step);
      return this.#waits.start(step);
    };
    const stored = step.kind === 'step' ? this.#readings : undefined;
    this.#track(this.#starting, () => stored?.then(start) ?? start());
  }

  #resume(step: WaitStep, entry: Numbered<WaitEntry>): void {
    if (this.#trial !== undefined && this.#isAnswered(step, true)) return;
    this.#suspender.onReplayed(this.#history.progress.length);
    this.#overtaking.onBegan(step.name);
    this.#waits.resume(step, entry);
  }

  /** The code has ended before, and only lacks its position. */
  #resumeEnded(beganAt: number, ended: TimedEnd): void {
    this.#suspender.onReplayed(this.#history.progress.length);
    this.#overtaking.onBegan(ended.name, beganAt);
    this.#time.onWorkBegan(beganAt);
    this.activity.began(ended.name, beganAt);
    this.#track(this.#code.running, () => this.#sequencer.finish(ended));
  }

  async #update(step: UpdateStep<unknown>): Promise<void> {
    const { name } = step;
    let failure: StepEnd | undefined;
    const change = (before: Parameters<typeof step.change>[0]) => {
      try {
        const entry = { kind: 'update', name, state: step.change(before), at: this.#deps.view.now(), ms: 0 } as const;
        this.activity.ended(entry);
        return entry;
      } catch (error) {
        failure = this.#failure(name, error);
        throw error;
      }
    };
    await this.#history.update(change).catch((error) => {
      if (failure === undefined) throw error;
      return this.#finish(step, failure, this.#deps.view.now());
    });
  }

  #finish(step: Step, end: StepEnd, beganAt: number): Promise<void> {
    const { kind, name } = step;
    const at = Math.max(beganAt, (kind === 'step' ? step.endedAt : undefined) ?? this.#deps.view.now());
    return this.#sequencer.finish({ kind, name, ...end, at, ms: at - beganAt });
  }

  async #record(entries: readonly StepEntry[]): Promise<void> {
    const { progress } = this.#history;
    const waits = entries.map(({ name }) => progress.waits.get(name));
    for (const entry of entries) this.activity.ended(entry);
    const slot = this.#deps.isOver() ? undefined : this.#suspender.reclaim();
    if (slot !== undefined) await slot;
    const read = entries.map((entry) => this.#withReading(entry));
    await this.#history.append(this.#nested.marked(read, this.#host.client.instance.id));
    const { type, isHidden } = this.#history.workflow;
    traceWaits(this.#host, entries, isHidden === true ? undefined : type);
    for (const [i, wait] of waits.entries()) {
      if (wait === undefined) continue;
      this.#registrar.release(wait);
      if (entries[i]!.decision?.outcome === 'expired')
        recordLapse(this.#host, wait, 'expired', 'Nobody decided in time.');
    }
    this.#suspender.update();
  }

  onRecorded(step: Numbered<StepEntry>): void {
    this.#deliveries.offer(step);
    this.#nested.onRecorded(step);
    this.#trial?.onRecorded(step);
  }

  #onDelivered(step: Numbered<StepEntry>): void {
    this.#lastDelivered = step;
    this.#host.order?.receive(this.#asked.get(step.name)?.work);
    this.#host.files?.reach(step);
    this.#replay?.onDelivered(step);
    this.#changes.onDelivered(step);
    this.#time.onDelivered(step);
    this.#overtaking.onDelivered(step);
    if (canOutrun(step.kind)) this.#code.onOutrun();
  }

  #askAfterEnd(given: Step): Promise<StepEntry> {
    const within = this.enclosingStep();
    if (within === undefined || this.#deps.interruption() !== undefined) return this.halt();
    const step = this.#workflow?.scoped(given) ?? given;
    const asked = this.#asked.get(step.name);
    const ended = this.#nested.add(step, within, never());
    if (asked !== undefined || step.kind !== 'step') return ended;
    this.#asked.set(step.name, { step, ended });
    if (!this.#history.progress.steps.has(step.name)) this.#admit(step, 'trial');
    return ended;
  }

  /** See Engine.expose. */
  expose<T>(promise: Promise<T>, steps: readonly string[]): Promise<T> {
    return this.#failures.expose(promise, steps);
  }

  /** Drops the results or waits of steps, unless they are final. Such a step starts again when it is begun next. */
  async repeat(candidates: readonly string[], keepsPlaces?: true): Promise<void> {
    const { progress } = this.#history;
    const names = candidates.filter((name) => progress.waits.has(name) || !progress.isFinal(name));
    if (names.length === 0 || this.#deps.isOver()) return;
    for (const name of names) {
      this.#asked.delete(name);
      this.#thrown.delete(name);
      this.#failures.delete(name);
      this.#sequencer.remove(name);
      this.#deliveries.skip(name);
      this.#changes.onDropped(name);
      const wait = progress.waits.get(name);
      if (wait !== undefined) this.#registrar.release(wait);
    }
    await this.#history.append([{ kind: 'repeat', names, keepsKeys: true, renewsTasks: true, keepsPlaces }]);
    this.#sequencer.poke();
    this.#suspender.update();
  }

  skipReplay(): void {
    this.#deliveries.skipUnasked();
  }

  /** For a turn: the code has received the completions up to this one, `agoMs` ago. */
  continueAfter(last: Numbered<StepEntry>, agoMs: number): void {
    // Earlier completions affect the time only of a step that was kept through a compensation.
    if (last.number < this.#history.progress.compensation.undoneAt)
      for (const step of this.#history.progress.steps.values())
        if (byPlace(step, last) < 0) this.#time.onDelivered(step);
    this.#lastDelivered = last;
    this.#time.onDelivered(last, agoMs);
    this.#overtaking.onDelivered(last);
  }

  /** Resolves when the code has received the end of every step that it has begun and that has already ended. */
  async caughtUp(): Promise<void> {
    do {
      await settled(this.#starting);
      await this.#sequencer.idle;
      await this.#deliveries.caughtUp();
    } while (!this.#deps.isOver() && (this.#starting.size > 0 || this.#sequencer.isBusy));
  }

  /** See Sequencer.dropFinished. */
  dropFinished(): void {
    this.#sequencer.dropFinished();
  }

  /** Resolves when the steps that the code has begun have started, and no completion is being recorded. */
  async idle(): Promise<void> {
    await settled(this.#starting);
    await this.#sequencer.idle;
  }

  /** A wait may have ended. */
  readonly poke = (): void => this.#sequencer.poke();

  /** Resolves when the code has received the ends that the last poke() found. */
  get checked(): Promise<void> {
    return this.#sequencer.idle;
  }

  /** Call when the workflow was read again. */
  onRefreshed(): void {
    if (this.#history.progress.repeats.places.size > 0) this.#deliveries.poke();
    if (!this.#deps.isOver()) this.#pause.onRefreshed();
  }

  /** Counts `work` as a step that is starting. */
  track(work: () => Promise<unknown>): void {
    this.#track(this.#starting, work);
  }

  /** The steps that the code is waiting for reject. */
  rejectAll(error: unknown): void {
    this.#deliveries.stop(error);
  }

  /** See Execution.end. */
  end(): void {
    this.#deliveries.stop();
    this.#nested.end();
    this.#sequencer.stop();
    this.#suspender.stop();
    this.activity.stop();
    this.#registrar.stop();
  }

  async allStarted(): Promise<void> {
    await settled(this.#starting);
    this.#handOver.startWithheld();
    await settled(this.#starting);
  }

  /** See CodeRunner.drain. */
  drain(): Promise<void> {
    return this.#code.drain();
  }

  /** See failed-attempt.ts. */
  endFailedAttempt(error: unknown, reported: ReportedFailures | undefined): Promise<unknown> {
    return endFailedAttempt(error, reported, {
      host: this.#host,
      history: this.#history,
      view: this.#deps.view,
      failures: this.#failures,
      isWorkflow: this.#workflow !== undefined,
      order: this.#host.order,
      asked: this.#asked,
      lastDelivered: this.#lastDelivered,
      unusable: () => [...this.#unusable(error), ...(reported?.unusable ?? [])],
    });
  }

  /** Stops the calling code permanently. If it is the code of a step, the failing attempt must not wait for it. */
  halt(): Promise<never> {
    const within = this.enclosingStep();
    if (within !== undefined) this.#nested.abandon(within);
    return never();
  }

  /**
   * Passes an interruption other than a suspension to a plain handler. What the steps around that code then throw or return is
   * not their own outcome, so they run again in the next attempt.
   */
  readonly disturb = (error: unknown): Promise<never> => {
    const within = this.enclosingStep();
    if (within !== undefined) {
      for (const name of [within, ...this.#nested.around(within)]) this.#disturbed.add(name);
      this.#nested.abandon(within);
    }
    return this.#host.haltIfSuspended?.() ?? Promise.reject(error);
  };

  /** The name of the step whose code is calling. */
  enclosingStep(): string | undefined {
    if (this.#workflow !== undefined) return this.#workflow.enclosingStep();
    // In a plain handler, the key of once() is not the name of a step.
    const name = this.#host.calls.step;
    return name !== undefined && this.#asked.get(name)?.step.kind === 'step' ? name : undefined;
  }

  isNested(name: string): boolean {
    return this.#nested.around(name).length > 0;
  }

  get asked(): ReadonlyMap<string, AskedStep> {
    return this.#asked;
  }

  get lastDelivered(): Numbered<StepEntry> | undefined {
    return this.#lastDelivered;
  }

  get isReplaying(): boolean {
    return this.#replay?.isReplaying === true;
  }

  /** Whether a step is starting, or its code is running. */
  get isWorking(): boolean {
    return this.#starting.size + this.#code.running.size > 0;
  }

  /** Whether the end of a step is being recorded or delivered. */
  get isBusy(): boolean {
    return this.#sequencer.isBusy || this.#deliveries.isBusy;
  }

  /** See HandOver.isDue. */
  get isHandingOver(): boolean {
    return this.#handOver.isDue;
  }

  /** See Pause.awaitedByWork. */
  get awaitedResumption(): string | undefined {
    return this.#pause.awaitedByWork;
  }

  isBlocked(): boolean {
    const { waits } = this.#sequencer;
    const rules = this.#deps.rules();
    if (rules === undefined || this.#starting.size > 0) return false;
    const waiting = new Set<string>();
    for (const wait of waits.keys()) {
      const around = this.#nested.around(wait);
      if (rules.blocks(wait, around)) for (const name of around) waiting.add(name);
    }
    return waiting.size > 0 && [...this.#code.names].every((name) => waiting.has(name));
  }

  #mayWithhold(name: string): boolean {
    return this.#host.stop !== undefined && !this.#enclosed.has(name);
  }

  /** Whether a trial takes the place of the step. */
  #isAnswered(step: Step, isResumed: boolean): boolean {
    const beganAt = this.#deps.view.now();
    const answer = this.#trial!.answer(step, isResumed);
    answer
      ?.then((end) => (this.#deps.isOver() ? undefined : this.#finish(step, end, beganAt)))
      .catch(this.#deps.interrupt);
    return answer !== undefined;
  }

  #finalizeFailures(within: string | undefined): void {
    const { progress } = this.#history;
    const seen = this.#failures.takeSeen((name) => this.#nested.mayReactTo(name, within), this.#lastDelivered);
    const steps = seen.filter((name) => !progress.isFinal(name));
    if (steps.length === 0) return;
    this.#history.append([encodeNote('steps', steps)]).catch(this.#deps.interrupt);
    for (const name of steps) this.#classes.warnIfUndeclared(this.#thrown.get(name), this.#host.log);
  }

  #failure(name: string, error: unknown): StepEnd {
    this.#thrown.set(name, error);
    return failedWith(error, this.#classes);
  }

  #withReading(entry: StepEntry): StepEntry {
    const reading = this.#asked.get(entry.name)?.step.readingOf?.(entry);
    return reading === undefined ? entry : { ...entry, reading };
  }

  #unusable(error: unknown): string[] {
    return (this.#deps.rules()?.unusable(error) ?? []).filter((name) => this.#history.progress.steps.has(name));
  }

  get #classes(): ErrorClasses {
    return this.#workflow?.errors ?? NO_CLASSES;
  }

  async #quiescent(): Promise<void> {
    do {
      await settled(this.#waits.opening);
      await this.#deliveries.caughtUp();
    } while (this.#waits.opening.size > 0);
  }

  #track(set: Set<Promise<unknown>>, work: () => Promise<unknown>): void {
    const tracked: Promise<void> = work()
      .catch(this.#deps.interrupt)
      .then(() => {
        set.delete(tracked);
        this.#suspender.update();
      });
    set.add(tracked);
    this.#suspender.update();
  }
}

/** Resolves when the set is empty. */
async function settled(set: ReadonlySet<Promise<unknown>>): Promise<void> {
  while (set.size > 0) await Promise.allSettled(set);
}
