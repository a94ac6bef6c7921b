// Rehearses one request: runs the code from its beginning, with changed model calls live and all else from the record.
//
// Invariant: only model calls run, with the bookkeeping of `muster/ai` and the changes of flow.update(). Any other step
// gets its recorded result, or ends the case.

import { type Cancel, systemClock } from '../../base/time/clock.js';
import type { Numbered, StepEntry } from '../../core/adapter/history.js';
import type { AiRole } from '../../core/adapter/index.js';
import {
  type Execution,
  isOutcomesStep,
  placeOf,
  type Step,
  type StepEnd,
  type WorkflowRecord,
} from '../../core/adapter/trials.js';
import { shownStep } from '../ai/history/model-steps.js';
import type { Action } from './contract.js';
import { endOf, never } from './entries.js';
import { RecordedTime } from './recorded-time.js';
import { actionOf, callOf, proposalOf, type RecordedAction, type Recording } from './recording.js';
import type { Case } from './sandbox.js';
import { isEffect, type Performance } from './verdict.js';

/** How long the code may await something that is not a step: beside a step that never ends, and otherwise. */
const AWAIT_MS = { beside: 1000, alone: 60_000 };
/** The code may be about to begin the work that a timer races. */
const TIMER_MS = 5;
/** Sleeps and model calls that the record lacks. Without a limit, a loop of free ones would never end. */
const MAX_UNRECORDED = 1000;

interface Due {
  readonly place: number;
  readonly isTimer: boolean;
  readonly release: () => void;
}

export class RehearsalTrial implements Case {
  readonly record: WorkflowRecord;
  readonly ended: Promise<Performance>;
  output?: unknown;
  readonly #recording: Recording;
  readonly #reusesAnswers: boolean;
  /** By step, or by tool call. A suspension between the retries of a model call makes the code begin its steps again. */
  readonly #matches = new Map<string, RecordedAction | undefined>();
  readonly #reused = new Map<string, Numbered<StepEntry> | undefined>();
  readonly #taken = new Map<string, Action>();
  readonly #approvals = new Set<RecordedAction>();
  readonly #running = new Set<string>();
  readonly #released = new Set<StepEntry>();
  readonly #time = new RecordedTime();
  #early: Performance['early'];
  #due: Due[] = [];
  #endless: Action[] = [];
  #unrecorded = 0;
  #divergence: Action | undefined;
  #execution: Execution | undefined;
  #cancelTimer: Cancel | undefined;
  #resolve: ((performance: Performance) => void) | undefined;

