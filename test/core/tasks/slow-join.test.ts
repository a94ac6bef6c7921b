// A manager deletes no queue of an agent that is still joining, however slowly the broker declares them.
import { agent, capability } from 'muster';
import { Client } from '../../../src/app/client/client.js';
import { Instance } from '../../../src/app/instance.js';
import type { Bus } from '../../../src/base/bus/port.js';
import { reportsOf } from '../../../src/core/tasks/bus-only/reports.js';
import { HttpAgents } from '../../../src/interfaces/http-agents/agents.js';
import { aCapability, aCard } from '../registry/store-world.js';
import { delay, useManualWorld, world } from '../worker/manual-workflows.js';

useManualWorld();

const names = Array.from({ length: 25 }, (_, n) => `tool-${n}`);
const card = aCard('ann', { capabilities: names.map((name) => aCapability(name)) });

const JOINS: Record<string, (client: Client) => Promise<unknown>> = {
  'the SDK': async (client) => {
    const offers = names.map((name) => capability(name).handle(() => 1));
    await (await agent('ann', offers).start(client)).stop();
  },
  HTTP: ({ instance }) => new HttpAgents(instance).register(card),
  RabbitMQ: async ({ instance }) =>
    (await reportsOf(instance)).handle({ type: 'agent.register', agent: { ...card, asks_to_start: true } }),
};

it.each(Object.keys(JOINS))('keeps the queues of an agent that joins through %s', async (way) => {
  const { ports, config } = world.client.instance;
  let declareMs = 0;
  const declare: Bus['declare'] = async (...given) => {
    await ports.bus.declare(...given);
    if (declareMs > 0) await delay(declareMs);
  };
  const bus = new Proxy(ports.bus, {
    get: (real, name: keyof Bus) => {
      const member = name === 'declare' ? declare : real[name];
      return typeof member === 'function' ? member.bind(real) : member;
    },
  });
  const instance = await Instance.open({ ...ports, bus }, config, 'slow');
  const client = new Client(instance, () => instance.close());
  const declared = () => ports.bus.inspect(`${config.MUSTER_PREFIX}.task.tool-0.p2`);
  declareMs = 2 * config.MUSTER_QUEUE_IDLE_MS;
  const joined = JOINS[way]!(client);
  const seen = [];
  while ((await ports.agents.find('ann')) === undefined && seen.length < 500) {
    seen.push(await declared());
    await world.advance(1000);
  }
  await world.until(joined);
  await world.until(client.close());
  const sinceDeclared = seen.slice(seen.findIndex((state) => state !== undefined));
  expect(sinceDeclared.length).toBeGreaterThan(50);
  expect(sinceDeclared).not.toContain(undefined);
});
