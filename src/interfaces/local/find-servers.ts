/**
 * Finds RabbitMQ, Redis and PostgreSQL, trying in order: installed programs, a running container engine, and the system's package
 * manager. Logs what it found for each server. If a server is missing, the error explains how to get it.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { findEngine, IMAGES } from './containers.js';
import { searchPath } from './guard.js';
import { installPackages, isExecutable, mayInstall } from './install.js';

export type Found =
  | { readonly kind: 'binary'; readonly path: string; readonly version: string | undefined; readonly epmd?: string }
  | { readonly kind: 'container'; readonly engine: string; readonly image: string };

export type ServiceName = 'rabbitmq' | 'redis' | 'postgres';

export interface FindOptions {
  readonly services: readonly ServiceName[];
  readonly log: (line: string) => void;
  /** Whether missing servers may be installed with the package manager. Default: true. */
  readonly install?: boolean;
  readonly env?: NodeJS.ProcessEnv;
  /** The major version that wrote the existing data of PostgreSQL. No other can open it. */
  readonly postgresMajor?: string | undefined;
}

const TITLES = { rabbitmq: 'RabbitMQ', redis: 'Redis', postgres: 'PostgreSQL' } as const;
const PACKAGES = { rabbitmq: 'rabbitmq-server', redis: 'redis-server', postgres: 'postgresql' } as const;
const FORMULAS = { rabbitmq: 'rabbitmq', redis: 'redis', postgres: 'postgresql@17' } as const;
// Older versions lack features that Muster needs: message TTL on quorum queues, and `#!lua` headers in scripts.
const MIN_VERSIONS = { rabbitmq: '3.10', redis: '7.0', postgres: '14' } as const;
const HOMEBREW = ['/opt/homebrew/opt', '/usr/local/opt', '/home/linuxbrew/.linuxbrew/opt'];
const CANDIDATES = { rabbitmq: rabbitCandidates, redis: redisCandidates, postgres: postgresCandidates };

/** Finds all the given services. Rejects with an error that names those that are missing. */
export async function findServices(options: FindOptions): Promise<Partial<Record<ServiceName, Found>>> {
  const { services, log, env = process.env } = options;
  const found = await findOrInstall(options);
  const missing = services.filter((service) => !found[service]);
  if (missing.length > 0) throw new Error(explainMissing(missing, env));
  for (const service of services) log(`${TITLES[service]}: using ${describe(found[service])}`);
  return found;
}

/** Omits those that it cannot get. scripts/install/demo-servers.cjs calls it before any npm package is installed. */
export async function findOrInstall(options: FindOptions): Promise<Partial<Record<ServiceName, Found>>> {
  const { services, log, install = true, env = process.env, postgresMajor } = options;
  const found: Partial<Record<ServiceName, Found>> = {};
  const missing = () => services.filter((service) => !found[service]);
  const findBinaries = () => {
    for (const service of missing()) {
      const binary = findBinary(service, env, log, service === 'postgres' ? postgresMajor : undefined);
      if (binary) found[service] = binary;
    }
  };

  findBinaries();
  if (postgresMajor !== undefined && missing().includes('postgres')) {
    const imageFits = new RegExp(`:${postgresMajor}\\b`).test(IMAGES.postgres);
    if (!imageFits || (await findEngine()) === undefined) throw new Error(explainMajor(postgresMajor));
  }
  const engine = missing().length > 0 ? await findEngine() : undefined;
  if (engine) for (const service of missing()) found[service] = { kind: 'container', engine, image: IMAGES[service] };
  if (missing().length > 0 && install && mayInstall(env)) {
    await installPackages(
      missing().map((service) => PACKAGES[service]),
      { log, env },
    );
    findBinaries();
  }
  return found;
}

/** The first suitable program of a service on this machine. `major`: the only version that is suitable. */
export function findBinary(
  service: ServiceName,
  env: NodeJS.ProcessEnv,
  log: (line: string) => void,
  major?: string,
): Found | undefined {
  for (const path of CANDIDATES[service](env)) {
    if (!isExecutable(path)) continue;
    const version = service === 'rabbitmq' ? rabbitVersion(path) : reportedVersion(path);
    if (major !== undefined && version?.split('.')[0] !== major) continue;
    if (version && byVersion(version, MIN_VERSIONS[service]) < 0) {
      log(`${TITLES[service]}: ignoring ${path} (${version}): Muster needs ${MIN_VERSIONS[service]} or newer`);
      continue;
    }
    const epmd = service === 'rabbitmq' ? findEpmd(env) : undefined;
    return { kind: 'binary', path, version, ...(epmd && { epmd }) };
  }
  return undefined;
}

function rabbitCandidates(env: NodeJS.ProcessEnv): string[] {
  const home = env.MUSTER_RABBITMQ_HOME;
  return [
    // Set by the user, so it comes before those found on PATH.
    ...(home ? [join(home, 'sbin/rabbitmq-server'), join(home, 'bin/rabbitmq-server')] : []),
    ...onPath('rabbitmq-server', env)
      .map(unwrapped)
      .filter((path) => !isUserSwitchingScript(path)),
    '/usr/lib/rabbitmq/bin/rabbitmq-server',
    ...HOMEBREW.map((prefix) => join(prefix, 'rabbitmq/sbin/rabbitmq-server')),
  ];
}

