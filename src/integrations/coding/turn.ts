// One turn of a coding agent: a process, one prompt, and everything that the program does until it answers.
//
// Invariant: a turn counts as finished only if the program ended it unasked. After any other end, another turn follows.

import type * as acp from '@agentclientprotocol/sdk';
import { deferred } from '../../base/async/deferred.js';
import { onAbort } from '../../base/async/on-abort.js';
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { type Context, isMusterError, taskOf } from '../../core/adapter/index.js';
import { Chunks } from '../ai/chunks.js';
import { quoted, ReferenceFailure } from '../repositories/errors.js';
import type { Environment } from './environment.js';
import type { Meter } from './meter.js';
import type { ProgramOptions } from './options.js';
import {
  type Ask,
  allowing,
  approvalSkipped,
  CANCELLED,
  decisionOf,
  needsPerson,
  questionOf,
  shouldHaveAsked,
} from './permissions.js';
import { Program, within } from './program.js';
import { openSession, type Session } from './session.js';
import { Transcript } from './transcript.js';

const START_MS = 120_000;
/** How long a program has to answer a cancellation, which it may use to report its usage. */
const CANCEL_MS = 10_000;
/** The same if the turn has failed or its task was cancelled. Otherwise its cost would often be unknown. */
const ABORT_MS = 2000;
/** Some programs send the last updates of a turn just after their answer. */
const LATE_UPDATES_MS = 300;
const AUTHENTICATION_REQUIRED = -32000;

export type Ending =
  | { readonly kind: 'finished' }
  /** By the time limit, or a limit of the program. */
  | { readonly kind: 'limited' }
  /** By a spent budget, or because this agent is stopping. */
  | { readonly kind: 'interrupted' }
  /** By an approval that was refused, or not given in time. */
  | { readonly kind: 'asked'; readonly ask: Ask };

export interface TurnSetup {
  readonly context: Context;
  readonly options: ProgramOptions;
  readonly environment: Environment;
  readonly meter: Meter;
  readonly number: number;
  /** The first line of the request, for approvers. */
  readonly subject: string;
  readonly directories: { readonly repo: string; readonly home: string };
  /** The session of the previous turn, if its files are in the home directory. */
  readonly earlier: { readonly id: string; readonly totals: Meter['totals'] } | undefined;
  /** The approval for which the previous turn ended, and its outcome. */
  readonly answered: { readonly ask: Ask; readonly approved: boolean } | undefined;
  readonly prompt: (isResumed: boolean) => string;
}

export class Turn {
  readonly #setup: TurnSetup;
  readonly #transcript: Transcript;
  /** Rejects with the first error that ends the turn. */
  readonly #failed = deferred<never>();
  readonly #interrupted = deferred();
  #interruption: Ending | undefined;
  /** Unset until the prompt, since a program that loads a session sends its earlier updates again. */
  #isListening = false;
  /** Set while the prompt is unanswered. */
  #isPrompted = false;
  /** Updates are handled one at a time, and so are permission requests. */
  #updates: Promise<unknown> = Promise.resolve();
  #requests: Promise<unknown> = Promise.resolve();
  #asks = 0;
  /** Only counted, since programs do not reliably say which request belongs to which call. */
  #unusedApprovals = 0;
  /** The question that was approved between the turns. */
  #granted: string | undefined;

  constructor(setup: TurnSetup) {
    this.#setup = setup;
    this.#transcript = new Transcript(new Chunks(setup.context), setup.environment, setup.number);
    if (setup.answered?.approved) this.#granted = setup.answered.ask.question;
  }

