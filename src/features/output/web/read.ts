// Reads the stream of a task as one message of the AI SDK.
import type { EndEntry, StreamEntry } from '../contract.js';
import type { End } from '../ending.js';
import { APPLICATION_USER, type Projection, projectEntries } from '../projections.js';
import type { OutputSource, ReadOptions } from '../reader.js';
import { applyEntries } from '../rules.js';
import { readStreamPages } from '../stream.js';
import { finalError } from './events.js';
import { type Hidden, hiddenChunks, messageOf, type UiChunk, type UiPart } from './parts.js';
import { UiMessage } from './ui-message.js';

export interface MessageOptions {
  /** true: with all descendants. 'tools': with those that are tool calls, until the task itself has ended. */
  readonly tree?: boolean | 'tools' | undefined;
}

export interface UiChunkOptions extends MessageOptions, Pick<ReadOptions, 'signal' | 'follow' | 'onRead'> {
  readonly hide?: readonly Hidden[] | undefined;
  /** The client adds the chunks to a message that it has. A step boundary then keeps a reset from removing its parts. */
  readonly continues?: boolean | undefined;
  /** Default: that of an application's user. */
  readonly projection?: Projection | undefined;
}

/** Clients look for this word in the error's message, and then call resumeStream(). */
const INTERRUPTED = 'STREAM_INTERRUPTED';
const interrupted = (why: string): string => `${INTERRUPTED}: ${why}. The task continues; resume the stream.`;

/** Version 6 rejects `reset-step` with an error that quotes the chunk, and version 7 ignores the extra field. */
const RESET = { type: 'reset-step', note: interrupted('Version 6 of the AI SDK cannot remove discarded output') };

const failure = (errorText: string): UiChunk => ({ type: 'error', errorText });

/**
 * Yields pages of chunks, none of them empty, without `start`. The last chunk is `finish`, `abort` or `error`, unless
 * `follow` is false and the task has not ended. A reader that cannot continue gets an `error` too.
 */
export async function* uiChunks(
  instance: OutputSource,
  task: string,
  { hide = [], tree, continues, projection = APPLICATION_USER, ...options }: UiChunkOptions = {},
): AsyncGenerator<readonly UiChunk[], void> {
  const message = new UiMessage(task);
  if (continues) yield message.add({ data: { type: 'start-step' }, task, segment: '' });
  let thrown: unknown;
  try {
    for await (const page of readStreamPages(instance, task, { ...options, tree: tree === true })) {
      const out: UiChunk[] = [];
      let isOver = false;
      for (const entry of projectEntries(projection, page)) {
        const chunks = translate(message, entry);
        for (const chunk of chunks ?? [failure(interrupted('Earlier output was discarded'))])
          out.push(chunk.type === RESET.type ? RESET : chunk);
        isOver = chunks === undefined || entry.type === 'end';
        if (isOver) break;
      }
      const shown = hiddenChunks(out, hide);
      if (shown.length > 0) yield shown;
      if (isOver) return;
    }
    if (options.follow === false) return;
  } catch (error) {
    thrown = error;
  }
  // A client would take a stream that just closes for a complete message.
  const error = finalError(thrown, options.signal ?? instance.ending);
  yield [failure(error ? `${error.code}: ${error.message}` : interrupted('The server ended the stream'))];
}

function translate(message: UiMessage, entry: StreamEntry): UiChunk[] | undefined {
  if (entry.type === 'end') return [...message.close(), ending(entry)];
  return entry.type === 'chunk' ? message.add(entry) : message.discard(entry.discard);
}

function ending({ state, error }: EndEntry): UiChunk {
  if (state === 'completed') return { type: 'finish' };
  if (state === 'cancelled') return failure('TASK_CANCELLED: The task was cancelled.');
  return failure(error === undefined ? 'TASK_DEAD: The task failed.' : `${error.code}: ${error.message}`);
}

/** The message as it is stored now, with nothing hidden. `end`: set if the task has ended. Rejects like readOutput(). */
export async function readMessage(
  instance: OutputSource,
  task: string,
  { tree }: MessageOptions = {},
): Promise<{ parts: UiPart[]; metadata?: unknown; end?: End }> {
  const entries: StreamEntry[] = [];
  for await (const page of readStreamPages(instance, task, { tree: tree === true, follow: false }))
    for (const entry of page) entries.push(entry);
  const last = entries.at(-1);
  const message = new UiMessage(task);
  const chunks = applyEntries(entries).flatMap((chunk) => message.add(chunk));
  if (last?.type !== 'end') return messageOf(chunks);
  const { state, error } = last;
  return { ...messageOf([...chunks, ...translate(message, last)!]), end: { state, ...(error && { error }) } };
}
