// `muster doctor` checks PostgreSQL if it is configured.
import { Postgres } from '../../../src/base/postgres/client.js';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { world } from '../../support/world.js';
import { json } from './terminal.js';

describeWithPostgres('muster doctor', () => {
  it('reports whether PostgreSQL is usable', async () => {
    const w = await world();
    const url = await postgresUrl();
    const postgres = new Postgres({ url, name: 'muster test', prefix: w.prefix });
    const finding = async (MUSTER_POSTGRES_URL: string) => {
      const { document } = await json(['doctor'], { ...w.settings, MUSTER_POSTGRES_URL } as never);
      return document.findings.find(({ check }: { check: string }) => check === 'PostgreSQL');
    };
    try {
      expect(await finding(url)).toEqual({
        check: 'PostgreSQL',
        level: 'ok',
        cause: expect.stringMatching(/^\d+.* at 127.0.0.1:\d+\/postgres$/),
      });
      const name = `${w.prefix}-guest`;
      await postgres.query(`CREATE ROLE "${name}" LOGIN PASSWORD 'p@ss'`);
      const guest = url.replace(/\/\/[^@]+@/, `//${name}:p%40ss@`);
      expect(await finding(guest)).toMatchObject({
        level: 'warning',
        cause: expect.stringContaining('may not create it'),
        next: `CREATE SCHEMA "${w.prefix}" AUTHORIZATION <user>`,
      });
      await postgres.query(`CREATE SCHEMA "${w.prefix}"`);
      const { level, next } = await finding(guest);
      expect(level).toBe('warning');
      await postgres.query(next);
      expect(await finding(guest)).toMatchObject({ level: 'ok' });
      await postgres.query(`CREATE TABLE "${w.prefix}".notes (); GRANT SELECT ON "${w.prefix}".notes TO "${name}"`);
      expect(await finding(guest)).toMatchObject({ level: 'warning', cause: expect.stringContaining('change notes') });
      expect(await finding(`${url}?options=-c%20default_transaction_read_only%3Don`)).toMatchObject({
        level: 'warning',
        cause: expect.stringContaining('are read-only'),
      });
      expect(await finding(guest.replace('p%40ss', 'wrong'))).toMatchObject({
        level: 'unreachable',
        cause: expect.stringContaining('refused this login'),
      });
    } finally {
      await postgres.close();
      await w.close();
    }
  }, 60_000);
});
