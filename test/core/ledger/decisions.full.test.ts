// Runs the tests of decisions with PostgreSQL. decisions.test.ts runs them without it.
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { type Settings, world } from '../../support/world.js';
import { type DecisionWorld, testDecisions } from './decisions.suite.js';

jest.setTimeout(60_000);

async function open(settings: Settings): Promise<DecisionWorld> {
  const w = await world({ settings });
  return { client: w.client, join: (offers) => w.join('ann', offers), close: () => w.close() };
}

describeWithPostgres('with PostgreSQL', () =>
  testDecisions(async () => open({ MUSTER_POSTGRES_URL: await postgresUrl() })),
);
