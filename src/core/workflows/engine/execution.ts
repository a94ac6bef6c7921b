// One attempt at a task that has a history: its beginning, its suspension and its end. step-runner.ts runs its steps.
// See docs/internals/adr/0017-one-ordered-history.md for the design.

import { isDeepStrictEqual } from 'node:util';
import { onAbort } from '../../../base/async/on-abort.js';
import type { Cancel } from '../../../base/time/clock.js';
import { MIN_CACHED_ENTRIES } from '../../tasks/cached.js';
import type { Entry, NodeEntry, Numbered, StepEntry, WaitEntry } from '../histories/history.js';
import { encodeNote } from '../histories/notes.js';
import type { Progress, Replayed } from '../histories/progress/progress.js';
import type { Reading } from '../histories/reading.js';
import { versionFields } from '../histories/rules.js';
import type { Change } from '../histories/store.js';
import { Agenda, type DormantWaits } from './agenda.js';
import { CodeChanges } from './changes/code-changes.js';
import { hasCallersKey, shortKey } from './context-steps.js';
import type { ReportedFailures } from './failed-attempt.js';
import { FollowedTasks } from './followed-tasks.js';
import { type History, lose } from './history.js';
import type { EarlyEnd, Host, Suspension } from './host.js';
import { inherited } from './inheritance.js';
import { reopenForLateMessage } from './late-message.js';
import type { LibraryRules } from './library-rules.js';
import { Observer } from './observer.js';
import type { Opened } from './open-history.js';
import { Roles } from './roles.js';
import type { Engine, Inheritance, Step } from './step.js';
import { never, StepRunner, type WorkflowTraits } from './step-runner.js';
import { type OutsideWait, Suspender } from './suspender.js';
import type { TaskView } from './task-view.js';
import { type Trial, trialOf } from './trial.js';
import { WorkflowReporter } from './workflow-reporter.js';

const NO_STEPS: Replayed = { steps: new Map(), waits: new Map() };

export class Execution implements Engine {
  /** Rejects when the attempt ends, or the engine cannot continue. The steps of a workflow then never return. */
  readonly interrupted: Promise<never>;
  rules: LibraryRules | undefined;
  inheritance: Inheritance | undefined;
  /** Set when the code of a workflow has ended. See Notes.unread. */
  unread: readonly string[] = [];
  readonly changes: CodeChanges;
  readonly roles = new Roles();
  readonly #host: Host;
  readonly #history: History;
  readonly #view: TaskView;
  #ownSince: number;
  readonly #workflow: WorkflowTraits | undefined;
  readonly #observer: Observer;
  readonly #steps: StepRunner;
  readonly #suspender: Suspender;
  readonly #reporter: WorkflowReporter | undefined;
  readonly #trial: Trial | undefined;
  readonly #outside = new Set<OutsideWait>();
  readonly #offs: Cancel[] = [];
  /** The code has returned or thrown, or was interrupted. */
  #isOver = false;
  #isWarning = false;
  /** Set while the task is suspended and its code is cached. */
  #cached: { readonly end: Suspension; readonly resumed: Promise<void> } | undefined;
  /** Resolves when a plain handler continues after its latest suspension. */
  #residing: Promise<void> | undefined;
  #interruption: { readonly error: unknown } | undefined;
  #aborted: { readonly error: unknown } | undefined;
  #reject: (error: unknown) => void = () => undefined;

