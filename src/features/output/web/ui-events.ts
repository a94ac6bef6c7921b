// Writes a stream as the server-sent events of the AI SDK's UI message stream. It has no cursors: a client that
// resumes receives the whole message again, and replaces its copy.
import type { EndEntry, StreamEntry } from '../contract.js';
import { finalError } from './events.js';
import { type UiChunk, UiMessage } from './ui-message.js';

export const UI_HEADERS = { 'x-vercel-ai-ui-message-stream': 'v1' } as const;

/** Clients look for this word in the error's message, and then call resumeStream(). */
const INTERRUPTED = 'STREAM_INTERRUPTED';
const interrupted = (why: string): string => `${INTERRUPTED}: ${why}. The task continues; resume the stream.`;

/** Version 6 rejects `reset-step` with an error that quotes the chunk, and version 7 ignores the extra field. */
const RESET = { type: 'reset-step', note: interrupted('Version 6 of the AI SDK cannot remove discarded output') };
const DONE = 'data: [DONE]\n\n';

const events = (chunks: readonly UiChunk[]): string =>
  chunks.map((chunk) => `data: ${JSON.stringify(chunk.type === RESET.type ? RESET : chunk)}\n\n`).join('');

const failure = (errorText: string): UiChunk => ({ type: 'error', errorText });

/** `continues`: the id of a message that the client extends. `pages` must stop when `signal` aborts. */
export async function* uiEvents(
  { task, continues }: { readonly task: string; readonly continues: string | undefined },
  pages: AsyncIterable<readonly StreamEntry[]>,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const message = new UiMessage(task);
  // The boundary keeps a reset from removing the parts that the message already has.
  const boundary = continues === undefined ? [] : message.add({ data: { type: 'start-step' }, task, segment: '' });
  yield events([{ type: 'start', messageId: continues ?? task }, ...boundary]);
  let thrown: unknown;
  try {
    for await (const page of pages) {
      let text = '';
      for (const entry of page) {
        if (entry.type === 'end') return yield text + events([...message.close(), ending(entry)]) + DONE;
        const chunks = entry.type === 'chunk' ? message.add(entry) : message.discard(entry.discard);
        if (chunks === undefined)
          return yield text + events([failure(interrupted('Earlier output was discarded'))]) + DONE;
        text += events(chunks);
      }
      if (text !== '') yield text;
    }
  } catch (error) {
    thrown = error;
  }
  // A client would take a stream that just closes for a complete message.
  const error = finalError(thrown, signal);
  yield events([failure(error ? `${error.code}: ${error.message}` : interrupted('The server ended the stream'))]) +
    DONE;
}

function ending({ state, error }: EndEntry): UiChunk {
  if (state === 'completed') return { type: 'finish' };
  if (state === 'cancelled') return failure('TASK_CANCELLED: The task was cancelled.');
  return failure(error === undefined ? 'TASK_DEAD: The task failed.' : `${error.code}: ${error.message}`);
}
