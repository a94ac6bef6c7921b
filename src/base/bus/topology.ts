// Every exchange, queue and binding that Muster declares, as data. Their names are in names.ts. The arguments here are
// required for correctness and never change. Tunable values (lengths, leader locator) belong in policies.
import type { PriorityClass } from '../priority.js';
import { LADDER_LEVELS, LADDER_UNIT_MS } from './delay-ladder.js';
import {
  addressExchange,
  agentKey,
  BROADCAST_KEY,
  CLASSES,
  deadLetterQueue,
  delayName,
  deliverExchange,
  type ExchangeKind,
  eventKey,
  exchangeName,
  feedQueue,
  inboxQueue,
  ingestQueue,
  instanceKey,
  instanceQueue,
  keptBroadcastsQueue,
  LEVELS,
  ladderEntrance,
  lettersQueue,
  malformedKey,
  malformedQueue,
  pushKey,
  pushQueue,
  REFUSED_HEADER,
  refusedExchange,
  requestKey,
  requestQueue,
  rescueQueue,
  resultQueue,
  STORED_HEADER,
  submitQueue,
  subscriptionKey,
  subscriptionQueue,
  tapName,
  taskKey,
  taskQueue,
  unroutedQueue,
  waitlistExchange,
} from './names.js';
import type { Link, Tap, Topology } from './port.js';

export {
  agentKey,
  BROADCAST_KEY,
  broadcastAddress,
  DEFAULT_PREFIX,
  deadLetterQueue,
  delayQueues,
  deliverExchange,
  EXCHANGE_KINDS,
  type ExchangeKind,
  eventKey,
  exchangeName,
  feedQueue,
  inboxQueue,
  instanceKey,
  instanceOfPushKey,
  instanceQueue,
  ladderEntrance,
  lettersQueue,
  malformedKey,
  malformedQueue,
  plainKey,
  pushKey,
  pushQueue,
  requestKey,
  requestKeyFor,
  requestQueue,
  rescueQueue,
  resultQueue,
  submitQueue,
  subscriptionKey,
  subscriptionQueue,
  taskKey,
  taskQueue,
  unroutedQueue,
} from './names.js';

/**
 * A task message whose agents keep dying is dead-lettered after this many returns. RabbitMQ 3.10 has no default limit;
 * 4.0 has 20.
 */
const DELIVERY_LIMIT = 20;
// The delivery limit of dead-letter queues. Reading and requeuing a dead letter counts as a return, so with the default
// of RabbitMQ 4.0 the 21st read would delete it.
const KEEP_FOREVER = 1_000_000;
export const INBOX_TTL_MS = 5 * 60_000;
// Longer than the time to live of its messages, so that the queue is empty when it expires: an expiring queue does not
// dead-letter.
const INBOX_EXPIRES_MS = 24 * 3_600_000;
// If a process stops reading, old requests must not fill the broker's memory.
const INSTANCE_MAX_LENGTH = 100_000;
const REQUESTS_MAX_LENGTH = 10_000;
const BROADCASTS_MAX_BYTES = 64 * 1024 * 1024;
const REQUESTS_EXPIRE_MS = 5 * 60_000;
/** How long a request waits for an HTTP agent to claim it. */
export const UNCLAIMED_MS = 5000;
const WAITLIST_TTL_MS = 10 * 60_000;
/** The messages of the ingest queue that a manager works on. The length of the queue omits them. */
export const INGEST_PREFETCH = 256;
const FEED_MAX_LENGTH = 100_000;
const FEED_EXPIRES_MS = 24 * 3_600_000;