function redisCandidates(env: NodeJS.ProcessEnv): string[] {
  return [...onPath('redis-server', env), ...HOMEBREW.map((prefix) => join(prefix, 'redis/bin/redis-server'))];
}

/** Debian and Homebrew keep each major version in a directory that is not on PATH. */
function postgresCandidates(env: NodeJS.ProcessEnv): string[] {
  const newestFirst = (parent: string, name: RegExp): string[] =>
    entriesOf(parent)
      .filter((entry) => name.test(entry))
      .sort((a, b) => byVersion(b, a))
      .map((entry) => join(parent, entry, 'bin/postgres'));
  return [
    // initdb is beside the real file.
    ...onPath('postgres', env).map((path) => realpathSync(path)),
    ...newestFirst('/usr/lib/postgresql', /^\d+$/),
    ...HOMEBREW.flatMap((prefix) => newestFirst(prefix, /^postgresql(@\d+)?$/)),
  ];
}

/** Debian and conda link their commands to one wrapper script, which stands beside the real programs. */
function unwrapped(path: string): string {
  const real = realpathSync(path);
  return real.endsWith('script-wrapper') ? join(dirname(real), 'rabbitmq-server') : path;
}

// On Debian and Red Hat, /usr/sbin/rabbitmq-server is a shell script that switches to the user rabbitmq. Started by
// root, it could not read the directory of the private server. Started by another user, SIGTERM would end the script
// only, not the broker. The real program is in /usr/lib.
function isUserSwitchingScript(path: string): boolean {
  try {
    return /\b(su|runuser)\b.*\brabbitmq\b/.test(readFileSync(path, 'utf8'));
  } catch {
    return false;
  }
}

function findEpmd(env: NodeJS.ProcessEnv): string | undefined {
  const besideErl = onPath('erl', env).flatMap((erl) => {
    const root = dirname(dirname(realpathSync(erl)));
    const releases = entriesOf(root).filter((entry) => entry.startsWith('erts-'));
    return [join(root, 'bin/epmd'), ...releases.map((release) => join(root, release, 'bin/epmd'))];
  });
  const homebrew = HOMEBREW.map((prefix) => join(prefix, 'erlang/lib/erlang/bin/epmd'));
  return [...onPath('epmd', env), ...besideErl, '/usr/lib/erlang/bin/epmd', ...homebrew].find(isExecutable);
}

const entriesOf = (directory: string): string[] => (existsSync(directory) ? readdirSync(directory) : []);

function onPath(name: string, env: NodeJS.ProcessEnv): string[] {
  return searchPath(env)
    .split(':')
    .map((directory) => join(directory, name))
    .filter(isExecutable);
}

// Read from directory names, since `rabbitmq-server --version` would have to start an Erlang VM.
function rabbitVersion(path: string): string | undefined {
  const real = realpathSync(path);
  const beside = ['..', '../lib', '../plugins'].flatMap((step) => entriesOf(join(dirname(real), step)));
  return [real, ...beside]
    .map((text) => /(?:rabbitmq(?:_server-|\/)|^rabbit-)(\d+\.\d+\.\d+)/.exec(text)?.[1])
    .find(Boolean);
}

function reportedVersion(path: string): string | undefined {
  try {
    const text = execFileSync(path, ['--version'], {
      encoding: 'utf8',
      timeout: 5_000,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    return /(?:v=|\(PostgreSQL\) )(\d+(?:\.\d+)*)/.exec(text)?.[1];
  } catch {
    return undefined;
  }
}

const byVersion = (a: string, b: string): number => a.localeCompare(b, 'en', { numeric: true });

function describe(found: Found | undefined): string {
  if (found?.kind === 'container') return `${found.image} in ${found.engine} (the first start fetches it)`;
  return `${found?.path} (${found?.version ?? 'version unknown'})`;
}

function explainMajor(major: string): string {
  return (
    `PostgreSQL ${major} not found. It wrote the existing data, which no other major version can open, so nothing was started.\n` +
    `Next: install PostgreSQL ${major}, or put its programs on PATH.`
  );
}

function explainMissing(missing: readonly ServiceName[], env: NodeJS.ProcessEnv): string {
  const names = missing.map((service) => TITLES[service]).join(' and ');
  const packages = missing.map((service) => PACKAGES[service]).join(' ');
  const commands =
    process.platform === 'darwin'
      ? `brew install ${missing.map((service) => FORMULAS[service]).join(' ')}`
      : existsSync('/etc/debian_version')
        ? `sudo apt-get install --no-install-recommends ${packages}`
        : `install ${names} with your package manager, or start a container engine`;
  const versions = missing.map((service) => `${TITLES[service]} >= ${MIN_VERSIONS[service]}`).join(', ');
  const isOnlyPostgres = missing.every((service) => service === 'postgres');
  const existing = isOnlyPostgres
    ? 'MUSTER_POSTGRES_URL to the address of an existing server'
    : 'AMQP_URL and REDIS_URL to the addresses of existing servers';
  return (
    `${names} not found: there is no suitable version (${versions}) on PATH or in the usual places, no container engine is running, and ` +
    `${mayInstall(env) ? 'installing packages is switched off' : 'packages can only be installed as root on Debian or Ubuntu'}. ` +
    `Without ${missing.length > 1 ? 'them' : 'it'} Muster cannot ${isOnlyPostgres ? 'start with --postgres' : 'run tasks'}.\n` +
    `Next: ${commands}; or set ${existing}.`
  );
}
