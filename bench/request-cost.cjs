// `npm run build && node bench/request-cost.cjs`: what each property of a request costs RabbitMQ. Sends one message at
// a time with amqplib, first as Moleculer does, then with one thing that Muster adds, then with all of them.
const { mkdtempSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { connect } = require('amqplib');
const { startServices } = require('../dist/interfaces/local/services.js');
const { payload } = require('./measure.cjs');
const { cpuOf } = require('./stage.cjs');

const ROUNDS = 40;
const MESSAGES = 500;
const body = Buffer.from(JSON.stringify(payload(1024)));

function variantsFor(userId) {
  const properties = { type: 'agent_request', messageId: 'm'.repeat(20), replyTo: 'client-abcdef', userId };
  const queue = { 'x-max-length': 100_000, 'x-overflow': 'drop-head' };
  return {
    'default exchange': {},
    'topic exchange': { exchange: 'requests' },
    mandatory: { options: { mandatory: true } },
    'properties and user_id': { options: properties },
    'limited queue': { queue },
    'all of these': { exchange: 'requests', options: { ...properties, mandatory: true }, queue },
  };
}

/** Resolves to a function that sends one message, and waits until it has arrived. */
async function open(channel, name, { exchange = '', options, queue }) {
  let arrived;
  await channel.assertQueue(name, { exclusive: true, durable: false, arguments: queue });
  if (exchange !== '') {
    await channel.assertExchange(exchange, 'topic');
    await channel.bindQueue(name, exchange, name);
  }
  await channel.consume(name, () => arrived(), { noAck: true });
  return () =>
    new Promise((resolve) => {
      arrived = resolve;
      channel.publish(exchange, name, body, options);
    });
}

async function measure({ amqpUrl, pids }) {
  const connection = await connect(amqpUrl, { noDelay: true });
  const rows = [];
  for (const [name, variant] of Object.entries(variantsFor(new URL(amqpUrl).username)))
    rows.push({ name, us: 0, send: await open(await connection.createChannel(), `queue-${rows.length}`, variant) });
  for (let round = 0; round < ROUNDS; round++) {
    for (const row of rows) {
      const before = cpuOf(pids.rabbitmq);
      for (let i = 0; i < MESSAGES; i++) await row.send();
      row.us += (cpuOf(pids.rabbitmq) - before) / (ROUNDS * MESSAGES);
    }
  }
  await connection.close();
  for (const { name, us } of rows)
    process.stdout.write(`${name.padEnd(24)} ${us.toFixed(0).padStart(4)} us  ${(us / rows[0].us).toFixed(2)}\n`);
}

async function main() {
  const directory = mkdtempSync(join(tmpdir(), 'muster-bench-'));
  const services = await startServices({ directory, redis: false, saveCpu: true, log: () => {} });
  await measure(services).finally(() => services.stop());
}

void main();
