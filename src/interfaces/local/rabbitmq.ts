/**
 * Starts a private RabbitMQ node with its own epmd (Erlang's port mapper). It shares nothing with a RabbitMQ that is
 * installed on the machine: configuration, cookie, plugins and node name are its own.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { containerLaunch } from './containers.js';
import type { Found } from './find-servers.js';
import { type Guard, type Launch, type Running, searchPath } from './guard.js';
import { ADVANCED_CONFIG, isFirstStart, removeInitialPolicies, writeInitialPolicies } from './initial-policies.js';
import { LOOPBACK, respondsWith } from './ports.js';
import { createServer, type PrivateServer, readLog } from './server.js';
import type { ServiceOptions } from './service-options.js';

// `localhost` and not the host's name: if that does not resolve, the node fails to start after 55 s.
const NODE = 'muster@localhost';
const CONTAINER_HOME = '/var/lib/rabbitmq';
const EPMD_READY_MS = 5_000;

// Erlang VM flags. Two schedulers, so that a private broker does not use all cores. `sbwt` is how long an idle
// scheduler spins before it sleeps: the start of RabbitMQ passes work between schedulers all the time, so spinning
// makes it faster. Measured with RabbitMQ 3.10.8 on two cores, as time to start, and CPU time in 5 s of idling:
//   none 5.0 s, 10 ms  |  very short 3.1 s, 30 ms  |  short, with the dirty schedulers 2.1 s, 30 ms
const FAST = '+S 2:2 +sbwt short +sbwtdcpu short +sbwtdio short';
// Under test load, 'none' uses a quarter less CPU time. One scheduler of each kind saves another fifth, at startup and
// per queue.
const SAVING = '+S 1:1 +SDcpu 1:1 +SDio 1 +sbwt none +sbwtdcpu none +sbwtdio none';
const ON_LOOPBACK = '-kernel inet_dist_use_interface {127,0,0,1}';

export interface RabbitPorts {
  readonly amqp: number;
  readonly distribution: number;
  readonly epmd: number;
  /** Set if the management plugin is enabled. */
  readonly management?: number;
}

export interface RabbitSettings
  extends Pick<
    ServiceOptions,
    'directory' | 'rabbitmqLines' | 'rabbitmqPlugins' | 'rabbitmqFlags' | 'initialPolicies' | 'saveCpu'
  > {
  readonly found: Found;
  readonly guard: Guard;
  readonly ports: RabbitPorts;
  readonly user: string;
  readonly password: string;
  readonly log: (line: string) => void;
}

export function createRabbit(settings: RabbitSettings): PrivateServer {
  const { directory, found, guard, ports, log, initialPolicies: policies = [] } = settings;
  const home = join(directory, 'rabbitmq');
  mkdirSync(home, { recursive: true, mode: 0o700 });
  const importsPolicies = policies.length > 0 && isFirstStart(home);
  if (importsPolicies)
    writeInitialPolicies(home, found.kind === 'binary' ? relative(directory, home) : CONTAINER_HOME, {
      ...settings,
      policies,
    });
  const plugins = [...(ports.management ? ['rabbitmq_management'] : []), ...(settings.rabbitmqPlugins ?? [])];
  writeFileSync(join(home, 'enabled_plugins'), `[${plugins.join(',')}].\n`);
  const server = createServer({
    title: 'RabbitMQ',
    port: ports.amqp,
    readyMs: found.kind === 'binary' ? 90_000 : 600_000,
    log,
    launch: () =>
      guard.launch(
        found.kind === 'binary' ? binaryLaunch(found.path, home, settings) : inContainer(found, home, settings),
      ),
    isReady: (running) => isReady(running, ports.amqp),
  });
  let epmd: Running | undefined;
  // Starts epmd first. Otherwise RabbitMQ starts one itself, which would keep running after everything else has ended.
  const withEpmd = async (next: () => Promise<void>) => {
    if (found.kind === 'binary' && (!epmd || epmd.hasExited)) epmd = await startEpmd(found.epmd, settings);
    await next();
  };
  return {
    ...server,
    get pid() {
      return server.pid;
    },
    async start() {
      await withEpmd(server.start);
      if (importsPolicies) removeInitialPolicies(home);
    },
    restart: () => withEpmd(server.restart),
  };
}

export function amqpUrl({ ports, user, password }: Pick<RabbitSettings, 'ports' | 'user' | 'password'>): string {
  return `amqp://${user}:${password}@${LOOPBACK}:${ports.amqp}`;
}

export function managementUrl({ ports, user, password }: Pick<RabbitSettings, 'ports' | 'user' | 'password'>): string {
  return `http://${user}:${password}@${LOOPBACK}:${ports.management}`;
}