/** The exchanges and manager queues of every installation. */
export function baseTopology(prefix: string): Topology {
  const exchange = (kind: ExchangeKind) => exchangeName(prefix, kind);
  const alternate = exchange('unrouted');
  return {
    exchanges: [
      { name: alternate, type: 'fanout' },
      // If another program publishes a task whose capability no agent offers, the alternate exchange keeps it.
      { name: exchange('task'), type: 'topic', alternate },
      // No alternate exchange: a message for an agent that is gone must be returned to its sender immediately.
      { name: exchange('agent'), type: 'direct' },
      { name: exchange('request'), type: 'topic' },
      { name: exchange('event'), type: 'topic' },
      { name: exchange('broadcast'), type: 'fanout' },
      { name: exchange('submit'), type: 'topic' },
      { name: exchange('result'), type: 'topic' },
      { name: exchange('reply'), type: 'topic' },
      // Without the alternate exchange, a dead letter that matches no queue would block all others of its source queue.
      { name: exchange('dlx'), type: 'topic', alternate },
      { name: exchange('rescue'), type: 'fanout', alternate },
      { name: exchange('ingest'), type: 'fanout' },
      deliver(prefix),
    ],
    queues: [
      { name: unroutedQueue(prefix), kind: 'quorum', arguments: keptQueueArguments() },
      { name: rescueQueue(prefix), kind: 'quorum', arguments: keptQueueArguments() },
      { name: malformedQueue(prefix), kind: 'quorum', arguments: keptQueueArguments() },
      { name: lettersQueue(prefix), kind: 'quorum', arguments: keptQueueArguments() },
      { name: submitQueue(prefix), kind: 'quorum', arguments: taskQueueArguments(prefix, malformedKey('submit')) },
      { name: resultQueue(prefix), kind: 'quorum', arguments: taskQueueArguments(prefix, malformedKey('result')) },
      // It must exist before any task queue, and drop nothing: only its copies show the order of published tasks. A single
      // active consumer keeps that order.
      {
        name: ingestQueue(prefix),
        kind: 'quorum',
        arguments: { ...keptQueueArguments(), 'x-single-active-consumer': true },
      },
    ],
    bindings: [
      { exchange: alternate, queue: unroutedQueue(prefix), routingKey: '' },
      { exchange: exchange('rescue'), queue: rescueQueue(prefix), routingKey: '' },
      { exchange: exchange('dlx'), queue: malformedQueue(prefix), routingKey: 'malformed.#' },
      { exchange: exchange('dlx'), queue: lettersQueue(prefix), routingKey: '#' },
      { exchange: exchange('submit'), queue: submitQueue(prefix), routingKey: '#' },
      { exchange: exchange('result'), queue: resultQueue(prefix), routingKey: '#' },
      { exchange: exchange('ingest'), queue: ingestQueue(prefix), routingKey: '' },
    ],
    links: [
      // Instances bind to the topic exchange behind the fanout, because a binding to a fanout receives every message
      // regardless of its key.
      { exchange: exchange('broadcast'), to: exchange('request'), routingKey: '' },
      // Managers share the queue of runs, so only these copies show the order of the runs that replace each other.
      { exchange: exchange('submit'), to: exchange('ingest'), routingKey: '#' },
      // A team's own binding on the task exchange would keep a task without a queue from the alternate exchange. So each
      // task also passes an exchange that has only Muster's bindings, and the same alternate exchange.
      ...CLASSES.map((priority) => ({
        exchange: exchange('task'),
        to: deliverExchange(prefix),
        routingKey: taskKey('*', priority),
      })),
    ],
    // A task without a queue is copied immediately too. Otherwise later tasks would overtake it while it is parked.
    taps: [
      {
        name: `${exchange('ingest')}.unrouted`,
        exchange: alternate,
        queue: unroutedQueue(prefix),
        routingKey: '',
        unless: STORED_HEADER,
        to: exchange('ingest'),
      },
    ],
  };
}

/**
 * The queue of events for the event feed. A single active consumer keeps their order; another takes over when it dies.
 * Without a consumer the oldest events are dropped first, and after a day the queue is deleted; the feed reports
 * missing events by their numbers.
 */
export function feedTopology(prefix: string): Topology {
  const queue = feedQueue(prefix);
  return {
    exchanges: [],
    queues: [
      {
        name: queue,
        kind: 'quorum',
        arguments: {
          ...keptQueueArguments(),
          'x-single-active-consumer': true,
          'x-max-length': FEED_MAX_LENGTH,
          'x-overflow': 'drop-head',
          'x-expires': FEED_EXPIRES_MS,
        },
      },
    ],
    bindings: [{ exchange: exchangeName(prefix, 'event'), queue, routingKey: eventKey('#') }],
  };
}

