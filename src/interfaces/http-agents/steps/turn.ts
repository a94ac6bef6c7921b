// One turn of an HTTP agent's code: the engine of the SDK takes over the steps that the code has open, and runs until
// the code has to react. Only caches outlast a turn. See docs/internals/adr/0021-steps-over-http-are-turns.md.

import { Memoized } from '../../../base/async/memoized.js';
import { onAbort } from '../../../base/async/on-abort.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { toClass, toPriority } from '../../../base/priority.js';
import { AttemptHolder } from '../../../core/worker/attempt/lock-holder.js';
import { keepsChunks } from '../../../core/workflows/engine/code-runner.js';
import { Execution } from '../../../core/workflows/engine/execution.js';
import type { EarlyEnd } from '../../../core/workflows/engine/host.js';
import { LockTickets, withoutDeadlockRetry } from '../../../core/workflows/engine/lock-tickets.js';
import { type Opened, openHistory } from '../../../core/workflows/engine/open-history.js';
import { trialOf } from '../../../core/workflows/engine/trial.js';
import { ErrorClasses } from '../../../core/workflows/engine/values.js';
import { shownQuestion } from '../../../core/workflows/engine/waits.js';
import { announceWorkflow, codeFor } from '../../../core/workflows/flow/run.js';
import { awaitUndoTask, submitUndoTask } from '../../../core/workflows/flow/undo-task.js';
import { placeOf } from '../../../core/workflows/histories/history.js';
import { encodeNote } from '../../../core/workflows/histories/notes.js';
import { httpAgentsOf } from '../agents.js';
import { patchFacts, RemoteChanges, recordPatches, TIMER } from './changes.js';
import { Commands } from './commands.js';
import { completionOf, replayable, stepError, thrownBy, withPlace } from './completions.js';
import type { Command, Completion, TurnRequest, TurnResponse } from './contract.js';
import { DormantSteps } from './dormant-steps.js';
import { type HostRequest, RemoteHost } from './host.js';
import { inSequence } from './in-sequence.js';
import { recordInterrupted } from './interrupted.js';
import { declareLibrarySteps } from './library.js';
import { StepNames } from './names.js';
import { OpenSteps } from './open-steps.js';
import { readingsIn, recordReadings } from './readings.js';
import { RemoteCode } from './remote-code.js';
import { unusableSteps } from './unusable.js';

/** Well below the idle timeouts of proxies. */
const MAX_WAIT_MS = 20_000;

/** Rejects with LEASE_LOST. */
export function takeTurn(from: HostRequest, request: TurnRequest): Promise<TurnResponse> {
  if (request.end?.as === 'interrupted') return recordInterrupted(from, request);
  const sent = { attempt: from.attempt, turn: request.turn, signal: from.signal };
  return inSequence(from.client.instance, sent, (abandoned) => openTurn(from, request, abandoned));
}

async function openTurn(from: HostRequest, request: TurnRequest, abandoned: AbortSignal): Promise<TurnResponse> {
  const host = await RemoteHost.open(from);
  // Another API process may have granted the attempt.
  const problem = request.versions && (await from.client.instance.ports.database?.problem());
  if (problem !== undefined) throw problem;
  const open = OpenSteps.of(from.client.instance, from.attempt, request);
  if (open === undefined) return { forgotten: true };
  try {
    const response = await serveTurn(host, request, open, abandoned);
    return host.untrusted === undefined ? response : { ...response, untrusted: host.untrusted };
  } catch (error) {
    if (propertyOf(error, 'code') !== 'LEASE_LOST') throw error;
    // If the agent still holds the attempt, only this turn has lost the history.
    const { instance } = from.client;
    const { settle } = await httpAgentsOf(instance).running(from.attempt);
    if (((await instance.ports.workflows.find(host.id))?.token ?? 0) <= host.token) return { stale: true };
    // A later attempt has the history, so Redis has returned to an earlier state. No turn of this attempt can succeed.
    await settle({ kind: 'handed_back' });
    throw error;
  }
}

