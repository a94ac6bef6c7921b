// The stage of a walk that removes a tenant's task messages from RabbitMQ.

import { causeCode } from '../../../../base/bus/amqp-errors.js';
import { CLASSES } from '../../../../base/bus/names.js';
import type { Delivery, IncomingMessage } from '../../../../base/bus/port.js';
import { returnsOf } from '../../../../base/bus/returns.js';
import {
  delayQueues,
  inboxQueue,
  lettersQueue,
  rescueQueue,
  resultQueue,
  taskQueue,
  unroutedQueue,
} from '../../../../base/bus/topology.js';
import { BrokerRefused, BrokerUnavailable } from '../../../../base/errors/errors.js';
import { errorMessage, errorRecord } from '../../../../base/errors/record.js';
import { fieldsOfBody } from '../../../../base/json/body.js';
import { count } from '../../../../base/wording.js';
import { copyOf } from '../../../../core/queue/deliver/copy.js';
import { unpack } from '../../../../core/queue/deliver/release-0.6/unpack.js';
import type { Survey } from './stop.js';
import type { Fields } from './store.js';
import { selected } from './store.js';
import type { Visit } from './visit.js';

const BATCH = 20;
/** Before RabbitMQ 4.3, returning a message counts towards its delivery limit of 20. From here on, it is copied instead. */
const MAX_RETURNS = 5;

const MANAGER_LOGIN = 'Repeat this with the RabbitMQ login of a manager, who may read every queue';

/** Where messages of the tenant may remain. */
export interface Unreached {
  /** The capabilities with a queue that could not be read. */
  readonly unread: ReadonlySet<string>;
  /** By capability that a full agent offers, which may keep messages in its buffer: the tasks whose message was found. */
  readonly buffered: ReadonlyMap<string, ReadonlySet<string>>;
}

export async function visitQueues(visit: Visit, survey: Survey): Promise<Unreached> {
  const { ports, config } = visit.instance;
  const prefix = config.MUSTER_PREFIX;
  const [agents, managers] = await Promise.all([ports.agents.all(), ports.agents.managers()]);
  const ended = [...survey.capabilities];
  const unread = new Set<string>();
  const full = agents.filter(({ status, in_flight, capacity }) => status !== 'offline' && in_flight >= capacity);
  const buffered = new Map(full.flatMap((agent) => agent.capabilities.map(({ name }) => [name, new Set<string>()])));
  const onFound = ({ id, capability }: Fields) => buffered.get(String(capability))?.add(String(id));
  const refusals: string[] = [];
  const sift = async (queues: readonly string[], capabilities: readonly string[]): Promise<void> => {
    for (const queue of queues)
      await siftQueue(visit, queue, onFound).catch((error) => {
        if (errorRecord(error).code !== BrokerRefused.code) throw error;
        refusals.push(errorMessage(error));
        for (const capability of capabilities) unread.add(capability);
      });
  };
  // In the order in which a message moves, so that none slips past.
  if (ended.length > 0) {
    const inboxes = new Set([...survey.agents, ...agents.map(({ agent_id }) => agent_id)]);
    await sift(delayQueues(prefix).reverse(), ended);
    await sift([...[...inboxes].map((agent) => inboxQueue(prefix, agent)), rescueQueue(prefix)], ended);
  }
  await sift([unroutedQueue(prefix)], ended);
  // Without a manager, a task that another program has published is not stored until an agent takes it.
  const unstored = managers.length === 0 ? await visit.data[0].capabilities() : [];
  for (const capability of new Set([...ended, ...unstored]))
    await sift(
      CLASSES.map((priority) => taskQueue(prefix, capability, priority)),
      [capability],
    );
  if (managers.length === 0) {
    await sift([lettersQueue(prefix)], []);
    await reportUnprocessed(visit);
  }
  if (refusals.length > 0)
    visit.problem({
      what: `${count(refusals.length, 'queue')} could not be read. The first error: ${refusals[0]}`,
      next: MANAGER_LOGIN,
    });
  return { unread, buffered };
}

/** Messages for managers have no tenant until a manager has processed them. waitForIngest() counts the others. */
async function reportUnprocessed({ instance: { ports, config }, problem }: Visit): Promise<void> {
  const queue = resultQueue(config.MUSTER_PREFIX);
  const { messages = 0 } = (await ports.bus.inspect(queue)) ?? {};
  if (messages > 0)
    problem({
      what: `${messages} messages in ${queue} wait for a manager, and may belong to this work`,
      next: 'Start a manager, and repeat this',
    });
}

/**
 * Takes the messages that are ready now, and returns those of others in their order. Agents may take some meanwhile,
 * and drop those of cancelled tasks themselves.
 */
async function siftQueue(
  { instance, owns, found }: Visit,
  queue: string,
  onFound: (body: Fields) => void,
): Promise<void> {
  const { bus } = instance.ports;
  if ((await bus.inspect(queue)) === undefined) return;
  // A manager deletes an unused queue once it is empty, which can happen during the walk.
  const unlessDeleted = (error: unknown): undefined => {
    if (causeCode(error) !== 404) throw error;
  };
  const held: Delivery[] = [];
  const examine = async (delivery: Delivery): Promise<void> => {
    const { message } = delivery;
    const all = unpack(message) ?? [message];
    const others = await selected(all, async (one) => {
      const body = { id: one.messageId, ...fieldsOfBody(one) };
      const isOwn = await owns.message(body);
      if (isOwn) onFound(body);
      return !isOwn;
    });
    const keepOnly = async (rest: readonly IncomingMessage[]): Promise<void> => {
      await Promise.all(rest.map((one) => bus.publish(copyOf({ message: one }, message.exchange, message.routingKey))));
      delivery.ack();
    };
    let isReplaced = false;
    const erase = (): Promise<void> => {
      isReplaced = true;
      return keepOnly(others);
    };
    if (others.length < all.length) await found('messages', { count: all.length - others.length, erase });
    const isLimited = queue.startsWith(`${instance.config.MUSTER_PREFIX}.task.`) || queue.includes('.inbox.');
    if (!isReplaced && isLimited && returnsOf(message) >= MAX_RETURNS) await keepOnly([message]);
    delivery.lighten();
  };
  try {
    for (let left = 1, isFirst = true; left > 0; isFirst = false) {
      const batch: Delivery[] = [];
      for (; left > 0 && batch.length < BATCH; left--) {
        const delivery = await bus.get(queue).catch(unlessDeleted);
        if (delivery === undefined) left = 0;
        else {
          if (isFirst && batch.length === 0) left += delivery.behind;
          batch.push(delivery);
          held.push(delivery);
        }
      }
      await Promise.all(batch.map(examine));
    }
    if (held.some(({ lost }) => lost)) throw BrokerUnavailable(queue, 'the connection was lost');
  } finally {
    // Has no effect on a delivery that was acknowledged.
    for (const delivery of held) delivery.requeue();
  }
}
