// The steps of one tool call: its input, its approval, its code or task, and its chunks.
//
// Invariant: each stage reads the history first, since the code may have changed while the call waited. A call that has
// ended needs no tool at all.

import { inspect } from 'node:util';
import type { RetryPolicy } from '../../base/async/retry.js';
import { errorMessage, errorRecord } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import { mapValues } from '../../base/objects.js';
import { decodeValue, historiesOf } from '../../core/adapter/history.js';
import {
  type ApprovalStepOptions,
  type Decision,
  decisionIn,
  isControlError,
  type Named,
  outputOf,
  type Steps,
  scopeOfStep,
  taskOf,
  taskResult,
} from '../../core/adapter/index.js';
import { CHAT_SOURCE } from '../../core/queue/task/untrusted/contract.js';
import { afterWait, inRound, type Round } from './aborts.js';
import { uniqueCallId } from './call-ids.js';
import { Chunks, isPublicError, linkSubtask, toolError, toolOutput } from './chunks.js';
import type { Corrections } from './corrections.js';
import type { EarlierWork } from './earlier-work.js';
import { enclosingCall, inCall } from './enclosing.js';
import { asJson, copyOf, type Exact, fingerprintOf, fromExact, isPlain, toExact } from './exact.js';
import { outcomeOfStep, parsedInput, streamIdOf } from './history/tool-calls.js';
import { effectsText, toolFailureOf } from './history/tool-failures.js';
import { conversationOf, turnOf } from './in-chat.js';
import { ToolFailed } from './models/errors.js';
import { waitInsideTool } from './nested-wait.js';
import type { PageWait } from './page-wait.js';
import type { Pipe } from './pipe.js';
import { outsidePipes } from './pipes.js';
import type { Message, Part, ToolCallPart } from './protocol.js';
import type { Recorded } from './stand-ins.js';
import type { Outcome, ToolRecord } from './step-records.js';

/** Leaves room for the position in the 90 characters of a step's name. */
const NAME_IN_STEP = 32;
/** Precedes the name of a tool in the name of its task. */
const TOOL_TASK = 'tool ';
/** A larger result of toModelOutput() is usually an image, which the step would store twice. */
const MAX_TOLD_CHARACTERS = 32_000;
/** How long an idle source may keep a call from running, or from asking a person, because it has not shown the call. */
const UNSHOWN_MS = { tool: 200, approval: 2000 };

/** The key of a tool's retry policy. A tool without one is called once, and the model is told its error. */
export const RETRY = Symbol('retry');

export type ToolApproval = Pick<ApprovalStepOptions, 'expiresMs' | 'risk'>;

/** What the SDK passes to a tool about its call. */
export interface Caller {
  readonly toolCallId?: string;
  readonly messages?: readonly Message[];
}

/** The second argument of a tool's functions. */
export interface CallOptions extends Caller {
  readonly abortSignal?: AbortSignal | undefined;
  readonly idempotencyKey?: string;
}

/** The parts of the SDK's tools that Muster uses. */
export interface Tool {
  readonly [RETRY]?: RetryPolicy;
  readonly type?: string;
  readonly inputSchema?: unknown;
  readonly providerOptions?: object;
  readonly execute?: (input: unknown, options: CallOptions) => unknown;
  readonly needsApproval?: boolean | ((input: unknown, options: CallOptions) => unknown);
  readonly onInputAvailable?: (options: CallOptions & { readonly input: unknown }) => unknown;
  readonly toModelOutput?: (result: {
    toolCallId: unknown;
    input: unknown;
    output: unknown;
  }) => Part | PromiseLike<Part>;
}

/** A tool as ai.tools() received it. */
export interface Definition {
  readonly tool: Tool;
  readonly approval?: ToolApproval | undefined;
  /** Set if a call is a task. `inputOf`: converts what the model wrote. */
  readonly task?: { readonly capability: Named; inputOf(written: unknown): unknown };
}

