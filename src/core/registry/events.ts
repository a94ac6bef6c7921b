// Agent registry events: their data and log lines.
import { event } from '../../base/telemetry/define-event.js';
import type { AgentRecord } from './contract.js';

export const registryEvents = {
  /** An agent is still declaring the queues of its capabilities. At most once in ten seconds. */
  'agent.joining': event<{ readonly agent: string; readonly declared: number; readonly total: number }>({
    level: 'warn',
    message: (e) =>
      `agent ${e.agent} is still joining: RabbitMQ has the queues of ${e.declared} of ${e.total} capabilities`,
  }),
  /** An agent registered. */
  'agent.joined': event<{
    readonly agent: string;
    readonly instance: string;
    readonly capabilities: readonly string[];
  }>({
    level: 'info',
    message: (e) => `agent ${e.agent} joined, offers ${e.capabilities.join(', ') || 'nothing'}`,
  }),
  /** The agent left the fleet. */
  'agent.left': event<{
    readonly agent: string;
    readonly instance: string;
    readonly reason: 'stopped' | 'lease_expired' | 'replaced';
  }>({
    level: 'info',
    message: (e) => `agent ${e.agent} left (${e.reason})`,
  }),
  /** This process is stopping because another joined with the same agent id. */
  'agent.replaced': event<{ readonly agent: string; readonly instance: string; readonly by: string }>({
    level: 'warn',
    message: (e) =>
      `another process (${e.by}) joined as agent ${e.agent}, so this one stops; to run both, give each a unique agent id`,
  }),
  /** The agent missed its heartbeats. */
  'agent.stale': event<{ readonly agent: string; readonly instance: string; readonly silent_ms: number }>({
    level: 'warn',
    message: (e) => `agent ${e.agent} has sent no heartbeat for ${e.silent_ms} ms`,
  }),
  /** The agent's capabilities changed. */
  'agent.changed': event<{ readonly agent: string; readonly capabilities: readonly string[] }>({
    level: 'info',
    message: (e) => `agent ${e.agent} now offers ${e.capabilities.join(', ') || 'nothing'}`,
  }),
  /** The agent stopped accepting tasks. */
  'agent.draining': event<{ readonly agent: string }>({
    level: 'info',
    message: (e) => `agent ${e.agent} is draining`,
  }),
  /** A handler blocked the agent's event loop. Emitted when the loop resumes; until then, its record has `stalled_since`. */
  'agent.stalled': event<{ readonly agent: string; readonly blocked_ms: number }>({
    level: 'warn',
    message: (e) => `agent ${e.agent} blocked its event loop for ${e.blocked_ms} ms`,
  }),
  /** The result of the agent's health check changed. */
  'agent.health': event<{
    readonly agent: string;
    readonly instance: string;
    readonly before: AgentRecord['health_status'];
    readonly health: AgentRecord['health_status'];
    readonly error?: string;
  }>({
    level: 'warn',
    message: (e) => `agent ${e.agent} is ${e.health}${e.error === undefined ? '' : `: ${e.error}`}`,
  }),
  /** No manager was running, so an agent has started one in its own process. */
  'manager.stood_in': event<{ readonly agent: string; readonly manager: string }>({
    level: 'info',
    message: (e) => `no manager is running, so agent ${e.agent} stands in as ${e.manager}`,
  }),
  /** The agent has stopped that manager, because another runs or the agent is stopping. */
  'manager.stepped_down': event<{ readonly agent: string; readonly manager: string }>({
    level: 'info',
    message: (e) => `agent ${e.agent} no longer stands in for a manager`,
  }),
  /** For the duration of a lease, this process has found neither a manager nor an agent that stands in. */
  'manager.missing': event<Record<never, never>>({
    level: 'warn',
    message: () =>
      "no manager is running, and no agent stands in, so delays, schedules, deadlines, replies and dead letters wait; start one with 'muster manager'",
  }),
  /** The registry was searched. Not published. */
  'registry.lookup': event<{ readonly duration_ms: number; readonly found: number }>({
    level: 'debug',
    message: (e) => `registry lookup found ${e.found} in ${e.duration_ms} ms`,
  }),
};
