// The chunks with which muster/ai describes its own stream. They are data chunks of the AI SDK, which any client accepts.

/** A part of the JSON of a chunk that exceeds the limit. The next other chunk of its segment stands in for the whole. */
export const PIECE = 'data-muster-piece';
/** Precedes the chunks of a subtask that is a tool call. Its data is `{ toolCallId, task }`. */
export const SUBTASK = 'data-muster-subtask';
/** A budget asks for more, or has its answer. Its data is `{ state, task, key }`, with the `question` while it waits. */
export const BUDGET = 'data-budget';
/** Replaces a value in a chunk that exceeds the limit. */
export const TOO_LARGE = '[too large for the stream]';

export const omitted = (reason: string, about?: object) => ({ type: 'data-omitted', data: { ...about, reason } });

/** Any chunk may be missing from a stream that has this one. */
export const GAP = { ...omitted('The stream is full, so parts of this answer are missing.'), id: 'stream' };

/** The stream has the rest of the answer, since a replay has emitted it again. */
export const LOST = { ...omitted('Parts of this answer are no longer stored.'), id: 'lost' };

export function isMarker(data: unknown): boolean {
  const { type } = Object(data);
  return type === PIECE || type === SUBTASK;
}

/** The tool call in which a sub-agent has emitted this chunk. */
export function underOf(data: unknown): string | undefined {
  const { type, under } = Object(data);
  return typeof type === 'string' && typeof under === 'string' ? under : undefined;
}
