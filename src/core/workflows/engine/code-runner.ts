// Runs the code of steps, and retries it by the policy of its step. Retries are recorded, so that they count across
// attempts and the task can be suspended between them.

import { within } from '../../../base/async/within.js';
import { clip } from '../../../base/clip.js';
import { errorRecord, propertyOf } from '../../../base/errors/record.js';
import { redactText } from '../../../base/telemetry/redact.js';
import type { StepRun } from '../../data/output/segments.js';
import { Interrupted } from '../../queue/task/errors.js';
import { isFinal } from '../../tasks/contract.js';
import { isInternal, type TimedEnd, type WaitEntry } from '../histories/history.js';
import { encodeNote } from '../histories/notes.js';
import type { Replayed } from '../histories/progress/progress.js';
import { keyOfStep } from '../histories/rules.js';
import type { Activity } from './activity.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import { isOutage, throughOutages } from './outage.js';
import { renewKey } from './outdated.js';
import { planRetry } from './run-code.js';
import { type CodeStep, isOfApplication, type StepEnd } from './step.js';
import { traceCode } from './step-spans.js';
import { encodeEffect, encodePartially, encodeValue } from './values.js';

/** How long a failing attempt waits for code that may have lost a race. */
const OUTRUN_MS = 10_000;
const MAX_RETRY_MESSAGE = 300;
/** Precedes the name of a step in the scope of its chunks. */
export const STEP = 'step ';

export interface CodeRunnerDeps {
  readonly host: Host;
  readonly history: History;
  readonly replayed: Replayed;
  readonly activity: Activity;
  /** See WorkflowOptions.renewKeys. */
  readonly renewsKeys: boolean | undefined;
  /** By the clock of the task store. */
  readonly now: () => number;
  readonly beforeUndoable: () => Promise<void>;
  /** Drops the failures of nested steps, which would otherwise be replayed to the retry after a suspension. */
  readonly beforeRetry: (name: string, error: unknown) => Promise<void>;
  /** Keeps the promise of the work in the set until it is settled, and interrupts the attempt if it rejects. */
  readonly track: (set: Set<Promise<void>>, work: () => Promise<void>) => void;
  /** Calls `next`, the retry of that step, at that time, unless the attempt has ended or was suspended. */
  readonly retryAt: (name: string, time: number, next: () => Promise<void>) => void;
  /** The steps in whose code a step has begun. */
  readonly around: (name: string) => readonly string[];
  readonly failure: (name: string, error: unknown) => StepEnd;
  readonly finish: (step: CodeStep<unknown>, end: StepEnd, beganAt: number) => Promise<void>;
}

/** A step that was undone or restored, or whose result was never recorded, may not run again. */
export function keepsChunks({ progress }: History, scope: string): boolean {
  const name = scope.slice(STEP.length);
  const end = progress.steps.get(name) ?? progress.waits.get(name)?.ended;
  return !scope.startsWith(STEP) || (end !== undefined && end.error === undefined);
}

/** Repeating a transaction or a model call has no second effect. */
const runsOnce = ({ retry, isTransaction, role }: CodeStep<unknown>): boolean =>
  retry?.max_attempts === 1 && isTransaction !== true && role?.of !== 'model';

const runnerOf = (host: Host) => host.runner ?? { target: host.client.instance.id };

export class CodeRunner {
  readonly running = new Set<Promise<void>>();
  readonly #deps: CodeRunnerDeps;
  /** By step: ends the wait for its code. */
  readonly #abandons = new Map<string, () => void>();
  #isOutrun = false;

  constructor(deps: CodeRunnerDeps) {
    this.#deps = deps;
    deps.host.retainChunks((scope) => keepsChunks(deps.history, scope));
    const emitted: string[] = [];
    for (const [name, end] of deps.replayed.steps) if (end.emitted) emitted.push(STEP + name);
    for (const [name, { ended }] of deps.replayed.waits) if (ended?.emitted) emitted.push(STEP + name);
    deps.host.expectChunks(emitted);
  }

  onAsked(name: string): void {
    this.#deps.host.reachChunks(STEP + name);
  }

  /** The steps whose code is running. */
  get names(): Iterable<string> {
    return this.#abandons.keys();
  }

