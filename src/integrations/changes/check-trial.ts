// Checks one workflow: follows its code through a copy of its history, and starts no step.
//
// A step that would run behind the history gets a placeholder for its result, so that the check finds the later ones too.

import { nextMicrotask } from '../../base/async/event-loop.js';
import { errorRecord, propertyOf } from '../../base/errors/record.js';
import { causesOf } from '../../base/errors/retry-advice.js';
import { type Cancel, systemClock } from '../../base/time/clock.js';
import { type Numbered, questionOf, type StepEntry } from '../../core/adapter/history.js';
import {
  type Execution,
  type Mismatch,
  mismatchText,
  recordedPauseMs,
  type Step,
  type StepEnd,
  type TaskStep,
  type WorkflowRecord,
} from '../../core/adapter/trials.js';
import { withoutReassurance } from '../../core/queue/attempt/begun-work.js';
import { shownStep } from '../ai/history/model-steps.js';
import { type Price, pricingOf } from '../ai/prices.js';
import type { Model } from '../ai/protocol.js';
import type { CheckedWorkflow, Finding, FindingKind } from './contract.js';
import { endOf, never, shortened } from './entries.js';
import type { Case } from './sandbox.js';
import { taskDifference } from './task-difference.js';
import { watched } from './watched-result.js';

/** How long the code may await something that is not a step: beside an open step, and otherwise. */
const AWAIT_MS = { beside: 1500, alone: 10_000 };
const MAX_PAUSE_MS = 30_000;
/** How many placeholders in a row the code gets without returning to the history. It may be an endless loop. */
const MAX_PLACEHOLDERS = 100;
const KINDS: Readonly<Record<string, FindingKind>> = {
  WORKFLOW_CHANGED: 'kind',
  WORKFLOW_HELD: 'approval',
  PROMPT_CHANGED: 'prompt',
  WORKFLOW_VERSION_UNAVAILABLE: 'version',
};

export class CheckTrial implements Case {
  readonly stallMs = 1000;
  readonly record: WorkflowRecord;
  readonly ended: Promise<CheckedWorkflow>;
  /** The code has thrown the error of structuredClone(). */
  hasFailedToClone = false;
  readonly #watchesReads: boolean;
  readonly #findings: Finding[] = [];
  /** By message. */
  readonly #gaps = new Map<string, Finding>();
  readonly #models = new Set<string>();
  /** The code runs in an HTTP agent. */
  #isRemote = false;
  readonly #starts: string[] = [];
  readonly #asked = new Set<string>();
  /** The recorded steps whose results have served as placeholders. */
  readonly #lent = new Set<string>();
  /** By step that has not ended. Every turn of an HTTP agent begins it again. */
  readonly #answers = new Map<string, StepEnd | undefined>();
  #execution: Execution | undefined;
  #open = 0;
  /** Code that was interrupted would run again, and might reach further waits of the history. */
  #restartsCode = false;
  #placeholders = 0;
  #lastPlaceholder: string | undefined;
  /** The capability of the last task that the code has submitted outside steps. */
  #submitted: string | undefined;
  #activity = 0;
  #cancelTimer: Cancel | undefined;
  #resolve: ((checked: CheckedWorkflow) => void) | undefined;

