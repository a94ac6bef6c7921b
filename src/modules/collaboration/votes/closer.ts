// Ends votes that have timed out, and deletes those past their retention period. Every manager runs this once a second;
// each vote is ended by only one manager.

import { inBackground, repeat, type Service } from '../../../base/async/service.js';
import { whenPending } from '../../../core/pending-work.js';
import type { VoteHost } from './ports.js';
import type { StoredVote } from './redis-store.js';

const INTERVAL_MS = 1000;
const SWEEP_BATCH_SIZE = 100;

export function voteCloser(instance: VoteHost): Service {
  const { ports, emitter } = instance;
  const sweep = async (signal: AbortSignal): Promise<void> => {
    await ports.retention.policy();
    for (let examined = SWEEP_BATCH_SIZE; examined === SWEEP_BATCH_SIZE && !signal.aborted;) {
      const swept = await ports.votes.sweep(SWEEP_BATCH_SIZE);
      for (const vote of swept.expired) announceEnded(instance, vote);
      examined = swept.examined;
    }
  };
  const iteration = whenPending(ports.pendingWork, 'votes', sweep);
  return repeat('votes', iteration, { clock: ports.clock, emitter, everyMs: INTERVAL_MS });
}

/** Called by the process that ended the vote. */
export function announceEnded({ ports, emitter, taskCommands }: VoteHost, { id, openedAt, result }: StoredVote): void {
  if (result === undefined) return;
  const { decision, endedAt, yes, no, abstain, silent } = result;
  emitter.emit('vote.ended', { vote: id, decision, yes, no, abstain, silent, duration_ms: endedAt - openedAt });
  // If this fails, a manager resumes the tasks that wait for the vote.
  const resume = async (): Promise<void> => taskCommands.release(await ports.tasks.resumeFor(`#vote:${id}`));
  inBackground(emitter, 'resume tasks that wait for a vote', resume());
}
