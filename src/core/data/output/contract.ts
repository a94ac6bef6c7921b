// The entries of a task's stream, as readers see them.
import { z } from 'zod';
import { errorRecord } from '../../../base/errors/schema.js';

/** The maximum size of one chunk as JSON. */
export const MAX_CHUNK_BYTES = 65_536;

const place = {
  cursor: z.string().meta({ description: 'Opaque. Pass it as `after` to resume after this entry.' }),
  /** The task that the entry belongs to. */
  task: z.string(),
};

export const streamEntry = z.discriminatedUnion('type', [
  z.object({
    /** Identifies a chunk. */
    type: z.literal('chunk'),
    ...place,
    data: z.unknown(),
    segment: z.string().meta({ description: 'The run of code that emitted the chunk. Unique within the tree.' }),
    /** The step that emitted it. */
    step: z.string().optional(),
    /** The attempt that emitted it. */
    attempt: z.int(),
    /** When it was stored. */
    at: z.string(),
  }),
  z.object({
    /** Identifies a reset, which withdraws earlier chunks. */
    type: z.literal('reset'),
    ...place,
    discard: z.array(z.string()).meta({ description: 'Drop every chunk of these segments.' }),
  }),
  z.object({
    /** Identifies the end of a task's stream. */
    type: z.literal('end'),
    ...place,
    /** The final state of the task. */
    state: z.enum(['completed', 'dead', 'cancelled']),
    /** Why the task did not complete. */
    error: errorRecord.optional(),
  }),
]);

type Entry<Type> = Extract<z.infer<typeof streamEntry>, { type: Type }>;
export type ChunkEntry<Chunk = unknown> = Omit<Entry<'chunk'>, 'data'> & {
  /** The value that the handler emitted. */
  data: Chunk;
};
export type ResetEntry = Entry<'reset'>;
export type EndEntry = Entry<'end'>;
/** An entry of a task's stream. See docs/guides/streaming.md. */
export type StreamEntry<Chunk = unknown> = ChunkEntry<Chunk> | ResetEntry | EndEntry;

export interface StreamOptions {
  /** The cursor of the last entry that was received. Default: from the start. */
  readonly after?: string | undefined;
  /** Also reads the task's descendants, and ends when all of them have ended. */
  readonly tree?: boolean | undefined;
  /** Stops reading: the iterator rejects with the signal's reason. The task continues. */
  readonly signal?: AbortSignal | undefined;
}