  /** Resolves when the code has started, or waits for its next retry. */
  async start(step: CodeStep<unknown>): Promise<void> {
    const { host, history, activity, now } = this.#deps;
    const { name } = step;
    const retry = history.progress.retries.get(name);
    const at = retry?.at ?? step.beganAt ?? now();
    activity.began(name, at);
    if (retry !== undefined && retry.until > now() && step.beganAt === undefined)
      return this.#deps.retryAt(name, retry.until, () => this.start(step));
    const renewal = step.beganAt === undefined ? renewKey(history, name, this.#deps.renewsKeys) : undefined;
    if (renewal !== undefined) {
      await renewal;
      if (host.signal.aborted) return;
    }
    if (this.running.size === 0) this.#isOutrun = false;
    // If the workflow ends while the code runs, compensation must know that the step may have taken effect.
    const undo = step.undo !== undefined || undefined;
    const interrupted = step.beganAt === undefined ? history.progress.waits.get(name) : undefined;
    if (interrupted !== undefined && this.#mustNotRepeat(step, interrupted)) return this.#failInterrupted(step, at);
    if ((undo || step.recordsStart || runsOnce(step)) && step.beganAt === undefined) {
      if (undo) await this.#deps.beforeUndoable();
      await history.append([
        { kind: 'wait', step: name, for: 'step', at, ...runnerOf(host), undo, identity: step.role?.identity },
      ]);
      if (host.signal.aborted) return this.#withdraw(step, interrupted).then(() => this.#recordHalt(name));
    }
    const run = (): Promise<void> =>
      new Promise<void>((resolve, reject) => {
        const abandoned = new Promise<void>((abandon) => this.#abandons.set(name, abandon));
        void abandoned.then(resolve);
        this.#run(step, at, interrupted, abandoned).then(resolve, reject);
      })
        .finally(() => this.#abandons.delete(name))
        .then(() => (host.signal.aborted ? this.#recordHalt(name) : undefined));
    // The guard must not wait for abandoned code either.
    this.#deps.track(this.running, () => host.workGuard?.around(run) ?? run());
  }

  /**
   * The agent of a turn that is repeated within an attempt has not received the step. Code that waits through `context`
   * runs again by design.
   */
  #mustNotRepeat(step: CodeStep<unknown>, interrupted: WaitEntry): boolean {
    const { host, history } = this.#deps;
    if (!runsOnce(step) || interrupted.attempt === host.token) return false;
    const { steps, waits } = history.progress;
    const hasWaited = [...steps.values()].some(({ within, kind }) => within === step.name && kind !== 'step');
    return !hasWaited && ![...waits.values()].some((wait) => wait.nested && wait.for !== 'step');
  }

  /** It may have taken effect, so compensation undoes it. */
  async #failInterrupted(step: CodeStep<unknown>, at: number): Promise<void> {
    const { host, history } = this.#deps;
    const end = this.#failedWithEffect(step, Interrupted(`Step '${step.name}'`, host.id), undefined);
    if (end.undo) await history.append([encodeNote('steps', [step.name])]);
    await this.#deps.finish(step, end, at);
  }

  /** Stores ends that wait for their positions: see WaitEntry.ended. */
  async save(ends: readonly TimedEnd[]): Promise<void> {
    const { host, history } = this.#deps;
    const { progress } = history;
    const entries = ends.flatMap((ended): WaitEntry[] => {
      const { kind, name, files, undo, at, ms = 0 } = ended;
      const started = progress.waits.get(name);
      if (kind !== 'step' || started?.ended !== undefined) return [];
      const wait = { kind: 'wait', step: name, for: kind, at: at - ms, ...runnerOf(host), undo, ended } as const;
      if (files === undefined && !host.client.instance.values.isLarge(JSON.stringify(wait))) return [wait];
      const { output, ...saved } = ended;
      return [{ ...wait, ended: undefined, saved, output }];
    });
    if (entries.length > 0) await history.append(entries);
  }

  /** The code of this step awaits something that will not end in this attempt, so drain() does not wait for it. */
  abandon(name: string): void {
    this.#abandons.get(name)?.();
  }

  /** A timer, event or approval has ended. Code that is running may have lost a race against it, and may never end. */
  onOutrun(): void {
    if (this.running.size > 0) this.#isOutrun = true;
  }

  /** Waits until the results of running code are stored, so that the next attempt does not repeat it. */
  async drain(): Promise<void> {
    const stored = Promise.allSettled(this.running);
    await (this.#isOutrun ? within(this.#deps.host.client.instance.ports.clock, OUTRUN_MS, stored) : stored);
  }

  async #run(
    step: CodeStep<unknown>,
    beganAt: number,
    interrupted: WaitEntry | undefined,
    abandoned: Promise<void>,
  ): Promise<void> {
    const { host, history, now } = this.#deps;
    const { instance } = host.client;
    const { name, retry } = step;
    const key = keyOfStep(host.id, name, history.progress.repeats.effectNumber(name));
    const tries = history.progress.retries.get(name) ?? { attempts: 0 };
    const attempts = tries.attempts + 1;
    const about = { agent: host.agent, ...(retry !== undefined && { attempts }) };
    let end: StepEnd;
    let value: unknown;
    let run: StepRun | undefined;
    try {
      if (host.workGuard !== undefined) await host.workGuard.beforeWork();
      // The code of an internal step is that of once(), whose chunks last as long as its effect.
      const act = isInternal(name)
        ? () => host.calls.within(key, () => step.act(key))
        : () => {
            run = { scope: STEP + name, step: name, abandoned };
            return host.calls.within(key, () => host.emitting(run!, () => step.act(key)), name);
          };
      const shown = isInternal(name) ? undefined : name;
      const traced = () => traceCode(host, name, attempts, () => throughOutages(instance, host.signal, act, shown));
      value = await (host.files?.run(name, traced) ?? traced());
      end = this.#endWith(step, value);
    } catch (error) {
      if (run?.returned !== undefined && (step.undo !== undefined || host.signal.aborted)) {
        // Its code has returned, so it has taken effect.
        if (!host.signal.aborted) end = this.#failedWithEffect(step, error, run.returned.value);
        else if (await this.#hasTaskEnded()) end = this.#endWith(step, run.returned.value);
        // As after a crash, the step stays in progress, and the next attempt emits its chunks again.
        else return;
      } else {
        // After the attempt has ended, an error is most likely caused by its signal. An outage instead leaves the outcome
        // unknown, as when the response to a commit is lost.
        if (host.signal.aborted && runsOnce(step)) return;
        if (host.signal.aborted)
          return this.#withdraw(step, isOutage(error) ? history.progress.waits.get(name) : interrupted);
        const next = await planRetry(instance, error, retry, tries);
        if (next === undefined) return this.#fail(step, { ...this.#deps.failure(name, error), ...about }, beganAt);
        await this.#deps.beforeRetry(name, error);
        const until = Math.ceil(now() + next.delayMs);
        await history.append([{ kind: 'retry', step: name, ...next.tries, at: beganAt, until, error: outline(error) }]);
        return this.#deps.retryAt(name, until, () => this.start({ ...step, beganAt: undefined }));
      }
    }
    const saving = host.files?.save(name);
    const saved = saving && (await saving);
    if (saved?.failure !== undefined && end.error === undefined) {
      // The end of the process may have interrupted the save. As after a crash, the step stays in progress.
      if (instance.ending.aborted) return;
      end = this.#failedWithEffect(step, saved.failure, value);
    }
    const emitted = run?.hasChunks && end.error === undefined ? ({ emitted: true } as const) : undefined;
    // The step took effect. Only a final failure stays in the history, where compensation finds it.
    if (end.error !== undefined && end.undo) await history.append([encodeNote('steps', [name])]);
    await this.#deps.finish(step, Object.assign(about, end, emitted, saved && { files: saved.files }), beganAt);
  }

  async #fail(step: CodeStep<unknown>, end: StepEnd, beganAt: number): Promise<void> {
    const saving = this.#deps.host.files?.save(step.name);
    await this.#deps.finish(step, saving === undefined ? end : { ...end, files: (await saving).files }, beganAt);
  }

  /** The step fails if a library or an HTTP agent needs a result that cannot be stored. */
  #endWith(step: CodeStep<unknown>, value: unknown): StepEnd {
    const { name, undo, checksum } = step;
    const encode = isOfApplication(step) ? encodeEffect : encodeValue;
    try {
      return {
        ...encode(value, `The result of step '${name}'`),
        ...(checksum && typeof value === 'object' && value !== null && { checksum: checksum() }),
        ...(undo !== undefined && { undo: true }),
      };
    } catch (error) {
      return this.#failedWithEffect(step, error, value);
    }
  }

  /** The code has returned, so its effect must be undone although the step fails. */
  #failedWithEffect({ name, undo }: CodeStep<unknown>, error: unknown, value: unknown): StepEnd {
    return {
      ...this.#deps.failure(name, error),
      ...(undo !== undefined && { ...encodePartially(value), undo: true }),
    };
  }

  /** The next turn of a chat waits for running tools. A step without a result also stops the code around it. */
  async #recordHalt(name: string): Promise<void> {
    const { host, history, around } = this.#deps;
    const { progress } = history;
    if (progress.steps.has(name)) return;
    const halted = [name, ...around(name)].filter((each) => progress.roleOf(each) === 'tool');
    if (halted.length === 0) return;
    for (const each of halted) this.abandon(each);
    // A timeout may end the task only after this code has stopped.
    const hasTimedOut = propertyOf(host.signal.reason, 'code') === 'TIMED_OUT';
    if (hasTimedOut || (await this.#hasTaskEnded())) await history.append([encodeNote('halted', halted)]);
  }

  async #hasTaskEnded(): Promise<boolean> {
    const { id, client } = this.#deps.host;
    const { instance } = client;
    const task = await throughOutages(instance, instance.ending, () => instance.ports.tasks.find(id));
    return task === undefined || isFinal(task.status);
  }

  /**
   * Records that this run of a step with `undo` has stopped. `interrupted`: the start of a run that may have taken
   * effect. The step then stays in progress, and compensation runs it again with the same key to learn its result.
   */
  async #withdraw(step: CodeStep<unknown>, interrupted: WaitEntry | undefined): Promise<void> {
    const { name, undo } = step;
    if (undo === undefined && (!runsOnce(step) || interrupted !== undefined)) return;
    const { history } = this.#deps;
    if (interrupted === undefined) return history.append([{ kind: 'repeat', names: [name], keepsKeys: true }]);
    const { at, target, attempt = history.workflow.token - 1 } = interrupted;
    await history.append([{ kind: 'wait', step: name, for: 'step', at, target, attempt, undo: true }]);
  }
}

/** A step may be retried very often, so its history keeps little of each error. */
function outline(thrown: unknown) {
  const { code, message } = errorRecord(thrown);
  return { code, message: clip(redactText(message), MAX_RETRY_MESSAGE) };
}