export interface Requested {
  readonly position: string;
  /** Its id in the task's stream. Undefined if the model's answer was not emitted. */
  readonly streamId: string | undefined;
  /** Set if the application's stream shows the call and its result. */
  readonly pipe?: Pipe | undefined;
  /** The following are unset if no durable model has asked for the call. */
  readonly part?: ToolCallPart;
  readonly round?: Round;
  /** An earlier call in the task had its id. */
  readonly isIdReused?: boolean | undefined;
  /** The step of the model call that reports its result. */
  readonly next?: string;
  /** Set by a failure: what the model is told instead of the error that the SDK and the stream get. */
  told?: string;
  /** The history has its input, unless that is what the model wrote. Older histories have it only with a result. */
  readonly recordsInput?: boolean;
  /** The setting `toolApproval` asks for a person. */
  readonly needsApproval?: boolean;
  /** Set if the page of a chat runs the call. */
  page?: PageWait | undefined;
  /** Set instead if the page must not run it. */
  replacement?: (() => unknown) | undefined;
}

type Kind = 'abort' | 'answer' | 'approve' | 'ask' | 'check' | `input${number | ''}` | 'policy' | 'report' | 'tool';

const NOT_APPROVED = {
  expired: 'nobody approved it in time',
  refused: 'a person refused it',
  approved: 'a person approved it only with other input',
};

/** What the model is told about a call that was not approved. */
class NotApproved extends Error {
  constructor({ outcome }: Decision, comment: string | undefined) {
    super(`The tool was not called, because ${NOT_APPROVED[outcome]}${comment ? `: ${comment}` : '.'}`);
  }
}

/** What an approver's data has that the input does not, as JSON. An approval of level 0.2 may have unrelated data. */
function editsOf(input: unknown, data: unknown, { beganAtLevel02 }: Steps): string | undefined {
  if (data === undefined || data === null || (beganAtLevel02 && !isPlain(data))) return undefined;
  if (!isPlain(data)) return fingerprintOf(data) === fingerprintOf(input) ? undefined : JSON.stringify(data);
  const given = new Map(Object.entries(Object(input)).map(([name, value]) => [name, fingerprintOf(value)]));
  const stated = Object.entries(data).filter(([name]) => !beganAtLevel02 || given.has(name));
  const edits = stated.filter(([name, value]) => given.get(name) !== fingerprintOf(value));
  return edits.length === 0 ? undefined : JSON.stringify(Object.fromEntries(edits));
}

/** What the tool calls of a task have in common. */
interface Shared {
  readonly corrections: Corrections;
  earlierInTree(): Promise<EarlierWork | undefined>;
}

export class ToolRun {
  readonly #steps: Steps;
  readonly #shared: Shared;
  readonly #name: string;
  readonly #call: Requested;

  constructor(steps: Steps, shared: Shared, name: string, call: Requested) {
    this.#steps = steps;
    this.#shared = shared;
    this.#name = name;
    this.#call = call;
  }

  step(kind: Kind): string {
    return `${kind} ${this.#name.slice(0, NAME_IN_STEP)} ${this.#call.position}`;
  }

  /** Whether the history has its result, its error, or the refusal of its approval. */
  get hasEnded(): boolean {
    const ended = (kind: Kind) => this.#steps.ended(this.step(kind));
    return ended('tool') !== undefined || ended('approve')?.output === false || ended('check')?.error !== undefined;
  }

  /** Whether its code has run or its task exists. */
  get hasStarted(): boolean {
    return this.#steps.knows(this.step('tool'));
  }

  /** Whether the SDK has ever passed it to its tool. */
  get isKnown(): boolean {
    return this.hasStarted || this.hasEnded;
  }

  /** The input of a call that has ended. */
  recordedInput(): Recorded {
    const { part, recordsInput } = this.#call;
    const result = this.#steps.ended(this.step('tool'));
    const isRecord = result?.kind === 'step' && result.error === undefined;
    const entry = isRecord ? result : this.#steps.ended(this.#inputSteps().at(-1) ?? '');
    if (entry !== undefined) return fromExact(decodeValue(entry) as Exact<{ input: unknown }>);
    return recordsInput ? { input: parsedInput(part!) } : undefined;
  }

