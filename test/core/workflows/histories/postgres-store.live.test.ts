// Runs the WorkflowStore contract tests on PostgreSQL.
import { randomBytes } from 'node:crypto';
import { Postgres } from '../../../../src/base/postgres/client.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { PostgresWorkflowStore } from '../../../../src/core/workflows/histories/postgres-store.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { testWorkflowStore } from './store.suite.js';

describeWithPostgres('on PostgreSQL', () =>
  testWorkflowStore(async () => {
    const prefix = `t-${randomBytes(6).toString('hex')}`;
    const postgres = new Postgres({ url: await postgresUrl(), name: 'muster test', prefix });
    const clock = new ManualClock();
    return {
      store: new PostgresWorkflowStore(postgres, { now: () => clock.now() }),
      now: () => clock.now(),
      pass: (ms) => clock.advance(ms),
      async stored() {
        const all = ['SELECT id FROM', 'SELECT workflow AS id FROM'].map((select, i) =>
          postgres.query<{ id: string }>(`${select} ${postgres.schema}.${i === 0 ? 'workflows' : 'workflow_log'}`),
        );
        return (await Promise.all(all)).flat().map(({ id }) => id);
      },
      close: () => postgres.close(),
    };
  }),
);
