// Reads what the steps of `muster/ai` record: their names and their results. Pure functions.
//
//   'model 2'   'model 2.3'                   the first and the third call of conversation 2
//   'tool search 2.3/1'   'approve …'         the first tool call of that answer, and its approval
import type { Amounts } from '../../../core/policies/budgets/contract.js';
import type { CallOutcome, ChoiceReason } from '../models/contract.js';

const MODEL = /^model (.*?\d+)(?:\.(\d+))?$/;
/** A plain handler records a subtask with the prefix '#task:'. */
const TOOL = /^(?:#task:)?(tool|approve) \S+ (.*?\d+)(?:\.(\d+))?\/(\d+)$/;
const BOOKKEEPING = /^(abort|answer|ask|check|input\d*|policy|report) .*\d\/\d+$/;

export interface Round {
  readonly conversation: string;
  readonly round: number;
}

export interface AiStep extends Round {
  readonly kind: 'model' | 'tool' | 'approve';
  /** For a tool call: its place in the answer, from 1. */
  readonly call?: number;
}

export function parseAiStep(name: string): AiStep | undefined {
  const model = MODEL.exec(name);
  if (model !== null) return { kind: 'model', conversation: model[1]!, round: Number(model[2] ?? 1) };
  const [, kind, conversation, round = 1, call] = TOOL.exec(name) ?? [];
  if (conversation === undefined) return undefined;
  return { kind: kind as AiStep['kind'], conversation, round: Number(round), call: Number(call) };
}

/** For the step which records that the caller's signal has stopped a loop during its tools. */
export const roundOfAbort = (name: string): Round | undefined =>
  name.startsWith('abort ') ? parseAiStep(name.replace('abort', 'tool')) : undefined;

/**
 * 'model 1.2' -> 'model call 2', 'tool search 1.2/1' -> 'tool: search'. Other names are unchanged. `label`: that of the
 * step, which replaces the number of its conversation.
 */
export function readableName(name: string, label?: string): string {
  const ai = parseAiStep(name);
  if (ai === undefined) return name;
  const { kind, conversation, round } = ai;
  if (kind !== 'model') return `${kind}: ${name.split(' ')[1]}`;
  if (label !== undefined) return `${label}: model call ${round}`;
  if (conversation === '1') return `model call ${round}`;
  return `${/^\d+$/.test(conversation) ? 'conversation ' : ''}${conversation}: model call ${round}`;
}

/** The labels of a history's conversations. Python and versions before 0.6 have the key only in the first result. */
export class Labels {
  readonly #byConversation = new Map<string, string>();

  read(step: {
    readonly name?: string | undefined;
    readonly label?: string | undefined;
    readonly output?: unknown;
  }): void {
    const label = step.label ?? modelResultOf(step.name, step.output)?.prompt.label;
    const ai = label === undefined ? undefined : parseAiStep(step.name ?? '');
    if (ai !== undefined) this.#byConversation.set(ai.conversation, label!);
  }

  of(name: string): string | undefined {
    return this.#byConversation.size === 0
      ? undefined
      : this.#byConversation.get(parseAiStep(name)?.conversation ?? '');
  }
}

/** '#once 1:mail' -> 'mail', 'model 1.2' -> 'model call 2'. */
export const shownStep = (name: string): string => readableName(name.replace(/^#[a-z]+( \d+)?:/, ''));

/** The readable name of a workflow's `current_step`, which may end in 'and 2 more'. */
export const currentStep = ({
  current_step: step,
}: {
  readonly current_step?: string | undefined;
}): string | undefined => step?.replace(/^.*?(?=( and \d+ more)?$)/s, (name) => readableName(name));

/**
 * Whether a step keeps the books of a call among the steps `names`. The name alone does not tell: a user's own step may
 * be called 'check page 1/3'.
 */
export function belongsToToolCall(name: string, names: ReadonlySet<string>): boolean {
  if (!BOOKKEEPING.test(name)) return false;
  const call = name.slice(name.indexOf(' ') + 1);
  if (names.has(`tool ${call}`) || names.has(`approve ${call}`)) return true;
  // The report of a call that no tool ran has no tool name.
  return name.startsWith('report ') && names.has(`model ${call.replace(/\/\d+$/, '')}`);
}

/** The fields of a model step's result that people read. */
export interface ModelResult {
  readonly provider: string;
  readonly model: string;
  readonly reason: ChoiceReason;
  readonly messages: readonly { readonly role: string; readonly text: string }[];
  readonly answer: {
    readonly content: readonly {
      type: string;
      text?: string;
      toolName?: string;
      input?: unknown;
      providerExecuted?: boolean;
    }[];
    readonly finishReason?: { readonly unified: string };
  };
  readonly prompt: { readonly label?: string };
  readonly contextFull?: true;
  readonly tokens: {
    readonly input: number;
    readonly output: number;
    readonly cacheRead?: number;
    readonly estimated?: true;
  };
  readonly cost: Amounts;
  readonly saved?: Amounts;
  readonly tries?: readonly { readonly model: string; readonly outcome: CallOutcome }[];
}

/** Checks the shape too, because a user's own step may have such a name. */
export function modelResultOf(name: string | undefined, output: unknown): ModelResult | undefined {
  const { model, messages, answer, tokens, prompt } = Object(output);
  const isRecord = Array.isArray(messages) && Array.isArray(answer?.content) && typeof prompt?.all === 'string';
  return MODEL.test(name ?? '') && isRecord && typeof model === 'string' && tokens
    ? (output as ModelResult)
    : undefined;
}

/** Why the answer ended: a finish reason of the AI SDK, or 'context-full'. */
export const endingOf = ({ contextFull, answer }: ModelResult): string | undefined =>
  contextFull ? 'context-full' : answer.finishReason?.unified;

const UNUSUAL_ENDINGS: Readonly<Record<string, string>> = {
  length: 'cut off at its output limit',
  'context-full': 'cut off by a full context',
  'content-filter': 'stopped by a content filter',
};

/** undefined if the model has finished its answer. */
export const endingText = (ending = ''): string | undefined => UNUSUAL_ENDINGS[ending];

export const promptOf = (name: string, output: unknown): unknown => modelResultOf(name, output)?.messages;

export function toolResultOf(
  name: string | undefined,
  output: unknown,
): { input: unknown; output: unknown } | undefined {
  return TOOL.test(name ?? '') && typeof Object(output).tool === 'string' ? Object(output) : undefined;
}

/** A model or tool step in one line, such as 'gpt-5, 120 tokens: calls search'. undefined for other steps. */
export function aiStepText(name: string | undefined, output: unknown): string | undefined {
  const tool = toolResultOf(name, output);
  if (tool !== undefined) return `${JSON.stringify(tool.input)} -> ${JSON.stringify(tool.output ?? null)}`;
  const call = modelResultOf(name, output);
  if (call === undefined) return undefined;
  const { model, tokens, saved, answer } = call;
  const tools = answer.content.flatMap(({ type, toolName }) => (type === 'tool-call' ? [toolName] : []));
  const text = answer.content.flatMap(({ type, text }) => (type === 'text' ? [text] : [])).join(' ');
  const usage =
    saved === undefined ? `${tokens.input + tokens.output} tokens${tokens.estimated ? ' (estimated)' : ''}` : 'cached';
  const facts = [model, usage, endingText(endingOf(call))].filter(Boolean).join(', ');
  return `${facts}: ${tools.length > 0 ? `calls ${tools.join(', ')}` : JSON.stringify(text)}`;
}
