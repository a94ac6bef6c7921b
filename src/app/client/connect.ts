// connect(): connects to RabbitMQ and Redis if they are configured. Otherwise everything runs in memory, and is lost
// when the process exits.

import { type DefaultsLevel, defaultsOption } from '../../base/defaults.js';
import { InvalidConfig } from '../../base/errors/errors.js';
import { warnOnce } from '../../base/errors/warn-once.js';
import { type Config, loadConfig, SETTING_NAMES, SHARED_NAMES } from '../../base/process/config.js';
import type { LogSink } from '../../base/telemetry/log-sink.js';
import { isTracing, limitHostSample } from '../../base/telemetry/tracing.js';
import { type Cancel, systemClock } from '../../base/time/clock.js';
import { checkOptions, type NamesOf } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { outsideWork } from '../../core/context/running-work.js';
import type { Emitter } from '../../core/emitter.js';
import { OfferWatch } from '../../core/queue/deliver/unoffered-warnings.js';
import type { Instance, Ports } from '../instance.js';
import type { Manager } from '../manager/manager.js';
import { sinkOf } from '../telemetry/app-logger.js';
import { createLog, type LogLevel, logged } from '../telemetry/log.js';
import { countingThroughput } from '../telemetry/throughput.js';
import { chosenSample, OTLP_SETTINGS, traceExport } from '../telemetry/trace-settings.js';
import type { Tracing } from '../telemetry/tracing-sdk.js';
import { Client } from './client.js';
import { defaultName } from './default-name.js';
import { type Hooks, readHooks } from './hooks.js';
import { watchManagers } from './manager-watch.js';
import { checkFallback, endFallback, reportFallback, watchFallback } from './memory-fallback.js';
import { parts } from './parts.js';
import { endOnSignal } from './signals.js';
import { waitToStart } from './wait-to-start.js';

/** @internal Loaded by the first connection to servers, together with amqplib and ioredis. */
export const servers = () => require('./servers.js') as typeof import('./servers.js');

/** Loads the engine on first use, so that a program that only declares capabilities does not. */
export const openInstance: typeof Instance.open = (...args) =>
  (require('../instance.js') as typeof import('../instance.js')).Instance.open(...args);

export interface ConnectOptions {
  /** Settings by their names in docs/reference/settings.md. They override environment variables. */
  readonly settings?: Partial<Record<keyof Config | 'MUSTER_AMQP_URL' | 'MUSTER_REDIS_URL', string | number>>;
  /** The application's middleware, logger and metrics registry. */
  readonly hooks?: Hooks;
  /** Run in memory, even in production, or if AMQP_URL and REDIS_URL are set. Unfinished work is lost on exit. */
  readonly memory?: boolean;
  /** Has no effect. */
  readonly defaults?: DefaultsLevel;
  /** The first part of the connection's name in `muster agent list` and RabbitMQ. Default: 'client', or a name that the login may use. */
  readonly name?: string;
  /**
   * Set to false if the program handles SIGTERM and Ctrl-C itself. By default its agents finish their tasks within
   * MUSTER_DRAIN_MS, and then the process exits. Equivalent to MUSTER_SIGNALS.
   */
  readonly signals?: boolean;
}

/**
 * Connects to RabbitMQ and Redis. Rejects with BROKER_REFUSED / STORE_REFUSED (login), BROKER_UNAVAILABLE /
 * STORE_UNAVAILABLE, or INVALID_CONFIG. With MUSTER_STARTUP=wait, it waits for the servers and the login instead.
 */
export async function connect(options: ConnectOptions = {}): Promise<Client> {
  checkOptions('connect', options, CONNECT_OPTIONS);
  const config = configOf(options);
  const starting = { config, component: 'client', memory: options.memory };
  return outsideWork(() => waitToStart(starting, () => openClient(config, options)));
}

/** Like connect(), for a process that is called `usualName` if its login allows that. It ignores MUSTER_STARTUP. */
export async function connectAs(
  usualName: string,
  options: ConnectOptions & Pick<Ports, 'onlySubmits'>,
): Promise<Client> {
  return outsideWork(() => openClient(configOf(options), options, usualName));
}

