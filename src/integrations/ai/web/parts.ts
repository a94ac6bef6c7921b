// Converts between the chunks and the parts of a message of the AI SDK. Browsers import this file too.
import { compact } from '../../../base/objects.js';
import {
  APPROVAL_FIELDS,
  isToolPart,
  MessageBuilder,
  toolNameOf,
  type UiChunk,
  type UiContent,
  type UiPart,
} from './builder.js';
import { closingChunks, isOpenCall } from './closing.js';
import type { Hidden } from './contract.js';

export type { Hidden, UiChunk, UiPart };

/** The message that the SDK's client builds from these chunks. `start`: a message that they continue. */
export function messageOf(chunks: Iterable<UiChunk>, start?: UiContent): { parts: UiPart[]; metadata?: unknown } {
  const builder = new MessageBuilder(start);
  for (const chunk of chunks) builder.add(chunk);
  return compact({ parts: builder.parts, metadata: builder.metadata });
}

/** The inverse of messageOf(), without `start` and `finish`. */
export function chunksOf({ parts, metadata }: UiContent): UiChunk[] {
  const chunks = parts.flatMap(chunksOfPart).map(compact);
  return metadata == null ? chunks : [{ type: 'message-metadata', messageMetadata: metadata }, ...chunks];
}

function chunksOfPart(part: UiPart, index: number): UiChunk[] {
  const { type, text, state, providerMetadata, citations } = part;
  if (isToolPart(part)) return chunksOfCall(part);
  if (type === 'step-start') return [{ type: 'start-step' }];
  if (type !== 'text' && type !== 'reasoning') return [part];
  const id = part.id ?? `part-${index}`;
  return [
    { type: `${type}-start`, id, providerMetadata },
    { type: `${type}-delta`, id, delta: text },
    ...(state === 'streaming' ? [] : [{ type: `${type}-end`, id, citations }]),
  ];
}

function chunksOfCall(part: UiPart): UiChunk[] {
  const { toolCallId, state, input, rawInput, output, errorText, preliminary, providerExecuted } = part;
  const call = {
    toolCallId,
    toolName: toolNameOf(part),
    dynamic: part.type === 'dynamic-tool' || undefined,
    title: part.title,
    toolMetadata: part.toolMetadata,
    providerExecuted,
    providerMetadata: part.callProviderMetadata,
  };
  const out: UiChunk[] = [];
  if (state === 'input-streaming' || typeof rawInput === 'string' || input === undefined) {
    out.push({ type: 'tool-input-start', ...call, inputEncoding: part.inputEncoding });
    const inputTextDelta = typeof rawInput === 'string' ? rawInput : JSON.stringify(input ?? rawInput);
    if (inputTextDelta !== undefined) out.push({ type: 'tool-input-delta', toolCallId, inputTextDelta });
  } else out.push({ type: 'tool-input-available', ...call, input });
  const approval = part.approval as Readonly<Record<string, unknown>> | undefined;
  if (approval !== undefined) {
    const fields = Object.entries(APPROVAL_FIELDS).map(([name, field]) => [field, approval[name]]);
    out.push({ type: 'tool-approval-request', toolCallId, ...Object.fromEntries(fields) });
    const { id: approvalId, approved, reason } = approval;
    if (approved !== undefined) out.push({ type: 'tool-approval-response', approvalId, approved, reason });
  }
  const result = { toolCallId, providerExecuted, providerMetadata: part.resultProviderMetadata };
  if (state === 'output-available') out.push({ type: 'tool-output-available', ...result, output, preliminary });
  if (state === 'output-error') out.push({ type: 'tool-output-error', ...result, errorText });
  if (state === 'output-denied') out.push({ type: 'tool-output-denied', toolCallId });
  return out;
}

/** Gives every tool call without a result the error `why`. */
export const closedParts = (parts: readonly UiPart[], why: string): UiPart[] =>
  parts.map((part) => {
    if (!isOpenCall(part)) return part;
    // The SDK accepts an error only after an approval that was given.
    const { approval, ...unasked } = part;
    const open = Object(approval).approved === undefined ? unasked : part;
    return messageOf(closingChunks(open, why), { parts: [open] }).parts[0]!;
  });
