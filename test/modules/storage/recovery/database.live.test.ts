// A database that has the installation's id, but cannot be relied on, delays work and is reported.
import { workflow } from 'muster';
import { Postgres } from '../../../../src/base/postgres/client.js';
import { readProblems } from '../../../../src/modules/views/overview/problems.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl, startPostgres } from '../../../support/postgres.js';
import { type World, world } from '../../../support/world.js';

describeWithPostgres("the installation's database", () => {
  let w: World;
  const closing: (() => unknown)[] = [];
  afterEach(async () => {
    await w.close();
    for (const close of closing.splice(0)) await close();
  });
  const causes = async (): Promise<string> =>
    (await readProblems(w.client.instance.ports, w.client.instance.config)).map(({ cause }) => cause).join('\n');

  it('is not read while it is a replica', async () => {
    const server = await startPostgres();
    const admin = new Postgres({ url: server.url, name: 'test', prefix: 'admin' });
    closing.push(() => admin.close(), server.stop);
    w = await world({ settings: { MUSTER_POSTGRES_URL: server.url } });
    const { workflows } = w.client.instance.ports;
    await workflows.find('order');
    const [row] = await admin.query<{ data_directory: string }>('SHOW data_directory');
    await admin.query(`COPY (SELECT 1) TO '${row!.data_directory}/standby.signal'`);
    await server.kill();
    // It counts as started only once it is a primary.
    const restarted = server.restart();
    await eventually(causes, (text) => text.includes('is a replica'));
    await expect(workflows.find('order')).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    await admin.query('SELECT pg_promote()');
    await restarted;
    expect(await workflows.find('order')).toBeUndefined();
  }, 60_000);

  it('makes a workflow wait, without repeating its step, if its encoding lacks a character', async () => {
    const admin = new Postgres({ url: await postgresUrl(), name: 'test', prefix: 'admin' });
    closing.push(() => admin.close());
    const name = `latin_${process.pid}_${Date.now()}`;
    await admin.query(`CREATE DATABASE ${name} ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0`);
    const url = Object.assign(new URL(await postgresUrl()), { pathname: name }).href;
    w = await world({ settings: { MUSTER_POSTGRES_URL: url, MUSTER_DRAIN_MS: 0 } });
    let charges = 0;
    await w.join(
      'ann',
      workflow('order', (_, flow) => flow.step('charge', () => `it’s charge ${++charges}`)),
    );
    const { id } = await w.client.submit('order', {});
    await w.until('loop.failed', ({ error }) => error.includes('cannot store a character'));
    expect([charges, (await w.client.task(id))?.status]).toEqual([1, 'running']);
    expect(await causes()).toContain('has the encoding LATIN1');
  });
});