function serveTurn(
  host: RemoteHost,
  request: TurnRequest,
  open: OpenSteps,
  abandoned: AbortSignal,
): Promise<TurnResponse> {
  host.turn = request.turn;
  host.setStopping(request.stopping);
  if (request.reports_interrupted) host.runner = { target: host.holder, attempt: host.token };
  if (request.mode === 'suspend') host.stopLingering();
  host.isResident = request.resident === true && request.versions === undefined;
  host.canCache = request.mode === 'suspend' && request.cache === true && request.stopping === undefined;
  const { versions, received, end, strict, fit, patches } = request;
  const isFirst = open.size === 0 && [received, end, fit, patches].every((field) => field === undefined);
  return host.serve(async () => {
    const opened = await openHistory(host, versions !== undefined, { isFirst, renewsKeys: request.renew_keys });
    const { history } = opened;
    const holder = new AttemptHolder(
      host.id,
      toClass(toPriority(host.message.priority)),
      host.token,
      host.message.locks,
    );
    const tickets = versions && new LockTickets(host, holder, opened);
    try {
      if (isFirst && versions !== undefined) await awaitUndoTask(host, history);
      const version =
        versions &&
        codeFor(
          versions.map((each) => ({ version: each })),
          history,
          host,
        ).version;
      if (isFirst && versions !== undefined) announceWorkflow(host, history);
      await tickets?.resume();
      const names = new StepNames(history.progress, host.capability);
      await recordReadings(history, request);
      if (isFirst) trialOf(host)?.detach?.();
      if (isFirst)
        return names.ofResponse({
          version,
          discard: await droppedChunks(host, opened),
          ...replayFrom(opened, request),
          ...readingsIn(history),
          ...(versions !== undefined &&
            strict !== undefined && {
              fit: RemoteChanges.begin(history, host.capability),
              patches: patchFacts(history, host.capability, names),
            }),
        });
      await recordPatches(history, host.capability, request);
      // A later turn has changed the list meanwhile.
      if (open.turn !== request.turn) return { stale: true };
      const dormant = DormantSteps.of(host, history, open, request);
      if (host.canCache) dormant?.followed.retain();
      const steps = open.list(request, dormant?.startTurn(request, opened.view.now()));
      const workflow = tickets && { tickets, version: version! };
      const whole = names.ofRequest({ ...request, steps, roles: open.roles(request, steps) });
      const turn = new Turn(host, opened, whole, workflow, dormant);
      const { waiting, ...response } = names.ofResponse(await turn.run(abandoned));
      return { ...response, ...(waiting && { waiting: waiting.filter((name) => open.get(name) === undefined) }) };
    } finally {
      tickets?.stop();
      await history.close();
    }
  });
}

/** The agent discards them, since it numbers the writes to its stream. */
async function droppedChunks(host: RemoteHost, { history }: Opened): Promise<string[] | undefined> {
  const stored = await host.client.instance.ports.output.segments(host.id);
  const dropped = stored.filter(({ note }) => note?.scope !== undefined && !keepsChunks(history, note.scope));
  return dropped.length === 0 ? undefined : dropped.map(({ segment }) => segment);
}

/** `delivered`: the step that the engine has chosen for the code. Later ones may be recorded already. */
function replayFrom({ history }: Opened, request: TurnRequest, delivered?: string): TurnResponse {
  const { progress } = history;
  const timed = (completion: Completion): Completion => {
    const { at } = progress.steps.get(completion.name)!;
    if (at === undefined || !request.timed) return completion;
    return { ...completion, elapsed_seconds: (at - history.workflow.startedAt) / 1000 };
  };
  const first = delivered === undefined ? undefined : progress.steps.get(delivered)!;
  const { completions, isAll } = replayable(progress, first);
  // The code has reached the earlier waits before, and has abandoned those that are not open.
  const reached = first === undefined ? 0 : placeOf(first);
  const waits = isAll && progress.lastWaitAt > reached ? [...progress.waits.values()] : [];
  return {
    completions: (first === undefined ? completions : [completionOf(first), ...completions])
      .map(timed)
      .map((each) => (request.strict === undefined ? each : withPlace(progress, each))),
    waiting: waits.filter(({ number }) => number > reached).map(({ step }) => step),
  };
}

class Turn {
  readonly #host: RemoteHost;
  readonly #opened: Opened;
  readonly #request: TurnRequest;
  readonly #tickets: LockTickets | undefined;
  readonly #execution: Execution;
  readonly #changes: RemoteChanges | undefined;
  readonly #code: RemoteCode;
  readonly #commands: Commands;
  /** The steps whose tasks cannot be submitted without their inputs. */
  readonly #missing = new Set<string>();
  #delivered: string | undefined;
  #suspension: EarlyEnd | undefined;
  #onChange: () => void = () => undefined;

