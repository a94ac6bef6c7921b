/**
 * Starts and stops a local fleet for `muster up` and `muster demo`: RabbitMQ, Redis, a manager, the HTTP API and sample
 * agents. Each runs in its own process, which is restarted if it crashes.
 */

import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { exponentialMs } from '../../../base/async/backoff.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { tryParse } from '../../../base/json/text.js';
import { loadConfig } from '../../../base/process/config.js';
import { missingPackage } from '../../../base/process/packages.js';
import { MIRRORS, SITES } from '../../../integrations/repositories/prune.js';
import { addressPolicy } from '../../../modules/tenancy/server-users/address-policy.js';
import { type Guard, type Running, startGuard } from '../../local/guard.js';
import { endLeftovers } from '../../local/leftover-processes.js';
import { logProgress } from '../../local/log-progress.js';
import { freePorts, LOOPBACK } from '../../local/ports.js';
import { isPortTaken, readLog } from '../../local/server.js';
import { type Services, startServices } from '../../local/services.js';
import { checkBroker, checkStore } from '../runtime/connections.js';
import { READY } from '../runtime/run-process.js';

export interface Addresses {
  readonly AMQP_URL: string;
  readonly REDIS_URL: string;
  readonly MUSTER_POSTGRES_URL?: string;
}

export interface FleetOptions {
  /** Existing servers to use. If absent, private servers are started. */
  readonly addresses?: Addresses | undefined;
  /** The URL of an existing PostgreSQL, or true to start one with the other private servers. */
  readonly postgres?: string | boolean;
  readonly prefix: string;
  /** Holds the private servers' data. Without `keepData` it must not exist yet, and is removed at the end. */
  readonly servicesDirectory: string;
  /** Holds the logs and workspaces of the other processes. `keepData` also applies to it. */
  readonly processesDirectory: string;
  readonly keepData: boolean;
  /** Ids of the sample agents to start. */
  readonly agents: readonly string[];
  /** How long a stopping agent waits for its running tasks. MUSTER_DRAIN_MS overrides it. */
  readonly drainMs: number;
  /** Receives startup progress, and reports of crashes and restarts. */
  readonly log: (line: string) => void;
  /** Ends the wait for the processes, but not for the servers. The start then stops everything, and rejects with its reason. */
  readonly signal?: AbortSignal;
}

export interface Fleet {
  readonly addresses: Addresses;
  /** undefined if the optional packages are not installed. The same applies to apiUrl. */
  readonly metricsUrl: string | undefined;
  readonly apiUrl: string | undefined;
  readonly logDirectory: string;
  /** The last lines of a process's log. */
  lastLogLines(name: string): string;
  /** Stops the agents, then the manager, then the servers, and waits for all of them to exit. Idempotent. */
  stop(): Promise<void>;
}

const NOT_STARTED = { status: 500, retryable: false };
/** Generous, because a busy machine may be slow. A process that exits is detected immediately. */
const READY_MS = 180_000;
const GRACE_MS = 3_000;
const MAX_PAUSE_MS = 30_000;
const POLL_MS = 25;
const MAX_API_STARTS = 5;
/** What a process does before it logs its first line. */
const SILENT_ACTIVITY = 'loading its code and connecting to the servers';

/** Resolves once all processes are ready. If one fails, stops the others and rejects with the tail of its log. */
export async function startFleet(options: FleetOptions): Promise<Fleet> {
  if (options.addresses !== undefined)
    await Promise.all([checkBroker(options.addresses.AMQP_URL), checkStore(options.addresses.REDIS_URL)]);
  const services = options.addresses === undefined ? await startPrivateServers(options) : undefined;
  const postgresUrl = typeof options.postgres === 'string' ? options.postgres : services?.postgresUrl;
  const addresses = {
    ...(options.addresses ?? { AMQP_URL: services!.amqpUrl!, REDIS_URL: services!.redisUrl! }),
    ...(postgresUrl !== undefined && { MUSTER_POSTGRES_URL: postgresUrl }),
  };
  try {
    return await startProcesses(options, addresses, services);
  } catch (error) {
    await services?.stop();
    throw error;
  }
}

async function startPrivateServers(options: FleetOptions): Promise<Services> {
  const { servicesDirectory, keepData, log, postgres, prefix } = options;
  try {
    return await startServices({
      directory: servicesDirectory,
      keepData,
      log,
      revive: true,
      initialPolicies: [addressPolicy(prefix)],
      postgres: postgres === true,
    });
  } catch (cause) {
    // The messages of startServices() need no further context.
    throw new MusterError('NOT_STARTED', NOT_STARTED, errorMessage(cause), { cause });
  }
}