  /** `parsed`: the input as the SDK has it. */
  perform(definition: Definition, parsed: unknown, options: CallOptions): Promise<Outcome> {
    const steps = this.#steps;
    return inRound(steps, this.#call.round, this.step('abort'), async () => {
      try {
        const input = await this.#input(definition.tool, parsed);
        const { round, page, streamId } = this.#call;
        let { abortSignal } = options;
        let replacement = conversationOf(steps.context) ? await this.#earlierCall() : undefined;
        if (page !== undefined)
          abortSignal = await afterWait(steps, round, abortSignal, async () => {
            const result = await page.resultOf(streamId!);
            replacement = () => ('errorText' in result ? Promise.reject(ToolFailed(result.errorText)) : result.output);
          });
        else if (replacement === undefined && (await this.#needsApproval(definition, input, options)))
          abortSignal = await afterWait(steps, round, abortSignal, () => this.#approve(definition, input));
        const chosen = replacement
          ? { tool: { execute: replacement, toModelOutput: definition.tool.toModelOutput } }
          : definition;
        return await this.#execute(chosen, input, { ...options, abortSignal });
      } catch (error) {
        // The SDK would pass any error on to the model, and continue the loop.
        if (this.#endsAttempt(error)) return steps.abort(error);
        if (!(error instanceof NotApproved)) throw await this.#fail(error);
        await this.#report((toolCallId) => ({ type: 'tool-output-denied', toolCallId }));
        throw error;
      }
    });
  }

  /** In a chat, a loop inside a tool fails like any sub-agent, and the outer model answers the user. */
  #endsAttempt(error: unknown): boolean {
    const { context } = this.#steps;
    const survives = conversationOf(context) !== undefined;
    return context.signal.aborted || isControlError(error, survives ? 'MODEL_CALL_FAILED' : undefined);
  }

  /** The code that replaces the tool, if an earlier turn of a chat has made this call. */
  async #earlierCall(): Promise<(() => unknown) | undefined> {
    const { part, round, page, replacement } = this.#call;
    if ((page ?? replacement) !== undefined) return replacement;
    const called = part ? { name: this.#name, input: parsedInput(part) } : { name: this.step('tool') };
    return (await this.#shared.earlierInTree())?.takeCall(called, round);
  }

  /** What the model was told about a call that has ended. */
  retell(parsed: unknown): Promise<Part> {
    return this.perform({ tool: {} }, parsed, {}).then(
      ({ output, told }) => told ?? modelOutputOf(output),
      (error) =>
        isControlError(error)
          ? Promise.reject(error)
          : { type: 'error-text', value: this.#call.told ?? errorMessage(error) },
    );
  }

  /** The call will not run, so it needs no approval. */
  async withdraw(): Promise<void> {
    const key = this.step('approve');
    if (!this.#steps.hasBegun(key) || this.#steps.ended(key) !== undefined) return;
    await this.#steps.discard(key);
    await this.#reportApproval('withdrawn');
  }

  #inputSteps(): string[] {
    const names: string[] = [];
    while (this.#steps.ended(this.#inputStep(names.length))) names.push(this.#inputStep(names.length));
    return names;
  }

  #inputStep(index: number): string {
    return this.step(`input${index === 0 ? '' : index + 1}`);
  }

  /** A schema may generate values, such as an id. They are recorded, and hold until a deployment changes the fields, or their meaning. */
  async #input(tool: Tool, parsed: unknown): Promise<unknown> {
    const [steps, { part }] = [this.#steps, this.#call];
    if (part === undefined) return parsed;
    const names = this.#inputSteps();
    let earlier: ConvertedInput | undefined;
    for (const name of names) earlier = fromExact(decodeValue(await steps.recall(name)) as Exact<ConvertedInput>);
    const code = digestOf(String(tool.execute)).slice(0, 8);
    // A call that a crash has interrupted keeps its input.
    const holds = (recorded: ConvertedInput): boolean =>
      fieldsOf(recorded.input) === fieldsOf(parsed) &&
      (steps.hasBegun(this.step('tool')) ||
        !isConvertedDifferently(parsedInput(part), parsed, recorded.input, (recorded.code ?? code) !== code));
    let input = parsed;
    if (this.hasEnded) input = (this.recordedInput() ?? { input }).input;
    else if (earlier !== undefined && holds(earlier)) input = restored(parsed, earlier.input);
    else if (earlier !== undefined || fingerprintOf(parsed) !== fingerprintOf(parsedInput(part)))
      await steps.code(this.#inputStep(names.length), async () => {
        await this.#showRepaired(tool, part, input);
        return toExact({ input, code });
      });
    if (input !== parsed) this.#shared.corrections.addInput(part.toolCallId, parsed, input);
    return input;
  }

  /** The stream has the input that the model wrote. If the schema rejects that, the SDK has repaired the call. */
  async #showRepaired({ inputSchema }: Tool, part: ToolCallPart, input: unknown): Promise<void> {
    const { streamId: toolCallId, pipe } = this.#call;
    if (toolCallId === undefined || pipe !== undefined || !isJson(input)) return;
    if (await isAccepted(inputSchema, parsedInput(part))) return;
    const chunk = { type: 'tool-input-available', toolCallId, toolName: this.#name, input, dynamic: part.dynamic };
    await new Chunks(this.#steps.context).emit(chunk);
  }

  async #needsApproval({ tool, approval }: Definition, input: unknown, options: CallOptions): Promise<boolean> {
    const steps = this.#steps;
    const needs = approval !== undefined || this.#call.needsApproval || tool.needsApproval;
    const [policy, check] = [this.step('policy'), this.step('check')];
    if (steps.ended(policy) !== undefined) await steps.recall(policy);
    if (steps.ended(check) !== undefined || (typeof needs === 'function' && !this.isKnown)) {
      const isNeeded = async () => Boolean(await (needs as Extract<typeof needs, object>)(input, options));
      if (await steps.code(check, isNeeded)) return true;
    }
    return steps.hasBegun(this.step('approve')) || (needs === true && !steps.hasBegun(this.step('tool')));
  }

  async #approve({ approval }: Definition, input: unknown): Promise<void> {
    const steps = this.#steps;
    const key = this.step('approve');
    if (this.#call.pipe !== undefined && !steps.hasBegun(key)) await this.#shown(UNSHOWN_MS.approval);
    await this.#reportApproval('waiting', input);
    // Otherwise the engine would ask again if the question or the risk has changed.
    const isPast = steps.ended(key) !== undefined && (this.hasEnded || steps.hasBegun(this.step('tool')));
    const decision = isPast
      ? decisionIn(await steps.recall(key))
      : await this.#decision(key, {
          ...approval,
          question: `Call ${this.#name} with ${shown(input, this.#call.part)}?`,
        });
    await this.#reportApproval(decision.outcome);
    if (!decision.approved) throw new NotApproved(decision, await this.#reasonFor(decision));
    const edits = isPast ? undefined : editsOf(input, decision.data, steps);
    if (edits !== undefined) throw new NotApproved(decision, edits);
  }

  #decision(key: string, options: ApprovalStepOptions): Promise<Decision> {
    const steps = this.#steps;
    const isNested = conversationOf(steps.context) && enclosingCall(steps.context) && steps.ended(key) === undefined;
    const decision = steps.decision(key, options);
    return isNested ? waitInsideTool(steps, decision) : decision;
  }

  /** In a chat, the model would repeat a staff member's reason to the user. */
  async #reasonFor({ comment, by }: Decision): Promise<string | undefined> {
    const { context } = this.#steps;
    if (comment === undefined || conversationOf(context) === undefined) return comment;
    const turn = await this.#steps.holding(turnOf(context)).catch(this.#steps.abort);
    return turn !== undefined && by === turn.user ? comment : undefined;
  }

