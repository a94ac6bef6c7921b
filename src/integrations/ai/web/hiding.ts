// Withholds reasoning, tool results or the work of sub-agents from a page. The message stays valid input for a model.

import { compact } from '../../../base/objects.js';
import { redactPayload } from '../../../base/telemetry/redact.js';
import { redactChunk } from '../../../core/data/output/projections.js';
import type { UiChunk, UiPart } from './builder.js';
import { isClosingText } from './closing.js';
import type { Hidden } from './contract.js';
import { chunksOf, messageOf } from './parts.js';

const PLACEHOLDER = '[hidden]';

/** `inner`: hides the same in the parts of a sub-agent. Undefined if the whole chunk is withheld. */
function hiddenChunk(
  chunk: UiChunk,
  hide: readonly Hidden[],
  inner: (parts: readonly UiPart[]) => UiPart[],
): UiChunk | undefined {
  const { type } = chunk;
  if (type === 'data-agent') {
    if (hide.includes('sub-agents')) return undefined;
    const data = Object(chunk.data);
    return Array.isArray(data.parts) ? { ...chunk, data: { ...data, parts: inner(data.parts) } } : chunk;
  }
  const hidesResults = hide.includes('tool-results');
  if (!hidesResults && !hide.includes('reasoning')) return chunk;
  if (type.startsWith('reasoning-') && hide.includes('reasoning')) return undefined;
  // Providers copy reasoning and results into the metadata of other parts, and refer from it to the withheld ones.
  const { providerMetadata: _, ...shown }: UiPart = chunk;
  if (!hidesResults) return shown;
  // A result whose call is not in the message.
  if (type === 'data-chunk' && String(Object(chunk.data).type).startsWith('tool-')) return undefined;
  // These are the results of a provider's search.
  if (type.startsWith('source-')) return undefined;
  if ('output' in shown) shown.output = PLACEHOLDER;
  if (type.startsWith('tool-') && 'errorText' in shown && !isClosingText(shown.errorText))
    shown.errorText = PLACEHOLDER;
  // A provider would reject the placeholder as the result of its own tool.
  if (/^tool-(output-(available|error)|input-error)$/.test(type)) shown.providerExecuted = false;
  return compact({ ...shown, citations: undefined });
}

/** The chunks as a page gets them: without secrets, and without what its application hides. */
export const hiddenChunks = (chunks: readonly UiChunk[], hide: readonly Hidden[]): readonly UiChunk[] =>
  chunks.flatMap((chunk) => hiddenChunk(redactChunk(chunk), hide, (parts) => hiddenParts(parts, hide)) ?? []);

/** The parts that a page builds from the hidden chunks of the same message. */
export const hiddenParts = (parts: readonly UiPart[], hide: readonly Hidden[]): UiPart[] =>
  hide.length === 0 ? parts.map(redactPart) : messageOf(hiddenChunks(chunksOf({ parts }), hide)).parts;

function redactPart(part: UiPart): UiPart {
  if ('output' in part) return { ...part, output: redactPayload(part.output) };
  const { parts } = Object(part.data);
  if (part.type === 'data-agent' && Array.isArray(parts))
    return { ...part, data: { ...Object(part.data), parts: parts.map(redactPart) } };
  return part.type === 'data-chunk' ? redactChunk(part) : part;
}
