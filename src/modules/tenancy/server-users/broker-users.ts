// Each user's RabbitMQ permissions and topic permissions, as data. Each is needed, and a test runs agents with only
// these.
//   configure: declare and delete.   write: publish to an exchange, bind a queue.   read: consume, purge, bind to an
//   exchange.

import { EVENT_NAMES } from '../../../app/catalog.js';
import { LADDER_LEVELS } from '../../../base/bus/delay-ladder.js';
import { KEPT_BROADCASTS, replyQueue } from '../../../base/bus/names.js';
import {
  BROADCAST_KEY,
  delayQueues,
  deliverExchange,
  type EXCHANGE_KINDS,
  type ExchangeKind,
  exchangeName,
  subscriptionKey,
} from '../../../base/bus/topology.js';
import { agentUser, poolUser } from '../../../core/access/identity.js';
import { addressOfDestination } from '../../../core/queue/replies/destinations.js';
import { connectionNames, type Grants, isPrefix, type Roster, type RosterAgent, type RosterUser } from './roster.js';

export interface TopicRight {
  readonly exchange: string;
  readonly write: string;
  readonly read: string;
}
export interface BrokerUser {
  readonly name: string;
  readonly configure: string;
  readonly write: string;
  readonly read: string;
  readonly topics: readonly TopicRight[];
}

/** Matches no name, and only the empty routing key. */
const NOTHING = '^$';
const NAME = '[a-z0-9_-]+';
/** An agent id, or the name of an instance. */
const ID = '[a-z0-9_/-]+';
const SUFFIX = '-[a-z0-9]{6}';
/**
 * Event routing keys: at most eight words after the first, and no task's key as a suffix. Otherwise a user who may
 * publish events and bind exchanges could route a message through the event exchange and the delay ladder, or pass it
 * off as a task. readLetter() distrusts the other events that match the binding of a dead-letter queue.
 */
const EVENT = `^event(?!(\\.${NAME})*\\.task\\.${NAME}\\.p[0-3]$)(\\.${NAME}){1,8}$`;
/** Those of Muster's own events that report work, money or decisions. Their names fit a pattern of 1,024 bytes. */
const ABOUT_WORK = /^(task|tree|run|workflow|approval|letter|vote|cost|budget|tenant|server)\./;
const PATH = `([01]\\.){${LADDER_LEVELS}}`;

const quoted = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
const oneOf = (names: readonly string[]): string => (names.length === 1 ? names[0]! : `(${names.join('|')})`);
/** Matches names and prefixes of the roster. A prefix extends only within one name, and never across a '.', ':' or '/'. */
const granted = (entries: readonly string[], unless = ''): string =>
  oneOf(entries.map((entry) => (isPrefix(entry) ? `${entry.slice(0, -1)}[a-z0-9_-]*${unless}` : entry)));
const whole = (...patterns: readonly string[]): string => (patterns.length === 0 ? NOTHING : `^${oneOf(patterns)}$`);

/** Like EVENT, for a login without Redis. It can change no stored state, so it must not announce such a change either. */
function foreignEvent(barred: readonly string[] = EVENT_NAMES): string {
  const groups = [...Map.groupBy(barred, (name) => name.split('.')[0]!)].map(
    ([word, names]) => `${word}\\.${oneOf(names.map((name) => quoted(name.slice(word.length + 1))))}`,
  );
  return `^(?!event\\.${oneOf(groups)}$)${EVENT.slice(1)}`;
}

/** For a broker whose patterns are too short to name all of Muster's events (pattern-limit.ts). */
export function withShortEventPattern(user: BrokerUser): BrokerUser {
  const [long, short] = [foreignEvent(), foreignEvent(EVENT_NAMES.filter((name) => ABOUT_WORK.test(name)))];
  return { ...user, topics: user.topics.map((right) => (right.write === long ? { ...right, write: short } : right)) };
}

export function brokerUsers(prefix: string, roster: Roster): BrokerUser[] {
  const { agents, users } = roster;
  return [
    ...agents.map((agent) =>
      agent.kind === 'bus' ? busAgent(prefix, agent) : withSubscriptions(prefix, fullAgent(prefix, agent), agent),
    ),
    ...users.map((user) => withSubscriptions(prefix, otherUser(prefix, user, connectionNames(user, roster)), user)),
  ];
}

export function userName(prefix: string, { name }: Pick<RosterUser, 'name'>): string {
  return `${prefix}.${name}`;
}

export function agentsUser(prefix: string, { id, pool }: Pick<RosterAgent, 'id' | 'pool'>): string {
  return pool ? poolUser(prefix, id) : agentUser(prefix, id);
}

/** Matches an agent's own id; for a pool, all ids that its agents may have. */
const idsOf = ({ id, pool }: RosterAgent): string => (pool ? `${id}-${ID}` : id);