  /** Resolves to the error for the SDK, which passes it to the application's stream. */
  async #fail(error: unknown): Promise<unknown> {
    const [steps, call] = [this.#steps, this.#call];
    const { context } = steps;
    const failure = conversationOf(context) && !call.round?.signal?.aborted && toolFailureOf(errorRecord(error));
    const shown = failure ? errorForUser(failure.forUser, error) : error;
    if (call.streamId !== undefined && isPublicError(shown)) call.pipe?.showError(call.streamId);
    const effects = await this.#report((id) => toolError(id, shown), this.#effects());
    if (failure || effects) call.told = (failure ? failure.forModel : errorMessage(error)) + (effects ?? '');
    return shown;
  }

  /** Reads what the sub-agent of a failed call has done. Undefined if it has none, or the model has been told without it. */
  #effects(): (() => Promise<string>) | undefined {
    const [steps, { next }] = [this.#steps, this.#call];
    const entry = steps.ended(this.step('tool'));
    if (entry === undefined || next === undefined) return undefined;
    if (steps.hasBegun(next) && !steps.knows(this.step('report'))) return undefined;
    const progress = steps.progress();
    if (entry.kind !== 'task' && ![...progress.steps.values()].some(({ within }) => within === entry.name))
      return undefined;
    const { client, id } = steps.context;
    return async () => effectsText((await outcomeOfStep(historiesOf(client), id, progress, entry.name)).inner);
  }

