// Finds the tasks that an HTTP agent has lost or must resume, and lets its heartbeat wait for the next one.

import type { Instance } from '../../app/instance.js';
import { deferred } from '../../base/async/deferred.js';
import { onAbort } from '../../base/async/on-abort.js';
import { cachedBy } from '../../core/tasks/cached.js';

export interface HeartbeatWait {
  readonly waitMs: number;
  /** The suspended tasks whose code the agent has kept. */
  readonly cached?: readonly string[] | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface TaskNews {
  readonly lost: string[];
  /** The cached tasks that can resume, or are no longer cached. */
  readonly recalled: string[];
}

/**
 * The tasks in `holding` that `holder` no longer holds, and those in `cached` that are recalled. If there are none,
 * waits for a task of `holder` to be cancelled or recalled. That task need not be listed: the agent may claim or cache
 * it during the wait. The wait also ends when the agent `untilLeft` leaves.
 */
export async function taskNews(
  { ports: { tasks, agents, clock } }: Instance,
  holder: string,
  holding: readonly string[],
  { waitMs, cached = [], signal }: HeartbeatWait,
  untilLeft?: string,
): Promise<TaskNews> {
  const notHeld = async (ids: readonly string[]): Promise<string[]> => {
    const held = new Set(ids.length === 0 ? [] : await tasks.held(holder));
    const others = ids.filter((id) => !held.has(id));
    // A handler that has just begun to wait in memory keeps its token.
    const tokens = await Promise.all(others.map((id) => tasks.token(id, holder)));
    return others.filter((_, i) => tokens[i] === undefined);
  };
  const read = async (): Promise<TaskNews> => {
    const [lost, holders] = await Promise.all([notHeld(holding), Promise.all(cached.map((id) => cachedBy(tasks, id)))]);
    return { lost, recalled: cached.filter((_, i) => holders[i] !== holder) };
  };
  if (waitMs === 0) return read();

  const noticed = { cancel: new Set<string>(), recall: new Set<string>() };
  const { promise: woken, resolve: wake } = deferred();
  // Subscribes before it reads, so that no notice falls between the two.
  const unsubscribe = await tasks.onNotice(holder, (notice) => {
    if (notice.kind !== 'cancel' && notice.kind !== 'recall') return;
    noticed[notice.kind].add(notice.id);
    wake();
  });
  const cleanUps = [unsubscribe, clock.after(waitMs, wake), onAbort(signal, wake)];
  try {
    if (untilLeft !== undefined)
      cleanUps.push(
        await agents.onChange((change) => change.kind === 'left' && change.agent_id === untilLeft && wake()),
      );
    const news = await read();
    if (news.lost.length + news.recalled.length > 0) return news;
    await woken;
    return { lost: await notHeld([...noticed.cancel]), recalled: [...noticed.recall] };
  } finally {
    for (const cleanUp of cleanUps) cleanUp();
  }
}
