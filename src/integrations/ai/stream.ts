// ai.stream(): reads the application's stream, and fails with the cause of its error.
import { onAbort } from '../../base/async/on-abort.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { show } from '../../base/names.js';
import type { Steps } from '../../core/adapter/index.js';
import { unhandledTimeout } from './aborts.js';
import { toolError } from './chunks.js';
import { StreamFailed } from './models/errors.js';
import type { Pipe } from './pipe.js';
import type { Pipes } from './pipes.js';
import type { Part } from './protocol.js';

/** The result of streamText() or of an agent's stream(), or the chunks of a UI message stream. */
export type StreamSource =
  | { toUIMessageStream(options: never): unknown }
  | { getReader(): { read(): Promise<{ readonly value?: { readonly type: string } | undefined }> } }
  | AsyncIterable<{ readonly type: string }>;

const SOURCES = 'Return the result of streamText(), or a UI message stream such as result.toUIMessageStream()';
const ABORTED = 'The call was aborted';

export interface Streamed {
  /** Of the last step. */
  readonly text: string;
  readonly finishReason: unknown;
  /** A model has responded, but with neither text nor a call nor a file. */
  readonly isBlank: boolean;
}

export async function stream(steps: Steps, pipes: Pipes, make: () => unknown): Promise<Streamed> {
  if (typeof make !== 'function')
    throw InvalidInput('The argument of ai.stream()', 'it is not a function. Write ai.stream(() => streamText(...))');
  const { signal } = steps.context;
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const off = onAbort(signal, reject);
  try {
    return await Promise.race([aborted, pipes.with((pipe) => run(steps, pipe, make))]);
  } catch (error) {
    // As with a step, the code of a workflow must not mistake the end of its attempt for a failure.
    if (signal.aborted && steps.isWorkflow && steps.pass() === undefined) return new Promise(() => undefined);
    if (signal.aborted) return steps.haltIfSuspended() ?? aborted;
    throw error;
  } finally {
    off();
  }
}

async function run(steps: Steps, pipe: Pipe, make: () => unknown): Promise<Streamed> {
  let isFinal = true;
  try {
    return await read(steps, pipe, await make());
  } catch (error) {
    isFinal = propertyOf(error, 'name') === 'AbortError';
    throw error;
  } finally {
    await pipe.end(isFinal);
  }
}

async function read(steps: Steps, pipe: Pipe, source: unknown): Promise<Streamed> {
  /** By the text that stands for them in a chunk. */
  const errors = new Map<unknown, unknown>();
  let failure: { readonly error: unknown } | undefined;
  let finishReason: unknown;
  let text = '';
  let hasStep = false;
  let hasContent = false;
  try {
    for await (const chunk of chunksOf(source, errors)) {
      checkChunk(chunk);
      const { type, messageMetadata, errorText } = chunk;
      if (type === 'start-step') text = '';
      if (type === 'text-delta') text += chunk.delta;
      hasStep ||= type === 'start-step';
      hasContent ||= text !== '' || type === 'file' || type.startsWith('tool-');
      if (type === 'finish') finishReason = chunk.finishReason ?? finishReason;
      if (type === 'error') failure ??= { error: errors.get(errorText) ?? causeOf(pipe, String(errorText)) };
      // A replay has a new signal, and gets the recorded abort as an error.
      else if (type === 'abort') failure ??= { error: new DOMException(String(chunk.reason ?? ABORTED), 'AbortError') };
      else if (type === 'start' || type === 'finish') {
        if (messageMetadata != null) await pipe.write({ type: `${type} metadata`, messageMetadata });
      } else await pipe.write(chunk);
    }
  } catch (error) {
    failure ??= { error };
  }
  if (failure === undefined) await Promise.allSettled(pipe.answers);
  // The application has stopped reading a call whose deltas were discarded.
  if (pipe.isBroken && failure === undefined) await steps.replay();
  const timeout = unhandledTimeout(steps);
  if (failure !== undefined || timeout !== undefined) throw timeout ?? failure!.error;
  if (finishReason !== undefined) await pipe.write({ type: 'finish', finishReason });
  return { text, finishReason, isBlank: hasStep && !hasContent };
}

function chunksOf(source: unknown, errors: Map<unknown, unknown>): AsyncIterable<Part> {
  const convert = propertyOf(source, 'toUIMessageStream');
  const onError = (error: unknown): unknown => {
    const errorText = errorTextOf(error);
    errors.set(errorText, error);
    return errorText;
  };
  // The stream has the error that the model was told. The projection of each reader decides who sees it.
  const options = { sendSources: true, redactToolErrors: false, onError };
  if (typeof convert === 'function') return withoutSecrets(convert.call(source, options));
  if (Symbol.asyncIterator in Object(source)) return source as AsyncIterable<Part>;
  const what = source instanceof Response ? 'a Response' : show(source);
  throw InvalidInput('The source of ai.stream()', `${what} is not a stream. ${SOURCES}`);
}

async function* withoutSecrets(chunks: AsyncIterable<Part>): AsyncGenerator<Part> {
  for await (const chunk of chunks)
    yield /^tool-.*-error$/.test(chunk.type) ? { ...chunk, errorText: errorTextOf(chunk.errorText) } : chunk;
}

const errorTextOf = (error: unknown): unknown => toolError('', error).errorText;

function checkChunk(chunk: unknown): void {
  const type = propertyOf(chunk, 'type');
  const isDelta = type === 'text-delta' || type === 'reasoning-delta';
  const isOfFullStream = isDelta ? typeof propertyOf(chunk, 'delta') !== 'string' : type === 'tool-call';
  if (typeof type !== 'string' || isOfFullStream)
    throw InvalidInput('The source of ai.stream()', `its chunks are not those of a UI message stream. ${SOURCES}`);
}

/** The application's own stream carries only a message, so the original error comes from the pipe. */
function causeOf({ failure }: Pipe, errorText: string): unknown {
  if (failure === undefined) return StreamFailed(errorText);
  return failure.error instanceof Error ? failure.error : StreamFailed(errorMessage(failure.error));
}
