// Starts a reference agent. A model in its settings adds the planner, which the roster of its RabbitMQ user may lack.
import type { RunningAgent } from '../agent/agent.js';
import { ACCESS_REFUSED, causeCode } from '../base/bus/amqp-errors.js';
import { taskQueue } from '../base/bus/names.js';
import { type ConnectOptions, configOf } from '../client/connect.js';
import { PLAN_AND_RUN } from '../planner/contract.js';
import type { ReferenceAgent } from './agents.js';

/** An agent that offered a capability whose queues it cannot read would never be ready, and attract requests in vain. */
export async function startReferenceAgent(
  agent: ReferenceAgent,
  id: string,
  options: ConnectOptions,
  warn: (line: string) => void,
): Promise<RunningAgent> {
  const config = configOf(options);
  const definition = agent.as(id, config);
  // Restricted users cannot declare queues.
  const mayBeRefused =
    config.MUSTER_TOPOLOGY === 'check' && definition.offers.some(({ name }) => name === PLAN_AND_RUN);
  if (!mayBeRefused) return definition.start(options);
  let running: RunningAgent | undefined;
  try {
    running = await definition.start(options);
    (await running.instance.ports.bus.get(taskQueue(config.MUSTER_PREFIX, PLAN_AND_RUN, 3)))?.requeue();
    return running;
  } catch (error) {
    await running?.stop();
    if (causeCode(error) !== ACCESS_REFUSED) throw error;
  }
  warn(
    `Agent '${id}' starts without the planner, because RabbitMQ denies access to its queues. Next: add '${PLAN_AND_RUN}' to the agent's capabilities in the roster, run 'muster access apply', and restart the agent.`,
  );
  return agent.as(id).start(options);
}
