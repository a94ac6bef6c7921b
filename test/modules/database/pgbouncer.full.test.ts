// Writers and two relays behind PgBouncer in transaction mode, where consecutive statements use different sessions.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Pool } from 'pg';
import { capability } from '../../../src/core/worker/capability.js';
import { installPackages, mayInstall } from '../../../src/interfaces/local/install.js';
import { freePorts, LOOPBACK } from '../../../src/interfaces/local/ports.js';
import { eventually } from '../../support/eventually.js';
import { aFolder } from '../../support/muster-program.js';
import { describeWithPostgres } from '../../support/postgres.js';
import { type Application, application, ENTER } from './application.js';

const PROGRAM = '/usr/sbin/pgbouncer';

describeWithPostgres('PgBouncer', () => {
  let app: Application;
  let bouncer: ChildProcess;
  let pool: Pool;

  async function startBouncer(url: string): Promise<string> {
    const { hostname, port, username, password } = new URL(url);
    const [own] = await freePorts([undefined]);
    const folder = aFolder();
    chmodSync(folder, 0o755);
    writeFileSync(join(folder, 'users'), `"${username}" "${password}"\n`);
    const settings = [
      `[databases]\n* = host=${hostname} port=${port}\n[pgbouncer]`,
      `listen_addr = ${LOOPBACK}\nlisten_port = ${own}\nunix_socket_dir =`,
      'auth_type = scram-sha-256\nauth_file = users',
      'pool_mode = transaction\ndefault_pool_size = 3\nserver_round_robin = 1\nserver_reset_query_always = 1',
    ];
    writeFileSync(join(folder, 'pgbouncer.ini'), settings.join('\n'));
    const user = process.getuid?.() === 0 ? ['-u', 'nobody'] : [];
    bouncer = spawn(PROGRAM, [...user, 'pgbouncer.ini'], { cwd: folder, stdio: 'ignore' });
    const through = Object.assign(new URL(url), { port: String(own) }).href;
    pool = new Pool({ connectionString: through });
    await eventually(
      () => pool.query('SELECT').then(() => 'up', String),
      (state) => state === 'up',
    );
    return through;
  }

  beforeAll(async () => {
    if (!existsSync(PROGRAM) && mayInstall()) await installPackages(['pgbouncer'], { log: () => undefined });
    if (!existsSync(PROGRAM)) throw new Error(`${PROGRAM} is missing. Next: install the package pgbouncer.`);
    app = await application({}, startBouncer);
  });
  afterAll(async () => {
    await app.w.stopManagers();
    await pool.end();
    bouncer.kill();
    await once(bouncer, 'exit');
    await app.close();
  });

  test('keyed transactions write and submit once, and each order key keeps its order', async () => {
    const { w } = app;
    await Promise.all([w.manager(), w.manager()]);
    const ran: string[] = [];
    await w.join(
      'worker',
      capability('note').handle((input) => void ran.push(String(input))),
      { concurrency: 4 },
    );
    const writers = ['a', 'b', 'c', 'd'];
    const textsOf = (writer: string) => Array.from({ length: 25 }, (_, i) => `${writer} ${i}`);
    const write = (text: string, orderKey: string) =>
      w.client.transaction(pool, text, async (transaction) => {
        await transaction.query(ENTER, [text]);
        return (await w.client.submit('note', text, { transaction, orderKey })).id;
      });
    const ids: string[] = [];
    await Promise.all(
      writers.map(async (writer) => {
        for (const text of textsOf(writer))
          ids.push(...(await Promise.all([write(text, writer), write(text, writer)])));
      }),
    );
    await app.drained();
    await Promise.all(ids.map((id) => w.client.result(id)));
    for (const writer of writers) {
      expect(await app.entries(writer)).toEqual(textsOf(writer));
      expect(ran.filter((text) => text.startsWith(writer))).toEqual(textsOf(writer));
    }
    expect(w.seen('loop.failed')).toEqual([]);
  });
});
