// Gives each model call and tool call its position, from which its step is named.
//
// Invariant: a call receives a recorded result only if that result was recorded for the same call, in whatever order
// concurrent conversations make their calls. Each kind of call is therefore identified by what causes it:
//
//   the first call of a conversation   '2'       by its messages; the number is that of its first execution
//   a call with the results of tools   '2.3'     by the answer that asked for these tools
//   a tool call                        '2.3/1'   by its place in that answer
import { decodeValue } from '../agent/durable/values.js';
import { propertyOf } from '../base/errors/record.js';
import { canonical } from '../base/json/digest.js';
import { PromptChanged } from '../features/models/errors.js';
import type { StepEntry } from '../features/workflows/history.js';
import type { Round } from './aborts.js';
import { exactDigest } from './exact.js';
import { type Answer, type Message, type ModelRequest, type ToolCallPart, toolCallsIn } from './protocol.js';
import type { Steps } from './steps.js';

/** How long a call waits for another branch of the code to claim the step that has its number. */
const CLAIM_MS = 5000;

/** Digests of a prompt. A step records them instead of the prompt, which grows with every round. */
export interface PromptDigests {
  readonly all: string;
  /** Without the instructions, which a deployment may change in the middle of a conversation. First calls only. */
  readonly messages?: string;
  /** How many conversations began with the same prompt before this one. */
  readonly repeats?: number;
  /** The capability whose code began the conversation. */
  readonly by?: string | undefined;
  /** A concurrent conversation began with the same messages and other instructions. */
  hasRival?: true;
}

export interface Turn {
  readonly conversation: string;
  readonly round: number;
  readonly prompt: PromptDigests;
  /** The calls of the previous answer that the SDK has answered itself, for example because their input was invalid. */
  readonly skipped?: readonly (Requested & { readonly call: ToolCallPart })[];
}

export const positionOf = ({ conversation, round }: Turn): string =>
  round === 1 ? conversation : `${conversation}.${round}`;
export const modelStep = (position: string): string => `model ${position}`;

export interface Identity {
  readonly name?: string | undefined;
  readonly changedPrompt?: 'fail' | 'reuse' | undefined;
}

/** A tool call that a model has asked for. */
export interface Requested {
  readonly position: string;
  /** Its id in the task's stream. Undefined if the model's answer was not emitted. */
  readonly streamId: string | undefined;
  /** Unset if no durable model has asked for the call. */
  readonly round?: Round;
}

/** How far the SDK has taken a tool call. It does not ask for 'cleared' if its setting `toolApproval` decides. */
type Stage = 'parsed' | 'cleared';

/** A tool call that has not been executed. */
interface Pending extends Requested {
  readonly call: ToolCallPart;
  /** The digest of the user's messages. */
  readonly asked: string;
  readonly stages: Set<Stage>;
}

/** What the SDK tells a tool about its call. */
export interface Caller {
  readonly toolCallId?: string;
  readonly messages?: readonly Message[];
}

/** An answer with tool calls. */
interface Open {
  readonly turn: Turn;
  readonly calls: readonly ToolCallPart[];
  readonly promptLength: number;
  readonly scope: string | undefined;
}

/** A conversation that has called tools inside a step. The retry of that step resumes it. */
interface Loop {
  readonly turn: Turn;
  /** The execution of the step that had it last. */
  pass: object;
}

/** The first calls that are numbered together. */
interface Series {
  readonly prefix: string;
  /** The execution of a step or node that made the last call. */
  pass?: object | undefined;
  count: number;
  /** By digest: how many calls have sent the prompt. */
  readonly prompts: Map<string, number>;
  readonly taken: Set<string>;
  /** The calls of capabilities that had the task before it was handed off. */
  readonly foreign: ReadonlySet<string>;
  /** The recorded calls that the code has not made again. A step that the budget refused has no digests. */
  readonly unclaimed: Map<string, { readonly prompt: PromptDigests | undefined; readonly usesTools: boolean }>;
  readonly onClaimed: Map<string, () => void>;
}

export class Conversations {
  readonly #steps: Steps;
  readonly #series = new Map<string, Series>();
  readonly #open = new Set<Open>();
  readonly #requested = new Set<Pending>();
  /** The first calls that have no answer yet. */
  readonly #unanswered = new Set<PromptDigests>();
  readonly #unrequested = new Map<string, { readonly count: number; readonly pass: object | undefined }>();
  /** By the prefix of their series, and then by conversation. */
  readonly #loops = new Map<string, Map<string, Loop>>();
  /** By step: the errors of streamed calls whose answers the task needs. */
  readonly failedStreams = new Map<string, { readonly modelId: string; readonly error: unknown }>();

