// Converts a stored replay to its public form.
import type { BackgroundReplay } from './contract.js';
import type { ReplayEnd, StoredReplay } from './redis-store.js';

export function replayView({ id, by, beganAt, endedAt, runner, progress }: StoredReplay): BackgroundReplay {
  const {
    pastCanary: _,
    refusals = [],
    ...counts
  } = { selected: 0, redriven: 0, refused: 0, ...progress } as ReplayEnd;
  return {
    id,
    state: endedAt !== undefined ? 'ended' : runner === undefined ? 'waiting' : 'running',
    by,
    began_at: new Date(beganAt).toISOString(),
    ...(endedAt !== undefined && { ended_at: new Date(endedAt).toISOString() }),
    ...counts,
    refusals: [...refusals],
  };
}
