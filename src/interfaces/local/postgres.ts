/** Starts a private PostgreSQL. The first start creates its database. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { containerLaunch } from './containers.js';
import type { Found } from './find-servers.js';
import { type Guard, type Launch, searchPath } from './guard.js';
import { LOOPBACK } from './ports.js';
import { createServer, type PrivateServer, readLog } from './server.js';

export interface PostgresSettings {
  readonly directory: string;
  readonly found: Found;
  readonly guard: Guard;
  readonly port: number;
  /** Parameters of the server. They override the default ones. */
  readonly options?: Readonly<Record<string, string>> | undefined;
  readonly log: (line: string) => void;
}

const USER = 'muster';

// Arguments: the server's directory, the directory of the programs, and the server's options. The data gets its name
// last, so that an interrupted first start begins again.
const START = `
set -e
home=$1 programs=$2
shift 2
if [ ! -e "$home/data" ]; then
  rm -rf "$home/new"
  "$programs/initdb" -D "$home/new" -U ${USER} -E UTF8 --locale=C --auth=scram-sha-256 --pwfile="$home/password" $INITDB_FLAGS
  mv "$home/new" "$home/data"
fi
exec "$programs/postgres" -D "$home/data" "$@"
`;

// PostgreSQL refuses to run as root, and no other user may enter the directories above its own, which hold passwords.
// So it reaches its directory through a descriptor that root has opened.
const LEAVE_ROOT = `
set -e
user=postgres
id "$user" >/dev/null 2>&1 || user=nobody
chown -R "$user" "$1"
exec 9<"$1"
shift
cd /
exec setpriv --reuid="$user" --regid="$(id -g "$user")" --clear-groups "$@"
`;

/** The major version that wrote the data of the private server in this directory. Undefined if there is none. */
export function postgresDataVersion(directory: string): string | undefined {
  const file = join(directory, 'postgres/data/PG_VERSION');
  return existsSync(file) ? readFileSync(file, 'utf8').trim() : undefined;
}

export function createPostgres(settings: PostgresSettings): PrivateServer & { readonly url: string } {
  const { directory, found, guard, port, log } = settings;
  const home = join(directory, 'postgres');
  mkdirSync(home, { recursive: true, mode: 0o700 });
  const passwordFile = join(home, 'password');
  if (!existsSync(passwordFile)) writeFileSync(passwordFile, randomBytes(12).toString('hex'), { mode: 0o600 });
  const server = createServer({
    title: 'PostgreSQL',
    port,
    readyMs: found.kind === 'binary' ? 120_000 : 300_000,
    log,
    launch: () =>
      guard.launch({
        ...(found.kind === 'binary' ? binaryLaunch(found.path, home, settings) : inContainer(found, home, settings)),
        // After SIGTERM it would wait for every client to disconnect.
        stopSignal: 'SIGINT',
      }),
    // In a container, a temporary server without a port is ready first.
    isReady: async (running) => /listening on IPv4.*ready to accept connections/s.test(readLog(running)),
  });
  const password = readFileSync(passwordFile, 'utf8');
  return Object.assign(server, { url: `postgres://${USER}:${password}@${LOOPBACK}:${port}/postgres` });
}

function binaryLaunch(path: string, home: string, { port, options }: PostgresSettings): Launch {
  const isRoot = process.getuid?.() === 0;
  const flags = serverFlags({ listen_addresses: LOOPBACK, port: String(port), ...options });
  const start = ['-c', START, 'postgres', isRoot ? '/proc/self/fd/9' : home, dirname(path), ...flags];
  return {
    name: 'postgresql',
    command: '/bin/sh',
    args: isRoot ? ['-c', LEAVE_ROOT, 'postgres', home, '/bin/sh', ...start] : start,
    // Without a locale, the server does not start on macOS.
    env: { PATH: searchPath(), LC_ALL: 'C', INITDB_FLAGS: options?.fsync === 'off' ? '--no-sync' : '' },
    polite: true,
  };
}

/** The image's own entry point creates the database, also for a user that the image does not know. */
function inContainer(found: Found & { kind: 'container' }, home: string, { port, options }: PostgresSettings): Launch {
  const inside = '/var/lib/postgresql/muster';
  return containerLaunch({
    name: 'postgresql',
    engine: found.engine,
    image: found.image,
    publish: [[port, 5432]],
    mount: [home, inside],
    env: {
      PGDATA: `${inside}/data`,
      POSTGRES_USER: USER,
      POSTGRES_PASSWORD: readFileSync(join(home, 'password'), 'utf8'),
      POSTGRES_INITDB_ARGS: '-E UTF8 --locale=C',
    },
    command: ['postgres', ...serverFlags({ unix_socket_directories: '/var/run/postgresql', ...options })],
  });
}

function serverFlags(options: Readonly<Record<string, string>>): string[] {
  const defaults = {
    unix_socket_directories: '',
    // In its own directory: a server that is killed would leave files in /dev/shm.
    dynamic_shared_memory_type: 'mmap',
    max_connections: '200',
  };
  return Object.entries({ ...defaults, ...options }).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
}
