// The archive outlives Redis, and so must the period for which it is kept.
// As an administrator: the test empties Redis.
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { world } from '../../../support/world.js';
import { loadSnapshot } from './snapshots.js';

const MONTH_MS = 30 * 86_400_000;

describeWithPostgres('after a loss of Redis', () => {
  it('a manager that omits MUSTER_RETENTION_MS keeps the stored period', async () => {
    const w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    try {
      await w.manager({ MUSTER_RETENTION_MS: MONTH_MS });
      await w.stopManagers();
      await loadSnapshot(w, []);
      await w.manager();
      const proposals = await eventually(
        async () => Object.values(await w.client.instance.ports.retention.proposals()),
        (found) => found.some(({ renewals }) => renewals > 0),
      );
      expect(proposals).toMatchObject([{ tasksMs: MONTH_MS }]);
    } finally {
      await w.close();
    }
  }, 60_000);
});
