// What handlers receive from context.recentOutcomes() on real servers, before and after archiving and erasure.
import { Chance } from '../../../../src/interfaces/testing/index.js';
import { archiveAll, archiveWorld, settled } from '../../../modules/storage/archive/work.js';
import { describeWithPostgres } from '../../../support/postgres.js';
import { seedOr } from '../../../support/seeds.js';
import { type World, world } from '../../../support/world.js';
import { checkReaders, erase, offers, plant } from './property.js';

jest.setTimeout(120_000);

let w: World;
afterEach(() => w.close());

async function check(beforeReading: () => Promise<unknown>): Promise<void> {
  const chance = new Chance(seedOr(1));
  await w.join('reader', offers, { concurrency: 20 });
  const planted = await plant(w.client, chance, 100);
  await settled(w.client);
  await beforeReading();
  expect(await checkReaders(w.client, chance, planted, 40)).toBeGreaterThan(20);
  await erase(w.client, 'acme');
  const left = planted.filter(({ tenant }) => tenant !== 'acme');
  expect(await checkReaders(w.client, chance, left, 30)).toBeGreaterThan(0);
}

it('gives each handler exactly the outcomes that it may read, with Redis alone', async () => {
  w = await world();
  await w.manager();
  await check(async () => undefined);
});

describeWithPostgres('with PostgreSQL', () => {
  it('gives each handler exactly the outcomes that it may read, from the archive', async () => {
    w = await archiveWorld();
    await check(async () => expect(await archiveAll(w)).toBeGreaterThan(50));
  });
});
