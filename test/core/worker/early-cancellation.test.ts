// A cancellation can reach an agent while it prepares the start of the task.

import { Fleet } from './intake-fleet.js';

it('a task does not start if its cancellation arrives together with its assignment', async () => {
  const fleet = await new Fleet().open();
  const ann = await fleet.join('ann', { concurrency: 1 });
  await fleet.advance(1000);
  fleet.delaysAssignments = true;
  // The tasks of fleet.submit() have a single attempt, whose start the store must confirm.
  const { id: cancelled } = await fleet.until(fleet.client.submit('c0', { ms: 100 }));
  expect(await fleet.client.task(cancelled)).toMatchObject({ status: 'running' });
  await fleet.until(fleet.client.cancel(cancelled));
  fleet.delaysAssignments = false;
  const next = await fleet.submit([{ ms: 100 }]);
  await fleet.advance(1000);
  expect(fleet.started.map(({ id }) => id)).toEqual(next);
  await fleet.until(ann.stop());
});
