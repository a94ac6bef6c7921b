// Reads one step of any task's history. For the steps of a tool loop, it also rebuilds the conversation.

import { describeError } from '../../../base/errors/describe.js';
import { redactError } from '../../../base/telemetry/redact.js';
import { blobText, MAX_SHOWN_BYTES } from '../../../core/data/values/rules.js';
import type { CoreReader } from '../../../core/stores.js';
import { hasOpaque, rebuilt } from '../../../core/worker/readings/difference.js';
import { encodeValue } from '../../../core/workflows/engine/values.js';
import { isInternal, type StepEntry, type WaitEntry } from '../../../core/workflows/histories/history.js';
import { viewStep } from '../../../core/workflows/histories/view.js';
import {
  type AiStep,
  endingOf,
  modelResultOf,
  parseAiStep,
  type Round,
  toolResultOf,
} from '../../../integrations/ai/history/model-steps.js';
import { stepName } from '../executions/step-names.js';
import type { StepDetails, ToolCall, Turn } from './contract.js';

type Stores = Pick<CoreReader, 'workflows' | 'values'>;
type Ended = StepEntry & AiStepOf & { readonly number: number };
interface AiStepOf {
  readonly ai: AiStep;
}

const MAX_TURNS = 50;
const PAGE = 100;
/** How many entries are searched on each side of the step. */
const MAX_DISTANCE = 2000;
const MAX_TOOL_BYTES = 100_000;

/** undefined: the history has no such entry. */
export async function readStepDetails(stores: Stores, id: string, number: number): Promise<StepDetails | undefined> {
  const [stored] = await stores.workflows.log(id, number - 1, 1);
  if (stored === undefined) return undefined;
  const entry = JSON.parse(stored.text) as StepEntry | WaitEntry;
  const ai = parseAiStep((entry.kind === 'wait' ? entry.step : entry.name) ?? '');
  // Timelines omit the steps of a plain handler, whose names have an internal prefix.
  const name = entry.kind !== 'wait' && isInternal(entry.name ?? '') ? stepName(entry) : undefined;
  const shown = { ...entry, ...(name !== undefined && { name }), ...(entry.kind === 'approval' && asReceived(entry)) };
  const step = viewStep({ ...stored, text: JSON.stringify(shown) });
  const conversation = ai === undefined ? [] : await readConversation(stores, id, number, ai);
  return {
    ...(step && { step: await stores.values.load(step, MAX_SHOWN_BYTES) }),
    ...(conversation.length > 0 && { conversation }),
  };
}

/** The decision with the data that the code received, after the defaults and transforms of its schema. */
function asReceived({ decision, reading }: StepEntry): object {
  if (decision === undefined || reading?.difference === undefined) return {};
  const data = rebuilt(reading.difference, decision.data);
  return hasOpaque(data) ? {} : { decision: { ...decision, data: encodeValue(data, 'The data').output } };
}

/** The conversation that led to a tool call whose approval, with this key, is open. */
export async function readAskingConversation(stores: Stores, id: string, key: string): Promise<Turn[]> {
  const [ai, stored] = [parseAiStep(key), await stores.workflows.find(id)];
  return ai === undefined || stored === undefined ? [] : readConversation(stores, id, stored.entries, ai);
}

/** A step may have run several times. Each round is its last run before the round that follows it. */
async function readConversation(stores: Stores, id: string, number: number, last: Round): Promise<Turn[]> {
  const read = async (after: number, to: number): Promise<Ended[]> =>
    (await endedSteps(stores, id, after, to)).filter(({ ai }) => ai.conversation === last.conversation);
  const first = Math.max(1, last.round - MAX_TURNS + 1);
  const steps: Ended[] = [];
  const calls: Ended[] = [];
  let wanted = last.round;
  for (let to = number; to > 0 && to > number - MAX_DISTANCE && wanted >= first; to -= PAGE) {
    const page = await read(Math.max(0, to - PAGE), to);
    steps.unshift(...page);
    for (const step of page.toReversed()) {
      if (step.ai.kind !== 'model' || step.ai.round !== wanted || wanted < first) continue;
      calls.unshift(step);
      wanted -= 1;
    }
  }
  const { entries = 0 } = (await stores.workflows.find(id)) ?? {};
  // The tools of the last round end before the next model call does.
  for (let after = number; after < Math.min(entries, number + MAX_DISTANCE); after += PAGE) {
    const page = await read(after, after + PAGE);
    steps.push(...page);
    if (page.some(({ ai }) => ai.kind === 'model')) break;
  }
  const turns = calls.map((call) => {
    const later = steps.filter((step) => step.number > call.number);
    const end = later.findIndex(({ ai }) => ai.kind === 'model');
    return turnOf(stores, call, end === -1 ? later : later.slice(0, end));
  });
  return (await Promise.all(turns)).flat();
}

