// Lists the operations of every feature. The HTTP API, the CLI and the MCP server are generated from this list.
import type { Operation, StoreQuery } from './operation.js';

export interface Feature {
  /** The heading of its operations in the HTTP reference. */
  readonly tag: string;
  /** One sentence for the HTTP reference. */
  readonly about: string;
  /** The first word of its commands: 'task' in `muster task list`. Without it, no commands are generated from its operations. */
  readonly command?: string;
  readonly files: () => readonly { readonly operations: readonly (Operation | StoreQuery)[] }[];
}

/**
 * All operations, by feature, in the order of the HTTP reference. The files are loaded only when needed, so that a command of one feature
 * does not wait for the schemas of all the others.
 */
export const FEATURES: readonly Feature[] = [
  {
    tag: 'overview',
    about: 'What needs attention, and how busy the fleet is.',
    files: () => [require('./overview.js'), require('./throughput.js')],
  },
  {
    tag: 'tasks',
    about: 'Stored units of work.',
    command: 'task',
    files: () => [
      require('./tasks.js'),
      require('./backlog.js'),
      require('./task-trees.js'),
      require('./streams.js'),
      require('./logs.js'),
      require('./artifacts.js'),
      require('./details.js'),
      require('./approvals.js'),
    ],
  },
  {
    tag: 'runs',
    about: 'Tasks that are submitted together and can depend on each other.',
    files: () => [require('./runs.js'), require('./history.js'), require('./search.js')],
  },
  {
    tag: 'agents',
    about: 'Registered agents, the capabilities they offer, and how busy they are.',
    command: 'agent',
    files: () => [
      require('./registry.js'),
      require('./http-agents.js'),
      require('./http-model-calls.js'),
      require('./http-breakers.js'),
      require('./http-steps.js'),
      require('./http-graphs.js'),
      require('./http-messages.js'),
    ],
  },
  {
    tag: 'releases',
    about: "The releases of the agents' code: which one takes new work, and the work that stays on each.",
    command: 'release',
    files: () => [require('./releases.js')],
  },
  {
    tag: 'schedules',
    about: 'Tasks that are submitted repeatedly, by cron or at an interval.',
    command: 'schedule',
    files: () => [require('./schedules.js')],
  },
  {
    tag: 'triggers',
    about: 'Work that starts when something fails, a webhook arrives or an event is published.',
    command: 'trigger',
    files: () => [require('./triggers.js')],
  },
  {
    tag: 'notifications',
    about: 'Rules that report approvals and failures to Slack or a webhook.',
    command: 'notification',
    files: () => [require('./notifications.js')],
  },
  {
    tag: 'queues',
    about: 'How many tasks wait for each capability, by priority; pausing a capability.',
    command: 'queue',
    files: () => [require('./queues.js')],
  },
  {
    tag: 'subscriptions',
    about: 'Durable subscriptions to topics: their patterns, backlog and failures.',
    command: 'subscription',
    files: () => [require('./subscriptions.js')],
  },
  {
    tag: 'breakers',
    about: 'Circuit breakers: they stop calls of a capability, an agent or a service that keeps failing.',
    command: 'breaker',
    files: () => [require('./breakers.js')],
  },
  {
    tag: 'limits',
    about: 'Concurrency and rate limits for the tasks that share a key.',
    command: 'limit',
    files: () => [require('./limits.js')],
  },
  {
    tag: 'locks',
    about: 'Distributed locks held by tasks, agents and clients.',
    command: 'lock',
    files: () => [require('./locks.js')],
  },
  {
    tag: 'dead letters',
    about: 'Failed tasks and rejected messages: search, edit, replay or discard them.',
    command: 'dlq',
    files: () => [require('./dead-letters.js'), require('./dead-letter-changes.js')],
  },
  {
    tag: 'replays',
    about: 'Replays of dead letters in the background.',
    command: 'replay',
    files: () => [require('./replays.js')],
  },
  {
    tag: 'votes',
    about: 'Decisions by several agents or people.',
    command: 'vote',
    files: () => [require('./votes.js')],
  },
  {
    tag: 'threads',
    about: 'Conversations between agents and people.',
    command: 'thread',
    files: () => [require('./threads.js')],
  },
  {
    tag: 'conversations',
    about: 'The conversations of chats with their end users.',
    command: 'conversation',
    files: () => [require('./conversations.js')],
  },
  {
    tag: 'workflows',
    about: 'Durable functions whose steps are recorded.',
    command: 'workflow',
    files: () => [require('./workflows.js')],
  },
  {
    tag: 'patterns',
    about: 'Multi-agent workflows declared in YAML.',
    command: 'pattern',
    files: () => [require('./patterns.js')],
  },
  {
    tag: 'sessions',
    about: 'Shared findings of agents that investigate together.',
    command: 'session',
    files: () => [require('./sessions.js')],
  },
  {
    tag: 'budgets',
    about: 'Spending limits shared by a root task and its descendants.',
    command: 'budget',
    files: () => [require('./budgets.js')],
  },
  {
    tag: 'tenants',
    about: 'Customers or teams that share the installation, with their budgets, limits and keys.',
    command: 'tenant',
    files: () => [require('./tenants.js'), require('./tenant-erasure.js')],
  },
  {
    tag: 'costs',
    about: 'The usage that handlers reported.',
    files: () => [require('./costs.js')],
  },
  {
    tag: 'handoffs',
    about: 'Transfers of running tasks between agents.',
    command: 'handoff',
    files: () => [require('./handoffs.js')],
  },
  {
    tag: 'autonomy',
    about: 'How much work the fleet finishes without human intervention.',
    command: 'autonomy',
    files: () => [require('./autonomy.js'), require('./risk.js'), require('./routing.js')],
  },
  {
    tag: 'records',
    about: 'The journal of changes that people made, the audit of stored tasks, and their deletion.',
    files: () => [require('./journal.js'), require('./audit.js'), require('./purge.js'), require('./erase.js')],
  },
];

export const operationsOf = ({ files }: Feature): readonly (Operation | StoreQuery)[] =>
  files().flatMap(({ operations }) => operations);
