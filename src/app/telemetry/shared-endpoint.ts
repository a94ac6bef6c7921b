// The server on MUSTER_METRICS_PORT, which the agents of a process share with at most one host: a manager or an API.
//
// Invariant: the port is open while it has a member, and its metrics and probes cover every member, in whichever order
// they start and stop.
import { InvalidConfig } from '../../base/errors/errors.js';
import type { MusterError } from '../../base/errors/muster-error.js';
import { errorRecord } from '../../base/errors/record.js';
import type { Config } from '../../base/process/config.js';
import type { Cancel } from '../../base/time/clock.js';
import type { Instance } from '../instance.js';
import { type Missing, probesOf } from './health.js';
import { type ProcessMetrics, processMetrics } from './process-metrics.js';
import { type MetricsServer, type Probes, type Report, servePrometheus } from './prometheus.js';
import type { SlotsOf } from './slots.js';

interface Member {
  readonly config: Config;
  /** Undefined for a start that has not finished. */
  readonly instance?: Instance;
  /** What that start waits for. */
  readonly missing?: () => Missing | undefined;
  readonly agent?: SlotsOf;
  readonly offs: Cancel[];
}

/** By host and port. */
const endpoints = new Map<string, Endpoint>();
const addressOf = (config: Config, port: number): string => `${config.MUSTER_METRICS_HOST} ${port}`;

/** Rejects with INVALID_CONFIG if another process has the port. `close()` of the result leaves the endpoint. */
export const joinAsAgent = (instance: Instance, port: number, agent: SlotsOf): Promise<MetricsServer> =>
  join({ config: instance.config, instance, agent, offs: [] }, port);

/** Like joinAsAgent(), for an agent, host or client that is still starting. */
export const joinWhileStarting = (config: Config, port: number, missing: Member['missing']): Promise<MetricsServer> =>
  join({ config, missing, offs: [] }, port);

const join = (member: Member, port: number): Promise<MetricsServer> =>
  (endpoints.get(addressOf(member.config, port)) ?? new Endpoint()).join(member, port);

/** Like joinAsAgent(), but also rejects if the port has another host. */
export function joinAsHost(instance: Instance, port: number, metrics: ProcessMetrics): Promise<MetricsServer> {
  const { config } = instance;
  const known = endpoints.get(addressOf(config, port));
  const endpoint = known === undefined || known.hasHost ? new Endpoint() : known;
  return endpoint.join({ config, instance, offs: [endpoint.useMetrics(metrics)] }, port);
}

class Endpoint {
  readonly #members = new Set<Member>();
  #ofHost: ProcessMetrics | undefined;
  /** Served while there is no host. */
  #ofAgents: ProcessMetrics | undefined;
  #server: Promise<MetricsServer> | undefined;

  get hasHost(): boolean {
    return this.#ofHost !== undefined;
  }

  useMetrics(metrics: ProcessMetrics): Cancel {
    this.#ofHost = metrics;
    for (const member of this.#members) countIn(metrics, member);
    return () => {
      this.#ofHost = undefined;
    };
  }

  async join(member: Member, port: number): Promise<MetricsServer> {
    const { config, instance, agent, offs } = member;
    const address = addressOf(config, port);
    if (instance !== undefined && agent !== undefined) this.#ofAgents ??= processMetrics(instance.ports);
    for (const metrics of [this.#ofAgents, this.#ofHost]) countIn(metrics, member);
    this.#members.add(member);
    if (!endpoints.has(address)) endpoints.set(address, this);
    const leave = (): void => {
      this.#members.delete(member);
      for (const off of offs.splice(0)) off();
      if (this.#members.size === 0 && endpoints.get(address) === this) endpoints.delete(address);
    };
    const host = config.MUSTER_METRICS_HOST;
    const expose = async (accept?: string) => (this.#ofHost ?? this.#ofAgents)?.expose(accept) ?? NO_METRICS;
    this.#server ??= servePrometheus({ expose }, { port, host, probes: this.#probes() });
    const server = await this.#server.catch((error) => {
      leave();
      throw portRefused('MUSTER_METRICS_PORT', port, host, error);
    });
    const close = async (): Promise<void> => {
      leave();
      if (this.#members.size === 0) await server.close();
    };
    return { port: server.port, close };
  }

  #probes(): Probes {
    const ofMembers = (): Probes[] => {
      const all = [...this.#members].flatMap(({ instance }) => instance ?? []);
      // A member that has just stopped is no reason to restart the others.
      const open = all.filter(({ closed }) => !closed);
      const started = (open.length > 0 ? open : all).map((instance) => probesOf(instance));
      const missing = [...this.#members].flatMap((member) => member.missing?.() ?? []);
      // A start that has not failed yet does not count against the members that work.
      return missing.length > 0 || started.length === 0 ? [startingProbes(missing), ...started] : started;
    };
    const worst = (reports: Report[]): Report => reports.find(({ ok }) => !ok) ?? reports[0]!;
    return {
      alive: () => worst(ofMembers().map((probes) => probes.alive())),
      ready: async () => worst(await Promise.all(ofMembers().map((probes) => probes.ready()))),
    };
  }
}

const NO_METRICS = { contentType: 'text/plain; version=0.0.4; charset=utf-8', text: '' };

const startingProbes = (missing: readonly Missing[]): Probes => ({
  alive: () => ({ ok: true, body: { status: 'ok' } }),
  ready: async () => ({ ok: false, body: { status: 'starting', missing } }),
});

function countIn(metrics: ProcessMetrics | undefined, { instance, agent, offs }: Member): void {
  if (metrics !== undefined && instance !== undefined && agent !== undefined) offs.push(metrics.add(instance, [agent]));
}

/** INVALID_CONFIG for a port that cannot be opened. `name`: the setting. */
export function portRefused(name: string, port: number, host: string, error: unknown): MusterError {
  const { code, message } = errorRecord(error);
  const why =
    code === 'EADDRINUSE'
      ? `another program listens on port ${port} of ${host} (${code}); stop it, or choose another port`
      : code === 'EACCES'
        ? `this user may not listen on port ${port} (${code}); choose one above 1023`
        : `port ${port} of ${host} cannot be used (${message})`;
  return InvalidConfig(`${name}: ${why}`, { cause: error });
}