  async #execute({ tool, task }: Definition, input: unknown, options: CallOptions): Promise<Outcome> {
    const steps = this.#steps;
    const step = this.step('tool');
    const recorded = steps.ended(step);
    const failed = (error: unknown): never => {
      if (!this.#endsAttempt(error)) steps.reportToolError(this.#name, error);
      throw error;
    };
    if (recorded === undefined && this.#call.pipe !== undefined) await this.#shown(UNSHOWN_MS.tool);
    // A cancellation drops the chunks that are not stored, and readers would conclude that the tool was not called.
    if (recorded === undefined && this.#call.streamId !== undefined)
      await steps.holding(Promise.resolve(outputOf(steps.context).stored()));
    await this.#relink(step);
    if (recorded === undefined ? task === undefined : recorded.kind === 'step')
      return fromExact(
        await steps.effect(
          step,
          (key) => outsidePipes(() => this.#runCode(tool, input, { ...options, idempotencyKey: key })).catch(failed),
          { of: 'tool' },
          tool[RETRY],
        ),
      );
    if (recorded === undefined) await this.#markChoice();
    const output =
      recorded === undefined
        ? await steps.task(step, task!.capability, task!.inputOf(input), this.#subtaskOptions()).catch(failed)
        : taskResult(await steps.recall(step), task?.capability);
    await this.#report((id) => toolOutput(id, output));
    return { output, told: null };
  }

  /** Outside text may have made the model choose this capability. A chat has chosen its tools for outside users. */
  async #markChoice(): Promise<void> {
    const { untrusted: mark, markUntrusted } = this.#steps.context;
    if (mark !== undefined && !mark.source.startsWith(CHAT_SOURCE)) await markUntrusted(mark.source);
  }

  async #runCode(tool: Tool, input: unknown, options: CallOptions): Promise<Exact<ToolRecord>> {
    const { context } = this.#steps;
    const streamId = this.#call.pipe === undefined ? this.#call.streamId : undefined;
    const chunks = new Chunks(context);
    const abortSignal = AbortSignal.any([context.signal, options.abortSignal ?? []].flat());
    const ownId = this.#call.isIdReused && { toolCallId: uniqueCallId(options.toolCallId!, this.#call.position) };
    // flow.step() refuses a step that its code begins synchronously, and the tool may begin one.
    await undefined;
    // A replay could not repeat a change of the input, which the SDK puts into later prompts.
    const output = await inCall(context, this.#call.streamId ?? enclosingCall(context), async () => {
      const outputs = await tool.execute!(copyOf(input), { ...options, ...ownId, abortSignal });
      if (!(Symbol.asyncIterator in Object(outputs))) return outputs;
      let last: unknown;
      for await (last of outputs as AsyncIterable<unknown>)
        if (streamId !== undefined) await chunks.emit({ ...toolOutput(streamId, last), preliminary: true });
      return last;
    });
    if (streamId !== undefined) await chunks.emitResult(toolOutput(streamId, output));
    const told = await toldBy(tool, { toolCallId: options.toolCallId, input, output });
    return toExact({ tool: this.#name, input, output, ...(told !== undefined && { told }) });
  }

  #shown(idleMs: number): Promise<void> | undefined {
    return this.#call.pipe?.reach(this.#call.streamId!, idleMs);
  }

  /** A replay does not submit the task of a call again, but a stream that it rebuilds needs the link to that task. */
  async #relink(step: string): Promise<void> {
    const [steps, { pipe, streamId }] = [this.#steps, this.#call];
    if (pipe === undefined || streamId === undefined) return;
    const wait = steps.progress().waits.get(step);
    const task = wait?.for === 'task' ? wait.target : steps.ended(step)?.task;
    if (task === undefined) return;
    if (!outputOf(steps.context).isResumed) await this.#shown(UNSHOWN_MS.tool);
    await linkSubtask(steps.context, streamId, task, true);
  }

  #subtaskOptions() {
    const { context } = this.#steps;
    const call = this.#call.streamId ?? enclosingCall(context);
    const step = `${TOOL_TASK}${this.#name}`;
    return call === undefined ? { step } : { step, beforeSubmit: (id: string) => linkSubtask(context, call, id) };
  }

  /**
   * The SDK's own request for an approval would make a chat send the answer as a new message, and so as a new task.
   * Readers keep the input of the first chunk.
   */
  async #reportApproval(state: 'waiting' | 'withdrawn' | Decision['outcome'], input?: unknown): Promise<void> {
    const [steps, { streamId, position, part, pipe }] = [this.#steps, this.#call];
    const { context } = steps;
    const [key, ask] = [this.step('approve'), this.step('ask')];
    if (streamId === undefined) {
      // A sub-agent asks in the chat even if it does not stream, unless its history began without that.
      const isTool = context.kind === 'task' && taskOf(context).message.step?.startsWith(TOOL_TASK);
      const isNew = state === 'waiting' && !steps.knows(key);
      if (!steps.knows(ask) && !(isNew && (isTool || enclosingCall(context) !== undefined))) return;
    }
    const toolCallId = streamId ?? streamIdOf(context.id, position, '');
    const data = {
      toolCallId,
      task: context.id,
      key,
      state,
      toolName: this.#name,
      // Readers take it from the application's stream, whose transforms may have masked it.
      ...(pipe === undefined && { input: isJson(input) ? input : shown(input, part) }),
    };
    const emit = () => new Chunks(context).emit({ type: 'data-approval', id: toolCallId, data });
    const step = state === 'waiting' ? ask : this.step('answer');
    if (context.kind !== 'task') return steps.code(step, emit).catch(steps.abort);
    const output = outputOf(context);
    const show = () => output.once(scopeOfStep(step), emit, step);
    // A replay rebuilds the application's stream, so the loss of this chunk must not count as a gap in it.
    await steps.code(step, pipe === undefined ? emit : show).catch(steps.abort);
    if (output.has(scopeOfStep(step))) return;
    // Redis has lost it.
    await this.#shown(UNSHOWN_MS.approval);
    await show();
  }

  /** Emits a chunk about the call in a step of its own, which also records the result of `read`. */
  async #report(chunk: (streamId: string) => Part, read?: () => Promise<string>): Promise<string | undefined> {
    const [steps, { streamId, pipe }] = [this.#steps, this.#call];
    const emits = streamId !== undefined && pipe === undefined;
    if (!emits && read === undefined) return undefined;
    const report = async (): Promise<string | undefined> => {
      if (emits) await new Chunks(steps.context).emit(chunk(streamId));
      return read?.();
    };
    return steps.code(this.step('report'), report).catch(steps.abort);
  }
}

/** Version 7 of the SDK shows the result of toString(), which would begin with the name of the class. */
const errorForUser = (text: string, cause: unknown): Error =>
  Object.defineProperty(ToolFailed(text, { cause }), 'toString', { value: () => text });

/** How the SDK passes on the result of a tool without toModelOutput(). */
export const modelOutputOf = (output: unknown): Part =>
  typeof output === 'string' ? { type: 'text', value: output } : { type: 'json', value: asJson(output) };

async function toldBy(
  tool: Tool,
  result: Parameters<NonNullable<Tool['toModelOutput']>>[0],
): Promise<ToolRecord['told']> {
  if (tool.toModelOutput === undefined) return null;
  try {
    const told = await tool.toModelOutput(result);
    return JSON.stringify(told).length <= MAX_TOLD_CHARACTERS ? told : undefined;
  } catch {
    // The effect must be recorded. The SDK calls the function again, and reports its error.
    return undefined;
  }
}

/** Whether a schema of the SDK, or a standard schema such as Zod's, accepts the value. */
async function isAccepted(schema: unknown, value: unknown): Promise<boolean> {
  const { '~standard': standard, validate } = Object(schema);
  try {
    const result = await (standard?.validate ?? validate)?.(value);
    return result?.issues === undefined && result?.success !== false;
  } catch {
    return false;
  }
}

const isJson = (value: unknown): boolean =>
  typeof value !== 'object' || value === null
    ? typeof value !== 'bigint'
    : 'toJSON' in value || ((isPlain(value) || Array.isArray(value)) && Object.values(value).every(isJson));

/** JSON would hide the content of a set, a map or an instance of a class, which a schema may have made. */
function shown(input: unknown, part: ToolCallPart | undefined): string {
  if (isJson(input)) return JSON.stringify(input);
  const whole = { depth: null, maxArrayLength: null, maxStringLength: null, breakLength: Infinity, compact: true };
  return `${inspect(input, whole)}${part === undefined ? '' : `, made from ${part.input}`}`;
}

/** The names of the fields at every depth. */
function fieldsOf(value: unknown): string {
  if (!isPlain(value) && !Array.isArray(value)) return '';
  const names = Object.keys(value).sort();
  return names
    .flatMap((name) => (Object(value)[name] === undefined ? [] : `${name}(${fieldsOf(Object(value)[name])})`))
    .join();
}

/** What a schema has made of a model's input. `code`: a checksum of the tool for which it did. */
interface ConvertedInput {
  readonly input: unknown;
  readonly code?: string;
}

/** Whether a value that the model wrote has lost its conversion, or has another one for other code. */
function isConvertedDifferently(written: unknown, today: unknown, recorded: unknown, hasNewCode: boolean): boolean {
  if (written === undefined || fingerprintOf(today) === fingerprintOf(recorded)) return false;
  if (![written, today].every((each) => isPlain(each) || Array.isArray(each)))
    return hasNewCode || fingerprintOf(today) === fingerprintOf(written);
  return Object.entries(Object(written)).some(([name, item]) =>
    isConvertedDifferently(item, Object(today)[name], Object(recorded)[name], hasNewCode),
  );
}

/** The recorded value, with those parts of today's that equal it: a record does not keep the class of an object. */
function restored(today: unknown, recorded: unknown): unknown {
  if (fingerprintOf(today) === fingerprintOf(recorded)) return today;
  if (Array.isArray(today)) return today.map((item, i) => restored(item, Object(recorded)[i]));
  if (!isPlain(today)) return recorded;
  return mapValues(today, (item, name) => restored(item, Object(recorded)[name]));
}
