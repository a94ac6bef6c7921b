// Corrects the answer of a turn that has ended by its step history, and keeps what later turns need from that history.
//
// Invariant: the history decides what became of each tool call. The answer holds only values that have passed the
// application's stream, whose transforms may mask them. What only a model may see is in the turn's memory.

import { compact } from '../../../base/objects.js';
import { redactText } from '../../../base/telemetry/redact.js';
import type { Progress } from '../../../core/adapter/history.js';
import {
  progressOfCancelled,
  progressOfTask,
  type RecordedCall,
  recordedCalls,
  withInner,
} from '../../ai/history/tool-calls.js';
import { effectsText, toolFailureOf } from '../../ai/history/tool-failures.js';
import { isToolPart } from '../../ai/web/builder.js';
import { CLOSING_TEXTS, isClosingText, isOpenCall } from '../../ai/web/closing.js';
import type { ChatMessage, MessagePart, RunningTools, ToldCall, TurnMemory, TurnState } from './contract.js';
import { keptWork } from './kept-work.js';
import type { ChatDeps } from './ports.js';

/** Replaces a result that the stream of the answer did not receive. */
const UNSHOWN = '[The tool finished after the answer had ended.]';
/** A call that has no result after this time counts as interrupted, so that a tool which hangs can be used again. */
const MAX_RUNNING_MS = 3_600_000;

export interface Remembered {
  readonly answer: ChatMessage;
  readonly memory: TurnMemory;
}

/** Adds the history of the turn's own task, which has ended in this state or is about to. */
export async function withHistory(deps: ChatDeps, task: string, state: TurnState, given: Remembered) {
  const before = await withLateResults(deps, given);
  const progress = await (state === 'stopped' ? progressOfCancelled : progressOfTask)(deps.histories, task);
  if (progress === undefined) return before;
  // In a whole answer, a call is missing only if the application has removed it.
  const isWhole = state === 'completed' && !before.answer.parts.some(({ type }) => type === 'data-omitted');
  const since = deps.clock.now();
  return withProgress(deps, before, { task, state, since, isWhole }, progress);
}

async function withProgress(
  deps: ChatDeps,
  given: Remembered,
  source: RunningTools,
  progress: Progress,
): Promise<Remembered> {
  const { task, state, since } = source;
  const calls = await recordedCalls(deps.histories, task, progress);
  const { answer, memory } = withCalls(given, calls, source, deps.clock.now() - since > MAX_RUNNING_MS);
  const work = await keptWork(deps, { task, state, answer, progress, calls }, memory.work);
  const unstarted = state === 'failed' ? calls.filter((call) => call.state === 'unstarted').map(({ id }) => id) : [];
  return { answer, memory: compact({ ...memory, work, unstarted: unlessEmpty(unstarted) }) };
}

/** Reads the histories again in which calls were running when their turn ended. */
export async function withLateResults(deps: ChatDeps, given: Remembered): Promise<Remembered> {
  let current = given;
  for (const running of given.memory.running ?? []) {
    const progress = await progressOfTask(deps.histories, running.task);
    current =
      progress === undefined ? withCalls(current, [], running) : await withProgress(deps, current, running, progress);
  }
  return current;
}

function withCalls(
  { answer, memory }: Remembered,
  calls: readonly RecordedCall[],
  source: RunningTools,
  isLast = false,
) {
  const parts = corrected(answer.parts, calls);
  const shown = new Map(parts.filter(isToolPart).map((part) => [part.toolCallId, part]));
  const told = calls.flatMap((call) => toldCall(call, shown.get(call.id), source.isWhole) ?? []);
  const ids = new Set(calls.map(({ id }) => id));
  const isRunning = (call: RecordedCall): boolean => call.state === 'running' || call.inner.some(isRunning);
  const running = isLast
    ? []
    : withInner(calls)
        .filter(isRunning)
        .map(({ name, input }) => ({ name, input }));
  const others = memory.running?.filter(({ task }) => task !== source.task) ?? [];
  return {
    answer: { ...answer, parts },
    memory: compact({
      ...memory,
      calls: unlessEmpty([...(memory.calls?.filter(({ id }) => !ids.has(id)) ?? []), ...told]),
      running: unlessEmpty(running.length > 0 ? [...others, { ...source, calls: running }] : others),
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
  const { id, name, input, state, output = null, told, error, inner, rejection } = call;
  if (rejection !== undefined && shown?.state === 'output-error' && shown.errorText !== rejection)
    return { id, part: { ...shown, errorText: redactText(rejection) } };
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
