// Redis keys for the agent registry.
import { key } from '../../base/redis/keys.js';

/** The name under which the task store withholds the tasks of a paused capability. */
export const pauseGate = (capability: string): string => `paused:${capability}`;

export const registryKeys = {
  held: key((instance: string) => `held:${instance}`, 'set per instance; ids of its running tasks'),
  lent: key(
    'lent',
    'hash; instance -> number of its tasks that occupy no slot because they are waiting for one, or for other tasks; if negative, its stuck slots',
  ),
  learned: key(
    (capability: string) => `learned:${capability}`,
    'string per capability; "off", or the percentage of least-connections tasks to route by cost, then pairs of agent and cost; a second line has the same for each value of a label; TTL 1 min',
  ),
  chosen: key(
    (capability: string) => `chosen:${capability}`,
    'hash per capability; "<task> <attempt>" -> the selected agent, and the agent with the lowest learned cost; at most 100, until a manager has read the outcome',
  ),
  choosing: key('choosing', 'set; capabilities with recorded routing choices; removed after 30 days without one'),
  instances: key(
    'instances',
    'zset; instance -> ms when its lease expires; 1 or 2: declared dead, and its tasks are being rescued; agents, managers, clients',
  ),
  agents: key('agents', 'hash; agent id -> JSON of its record without heartbeat and load'),
  leftExposed: key(
    'left-exposed',
    'hash; capability -> ms when an agent that exposed it stopped, and JSON of its record; TTL 15 min',
  ),
  leftGuards: key(
    (capability: string) => `left-guards:${capability}`,
    'zset per capability; "<guard> <agent id>" -> ms when an agent that guarded it stopped; TTL 15 min',
  ),
  owners: key('owners', 'hash; instance -> agent id'),
  offers: key(
    (capability: string) => `offers:${capability}`,
    'hash per capability; agent id -> "<capacity> <instance>" of each agent that offers it; the capacity ends with .0, or with .00 if the agent is bus-only',
  ),
  queues: key(
    'queues',
    'zset; capability, or inbox:<agent id> -> ms when its queues were last needed; if negative, a manager is deleting them until at most that time',
  ),
  addresses: key(
    'addresses',
    'zset; id of a departed agent -> ms when its inbox was deleted; until its address expires',
  ),
  leftovers: key(
    'leftovers',
    'hash; capability -> number of tasks that ended while queued; until their messages are removed',
  ),
  beat: key((agent: string) => `beat:${agent}`, 'string per agent; ms of its last heartbeat; TTL 24 h'),
  draining: key('draining', 'set; agent ids that take no new work'),
  health: key('health', 'hash; agent id -> health status'),
  paused: key('paused', 'set; capabilities whose queues are paused'),
  // These two are named like `waiters`, so that existing Redis users may access them.
  traits: key(
    'waiters:#traits',
    'hash; instance -> "<release> <workflow versions> <tags>" of an agent that has any; until the instance is removed',
  ),
  stalled: key('waiters:#stalled', 'hash; instance -> ms since when its event loop has been blocked'),
  pauses: key('pauses', 'hash; capability -> JSON of the reason, actor and start of its pause; until it is resumed'),
  instanceChannel: key(
    (instance: string) => `instance:${instance}`,
    'channel per instance; notices and cancellations. Its subscriber count shows whether the process is alive',
  ),
  assignedChannel: key(
    (instance: string) => `assigned:${instance}`,
    'channel per instance; the tasks that are assigned to its agent',
  ),
  registryChannel: key('registry', 'channel; registry changes'),
};
