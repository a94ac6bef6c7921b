// Divides the stream of a turn at its waits for the page. useChat sends results only after a stream has finished, and
// adds the next stream to the same message.

import type { UiChunk } from '../../ai/web/parts.js';
import { isResult } from '../../ai/web/ui-chunk.js';
import { openPageWaits, type RecordedPageWait } from '../conversations/page-waits.js';
import type { ChatDeps } from '../conversations/ports.js';
import { type Pages, withSilences } from './silence.js';

const FIRST_CHECK_MS = 25;
const STEP_ENDS = ['finish-step', 'start-step', 'finish', 'abort', 'error'];

/** The ids of the calls that a reader has received, and of those without a result. */
interface ReadCalls {
  readonly seen: ReadonlySet<unknown>;
  readonly open: ReadonlySet<unknown>;
}

/** Whether the reader has all that the turn writes before it gets results from the page. */
export async function waitsForPage(deps: ChatDeps, task: string, { seen, open }: ReadCalls): Promise<boolean> {
  if (open.size === 0) return false;
  const awaited = callsOf(await openPageWaits(deps, task));
  return [...open].every((id) => awaited.has(id)) && [...awaited].every((id) => seen.has(id));
}

export const callsOf = (waits: readonly RecordedPageWait[]): Set<unknown> =>
  new Set(waits.flatMap(({ pageCalls }) => pageCalls));

/** Finishes the stream once the turn waits for the page. */
export async function* untilPageWait(deps: ChatDeps, task: string, pages: Pages): Pages {
  const open = new Set<unknown>();
  const seen = new Set<unknown>();
  for await (const chunks of withSilences(deps, pages, FIRST_CHECK_MS)) {
    if (chunks === undefined) {
      if (await waitsForPage(deps, task, { open, seen })) return yield [{ type: 'finish', finishReason: 'tool-calls' }];
      continue;
    }
    for (const chunk of chunks) {
      const { type, toolCallId, providerExecuted } = chunk;
      if (type === 'tool-input-available' || isResult(chunk)) seen.add(toolCallId);
      if (isResult(chunk)) open.delete(toolCallId);
      else if (type === 'tool-input-available' && !providerExecuted) open.add(toolCallId);
    }
    yield chunks;
  }
}

/** Omits the steps up to that of this call, which the page has. */
export async function* afterCall(call: string, pages: Pages): Pages {
  let hasPassedCall = false;
  let isSkipping = true;
  for await (const chunks of pages) {
    const rest = chunks.filter(({ type, toolCallId }) => {
      hasPassedCall ||= toolCallId === call;
      if (STEP_ENDS.includes(type) && (hasPassedCall || !type.endsWith('-step'))) isSkipping = false;
      return !isSkipping;
    });
    if (rest.length > 0) yield rest;
  }
}

/** The page passes each call to `onToolCall`, unless it is marked as the provider's until its result arrives. */
export const withoutRunning = (chunks: readonly UiChunk[], finished: ReadonlySet<unknown>): UiChunk[] =>
  chunks.map((chunk) =>
    finished.has(chunk.toolCallId)
      ? { ...chunk, providerExecuted: !isResult(chunk) || chunk.providerExecuted === true }
      : chunk,
  );
