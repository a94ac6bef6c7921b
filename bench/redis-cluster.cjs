// A private Redis Cluster whose nodes have the same number of slots.
const { mkdtempSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { Redis } = require('ioredis');
const { freePorts } = require('../dist/interfaces/local/ports.js');
const { startServices } = require('../dist/interfaces/local/services.js');

const SLOTS = 16_384;
const AGREED_MS = 30_000;

/** @returns {Promise<{ url: string, pids: number[], stop(): Promise<void> }>} */
async function startCluster(count) {
  const directory = mkdtempSync(join(tmpdir(), 'muster-cluster-'));
  const buses = await freePorts(Array(count).fill(undefined));
  const nodes = await Promise.all(
    buses.map((bus, i) =>
      startServices({
        directory: join(directory, String(i)),
        rabbitmq: false,
        redisLines: ['cluster-enabled yes', `cluster-port ${bus}`],
      }),
    ),
  );
  const clients = nodes.map(({ redisUrl }) => new Redis(redisUrl));
  const stop = async () => {
    for (const client of clients) client.disconnect();
    await Promise.all(nodes.map((node) => node.stop()));
  };
  try {
    const borders = nodes.map((_, i) => Math.floor((i * SLOTS) / count));
    await Promise.all(
      clients.map((client, i) => client.cluster('ADDSLOTSRANGE', borders[i], (borders[i + 1] ?? SLOTS) - 1)),
    );
    for (const [i, client] of clients.entries())
      await clients[0].call('CLUSTER', 'MEET', '127.0.0.1', client.options.port, buses[i]);
    await agreed(clients);
  } catch (error) {
    await stop();
    throw error;
  }
  // One URL covers all nodes, so they need the same password.
  const { password } = new URL(nodes[0].redisUrl);
  for (const client of clients) await client.config('SET', 'requirepass', password);
  const url = `redis+cluster://:${password}@${clients.map(({ options }) => `127.0.0.1:${options.port}`).join(',')}`;
  return { url, pids: nodes.map(({ pids }) => pids.redis), stop };
}

/** Waits until each node knows all others. */
async function agreed(clients) {
  const giveUpAt = Date.now() + AGREED_MS;
  const knowsAll = async (client) => {
    const info = await client.cluster('INFO');
    return info.includes('cluster_state:ok') && info.includes(`cluster_size:${clients.length}`);
  };
  while (!(await Promise.all(clients.map(knowsAll))).every(Boolean)) {
    if (Date.now() > giveUpAt) throw new Error(`The nodes did not find each other within ${AGREED_MS / 1000} s.`);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

module.exports = { startCluster };
