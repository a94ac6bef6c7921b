// Follows each tool call from the answer that asks for it, through the SDK, to the prompt that reports its result.
//
// Invariant: the model is told what happened. The SDK derives a replayed call again from today's tools, and may reject
// a call that has finished, or accept one that it had rejected. The history overrules it.

import { propertyOf } from '../../base/errors/record.js';
import { canonical } from '../../base/json/digest.js';
import type { Steps } from '../../core/adapter/index.js';
import { Chunks, reportRejected, toolError } from './chunks.js';
import { Corrections } from './corrections.js';
import type { EarlierWork } from './earlier-work.js';
import { enclosingCall } from './enclosing.js';
import { exactDigest } from './exact.js';
import { parsedInput, streamIdOf } from './history/tool-calls.js';
import { conversationOf, earlierWorkOf } from './in-chat.js';
import { refusedForApproval, refusedInSubAgent } from './page-refusals.js';
import { PageWait, pageStep } from './page-wait.js';
import type { Pipe } from './pipe.js';
import { type Message, type ModelRequest, type Part, type ToolCallPart, toolCallsIn } from './protocol.js';
import type { Records } from './records.js';
import { type Offer, offerOf, StandIns } from './stand-ins.js';
import type { ModelRecord, Rejected } from './step-records.js';
import { type Caller, type Requested, ToolRun } from './tool-run.js';
import { modelStep, positionOf, type Turn } from './turn.js';
import { CLOSING_TEXTS } from './web/closing.js';

/** A call that the SDK has not executed. */
export interface Pending extends Requested {
  part: ToolCallPart;
  /** The digest of the user's messages. */
  readonly asked: string;
  /** The tool of its name in the request. */
  readonly offer: Offer | undefined;
  /** Whether a sub-agent has asked for it. */
  readonly isNested: boolean;
  readonly next: string;
  /** How far the SDK has taken it. The SDK does not ask for 'cleared' if its setting `toolApproval` decides. */
  readonly stages: Set<'parsed' | 'cleared'>;
  /** The array with which the SDK has parsed it. Nothing else tells equal calls of concurrent loops apart. */
  messages?: Caller['messages'];
  needsApproval?: boolean;
}

/** An answer with tool calls. */
interface Open {
  readonly turn: Turn;
  readonly calls: readonly Pending[];
  readonly promptLength: number;
  readonly scope: string | undefined;
  /** All its calls had ended when it arrived. */
  readonly isPast: boolean;
}

/** A request as the model receives it. */
export interface Received {
  readonly request: ModelRequest;
  /** Set if the prompt ends with the results of the tools that this turn asked for. */
  readonly previous?: Pick<Open, 'turn' | 'isPast'>;
  readonly rejected?: Rejected | undefined;
}

export class ToolCalls {
  readonly standIns = new StandIns();
  readonly corrections = new Corrections();
  /** Set in the turn of a chat. */
  earlier: EarlierWork | undefined;
  #ofTurn: Promise<EarlierWork | undefined> | undefined;
  readonly #steps: Steps;
  readonly #records: Records;
  readonly #open = new Set<Open>();
  readonly #pending = new Set<Pending>();
  /** The ids of the calls that a prompt has reported as rejected. */
  readonly #invalid = new Set<string>();
  readonly #unrequested = new Map<string, { readonly count: number; readonly pass: object | undefined }>();

  constructor(steps: Steps, records: Records) {
    this.#steps = steps;
    this.#records = records;
  }

