// Simulates the heartbeats of remote agents, to measure their cost to Redis, the broker and the managers.
const { actor } = require('../actor.cjs');
const { connect } = require('../../dist/index.js');
const { Redis } = require('ioredis');
const { exchangeName } = require('../../dist/base/bus/topology.js');
const { keysFor } = require('../../dist/app/catalog.js');

const TURN_MS = 20;
let client;
let prefix;
/** Subscribes as each agent would, since an SDK agent without a subscription is considered dead. */
let ears;

const card = (i) => ({
  agent_id: `beater-${i}`,
  agent_name: `Beater ${i}`,
  capabilities: [{ name: `skill-${i % 200}`, description: '', parameters: {}, tags: [] }],
  capacity: 4,
  tags: [],
  metadata: {},
});

/** Calls `once(i)` for 0 to `count`-1 in turn, `perSecond` of them, for `ms`. Resolves to how many calls were made. */
function evenly(count, perSecond, ms, once) {
  return new Promise((resolve) => {
    const began = performance.now();
    let sent = 0;
    const timer = setInterval(() => {
      const passed = Math.min(ms, performance.now() - began);
      for (; sent < (passed * perSecond) / 1000; sent++) once(sent % count);
      if (passed < ms) return;
      clearInterval(timer);
      resolve(sent);
    }, TURN_MS);
  });
}

actor({
  async open(settings) {
    client = await connect({ settings });
    prefix = settings.MUSTER_PREFIX;
    ears = new Redis(settings.REDIS_URL);
  },
  async join(count, kind, leaseMs) {
    const { agents } = client.instance.ports;
    let i = 0;
    const lane = async () => {
      for (let mine = i++; mine < count; mine = i++) {
        const instance = kind === 'bus' ? `bus:beater-${mine}` : `beater-${mine}-x`;
        if (kind === 'full') await ears.subscribe(keysFor(prefix).instanceChannel(instance));
        await agents.join(card(mine), instance, kind, leaseMs);
      }
    };
    await Promise.all(Array.from({ length: 100 }, lane));
  },
  /** As SDK agents do: one script call per heartbeat. */
  leases: (count, perSecond, ms, leaseMs) =>
    evenly(count, perSecond, ms, (i) => void client.instance.ports.agents.beat(`beater-${i}-x`, leaseMs)),
  /** As bus-only agents do: one message per heartbeat. */
  messages: (count, perSecond, ms) =>
    evenly(count, perSecond, ms, (i) =>
      client.instance.ports.bus.send({
        exchange: exchangeName(prefix, 'result'),
        routingKey: 'heartbeat',
        body: Buffer.from(JSON.stringify({ type: 'agent.heartbeat', agent_id: `beater-${i}` })),
        type: 'agent.heartbeat',
        contentType: 'application/json',
      }),
    ),
  async close() {
    ears.disconnect();
    await client.close();
  },
});
