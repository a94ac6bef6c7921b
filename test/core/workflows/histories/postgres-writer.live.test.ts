// Several processes write the same workflows to PostgreSQL: no change is lost or doubled, and none blocks another.
import { randomBytes } from 'node:crypto';
import { Postgres } from '../../../../src/base/postgres/client.js';
import { PostgresWorkflowStore } from '../../../../src/core/workflows/histories/postgres-store.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';

jest.setTimeout(120_000);

const creates = { type: 'ship', hasTask: true, ifExists: 'write' } as const;
const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

describeWithPostgres('writers on PostgreSQL', () => {
  let connections: Postgres[];
  let stores: PostgresWorkflowStore[];
  const open = async (url: string): Promise<void> => {
    const prefix = `t-${randomBytes(6).toString('hex')}`;
    connections = range(3).map(() => new Postgres({ url, name: 'muster test', prefix }));
    stores = connections.map((postgres) => new PostgresWorkflowStore(postgres));
  };
  beforeEach(async () => open(await postgresUrl()));
  afterEach(() => Promise.all(connections.map((postgres) => postgres.close())));
  const texts = async (id: string) => (await stores[0]!.log(id, 0, 10_000)).map(({ text }) => text);

  it.each(['read committed', 'serializable'])('append each entry once and in order, at %s', async (level) => {
    const url = new URL(await postgresUrl());
    url.pathname = `/t${randomBytes(6).toString('hex')}`;
    const database = url.pathname.slice(1);
    await connections[0]!.query(`CREATE DATABASE ${database}`);
    await connections[0]!.query(`ALTER DATABASE ${database} SET default_transaction_isolation = '${level}'`);
    await connections[0]!.close();
    await open(url.href);
    const ids = range(5).map((n) => `w${n}`);
    const write = async (id: string, writer: number): Promise<void> => {
      for (const n of range(8)) {
        await stores[writer]!.write(id, { creates, entries: [`${writer} ${n}`] });
        await stores[writer]!.write(id, { once: `key ${n}`, entries: [`once ${n}`] });
      }
    };
    await Promise.all(ids.flatMap((id) => range(3).map((writer) => write(id, writer))));
    for (const id of ids) {
      const all = await texts(id);
      expect(await stores[1]!.find(id)).toMatchObject({ entries: 32 });
      for (const who of ['0', '1', '2', 'once'])
        expect(all.filter((text) => text.startsWith(who))).toEqual(range(8).map((n) => `${who} ${n}`));
    }
  });

  it('commit concurrent changes of different workflows together', async () => {
    const [postgres, store] = [connections[0]!, stores[0]!];
    for (const entry of ['1', '2'])
      await Promise.all(range(50).map((n) => store.write(`w${n}`, { creates, entries: [entry] })));
    const counted = `SELECT count(*)::int AS entries, count(DISTINCT xmin::text)::int AS commits
      FROM ${postgres.schema}.workflow_log`;
    expect(await postgres.query(counted)).toEqual([{ entries: 100, commits: 2 }]);
  });

  it('detect a change by the first release, which has no revision', async () => {
    const [postgres, store] = [connections[0]!, stores[0]!];
    await store.write('w', { creates, token: 1 });
    const paused = JSON.stringify({ ...(await store.find('w')), isPaused: true });
    await postgres.query(`UPDATE ${postgres.schema}.workflows SET workflow = $1`, [paused]);
    expect(await store.write('w', { token: 1, batch: 1 })).toMatchObject({ workflow: { isPaused: true } });
  });

  it('admit another writer while an agent writes continuously', async () => {
    await stores[0]!.write('w', { creates });
    let isBusy = true;
    const steps = (async () => {
      while (isBusy) await stores[0]!.write('w', { set: { doing: { step: 1 } } });
    })();
    for (const n of range(10)) await stores[1]!.write('w', { once: `m${n}`, entries: [`${n}`] });
    isBusy = false;
    await steps;
    expect(await texts('w')).toEqual(range(10).map(String));
  });

  it('wait for a locked row without delaying others, until the server ends the hung transaction', async () => {
    const [postgres, store] = [connections[1]!, stores[0]!];
    await Promise.all(['held', 'free'].map((id) => store.write(id, { creates })));
    let resume = (): void => undefined;
    let hung: Promise<unknown> | undefined;
    await new Promise<void>((locked) => {
      hung = postgres.transaction(async (query) => {
        await query(`SELECT FROM ${postgres.schema}.workflows WHERE id = 'held' FOR UPDATE`);
        locked();
        await new Promise<void>((resolve) => (resume = resolve));
      });
    });
    const order: string[] = [];
    await Promise.all(['held', 'free'].map((id) => store.write(id, { entries: ['1'] }).then(() => order.push(id))));
    expect(order).toEqual(['free', 'held']);
    resume();
    await expect(hung).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  });
});