function fullAgent(prefix: string, agent: RosterAgent): BrokerUser {
  const { capabilities, submits } = agent;
  const id = idsOf(agent);
  const own = ownQueues(prefix, [id]);
  const targets = submits === undefined ? NAME : submits.length === 0 ? '(?!)' : granted(submits);
  // For an agent that may submit anything, the patterns of the delay exchanges then do not change with its capabilities.
  const retried = submits === undefined ? NAME : granted(capabilities);
  return {
    name: agentsUser(prefix, agent),
    configure: whole(own),
    write: whole(
      own,
      exchanges(prefix, 'task', 'agent', 'request', 'reply', 'event', 'broadcast', 'dlx'),
      ladder(prefix),
    ),
    read: whole(
      own,
      inbox(prefix, id),
      taskQueues(prefix, capabilities),
      exchanges(prefix, 'request', 'reply', ...eventsFor(agent)),
    ),
    topics: [
      topic(prefix, 'task', `^task\\.${targets}\\.p[0-3]$`, NOTHING),
      // The agent may send requests to any other, and receive its own messages.
      topic(prefix, 'request', anyKey('request'), `^(${ownKeys('request', [id])}|${BROADCAST_KEY})?$`),
      topic(prefix, 'reply', anyKey('reply'), `^${ownKeys('reply', [id])}$`),
      topic(prefix, 'event', EVENT, '^event\\.'),
      // For messages that the agent cannot read. Only managers write the dead letters of tasks.
      topic(prefix, 'dlx', '^malformed\\.task$', NOTHING),
      ...delayQueues(prefix).map((exchange) => ({
        exchange,
        write: `^${PATH}(task\\.${retried}\\.p[0-3]|agent\\.${id})$`,
        read: NOTHING,
      })),
    ],
  };
}

function busAgent(prefix: string, agent: RosterAgent): BrokerUser {
  const { capabilities, submits = [] } = agent;
  const id = idsOf(agent);
  const own = ownQueues(prefix, [id]);
  const submitting = submits.length === 0 ? [] : [exchanges(prefix, 'task')];
  return {
    name: agentsUser(prefix, agent),
    configure: whole(own),
    write: whole(own, exchanges(prefix, 'result', 'reply'), ...submitting),
    read: whole(own, inbox(prefix, id), taskQueues(prefix, capabilities), exchanges(prefix, 'request', 'reply')),
    topics: [
      ...(submits.length === 0 ? [] : [topic(prefix, 'task', `^task\\.${granted(submits)}\\.p[0-3]$`, NOTHING)]),
      topic(prefix, 'request', NOTHING, `^(request\\.bus:${id}|${BROADCAST_KEY})?$`),
      topic(prefix, 'reply', anyKey('reply'), `^${ownKeys('reply', [id])}$`),
      topic(prefix, 'result', '^(agent|task)\\.[a-z]+$', NOTHING),
    ],
  };
}

function otherUser(prefix: string, user: RosterUser, instances: readonly string[]): BrokerUser {
  const name = userName(prefix, user);
  const everything = `^${quoted(prefix)}\\.`;
  switch (user.role) {
    case 'manager': {
      const read = [everything, ...(user.queues ?? []).map((queue) => whole(quoted(queue)))].join('|');
      // The default exchange is for direct replies and reply queues. RabbitMQ cannot restrict it by routing key, so
      // managers check the destinations themselves.
      const write = [everything, '^amq\\.default$', ...new Set(user.destinations?.flatMap(exchangeOfGrant))].join('|');
      return { name, configure: everything, write, read, topics: [] };
    }
    case 'provisioner':
      return { name, configure: everything, write: everything, read: everything, topics: [] };
    case 'operator': {
      const own = ownQueues(prefix, instances);
      const kept = `${quoted(prefix)}\\.(dlq\\.${NAME}|unrouted|waitlist\\..+)`;
      // Since 4.2.6, RabbitMQ shows a queue's length only to users with some permission on it. Write permission does
      // not allow reading its messages.
      const counted = `${quoted(prefix)}\\.(task\\.${NAME}\\.p[0-3]|inbox\\.${ID}|letters|rescue|published|ingest(-\\d+)?|sub\\.trigger\\..+)`;
      // To count and delete durable subscriptions, to remove their patterns, and to replay their events.
      const subscriptions = `${quoted(prefix)}\\.sub\\.${ID}(\\.${NAME})?`;
      return {
        name,
        configure: whole(own, subscriptions),
        write: whole(
          own,
          subscriptions,
          counted,
          exchanges(
            prefix,
            ...(['task', 'agent', 'request', 'reply', 'event', 'broadcast', 'submit', 'dlx'] as const),
            'unrouted',
          ),
        ),
        read: whole(own, kept, exchanges(prefix, 'request', 'reply', 'event')),
        topics: [],
      };
    }
    case 'publisher': {
      const own = ownQueues(prefix, instances);
      // Without write permission, the publisher cannot bind them. Managers reach them through the default exchange.
      const replies = user.replies === true ? [`${quoted(replyQueue(prefix, name))}(:.*)?`] : [];
      return {
        name,
        configure: whole(own, ...replies),
        write: whole(own, exchanges(prefix, 'task', 'agent', 'request', 'event', 'broadcast', 'submit')),
        read: whole(own, ...replies, exchanges(prefix, 'request', 'reply', ...eventsFor(user))),
        topics: [
          topic(prefix, 'task', `^task\\.${NAME}\\.p[0-3]$`, NOTHING),
          topic(prefix, 'request', anyKey('request'), `^(${ownKeys('request', instances)}|${BROADCAST_KEY})?$`),
          topic(prefix, 'reply', NOTHING, `^${ownKeys('reply', instances)}$`),
          topic(prefix, 'event', user.redis === false ? foreignEvent() : EVENT, '^event\\.'),
        ],
      };
    }
  }
}

