// Adds to the stream of an open turn what no agent can write to it: that the turn is delayed, and decisions that wait.

import type { UiChunk } from '../../ai/web/parts.js';
import { delayOf, withDecision } from '../conversations/delays.js';
import type { ChatDeps } from '../conversations/ports.js';
import { delayPart, type TurnEvent } from '../protocol.js';
import { type Pages, withSilences } from './silence.js';

const FIRST_CHECK_MS = 500;

type Event = Extract<TurnEvent, { type: 'chunks' | 'status' }>;

export async function* withStatus(deps: ChatDeps, task: string, pages: Pages): AsyncGenerator<Event> {
  /** The latest chunk of each approval, by its id. */
  const approvals = new Map<unknown, UiChunk>();
  let delay = '';
  let heardAt = deps.clock.monotonic();
  async function changes(): Promise<UiChunk[]> {
    const decided = await Promise.all([...approvals.values()].map((chunk) => withDecision(deps, chunk)));
    const chunks = decided.filter((chunk) => approvals.get(chunk.id) !== chunk);
    for (const chunk of chunks) approvals.set(chunk.id, chunk);
    return [...chunks, ...(await changeOfDelay(deps.clock.monotonic() - heardAt))];
  }
  async function changeOfDelay(silentMs: number): Promise<UiChunk[]> {
    const before = delay;
    delay = await delayOf(deps, task, silentMs);
    return delay === before ? [] : [delayPart(delay)];
  }
  for await (const chunks of withSilences(deps, pages, FIRST_CHECK_MS)) {
    if (chunks === undefined) {
      const changed = await changes();
      if (changed.length > 0) yield { type: 'status', chunks: changed };
      continue;
    }
    heardAt = deps.clock.monotonic();
    const resumed = delay === '' ? [] : await changeOfDelay(0);
    if (resumed.length > 0) yield { type: 'status', chunks: resumed };
    for (const chunk of chunks) if (chunk.type === 'data-approval') approvals.set(chunk.id, chunk);
    yield { type: 'chunks', chunks };
  }
}