/** The ends of model calls, tool calls and their approvals among the entries `after` + 1 to `to`. */
async function endedSteps({ workflows }: Stores, id: string, after: number, to: number): Promise<Ended[]> {
  const found: Ended[] = [];
  for (let last = after; last < to;) {
    // A page with large results ends before its limit.
    const page = await workflows.log(id, last, to - last);
    last = page.at(-1)?.number ?? to;
    for (const { number, text } of page) {
      const entry = JSON.parse(text) as StepEntry;
      const ai = ['step', 'task', 'approval'].includes(entry.kind) ? parseAiStep(entry.name) : undefined;
      if (ai !== undefined) found.push({ ...entry, number, ai });
    }
  }
  return found;
}

/** Empty if the call failed, or if its result is too large to show. */
async function turnOf(stores: Stores, call: Ended, tools: readonly Ended[]): Promise<Turn[]> {
  const result = modelResultOf(call.name, (await stores.values.load(call, MAX_SHOWN_BYTES)).output);
  if (result === undefined) return [];
  const { provider, model, reason, tokens, cost, saved, tries, messages, answer } = result;
  const requested = answer.content.filter(({ type }) => type === 'tool-call');
  const parts = answer.content.map(async (part): Promise<Turn['answer']> => {
    const { type, text, toolName: name = '', input } = part;
    if (type === 'text' || type === 'reasoning') return text ? [{ type, text }] : [];
    if (type !== 'tool-call') return [];
    const own = tools.filter(({ ai }) => ai.round === call.ai.round && ai.call === requested.indexOf(part) + 1);
    const decision = own.findLast(({ ai }) => ai.kind === 'approve')?.decision;
    const ran = own.findLast(({ ai }) => ai.kind === 'tool');
    const outcome = ran && (await outcomeOf(stores, ran));
    return [{ type: 'tool', name, input: parsed(input), ...(decision && { decision }), ...outcome }];
  });
  return [
    {
      round: call.ai.round,
      step: call.number,
      // The results of tools are shown with their calls.
      messages: messages.filter(({ role }) => role !== 'tool'),
      answer: (await Promise.all(parts)).flat(),
      provider,
      model,
      reason,
      tokens: { input: tokens.input, output: tokens.output, cache_read: tokens.cacheRead ?? 0 },
      ...(tokens.estimated && { estimated: true }),
      ending: endingOf(result),
      cost,
      ...(saved && { saved }),
      ...(tries && { tries: tries.map(({ model, outcome }) => ({ model, outcome })) }),
    },
  ];
}

async function outcomeOf({ values }: Stores, step: Ended): Promise<Partial<ToolCall>> {
  const { number, name, kind, task, error, output, output_blob } = await values.load(step, MAX_TOOL_BYTES);
  const where = task === undefined ? { step: number } : { task };
  if (error !== undefined) return { ...where, error: describeError(redactError(error)) };
  if (output_blob !== undefined) return { ...where, output: blobText(output_blob) };
  const result = kind === 'task' ? output : toolResultOf(name, output)?.output;
  return { ...where, output: (result ?? null) as ToolCall['output'] };
}

/** A model may send an input that is not JSON. */
function parsed(input: unknown): ToolCall['input'] {
  try {
    return JSON.parse(String(input));
  } catch {
    return input as ToolCall['input'];
  }
}
