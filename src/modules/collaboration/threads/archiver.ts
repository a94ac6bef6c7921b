// Archives idle threads and deletes expired ones. Every manager runs this once a minute; each thread is archived by
// only one manager.

import { repeat, type Service } from '../../../base/async/service.js';
import type { Emitter } from '../../../core/emitter.js';
import type { ThreadHost } from './ports.js';
import type { StoredThread } from './store.js';

const INTERVAL_MS = 60_000;
const SWEEP_BATCH_SIZE = 100;

export function announceEnded(
  emitter: Emitter,
  { id, messages, openedBy }: StoredThread,
  status: 'closed' | 'archived',
): void {
  emitter.emit('thread.ended', { thread: id, status, messages });
  // It names the same agent as agent.collab.started, so that subscribers can pair them.
  emitter.emit('agent.collab.ended', { agent: openedBy, session: id, thread: id });
}

export function threadArchiver({ ports, emitter, config }: ThreadHost): Service {
  const sweep = async (signal: AbortSignal): Promise<void> => {
    await ports.retention.policy();
    for (let examined = SWEEP_BATCH_SIZE; examined === SWEEP_BATCH_SIZE && !signal.aborted;) {
      const swept = await ports.threads.sweep(SWEEP_BATCH_SIZE);
      for (const thread of swept.archived) announceEnded(emitter, thread, 'archived');
      examined = swept.examined;
    }
  };
  return repeat('threads', sweep, {
    clock: ports.clock,
    emitter,
    everyMs: Math.min(INTERVAL_MS, config.MUSTER_THREAD_IDLE_MS),
  });
}