  constructor(record: WorkflowRecord, watchesReads: boolean) {
    this.#watchesReads = watchesReads;
    if (!watchesReads)
      this.#addGap({
        kind: 'result',
        message: 'the code calls structuredClone(), so the fields that it reads were not compared',
      });
    this.record = record;
    ({ promise: this.ended, resolve: this.#resolve } = Promise.withResolvers<CheckedWorkflow>());
  }

  attach(execution: Execution): void {
    this.#execution = execution;
    this.#open = 0;
    this.#onActivity();
  }

  /** Until the next turn, the code is working, whichever steps are open. */
  detach(execution?: Execution): void {
    this.#isRemote = true;
    if (execution !== this.#execution) return;
    this.#open = 0;
    this.#onActivity();
  }

  onAsked(step: Step): void {
    const { name } = step;
    if (!this.#asked.has(name) && this.#execution!.progress.knows(name)) {
      this.#placeholders = 0;
      if (step.kind === 'task') this.#compareTask(step);
    }
    this.#asked.add(name);
    this.#onActivity();
  }

  watch<T>(step: Step<T>, entry: StepEntry): T {
    const { name, kind } = step;
    const { progress, roles } = this.#execution!;
    const value = step.read(entry);
    const recorded = progress.steps.get(name);
    const isOwn =
      (kind === 'step' || kind === 'task') &&
      roles.of(name) === 'application' &&
      progress.roleOf(name) === 'application';
    if (!isOwn || this.#isRemote || recorded === undefined || this.isPlaceholder(recorded)) return value;
    if (kind === 'step' && entry.checksum !== undefined && entry.checksum !== step.checksum?.()) {
      const fields = shortened(Object.keys(Object([value].flat()[0])).join(', '), 200);
      const message = `the function of step '${shownStep(name)}' has changed, and the code would receive its earlier result${fields && `, with the fields ${fields}`}`;
      this.#addGap({ kind: 'result', step: name, message });
    }
    const onRead = (field: string | undefined): void => this.onRead(name, field);
    return this.#watchesReads ? watched(value, onRead) : value;
  }

  onRead(step: string, field: string | undefined): void {
    const recorded = this.#execution?.progress.steps.get(step);
    if (recorded === undefined || this.isPlaceholder(recorded)) return;
    const result = `the recorded result of step '${shownStep(step)}'`;
    const message =
      field === undefined
        ? `the code copies ${result}, so the fields that it reads were not compared`
        : `the code reads the field '${field}', which ${result} lacks`;
    this.#addGap({ kind: 'result', step, message });
  }

  onReused(step: string, difference: string): void {
    this.#addGap({
      kind: 'reused',
      step,
      message: `the answer of '${shownStep(step)}' would be kept, although ${difference}`,
    });
  }

  onModel(model: Pick<Model, 'provider' | 'modelId'>, prices: object | undefined): void {
    const { provider, modelId } = model;
    if (!this.record.needs_prices || this.#models.has(modelId)) return;
    if (pricingOf(model, prices as Record<string, Price> | undefined, systemClock.now()) !== undefined) return;
    this.#models.add(modelId);
    const message = `model '${modelId}' has no known price, and a call without one fails under the workflow's budget`;
    // The settings of the API may have the price, and only a response names the model of an Azure deployment.
    if (this.#isRemote || provider.startsWith('azure')) this.#addGap({ kind: 'price', message });
    else this.#add({ kind: 'price', message });
  }

  onRecorded({ name }: StepEntry): void {
    this.#answers.delete(name);
    this.#onActivity();
  }

  answer(step: Step, isResumed: boolean): Promise<StepEnd> {
    const isDue = !isResumed && this.#resolve !== undefined;
    const end = isDue ? this.#answers.getOrInsertComputed(step.name, () => this.#wouldStart(step)) : undefined;
    if (end === undefined) this.#open += 1;
    this.#onActivity();
    return end === undefined ? never() : Promise.resolve(end);
  }

  onMismatches(found: readonly Mismatch[], isStrict: boolean): void {
    for (const mismatch of found) {
      const { kind, step } = mismatch;
      if (kind === 'unreached' && this.#restartsCode && this.#execution!.progress.waits.has(step)) continue;
      const outcome = kind === 'unreached' ? '' : isStrict ? ', so the workflow would be held' : ', and would run';
      this.#add({ kind, step, message: `${mismatchText(mismatch, shownStep)}${outcome}` });
    }
  }

  onSubmitted(capability: string): void {
    this.#submitted = capability;
    this.#onActivity();
  }

  isPlaceholder({ number }: Numbered<StepEntry>): boolean {
    return number > this.record.entries.length;
  }

  onHandOff(): void {
    this.#open += 1;
    this.#onActivity();
  }

  onEnded(failure?: { readonly error: unknown }): void {
    if (failure !== undefined) this.#threw(failure.error);
    this.#end();
  }

  /** A step keeps its task, whatever the code passes now. The input of a tool's task comes from a recorded answer. */
  #compareTask({ name, submits }: TaskStep<unknown>): void {
    const { progress } = this.#execution!;
    const id = progress.steps.get(name)?.task ?? progress.waits.get(name)?.target;
    if (submits === undefined || id === undefined || progress.roleOf(name) !== 'application') return;
    const difference = taskDifference(this.record.subtasks?.[id], submits);
    if (difference !== undefined)
      this.#addGap({
        kind: 'reused',
        step: name,
        message: `step '${shownStep(name)}' would keep its task, ${difference}`,
      });
  }

  /** Returns the placeholder of a step, if the check must continue beyond it. */
  #wouldStart(step: Step): StepEnd | undefined {
    const { progress } = this.#execution!;
    const { fit } = this.#execution!.changes;
    const { name, kind } = step;
    if (kind === 'step') this.#noteInnerSteps(name);
    const isOwn = kind === 'step' && (step.isBookkeeping === true || step.role?.of === 'bookkeeping');
    if (!isOwn) this.#starts.push(name);
    const earlier = progress.steps.get(name);
    const asked = (earlier ?? progress.waits.get(name))?.asked;
    if (kind === 'approval' && asked !== undefined) {
      const [was, is] = [asked, step.asked].map((each) => `"${shortened(questionOf(each) ?? '', 200)}"`);
      const change = was === is ? 'with another risk or wording' : `with ${is} instead of ${was}`;
      this.#add({
        kind: 'approval',
        step: name,
        message: `approval '${shownStep(name)}' would be requested again, ${change}`,
      });
      return earlier && !fit!.hasCaughtUp ? endOf(earlier) : undefined;
    }
    const repeated = progress.repeats.earlierEnds.get(name)?.at(-1);
    if (repeated?.kind === kind && !fit!.hasCaughtUp) return endOf(repeated);
    // Unchanged code begins nothing new while it waits.
    const isAdded = this.record.phase === 'waiting' && !progress.knows(name) && !Object.hasOwn(this.record.doing, name);
    const endsSection = kind === 'step' && step.isBookkeeping && !fit!.hasCaughtUp;
    if (!fit!.isAstray(name) && !isAdded && !endsSection) {
      this.#restartsCode ||= kind === 'step';
      return undefined;
    }
    if (++this.#placeholders > MAX_PLACEHOLDERS) return undefined;
    if (!isOwn) this.#lastPlaceholder = name;
    return isOwn ? {} : this.#placeholder(step);
  }

  #noteInnerSteps(step: string): void {
    const { steps, waits } = this.#execution!.progress;
    // A wait does not record the step around it.
    const hasInner =
      [...steps.values()].some(({ within }) => within === step) || [...waits.values()].some(({ nested }) => nested);
    if (hasInner)
      this.#addGap({
        kind: 'nested',
        step,
        message: `step '${shownStep(step)}' would run again, and the steps inside it were not compared`,
      });
  }

  /** A renamed step most likely has the result of the step whose place it takes. */
  #placeholder({ kind }: Step): StepEnd {
    const { progress } = this.#execution!;
    const { fit } = this.#execution!.changes;
    const next = fit!.next(({ name }) => !this.#lent.has(name));
    const recorded = next?.kind === kind ? progress.steps.get(next.name) : undefined;
    if (recorded !== undefined) {
      this.#lent.add(recorded.name);
      return endOf(recorded);
    }
    if (kind === 'approval') return { output: true, decision: { outcome: 'approved', at: this.record.started_at } };
    if (kind === 'lock') return { output: { ticket: '', token: 0 } };
    return kind === 'update' ? { state: this.record.state } : { output: {} };
  }

  #threw(error: unknown): void {
    const execution = this.#execution;
    this.hasFailedToClone ||= causesOf(error).some((each) => propertyOf(each, 'name') === 'DataCloneError');
    const kind = KINDS[String(propertyOf(error, 'code'))];
    const message = shortened(withoutReassurance(errorRecord(error)).message, 600);
    const changed = kind === 'prompt' && propertyOf(propertyOf(error, 'details'), 'step');
    if (typeof changed === 'string') {
      const difference = propertyOf(propertyOf(error, 'details'), 'difference');
      const text = `the code no longer fits the record of '${shownStep(changed)}', so the workflow would be deferred${difference ? `: ${difference}` : ''}`;
      return void this.#add({ kind: 'prompt', step: changed, message: text });
    }
    if (kind !== undefined) return void this.#add({ kind, message });
    // A running workflow may be about to fail with unchanged code too.
    const hasFailed = [...(execution?.progress.steps.values() ?? [])].some(
      ({ name, error }) => error !== undefined && this.#asked.has(name) && !execution!.progress.isFinal(name),
    );
    if (hasFailed && this.record.phase !== 'waiting') return;
    const isBehind = execution === undefined || execution.changes.fit!.unreached.length > 0;
    if (this.#lastPlaceholder !== undefined) {
      const step = this.#lastPlaceholder;
      const text = `the check cannot follow the code beyond step '${shownStep(step)}' without running it: ${message}`;
      if (isBehind) this.#add({ kind: 'error', step, message: text });
      return;
    }
    const rejectsInput = this.#asked.size === 0 && propertyOf(error, 'code') === 'INVALID_INPUT';
    if (isBehind || rejectsInput || (this.record.phase === 'waiting' && !hasFailed))
      this.#add({ kind: 'error', message: `the code throws, so the workflow would fail: ${message}` });
  }

  #onActivity(): void {
    this.#cancelTimer?.();
    const activity = ++this.#activity;
    // The engine has not finished its turn yet.
    nextMicrotask(async () => {
      if (activity === this.#activity) await this.#execution?.caughtUp();
      if (activity === this.#activity && this.#resolve !== undefined) this.#onQuiet();
    });
  }

  #onQuiet(): void {
    if (this.#execution === undefined) {
      this.#cancelTimer = systemClock.after(AWAIT_MS.alone + MAX_PAUSE_MS, () => this.#stalled());
      return;
    }
    const { progress } = this.#execution;
    const { fit, probation } = this.#execution.changes;
    const isSettled = fit!.unreached.length === 0 && probation.doubt === undefined;
    const pauseMs = Math.min(MAX_PAUSE_MS, 2 * recordedPauseMs(progress, (name) => this.#asked.has(name)));
    const isAlone = this.#open === 0 && this.#submitted === undefined;
    const ms = isAlone ? AWAIT_MS.alone + pauseMs : isSettled && this.#open > 0 ? 1 : AWAIT_MS.beside + pauseMs;
    this.#cancelTimer = systemClock.after(ms, () => this.#stalled());
  }

  #stalled(): void {
    const { fit, probation } = this.#execution?.changes ?? {};
    if (fit?.hasSuspects) return void fit.convictSuspects();
    if (probation?.doubt !== undefined) this.#threw(probation.doubt);
    else if (this.#open > 0) fit!.conclude(false);
    else if (fit?.unreached.length !== 0 || this.record.phase === 'waiting')
      this.#add({ kind: 'error', message: stalledText(this.#submitted) });
    this.#end();
  }

  #add(finding: Finding): void {
    if (this.#resolve !== undefined) this.#findings.push(finding);
  }

  #addGap(gap: Finding): void {
    this.#gaps.set(gap.message, gap);
  }

  #end(): void {
    this.#cancelTimer?.();
    this.#resolve?.({
      id: this.record.id,
      type: this.record.type,
      findings: this.#findings,
      gaps: [...this.#gaps.values()],
      starts: this.#starts,
    });
    this.#resolve = undefined;
  }
}

const stalledText = (submitted: string | undefined): string =>
  submitted === undefined
    ? 'the code awaits something other than a step, and does not continue'
    : `the check cannot follow code that waits for a task of '${submitted}' through its client. Use flow.task() or context.result()`;
