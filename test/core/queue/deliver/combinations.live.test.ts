// Runs combinations.suite.ts on real servers.
import { pairwise } from '../../../support/pairwise.js';
import { IS_FULL_RUN, seedOr } from '../../../support/seeds.js';
import { world } from '../../../support/world.js';
import { combinationsSuite, POSSIBLE } from './combinations.suite.js';

const PAIRS = pairwise(POSSIBLE, seedOr(1) + 1);
/** Each value of each dimension at least once. combinations.slow.test.ts has every pair. */
const VALUES = PAIRS.filter((one, index) =>
  Object.entries(one).some(([name, value]) => PAIRS.findIndex((other) => Object(other)[name] === value) === index),
);

combinationsSuite(
  async () => {
    const live = await world();
    await live.manager();
    return {
      client: live.client,
      connect(id) {
        return live.connect(id);
      },
      isVirtual: false,
      run: (story) => story,
      close: () => live.close(),
    };
  },
  IS_FULL_RUN ? PAIRS : VALUES,
);
