// The roster: the agents and their capabilities, and the people and other programs that need a user. Read from a file,
// or derived from the registry.
import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { agentName, foreignQueueName, NAME_PATTERN, name, shortString } from '../../../base/names.js';
import { validate } from '../../../base/validation/validate.js';
import { isOfPool } from '../../../core/access/identity.js';
import type { AgentRecord } from '../../../core/registry/contract.js';

/**
 * manager: full access to the installation; also for the HTTP API, which claims tasks for agents. operator: the CLI.
 * publisher: clients. provisioner: `muster topology apply`.
 */
export const USER_ROLES = ['manager', 'operator', 'publisher', 'provisioner'] as const;

/** 'billing-*' stands for every name that starts with 'billing-'. */
export const isPrefix = (entry: string): boolean => entry.endsWith('*');
const nameOrPrefix = z.string().refine((entry) => NAME_PATTERN.test(isPrefix(entry) ? entry.slice(0, -1) : entry), {
  error: (issue) =>
    `${name.safeParse(issue.input).error?.issues[0]?.message}; a prefix ends with '*', as in 'billing-*'`,
});

/** What an application may manage without an operator's login. */
const grants = {
  /** Outside handlers, it may approve and refuse, and raise budgets. */
  approvals: z.boolean().optional(),
  /** It may subscribe to events, which show the work of all tenants. `subscriptions` includes this. */
  events: z.boolean().optional(),
  /** The durable subscriptions that it may declare and read. */
  subscriptions: z.array(nameOrPrefix).max(200).optional(),
  /** The names of its schedules. A final `*` matches any ending. */
  schedules: z
    .array(
      z
        .string()
        .max(64)
        .regex(/^([a-z0-9_-]+\*?|\*)$/, 'must be a name, which may end with *'),
    )
    .max(200)
    .optional(),
};

const rosterAgent = z.strictObject({
  id: agentName,
  /** One user for any number of agents, whose ids start with this id and a hyphen. */
  pool: z.boolean().default(false),
  capabilities: z.array(nameOrPrefix).min(1).max(200),
  /** bus: an agent without Redis, which sends reports. */
  kind: z.enum(['full', 'bus']).default('full'),
  /** The capabilities for which it may submit tasks. Default: all, or none for an agent without Redis. */
  submits: z.array(nameOrPrefix).max(200).optional(),
  ...grants,
});
const rosterUser = z.strictObject({
  name: name,
  role: z.enum(USER_ROLES),
  /** The names of its instances, as given to `connect({ name })`. */
  instances: z.array(name).max(20).optional(),
  /** For a publisher that is a client with the SDK: it gets the role of an agent in PostgreSQL. */
  postgres: z.literal(true).optional(),
  /** For a publisher that uses only RabbitMQ: its Redis user may do nothing. */
  redis: z.literal(false).optional(),
  /** For a manager: the queues of other applications that triggers may read. */
  queues: z.array(foreignQueueName).max(200).optional(),
  /** For a manager: where triggers and outbox rows may send outcomes. A final `*` matches any ending. */
  destinations: z
    .array(
      shortString.regex(
        /^(?!exchange:(\/|\*?$))[^*]+\*?$/,
        "must be a queue or 'exchange:NAME/KEY', and may end with *",
      ),
    )
    .max(200)
    .optional(),
  /** For a publisher: it may declare and read the queues in which it receives the outcomes of its tasks. */
  replies: z.boolean().optional(),
  ...grants,
});
const roster = z.strictObject({
  agents: z.array(rosterAgent).max(20_000).default([]),
  /** Default: one user for each role, named after it. */
  users: z.array(rosterUser).max(200).optional(),
});
export type RosterAgent = z.infer<typeof rosterAgent>;
export type RosterUser = z.infer<typeof rosterUser>;
export type Grants = Pick<RosterAgent, keyof typeof grants>;
export interface Roster {
  readonly agents: readonly RosterAgent[];
  readonly users: readonly RosterUser[];
}

