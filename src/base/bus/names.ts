// Exchange names, queue names and routing keys. No other file builds them.

import { PRIORITIES, type Priority, type PriorityClass } from '../priority.js';
import { LADDER_LEVELS, ladderPath } from './delay-ladder.js';

export const DEFAULT_PREFIX = 'muster';

export const LEVELS = Array.from({ length: LADDER_LEVELS }, (_, level) => level);
export const CLASSES = PRIORITIES.map((_, index) => index as PriorityClass);

export const EXCHANGE_KINDS = [
  'task',
  'agent',
  'request',
  'event',
  'broadcast',
  'submit',
  'result',
  'reply',
  'dlx',
  'rescue',
  'unrouted',
  'ingest',
] as const;
export type ExchangeKind = (typeof EXCHANGE_KINDS)[number];

export const exchangeName = (prefix: string, kind: ExchangeKind): string => `${prefix}.${kind}`;

/** Queues of the base topology. */
export const unroutedQueue = (prefix: string): string => `${prefix}.unrouted`;
export const submitQueue = (prefix: string): string => `${prefix}.submit`;
export const resultQueue = (prefix: string): string => `${prefix}.result`;
export const rescueQueue = (prefix: string): string => `${prefix}.rescue`;
/** Receives a copy of every dead letter, for the index in Redis. */
export const lettersQueue = (prefix: string): string => `${prefix}.letters`;
/** Receives the events for the event feed. */
export const feedQueue = (prefix: string): string => `${prefix}.feed`;
/** Receives a copy of each task that another program publishes. */
export const ingestQueue = (prefix: string): string => `${prefix}.published`;
/** The ingest queues of release 0.7 and earlier. They dropped copies, after a time that depended on the retention period. */
export function oldIngestQueues(prefix: string, retentionMs: number): string[] {
  const ttlMs = Math.floor(retentionMs / 2);
  return [`${prefix}.ingest`, ...(ttlMs < 3_600_000 ? [`${prefix}.ingest-${ttlMs}`] : [])];
}
/** The exchange that copies the published tasks of one queue to the ingest queue. */
export const tapName = (prefix: string, capability: string, priority: PriorityClass): string =>
  `${prefix}.ingest.${capability}.p${priority}`;
/** Routes to the waitlists of caps, by the names of their queues. */
export const waitlistExchange = (prefix: string): string => `${prefix}.waitlist`;
export const waitlistQueue = (prefix: string, name: string, priority: PriorityClass): string =>
  `${prefix}.waitlist.${name}.p${priority}`;
/** The exchange that copies the messages with REFUSED_HEADER to the ingest queue. */
export const refusedExchange = (prefix: string): string => `${prefix}.waitlist-refused`;
/** The exchange that keeps the tasks which other programs address to agents, or one of the exchanges behind it. */
export const addressExchange = (prefix: string, part?: 'stored' | 'published' | 'inboxes'): string =>
  `${prefix}.address${part === undefined ? '' : `.${part}`}`;
/** The dead-letter queue for messages that cannot be read, and so belong to no capability. */
export const malformedQueue = (prefix: string): string => `${prefix}.dlq.unknown`;

export const taskQueue = (prefix: string, capability: string, priority: PriorityClass): string =>
  `${prefix}.task.${capability}.p${priority}`;
/** '<capability>.p<class>' for a task queue, and undefined for any other. */
export const sharedQueueOf = (prefix: string, queue: string): string | undefined =>
  queue.startsWith(`${prefix}.task.`) ? queue.slice(`${prefix}.task.`.length) : undefined;
export const deadLetterQueue = (prefix: string, capability: string): string => `${prefix}.dlq.${capability}`;
export const inboxQueue = (prefix: string, agentId: string): string => `${prefix}.inbox.${agentId}`;
export const instanceQueue = (prefix: string, instance: string): string => `${prefix}.instance.${instance}`;
/** The requests that one instance of an HTTP agent claims. */
export const requestQueue = (prefix: string, instance: string): string => `${prefix}.requests.${instance}`;
/** The requests that API processes post to HTTP agents. */
export const pushQueue = (prefix: string): string => `${prefix}.requests`;
export const subscriptionQueue = (prefix: string, name: string): string => `${prefix}.sub.${name}`;
export const KEPT_BROADCASTS = '-bcasts';
/** Named like a subscription of the instance, which its RabbitMQ user may declare. */
export const keptBroadcastsQueue = (prefix: string, instance: string): string =>
  subscriptionQueue(prefix, instance + KEPT_BROADCASTS);

/** The exchange and the queue of one level of the delay ladder. */
export const delayName = (prefix: string, level: number): string => `${prefix}.delay.${level}`;
export const delayQueues = (prefix: string): string[] => LEVELS.map((level) => delayName(prefix, level));
/** Moves messages from the ladder back to the queues they came from. */
export const deliverExchange = (prefix: string): string => `${prefix}.delay.deliver`;

export const taskKey = (capability: string, priority: PriorityClass): string => `task.${capability}.p${priority}`;
export const agentKey = (agentId: string): string => `agent.${agentId}`;
/**
 * The routing key for requests and replies to an instance. They use a topic exchange, the only kind on which the broker
 * can restrict who binds which key. The key is the bare instance name, since one word routes twice as fast as two.
 */
export const instanceKey = (instance: string): string => instance;
/**
 * The routing key of broadcasts. Not the empty key, which other programs use: until the feature flag
 * topic_binding_projection_v5 is on, RabbitMQ 4.3.0 delivers messages with an empty key to queues that have an empty
 * binding on any other topic exchange.
 */