/** Like connect(), with settings that are already loaded. They may have REDIS_URL without AMQP_URL. */
export async function openClient(
  config: Config,
  options: Pick<ConnectOptions, 'name' | 'memory' | 'hooks'> & Pick<Ports, 'onlySubmits'>,
  usualName = 'client',
): Promise<Client> {
  const name = options.name ?? usualName;
  const opened = await openPorts(config, name, options.memory, 'client', name, options.hooks);
  const ports = options.onlySubmits ? { ...opened, onlySubmits: true } : opened;
  try {
    const instance = await openInstance(ports, config, options.name ?? (await defaultName(ports, config, usualName)));
    watchFleet(instance);
    if (ports.unscraped !== undefined && options.hooks?.metrics === undefined)
      instance.endUnscraped = servers().countUnscraped(ports.unscraped, instance.emitter, ports.clock);
    const close = async (): Promise<void> => {
      // Their handlers may use this client until they have finished.
      if (instance.hosted.size > 0) await instance.stopHosted();
      off();
      await instance.close();
      await instance.endUnscraped?.();
      await ports.close();
    };
    const client = new Client(instance, close);
    const off = endOnSignal({ kind: 'client', config, stop: () => client.close() });
    drainListenersOnSignal(instance);
    return client;
  } catch (error) {
    await ports.close();
    throw error;
  }
}

/** Only while there are any: a program with nothing to finish keeps Node's reaction to signals. */
function drainListenersOnSignal({ listeners, config }: Instance): void {
  const stop = async (): Promise<void> => listeners.stopDurable();
  let off: Cancel | undefined;
  listeners.onActive = (isActive) => {
    off?.();
    off = isActive ? endOnSignal({ kind: 'listeners', config, stop, handlers: () => listeners.running }) : undefined;
  };
}

/** Warns of submitted tasks that no agent can take, and of a missing manager, if the log level includes warnings. */
export function watchFleet(instance: Instance): void {
  const { ports, emitter, config } = instance;
  if (!logged(logLevelOf(config))('task.unoffered')) return;
  instance.offerWatch = new OfferWatch({ ...ports, emitter });
  if (ports.redis !== undefined) watchManagers(instance);
}

const logLevelOf = ({ MUSTER_LOG_LEVEL: level }: Config): LogLevel =>
  level === 'trace' ? 'debug' : (level as LogLevel);

export const CONNECT_OPTIONS: NamesOf<ConnectOptions> = {
  settings: true,
  memory: true,
  name: true,
  signals: true,
  defaults: true,
  hooks: true,
};

export function configOf({ settings: given = {}, signals, defaults }: ConnectOptions): Config {
  // Ignores copies of environment variables: programs pass { ...process.env, MUSTER_PREFIX: 'a' }.
  const own = Object.fromEntries(Object.entries(given).filter(([name, value]) => value !== process.env[name]));
  // A whole Config may be given, which also has these fields.
  const derived = { source: true, file: true, stated: true };
  checkOptions<object>('the settings', own, {
    ...Object.fromEntries(SETTING_NAMES.map((name) => [name, true])),
    ...derived,
    MUSTER_AMQP_URL: true,
    MUSTER_REDIS_URL: true,
  });
  const all = signals === undefined ? given : { ...given, MUSTER_SIGNALS: signals ? 'drain' : 'off' };
  const set = Object.entries(all).filter(([, value]) => value !== undefined);
  validate(defaultsOption.optional(), defaults, "The option 'defaults'");
  // An address among the options overrides both of its variables.
  const overridden = SHARED_NAMES.filter((name) => given[name] !== undefined).map((name) => [`MUSTER_${name}`, '']);
  // Likewise, an option for all signals overrides the environment's variable for traces.
  for (const name of OTLP_SETTINGS)
    if (own[`OTEL_EXPORTER_OTLP_${name}`] !== undefined) overridden.push([`OTEL_EXPORTER_OTLP_TRACES_${name}`, '']);
  return loadConfig({
    ...process.env,
    ...Object.fromEntries(overridden),
    ...Object.fromEntries(set.map(([name, value]) => [name, String(value)])),
  });
}

/**
 * Opens the configured connections. `component` is the kind of process, used as a Loki label. `service` is the service
 * name in traces, shared by all copies of the program.
 */
