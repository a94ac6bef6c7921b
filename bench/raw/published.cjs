// Plain amqplib: a program that publishes tasks to an exchange.
const { randomUUID } = require('node:crypto');
const amqplib = require('amqplib');
const { actor } = require('../actor.cjs');
const { submitting } = require('../marks.cjs');

const CAPABILITY = 'bench-mark';
const KEY = `task.${CAPABILITY}.p2`;
let connection;
let publisher;
let exchange;
let lastId;
/** Set if it publishes to a queue of its own, as an application that knows nothing of Muster. */
let ownQueue;

function publish(parameters, key = ownQueue ?? KEY) {
  const id = randomUUID();
  lastId = id;
  const body = Buffer.from(JSON.stringify({ id, capability: CAPABILITY, parameters }));
  const properties = { messageId: id, contentType: 'application/json', persistent: true };
  return new Promise((resolve, reject) =>
    publisher.publish(exchange, key, body, properties, (error) => (error ? reject(error) : resolve())),
  );
}

actor({
  async open({ amqpUrl, prefix, queue }) {
    connection = await amqplib.connect(amqpUrl, { noDelay: true });
    publisher = await connection.createConfirmChannel();
    ownQueue = queue;
    exchange = queue === undefined ? `${prefix}.task` : '';
    if (queue !== undefined) await publisher.assertQueue(queue, { arguments: { 'x-queue-type': 'quorum' } });
  },
  ...submitting((input) => publish(input)),
  /** Publishes the tasks with the numbers from `from` to before `to`. */
  range(from, to, window, priority) {
    const { backlog } = submitting((input) =>
      publish({ ...input, n: from + input.n }, `task.${CAPABILITY}.${priority}`),
    );
    return backlog(to - from, Math.min(window, to - from));
  },
  lastId: () => lastId,
  depth: async (queue) => (await publisher.checkQueue(queue)).messageCount,
  close: () => connection.close(),
});
