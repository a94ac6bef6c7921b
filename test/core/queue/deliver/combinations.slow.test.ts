// Runs combinations.suite.ts in memory, on virtual time.
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { pairwise } from '../../../support/pairwise.js';
import { IS_FULL_RUN, seedOr } from '../../../support/seeds.js';
import { combinationsSuite, POSSIBLE } from './combinations.suite.js';

combinationsSuite(
  async () => {
    const world = await ManualWorld.open();
    return {
      client: world.client,
      connect: async () => world.client,
      isVirtual: true,
      run: (story) => world.until(story, 300_000),
      close: () => world.close(),
    };
  },
  IS_FULL_RUN ? POSSIBLE : pairwise(POSSIBLE, seedOr(1)),
);
