// One turn of an HTTP agent's code: the engine of the SDK takes over the steps that the code has open, and runs until
// the code has to react. Nothing is kept between turns. See docs/internals/adr/0021-steps-over-http-are-turns.md.
import { Memoized } from '../../../base/async/memoized.js';
import { onAbort } from '../../../base/async/on-abort.js';
import { propertyOf } from '../../../base/errors/record.js';
import { toClass, toPriority } from '../../../base/priority.js';
import { AttemptHolder } from '../../attempt/lock-holder.js';
import { keepsChunks } from '../../durable/code-runner.js';
import { Execution, type Opened, openHistory } from '../../durable/execution.js';
import type { EarlyEnd } from '../../durable/host.js';
import { LockTickets, withoutDeadlockRetry } from '../../durable/lock-tickets.js';
import { ErrorClasses } from '../../durable/values.js';
import { announceWorkflow, codeFor } from '../../workflow/run.js';
import { awaitUndoTask, submitUndoTask } from '../../workflow/undo-task.js';
import { httpAgentsOf } from '../agents.js';
import { Commands } from './commands.js';
import { completionOf, replayable, stepError, thrownBy } from './completions.js';
import type { Command, TurnRequest, TurnResponse } from './contract.js';
import { type HostRequest, RemoteHost } from './host.js';
import { StepNames } from './names.js';
import { RemoteCode } from './remote-code.js';

/** Well below the idle timeouts of proxies. */
const MAX_WAIT_MS = 20_000;

/** Rejects with LEASE_LOST. */
export async function takeTurn(from: HostRequest, request: TurnRequest): Promise<TurnResponse> {
  const host = await RemoteHost.open(from);
  try {
    const response = await serveTurn(host, request, from.signal);
    return host.untrusted === undefined ? response : { ...response, untrusted: host.untrusted };
  } catch (error) {
    if (propertyOf(error, 'code') !== 'LEASE_LOST') throw error;
    // If the agent still holds the attempt, only this turn has lost the history.
    await httpAgentsOf(from.client.instance).running(from.attempt);
    return { stale: true };
  }
}