  constructor(
    host: RemoteHost,
    opened: Opened,
    request: TurnRequest,
    workflow: { readonly tickets: LockTickets; readonly version: string } | undefined,
    dormant: DormantSteps | undefined,
  ) {
    this.#host = host;
    this.#opened = opened;
    this.#request = request;
    const tickets = workflow?.tickets;
    const undoTask = new Memoized(() => submitUndoTask(host, opened.history));
    // A check asks the rule about every step.
    const isCompared = workflow !== undefined && (request.fit !== undefined || trialOf(host) !== undefined);
    const changes = isCompared ? new RemoteChanges(opened.history, host.capability, request.fit) : undefined;
    this.#changes = changes;
    const execution = new Execution(
      host,
      opened,
      workflow && {
        version: workflow.version,
        changes: changes && { isStrict: request.strict === true, resumed: changes.resumed },
        errors: new ErrorClasses(),
        renewsKeys: request.renew_keys,
        beforeUndoable: () => undoTask.get(),
        scoped: (step) => step,
        enclosingStep: () => undefined,
      },
      dormant,
    );
    declareLibrarySteps(request, execution.roles, trialOf(host));
    if (tickets !== undefined) tickets.hold = () => execution.hold();
    this.#tickets = tickets;
    this.#execution = execution;
    this.#code = new RemoteCode(execution, () => this.#onChange());
    const onNeeded = (name: string): void => {
      this.#missing.add(name);
      execution.end();
      this.#onChange();
    };
    this.#commands = new Commands({ host, execution, tickets, code: this.#code, onNeeded });
    if (dormant !== undefined)
      dormant.onWoken = (step) => {
        const { role } = execution.progress.waits.get(step.name) ?? {};
        if (role !== undefined) execution.roles.declare(step.name, role);
        this.#prepare(step)();
      };
    host.workGuard = this.#code;
    host.onSuspend = (end) => {
      this.#suspension = end;
      this.#onChange();
    };
  }