// Checks the log and the port. On some versions the log line comes before the port is open, and the port is open before
// plugins are loaded.
async function isReady(running: Running, port: number): Promise<boolean> {
  if (!readLog(running).includes('Server startup complete')) return false;
  // An AMQP 0-9-1 client sends the protocol header, and the server responds with a method frame (type 1) on channel 0.
  return respondsWith(port, 'AMQP\x00\x00\x09\x01', (reply) => reply.startsWith('\x01\x00\x00'));
}

async function startEpmd(path: string | undefined, { guard, ports }: RabbitSettings): Promise<Running> {
  if (!path) {
    throw new Error(
      "Erlang's epmd was not found. RabbitMQ would start one that keeps running after it, so RabbitMQ was not started. " +
        'Next: add the directory of `epmd` to PATH (usually lib/erlang/erts-*/bin).',
    );
  }
  // Without -daemon it stays in its process group, where the guard can end it.
  const args = ['-port', String(ports.epmd), '-address', LOOPBACK, '-relaxed_command_check'];
  const running = guard.launch({ name: 'epmd', command: path, args, env: { PATH: searchPath() }, polite: false });
  const deadline = performance.now() + EPMD_READY_MS;
  while (!(await respondsWith(ports.epmd, '', () => true))) {
    if (running.hasExited || performance.now() > deadline)
      throw new Error(
        `epmd did not start, so RabbitMQ was not started either. Its output: ${readLog(running)}\nNext: less ${running.logFile}`,
      );
    await delay(5);
  }
  return running;
}

function binaryLaunch(path: string, home: string, settings: RabbitSettings): Launch {
  const { ports, saveCpu, rabbitmqFlags: flags = [] } = settings;
  const file = (name: string) => join(home, name);
  // An empty file, so that the machine's own rabbitmq-env.conf is not read: it would override the variables below.
  writeFileSync(file('env.conf'), '');
  writeFileSync(file('rabbitmq.conf'), configuration(settings), { mode: 0o600 });
  // Not based on process.env, so that RABBITMQ_* and ERL_* variables of the user's shell do not reach the node.
  const env = {
    PATH: searchPath(),
    HOME: home,
    LANG: 'C.UTF-8',
    RABBITMQ_NODENAME: NODE,
    RABBITMQ_DIST_PORT: String(ports.distribution),
    ERL_EPMD_PORT: String(ports.epmd),
    ERL_EPMD_ADDRESS: LOOPBACK,
    ERL_CRASH_DUMP_SECONDS: '0',
    RABBITMQ_CONF_ENV_FILE: file('env.conf'),
    RABBITMQ_CONFIG_FILE: file('rabbitmq.conf'),
    RABBITMQ_ADVANCED_CONFIG_FILE: file(ADVANCED_CONFIG),
    RABBITMQ_MNESIA_BASE: file('data'),
    RABBITMQ_LOG_BASE: file('log'),
    RABBITMQ_LOGS: '-',
    RABBITMQ_ENABLED_PLUGINS_FILE: file('enabled_plugins'),
    RABBITMQ_PID_FILE: file('pid'),
    // With this the start script execs the server, so that the known pid is the broker's.
    RUNNING_UNDER_SYSTEMD: 'true',
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: [saveCpu ? SAVING : FAST, ON_LOOPBACK, ...flags].join(' '),
  };
  return { name: 'rabbitmq', command: path, args: [], env, polite: true };
}

function configuration({ ports, user, password, rabbitmqLines: lines = [] }: RabbitSettings): string {
  const management = ports.management
    ? [`management.tcp.ip = ${LOOPBACK}`, `management.tcp.port = ${ports.management}`]
    : [];
  return [
    `listeners.tcp.local = ${LOOPBACK}:${ports.amqp}`,
    `default_user = ${user}`,
    `default_pass = ${password}`,
    // In some versions the default is a share of the memory. Then a nearly full laptop disk would block publishers.
    'disk_free_limit.absolute = 50MB',
    // Quorum queues keep their log in memory up to this size. The default of 512 MB is meant for servers.
    'raft.wal_max_size_bytes = 64000000',
    ...management,
    ...lines,
    '',
  ].join('\n');
}

function inContainer(found: Found & { kind: 'container' }, home: string, { ports, user, password }: RabbitSettings) {
  return containerLaunch({
    name: 'rabbitmq',
    engine: found.engine,
    image: found.image,
    publish: [[ports.amqp, 5672], ...(ports.management ? [[ports.management, 15672] as const] : [])],
    mount: [home, CONTAINER_HOME],
    env: {
      RABBITMQ_NODENAME: NODE,
      RABBITMQ_DEFAULT_USER: user,
      RABBITMQ_DEFAULT_PASS: password,
      RABBITMQ_LOGS: '-',
      RABBITMQ_ENABLED_PLUGINS_FILE: `${CONTAINER_HOME}/enabled_plugins`,
      RABBITMQ_ADVANCED_CONFIG_FILE: `${CONTAINER_HOME}/${ADVANCED_CONFIG}`,
    },
    command: [],
  });
}
