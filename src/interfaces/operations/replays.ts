// Operations that show and stop background replays. replayDeadLetters starts them.

import { z } from 'zod';
import { ReplayNotFound } from '../../core/queue/dead-letters/errors.js';
import { type BackgroundReplay, backgroundReplay } from '../../modules/dead-letters/replays/contract.js';
import type { ReplayEnd, StoredReplay } from '../../modules/dead-letters/replays/redis-store.js';
import { operation, storeQuery } from './operation.js';

function replayView({ id, by, beganAt, endedAt, runner, progress }: StoredReplay): BackgroundReplay {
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

const params = z.strictObject({
  replay_id: z
    .string()
    .regex(/^[A-Za-z0-9_-]{1,64}$/)
    .meta({ description: 'The id of a background replay.' }),
});

const showReplay = storeQuery({
  id: 'showReplay',
  path: 'GET /api/v1/replays/{replay_id}',
  command: 'replay show',
  role: 'viewer',
  summary: 'Show the progress or result of a background replay',
  description: 'A replay is kept for 7 days after it ends.',
  params,
  output: backgroundReplay,
  answer: 'The replay.',
  errors: ['REPLAY_NOT_FOUND'],
  async run({ replays }, { replay_id: id }) {
    const found = await replays.find(id);
    if (found === undefined) throw ReplayNotFound(id);
    return replayView(found);
  },
});

const stopReplay = operation({
  id: 'stopReplay',
  path: 'POST /api/v1/replays/{replay_id}/stop',
  command: 'replay stop',
  role: 'operator',
  summary: 'Stop a background replay',
  description:
    'Dead letters already replayed are not affected. The replay stops within seconds if a manager is running.',
  params,
  output: z.strictObject({
    id: z.string(),
    stopping: z.boolean().meta({ description: 'False if the replay had already ended.' }),
  }),
  answer: 'Whether the replay will stop.',
  errors: ['REPLAY_NOT_FOUND'],
  changes: ({ replay_id: id }) => ({ action: 'replay.stop', object: id }),
  async run({ client }, { replay_id: id }) {
    const outcome = await client.instance.ports.replays.stop(id);
    if (outcome === 'unknown') throw ReplayNotFound(id);
    return { id, stopping: outcome === 'stopping' };
  },
});

export const operations = [showReplay, stopReplay];