export async function openPorts(
  config: Config,
  name: string,
  memory = false,
  component = 'client',
  service = name,
  hooks?: Hooks,
): Promise<Ports> {
  const { middleware, logger, metrics: registry } = readHooks(hooks);
  const isFallback = !memory && config.REDIS_URL === undefined;
  if (isFallback) checkFallback(config);
  if ((memory || isFallback) && parts.memory === undefined)
    throw InvalidConfig(
      `${memory ? 'Memory was requested' : 'AMQP_URL and REDIS_URL are not set'}, but a slim bundle cannot run in memory: set both URLs, or ${ADD_PARTS}`,
    );
  const metrics = registry && (await import('../telemetry/app-registry.js')).registerMetrics(registry, systemClock);
  const { mode, reason, isMistake } = traceExport(config);
  if (isMistake) warnOnce(`Muster exports no spans with OTLP, because ${reason}`);
  const sample = chosenSample(config);
  if (sample !== undefined) limitHostSample(mode === 'none' && sample < 1 ? sample : undefined);
  const tracing = mode === 'none' ? undefined : await openTracing(config, mode, service);
  const level = logLevelOf(config);
  const loki = level === 'silent' ? undefined : await openSink(config, component);
  const logSink = logger === undefined ? loki : sinkOf(logger, loki);
  const log = createLog({ level, also: logSink });
  const wanted = logged(level);
  const observe = (emitter: Emitter): void => {
    if (level !== 'silent') emitter.on(log, wanted);
    if (metrics !== undefined) emitter.on(metrics.listener);
  };
  const closeTelemetry = async (): Promise<void> => {
    await Promise.all([tracing?.shutdown(), logSink?.close()]);
  };
  if (isFallback) reportFallback(level);
  try {
    const ports = countingThroughput(
      memory || config.REDIS_URL === undefined
        ? await openMemoryPorts(config, observe, isFallback)
        : await servers().openLivePorts({ ...config, REDIS_URL: config.REDIS_URL }, name, observe),
    );
    // An operator must still be able to inspect and repair. The commands that start work check for themselves.
    if (ports.redis !== undefined && name !== 'cli')
      await servers()
        .refuseLossyServers(config, ports.overviews)
        .catch(async (error) => {
          await ports.close();
          throw error;
        });
    let closing: Promise<void> | undefined;
    return {
      ...ports,
      ...(tracing === undefined ? {} : { lostSpans: () => tracing.lost() }),
      logSink,
      middleware,
      measureSlots: metrics?.measureSlots,
      // Memoized: in memory, closing counts users.
      close() {
        closing ??= ports.close().then(closeTelemetry);
        return closing;
      },
    };
  } catch (error) {
    // Batched logs and traces would keep the process alive.
    await closeTelemetry();
    throw error;
  }
}

const ADD_PARTS = "bundle without the condition 'muster-slim'";

/** OpenTelemetry is loaded only if it is used. */
async function openTracing(config: Config, mode: Config['MUSTER_TRACES'], name: string): Promise<Tracing | undefined> {
  if (parts.tracing === undefined) {
    if (!isTracing())
      warnOnce(`A slim bundle has no exporter of traces. Register your own OpenTelemetry SDK, or ${ADD_PARTS}`);
    return undefined;
  }
  const { startTracing } = await parts.tracing();
  return startTracing({
    mode,
    serviceName: `muster-${name}`,
    jaegerEndpoint: config.MUSTER_JAEGER_ENDPOINT,
    sampleRatio: chosenSample(config),
    settings: config,
  });
}

async function openSink(config: Config, component: string): Promise<LogSink | undefined> {
  if (config.MUSTER_LOKI_URL === undefined) return undefined;
  if (parts.loki === undefined) {
    warnOnce(`A slim bundle cannot send logs to Loki. Unset MUSTER_LOKI_URL, or ${ADD_PARTS}`);
    return undefined;
  }
  const { openLoki } = await parts.loki();
  return openLoki({
    url: config.MUSTER_LOKI_URL,
    tenant: config.MUSTER_LOKI_TENANT,
    env: config.MUSTER_ENV,
    component,
  });
}

/** In-memory mode also runs a manager, without which nothing would be retried, scheduled or rescued. */
async function openMemoryPorts(
  config: Config,
  observe: (emitter: Emitter) => void,
  isFallback: boolean,
): Promise<Ports> {
  // Loaded only if used: a process with servers does not need them.
  const loaded = await parts.memory!();
  const { memoryPorts, portsOf } = loaded.stores;
  const { startManager } = loaded.manager;
  const ports = memoryPorts(config.MUSTER_PREFIX, {
    retentionMs: config.MUSTER_RETENTION_MS,
    threadIdleMs: config.MUSTER_THREAD_IDLE_MS,
    observe,
  });
  const { world } = ports;
  const startOne = async (): Promise<Manager> => {
    const own = countingThroughput(portsOf(world, observe));
    try {
      return await startManager(own, config, 0, () => own.close().then(() => world.broker.close()));
    } catch (error) {
      // The next connect() tries again.
      world.manager = undefined;
      await own.close();
      throw error;
    }
  };
  world.manager ??= startOne();
  try {
    await world.manager;
  } catch (error) {
    await ports.close();
    throw error;
  }
  if (isFallback) watchFallback(world);
  return {
    ...ports,
    async close() {
      await ports.close();
      // The manager is the last user.
      if (world.users > 1 || world.manager === undefined) return;
      const manager = world.manager;
      world.manager = undefined;
      endFallback(world);
      await (await manager).stop();
    },
  };
}