/**
 * The queue of a cap's waitlist. Only Redis knows which of them exist, so after ten minutes a message moves to the
 * managers, who append it again. It thus survives a loss of Redis, and a rollback to a version without waitlists.
 */
export function waitlistTopology(prefix: string, queue: string): Topology {
  const exchange = waitlistExchange(prefix);
  return {
    exchanges: [{ name: exchange, type: 'direct' }],
    queues: [
      {
        name: queue,
        kind: 'quorum',
        arguments: {
          ...taskQueueArguments(prefix, ''),
          ...keptQueueArguments(),
          'x-dead-letter-exchange': exchangeName(prefix, 'rescue'),
          'x-message-ttl': WAITLIST_TTL_MS,
        },
      },
    ],
    bindings: [{ exchange, queue, routingKey: queue }],
    isOwn: true,
  };
}

/**
 * An agent defers a published task that it cannot store by `delayMs`, and may publish it nowhere else. This gives the
 * managers a copy, in case they never got the first one.
 */
export function refusedTopology(prefix: string, delayMs: number): Topology {
  const entrance = ladderEntrance(prefix, delayMs, '#');
  const filter = refusedExchange(prefix);
  const ingest = exchangeName(prefix, 'ingest');
  return {
    exchanges: [
      { name: entrance.exchange, type: 'topic' },
      { name: filter, type: 'headers', internal: true },
      { name: ingest, type: 'fanout' },
    ],
    queues: [],
    bindings: [],
    links: [
      { exchange: filter, to: ingest, routingKey: '', header: REFUSED_HEADER },
      { ...entrance, to: filter },
    ],
    isOwn: true,
  };
}

/**
 * Copies the tasks that other programs publish for a capability to the ingest queue. A plain binding would also copy
 * Muster's own messages, and would outlive the queues and keep messages from the alternate exchange.
 */
export const capabilityTaps = (prefix: string, capability: string): Tap[] =>
  CLASSES.map((priority) => ({
    name: tapName(prefix, capability, priority),
    exchange: exchangeName(prefix, 'task'),
    queue: taskQueue(prefix, capability, priority),
    routingKey: taskKey(capability, priority),
    unless: STORED_HEADER,
    to: exchangeName(prefix, 'ingest'),
    via: deliverExchange(prefix),
  }));

/**
 * The queues of one capability: one for each priority class, without AMQP's own priorities, and one for its dead
 * letters.
 */
export function capabilityTopology(prefix: string, capability: string): Topology {
  const deadLetters = deadLetterTopology(prefix, capability);
  return {
    exchanges: [],
    queues: [
      ...CLASSES.map((priority) => ({
        name: taskQueue(prefix, capability, priority),
        kind: 'quorum' as const,
        arguments: taskQueueArguments(prefix),
      })),
      ...deadLetters.queues,
    ],
    bindings: [
      // By this binding, deferred messages return, and a task avoids the alternate exchange: see baseTopology().
      ...CLASSES.map((priority) => ({
        exchange: deliverExchange(prefix),
        queue: taskQueue(prefix, capability, priority),
        routingKey: `#.${taskKey(capability, priority)}`,
      })),
      ...CLASSES.map((priority) => ({
        exchange: exchangeName(prefix, 'task'),
        queue: taskQueue(prefix, capability, priority),
        routingKey: taskKey(capability, priority),
      })),
      ...deadLetters.bindings,
    ],
    taps: capabilityTaps(prefix, capability),
  };
}

/**
 * The dead-letter queue of a capability, without its task queues: a task may fail before any agent offers its
 * capability.
 */
export function deadLetterTopology(prefix: string, capability: string): Topology {
  const queue = deadLetterQueue(prefix, capability);
  // After the delay ladder, the routing key begins with the path through it.
  const binding = { exchange: exchangeName(prefix, 'dlx'), queue, routingKey: `#.task.${capability}.*` };
  return {
    exchanges: [],
    queues: [{ name: queue, kind: 'quorum', arguments: keptQueueArguments() }],
    bindings: [binding],
  };
}

