// Applies the chunks of the AI SDK's UI message stream to a message, as version 7 of its client does.

import { isRecord } from '../../../base/is-record.js';
import { compact } from '../../../base/objects.js';
import { partialJson } from './partial-json.js';

export interface UiChunk {
  readonly type: string;
  readonly [field: string]: unknown;
}

export type UiPart = { type: string; [field: string]: unknown };

export interface UiContent {
  readonly parts: readonly UiPart[];
  readonly metadata?: unknown;
}

/** The chunks that become a part as they are. */
export const WHOLE_TYPES: ReadonlySet<string> = new Set([
  'source-url',
  'source-document',
  'file',
  'reasoning-file',
  'custom',
  'steering-message',
]);

/** The fields of a request for an approval, by their names in the tool's part. */
export const APPROVAL_FIELDS = {
  id: 'approvalId',
  descriptor: 'approvalDescriptor',
  inputSchemaInput: 'inputSchemaInput',
  requestReason: 'reason',
  isAutomatic: 'isAutomatic',
  signature: 'signature',
} as const;

export const isToolPart = ({ type }: UiPart): boolean => type === 'dynamic-tool' || type.startsWith('tool-');

export const toolNameOf = (part: UiPart): string =>
  part.type === 'dynamic-tool' ? String(part.toolName) : part.type.slice('tool-'.length);

function merged(base: unknown, added: unknown): unknown {
  if (!isRecord(base) || !isRecord(added)) return added;
  const result = { ...base };
  for (const [name, value] of Object.entries(added))
    if (value !== undefined && !['__proto__', 'constructor', 'prototype'].includes(name))
      result[name] = merged(base[name], value);
  return result;
}

/** A chunk that refers to an unknown part is ignored. Neither chunks nor the given parts are changed. */
export class MessageBuilder {
  metadata: unknown;
  readonly #parts: UiPart[] = [];
  /** The index of the first part after the last step boundary. */
  #stepStart = 0;
  /** The indexes of the parts that later chunks may change, by key. Steps may use the same id for their tool calls. */
  readonly #indexes = new Map<string, number[]>();
  readonly #texts = new Map<string, UiPart>();

  constructor(start?: UiContent) {
    this.metadata = start?.metadata;
    for (const part of start?.parts ?? []) this.#push({ ...part });
  }

  /** Copies, which later chunks do not change. */
  get parts(): UiPart[] {
    return this.#parts.map((part) => compact({ ...part, input: inputOf(part) }));
  }

  add(chunk: UiChunk): void {
    const { type } = chunk;
    if (type.startsWith('text-') || /^reasoning-(start|delta|end)$/.test(type)) this.#addText(chunk);
    else if (type.startsWith('tool-')) this.#addTool(chunk);
    else if (type.startsWith('data-')) this.#addData(chunk);
    else if (WHOLE_TYPES.has(type)) this.#push({ ...chunk });
    else if (type === 'start-step') this.#push({ type: 'step-start' });
    else if (type === 'reset-step') this.#reset();
    else if (chunk.messageMetadata != null) this.metadata = merged(this.metadata, chunk.messageMetadata);
  }

  #push(part: UiPart): UiPart {
    const index = this.#parts.push(part) - 1;
    const key = keyOf(part);
    if (part.type === 'step-start') this.#stepStart = index + 1;
    if (key !== undefined && this.#indexes.get(key)?.push(index) === undefined) this.#indexes.set(key, [index]);
    return part;
  }