  /** No process of the program remains when this settles. */
  async run(): Promise<{ readonly ending: Ending; readonly session: string; readonly summary: string }> {
    const { context, options, environment, directories } = this.#setup;
    const program = await Program.start(options.command, directories.repo, environment.variables(directories.home), {
      onUpdate: (notification) => {
        if (this.#isListening) void this.#inOrder(() => this.#onUpdate(notification));
      },
      onPermission: (request) => this.#onPermission(request),
    });
    const stopListening = onAbort(context.signal, this.#failed.reject);
    try {
      const session = await this.#open(program);
      const ending = await this.#prompt(program, session);
      return { ending, session: session.id, summary: environment.hide(this.#transcript.summary.trim()) };
    } catch (error) {
      context.signal.throwIfAborted();
      throw await this.#explain(error, program);
    } finally {
      stopListening();
      await program.stop(false);
    }
  }

  async #open(program: Program): Promise<Session> {
    const { context, options, environment, directories, earlier } = this.#setup;
    const warn = (line: string): void => context.log.warn(environment.hide(line));
    const opening = openSession(program.connection, options, directories.repo, earlier?.id, warn);
    const opened = Promise.race([opening, this.#failed.promise]);
    if (await within(START_MS, opened)) return opened;
    throw this.#failure(program, `opened no session within ${START_MS / 1000} s`);
  }

  async #prompt(program: Program, { id: sessionId, isResumed }: Session): Promise<Ending> {
    const { context, options, meter, earlier, answered } = this.#setup;
    const { agent } = program.connection;
    if (isResumed && options.session?.cost === 'per-session') meter.totals = { ...earlier!.totals };
    if (answered !== undefined) await this.#showApproval(answered.ask, answered.approved ? 'approved' : 'refused');
    await this.#transcript.emit({ type: 'start-step' });
    // If the agent was stopping before this turn, it could not hand the task over.
    const task = taskOf(context);
    const stopping = task.stopping.aborted ? undefined : task.stopping;
    const stopListening = onAbort(stopping, () => this.#interrupt({ kind: 'interrupted' }));
    const timer = setTimeout(() => this.#interrupt({ kind: 'limited' }), options.turnTimeoutMs);
    let response: acp.PromptResponse | undefined;
    [this.#isPrompted, this.#isListening] = [true, true];
    const prompt = [{ type: 'text' as const, text: this.#setup.prompt(isResumed) }];
    const answer = agent.request<acp.PromptResponse>('session/prompt', { sessionId, prompt }).then((given) => {
      this.#isPrompted = false;
      response = given;
    });
    // Programs answer a cancellation with any result or error, or exit.
    const cancel = () => Promise.allSettled([agent.notify('session/cancel', { sessionId }), answer]);
    try {
      await Promise.race([answer, this.#interrupted.promise, this.#failed.promise]);
      if (this.#interruption !== undefined) await within(CANCEL_MS, Promise.race([cancel(), this.#failed.promise]));
      await within(LATE_UPDATES_MS, this.#failed.promise);
      await program.stop(true);
    } catch (error) {
      if (this.#isPrompted) {
        this.#interrupt({ kind: 'interrupted' });
        await within(ABORT_MS, cancel());
      }
      throw error;
    } finally {
      [this.#isPrompted, this.#isListening] = [false, false];
      clearTimeout(timer);
      stopListening();
      // An approval that is still open then becomes the ending, even if the program has stopped waiting for it.
      this.#interrupted.resolve();
      await this.#updates;
      await this.#requests;
      await meter.settle(response);
    }
    await Promise.race([this.#failed.promise, this.#transcript.finish()]);
    const ending = this.#endingOf(response, program);
    // A program may report an interrupted turn only with the next one.
    if (this.#interruption === undefined) meter.requireCost();
    return ending;
  }

  #endingOf(response: acp.PromptResponse | undefined, program: Program): Ending {
    const reason = response?.stopReason;
    if (this.#interruption?.kind === 'limited' && this.#transcript.isEmpty)
      throw this.#failure(program, `did nothing for ${this.#setup.options.turnTimeoutMs / 1000} s`);
    if (this.#interruption !== undefined) return this.#interruption;
    if (reason === 'end_turn') return { kind: 'finished' };
    if (reason === 'max_tokens' || reason === 'max_turn_requests') return { kind: 'limited' };
    if (reason !== 'refusal') throw this.#failure(program, `ended its turn with the reason ${quoted(String(reason))}`);
    throw new ReferenceFailure('CODER_REFUSED', {
      why: `The coding agent refused the request: ${quoted(this.#setup.environment.hide(this.#transcript.summary))}.`,
      effect: 'The changes of this turn were discarded.',
      next: 'Reword the request.',
    });
  }

  #interrupt(ending: Ending): void {
    if (!this.#isPrompted) return;
    this.#interruption ??= ending;
    this.#interrupted.resolve();
  }

  /** Resolves to undefined after an error, which fails the turn. */
  #inOrder<T>(work: () => Promise<T>): Promise<T | undefined> {
    const done = this.#updates.then(work).catch((error) => void this.#failed.reject(error));
    this.#updates = done;
    return done;
  }

  async #onUpdate({ sessionId, update }: acp.SessionNotification): Promise<void> {
    const { options, environment, meter } = this.#setup;
    switch (update.sessionUpdate) {
      case 'usage_update':
        return meter.onCost(sessionId, update.cost);
      case 'agent_message_chunk':
        return this.#transcript.text('text', update.content);
      case 'agent_thought_chunk':
        return this.#transcript.text('reasoning', update.content);
      case 'plan':
        return this.#transcript.emit({ type: 'data-plan', id: 'plan', data: update.entries });
      case 'tool_call':
      case 'tool_call_update': {
        // Not before the next call, since a program that only writes its answer has finished work that is paid for.
        if (meter.isSpent && update.sessionUpdate === 'tool_call') this.#interrupt({ kind: 'interrupted' });
        const call = await this.#transcript.tool(sessionId, update, update.sessionUpdate);
        if (call === undefined || update.status !== 'completed' || !shouldHaveAsked(options, call)) return;
        if (this.#unusedApprovals-- === 0) throw approvalSkipped(call, environment);
      }
    }
  }

  async #onPermission(request: acp.RequestPermissionRequest): Promise<acp.RequestPermissionResponse> {
    const call = await this.#inOrder(() => this.#transcript.tool(request.sessionId, request.toolCall, 'request'));
    const { options, environment } = this.#setup;
    const answer = this.#requests.then(async () => {
      if (call === undefined || !this.#isPrompted || this.#interruption !== undefined) return CANCELLED;
      const isGuarded =
        options.approve === undefined || typeof options.approve === 'function' || options.approve.length > 0;
      const allowed = allowing(request, isGuarded);
      if (!needsPerson(options, call)) return allowed;
      if (!(await this.#isApproved(questionOf(call, this.#setup.subject, environment), call.state.id)))
        return CANCELLED;
      this.#unusedApprovals += 1;
      return allowed;
    });
    this.#requests = answer.catch(this.#failed.reject);
    return answer.catch(() => CANCELLED);
  }

  /** The protocol cannot pass on the reason for a refusal, so the turn ends, and the next prompt has it. */
  async #isApproved(question: string, call: string): Promise<boolean> {
    const { context, options, number } = this.#setup;
    if (question === this.#granted) {
      this.#granted = undefined;
      return true;
    }
    // A turn that is repeated after a crash may have other files, so the answers of an earlier attempt do not apply.
    const ask = { key: `call ${number}.${context.attempt}.${++this.#asks}`, question, call };
    await this.#showApproval(ask, 'waiting');
    const decision = decisionOf(context, ask);
    const approved = Promise.race([decision.then(({ approved }) => approved), this.#interrupted.promise]);
    const isApproved = (await within(options.holdMs, approved)) && (await approved) === true;
    if (isApproved && this.#interruption === undefined) {
      await this.#showApproval(ask, 'approved');
      return true;
    }
    this.#interruption = { kind: 'asked', ask };
    this.#interrupted.resolve();
    return false;
  }

  #showApproval({ key, call }: Ask, state: 'waiting' | 'approved' | 'refused'): Promise<void> {
    const data = { toolCallId: call, task: this.#setup.context.id, key, state };
    return this.#transcript.emit({ type: 'data-approval', id: call, data });
  }

  async #explain(error: unknown, program: Program): Promise<unknown> {
    if (error instanceof ReferenceFailure || isMusterError(error)) return error;
    const code = propertyOf(error, 'code');
    if (typeof code !== 'number') {
      // Such as an error of the function `approve`.
      if (!program.connection.signal.aborted) return error;
      await within(1000, program.exited);
      return this.#failure(program, program.ending ?? `broke the connection (${errorMessage(error)})`);
    }
    const data = propertyOf(error, 'data');
    const what = `answered with an error: ${errorMessage(error)}${data == null ? '' : ` ${JSON.stringify(data)}`}`;
    return this.#failure(program, what, code === AUTHENTICATION_REQUIRED);
  }

  #failure(program: Program, what: string, lacksCredentials = false): ReferenceFailure {
    const { options, environment } = this.#setup;
    const stderr = environment.hide(program.stderr).trim().slice(-600);
    return new ReferenceFailure(lacksCredentials ? 'CODER_MISCONFIGURED' : 'CODER_FAILED', {
      why: `The coding agent ${quoted(options.command[0])} ${environment.hide(what).slice(0, 600)}.${stderr && ` Its error output ends with ${JSON.stringify(stderr)}.`}`,
      effect: 'The changes of this turn were discarded.',
      next: lacksCredentials
        ? 'Its home directory is empty, so pass its credentials with `inheritEnv`. Some programs also need `authMethod`.'
        : 'Check that `command` starts it in its ACP mode, and that `env` and `inheritEnv` have what it needs.',
    });
  }
}
