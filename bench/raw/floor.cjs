// The least that a task queue on RabbitMQ and Redis can do for a published task: one quorum queue, and two scripts for
// each batch, which record the starts and the results. A message is acknowledged once its result is stored.
const amqplib = require('amqplib');
const { Redis } = require('ioredis');
const { actor } = require('../actor.cjs');
const { noting } = require('../marks.cjs');

const START = `
local started = {}
for i = 2, #ARGV, 2 do
  local key = ARGV[1] .. ':' .. ARGV[i]
  started[#started + 1] = redis.call('HSETNX', key, 'body', ARGV[i + 1])
  redis.call('HSET', key, 'state', 'running')
end
return started`;
const FINISH = `
for i = 2, #ARGV, 2 do
  redis.call('HSET', ARGV[1] .. ':' .. ARGV[i], 'state', 'completed', 'result', ARGV[i + 1])
end`;

const marks = noting();
let connection;
let channel;
let redis;
let prefix;
let arrived = [];
let isDraining = false;

async function runBatch(messages) {
  const bodies = messages.map(({ content }) => content.toString());
  const tasks = bodies.map((body) => JSON.parse(body));
  const started = await redis.start(prefix, ...tasks.flatMap(({ id }, i) => [id, bodies[i]]));
  const fresh = tasks.filter((_, i) => started[i] === 1);
  for (const { parameters } of fresh) marks.note(parameters);
  await redis.finish(prefix, ...fresh.flatMap(({ id }) => [id, 'null']));
  channel.ack(messages.at(-1), true);
}

async function drain() {
  while (arrived.length > 0) {
    const batch = arrived;
    arrived = [];
    await runBatch(batch);
  }
  isDraining = false;
}

function receive(message) {
  arrived.push(message);
  if (!isDraining) setImmediate(drain);
  isDraining = true;
}

actor({
  async open(options) {
    prefix = options.prefix;
    connection = await amqplib.connect(options.amqpUrl, { noDelay: true });
    redis = new Redis(options.redisUrl);
    redis.defineCommand('start', { numberOfKeys: 0, lua: START });
    redis.defineCommand('finish', { numberOfKeys: 0, lua: FINISH });
  },
  ...marks.commands,
  async join(slots) {
    const name = `${prefix}.task`;
    channel = await connection.createChannel();
    await channel.assertExchange(name, 'topic');
    await channel.assertQueue(name, { arguments: { 'x-queue-type': 'quorum' } });
    await channel.bindQueue(name, name, '#');
    // As many unacknowledged messages as Muster's agent has.
    await channel.prefetch(2 * slots);
    await channel.consume(name, receive);
  },
  leave: () => channel.close(),
  async close() {
    redis.disconnect();
    await connection.close();
  },
});
