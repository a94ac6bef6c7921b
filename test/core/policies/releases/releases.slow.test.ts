// Runs releases.suite.ts in memory, on virtual time.

import { storeReader } from '../../../../src/app/stores.js';
import { sleep } from '../../../../src/base/time/clock.js';
import { agent } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { explain } from '../../../../src/modules/views/why/read.js';
import { caseCount, testSeeds } from '../../../support/seeds.js';
import { deploymentsSuite } from './deployments.suite.js';
import { Month, type MonthStage } from './month.js';
import { releasesSuite, type Stage } from './releases.suite.js';

async function open(): Promise<Stage & MonthStage> {
  const world = await ManualWorld.open();
  const { client, clock } = world;
  const poll = async <T>(holds: () => Promise<T>): Promise<T> => {
    for (;;) {
      const value = await holds();
      if (value) return value;
      await sleep(clock, 50);
    }
  };
  return {
    client,
    join: (id, offers, options) => agent(id, offers, options).start(client),
    until: (what) => world.until(what instanceof Promise ? what : poll(what), 60_000),
    sleep: (ms) => sleep(clock, ms),
    why: (id) => explain(storeReader(client.instance), id),
    night: () => world.advance(86_400_000),
    close: () => world.close(),
  };
}

releasesSuite(open, caseCount(20));
deploymentsSuite(open);

it.each(testSeeds(caseCount(5)))(
  'follows the rules through days of deployments (seed %d)',
  async (seed) => {
    const stage = await open();
    try {
      await new Month(stage).run(seed, caseCount(30));
    } finally {
      await stage.close();
    }
  },
  300_000,
);
