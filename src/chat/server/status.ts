// Adds to the stream of an open turn what no agent can write to it: that the turn is delayed, and decisions that wait.
import type { Cancel } from '../../base/time/clock.js';
import { delayPart, isDelayed, withDecision } from '../../features/conversations/delays.js';
import type { Instance } from '../../features/instance.js';
import type { UiChunk } from '../../features/output/web/parts.js';
import type { TurnEvent } from '../protocol.js';

/** The status is read only while the stream is silent, and less often the longer that lasts. */
const FIRST_CHECK_MS = 500;
const MAX_CHECK_MS = 4000;

type Pages = AsyncGenerator<readonly UiChunk[], void>;
type Event = Extract<TurnEvent, { type: 'chunks' | 'status' }>;

export async function* withStatus(instance: Instance, task: string, pages: Pages): AsyncGenerator<Event> {
  /** The latest chunk of each approval, by its id. */
  const approvals = new Map<unknown, UiChunk>();
  let wasDelayed = false;
  async function changes(): Promise<UiChunk[]> {
    const decided = await Promise.all([...approvals.values()].map((chunk) => withDecision(instance, chunk)));
    const chunks = decided.filter((chunk) => approvals.get(chunk.id) !== chunk);
    for (const chunk of chunks) approvals.set(chunk.id, chunk);
    if ((await isDelayed(instance, task)) === wasDelayed) return chunks;
    wasDelayed = !wasDelayed;
    return [...chunks, delayPart(wasDelayed)];
  }
  try {
    for (;;) {
      const next = pages.next();
      for (let ms = FIRST_CHECK_MS; !(await settlesWithin(instance, next, ms)); ms = Math.min(MAX_CHECK_MS, 2 * ms)) {
        const chunks = await changes();
        if (chunks.length > 0) yield { type: 'status', chunks };
      }
      const { done, value: chunks } = await next;
      if (done) return;
      const hasResumed: boolean = wasDelayed && !(await isDelayed(instance, task));
      if (hasResumed) yield { type: 'status', chunks: [delayPart(false)] };
      wasDelayed &&= !hasResumed;
      for (const chunk of chunks) if (chunk.type === 'data-approval') approvals.set(chunk.id, chunk);
      yield { type: 'chunks', chunks };
    }
  } finally {
    // It waits for a pending read, which ends with the request's signal.
    void pages.return();
  }
}

function settlesWithin({ ports }: Instance, promise: Promise<unknown>, ms: number): Promise<boolean> {
  let cancel: Cancel;
  return new Promise<boolean>((resolve) => {
    cancel = ports.clock.after(ms, () => resolve(false), 'poll');
    void Promise.allSettled([promise]).then(() => resolve(true));
  }).finally(() => cancel());
}