  /** `reusesAnswers`: a model call with a recorded request gets the recorded answer. */
  constructor(record: WorkflowRecord, recording: Recording, reusesAnswers: boolean) {
    this.record = record;
    this.#recording = recording;
    this.#reusesAnswers = reusesAnswers;
    ({ promise: this.ended, resolve: this.#resolve } = Promise.withResolvers<Performance>());
  }

  attach(execution: Execution): void {
    this.#execution = execution;
    [this.#due, this.#endless] = [[], []];
    this.#running.clear();
    this.#schedule();
  }

  onAsked(): void {
    this.#schedule();
  }

  onRecorded({ name }: StepEntry): void {
    this.#running.delete(name);
    this.#schedule();
  }

  /** The history of a rehearsal is new, so the code fits it. */
  onMismatches(): void {}

  /** A history does not have such a task, so nothing shows whether it is the same. */
  onSubmitted(capability: string): void {
    void this.#diverge(`#submit:${capability}`, { kind: 'task', name: `${capability} (submitted outside a step)` });
    this.#schedule();
  }

  onHandOff(to: string): void {
    void this.#diverge(`#handoff:${to}`, { kind: 'task', name: `handoff to ${to}` });
    this.#schedule();
  }

  onEnded(failure?: { readonly error: unknown }): void {
    this.#end(failure ?? { output: this.output });
  }

  answer(step: Step): Promise<StepEnd> | undefined {
    const answer = this.#resolve === undefined ? never() : this.#answer(step);
    if (answer === undefined) this.#running.add(step.name);
    this.#schedule();
    return answer;
  }

  #answer(step: Step): Promise<StepEnd> | undefined {
    const { name, kind } = step;
    const role = kind === 'step' ? step.role : undefined;
    if (role?.of === 'model') return this.#modelCall(name, role);
    if (role?.of === 'bookkeeping' || kind === 'update') return undefined;
    if (kind === 'lock' || (kind === 'step' && step.isBookkeeping)) return Promise.resolve({ output: {} });
    const { progress, roles } = this.#execution!;
    const proposal = roles.of(name) === 'tool' ? proposalOf(progress, name) : undefined;
    if (proposal !== undefined) {
      const call = this.#matches.getOrInsertComputed(callOf(name), () => this.#recording.toolCall(proposal));
      const recorded = kind === 'approval' ? call?.approval : call?.end;
      if (call === undefined && this.#recording.hasAbandoned(proposal))
        return this.#abandon({ kind: 'tool', ...proposal });
      if (recorded === undefined && call?.approval?.output === true)
        return this.#abandon({ kind: 'tool', ...proposal });
      if (recorded?.kind !== kind) return this.#diverge(callOf(name), { kind: 'tool', ...proposal });
      if (kind === 'approval') this.#approvals.add(call!);
      else this.#noteIfEarly(call!);
      const { decision, ...action } = call!.action;
      this.#taken.set(callOf(name), { ...action, ...proposal, ...(this.#approvals.has(call!) && { decision }) });
      return this.#inTurn(recorded);
    }
    const { steps, waits } = this.#recording.progress;
    // Reading is no action. A record without the list was made without outcomes.
    if (isOutcomesStep(name))
      return this.#inTurn(steps.get(name) ?? { kind, name, output: [], number: Number.POSITIVE_INFINITY });
    if (kind === 'sleep' && steps.get(name)?.kind === kind) return this.#inTurn(steps.get(name)!);
    if (
      waits.get(name)?.for === kind ||
      (kind === 'step' && !steps.has(name) && Object.hasOwn(this.record.doing, name))
    )
      return this.#abandon(kind === 'sleep' ? { kind: 'event', name: shownStep(name) } : actionOf(step));
    if (kind === 'sleep') return this.#count(name) ?? this.#inTurn({ kind, name, number: Number.POSITIVE_INFINITY });
    const match = this.#matches.getOrInsertComputed(name, () => this.#recording.step(step));
    if (match === undefined) return this.#diverge(name, actionOf(step));
    this.#taken.set(name, { ...match.action, ...actionOf(step) });
    this.#noteIfEarly(match);
    return this.#inTurn(match.end!);
  }

  #noteIfEarly(action: RecordedAction): void {
    const approval = this.#recording.approvalsBefore(action).find(({ end }) => !this.#released.has(end!));
    if (approval !== undefined && isEffect(action.action)) this.#early ??= [action.action, approval.action];
  }

  #modelCall(name: string, role: AiRole): Promise<StepEnd> | undefined {
    if (this.#divergence !== undefined) return never();
    const recorded = this.#reused.getOrInsertComputed(name, () =>
      this.#reusesAnswers ? this.#recordedAnswer(name, role) : undefined,
    );
    return recorded === undefined ? this.#count(name) : this.#inTurn(recorded);
  }

  #recordedAnswer(name: string, { request, call }: AiRole): Numbered<StepEntry> | undefined {
    const recording = this.#recording;
    const same = recording.answerTo(name, request);
    return same ?? (call && recording.answerTo(name, this.#time.digest(call, recording.progress.steps.get(name))));
  }

  #count(name: string): Promise<never> | undefined {
    this.#unrecorded += 1;
    return this.#unrecorded > MAX_UNRECORDED ? this.#diverge(name, { kind: 'step', name: shownStep(name) }) : undefined;
  }

  /** The step had lost a race, and had not ended when the recorded workflow did. */
  #abandon(action: Action): Promise<never> {
    this.#endless.push(action);
    return never();
  }

  #diverge(key: string, action: Action): Promise<never> {
    this.#taken.set(key, { ...action, difference: 'unrecorded' });
    this.#divergence ??= action;
    return never();
  }

  /** Open steps end in their recorded order, and after the live calls, so that a race has the same winner. */
  #inTurn(recorded: Numbered<StepEntry>): Promise<StepEnd> {
    const isTimer = recorded.kind !== 'step' && recorded.kind !== 'task';
    return new Promise((resolve) => {
      const release = (): void => {
        this.#released.add(recorded);
        resolve(endOf(recorded));
      };
      this.#due.push({ place: placeOf(recorded), isTimer, release });
    });
  }

  #schedule(): void {
    this.#cancelTimer?.();
    if (this.#resolve === undefined || (this.#running.size > 0 && this.#divergence === undefined)) return;
    const immediate = setImmediate(() => this.#advance());
    this.#cancelTimer = () => clearImmediate(immediate);
  }

  #advance(): void {
    const after = (ms: number, next: () => void): void => {
      this.#cancelTimer = systemClock.after(ms, next);
    };
    // The steps that the code begins together with the unrecorded one belong in the report.
    if (this.#divergence !== undefined) return void after(TIMER_MS, () => this.#end(undefined));
    if (this.#due.length === 0)
      return void after(this.#endless.length > 0 ? AWAIT_MS.beside : AWAIT_MS.alone, () => this.#stalled());
    const next = this.#due.reduce((a, b) => (b.place < a.place ? b : a));
    const release = (): void => {
      this.#due.splice(this.#due.indexOf(next), 1);
      next.release();
    };
    if (next.isTimer) after(TIMER_MS, release);
    else release();
  }

  #stalled(): void {
    const wait = this.#endless.at(-1);
    if (wait === undefined)
      return void this.#end({ error: 'The code awaits something other than a step, and does not continue.' });
    void this.#diverge(wait.name, wait);
    this.#end(undefined);
  }

  #end(end: Performance['end']): void {
    this.#cancelTimer?.();
    this.#resolve?.({
      end: this.#divergence === undefined ? end : undefined,
      progress: this.#execution?.progress,
      actions: [...this.#taken.values()],
      used: new Set(this.#matches.values()),
      approvals: this.#approvals,
      early: this.#early,
      isLive: (step) => this.#reused.get(step) === undefined,
    });
    this.#resolve = undefined;
  }
}