async function startProcesses(
  options: FleetOptions,
  addresses: Addresses,
  services: Services | undefined,
): Promise<Fleet> {
  const { processesDirectory, keepData, agents, log, signal } = options;
  const workspaces = join(processesDirectory, 'workspaces');
  if (keepData) {
    await endLeftovers(processesDirectory, log);
    for (const name of existsSync(workspaces) ? readdirSync(workspaces) : [])
      if (name !== MIRRORS && name !== SITES) rmSync(join(workspaces, name), { recursive: true, force: true });
  }
  const [withMetrics, withApi] = (['Serving metrics', 'The HTTP API'] as const).map((feature) => {
    const missing = missingPackage(feature);
    if (missing !== undefined) log(missing.message);
    return missing === undefined;
  });
  const [metricsPort] = await freePorts([undefined]);
  const common = {
    WORKSPACE_DIR: workspaces,
    MUSTER_DRAIN_MS: String(options.drainMs),
    MUSTER_LOG_LEVEL: 'info',
    // Existing servers may have agents on other machines, which could not see this directory.
    ...(services !== undefined && { MUSTER_BLOBS: pathToFileURL(join(options.servicesDirectory, 'blobs')).href }),
    ...nonEmpty(process.env),
    ...addresses,
    // Inherited values would override the fleet's addresses.
    MUSTER_AMQP_URL: '',
    MUSTER_REDIS_URL: '',
    MUSTER_PREFIX: options.prefix,
    MUSTER_METRICS_PORT: '0',
  };
  let apiPort = withApi ? await chooseApiPort(log) : 0;
  const dashboard = withApi && { MUSTER_DASHBOARD_URL: `http://${LOOPBACK}:${apiPort}` };
  const guard = startGuard({ directory: processesDirectory, keepData, graceMs: keepData ? GRACE_MS : 0 });
  const manager = new FleetProcess(
    guard,
    'manager',
    ['manager.js'],
    { ...dashboard, ...common, MUSTER_METRICS_PORT: withMetrics ? `${metricsPort}` : '0' },
    log,
  );
  const processes = [
    manager,
    ...agents.map((id) => new FleetProcess(guard, id, ['reference-agent.js', id], common, log)),
  ];
  let api: FleetProcess | undefined;
  const startApi = async (): Promise<void> => {
    for (let starts = 1; ; starts++) {
      if (starts > 1) apiPort = await chooseApiPort(log);
      const env = { ...common, NODE_ENV: 'development', MUSTER_API_HOST: LOOPBACK, MUSTER_API_PORT: `${apiPort}` };
      api = new FleetProcess(guard, 'api', ['api.js'], env, log);
      try {
        await api.start(signal);
        processes.push(api);
        return;
      } catch (error) {
        // Another program took the port after it was chosen.
        if (!isPortTaken(error) || starts === MAX_API_STARTS) throw error;
      }
    }
  };
  const what = `Manager${withApi ? ', HTTP API' : ''}${agents.length === 0 ? '' : ` and ${agents.length} agents`}: starting`;
  try {
    const starting = Promise.all([...processes.map((one) => one.start(signal)), withApi && startApi()]);
    await logProgress(what, log, starting, () => waitingFor([...processes, ...(api === undefined ? [] : [api])]));
  } catch (error) {
    for (const one of processes) one.disableRestarts();
    await guard.stop();
    throw error;
  }
  let stopping: Promise<void> | undefined;
  const stop = async (): Promise<void> => {
    for (const one of processes) one.disableRestarts();
    await Promise.all(processes.slice(1).map((one) => one.stop()));
    await manager.stop();
    await guard.stop();
    await services?.stop();
  };
  return {
    addresses,
    metricsUrl: withMetrics ? `http://${LOOPBACK}:${metricsPort}/metrics` : undefined,
    apiUrl: withApi ? `http://${LOOPBACK}:${apiPort}` : undefined,
    logDirectory: join(processesDirectory, 'log'),
    lastLogLines: (name) => processes.find((one) => one.name === name)?.lastLogLines() ?? '',
    stop() {
      stopping ??= stop();
      return stopping;
    },
  };
}

/** A line for each activity of the processes that are not ready. */
function waitingFor(processes: readonly FleetProcess[]): string {
  const unready = processes.filter(({ isReady }) => !isReady);
  const lines = [...Map.groupBy(unready, (one) => one.activity())].map(
    ([activity, some]) => `\n  waiting for ${some.map(({ name }) => name).join(', ')}: ${activity}`,
  );
  return lines.join('');
}

