// Reads the stream of a task as one message of the AI SDK.

import { applyEntries } from '../../../core/data/output/apply-entries.js';
import type { EndEntry, StreamEntry } from '../../../core/data/output/contract.js';
import type { End } from '../../../core/data/output/ending.js';
import { GAP, LOST } from '../../../core/data/output/markers.js';
import { APPLICATION_USER, type Projection, projectEntries } from '../../../core/data/output/projections.js';
import { TOOL_FAILED } from '../../../core/data/output/public-errors.js';
import type { OutputSource, ReadOptions } from '../../../core/data/output/reader.js';
import { readStreamPages } from '../../../core/data/output/stream.js';
import { Assembler } from './assembler.js';
import type { UiContent } from './builder.js';
import { isOpenCall } from './closing.js';
import { finalError } from './events.js';
import { hiddenChunks } from './hiding.js';
import { chunksOf, type Hidden, messageOf, type UiChunk, type UiPart } from './parts.js';
import { type Emitted, UiMessage } from './ui-message.js';

export interface MessageOptions {
  /** true: with all descendants. 'tools': with those that are tool calls, until the task itself has ended. */
  readonly tree?: boolean | 'tools' | undefined;
  /** The earlier parts of the message. A provider may return the result of one of their calls only now. */
  readonly start?: UiContent | undefined;
  /** A stream with a gap gives what remains of it and `data-omitted`, instead of OUTPUT_GONE. */
  readonly acceptsGap?: boolean | undefined;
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
  { hide = [], tree, start, acceptsGap, continues, projection = APPLICATION_USER, ...options }: UiChunkOptions = {},
): AsyncGenerator<readonly UiChunk[], void> {
  const message = messageAfter(task, start);
  const assembler = new Assembler(instance.ports.tasks, task, tree === 'tools');
  const translate = (entry: StreamEntry): UiChunk[] | undefined => {
    if (entry.type === 'end') return [...message.close(entry.state), ending(entry, message)];
    if (entry.type === 'reset') return message.discard(entry.discard);
    return assembler.add(entry).flatMap((chunk) => message.add(chunk));
  };
  const forPage = projection === APPLICATION_USER ? unsignedAfterHiddenError() : (chunk: UiChunk) => chunk;
  if (continues) yield message.add({ data: { type: 'start-step' }, task, segment: '' });
  const notes: UiChunk[] = [];
  const onGap = acceptsGap ? () => notes.push(LOST) : undefined;
  let thrown: unknown;
  try {
    for await (const page of readStreamPages(instance, task, { ...options, ...treeOptions(tree), onGap })) {
      await assembler.prepare(page);
      const out = notes.splice(0).flatMap((data) => message.add(note(task, data)));
      for (const entry of projectEntries(projection, page)) {
        const chunks = translate(entry);
        for (const chunk of hiddenChunks(chunks ?? [failure(interrupted('Earlier output was discarded'))], hide))
          out.push(chunk.type === RESET.type ? RESET : forPage(chunk));
        if (chunks === undefined || entry.type === 'end') return yield out;
      }
      if (out.length > 0) yield out;
    }
    if (options.follow === false) return;
  } catch (error) {
    thrown = error;
  }
  // A client would take a stream that just closes for a complete message.
  const error = finalError(thrown, options.signal ?? instance.ending);
  const closing =
    error?.code === 'OUTPUT_GONE' ? [...message.add(note(task, { ...LOST, id: GAP.id })), ...message.close()] : [];
  yield [
    ...hiddenChunks(closing, hide),
    failure(error ? `${error.code}: ${error.message}` : interrupted('The server ended the stream')),
  ];
}

/**
 * A page may send its message back to the model. A provider signs a step together with what came before it, and may reject the
 * signature if a tool's error has changed. The steps after a hidden error therefore have no metadata of the provider.
 */
function unsignedAfterHiddenError(): (chunk: UiChunk) => UiChunk {
  let hasHiddenError = false;
  let isUnsigned = false;
  return (chunk) => {
    hasHiddenError ||= chunk.errorText === TOOL_FAILED;
    isUnsigned ||= hasHiddenError && chunk.type === 'start-step';
    const { providerMetadata: _, ...unsigned } = chunk;
    return isUnsigned ? unsigned : chunk;
  };
}

function messageAfter(task: string, start: UiContent | undefined): UiMessage {
  const message = new UiMessage(task);
  for (const chunk of chunksOf({ parts: start?.parts.filter(isOpenCall) ?? [] })) message.add(note(task, chunk));
  return message;
}

const treeOptions = (tree: MessageOptions['tree']) => ({ tree: Boolean(tree), endsWithTask: tree === 'tools' });

const note = (task: string, data: UiChunk): Emitted => ({ data, task, segment: '' });

function ending({ state, error }: EndEntry, { finishReason }: UiMessage): UiChunk {
  if (state === 'completed') return { type: 'finish', ...(finishReason !== undefined && { finishReason }) };
  if (state === 'cancelled') return { type: 'abort' };
  return failure(error === undefined ? 'TASK_DEAD: The task failed.' : `${error.code}: ${error.message}`);
}

/**
 * The message as it is stored now, with nothing hidden. `isComplete`: the task emits no more, so its open parts are
 * ended. `end`: set if the task has ended. Rejects like readOutput().
 */
export async function readMessage(
  instance: OutputSource,
  task: string,
  { tree, start, acceptsGap, isComplete }: MessageOptions & { readonly isComplete?: boolean } = {},
): Promise<{ parts: UiPart[]; metadata?: unknown; end?: End }> {
  const assembler = new Assembler(instance.ports.tasks, task, tree === 'tools');
  const entries: StreamEntry[] = [];
  const notes: Emitted[] = [];
  const onGap = acceptsGap ? () => notes.push(note(task, LOST)) : undefined;
  for await (const page of readStreamPages(instance, task, { ...treeOptions(tree), follow: false, onGap })) {
    await assembler.prepare(page);
    for (const entry of page) entries.push(entry);
  }
  const message = messageAfter(task, start);
  const emitted = applyEntries(entries).flatMap((entry) => assembler.add(entry));
  const chunks = [...notes, ...emitted].flatMap((chunk) => message.add(chunk));
  const last = entries.at(-1);
  if (last?.type !== 'end') return messageOf([...chunks, ...(isComplete ? message.close() : message.flush())], start);
  const { state, error } = last;
  return { ...messageOf([...chunks, ...message.close(state)], start), end: { state, ...(error && { error }) } };
}
