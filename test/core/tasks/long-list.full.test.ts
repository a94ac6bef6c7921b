// A list finds a task however many others precede it, and the CLI says when it has left some out.
// As an administrator: no manager is needed.
import { environmentOf, muster } from '../../interfaces/cli/terminal.js';
import { World } from '../../support/world.js';

jest.setTimeout(60_000);

let w: World;
beforeAll(async () => {
  w = await World.open();
  const tasks = Array.from({ length: 20_100 }, (_, n) => ({ key: `t${n}`, capability: 'bulk', delay_ms: 3_600_000 }));
  await w.client.run({ tasks });
  await w.client.submit('rare', {}, { delayMs: 7_200_000 });
});
afterAll(() => w.close());

it('finds a task behind 20,000 others in the same state', async () => {
  expect(await w.client.tasks({ states: ['scheduled'], capability: 'rare' })).toHaveLength(1);
});

it.each([
  ['bulk', true],
  ['rare', false],
])('says whether more tasks of %s match than it has listed', async (name, isCut) => {
  const { err } = await muster(['task', 'list', '--capability', name, '--limit', '1'], environmentOf(w));
  expect(err.includes('More tasks match')).toBe(isCut);
});
