// agent(): defines an agent and starts it.

import { reportFailure } from '../../base/async/service.js';
import { defaultsOption } from '../../base/defaults.js';
import { Closed } from '../../base/errors/errors.js';
import { propertyOf } from '../../base/errors/record.js';
import { agentName, releaseName } from '../../base/names.js';
import type { Config } from '../../base/process/config.js';
import { poolOf } from '../../base/process/roster-login.js';
import { checkOptions } from '../../base/validation/options.js';
import { refuseOptions } from '../../base/validation/surplus.js';
import { validate } from '../../base/validation/validate.js';
import { outsideWork } from '../../core/context/running-work.js';
import { AGENT_OPTIONS, type AgentOptions } from '../../core/worker/agent-options.js';
import type { Offer } from '../../core/worker/capability.js';
import { requireInboxOrManager } from '../../core/worker/intake/agent-queues.js';
import type { Client } from '../client/client.js';
import {
  CONNECT_OPTIONS,
  type ConnectOptions,
  configOf,
  openInstance,
  openPorts,
  watchFleet,
} from '../client/connect.js';
import { waitToStart } from '../client/wait-to-start.js';
import type { Instance } from '../instance.js';
import { RunningAgent } from './agent.js';
import { standInOf } from './stand-in.js';

export interface AgentDefinition {
  /** The agent's id in the fleet. Processes that use the same id are replicas, and share its work. */
  readonly id: string;
  /** The capabilities that the agent offers. */
  readonly offers: readonly Offer[];
  /**
   * Joins the fleet and takes tasks until stopped. Shares the connections of the given client, whose close() then stops
   * it, or opens new ones like connect().
   */
  start(over?: Client | ConnectOptions): Promise<RunningAgent>;
}

/** Defines an agent by its id and its capabilities. */
export function agent(
  id: string,
  offers: Offer | readonly (Offer | readonly Offer[])[],
  options: AgentOptions = {},
): AgentDefinition {
  checkOptions('agent', options, AGENT_OPTIONS);
  validate(agentName.optional(), options.pool, "The option 'pool'");
  validate(defaultsOption.optional(), options.defaults, `The option 'defaults' of agent '${id}'`);
  validate(releaseName.optional(), options.release, `The option 'release' of agent '${id}'`);
  const list: readonly Offer[] = [offers].flat(2);
  const startOn = async (instance: Instance, closePorts: () => Promise<void>): Promise<RunningAgent> => {
    try {
      if (instance.config.MUSTER_STARTUP === 'wait') await requireInboxOrManager(instance, id);
      const standIn = standInOf(instance);
      let closeMetrics = async (): Promise<void> => {};
      const close = async (): Promise<void> => {
        await standIn?.stop();
        // Closed last, so that health probes get a response while the agent drains.
        await closeMetrics();
        await instance.stopHosted();
        await closePorts();
      };
      const hasReplicas = instance.config.MUSTER_REPLICAS === 'on';
      const running = await RunningAgent.start(id, list, options, instance, close, hasReplicas);
      // A signal may have stopped the agent already.
      if (!instance.closed) void standIn?.start();
      closeMetrics = await serveMetrics(running, instance.config.MUSTER_METRICS_PORT);
      return running;
    } catch (error) {
      // Otherwise the instance's mailbox and timers would outlive the failed start.
      await instance.close();
      throw error;
    }
  };
  const start = async (over: Client | ConnectOptions, surplus: unknown): Promise<RunningAgent> => {
    const hasHooks = propertyOf(surplus, 'hooks') !== undefined;
    refuseOptions(hasHooks ? 'start, whose hooks are those that you pass to connect(),' : 'start', surplus);
    // The id becomes part of queue, key and connection names.
    validate(agentName, id, 'The agent id');
    if ('instance' in over) {
      const { ports, config } = over.instance;
      const memory = ports.redis === undefined;
      return waitToStart({ config, component: 'agent', memory }, () => startHosted(over.instance));
    }
    checkOptions('start', over, CONNECT_OPTIONS);
    const config = configOf(over);
    return waitToStart({ config, component: 'agent', memory: over.memory }, () => connectAndStart(config, over));
  };
  const startHosted = async (host: Instance): Promise<RunningAgent> => {
    const running = await startOn(await openInstance(host.ports, host.config, id), async () => undefined);
    if (host.closed) {
      await running.stop();
      throw Closed('The client');
    }
    host.hosted.add(running);
    void running.ended.then(() => host.hosted.delete(running));
    return running;
  };
  const connectAndStart = async (config: Config, over: ConnectOptions): Promise<RunningAgent> => {
    const ports = await openPorts(
      config,
      id,
      over.memory,
      'agent',
      options.name ?? options.pool ?? poolOf(config) ?? id,
      over.hooks,
    );
    try {
      const instance = await openInstance(ports, config, id);
      watchFleet(instance);
      return await startOn(instance, () => ports.close());
    } catch (error) {
      await ports.close();
      throw error;
    }
  };
  return { id, offers: list, start: (over = {}, surplus?: unknown) => outsideWork(() => start(over, surplus)) };
}

/** Adds the agent to /metrics and the health probes of its process. Returns a function that removes it. */
async function serveMetrics(running: RunningAgent, port: number): Promise<() => Promise<void>> {
  const nothing = async (): Promise<void> => {};
  if (port === 0) return nothing;
  const { joinAsAgent } = await import('../telemetry/shared-endpoint.js');
  try {
    return (await joinAsAgent(running.instance, port, running)).close;
  } catch (error) {
    // Another process is using the port. The agent continues without metrics.
    reportFailure(running.instance.emitter, `metrics on port ${port}`, error);
    return nothing;
  }
}
