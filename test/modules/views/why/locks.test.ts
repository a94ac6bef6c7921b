// What `why` says about a running handler that waits for a lock.
import { capability } from '../../../../src/index.js';
import { delay, offer, start, useManualWorld, why, world } from '../../../core/worker/manual-workflows.js';

useManualWorld();

it('names the lock, and its holder', async () => {
  await offer(capability('book').handle((_, context) => context.lock('room:7', () => delay(60_000))));
  const [first, second] = [await start('book'), await start('book')];
  await world.advance(100);
  expect((await why(first)).sentence).not.toContain('lock');
  expect((await why(second)).sentence).toMatch(new RegExp(`waits for the lock 'room:7', which .*${first}.* holds`));
});