/** Throws INVALID_INPUT, listing every problem. */
export function readRoster(document: unknown): Roster {
  const { agents, users = everyRole() } = validate(roster, document, 'The roster');
  for (const [what, names] of [
    ['agent', agents.map(({ id }) => id)],
    ['user', users.map((user) => user.name)],
  ] as const) {
    const twice = names.find((one, i) => names.indexOf(one) !== i);
    if (twice !== undefined) throw InvalidInput('The roster', `${what} '${twice}' is listed twice`);
  }
  for (const { id } of agents.filter(({ pool }) => pool)) {
    const other = agents.find((one) => isOfPool(id, one.id));
    if (other !== undefined)
      throw InvalidInput(
        'The roster',
        `an agent of the pool '${id}' could impersonate '${other.id}', whose name starts with the prefix of the pool; rename one of them`,
      );
  }
  for (const user of users)
    for (const instance of instancesOf(user)) {
      const other = agents.find(({ id, pool }) => (pool ? isOfPool(id, instance) : instance === id));
      if (other !== undefined)
        throw InvalidInput(
          'The roster',
          `${other.pool ? 'an agent of the pool' : 'the agent'} '${other.id}' could read the mailbox of '${instance}', an instance of the user '${user.name}'; rename one of them`,
        );
    }
  const withoutRedis = users.find(({ role, redis }) => redis === false && role !== 'publisher');
  if (withoutRedis !== undefined)
    throw InvalidInput(
      'The roster',
      `the ${withoutRedis.role} '${withoutRedis.name}' needs Redis; remove 'redis: false', which is only for publishers`,
    );
  const reader = users.find(({ role, queues }) => queues !== undefined && role !== 'manager');
  if (reader !== undefined)
    throw InvalidInput(
      'The roster',
      `only managers read queues for triggers; move 'queues' from '${reader.name}' to one`,
    );
  const sender = users.find(({ role, destinations }) => destinations !== undefined && role !== 'manager');
  if (sender !== undefined)
    throw InvalidInput('The roster', `only managers send outcomes; move 'destinations' from '${sender.name}' to one`);
  const withReplies = users.find(({ role, replies }) => replies === true && role !== 'publisher');
  if (withReplies !== undefined)
    throw InvalidInput('The roster', `'replies' is only for publishers; remove it from '${withReplies.name}'`);
  for (const agent of agents) if (agent.kind === 'bus') refuseGrants(agent.id, agent);
  for (const user of users) if (user.role !== 'publisher' || user.redis === false) refuseGrants(user.name, user);
  const listener = agents.find(({ kind, events }) => kind === 'bus' && events === true);
  if (listener !== undefined)
    throw InvalidInput(
      'The roster',
      `an agent without Redis cannot subscribe to events; remove 'events' from '${listener.id}'`,
    );
  // Users of agents are called '<prefix>.agent.<id>', and no other user may get such a name.
  if (users.some((user) => user.name === 'agent')) throw InvalidInput('The roster', "no user may be called 'agent'");
  return { agents, users };
}

function refuseGrants(login: string, { approvals, subscriptions = [], schedules = [] }: Grants): void {
  if (approvals === true || subscriptions.length + schedules.length > 0)
    throw InvalidInput(
      'The roster',
      `'approvals', 'subscriptions' and 'schedules' are only for agents and publishers that use Redis; remove them from '${login}'`,
    );
}

/** The capabilities that are known by name, and whose queues can therefore be declared or counted in advance. */
export const namedCapabilities = (agents: readonly RosterAgent[]): string[] =>
  agents.flatMap(({ capabilities }) => capabilities).filter((entry) => !isPrefix(entry));

/** The names under which Muster's own processes connect. */
const STANDARD_NAMES = ['manager', 'api', 'cli', 'client', 'chat', 'mcp', 'demo'];

/**
 * The names under which a user may connect. A process without a name tries 'client', 'cli' and that of its user. The last
 * is added if it is needed, unless it would open the mailbox of another login.
 */
export function connectionNames(user: RosterUser, { agents, users }: Roster): readonly string[] {
  const listed = instancesOf(user);
  const { name: own } = user;
  const isTaken =
    [...STANDARD_NAMES, ...users.flatMap(instancesOf)].includes(own) ||
    agents.some(({ id, pool }) => (pool ? isOfPool(id, own) : id === own));
  return isTaken || listed.includes('client') || listed.includes('cli') ? listed : [...listed, own];
}

/** Managers and provisioners may use any name for their instances. */
const instancesOf = ({ role, instances }: RosterUser): readonly string[] =>
  instances ?? (role === 'operator' ? ['cli'] : role === 'publisher' ? ['client'] : []);

export function rosterOf(records: readonly AgentRecord[]): Roster {
  // Agents over HTTP have an API key, and need no user at the broker.
  const agents = records.flatMap(({ agent_id, capabilities, kind }): RosterAgent[] =>
    kind === 'http'
      ? []
      : [{ id: agent_id, pool: false, capabilities: capabilities.map((capability) => capability.name), kind }],
  );
  return { agents: agents.sort((a, b) => (a.id < b.id ? -1 : 1)), users: everyRole() };
}

const everyRole = (): RosterUser[] => USER_ROLES.map((role) => ({ name: role, role }));
