// Fits a chunk of the AI SDK into the limits of a task's stream. Whatever is left out leaves a visible trace.
import { MAX_CHUNK_BYTES } from '../../core/data/output/contract.js';
import { omitted, PIECE, TOO_LARGE } from '../../core/data/output/markers.js';
import type { Part } from './protocol.js';

/** In code points. JSON takes at most 6 bytes for one. */
export const MAX_DELTA = Math.floor(MAX_CHUNK_BYTES / 8);

const split = (text: string): string[] => text.match(new RegExp(`.{1,${MAX_DELTA}}`, 'gsu'))!;
const sizeOf = (chunk: unknown): number => Buffer.byteLength(JSON.stringify(chunk));
const plain = (chunk: object): Part => JSON.parse(JSON.stringify(chunk));

/** The chunk as plain JSON. `room`: the bytes that a chunk above the limit may take in pieces. */
export function fitted(chunk: Part, room: number): Part[] {
  const field = chunk.type === 'tool-input-delta' ? 'inputTextDelta' : 'delta';
  const text = chunk[field];
  if (typeof text === 'string' && text.length > MAX_DELTA && chunk.type.endsWith('-delta')) {
    const deltas = split(text);
    if (deltas.length > 1) return deltas.flatMap((delta) => fitted({ ...chunk, [field]: delta }, 0));
  }
  const json = JSON.stringify(chunk);
  if (Buffer.byteLength(json) <= MAX_CHUNK_BYTES) return [JSON.parse(json)];
  const [standIn, ...notes] = shrunk(chunk);
  // The next output replaces a preliminary one.
  if (chunk.preliminary || json.length > room) return [standIn!, ...notes];
  const pieces = split(json).map((data) => ({ type: PIECE, transient: true, data }));
  return sizeOf(pieces) > room ? [standIn!, ...notes] : [...pieces, standIn!];
}

/** The chunk without its large value, and a note unless the chunk shows that itself. */
export function shrunk(chunk: Part): Part[] {
  const { type, mediaType, toolCallId, under, data, errorText } = chunk;
  const note = { ...omitted(TOO_LARGE, { mediaType, toolCallId }), under };
  const bare = { ...chunk, providerMetadata: undefined };
  const value = ['input', 'output'].find((name) => name in chunk);
  const choices: (Part[] | false)[] = [
    type === 'data-approval' && [{ ...chunk, data: { ...(data as object), input: TOO_LARGE } }],
    [bare, note],
    value !== undefined && [{ ...chunk, [value]: TOO_LARGE }],
    value !== undefined && [{ ...bare, [value]: TOO_LARGE }],
    typeof errorText === 'string' && [{ ...bare, errorText: errorText.slice(0, MAX_DELTA) }, note],
  ];
  return (choices.find((choice) => choice && sizeOf(choice[0]) <= MAX_CHUNK_BYTES) || [note]).map(plain);
}