export const BROADCAST_KEY = 'everyone';
/** The address of a broadcast. */
export const broadcastAddress = (prefix: string) => ({
  exchange: exchangeName(prefix, 'broadcast'),
  routingKey: BROADCAST_KEY,
});
/** The routing key that programs without the SDK use for requests (docs/integrations/protocol.md). */
export const requestKey = (instance: string): string => `request.${instance}`;
/** The routing key of the SDK's requests. A bare key must be a plain name, since the broker's permissions allow no other. */
export const requestKeyFor = (instance: string): string =>
  /[:/]/.test(instance) ? requestKey(instance) : instanceKey(instance);
/** The routing key of a request that an API process posts to an HTTP agent. */
export const pushKey = (instance: string): string => `request.push.${instance}`;
export const instanceOfPushKey = (key: string): string | undefined =>
  key.startsWith(pushKey('')) ? key.slice(pushKey('').length) : undefined;
/** The key by which retries return to a subscription. One word, so that it matches no other binding. */
export const subscriptionKey = (name: string): string => `sub:${name.replaceAll('.', ':')}`;
export const eventKey = (event: string): string => `event.${event}`;
/** Since 4.3.5, RabbitMQ refuses a binding key with more than two '#'. */
export const hasTooManyHashes = (key: string): boolean => key.split('#').length - 1 > 2;
/** The key on the dead-letter exchange for a message that cannot be read. `where`: the kind of queue it came from. */
export const malformedKey = (where: string): string => `malformed.${where}`;

/** The exchange and key with which a message enters the ladder, to arrive at `key` after `ms`. */
export function ladderEntrance(prefix: string, ms: number, key: string): { exchange: string; routingKey: string } {
  const { level, bits } = ladderPath(ms);
  return { exchange: delayName(prefix, level), routingKey: `${bits}.${key}` };
}

const PATH = new RegExp(`^(?:[01]\\.){${LADDER_LEVELS}}`);

/** A routing key without its path through the ladder. */
export function plainKey(routingKey: string): string {
  return routingKey.replace(PATH, '');
}

/** The priority that the routing key of a task names, or undefined for any other key. */
export function priorityOfKey(routingKey: string): Priority | undefined {
  const digit = /^task\.[^.]+\.p([0-3])$/.exec(plainKey(routingKey))?.[1];
  return digit === undefined ? undefined : PRIORITIES[Number(digit)];
}

/** The agent to which a message was sent, also after it has left the inbox or passed through the delay ladder. */
export function addressOf({ exchange, routingKey }: { exchange: string; routingKey: string }): string | undefined {
  if (exchange.endsWith(exchangeName('', 'agent'))) return routingKey;
  const key = plainKey(routingKey);
  if (key !== routingKey) return key.startsWith(agentKey('')) ? key.slice(agentKey('').length) : undefined;
  // A message that a release before 0.5 has rescued has the empty key.
  return exchange.endsWith(exchangeName('', 'rescue')) && key !== '' ? key : undefined;
}

/**
 * When a message with the AMQP property `expiration` expires, in epoch ms on the clock of its first receiver. The bus
 * sets this header on receipt, so that copies of the message keep the time.
 */
export const EXPIRES_HEADER = 'x-muster-expires-at';

/**
 * Marks a message that is resent although the broker may already have it. The value, a timestamp in epoch ms,
 * distinguishes the copies. The original has no such header.
 */
export const COPY_HEADER = 'x-muster-copy';

/** `true` on Muster's own task messages, whose tasks are stored. The broker copies all others to the ingest queue. */
export const STORED_HEADER = 'x-muster-stored';

/** `true` on a published task that an agent defers, if the managers must get another copy of it. */
export const REFUSED_HEADER = 'x-muster-refused';

/** How often agents have deferred a published task because no manager had stored it. */
export const DEFERRALS_HEADER = 'x-muster-deferrals';

/**
 * 'above' or 'below', if RabbitMQ has ranked a message so by its AMQP property `priority`, against those without one.
 * The bus sets this header on receipt, so that copies of the message keep it.
 */
export const RANK_HEADER = 'x-muster-rank';

/** `true` on a published task whose publisher asks for the outcome at `reply_to`. */
export const REPLY_HEADER = 'x-muster-reply';
/** On a copy of such a message: the logins that published it before, one per line. */
export const SENDERS_HEADER = 'x-muster-senders';
/** On Muster's own message of a task whose outcome goes to a granted destination: the request, as JSON. */
export const REQUEST_HEADER = 'x-muster-request';

/** The queue in which a RabbitMQ user receives the outcomes of its tasks. It may add a colon and any suffix. */
export const replyQueue = (prefix: string, login: string): string => `${prefix}.replies.${login}`;
export function loginOfReplyQueue(prefix: string, queue: string): string | undefined {
  const start = replyQueue(prefix, '');
  return (queue.startsWith(start) && queue.slice(start.length).split(':', 1)[0]) || undefined;
}

/** Whether `reply_to` names RabbitMQ's direct reply-to, which Spring's sendAndReceive() uses. */
export const isDirectReply = (replyTo: string | undefined): boolean =>
  replyTo?.startsWith('amq.rabbitmq.reply-to.') === true;

/** A direct reply arrives only through the default exchange. */
export const replyExchange = (prefix: string, replyTo: string): string =>
  isDirectReply(replyTo) ? '' : exchangeName(prefix, 'reply');
