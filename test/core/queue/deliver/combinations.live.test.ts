// Runs combinations.suite.ts on real servers.
import { pairwise } from '../../../support/pairwise.js';
import { seedOr } from '../../../support/seeds.js';
import { world } from '../../../support/world.js';
import { combinationsSuite, POSSIBLE } from './combinations.suite.js';

combinationsSuite(
  async () => {
    const live = await world();
    await live.manager();
    return {
      client: live.client,
      connect(id) {
        live.note(id, ['job']);
        return live.connect(id);
      },
      isVirtual: false,
      run: (story) => story,
      close: () => live.close(),
    };
  },
  pairwise(POSSIBLE, seedOr(1) + 1),
);
