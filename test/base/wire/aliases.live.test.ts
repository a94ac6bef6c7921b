// What the aliases need from the servers: a second binding, and two stored fields of a thread.
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let w: World;
beforeAll(async () => {
  w = await world();
});
afterAll(() => w.close());

it('routes an event by its second name', async () => {
  const seen: unknown[] = [];
  await w.client.subscribe('task.created', (event) => void seen.push(event));
  const { id } = await w.client.submit('review', { pr: 1 });
  expect(await eventually(async () => seen[0], Boolean)).toMatchObject({ task_id: id, parameters: { pr: 1 } });
});

it('stores the type and metadata of a thread', async () => {
  const about = { type: 'review', metadata: { files: [], pr: 1 } };
  const { id } = await w.client.threads.open('Release', about);
  expect(await w.client.threads.get(id)).toMatchObject(about);
});
