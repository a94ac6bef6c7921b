// Corrects the answer of a turn that has ended by its step history, and keeps what later turns need from that history.
//
// Invariant: the history decides what became of each tool call. The answer holds only values that have passed the
// application's stream, whose transforms may mask them. What only a model may see is in the turn's memory.
import { BASE_LEVEL, defaultsAt } from '../../base/defaults.js';
import { redactText } from '../../base/telemetry/redact.js';
import type { Instance } from '../instance.js';
import { compact, isToolPart } from '../output/web/builder.js';
import { CLOSING_TEXTS, isClosingText, isOpenCall } from '../output/web/closing.js';
import { isInternal, type Progress } from '../workflows/history.js';
import {
  loadedEntry,
  progressOfCancelled,
  progressOfTask,
  type RecordedCall,
  recordedCalls,
  withInner,
} from '../workflows/tool-calls.js';
import { effectsText, toolFailureOf } from '../workflows/tool-failures.js';
import type { ChatMessage, KeptStep, MessagePart, ToldCall, TurnMemory, TurnState } from './contract.js';

/** The first and the last step of every turn. */
export const HISTORY_STEP = 'history';
export const SAVE_STEP = 'save answer';
/** Replaces a result that the stream of the answer did not receive. */
const UNSHOWN = '[The tool finished after the answer had ended.]';
/** A call that has no result after this time has probably lost its agent. */
const MAX_RUNNING_MS = 10 * 60_000;

export interface Remembered {
  readonly answer: ChatMessage;
  readonly memory: TurnMemory;
}

/** Adds the history of the turn's own task, which has ended in this state or is about to. */
export async function withHistory(instance: Instance, task: string, state: TurnState, given: Remembered) {
  const before = await withLateResults(instance, given);
  const progress = await (state === 'stopped' ? progressOfCancelled : progressOfTask)(instance, task);
  if (progress === undefined) return before;
  const calls = await recordedCalls(instance, task, progress);
  // In a whole answer, a call is missing only if the application has removed it.
  const isWhole = state === 'completed' && !before.answer.parts.some(({ type }) => type === 'data-omitted');
  const since = instance.ports.clock.now();
  const { answer, memory } = withCalls(before, calls, { task, since, isWhole });
  const level = (await instance.ports.workflows.find(task))?.defaults ?? BASE_LEVEL;
  const keepsSteps = defaultsAt(level).regeneratesWithSteps || answer.parts.some(isOpenCall);
  const own = keepsSteps ? await stepsBeforeAnswer(instance, progress, answer, calls) : [];
  const steps = [...new Map([...(memory.steps ?? []), ...own].map((step) => [step.name, step])).values()];
  // A turn that does not complete is compensated.
  const lasting = steps.filter(({ name, undo }) => !undo || state === 'completed' || !progress.knows(name));
  return { answer, memory: compact({ ...memory, steps: keepsSteps ? unlessEmpty(lasting) : undefined }) };
}

/** A later step may depend on the text of the answer, so it runs again for another one. */
async function stepsBeforeAnswer(instance: Instance, progress: Progress, answer: ChatMessage, calls: RecordedCall[]) {
  const ends = [...progress.steps.values()].filter(({ within, error }) => within === undefined && error === undefined);
  const firstCall = calls.find(({ id }) => answer.parts.some(({ toolCallId }) => toolCallId === id));
  const hasAnswered = progress.unfinished().every((name) => progress.roleOf(name) !== 'model');
  const lastModel = hasAnswered ? ends.findLast(({ name }) => progress.roleOf(name) === 'model') : undefined;
  const answeredAt = firstCall?.askedAt ?? lastModel?.number ?? Number.POSITIVE_INFINITY;
  const steps: KeptStep[] = [];
  for (const entry of ends) {
    const { name, kind, number, undo } = entry;
    if (number > answeredAt || (kind !== 'step' && kind !== 'task') || progress.roleOf(name) !== 'application')
      continue;
    if (isInternal(name) || name === HISTORY_STEP || name === SAVE_STEP) continue;
    const { output, types, output_blob } = await loadedEntry(instance, entry);
    if (output_blob === undefined) steps.push(compact({ name, output, types, undo }));
  }
  return steps;
}

/** Reads the histories again in which calls were running when their turn ended. */
export async function withLateResults(instance: Instance, given: Remembered): Promise<Remembered> {
  let current = given;
  for (const running of given.memory.running ?? []) {
    const progress = await progressOfTask(instance, running.task);
    const calls = progress === undefined ? [] : await recordedCalls(instance, running.task, progress);
    current = withCalls(current, calls, running, instance.ports.clock.now() - running.since > MAX_RUNNING_MS);
  }
  return current;
}