  constructor(steps: Steps) {
    this.#steps = steps;
  }

  /** Rejects with PROMPT_CHANGED. */
  async turnOf(prompt: readonly Message[], identity: Identity): Promise<Turn> {
    const all = exactDigest(prompt);
    const recorded = await this.#steps.recorded();
    const previous = this.#continued(prompt);
    if (previous !== undefined) return { ...previous, round: previous.round + 1, prompt: { all } };
    const prefix = [identity.name, this.#steps.scope()].map((part) => (part === undefined ? '' : `${part} `)).join('');
    this.#enter(prefix);
    const resumed = this.#resumed(prefix, all);
    if (resumed !== undefined) return resumed;
    const by = this.#steps.capability;
    const series = this.#series.get(prefix) ?? seriesOf(recorded, prefix, by);
    this.#series.set(prefix, series);
    series.pass = this.#steps.pass();
    const repeats = series.prompts.get(all) ?? 0;
    series.prompts.set(all, repeats + 1);
    const messages = exactDigest(prompt.filter(({ role }) => role !== 'system'));
    const first: PromptDigests = { all, messages, repeats, by };
    for (const other of this.#unanswered)
      if (other.messages === first.messages && other.all !== first.all) other.hasRival = first.hasRival = true;
    this.#unanswered.add(first);
    return { conversation: await this.#first(series, first, identity), round: 1, prompt: first };
  }

  /** `streamId`: converts the id of a tool call, if the answer was emitted. */
  answered(turn: Turn, request: ModelRequest, answer: Answer, streamId?: (id: string) => string): void {
    const { prompt, abortSignal } = request;
    this.#unanswered.delete(turn.prompt);
    const calls = toolCallsIn(answer.content);
    if (calls.length === 0) return;
    this.#open.add({ turn, calls, promptLength: prompt.length, scope: this.#steps.scope() });
    const [prefix, pass] = [turn.conversation.replace(/\d+$/, ''), this.#steps.pass()];
    if (turn.round === 1 && pass !== undefined)
      this.#loops.set(prefix, (this.#loops.get(prefix) ?? new Map()).set(turn.conversation, { turn, pass }));
    const asked = userTextDigest(prompt);
    const round = { signal: abortSignal, running: 0 };
    for (const [i, call] of calls.entries()) {
      const position = `${positionOf(turn)}/${i + 1}`;
      this.#requested.add({ call, asked, position, streamId: streamId?.(call.toolCallId), round, stages: new Set() });
    }
  }

  reached(stage: Stage, name: string, input: unknown, caller: Caller): void {
    const candidates = [...this.#requested].filter(({ stages }) => !stages.has(stage));
    callAmong(candidates, name, input, caller)?.stages.add(stage);
  }

  /** The tool of a call that `toolApproval` has kept from running, and of which the model was not told. */
  withheldTool(): string | undefined {
    return [...this.#requested].find(
      ({ stages, round }) => stages.has('parsed') && !stages.has('cleared') && !round?.signal?.aborted,
    )?.call.toolName;
  }

  async toolCall(name: string, input: unknown, caller: Caller): Promise<Requested> {
    await this.#steps.recorded();
    const requested = callAmong([...this.#requested], name, input, caller);
    if (requested !== undefined) {
      this.#requested.delete(requested);
      return requested;
    }
    // The code calls the tool itself, or uses a model that is not durable.
    const digest = exactDigest([this.#steps.scope(), name, input]).slice(0, 12);
    const [before, pass] = [this.#unrequested.get(digest), this.#steps.pass()];
    const count = before !== undefined && before.pass === pass ? before.count + 1 : 1;
    this.#unrequested.set(digest, { count, pass });
    return { position: `${digest}/${count}`, streamId: undefined };
  }

  /** A node that restarts after interrupt() replays its calls, as it would in another attempt. */
  #enter(prefix: string): void {
    const [series, pass] = [this.#series.get(prefix), this.#steps.pass()];
    if (series === undefined || series.pass === pass) return;
    if (this.#steps.wasInterrupted(series.pass)) {
      this.#series.delete(prefix);
      this.#loops.delete(prefix);
    } else series.pass = pass;
  }

  /** The first turn of a loop that an earlier execution of the calling step began with this prompt. */
  #resumed(prefix: string, all: string): Turn | undefined {
    const pass = this.#steps.pass();
    if (pass === undefined) return undefined;
    for (const loop of this.#loops.get(prefix)?.values() ?? []) {
      if (loop.pass === pass || loop.turn.prompt.all !== all) continue;
      loop.pass = pass;
      return loop.turn;
    }
    return undefined;
  }

  /** The turn whose tool calls the prompt answers. */
  #continued(prompt: readonly Message[]): Turn | undefined {
    if (prompt.at(-1)?.role !== 'tool') return undefined;
    const sent = toolCallsIn(prompt.findLast(({ role }) => role === 'assistant')?.content ?? []);
    const ids = (calls: readonly ToolCallPart[]): string => canonical(calls.map(({ toolCallId }) => toolCallId));
    // A replay may skip the calls of another scope.
    const scope = this.#steps.scope();
    const open = best(
      [...this.#open].filter((each) => each.scope === scope && ids(each.calls) === ids(sent)),
      ({ promptLength, turn }) => exactDigest(prompt.slice(0, promptLength)) === turn.prompt.all,
      ({ calls }) => calls.every((call, i) => hasInput(call, sent[i]!.input)),
    );
    if (open === undefined) return undefined;
    this.#open.delete(open);
    const skipped = [...this.#requested].filter(({ call }) => open.calls.includes(call));
    for (const each of skipped) this.#requested.delete(each);
    return { ...open.turn, skipped };
  }

  async #first(series: Series, digests: PromptDigests, identity: Identity): Promise<string> {
    const { prefix, unclaimed, taken, foreign } = series;
    let number = ++series.count;
    while (foreign.has(`${prefix}${number}`)) number = ++series.count;
    const own = `${prefix}${number}`;
    const claim = (position: string): string => {
      unclaimed.delete(position);
      series.onClaimed.get(position)?.();
      return position;
    };
    for (const [position, { prompt }] of unclaimed)
      if (prompt?.all === digests.all && prompt.repeats === digests.repeats) return claim(position);
    const other = unclaimed.get(own);
    if (other !== undefined && other.prompt?.all !== digests.all) {
      if (other.prompt === undefined) return claim(own);
      const mayReuse = other.prompt.messages === digests.messages || identity.changedPrompt === 'reuse';
      // With a rival, other instructions may mean that the order has changed, and the step belongs to the rival.
      if (mayReuse && !(other.prompt.hasRival && (await this.#isClaimedSoon(series, own)))) return claim(own);
      // A plain handler need not be deterministic. Its new question is a new call, unless tools could run twice.
      const mustMatch = !mayReuse && (this.#steps.isWorkflow || other.usesTools);
      if (mustMatch && !(await this.#isClaimedSoon(series, own))) throw PromptChanged(modelStep(own));
    }
    while (taken.has(`${prefix}${number}`)) number += 1;
    taken.add(`${prefix}${number}`);
    return `${prefix}${number}`;
  }

  #isClaimedSoon({ onClaimed }: Series, position: string): Promise<boolean> {
    const { clock } = this.#steps.context.client.instance.ports;
    return this.#steps.holding(
      new Promise((resolve) => {
        const cancel = clock.after(CLAIM_MS, () => resolve(false));
        onClaimed.set(position, () => {
          cancel();
          resolve(true);
        });
      }),
    );
  }
}

function seriesOf(recorded: ReadonlyMap<string, StepEntry>, prefix: string, capability: string | undefined): Series {
  const unclaimed: Series['unclaimed'] = new Map();
  const start = modelStep(prefix);
  for (const [name, { output, thrown }] of recorded) {
    if (!name.startsWith(start) || !/^\d+$/.test(name.slice(start.length))) continue;
    const content = propertyOf(propertyOf(output, 'answer'), 'content') as Answer['content'] | undefined;
    unclaimed.set(prefix + name.slice(start.length), {
      prompt: propertyOf(thrown === undefined ? output : decodeValue(thrown), 'prompt') as PromptDigests | undefined,
      usesTools: toolCallsIn(content ?? []).length > 0,
    });
  }
  const taken = new Set(unclaimed.keys());
  const foreign = new Set([...taken].filter((each) => (unclaimed.get(each)!.prompt?.by ?? capability) !== capability));
  for (const position of foreign) unclaimed.delete(position);
  return { prefix, count: 0, prompts: new Map(), taken, foreign, unclaimed, onClaimed: new Map() };
}

/** Some providers use the same ids in every answer, so the id alone does not identify the conversation. */
const callAmong = (calls: readonly Pending[], name: string, input: unknown, { toolCallId, messages = [] }: Caller) =>
  best(
    calls.filter(({ call }) => call.toolCallId === toolCallId),
    ({ call }) => call.toolName === name,
    ({ call }) => hasInput(call, input),
    ({ asked }) => asked === userTextDigest(messages),
  );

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

/** The input of a tool call in an answer, or its text if that is not JSON. */
export function parsedInput({ input }: ToolCallPart): unknown {
  try {
    return JSON.parse(String(input).trim() || '{}');
  } catch {
    // The SDK reports the invalid input to the model.
    return input;
  }
}
