// What a model and an end user are told about a tool call that has no result. Pure functions.
import type { ErrorRecord } from '../../../base/errors/record.js';
import { messageForUser, TOOL_FAILED } from '../../../core/data/output/public-errors.js';
import { type RecordedCall, withInner } from './tool-calls.js';

const MAX_VALUE_CHARS = 4000;
const MAX_CALLS = 100;
/** The messages of these errors quote a provider, or the failure of another task. */
const INTERNAL = /^(STEP_FAILED|TASK_(DEAD|CANCELLED)|REQUEST_FAILED|MODEL_(CALL_FAILED|TIMED_OUT)|STREAM_FAILED)$/;

export interface ToolFailure {
  readonly forUser: string;
  /** A model may repeat it to the user. */
  readonly forModel: string;
}

/** The one projection of a tool's error in a chat. */
export function toolFailureOf(error: ErrorRecord): ToolFailure {
  // Muster or the page has worded this error. Its further lines are for the model.
  if (error.code === 'TOOL_FAILED') return { forUser: error.message.split('\n')[0]!, forModel: error.message };
  const chain: ErrorRecord[] = [];
  for (let at: ErrorRecord | undefined = error; at !== undefined; at = at.cause) chain.push(at);
  if (!chain.some(({ code }) => INTERNAL.test(code))) return { forUser: TOOL_FAILED, forModel: error.message };
  const forUser = messageForUser(chain[1]?.code, TOOL_FAILED);
  // A subtask that rejects its input on purpose says what its caller can change.
  const { code, name = code, message } = chain.at(-1)!;
  const isRejection = chain.length === 2 && (name === 'NonRetryableError' || code === 'INVALID_INPUT');
  return { forUser, forModel: isRejection ? message : forUser };
}

/** Follows the error of a call, so that the model does not repeat what its sub-agent has done. Empty if that is nothing. */
export function effectsText(inner: readonly RecordedCall[]): string {
  const effects = withInner(inner).flatMap(({ name, input, state, output, told, decision }) => {
    const call = { name, input: bounded(input) };
    if (state === 'unstarted') return decision === 'refused' ? { ...call, status: 'refused by a person' } : [];
    if (state === 'failed') return { ...call, status: 'failed' };
    if (state !== 'returned') return { ...call, status: 'unfinished, and may have taken effect' };
    return { ...call, status: 'done', result: bounded(told === null ? output : Object(told).value) };
  });
  if (effects.every(({ status }) => status === 'failed')) return '';
  const earlier = effects.length > MAX_CALLS ? `, after ${effects.length - MAX_CALLS} other calls` : '';
  return `\nIts work so far remains in effect${earlier}: ${JSON.stringify(effects.slice(-MAX_CALLS))}`;
}

const bounded = (value: unknown): unknown =>
  (JSON.stringify(value) ?? '').length > MAX_VALUE_CHARS ? '[too large to repeat]' : value;
