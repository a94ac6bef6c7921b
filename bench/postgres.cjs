// A private PostgreSQL from Debian's package, on loopback. Unlike that of the tests, it flushes each commit to disk.
const { execFileSync } = require('node:child_process');
const { randomBytes } = require('node:crypto');
const { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { startGuard } = require('../dist/local/guard.js');
const { freePorts, LOOPBACK } = require('../dist/local/ports.js');
const { createServer, readLog } = require('../dist/local/server.js');

const VERSIONS = '/usr/lib/postgresql';

async function startPostgres() {
  const [newest] = (existsSync(VERSIONS) ? readdirSync(VERSIONS) : []).sort((a, b) => b - a);
  if (newest === undefined) throw new Error(`This figure needs PostgreSQL in ${VERSIONS}: apt-get install postgresql`);
  const directory = mkdtempSync(join(tmpdir(), 'muster-bench-postgres-'));
  const home = join(directory, 'postgres');
  const [data, passwordFile] = [join(home, 'data'), join(home, 'password')];
  const password = randomBytes(12).toString('hex');
  const [port] = await freePorts([undefined]);
  mkdirSync(home);
  writeFileSync(passwordFile, password);
  // PostgreSQL refuses to run as root.
  const as = process.getuid() === 0 ? ['setpriv', '--reuid=postgres', '--regid=postgres', '--clear-groups'] : [];
  if (as.length > 0) {
    chmodSync(directory, 0o711);
    execFileSync('chown', ['-R', 'postgres:postgres', home]);
  }
  const program = (name) => [...as, join(VERSIONS, newest, 'bin', name), '-D', data];
  const [initdb, ...settings] = program('initdb');
  settings.push('-U', 'muster', '-E', 'UTF8', '--auth=scram-sha-256', '--no-sync', `--pwfile=${passwordFile}`);
  execFileSync(initdb, settings, { cwd: '/', stdio: ['ignore', 'ignore', 'pipe'] });
  const guard = startGuard({ directory, keepData: false, graceMs: 0 });
  const [command, ...args] = program('postgres');
  args.push('-h', LOOPBACK, '-p', String(port), '-k', '', '-c', 'dynamic_shared_memory_type=mmap');
  const server = createServer({
    title: 'PostgreSQL',
    port,
    readyMs: 60_000,
    log: () => undefined,
    launch: () => guard.launch({ name: 'postgres', command, args, env: { PATH: process.env.PATH }, polite: false }),
    isReady: async (running) => readLog(running).includes('ready to accept connections'),
  });
  await server.start();
  return {
    url: `postgres://muster:${password}@${LOOPBACK}:${port}/postgres`,
    async stop() {
      await guard.stop();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

module.exports = { startPostgres };