/** The queue of tasks addressed to one agent. After five minutes they leave it for a manager to reroute. */
export function inboxTopology(prefix: string, agentId: string): Topology {
  const queue = inboxQueue(prefix, agentId);
  const inboxes = inboxesExchange(prefix);
  return {
    exchanges: [inboxes],
    queues: [
      {
        name: queue,
        kind: 'quorum',
        arguments: {
          ...taskQueueArguments(prefix),
          'x-dead-letter-exchange': exchangeName(prefix, 'rescue'),
          'x-message-ttl': INBOX_TTL_MS,
          'x-expires': INBOX_EXPIRES_MS,
        },
      },
    ],
    // In the other order, a task could reach both the inbox and, through the address, the managers.
    bindings: [inboxes.name, exchangeName(prefix, 'agent')].map((exchange) => ({
      exchange,
      queue,
      routingKey: agentId,
    })),
  };
}

const inboxesExchange = (prefix: string): Topology['exchanges'][number] => ({
  name: addressExchange(prefix, 'inboxes'),
  type: 'direct',
  alternate: exchangeName(prefix, 'rescue'),
  internal: true,
});

/**
 * Routes a task that another program addresses to an agent: to its inbox, or to the managers if there is none, with a
 * copy for the ingest queue. Muster's own messages end at an exchange without bindings, so RabbitMQ still returns them
 * if the inbox is missing (docs/internals/adr/0031).
 */
export function addressTopology(prefix: string): Topology {
  const filter = addressExchange(prefix);
  const stored = addressExchange(prefix, 'stored');
  const published = addressExchange(prefix, 'published');
  const inboxes = inboxesExchange(prefix);
  const ingest = exchangeName(prefix, 'ingest');
  return {
    exchanges: [
      { name: ingest, type: 'fanout' },
      inboxes,
      { name: stored, type: 'fanout', internal: true },
      { name: published, type: 'fanout', internal: true },
      { name: filter, type: 'headers', alternate: published, internal: true },
    ],
    queues: [],
    bindings: [],
    links: [
      { exchange: filter, to: stored, routingKey: '', header: STORED_HEADER },
      { exchange: published, to: inboxes.name, routingKey: '' },
      { exchange: published, to: ingest, routingKey: '' },
    ],
  };
}

/** An agent's address. It accepts tasks for as long as this link exists, with or without an inbox. */
export const addressLink = (prefix: string, agentId: string): Link => ({
  exchange: exchangeName(prefix, 'agent'),
  to: addressExchange(prefix),
  routingKey: agentId,
});

/** The address of one agent, with the exchanges behind it. */
export function agentAddress(prefix: string, agentId: string): Topology {
  const shared = addressTopology(prefix);
  return { ...shared, links: [...shared.links!, addressLink(prefix, agentId)] };
}

/**
 * The delay ladder: a message enters at the exchange of its highest set bit (base/bus/delay-ladder.ts), waits in the
 * queue of each set bit and skips the others. All capabilities share it. Every message in a queue has the same time to
 * live, so none waits behind a longer one.
 */
export function ladderTopology(prefix: string): Topology {
  const below = (level: number): string => (level === 0 ? deliverExchange(prefix) : delayName(prefix, level - 1));
  const bitOf = (level: number, bit: 0 | 1): string => `${'*.'.repeat(LADDER_LEVELS - 1 - level)}${bit}.#`;
  return {
    exchanges: [
      deliver(prefix),
      ...LEVELS.map((level) => ({ name: delayName(prefix, level), type: 'topic' as const })),
    ],
    queues: LEVELS.map((level) => ({
      name: delayName(prefix, level),
      kind: 'quorum' as const,
      arguments: {
        'x-queue-type': 'quorum',
        'x-message-ttl': LADDER_UNIT_MS * 2 ** level,
        // No x-dead-letter-routing-key: the message keeps its path and its key.
        'x-dead-letter-exchange': below(level),
        'x-dead-letter-strategy': 'at-least-once',
        'x-overflow': 'reject-publish',
      },
    })),
    bindings: LEVELS.map((level) => ({
      exchange: delayName(prefix, level),
      queue: delayName(prefix, level),
      routingKey: bitOf(level, 1),
    })),
    links: LEVELS.map((level) => ({
      exchange: delayName(prefix, level),
      to: below(level),
      routingKey: bitOf(level, 0),
    })),
  };
}

