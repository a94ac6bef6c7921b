// Finds the agents that have defaults 0.2 although nobody chose that level.
import type { AgentRecord } from '../../../core/queue/registry/contract.js';

/** The advice of `muster doctor` and `muster status`. */
export const SWITCH_DEFAULTS =
  'read docs/reference/defaults.md, then add "muster": { "defaults": "0.3" } to package.json, or set ' +
  'MUSTER_DEFAULTS=0.3; to keep 0.2 without this advice, set 0.2 instead';

/** Whether the agent is online and can have a level. An eager AMQP agent cannot. */
const canChoose = ({ status, kind, asks_to_start }: AgentRecord): boolean =>
  status !== 'offline' && (kind !== 'bus' || asks_to_start === true);

/** A card names a level only if it was chosen. Release 0.3.0 and earlier ones do not name a chosen 0.2. */
export const agentsWithoutLevel = (agents: readonly AgentRecord[]): AgentRecord[] =>
  agents.filter((agent) => canChoose(agent) && agent.defaults === undefined);
