// Runs caps.suite.ts in memory, on virtual time.
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { capsSuite } from './caps.suite.js';

capsSuite(async () => {
  const world = await ManualWorld.open();
  const { client } = world;
  return {
    operator: client,
    app: client,
    worker: client,
    run: (story) => world.until(story, 60_000),
    close: () => world.close(),
  };
});
