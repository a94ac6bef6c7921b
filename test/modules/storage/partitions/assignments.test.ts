// An agent listens for assigned tasks on all partitions.

import { EmbeddedConnection } from '../../../../src/base/redis/embedded/connection.js';
import { joinTaskStores } from '../../../../src/modules/storage/partitions/tasks.js';
import { embeddedTasks } from '../../../support/task-model.js';

afterEach(() => jest.restoreAllMocks());

it('listens on no partition if one of them fails, so that a retry does not receive tasks twice', async () => {
  const partitions = [await embeddedTasks(), await embeddedTasks()];
  const tasks = joinTaskStores(partitions.map(({ store }) => store));
  const subscribers = (): unknown[] =>
    partitions.map(({ data, keys }) => data.server.execute(['PUBSUB', 'NUMSUB', keys.assignedChannel('ann-1')]));
  const none = subscribers();
  jest
    .spyOn(EmbeddedConnection.prototype, 'sendCommand')
    .mockRejectedValueOnce(new Error('Connection is closed.') as never);
  const listening = tasks.onAssigned('ann-1', jest.fn(), jest.fn());
  await expect(listening).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  await new Promise(setImmediate);
  expect(subscribers()).toEqual(none);
});