  constructor(
    host: Host,
    { history, view, beganAt, ownSince }: Opened,
    workflow?: WorkflowTraits,
    dormant?: DormantWaits,
  ) {
    const { instance } = host.client;
    // An HTTP agent replays the history itself, so a turn need not pass over it.
    const isTurn = host.turn !== undefined;
    const replayed = isTurn ? NO_STEPS : history.progress;
    this.#host = host;
    this.#history = history;
    this.#view = view;
    this.#ownSince = ownSince;
    this.#workflow = workflow;
    this.#trial = trialOf(host);
    this.#reporter = workflow && new WorkflowReporter(host, history);
    this.interrupted = new Promise((_, reject) => {
      this.#reject = reject;
    });
    this.interrupted.catch(() => undefined);
    this.changes = new CodeChanges({
      host,
      history,
      replayed,
      compare: workflow?.changes,
      trial: this.#trial,
      roles: this.roles,
      warn: (line) => this.warn(line),
      hold: () => this.hold(),
      fail: (error) => void this.abort(error).catch(() => undefined),
      onError: this.#interrupt,
    });
    const followed = dormant?.followed ?? FollowedTasks.of(host, history.workflow.owner);
    const observer = new Observer(host, history, view);
    this.#observer = observer;
    const agenda = new Agenda(followed, history.progress, dormant);
    this.#suspender = new Suspender({
      host,
      isWorkflow: workflow !== undefined,
      now: () => view.now(),
      beganAt,
      agenda,
      outside: this.#outside,
      closings: observer.closings,
      isWorking: () => this.#steps.isWorking,
      isBlocked: () => this.#steps.isBlocked(),
      isBusy: () => this.#isBusy(),
      handsOver: () => this.#steps.isHandingOver,
      mayCache: () =>
        workflow !== undefined &&
        this.#trial === undefined &&
        history.progress.length >= MIN_CACHED_ENTRIES &&
        host.mayCache(history.bytesInMemory),
      suspend: (end) => this.#suspend(end),
    });
    this.#steps = new StepRunner({
      host,
      history,
      view,
      replayed,
      workflow,
      trial: this.#trial,
      changes: this.changes,
      suspender: this.#suspender,
      followed,
      observer,
      agenda,
      outside: this.#outside,
      rules: () => this.rules,
      isOver: () => this.#isOver,
      interruption: () => this.#interruption,
      interrupt: this.#interrupt,
      abort: (error) => this.abort(error),
      at: (time, next) => this.#at(time, next),
    });
    history.listener = {
      onStep: (step) => {
        this.#steps.onRecorded(step);
        this.#reporter?.onRecorded(step);
      },
      onRefreshed: () => this.#onRefreshed(),
      fields: () => this.#fields(),
      marked: (entry) => this.roles.marked(this.#withFacts(entry)),
    };
    this.#offs.push(
      instance.outcomes.onNotice(host.id, this.#steps.poke),
      onAbort(host.stopping, () => this.#suspender.update()),
    );
    if (dormant !== undefined)
      this.#offs.push(instance.outcomes.onAnyEnd((id) => (dormant.awaits(id) ? this.#steps.poke() : undefined)));
    onAbort(host.signal, this.#interrupt);
    this.#trial?.attach(this);
  }

  /** Unix time in ms, by the clock of the task store. */
  now(): number {
    return this.#view.now();
  }

  begin<T>(given: Step<T>): Promise<T> {
    const step = inherited(given, this.#host.id, this.inheritance);
    this.leaveCache();
    this.#host.recall();
    if (this.#interruption !== undefined && this.#workflow === undefined)
      return this.#steps.disturb(this.#interruption.error);
    if (step.kind === 'step' && step.role !== undefined) this.roles.declare(step.name, step.role.of, step.role.label);
    return this.#steps.begin(step);
  }

  /** A branch of cached code continues, because it has awaited something that is not a step. */
  leaveCache(): void {
    if (this.#host.isCached && this.#cached !== undefined) this.#host.suspend(this.#cached.end);
  }

  expose<T>(promise: Promise<T>, steps: readonly string[]): Promise<T> {
    return this.#steps.expose(promise, steps);
  }

  patched(name: string): boolean {
    return this.changes.patched(name, this.#steps.enclosingStep());
  }

  async recordReading(key: string, reading: Reading): Promise<void> {
    await this.#history.append([encodeNote('readings', { [key]: reading })]);
    if (this.#isOver) await never();
  }

  /** Call before a handoff is requested. */
  async beforeHandOff(to: string): Promise<void> {
    this.#trial?.onHandOff(to);
    if (this.#trial !== undefined) return never();
    if (this.#workflow === undefined || this.progress.code.isShared) return;
    await this.#history.append([encodeNote('handsOff', true)]);
  }

  /** See Suspender.hold. */
  hold(covers?: (step: Step) => boolean): Cancel {
    return this.#suspender.hold(covers);
  }

  get progress(): Progress {
    return this.#history.progress;
  }

  /** See StepRunner.unrecorded. */
  get unrecorded(): number {
    return this.#steps.unrecorded;
  }

  /** The position in the history of the end that the code has received last. */
  get reached(): number {
    return this.#steps.lastDelivered?.number ?? 0;
  }

  /** The name of that step. */
  get reachedStep(): string | undefined {
    return this.#steps.lastDelivered?.name;
  }

  /** Whether the calling code is workflow code, outside steps, that an earlier attempt has already run. */
  get isReplaying(): boolean {
    if (!this.#steps.isReplaying || this.#isWarning) return false;
    return !this.#isOver && this.#workflow!.enclosingStep() === undefined;
  }

  /** Logs a line that a replay must not mute. */
  warn(line: string): void {
    this.#isWarning = true;
    this.#host.log.warn(line);
    this.#isWarning = false;
  }

  /** Whether another capability began the history, and handed the task off. */
  get isHandedOver(): boolean {
    return this.#history.workflow.type !== this.#host.capability;
  }

  /** Fails the attempt, even if the code catches the error and returns. */
  abort(error: unknown): Promise<never> {
    this.#aborted ??= { error };
    this.#interrupt(error);
    return this.#workflow === undefined ? this.interrupted.catch(this.#steps.disturb) : this.#steps.halt();
  }

  /** Set by abort(). */
  get aborted(): { readonly error: unknown } | undefined {
    return this.#aborted;
  }

  /** A step that was undone must take effect again, so the keys that its code passes to `context` must be new too. */
  scopedKey(key: string): string {
    const step = this.#workflow?.enclosingStep();
    const undone = step === undefined ? 0 : this.progress.compensation.timesUndone(step);
    return undone === 0 ? key : shortKey(`${key} after undo ${undone}`);
  }

  /**
   * For code that resumes from its own checkpoint: results are delivered without waiting for it to reach older steps.
   */
  skipReplay(): void {
    this.#host.files?.reach();
    this.changes.skipReplay();
    this.#steps.skipReplay();
  }

  /** See StepRunner.continueAfter. */
  continueAfter(last: Numbered<StepEntry>, agoMs: number): void {
    this.#steps.continueAfter(last, agoMs);
  }

  /**
   * Ends a turn. No further completion is chosen, since the code has to react first. Resolves when the steps that it
   * has begun have started.
   */
  endTurn(): Promise<void> {
    this.#steps.dropFinished();
    this.end();
    return this.#steps.idle();
  }

  /** See StepRunner.caughtUp. */
  caughtUp(): Promise<void> {
    return this.#steps.caughtUp();
  }

  /** See StepRunner.repeat. */
  repeat(candidates: readonly string[], keepsPlaces?: true): Promise<void> {
    return this.#steps.repeat(candidates, keepsPlaces);
  }

  /** Records the start or end of a graph's node. */
  async recordNode(entry: Omit<NodeEntry, 'kind' | 'at'>, agoMs: number): Promise<void> {
    if (!this.#isOver) await this.#history.append([{ kind: 'node', ...entry, at: Math.round(this.now() - agoMs) }]);
  }

  /** Protects steps that have ended from repeat(). */
  async finalize(names: readonly string[]): Promise<void> {
    const steps = names.filter((name) => !this.progress.isFinal(name));
    if (steps.length > 0 && !this.#isOver) await this.#history.append([encodeNote('steps', steps)]);
  }

  /** Waits for something that only the next attempt can see. A step whose code is calling runs again in that attempt. */
  suspendFor(wait: OutsideWait): Promise<never> {
    this.#outside.add(wait);
    this.#host.effects.abandonEnclosing();
    this.#host.calls.graph?.waitFor(this.interrupted);
    const halted = this.#steps.halt();
    this.#suspender.update();
    return this.#workflow === undefined ? this.interrupted.catch(this.#steps.disturb) : halted;
  }

  /**
   * The code has returned or thrown. Parts of it may still run, but no further step begins or returns, except as in
   * nested-steps.ts.
   */
  end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#steps.end();
    this.changes.stop();
    for (const off of this.#offs) off();
  }

  /** Call when the code of a workflow has returned or thrown, before end(). It may abort the attempt. */
  onCodeEnded(hasReturned: boolean): void {
    this.changes.onCodeEnded(hasReturned);
  }

  /** The code has returned. Steps that it began still start, but nothing waits for them to end. */
  async completed(): Promise<void> {
    if (this.#aborted !== undefined) throw this.#aborted.error;
    const broken = this.changes.doubt ?? this.rules?.completion();
    if (broken !== undefined) throw broken;
    this.#trial?.onEnded();
    this.end();
    await this.#steps.allStarted();
    if (this.#host.signal.aborted) return;
    const resumption = this.#steps.awaitedResumption;
    if (resumption !== undefined) return this.#suspend({ kind: 'suspended', for: [resumption], keepsLocks: true });
    await this.#history.append(this.#unreadNotes(), {
      status: 'completed',
      ended: { as: 'completed', at: this.now() },
    });
    if (this.#reporter === undefined) return;
    if (!(await reopenForLateMessage(this.#host, this.#history, this.#steps.asked))) await this.#reporter.onCompleted();
  }

  /**
   * The code has thrown. Failed steps that it has not acted on run again in the next attempt. Resolves to the error
   * with which the attempt fails.
   */
  async threw(thrown: unknown, reported?: ReportedFailures): Promise<unknown> {
    const { error } = this.#aborted ?? { error: this.changes.doubt ?? thrown };
    if (!this.#host.signal.aborted) this.#trial?.onEnded({ error });
    this.end();
    if (this.#host.signal.aborted) return error;
    await this.#steps.allStarted();
    await this.#steps.drain();
    if (this.#host.signal.aborted) return error;
    const notes = this.#unreadNotes();
    if (notes.length > 0) await this.#history.append(notes);
    return this.#steps.endFailedAttempt(error, reported);
  }

  #unreadNotes(): Entry[] {
    const isKnown = isDeepStrictEqual(this.unread, this.progress.messages.ignored);
    return isKnown ? [] : [encodeNote('unread', this.unread)];
  }

  /** Calls `next` at the given time. The task may be suspended in the meantime. */
  #at(time: number, next: () => Promise<void>): Cancel {
    if (this.#isOver) return () => undefined;
    const wait = { until: time };
    const resume = async (): Promise<void> => {
      await (this.#cached?.resumed ?? this.#residing);
      this.#outside.delete(wait);
      await this.#suspender.reclaim();
      if (!this.#isOver) await next();
    };
    this.#outside.add(wait);
    const { clock } = this.#host.client.instance.ports;
    const cancel = clock.after(Math.max(1, time - this.now()), () => this.#steps.track(resume));
    this.#offs.push(cancel);
    return () => {
      cancel();
      this.#outside.delete(wait);
    };
  }

  #onRefreshed(): void {
    const { ended } = this.#history.workflow;
    // The cancellation notification may be late or lost.
    if (ended !== undefined && ended.as !== 'completed') lose(this.#host);
    this.#steps.onRefreshed();
  }

  #withFacts(entry: Entry): Entry {
    if (entry.kind === 'step' || entry.kind === 'task' || entry.kind === 'approval')
      return this.#withSingle(entry, entry.name);
    if (entry.kind !== 'wait') return entry;
    return this.#withSingle(this.#steps.isNested(entry.step) ? { ...entry, nested: true } : entry, entry.step);
  }

  /** A wait that an earlier release has begun stays shared when it ends. */
  #withSingle<E extends StepEntry | WaitEntry>(entry: E, name: string): E {
    const wait = this.progress.waits.get(name);
    return hasCallersKey(name) && (wait === undefined || wait.single) ? { ...entry, single: true } : entry;
  }

  #fields(): NonNullable<Change['set']> {
    const { workflow } = this.#history;
    const activity = this.#steps.activity.fields();
    return {
      ...(this.changes.keepsDoing ? undefined : activity),
      ...(this.#workflow !== undefined && versionFields(workflow, this.#host.capability, this.#workflow.version)),
      ...(workflow.isUnread === true && { isUnread: null }),
    };
  }

  #isBusy(): boolean {
    if (this.#steps.isBusy || this.#host.effects.isBusy || this.#host.calls.inProgress.length > 0) return true;
    if (this.#host.calls.graph?.isWorking()) return true;
    this.#steps.activity.flush();
    if (!this.#steps.isHandingOver && !this.#host.stopping.aborted && this.#outside.size === 0) this.changes.onIdle();
    return this.#history.isBusy || (this.#workflow !== undefined && this.#host.waitsWithClient);
  }

  #suspend(given: EarlyEnd): void {
    const hasProgressed = this.progress.times.progressedAt >= this.#ownSince;
    const end = given.kind === 'suspended' ? { ...given, hasProgressed } : given;
    if (end.kind === 'suspended' && end.resident) this.#residing = this.#host.reside(end);
    else if (end.kind === 'suspended' && end.cached)
      this.#cached = { end, resumed: this.#cache(end).catch(this.#interrupt) };
    else this.#endAttempt(end);
  }

  async #cache(end: Suspension): Promise<void> {
    const suspendedAt = this.now();
    const hasResumed = await this.#host.cache(end, this.#history.bytesInMemory);
    if (!hasResumed) return this.#endAttempt(end);
    this.#ownSince = suspendedAt;
    await this.#workflow!.beforeResuming?.();
    this.#cached = undefined;
    this.onResumed();
  }

  /** The code has stayed in memory through a suspension, and continues. */
  onResumed(): void {
    if (this.#residing !== undefined) this.#ownSince = this.now();
    this.#observer.forgetRequests();
    this.#steps.poke();
    this.#suspender.update();
    void this.#steps.checked.then(() => this.#host.onCaughtUp?.());
  }

  #endAttempt(end: EarlyEnd): void {
    // A turn may still write, and offers its history when it closes it.
    if (this.#host.turn === undefined && !this.#host.signal.aborted) this.#history.keep();
    this.#host.suspend(end);
  }

  readonly #interrupt = (error: unknown): void => {
    if (this.#interruption !== undefined) return;
    this.#interruption = { error };
    // The code of a workflow must not mistake this for the failure of a step.
    if (this.#workflow === undefined) this.#steps.rejectAll(error);
    this.end();
    this.#reject(error);
  };
}
