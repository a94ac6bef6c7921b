// Counts for display have a bounded cost: only a sample is scanned, and the result is marked as partial.
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { queues } from '../../../src/core/queue/tasks/views/queues.js';

let client: Client;
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  for (const priority of ['P1', 'P1', 'P2', 'P2', 'P2'] as const) await client.submit('mill', {}, { priority });
});
afterAll(() => client.close());

it.each([
  [undefined, [0, 2, 3, 0]],
  [6, [0, 2, 3, 0]],
  [5, [0, 2, 3, 0]],
  [3, [0, 2, '1+', 0]],
  [1, [0, '1+', '0+', 0]],
])('scans %s ready tasks: %j', async (most, counts) => {
  const [{ classes = [] } = {}] = await queues(client.instance, most);
  expect(classes.map(({ ready, is_more }) => (is_more === true ? `${ready}+` : ready))).toEqual(counts);
});