type Source = NonNullable<TurnMemory['running']>[number];

function withCalls({ answer, memory }: Remembered, calls: readonly RecordedCall[], source: Source, isLast = false) {
  const parts = corrected(answer.parts, calls);
  const shown = new Map(parts.filter(isToolPart).map((part) => [part.toolCallId, part]));
  const told = calls.flatMap((call) => toldCall(call, shown.get(call.id), source.isWhole) ?? []);
  const ids = new Set(calls.map(({ id }) => id));
  const isRunning = !isLast && withInner(calls).some(({ state }) => state === 'running');
  const others = memory.running?.filter(({ task }) => task !== source.task) ?? [];
  return {
    answer: { ...answer, parts },
    memory: compact({
      ...memory,
      calls: unlessEmpty([...(memory.calls?.filter(({ id }) => !ids.has(id)) ?? []), ...told]),
      running: unlessEmpty(isRunning ? [...others, source] : others),
    }),
  };
}

const unlessEmpty = <T>(items: T[]): T[] | undefined => (items.length > 0 ? items : undefined);

/** Whether the stream has ended without the outcome of this call. */
const isUnanswered = (part: MessagePart): boolean =>
  isOpenCall(part) || isClosingText(part.errorText) || part.output === UNSHOWN;

function corrected(parts: readonly MessagePart[], calls: readonly RecordedCall[]): MessagePart[] {
  const byId = new Map(withInner(calls).map((call) => [call.id, call]));
  const correct = (part: MessagePart): MessagePart => {
    const data = Object(part.data);
    if (part.type === 'data-agent' && Array.isArray(data.parts))
      return { ...part, data: { ...data, parts: data.parts.map(correct) } };
    const call = byId.get(String(part.toolCallId ?? data.toolCallId));
    if (call === undefined) return part;
    if (part.type === 'data-approval') return { ...part, data: { ...data, state: call.decision ?? data.state } };
    if (!isToolPart(part) || !isUnanswered(part) || call.state === 'unstarted') return part;
    if (call.state === 'returned') return withOutput(part, UNSHOWN);
    return withError(part, call.error ? toolFailureOf(call.error).forUser : CLOSING_TEXTS.unknown);
  };
  return parts.map(correct);
}

/** Undefined if a model can read the call from the answer. */
function toldCall(call: RecordedCall, shown: MessagePart | undefined, isWhole: boolean): ToldCall | undefined {
  const { id, name, input, state, output = null, told, error, inner } = call;
  if (state === 'unstarted' || (shown === undefined && isWhole)) return undefined;
  const part = shown ?? { type: `tool-${name}`, toolCallId: id, input };
  if (state === 'returned') {
    const isShown = shown !== undefined && shown.output !== UNSHOWN;
    if (isShown && told === null) return undefined;
    return {
      id,
      ...(!isShown && { part: withOutput({ ...part, input }, output) }),
      ...(told !== null && { modelOutput: told ?? null }),
    };
  }
  // The application has replaced the error by a result.
  if (part.state === 'output-available') return undefined;
  const errorText = (error ? redactText(toolFailureOf(error).forModel) : CLOSING_TEXTS.unknown) + effectsText(inner);
  return errorText === part.errorText ? undefined : { id, part: withError(part, errorText) };
}

const withoutOutcome = ({ output: _, errorText: _error, preliminary: _early, rawInput: _raw, ...call }: MessagePart) =>
  call;

const withOutput = (part: MessagePart, output: unknown): MessagePart => ({
  ...withoutOutcome(part),
  state: 'output-available',
  output,
});

export const withError = (part: MessagePart, errorText: string): MessagePart => ({
  ...withoutOutcome(part),
  state: 'output-error',
  errorText,
});

/** The answer as a model gets it. The calls that the answer lacks come first. */
export function answerForModel(answer: ChatMessage, { calls = [] }: TurnMemory): ChatMessage {
  const told = new Map<unknown, MessagePart>(calls.flatMap(({ id, part }) => (part ? [[id, part]] : [])));
  const shown = new Set(answer.parts.map(({ toolCallId }) => toolCallId));
  const missing = [...told.values()].filter(({ toolCallId }) => !shown.has(toolCallId));
  const parts = answer.parts.map((part) => told.get(part.toolCallId) ?? part);
  const start = { type: 'step-start' };
  return { ...answer, parts: missing.length === 0 ? parts : [start, ...missing, start, ...parts] };
}