  /** `request`: as the SDK sent it. `pipe`: set if the application's stream shows the answer. */
  answered(
    turn: Turn,
    request: ModelRequest,
    { answer, prompt: digests, emitted, aside, reusedIds, isReplayed }: ModelRecord & { readonly isReplayed: boolean },
    pipe?: Pipe,
  ): void {
    const parts = toolCallsIn(answer.content);
    if (parts.length === 0) return;
    const { prompt, abortSignal } = request;
    const asked = userTextDigest(prompt);
    const round = { signal: abortSignal, running: 0 };
    const next = modelStep(positionOf({ ...turn, round: turn.round + 1 }));
    const calls = parts.map(
      (part, i): Pending => ({
        part,
        position: `${positionOf(turn)}/${i + 1}`,
        streamId: (emitted ?? pipe) && streamIdOf(this.#steps.context.id, positionOf(turn), part.toolCallId),
        pipe,
        round,
        isIdReused: reusedIds?.includes(part.toolCallId),
        recordsInput: digests.request !== undefined,
        asked,
        offer: offerOf(request.tools?.find(({ name }) => name === part.toolName)),
        next,
        isNested: enclosingCall(this.#steps.context) !== undefined,
        stages: new Set(),
      }),
    );
    const toPage = this.earlier !== undefined && pipe?.isLive && !aside ? pipe : undefined;
    // At level 0.2, a loop ended at such calls, and its code may have continued.
    const hasEndedLoop = isReplayed && this.#steps.beganAtLevel02 && !this.#steps.knows(pageStep(positionOf(turn)));
    for (const call of calls.filter(({ offer }) => offer?.isForPage && !hasEndedLoop)) {
      // The page runs a call as soon as it sees it, so this cannot wait until the SDK executes the tool.
      call.replacement = this.#insteadOfPage(call, toPage !== undefined);
      if (call.replacement !== undefined) toPage?.keepFromPage(call.streamId!);
    }
    if (toPage !== undefined && !hasEndedLoop) this.#addPageWait(positionOf(turn), calls, toPage);
    const runs = calls.map((call) => this.run(call.part.toolName, call));
    for (const [i, run] of runs.entries())
      if (run.hasEnded) this.standIns.expect(request, parts[i]!, run.recordedInput());
    for (const call of calls) this.#pending.add(call);
    const isPast = runs.every((run) => run.hasEnded);
    this.#open.add({ turn, calls, promptLength: prompt.length, scope: this.#steps.scope(), isPast });
  }

  /** For any task in the tree of a chat's turn. */
  async earlierInTree(): Promise<EarlierWork | undefined> {
    if (this.earlier !== undefined) return this.earlier;
    this.#ofTurn ??= this.#steps.holding(earlierWorkOf(this.#steps.context)).catch(this.#steps.abort);
    return this.#ofTurn;
  }

  /** Whether a tool without execute() counts as one of a chat's page. */
  get guardsPageTools(): boolean {
    return this.earlier !== undefined || conversationOf(this.#steps.context) !== undefined;
  }

  #insteadOfPage({ part, round, offer, isNested }: Pending, reachesPage: boolean): Pending['replacement'] {
    const name = part.toolName;
    if (isNested || this.earlier === undefined) return refusedInSubAgent(name);
    if (!reachesPage) return undefined;
    if (offer!.alwaysNeedsApproval) return refusedForApproval(name);
    return this.earlier!.takeCall({ name, input: parsedInput(part) }, round);
  }

  #addPageWait(position: string, calls: readonly Pending[], pipe: Pipe): void {
    const streamed = calls.map(({ streamId, offer, replacement }) => ({
      id: streamId!,
      isForPage: offer?.isForPage === true && replacement === undefined,
    }));
    const wait = new PageWait(this.#steps, pipe, position, streamed);
    for (const call of calls) if (wait.includes(call.streamId!)) call.page = wait;
    wait.replayIfClosed().catch(this.#steps.abort);
  }

  /** Whether the SDK is about to process a call of this tool that is meant for the page. */
  hasPageCall(offer: Offer): boolean {
    return [...this.#pending].some((call) => call.offer === offer && (call.page ?? call.replacement) !== undefined);
  }

  /** Finds the answer that a request continues, and corrects its prompt. Call it after Steps.recorded(). */
  async receive(sent: ModelRequest, keyed: string | undefined): Promise<Received> {
    const previous = this.#answeredBy(sent.prompt, keyed);
    const rejected = previous && (await this.#close(previous, sent.prompt));
    const request = { ...this.standIns.withoutMarks(sent), prompt: this.corrections.applyTo(sent.prompt) };
    return { request, ...(previous && { previous, rejected }) };
  }

  /** The call that the SDK is processing. `offer`: the tool that it has chosen. */
  find(name: string, input: unknown, caller: Caller, offer?: Offer, stage?: 'parsed' | 'cleared'): Pending | undefined {
    const { toolCallId, messages = [] } = caller;
    // Some providers use the same ids in every answer, so the id alone does not identify the conversation.
    return best(
      [...this.#pending].filter(({ part, stages }) => part.toolCallId === toolCallId && !(stage && stages.has(stage))),
      (call) => call.offer === offer,
      ({ page, replacement }) => (page ?? replacement) !== undefined,
      ({ part }) => part.toolName === name,
      ({ part }) => hasInput(part, input),
      ({ asked }) => asked === userTextDigest(messages),
      (call) => call.messages === messages,
    );
  }

  /** The SDK executes a tool. Throws if the model has already been told that this call did not run. */
  take(name: string, input: unknown, caller: Caller, offer: Offer | undefined): ToolRun {
    const call = this.find(name, input, caller, offer) ?? this.#repaired(name, caller);
    if (call === undefined) return this.run(name, this.#unrequestedCall(name, input));
    const run = this.run(name, call);
    if (!run.isKnown && this.#steps.ended(call.next) !== undefined)
      throw new Error(String(this.#rejectionOf(call)?.value ?? `The call of tool '${name}' was rejected.`));
    this.#pending.delete(call);
    return run;
  }

  run(name: string, call: Requested): ToolRun {
    return new ToolRun(this.#steps, this, name, call);
  }

  /** The tool of a call that `toolApproval` has kept from running, and of which the model was not told. */
  withheldTool(): string | undefined {
    return [...this.#pending].find(
      ({ stages, round, offer }) =>
        !offer?.isForPage && stages.has('parsed') && !stages.has('cleared') && !round?.signal?.aborted,
    )?.part.toolName;
  }

  /**
   * The code has returned. A loop that ended at an invalid call has reported it to no model, and so not to the stream,
   * whose readers would take it for a call that the page is to run.
   */
  reportUnexecuted(): void {
    for (const call of this.#pending) {
      const { streamId, offer, isNested, pipe, part } = call;
      if (streamId === undefined || offer === undefined || isNested || pipe !== undefined) continue;
      if (this.run(part.toolName, call).isKnown) continue;
      void new Chunks(this.#steps.context).emitResult(toolError(streamId, CLOSING_TEXTS.unexecuted));
    }
  }

  /** A repair has asked the model again, and the SDK executes the new call under the id of the invalid one. */
  #repaired(name: string, { toolCallId = '' }: Caller): Pending | undefined {
    if (!this.#invalid.delete(toolCallId)) return undefined;
    const call = [...this.#pending].findLast(
      ({ part, offer, recordsInput }) => recordsInput && !offer && part.toolName === name,
    );
    if (call !== undefined) call.part = { ...call.part, toolCallId };
    return call;
  }

  /** The code calls the tool itself, or uses a model that is not durable. */
  #unrequestedCall(name: string, input: unknown): Requested {
    const digest = exactDigest([this.#steps.scope(), name, input]).slice(0, 12);
    const [before, pass] = [this.#unrequested.get(digest), this.#steps.pass()];
    const count = before !== undefined && before.pass === pass ? before.count + 1 : 1;
    this.#unrequested.set(digest, { count, pass });
    return { position: `${digest}/${count}`, streamId: undefined };
  }

  #answeredBy(prompt: readonly Message[], keyed: string | undefined): Open | undefined {
    if (prompt.at(-1)?.role !== 'tool') return undefined;
    const sent = lastCallsIn(prompt);
    const ids = (parts: readonly ToolCallPart[]): string => canonical(parts.map(({ toolCallId }) => toolCallId));
    // A replay may skip the calls of another scope.
    const scope = this.#steps.scope();
    const open = best(
      [...this.#open].filter((each) => each.scope === scope && ids(each.calls.map(({ part }) => part)) === ids(sent)),
      ({ turn }) => keyed !== undefined && turn.prompt.keyed === keyed,
      ({ promptLength, turn }) =>
        exactDigest(this.corrections.applyTo(prompt.slice(0, promptLength))) === turn.prompt.all,
      ({ calls }) => calls.every(({ part }, i) => hasInput(part, sent[i]!.input)),
      ({ calls }) => calls.every((call) => !this.#pending.has(call) && this.run(call.part.toolName, call).hasEnded),
    );
    if (open !== undefined) this.#open.delete(open);
    return open;
  }

  /** Settles the calls that the SDK has answered with an error of its own, for example because their input was invalid. */
  async #close({ calls }: Open, prompt: readonly Message[]): Promise<Rejected | undefined> {
    const [sent, results] = [lastCallsIn(prompt), prompt.at(-1)!.content as readonly Part[]];
    const skipped = calls.filter((call) => this.#pending.delete(call));
    const rejected: Record<number, Part> = {};
    const settle = async (call: Pending): Promise<void> => {
      const { toolCallId, toolName } = call.part;
      const place = calls.indexOf(call);
      const derived = results.find((part) => part.toolCallId === toolCallId)?.output as Part | undefined;
      if (derived === undefined || !['error-text', 'execution-denied'].includes(derived.type)) return;
      const run = this.run(toolName, call);
      let output: Part;
      if (run.hasEnded) output = await run.retell(sent[place]!.input);
      // It may have taken effect, and the model would call it again.
      else if (run.hasStarted) return this.#records.stop(run.step('tool'));
      else {
        output = rejected[place + 1] = this.#rejectionOf(call) ?? derived;
        this.#invalid.add(toolCallId);
        await run.withdraw();
        if (call.pipe === undefined) await reportRejected(this.#steps, call, output);
      }
      this.corrections.addOutput(sent[place]!, derived, output);
    };
    for (const [place, { part, told }] of calls.entries()) {
      const derived = results.find(({ toolCallId }) => toolCallId === part.toolCallId)?.output as Part | undefined;
      if (told !== undefined && derived?.type === 'error-text')
        this.corrections.addOutput(sent[place]!, derived, { ...derived, value: told });
    }
    await Promise.all(skipped.map(settle));
    return Object.keys(rejected).length > 0 ? rejected : undefined;
  }

  #rejectionOf({ next, position }: Pending): Part | undefined {
    const rejected = propertyOf(this.#steps.ended(next)?.output, 'rejected') as Rejected | undefined;
    return rejected?.[Number(position.split('/').at(-1))];
  }
}

const lastCallsIn = (prompt: readonly Message[]): ToolCallPart[] =>
  toolCallsIn(prompt.findLast(({ role }) => role === 'assistant')?.content ?? []);

/** The first of the candidates that remain when each preference is applied that some of them meet. */
function best<T>(candidates: readonly T[], ...preferences: ((candidate: T) => boolean)[]): T | undefined {
  let left = candidates;
  for (const isPreferred of preferences) {
    const preferred = left.length > 1 ? left.filter(isPreferred) : [];
    if (preferred.length > 0) left = preferred;
  }
  return left[0];
}

/** The same for the messages that a tool receives and for the prompt that the SDK makes of them. */
const userTextDigest = (messages: readonly Message[]): string =>
  exactDigest(
    messages
      .filter(({ role }) => role === 'user')
      .flatMap(({ content }) => (typeof content === 'string' ? content : content.flatMap(({ text }) => text ?? []))),
  );

/** Whether `input` has the fields that the model wrote. A schema may have added defaults. */
function hasInput(call: ToolCallPart, input: unknown): boolean {
  const fields = Object.entries(Object(parsedInput(call)));
  return fields.every(([name, value]) => canonical(value) === canonical(propertyOf(input, name)));
}
