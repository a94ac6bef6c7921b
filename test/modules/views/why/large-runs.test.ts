// `why` reads as much of a run as its answer needs.
import { storeReader } from '../../../../src/app/stores.js';
import { agent, capability, NonRetryableError } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { explain } from '../../../../src/modules/views/why/read.js';

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
  const broken = capability('broken').handle(() => {
    throw new NonRetryableError('the disk is full');
  });
  await world.until(agent('ann', [broken]).start(world.client));
});
afterEach(() => world.close());

const why = async (id: string) => (await world.until(explain(storeReader(world.client.instance), id))).sentence;

it('names the task that a run waits for, behind a thousand others', async () => {
  const later = Array.from({ length: 1010 }, (_, n) => ({ key: `k${n}`, capability: 'mail', after: ['last'] }));
  const run = await world.until(world.client.run({ tasks: [...later, { key: 'last', capability: 'upload' }] }));
  expect(await why(run.id)).toContain('upload');
});

it('names the failure behind a hundred other dependencies', async () => {
  const others = Array.from({ length: 110 }, (_, n) => ({ key: `k${n}`, capability: 'mail' }));
  const first = [...others, { key: 'fails', capability: 'broken' }];
  const tasks = [...first, { key: 'last', capability: 'mail', after: first.map(({ key }) => key) }];
  const run = await world.until(world.client.run({ tasks }));
  await world.until(world.client.outcome(`${run.id}.last`));
  expect(await why(`${run.id}.last`)).toContain('the disk is full');
});
