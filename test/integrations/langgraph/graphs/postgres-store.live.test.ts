// Runs the GraphStore contract tests on PostgreSQL.
import { randomBytes } from 'node:crypto';
import { Postgres } from '../../../../src/base/postgres/client.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { PostgresGraphStore } from '../../../../src/integrations/langgraph/graphs/postgres-store.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { RETENTION_MS, testGraphStore } from './store.suite.js';

describeWithPostgres('on PostgreSQL', () =>
  testGraphStore(async () => {
    const prefix = `t-${randomBytes(6).toString('hex')}`;
    const postgres = new Postgres({ url: await postgresUrl(), name: 'muster test', prefix });
    const clock = new ManualClock();
    const rows = (table: string) =>
      postgres.query<{ thread: string }>(`SELECT thread FROM ${postgres.schema}.graph_${table}`);
    return {
      store: new PostgresGraphStore(postgres, { retentionMs: RETENTION_MS, now: () => clock.now() }),
      pass: (ms) => clock.advance(ms),
      async stored() {
        const all = await Promise.all(['threads', 'checkpoints', 'values', 'writes'].map(rows));
        return all.flat().map(({ thread }) => thread);
      },
      close: () => postgres.close(),
    };
  }),
);