function serveTurn(
  host: RemoteHost,
  request: TurnRequest,
  disconnected: AbortSignal | undefined,
): Promise<TurnResponse> {
  host.turn = request.turn;
  host.setStopping(request.stopping);
  if (request.mode === 'suspend') host.stopLingering();
  const { versions, steps, received, end } = request;
  const isFirst = steps.length === 0 && received === undefined && end === undefined;
  return host.serve(async () => {
    const opened = await openHistory(host, versions !== undefined, isFirst);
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
      if (isFirst)
        return names.ofResponse({
          version,
          discard: await droppedChunks(host, opened),
          ...replayFrom(opened, request),
        });
      const turn = new Turn(host, opened, names.ofRequest(request), tickets && { tickets, version: version! });
      return names.ofResponse(await turn.run(disconnected));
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
function replayFrom({ history: { progress } }: Opened, request: TurnRequest, delivered?: string): TurnResponse {
  const first = delivered === undefined ? undefined : progress.steps.get(delivered)!;
  const { completions, isAll } = replayable(progress, first);
  const open = new Set(request.steps.map(({ name }) => name));
  return {
    completions: first === undefined ? completions : [completionOf(first), ...completions],
    waiting: isAll ? [...progress.waits.keys()].filter((name) => !open.has(name)) : [],
  };
}

class Turn {
  readonly #host: RemoteHost;
  readonly #opened: Opened;
  readonly #request: TurnRequest;
  readonly #tickets: LockTickets | undefined;
  readonly #execution: Execution;
  readonly #code: RemoteCode;
  readonly #commands: Commands;
  #delivered: string | undefined;
  #suspension: EarlyEnd | undefined;
  #onChange: () => void = () => undefined;

  constructor(
    host: RemoteHost,
    opened: Opened,
    request: TurnRequest,
    workflow?: { readonly tickets: LockTickets; readonly version: string },
  ) {
    this.#host = host;
    this.#opened = opened;
    this.#request = request;
    const tickets = workflow?.tickets;
    const undoTask = new Memoized(() => submitUndoTask(host, opened.history));
    const execution = new Execution(
      host,
      opened,
      workflow && {
        version: workflow.version,
        errors: new ErrorClasses(),
        beforeUndoable: () => undoTask.get(),
        scoped: (step) => step,
        enclosingStep: () => undefined,
      },
    );
    // The agent waits for its code to reach the steps of the history.
    execution.skipReplay();
    if (tickets !== undefined) tickets.hold = () => execution.hold();
    this.#tickets = tickets;
    this.#execution = execution;
    this.#code = new RemoteCode(execution, () => this.#onChange());
    this.#commands = new Commands({ host, execution, tickets, code: this.#code });
    host.workGuard = this.#code;
    host.onSuspend = (end) => {
      this.#suspension = end;
      this.#onChange();
    };
  }

  async run(disconnected: AbortSignal | undefined): Promise<TurnResponse> {
    const { end, caught } = this.#request;
    try {
      await this.#execution.finalize(caught);
      if (end === undefined) return await this.#continue(disconnected);
      return await (end.as === 'returned' ? this.#returned() : this.#threw(end));
    } finally {
      await this.#execution.endTurn();
      await this.#tickets?.released();
    }
  }

  async #continue(disconnected: AbortSignal | undefined): Promise<TurnResponse> {
    const { steps, mode } = this.#request;
    const [execution, code] = [this.#execution, this.#code];
    const unstarted = steps.filter(
      (step) => step.kind === 'step' && !code.hasStarted(step) && !execution.progress.steps.has(step.name),
    );
    const { budget } = this.#host;
    const obstacle = unstarted.length > 0 ? await budget?.obstacleToWork() : undefined;
    if (obstacle instanceof Error) code.refusal = obstacle;
    const withheld = new Set(obstacle === 'ask' ? unstarted : []);
    if (!steps.some((step) => step.kind === 'unlock' && step.failed)) this.#commands.releaseFailed();
    this.#begin(steps.filter((step) => !withheld.has(step)));
    await this.#catchUp();
    const hasNews = (): boolean => this.#delivered !== undefined || code.toRun.length > 0;
    const needsBudget = withheld.size > 0 && code.running === 0;
    if (mode !== 'poll' && !needsBudget)
      await this.#wait(() => hasNews() || this.#suspension !== undefined, disconnected);
    // Shows the steps as running.
    if (code.toRun.length > 0) await this.#opened.history.append([]);
    await execution.endTurn();
    await Promise.race([execution.interrupted, undefined]);
    if (this.#delivered !== undefined)
      return { run: code.toRun, ...replayFrom(this.#opened, this.#request, this.#delivered) };
    if (hasNews()) return { run: code.toRun };
    if (mode !== 'suspend') return { idle: needsBudget || this.#suspension !== undefined };
    const stop = needsBudget ? await budget?.beforeWork() : this.#suspension;
    // After a refusal in this moment, the next turn fails the steps.
    this.#suspend(stop instanceof Error ? undefined : stop);
    return {};
  }

  async #returned(): Promise<TurnResponse> {
    this.#begin(this.#request.steps.filter((step) => step.kind !== 'step' || this.#hasOutcome(step)));
    await this.#execution.completed();
    await Promise.race([this.#execution.interrupted, undefined]);
    // The workflow is paused, and has begun work that must still start.
    this.#suspend(this.#suspension);
    return {};
  }

  async #threw(end: Extract<TurnRequest['end'], { as: 'threw' }>): Promise<TurnResponse> {
    const { steps } = this.#request;
    const { progress } = this.#execution;
    // Results are stored and new waits begin. Code that has not finished runs again in the next attempt.
    const counts = (step: Command): boolean =>
      step.kind === 'step'
        ? this.#hasOutcome(step)
        : !progress.waits.has(step.name) && !progress.steps.has(step.name) && !progress.isRepeated(step.name);
    this.#begin(steps.filter(counts));
    const begun = [...new Set([...end.failed, ...steps.map(({ name }) => name)])];
    const error = await this.#execution.threw(thrownBy(end.failure), {
      begun,
      causes: end.causes,
      retried: end.retried,
    });
    return { error: stepError(this.#tickets?.isUsed ? withoutDeadlockRetry(error) : error) };
  }

  #hasOutcome(step: Extract<Command, { kind: 'step' }>): boolean {
    return step.outcome !== undefined && this.#code.hasStarted(step);
  }

  /** Begins the steps in one tick, so that no completion is recorded before the engine knows all of them. */
  #begin(steps: readonly Command[]): void {
    const prepared = steps.map((step) => ({ step, begin: this.#commands.prepare(step) }));
    const beginAll = (areNew: boolean): void => {
      for (const { step, begin } of prepared) {
        if ((step.is_new === true) !== areNew) continue;
        const deliver = (): void => this.#deliver(step.name);
        begin().then(deliver, deliver);
      }
    };
    beginAll(false);
    const { received } = this.#request;
    const last = received && this.#execution.progress.steps.get(received.name);
    if (last !== undefined) this.#execution.continueAfter(last, received!.seconds_ago * 1000);
    beginAll(true);
  }

  #deliver(name: string): void {
    // The step of a handler also rejects when the engine is interrupted.
    if (this.#execution.progress.steps.has(name)) this.#delivered ??= name;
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

  async #wait(isDone: () => boolean, disconnected: AbortSignal | undefined): Promise<void> {
    let isOver = false;
    const giveUp = (): void => {
      isOver = true;
      this.#onChange();
    };
    const offs = [this.#host.client.instance.ports.clock.after(MAX_WAIT_MS, giveUp), onAbort(disconnected, giveUp)];
    try {
      await this.#until(() => isOver || isDone());
    } finally {
      for (const off of offs) off();
    }
  }

  /** Rejects if the engine is interrupted. */
  async #until(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      const changed = new Promise<void>((resolve) => {
        this.#onChange = resolve;
      });
      await Promise.race([this.#execution.interrupted, changed]);
    }
  }

  #suspend(end: EarlyEnd | undefined): void {
    this.#host.onSuspend = undefined;
    if (end === undefined) return;
    throw this.#host.suspend(end.kind === 'suspended' ? { ...end, keepsLocks: this.#tickets !== undefined } : end);
  }
}
