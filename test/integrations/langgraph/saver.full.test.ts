import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { world } from '../../support/world.js';
import { testSaver } from './saver.suite.js';

describe('on Redis', () => testSaver(() => world()));

describeWithPostgres('on PostgreSQL', () =>
  testSaver(async () => world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } })),
);