/** Matches the exchanges that an entry of `destinations` names. Empty for a queue. */
function exchangeOfGrant(entry: string): string[] {
  const { exchange } = addressOfDestination(entry);
  if (exchange === '') return [];
  return [isPrefix(exchange) ? `^${quoted(exchange.slice(0, -1))}` : whole(quoted(exchange))];
}

/** The exchange of events, if the user may bind queues to it. */
const eventsFor = ({ events, subscriptions = [] }: Grants): 'event'[] =>
  events === true || subscriptions.length > 0 ? ['event'] : [];

/** Lets a user declare and read its durable subscriptions, and retry and dead-letter their events. */
function withSubscriptions(prefix: string, user: BrokerUser, { subscriptions = [] }: Grants): BrokerUser {
  if (subscriptions.length === 0) return user;
  // The queues of a process are named like subscriptions. All are exclusive, except for that of its kept broadcasts.
  const queues = `${quoted(prefix)}\\.sub\\.${granted(subscriptions, `(?<!${SUFFIX}${KEPT_BROADCASTS})`)}`;
  const keys = granted(subscriptions.map(subscriptionKey));
  const added: TopicRight[] = [
    topic(prefix, 'dlx', '^malformed\\.subscription$', NOTHING),
    ...delayQueues(prefix).map((exchange) => ({ exchange, write: `^${PATH}${keys}$`, read: NOTHING })),
    { exchange: deliverExchange(prefix), write: NOTHING, read: `^#\\.${keys}$` },
  ];
  const topics = new Map(user.topics.map((right) => [right.exchange, right]));
  for (const right of added) {
    const before = topics.get(right.exchange);
    topics.set(right.exchange, before === undefined ? right : { ...before, write: `${before.write}|${right.write}` });
  }
  return {
    name: user.name,
    configure: `${user.configure}|${whole(queues)}`,
    write: `${user.write}|${whole(queues, exchanges(prefix, 'dlx'), ladder(prefix))}`,
    read: `${user.read}|${whole(queues, quoted(deliverExchange(prefix)))}`,
    topics: [...topics.values()],
  };
}

function topic(prefix: string, kind: ExchangeKind, write: string, read: string): TopicRight {
  return { exchange: exchangeName(prefix, kind), write, read };
}

/**
 * Routing keys of requests or replies to these instances: their names, with or without a prefix word
 * (base/bus/names.ts).
 */
const ownKeys = (kind: 'request' | 'reply', instances: readonly string[]): string =>
  `(${kind}\\.)?${oneOf(instances)}${SUFFIX}`;
const anyKey = (kind: 'request' | 'reply'): string => `^(${kind}\\.|${ID}$)`;
/** The queues of a process: its mailbox, and those of its subscriptions. */
const ownQueues = (prefix: string, instances: readonly string[]): string =>
  `${quoted(prefix)}\\.(instance\\.${oneOf(instances)}${SUFFIX}|sub\\.${oneOf(instances)}${SUFFIX}${SUFFIX})`;
const inbox = (prefix: string, id: string): string => `${quoted(prefix)}\\.inbox\\.${id}`;
const taskQueues = (prefix: string, capabilities: readonly string[]): string =>
  `${quoted(prefix)}\\.task\\.${granted(capabilities)}\\.p[0-3]`;
const exchanges = (prefix: string, ...kinds: readonly (typeof EXCHANGE_KINDS)[number][]): string =>
  `${quoted(prefix)}\\.${oneOf(kinds)}`;
const ladder = (prefix: string): string => `${quoted(prefix)}\\.delay\\.\\d+`;