/** Every exchange of an installation. */
export const exchangesOf = (prefix: string): Topology['exchanges'] => [
  ...baseTopology(prefix).exchanges,
  ...ladderTopology(prefix).exchanges.filter(({ name }) => name !== deliverExchange(prefix)),
];

// Without the alternate exchange, a message to a deleted queue would block all messages behind it.
const deliver = (prefix: string) =>
  ({ name: deliverExchange(prefix), type: 'topic', alternate: exchangeName(prefix, 'unrouted') }) as const;

/** The queue of one priority class of a capability, with its bindings and its tap. */
export function classTopology(prefix: string, capability: string, priority: PriorityClass): Topology {
  const queue = taskQueue(prefix, capability, priority);
  const { exchanges, queues, bindings, taps = [] } = capabilityTopology(prefix, capability);
  return {
    exchanges,
    queues: queues.filter(({ name }) => name === queue),
    bindings: bindings.filter((binding) => binding.queue === queue),
    taps: taps.filter((tap) => tap.queue === queue),
  };
}

/** The binding by which retries return to an agent's inbox. */
export function inboxReturns(prefix: string, agentId: string): Topology {
  const queue = inboxQueue(prefix, agentId);
  return {
    exchanges: [deliver(prefix)],
    queues: [],
    bindings: [{ exchange: deliverExchange(prefix), queue, routingKey: `#.${agentKey(agentId)}` }],
  };
}

/**
 * The queue of one process: requests to it, replies to its own requests, and broadcasts. Transient, and deleted with
 * its connection.
 */
export function instanceTopology(prefix: string, instance: string): Topology {
  const queue = instanceQueue(prefix, instance);
  return {
    exchanges: [],
    queues: [
      {
        name: queue,
        kind: 'instance',
        arguments: { 'x-queue-type': 'classic', 'x-max-length': INSTANCE_MAX_LENGTH, 'x-overflow': 'drop-head' },
      },
    ],
    bindings: [
      { exchange: exchangeName(prefix, 'request'), queue, routingKey: instanceKey(instance) },
      { exchange: exchangeName(prefix, 'request'), queue, routingKey: requestKey(instance) },
      { exchange: exchangeName(prefix, 'reply'), queue, routingKey: instanceKey(instance) },
      { exchange: exchangeName(prefix, 'request'), queue, routingKey: BROADCAST_KEY },
      // The broadcasts of programs without the SDK.
      { exchange: exchangeName(prefix, 'request'), queue, routingKey: '' },
    ],
  };
}

export const KEPT_BROADCASTS_LIMITS = { messages: REQUESTS_MAX_LENGTH, bytes: BROADCASTS_MAX_BYTES };

/** A second copy of an agent's broadcasts, for the time in which it reconnects. */
export function keptBroadcastsTopology(prefix: string, instance: string, expiresMs: number): Topology {
  const queue = keptBroadcastsQueue(prefix, instance);
  const limits = {
    'x-max-length': KEPT_BROADCASTS_LIMITS.messages,
    'x-max-length-bytes': KEPT_BROADCASTS_LIMITS.bytes,
  };
  const exchange = exchangeName(prefix, 'request');
  return {
    exchanges: [],
    queues: [
      { name: queue, kind: 'lingering', arguments: { 'x-queue-type': 'classic', 'x-expires': expiresMs, ...limits } },
    ],
    bindings: [BROADCAST_KEY, ''].map((routingKey) => ({ exchange, queue, routingKey })),
  };
}

