// Finds the tasks that an HTTP agent has lost, and lets its heartbeat wait for the next cancellation.

import type { Instance } from '../../app/instance.js';
import { onAbort } from '../../base/async/on-abort.js';

export interface HeartbeatWait {
  readonly waitMs: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * The tasks in `holding` that `holder` no longer holds. If there are none, waits for a task of `holder` to be
 * cancelled. That task need not be in `holding`: the agent may claim it during the wait. The wait also ends when the
 * agent `untilLeft` leaves.
 */
export async function lostTasks(
  { ports: { tasks, agents, clock } }: Instance,
  holder: string,
  holding: readonly string[],
  { waitMs, signal }: HeartbeatWait,
  untilLeft?: string,
): Promise<string[]> {
  const notHeld = async (ids: readonly string[]): Promise<string[]> => {
    const held = new Set(ids.length === 0 ? [] : await tasks.held(holder));
    return ids.filter((id) => !held.has(id));
  };
  if (waitMs === 0) return notHeld(holding);

  const cancelled = new Set<string>();
  let wake = (): void => undefined;
  const woken = new Promise<void>((resolve) => {
    wake = resolve;
  });
  // Subscribes before it reads, so that no cancellation falls between the two.
  const unsubscribe = await tasks.onNotice(holder, (notice) => {
    if (notice.kind !== 'cancel') return;
    cancelled.add(notice.id);
    wake();
  });
  const cleanUps = [unsubscribe, clock.after(waitMs, wake), onAbort(signal, wake)];
  try {
    if (untilLeft !== undefined)
      cleanUps.push(
        await agents.onChange((change) => change.kind === 'left' && change.agent_id === untilLeft && wake()),
      );
    const lost = await notHeld(holding);
    if (lost.length > 0) return lost;
    await woken;
    return await notHeld([...cancelled]);
  } finally {
    for (const cleanUp of cleanUps) cleanUp();
  }
}