  #find(key: string | undefined, from = 0): UiPart | undefined {
    const index = this.#indexes.get(key ?? '')?.at(-1) ?? -1;
    return index >= from ? this.#parts[index] : undefined;
  }

  #reset(): void {
    for (const part of this.#parts.splice(this.#stepStart)) this.#indexes.get(keyOf(part) ?? '')?.pop();
    this.#texts.clear();
  }

  #addText({ type, id, delta, citations, providerMetadata }: UiChunk): void {
    const [kind, stage] = type.split('-') as [string, string];
    const key = `${kind} ${id}`;
    if (stage === 'start')
      this.#texts.set(key, this.#push({ type: kind, ...(kind !== 'text' && { id }), text: '', state: 'streaming' }));
    const part = this.#texts.get(key);
    if (part === undefined) return;
    part.providerMetadata = providerMetadata ?? part.providerMetadata;
    if (stage === 'delta') part.text += delta as string;
    if (stage !== 'end') return;
    Object.assign(part, { state: 'done', citations });
    this.#texts.delete(key);
  }

  #addData(chunk: UiChunk): void {
    if (chunk.transient) return;
    const part = this.#find(keyOf(chunk));
    if (part === undefined) this.#push({ ...chunk });
    else part.data = chunk.data;
  }

  #addTool(chunk: UiChunk): void {
    const { type, toolCallId, toolName, input, output, errorText, preliminary, inputEncoding } = chunk;
    if (type === 'tool-approval-response') {
      this.#addResponse(chunk);
      return;
    }
    const names = type.startsWith('tool-input-') && type !== 'tool-input-delta';
    let part = this.#find(`tool ${toolCallId}`, names ? this.#stepStart : 0);
    if (names) {
      part ??= this.#push({ type: chunk.dynamic ? 'dynamic-tool' : 'tool-', toolCallId });
      Object.assign(part, part.type === 'dynamic-tool' ? { toolName } : { type: `tool-${toolName}` });
      if (type !== 'tool-input-error') part.title = chunk.title ?? part.title;
    }
    if (part === undefined) return;
    if (type === 'tool-input-delta') part.rawInput = `${part.rawInput ?? ''}${chunk.inputTextDelta}`;
    else if (type === 'tool-input-start') update(part, chunk, { state: 'input-streaming', inputEncoding });
    else if (type === 'tool-input-available') update(part, chunk, { state: 'input-available', input });
    else if (type === 'tool-input-error') update(part, chunk, { state: 'output-error', input, errorText });
    else if (type === 'tool-output-available')
      update(part, chunk, { state: 'output-available', input: inputOf(part), output, preliminary });
    else if (type === 'tool-output-error') {
      const rawInput = part.type === 'dynamic-tool' ? undefined : part.rawInput;
      update(part, chunk, { state: 'output-error', input: inputOf(part), rawInput, errorText });
    } else if (type === 'tool-output-denied') part.state = 'output-denied';
    else if (type === 'tool-approval-request') {
      const fields = Object.entries(APPROVAL_FIELDS).map(([name, field]) => [name, chunk[field]]);
      Object.assign(part, { state: 'approval-requested', approval: compact(Object.fromEntries(fields)) });
    }
  }

  #addResponse({ approvalId, approved, reason, providerExecuted, providerMetadata }: UiChunk): void {
    const part = this.#parts.find(({ approval }) => Object(approval).id === approvalId);
    if (part === undefined) return;
    const approval = { ...(part.approval as object), ...compact({ approved, reason }) };
    Object.assign(part, { state: 'approval-responded', approval });
    Object.assign(part, compact({ providerExecuted, callProviderMetadata: providerMetadata }));
  }
}

function keyOf(part: UiPart): string | undefined {
  if (isToolPart(part)) return `tool ${part.toolCallId}`;
  return part.type.startsWith('data-') && part.id != null ? JSON.stringify([part.type, part.id]) : undefined;
}

/** An incomplete input is parsed when it is needed, since parsing it at each delta would take quadratic time. */
function inputOf({ state, input, rawInput, inputEncoding }: UiPart): unknown {
  if (state !== 'input-streaming' || typeof rawInput !== 'string') return input;
  return inputEncoding === 'text' ? rawInput : partialJson(rawInput);
}

const STATE_FIELDS = ['input', 'output', 'errorText', 'rawInput', 'inputEncoding', 'preliminary'];

function update(part: UiPart, chunk: UiChunk, fields: { state: string; [field: string]: unknown }): void {
  const { providerExecuted, toolMetadata, providerMetadata } = chunk;
  const owner = fields.state.startsWith('output-') ? 'resultProviderMetadata' : 'callProviderMetadata';
  for (const name of STATE_FIELDS) part[name] = undefined;
  Object.assign(part, fields, compact({ providerExecuted, toolMetadata, [owner]: providerMetadata }));
}
