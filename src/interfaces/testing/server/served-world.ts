// The world of one test: a manager and the HTTP API in memory, on a loopback port of their own.

import { Client } from '../../../app/client/client.js';
import { Instance } from '../../../app/instance.js';
import { startManager } from '../../../app/manager/manager.js';
import { MemoryWorld, portsOf } from '../../../app/memory-stores.js';
import { countingThroughput } from '../../../app/telemetry/throughput.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { isolatedConfig } from '../../../base/process/config.js';
import { openAccess } from '../../../core/access/open.js';
import { rescueAll } from '../../../core/queue/attempt/rescue.js';
import { TaskNotFound } from '../../../core/queue/task/errors.js';
import type { StoreNotice } from '../../../core/queue/waits/store.js';
import type { AgentCard } from '../../../core/registry/contract.js';
import type { AgentStore } from '../../../core/registry/store.js';
import { startApi } from '../../api/api.js';
import { StoredData } from '../stored-data.js';
import { SkippingClock } from './skipping-clock.js';
import { TimeSkipper } from './time-skipper.js';

/** The maximum, so that a test can still read what ended before it skipped time. */
const RETENTION_MS = 31_536_000_000;

const SETTINGS = {
  MUSTER_LOG_LEVEL: 'silent',
  MUSTER_API_RATE: '0',
  MUSTER_HEALTH_POLL_MS: '0',
  MUSTER_RETENTION_MS: String(RETENTION_MS),
  MUSTER_STREAM_RETENTION_MS: String(RETENTION_MS),
};

/** Makes the store register a faked capability only for the agent that fakes it. `fakes`: that agent, by capability. */
function honourFakes(agents: AgentStore, fakes: ReadonlyMap<string, string>): void {
  const allowed = (card: AgentCard): AgentCard => ({
    ...card,
    capabilities: card.capabilities.filter(({ name }) => (fakes.get(name) ?? card.agent_id) === card.agent_id),
  });
  const join = agents.join.bind(agents);
  const joinIfFree = agents.joinIfFree.bind(agents);
  agents.join = (card, ...rest) => join(allowed(card), ...rest);
  agents.joinIfFree = (card, ...rest) => joinIfFree(allowed(card), ...rest);
}

export interface ServedWorld {
  readonly url: string;
  readonly time: TimeSkipper;
  /** Lets only this agent offer the capability. Throws INVALID_INPUT if another agent already does. */
  fake(capability: string, agent: string): void;
  /** Takes all tasks from the agent that runs this one, as if it had been killed. Throws INVALID_INPUT if none does. */
  crash(task: string): Promise<void>;
  /** Crashes the next workflow that records a step of this name. */
  crashAfter(step: string): void;
  /** Resolves to the steps of crashAfter() that no workflow has recorded. */
  close(): Promise<string[]>;
}

/** `onFailure` receives the errors that the API and the manager would log. */
export async function serveWorld(onFailure: (message: string) => void): Promise<ServedWorld> {
  const config = isolatedConfig(SETTINGS);
  const clock = new SkippingClock();
  const world = new MemoryWorld({ clock, retentionMs: RETENTION_MS });
  const time = new TimeSkipper(clock, world);
  const data = new StoredData(world);
  const fakes = new Map<string, string>();
  const managerPorts = countingThroughput(portsOf(world));
  const manager = await startManager(managerPorts, config, 0, () => managerPorts.close());
  const ports = countingThroughput(portsOf(world));
  honourFakes(ports.agents, fakes);
  const instance = await Instance.open(ports, config, 'api');
  const client = new Client(instance, () => instance.close());
  const authenticator = openAccess(config, ports.apiKeys, clock, 'always');
  const api = await startApi(client, { host: '127.0.0.1', port: 0, authenticator });

  const crash = async (task: string): Promise<void> => {
    const record = data.task(task);
    if (record.state === undefined) throw TaskNotFound(task);
    if (record.state !== 'running')
      throw InvalidInput('The crash', `task '${task}' is ${record.state}; wait until it runs, or crash after a step`);
    // Ends the agent's heartbeat, so that the next one lists its attempts. The task's id could abort the next attempt.
    const notice: StoreNotice = { kind: 'cancel', id: '', reason: 'crash' };
    world.server.execute(['PUBLISH', data.keys.instanceChannel(record.holder!), JSON.stringify([notice])]);
    const { taskCommands, emitter } = instance;
    await rescueAll({ tasks: ports.tasks, taskCommands, emitter }, record.holder!, 'agent_gone', { own: true });
  };

  const crashPoints: string[] = [];
  for (const { emitter } of [instance, manager.instance])
    emitter.on((event) => {
      if (event.event === 'http.failed' || event.event === 'loop.failed') onFailure(event.error);
      if (event.event !== 'workflow.step.completed') return;
      time.onProgress(event.workflow);
      if (!crashPoints.includes(event.step)) return;
      crashPoints.splice(crashPoints.indexOf(event.step), 1);
      crash(event.workflow).catch((error) => onFailure(String(error)));
    });

  return {
    url: api.url,
    time,
    crash,
    crashAfter: (step) => void crashPoints.push(step),
    fake(capability, agent) {
      if (data.isOffered(capability))
        throw InvalidInput(
          `The fake of '${capability}'`,
          'a running agent offers it; fake it before that agent starts',
        );
      fakes.set(capability, agent);
    },
    async close() {
      const stopped = api.stop();
      api.app.server.closeAllConnections();
      await stopped;
      await client.close();
      await ports.close();
      await manager.stop();
      world.broker.close();
      clock.clear();
      return crashPoints;
    },
  };
}
