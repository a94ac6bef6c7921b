// Instance names, which encode the agent's id and how the agent connects.

/**
 * The prefix of a bus-only agent, which connects only to RabbitMQ and publishes reports. A manager claims and settles
 * on its behalf.
 */
export const BUS_ONLY = 'bus:';
/** The prefix of an HTTP agent. An API process claims and settles on its behalf. */
export const OVER_HTTP = 'http:';
/** The prefix of a manager that runs in an agent's process, because there is no other. */
export const STAND_IN = 'manager-standin';

export const isApiServer = (instance: string): boolean => agentOf(instance) === 'api';
export const isManager = (instance: string): boolean => /^manager-[a-z0-9]+$/.test(instance);

export const isStandIn = (manager: string): boolean => manager.startsWith(STAND_IN);

/**
 * The agent's id. '<agent>-<six characters>' has its own connections to Redis and RabbitMQ; 'bus:<agent>' and
 * 'http:<agent>-<six characters>' lack one or both.
 */
export function agentOf(instance: string): string {
  if (instance.startsWith(BUS_ONLY)) return instance.slice(BUS_ONLY.length);
  const own = instance.startsWith(OVER_HTTP) ? instance.slice(OVER_HTTP.length) : instance;
  return own.replace(/-[a-z0-9]{6}$/, '');
}

export function isHttpInstanceOf(instance: string | undefined, agent: string): instance is string {
  return instance?.startsWith(OVER_HTTP) === true && agentOf(instance) === agent;
}

/**
 * Whether the instance holds a Redis connection, whose loss reveals a dead process. Other instances have only their
 * lease.
 */
export function keepsStoreConnection(instance: string): boolean {
  return !instance.startsWith(BUS_ONLY) && !instance.startsWith(OVER_HTTP);
}

/**
 * Whether an agent counts as alive `sinceMs` after its last heartbeat. An agent without a Redis connection sends a
 * heartbeat every third of its lease and counts as gone after 5/9 of it, which allows for one late heartbeat. With a 30
 * s heartbeat, the agent is gone after 50 s and keeps its tasks for 90 s.
 */
export function isAlive(instance: string, sinceMs: number, leaseMs: number): boolean {
  return sinceMs < leaseMs && (keepsStoreConnection(instance) || sinceMs * 9 < leaseMs * 5);
}

/**
 * Whether an agent's record belongs to a live process that took over the id from `instance`, which joined at `joinedAt`
 * (ms, Redis's clock). An older record can only result from a Redis rollback, and its process is gone.
 */
export const hasReplaced = (
  record: { readonly instance: string; readonly status: string; readonly updated_at: string } | undefined,
  instance: string,
  joinedAt: number,
): boolean =>
  record !== undefined &&
  record.instance !== instance &&
  record.status !== 'offline' &&
  Date.parse(record.updated_at) > joinedAt;