/** The configured port or, if it is in use, one of the next nine. */
async function chooseApiPort(log: (line: string) => void): Promise<number> {
  const usual = loadConfig().MUSTER_API_PORT;
  const next = Array.from({ length: 10 }, (_, i) => usual + i).filter((port) => port <= 65_535);
  const [port] = (await freePorts([usual === 0 ? undefined : next])) as [number];
  if (usual !== 0 && port !== usual)
    log(`HTTP API: port ${usual} is in use, so the API listens on ${port}; set MUSTER_API_PORT to choose another`);
  return port;
}

function nonEmpty(environment: NodeJS.ProcessEnv): Record<string, string> {
  const entries = Object.entries(environment).filter(([, value]) => value !== undefined && value !== '');
  return Object.fromEntries(entries) as Record<string, string>;
}

/** Starts one fleet process, restarts it after a crash, and stops it. Its counterpart is runtime/run-process.ts. */
class FleetProcess {
  readonly name: string;
  /** Whether its first start has succeeded. */
  isReady = false;
  readonly #launch: () => Running;
  readonly #stopMs: number;
  readonly #log: (line: string) => void;
  #running: Running | undefined;
  #isStopping = false;

  constructor(
    guard: Guard,
    name: string,
    [entry, ...args]: [string, ...string[]],
    env: Readonly<Record<string, string>>,
    log: (line: string) => void,
  ) {
    this.name = name;
    this.#log = log;
    // After the drain time an agent releases its running tasks. If it has not exited 10 s later, it is killed.
    this.#stopMs = loadConfig(env).MUSTER_DRAIN_MS + 10_000;
    const commandLine = [join(__dirname, '..', entry), ...args];
    this.#launch = () => guard.launch({ name, command: process.execPath, args: commandLine, env, polite: true });
  }

  async start(signal: AbortSignal | undefined): Promise<void> {
    const running = this.#launch();
    this.#running = running;
    await this.#untilReady(running, signal);
    this.isReady = true;
    this.#restartAfterCrashes(running).catch((error: Error) => this.#log(error.message));
  }

  async #untilReady(running: Running, signal?: AbortSignal): Promise<void> {
    const deadline = performance.now() + READY_MS;
    while (!readLog(running).includes(READY)) {
      signal?.throwIfAborted();
      const late = performance.now() > deadline;
      if (running.hasExited || late) throw notStarted(this.name, late, this.lastLogLines());
      await delay(POLL_MS);
    }
  }

  async #restartAfterCrashes(first: Running): Promise<void> {
    let running = first;
    let failedRestarts = 0;
    for (;;) {
      await running.exited;
      if (this.#isStopping) return;
      this.#log(
        `${this.name}: process ${running.pid} exited unexpectedly and is being restarted. Its log: ${running.logFile}`,
      );
      await delay(exponentialMs(500, MAX_PAUSE_MS, failedRestarts), undefined, { ref: false });
      if (this.#isStopping) return;
      running = this.#launch();
      this.#running = running;
      await this.#untilReady(running).then(
        () => {
          failedRestarts = 0;
          this.#log(`${this.name}: restarted as process ${running.pid}`);
        },
        () => {
          failedRestarts += 1;
          running.signal('SIGKILL');
        },
      );
    }
  }

  lastLogLines(): string {
    if (this.#running === undefined) return '';
    return readLog(this.#running).trimEnd().split('\n').slice(-15).join('\n  ');
  }

  /** What a process that is starting has logged last. */
  activity(): string {
    const line = this.lastLogLines().split('\n').at(-1)!.trim();
    const message = propertyOf(tryParse(line), 'msg');
    return typeof message === 'string' ? message : line || SILENT_ACTIVITY;
  }

  /** Disables restarts. */
  disableRestarts(): void {
    this.#isStopping = true;
  }

  async stop(): Promise<void> {
    const running = this.#running;
    if (running === undefined || running.hasExited) return;
    // A paused process handles SIGTERM only after it is resumed.
    running.signal('SIGCONT');
    running.signal('SIGTERM');
    await running.ended(this.#stopMs).catch(() => running.signal('SIGKILL'));
  }
}

function notStarted(name: string, late: boolean, lastLines: string): MusterError {
  const cause = late ? `was not ready within ${READY_MS / 1000} s` : 'exited during startup';
  const log = lastLines === '' ? `It was still ${SILENT_ACTIVITY}.` : `The last lines of its log:\n  ${lastLines}`;
  return new MusterError(
    'NOT_STARTED',
    NOT_STARTED,
    `The process '${name}' ${cause}, so everything was stopped. ${log}`,
  );
}
