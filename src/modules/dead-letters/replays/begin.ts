// Starts a replay in the background.
import { InvalidInput } from '../../../base/errors/errors.js';
import type { ReplayOptions } from '../dead-letters.js';
import type { ReplayHost } from './ports.js';

/** Queues a replay for the managers and resolves to its id. `by`: the actor for the journal. */
export async function beginReplay(
  instance: ReplayHost,
  { signal: _, onProgress: __, ...request }: ReplayOptions,
  by: string,
): Promise<string> {
  if (request.force?.trim() === '')
    throw InvalidInput('force', 'it is empty; give a reason for replaying payloads that do not match their schema');
  const { ports } = instance;
  const id = ports.names.runId();
  await ports.replays.begin({ id, request, by });
  return id;
}
