// Starts a reference agent with the capabilities that the roster of its RabbitMQ user allows. An upgrade or a setting,
// such as a model, can add capabilities that an existing roster lacks.
import type { RunningAgent } from '../../../app/agent/agent.js';
import { type ConnectOptions, configOf } from '../../../app/client/connect.js';
import { ACCESS_REFUSED, causeCode } from '../../../base/bus/amqp-errors.js';
import { taskQueue } from '../../../base/bus/names.js';
import type { SampleAgent } from './load.js';

/** An agent that offered a capability whose queues it cannot read would never be ready, and attract requests in vain. */
export async function startReferenceAgent(
  agent: SampleAgent,
  id: string,
  options: ConnectOptions,
  warn: (line: string) => void,
): Promise<RunningAgent> {
  const config = configOf(options);
  const definition = agent.as(id, config);
  const running = await definition.start(options);
  // Only restricted users cannot declare queues.
  if (config.MUSTER_TOPOLOGY !== 'check') return running;
  const refused: string[] = [];
  try {
    for (const { name } of definition.offers) if (!(await mayRead(running, name))) refused.push(name);
  } catch (error) {
    await running.stop();
    throw error;
  }
  // With no capability left, the roster is wrong. The agent reports that, and its readiness probe halts the rollout.
  if (refused.length === 0 || refused.length === definition.offers.length) return running;
  await running.stop();
  warn(
    `Agent '${id}' starts without some capabilities, because RabbitMQ denies access to their queues. Next: add '${refused.join("', '")}' to the agent's capabilities in the roster, run 'muster access apply', and restart the agent.`,
  );
  return agent.as(id, config, refused).start(options);
}

/** Reads P0, whose messages the new agent takes first. At P3, many starts could return one message until it is dead. */
async function mayRead({ instance: { ports, config } }: RunningAgent, capability: string): Promise<boolean> {
  try {
    (await ports.bus.get(taskQueue(config.MUSTER_PREFIX, capability, 0)))?.requeue();
    return true;
  } catch (error) {
    if (causeCode(error) !== ACCESS_REFUSED) throw error;
    return false;
  }
}
