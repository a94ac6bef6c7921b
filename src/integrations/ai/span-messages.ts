// Prompts and answers for the span of a model request, in the format of OpenTelemetry's conventions for generative AI.
// Content is redacted before it is truncated, since the start of a secret may no longer look like one.
import { type Config, wholeEnvironment } from '../../base/process/config.js';
import { redactorFor } from '../../base/telemetry/own-secrets.js';
import { redact, redactPayload } from '../../base/telemetry/redact.js';
import type { Answer, Message, Part } from './protocol.js';

/** In characters. Jaeger and most vendors drop or cut longer values, and a cut would break the JSON. */
const MAX_PART = 2000;
const MAX_ATTRIBUTE = 16_000;

const FINISH_REASONS: Readonly<Record<string, string>> = {
  'tool-calls': 'tool_call',
  'content-filter': 'content_filter',
};

type Show = (value: unknown) => unknown;

/** The value of `gen_ai.input.messages`. If the prompt is too long, its oldest parts are left out. */
export function inputMessages(prompt: readonly Message[], config: Config): string {
  return JSON.stringify(newestParts(prompt, showWith(config)));
}

/** The value of `gen_ai.output.messages`. An interrupted answer has no finish reason of its own. */
export function outputMessages({ content = [], finishReason }: Partial<Answer>, config: Config): string {
  const reason = finishReason?.unified ?? 'error';
  const [message] = newestParts([{ role: 'assistant', content }], showWith(config));
  return JSON.stringify([
    { role: 'assistant', parts: message?.parts ?? [], finish_reason: FINISH_REASONS[reason] ?? reason },
  ]);
}

function newestParts(messages: readonly Message[], show: Show): { role: string; parts: object[] }[] {
  const kept: { role: string; parts: object[] }[] = [];
  let room = MAX_ATTRIBUTE;
  for (const { role, content } of messages.toReversed()) {
    const parts: object[] = [];
    room -= JSON.stringify({ role, parts }).length + 1;
    for (const part of typeof content === 'string' ? [{ type: 'text', text: content }] : content.toReversed()) {
      const shown = partOf(part, show);
      room -= JSON.stringify(shown).length + 1;
      if (room < 0) break;
      parts.unshift(shown);
    }
    if (parts.length > 0) kept.unshift({ role, parts });
    if (room < 0) break;
  }
  return kept;
}

function partOf(part: Part, show: Show): object {
  switch (part.type) {
    case 'text':
    case 'reasoning':
      return { type: part.type, content: show(part.text) };
    case 'tool-call':
      return { type: 'tool_call', id: part.toolCallId, name: part.toolName, arguments: show(part.input) };
    case 'tool-result':
      return { type: 'tool_call_response', id: part.toolCallId, response: show(part.output ?? part.result) };
    default:
      // Files are named only by their type.
      return { type: part.type, mime_type: part.mediaType };
  }
}

function showWith(config: Config): Show {
  const hideSecrets = redactorFor(wholeEnvironment(), config);
  // A string may hold JSON, whose secrets are recognized by the names of their fields.
  const hide = (text: string): string => hideSecrets(redactPayload(text) as string);
  return (value) => {
    const shown = redact(value, hide);
    const text = typeof shown === 'string' ? shown : (JSON.stringify(shown) ?? '');
    return text.length <= MAX_PART ? shown : `${text.slice(0, MAX_PART).replace(/[\ud800-\udbff]$/, '')}…`;
  };
}