/** The queue of a durable subscription. With `expiresMs`, it is deleted after that time without a consumer. */
export function subscriptionTopology(
  prefix: string,
  name: string,
  patterns: readonly string[],
  expiresMs?: number,
): Topology {
  const queue = subscriptionQueue(prefix, name);
  const expiry = expiresMs !== undefined && { 'x-expires': expiresMs };
  const settings = { ...taskQueueArguments(prefix, malformedKey('subscription')), ...expiry };
  return {
    exchanges: [],
    queues: [{ name: queue, kind: 'quorum', arguments: settings }],
    bindings: eventBindings(prefix, queue, patterns),
  };
}

/** The binding by which retries return to a durable subscription. */
export const subscriptionReturns = (prefix: string, name: string): Topology => ({
  exchanges: [],
  queues: [],
  bindings: [
    {
      exchange: deliverExchange(prefix),
      queue: subscriptionQueue(prefix, name),
      routingKey: `#.${subscriptionKey(name)}`,
    },
  ],
});

/** The queue of a subscription that ends with its connection. */
export function transientSubscriptionTopology(prefix: string, name: string, patterns: readonly string[]): Topology {
  const queue = subscriptionQueue(prefix, name);
  const settings = { 'x-queue-type': 'classic', 'x-max-length': INSTANCE_MAX_LENGTH, 'x-overflow': 'drop-head' };
  return {
    exchanges: [],
    queues: [{ name: queue, kind: 'instance', arguments: settings }],
    bindings: eventBindings(prefix, queue, patterns),
  };
}

const eventBindings = (prefix: string, queue: string, patterns: readonly string[]): Topology['bindings'] =>
  patterns.map((pattern) => ({ exchange: exchangeName(prefix, 'event'), queue, routingKey: eventKey(pattern) }));

/**
 * The requests and broadcasts that one instance of an HTTP agent claims, through any API process. Those that it does not
 * claim in time move to the queue of pushed requests, whose consumer tells their callers to try another agent.
 */
export const claimedRequestsTopology = (prefix: string, instance: string): Topology =>
  requestsTopology(prefix, requestQueue(prefix, instance), requestKey(instance), {
    'x-message-ttl': UNCLAIMED_MS,
    'x-dead-letter-exchange': exchangeName(prefix, 'request'),
    'x-dead-letter-routing-key': pushKey(instance),
  });

/** The requests and broadcasts that API processes post to HTTP agents. */
export const pushedRequestsTopology = (prefix: string): Topology =>
  requestsTopology(prefix, pushQueue(prefix), pushKey('*'));

/** The broker deletes the queue when it has had no consumer for a while. */
function requestsTopology(prefix: string, queue: string, key: string, more: QueueArguments = {}): Topology {
  const limits = { 'x-max-length': REQUESTS_MAX_LENGTH, 'x-overflow': 'drop-head', 'x-expires': REQUESTS_EXPIRE_MS };
  const exchange = exchangeName(prefix, 'request');
  return {
    exchanges: [],
    queues: [{ name: queue, kind: 'quorum', arguments: { ...keptQueueArguments(), ...limits, ...more } }],
    bindings: [key, BROADCAST_KEY, ''].map((routingKey) => ({ exchange, queue, routingKey })),
  };
}

type QueueArguments = Readonly<Record<string, string | number | boolean>>;

/** The arguments of a queue of tasks. Dead letters stay in it until the dead-letter queue has confirmed them. */
function taskQueueArguments(prefix: string, deadLetterKey?: string): QueueArguments {
  return {
    'x-queue-type': 'quorum',
    'x-delivery-limit': DELIVERY_LIMIT,
    'x-dead-letter-exchange': exchangeName(prefix, 'dlx'),
    'x-dead-letter-strategy': 'at-least-once',
    // Required for at-least-once dead-lettering.
    'x-overflow': 'reject-publish',
    ...(deadLetterKey === undefined ? {} : { 'x-dead-letter-routing-key': deadLetterKey }),
  };
}

/** The arguments of a queue that retains messages for inspection. */
function keptQueueArguments(): QueueArguments {
  return { 'x-queue-type': 'quorum', 'x-delivery-limit': KEEP_FOREVER };
}
