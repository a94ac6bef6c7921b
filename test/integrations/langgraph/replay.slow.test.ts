// Replays of a dead graph that could not continue from its checkpoint.

import { graphCapability } from '../../../src/integrations/langgraph/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import {
  DAY,
  final,
  offer,
  outcome,
  replay,
  start,
  useManualWorld,
  world,
} from '../../core/worker/manual-workflows.js';
import { parallel } from './stage.js';

useManualWorld();

async function die(): Promise<string> {
  await offer(graphCapability('graph', parallel({ ship: () => Promise.reject(final('no')) })));
  const id = await start('graph', { log: ['a'] });
  await outcome(id);
  await world.advance(60_000);
  return id;
}

it('refuses an edited input, which the graph would ignore', async () => {
  const id = await die();
  const letters = await world.until(DeadLetters.of(world.client.instance));
  await world.until(letters.edit(await world.until(letters.show(`${id}:1`)), { log: ['b'] }));
  await replay(id);
  expect((await outcome(id)).error).toMatchObject({ message: expect.stringContaining('a different input') });
});

it('is refused after the checkpoint has expired', async () => {
  const id = await die();
  await world.advance(2 * DAY);
  expect((await replay(id)).refused).toMatchObject([{ code: 'FORGOTTEN' }]);
});