  async run(abandoned: AbortSignal): Promise<TurnResponse> {
    const changes = this.#changes;
    if (changes === undefined) return this.#take(abandoned);
    const [taken] = await Promise.allSettled([this.#take(abandoned)]);
    trialOf(this.#host)?.detach?.(this.#execution);
    const held = this.#execution.aborted?.error;
    if (taken.status === 'rejected' && taken.reason !== held) throw taken.reason;
    // The response is made from the stored reports.
    await this.#opened.history.idle();
    if (taken.status === 'fulfilled' && held === undefined)
      return { ...taken.value, ...changes.response(this.#execution.changes.fit!) };
    return { held: stepError(held), warnings: changes.wasHeld ? [] : [errorMessage(held)] };
  }

  async #take(abandoned: AbortSignal): Promise<TurnResponse> {
    const { steps, end, caught, strict } = this.#request;
    const { waits } = this.#execution.progress;
    try {
      await this.#execution.finalize(caught);
      const hasNewSuspects = this.#changes?.follow(this.#execution.changes.fit!, this.#request);
      if (end !== undefined && end.as !== 'interrupted') this.#execution.onCodeEnded(end.as === 'returned');
      // Once a suspect has started, only the state that the agent carries shows that it is new.
      if (this.#execution.aborted !== undefined || (hasNewSuspects && end === undefined && !strict)) return {};
      // Changed code may no longer be able to describe a wait that it has begun.
      const dropped = steps.flatMap(({ kind, name }) => (kind === 'refused' && waits.has(name) ? name : []));
      if (dropped.length > 0) this.#tickets?.onWaitDropped();
      await this.#execution.repeat(dropped);
      if (end === undefined) return await this.#continue(abandoned);
      return await (end.as === 'threw' ? this.#threw(end) : this.#returned());
    } finally {
      await this.#stop();
      await this.#tickets?.released();
    }
  }

  async #continue(abandoned: AbortSignal): Promise<TurnResponse> {
    const { steps, mode } = this.#request;
    const [execution, code] = [this.#execution, this.#code];
    const unstarted = steps.filter((step) => step.kind === 'step' && !code.hasStarted(step) && !this.#hasEnd(step));
    const { budget } = this.#host;
    const obstacle = unstarted.length > 0 ? await budget?.obstacleToWork() : undefined;
    if (obstacle instanceof Error) code.refusal = obstacle;
    const withheld = new Set(obstacle === 'ask' ? unstarted : []);
    if (!steps.some((step) => step.kind === 'unlock' && step.failed)) this.#tickets?.releaseFailed();
    this.#begin(steps.filter((step) => !withheld.has(step)));
    await this.#catchUp();
    const hasNews = (): boolean => this.#delivered !== undefined || code.toRun.length > 0 || this.#isIncomplete;
    const needsBudget = withheld.size > 0 && code.running === 0;
    if (mode !== 'poll' && !needsBudget) await this.#wait(() => hasNews() || this.#suspension !== undefined, abandoned);
    // Shows the steps as running.
    if (code.toRun.length > 0) await this.#opened.history.append([]);
    await this.#stop();
    await Promise.race([execution.interrupted, undefined]);
    const next = { run: code.toRun, ...(this.#request.since !== undefined && { needs: this.#needs }) };
    if (this.#delivered !== undefined) return { ...next, ...this.#replayFrom(this.#delivered) };
    if (hasNews()) return next;
    if (mode !== 'suspend') return { idle: needsBudget || this.#suspension !== undefined };
    const stop = needsBudget ? await budget?.beforeWork() : this.#suspension;
    // After a refusal in this moment, the next turn fails the steps.
    this.#suspend(stop instanceof Error ? undefined : stop);
    return {};
  }

  #replayFrom(delivered: string): TurnResponse {
    const replay = replayFrom(this.#opened, this.#request, this.#limitBefore(delivered) ?? delivered);
    const trial = trialOf(this.#host);
    if (trial === undefined) return replay;
    const { steps } = this.#execution.progress;
    const marked = (each: Completion): Completion => ({
      ...each,
      placeholder: trial.isPlaceholder?.(steps.get(each.name)!),
    });
    return { ...replay, completions: replay.completions!.map(marked) };
  }

  /** A handler takes its first turn with its first step, and may set a time limit on that step only later. */
  #limitBefore(delivered: string): string | undefined {
    if (this.#tickets !== undefined || this.#request.turn > 1) return undefined;
    const isLimit = (name: string): boolean => name.startsWith(TIMER.limit);
    return this.#execution.progress.completions.find(({ name }) => name === delivered || isLimit(name))?.name;
  }

  async #returned(): Promise<TurnResponse> {
    this.#begin(this.#request.steps.filter((step) => step.kind !== 'step' || this.#code.hasEnded(step)));
    if (!(await this.#storeValues())) return { needs: this.#needs };
    await this.#execution.completed();
    await Promise.race([this.#execution.interrupted, undefined]);
    // The workflow is paused, and has begun work that must still start.
    this.#suspend(this.#suspension);
    return {};
  }

  async #threw(end: Extract<TurnRequest['end'], { as: 'threw' }>): Promise<TurnResponse> {
    const { steps } = this.#request;
    const { progress } = this.#execution;
    const isTimer = (name: string): boolean =>
      (progress.steps.get(name)?.kind ?? progress.waits.get(name)?.for) === 'sleep';
    if (this.#tickets === undefined) await this.#execution.repeat(end.causes.filter(isTimer));
    const { history } = this.#opened;
    const { results, withAnswer, calls, approval } = unusableSteps(progress, this.#request.unusable ?? []);
    await this.#execution.repeat(withAnswer);
    if (calls.length > 0) await history.append([{ kind: 'repeat', names: calls }]);
    // Results are stored and new waits begin. Code that has not finished runs again in the next attempt.
    const counts = (step: Command): boolean =>
      step.kind === 'step'
        ? this.#code.hasEnded(step)
        : progress.waits.has(step.name)
          ? step.kind === 'task'
          : !progress.steps.has(step.name) && !progress.repeats.isRepeated(step.name);
    this.#begin(steps.filter(counts));
    if (!(await this.#storeValues())) return { needs: this.#needs };
    if (approval !== undefined) {
      const rejected = { step: approval, why: shownQuestion(errorMessage(thrownBy(end.failure))) };
      await history.append([{ kind: 'repeat', names: [approval], keepsKeys: true }, encodeNote('rejected', rejected)]);
      this.#suspend({ kind: 'handed_back' });
      return {};
    }
    const begun = [...new Set([...end.failed, ...steps.map(({ name }) => name)])];
    const error = await this.#execution.threw(thrownBy(end.failure), {
      begun,
      causes: end.causes,
      retried: end.retried,
      unusable: results,
      hasActed: end.has_acted === true,
    });
    return { error: stepError(this.#tickets?.isUsed ? withoutDeadlockRetry(error) : error) };
  }

  /** The steps whose input or outcome the history lacks. */
  get #needs(): string[] {
    const lacks = (step: Command): boolean => step.kind === 'step' && this.#code.hasEnded(step) && !this.#hasEnd(step);
    return [...this.#missing, ...this.#request.steps.filter(lacks).map(({ name }) => name)];
  }

  #hasEnd({ name }: Command): boolean {
    const { steps, waits } = this.#execution.progress;
    return steps.has(name) || waits.get(name)?.ended !== undefined;
  }

  /** Whether the agent has more to send before the code can continue or end. */
  get #isIncomplete(): boolean {
    return this.#request.more === true || (this.#request.since !== undefined && this.#needs.length > 0);
  }

  /** For code that has ended. Resolves to false if some of its steps cannot be stored without another turn. */
  async #storeValues(): Promise<boolean> {
    this.#execution.end();
    await this.#stop();
    await Promise.race([this.#execution.interrupted, undefined]);
    return !this.#isIncomplete;
  }

  /** Ends the turn. An outcome that the engine has accepted is stored, even if another step has interrupted it. */
  async #stop(): Promise<void> {
    await this.#execution.endTurn();
    while (this.#code.isBusy) await this.#changed();
  }

  /** Begins the steps in one tick, so that no completion is recorded before the engine knows all of them. */
  #begin(steps: readonly Command[]): void {
    const prepared = steps.map((step) => ({ step, begin: this.#prepare(step) }));
    for (const { step, begin } of prepared) if (!step.is_new) begin();
    const { received } = this.#request;
    const last = received && this.#execution.progress.steps.get(received.name);
    if (last !== undefined) this.#execution.continueAfter(last, received!.seconds_ago * 1000);
    for (const { step, begin } of prepared) if (step.is_new) begin();
    // A step that is not listed may have ended before any of these.
    if (this.#request.more) this.#execution.end();
  }

  #prepare(step: Command): () => void {
    const begin = this.#commands.prepare(step);
    const deliver = (): void => this.#deliver(step.name);
    return () => void begin().then(deliver, deliver);
  }

  #deliver(name: string): void {
    // The step of a handler also rejects when the engine is interrupted.
    if (this.#execution.progress.steps.has(name)) this.#delivered ??= name;
    trialOf(this.#host)?.detach?.(this.#execution);
    // Before the next tick, in which the engine would continue.
    void this.#execution.endTurn();
    this.#onChange();
  }

  /** Resolves when the engine has delivered a completion, or has nothing left to do at present. */
  async #catchUp(): Promise<void> {
    await this.#execution.caughtUp();
    await this.#until(() => !this.#code.isBusy || this.#delivered !== undefined);
    await this.#execution.caughtUp();
  }

  async #wait(isDone: () => boolean, abandoned: AbortSignal): Promise<void> {
    let isOver = false;
    const giveUp = (): void => {
      isOver = true;
      this.#onChange();
    };
    const offs = [this.#host.client.instance.ports.clock.after(MAX_WAIT_MS, giveUp), onAbort(abandoned, giveUp)];
    try {
      await this.#until(() => isOver || isDone());
    } finally {
      for (const off of offs) off();
    }
  }

  /** Rejects if the engine is interrupted. */
  async #until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await Promise.race([this.#execution.interrupted, this.#changed()]);
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => {
      this.#onChange = resolve;
    });
  }

  #suspend(end: EarlyEnd | undefined): void {
    this.#host.onSuspend = undefined;
    if (end === undefined) return;
    if (end.kind !== 'suspended' || end.resident) throw this.#host.suspend(end);
    throw this.#host.suspend({ ...end, keepsLocks: this.#tickets !== undefined });
  }
}
