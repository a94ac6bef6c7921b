// A private PostgreSQL for tests, on loopback, as `muster up --postgres` starts it. One for the whole test run, which the first test
// that needs it starts; each World has a schema of its own in it. Tests that kill or pause their server start one with
// startPostgres().
import { chmodSync, copyFileSync, mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findBinary } from '../../src/interfaces/local/find-servers.js';
import { startGuard } from '../../src/interfaces/local/guard.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { createPostgres } from '../../src/interfaces/local/postgres.js';
import { isPortTaken, type PrivateServer } from '../../src/interfaces/local/server.js';
import { sharedPostgresUrl } from './shared-servers.js';
import { describeUnless, missingProgram } from './skip.js';

const log = (): void => undefined;
const findPostgres = () => findBinary('postgres', process.env, log);

/** Like describe(), but skips the tests where no PostgreSQL is installed. */
export function describeWithPostgres(title: string, tests: () => void): void {
  describeUnless(missingProgram('PostgreSQL', findPostgres() !== undefined))(title, tests);
}

export interface PrivatePostgres extends Omit<PrivateServer, 'start' | 'ended'> {
  readonly url: string;
  /** Stops the server, and removes its data. */
  stop(): Promise<void>;
}

/** `tls`: the certificate and key files with which it also accepts TLS. */
export async function startPostgres(tls?: { readonly cert: string; readonly key: string }): Promise<PrivatePostgres> {
  const directory = mkdtempSync(join(tmpdir(), 'muster-postgres-'));
  const found = findPostgres();
  if (found === undefined) throw new Error('No PostgreSQL is installed.');
  const home = join(directory, 'postgres');
  mkdirSync(home);
  for (const [name, file] of Object.entries(tls ?? {})) {
    copyFileSync(file, join(home, name));
    chmodSync(join(home, name), 0o600);
  }
  const [port] = await freePorts([undefined]);
  const guard = startGuard({ directory, keepData: false, graceMs: 0 });
  const options = {
    // Writes survive a crash of the server, but not of the machine.
    fsync: 'off',
    shared_buffers: '32MB',
    ...(tls && { ssl: 'on', ssl_cert_file: '../cert', ssl_key_file: '../key' }),
  };
  const server = createPostgres({ directory, found, guard, port: port!, options, log });
  try {
    await server.start();
  } catch (error) {
    await guard.stop();
    // Another test can take the port while the database is being created.
    if (isPortTaken(error)) return startPostgres(tls);
    throw error;
  }
  return {
    url: server.url,
    get pid() {
      return server.pid;
    },
    kill: server.kill,
    restart: server.restart,
    pause: server.pause,
    resume: server.resume,
    stop: guard.stop,
  };
}

/** The address of this test run's shared server, for MUSTER_POSTGRES_URL. */
export const postgresUrl = async (): Promise<string> => process.env.MUSTER_TEST_POSTGRES_URL || sharedPostgresUrl();

/** For a test that runs with PostgreSQL wherever it is installed. */
export const postgresSettings = async (): Promise<{ MUSTER_POSTGRES_URL?: string }> =>
  findPostgres() === undefined ? {} : { MUSTER_POSTGRES_URL: await postgresUrl() };
