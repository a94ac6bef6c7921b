// A manager, an agent that has not joined yet, and an amqplib program that publishes tasks for it.
const { join } = require('node:path');
const { setTimeout: pause } = require('node:timers/promises');
const { Redis } = require('ioredis');
const { connect } = require('../dist/index.js');
const { now } = require('./measure.cjs');

const SLOTS = 100;
const GIVE_UP_MS = 600_000;

/** Waits until the manager has emptied the ingest queue, and the publisher's last task is stored. */
async function untilStored({ redisUrl }, prefix, publisher, root) {
  const { ingestQueue } = require(join(root, 'dist/base/bus/names.js'));
  const redis = new Redis(redisUrl);
  const giveUpAt = now() + GIVE_UP_MS;
  try {
    const last = `${prefix}:task:{${await publisher.ask('lastId')}}`;
    while ((await publisher.ask('depth', ingestQueue(prefix))) > 0 || !(await redis.exists(last))) {
      if (now() > giveUpAt) throw new Error(`${prefix}: the manager did not store the tasks within ${GIVE_UP_MS} ms`);
      await pause(50);
    }
  } finally {
    redis.disconnect();
  }
}

async function openPublished(world, stage, figure, name, root = join(__dirname, '..')) {
  const prefix = `${figure}-${name}`;
  // Otherwise the manager deletes the queues while the other sides run, and the next backlog takes a different path.
  const settings = { ...world.settings(prefix), MUSTER_KEEP_QUEUES: 'bench-mark' };
  const start = (role) => stage.start(`${name}-${role}`, join(root, `bench/muster/${role}.cjs`), settings);
  await start('manager');
  const agent = await start('agent');
  const publisher = await stage.start(`${name}-publisher`, 'raw/published.cjs', { amqpUrl: world.amqpUrl, prefix });
  return {
    name,
    settings,
    publisher,
    agents: [agent],
    join: () => agent.ask('join', 'marker', ['bench-mark'], { concurrency: SLOTS }),
    leave: () => agent.ask('leave'),
    untilStored: () => untilStored(world, prefix, publisher, root),
  };
}

/** The same fleet, but the program publishes to a queue of its own, which a trigger reads. */
async function openTriggered(world, stage, figure) {
  const { untilStored: _, ...side } = await openPublished(world, stage, figure, 'trigger');
  const queue = `orders-${figure}`;
  const publisher = await stage.start('trigger-application', 'raw/published.cjs', { amqpUrl: world.amqpUrl, queue });
  const client = await connect({ settings: side.settings, signals: false });
  const task = { capability: 'bench-mark', parameters: '${event.parameters}' };
  await client.triggers.set({ name: 'orders', when: { queue }, task, most_per_minute: 1_000_000 });
  await client.close();
  return { ...side, publisher };
}

module.exports = { openPublished, openTriggered, SLOTS };
