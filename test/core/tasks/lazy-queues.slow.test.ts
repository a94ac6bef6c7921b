// With MUSTER_QUEUES=on-demand, a task runs once and in its turn although its queue did not exist when its agent joined.
import { agent, capability } from 'muster';
import { Client } from '../../../src/app/client/client.js';
import { Instance } from '../../../src/app/instance.js';
import { CLASSES } from '../../../src/base/bus/names.js';
import { capabilityTopology, deadLetterQueue, taskKey, taskQueue } from '../../../src/base/bus/topology.js';
import { PRIORITIES } from '../../../src/base/priority.js';
import { reportsOf } from '../../../src/core/tasks/bus-only/reports.js';
import type { AgentOptions } from '../../../src/core/worker/agent-options.js';
import { HttpAgents } from '../../../src/interfaces/http-agents/agents.js';
import { aCapability, aCard } from '../registry/store-world.js';
import { delay, result, useManualWorld, world } from '../worker/manual-workflows.js';

useManualWorld();

const NAMES = ['one', 'two', 'three'];
const bus = () => world.client.instance.ports.bus;
const prefix = () => world.client.instance.config.MUSTER_PREFIX;

/** `<label> <attempt>` of each start of a handler. */
let starts: string[];
let failures: string[];
let running: (() => Promise<unknown>)[];
beforeEach(() => {
  starts = [];
  failures = [];
  running = [];
});
const leave = () => world.until(running.shift()!());

async function join(id: string, MUSTER_QUEUES: 'all' | 'on-demand', options: AgentOptions = {}): Promise<void> {
  const { ports, config } = world.client.instance;
  const instance = await Instance.open(ports, { ...config, MUSTER_QUEUES }, id);
  instance.emitter.on((record) => record.event === 'loop.failed' && failures.push(record.error));
  const client = new Client(instance, () => instance.close());
  const offers = NAMES.map((name) =>
    capability(name).handle(async (input, { attempt }) => {
      const { label, ms = 0, fails = false } = input as { label: string; ms?: number; fails?: boolean };
      starts.push(`${label} ${attempt}`);
      await delay(ms);
      if (fails && attempt === 1) throw new Error('first attempt');
      return label;
    }),
  );
  const started = await world.until(agent(id, offers, { concurrency: 1, ...options }).start(client));
  running.push(() => started.stop());
}

async function leaveAll(): Promise<void> {
  while (running.length > 0) await leave();
}

async function existing(): Promise<string[]> {
  const all = NAMES.flatMap((name) => capabilityTopology(prefix(), name).queues.map((queue) => queue.name));
  const states = await Promise.all(all.map((queue) => bus().inspect(queue)));
  return all.filter((_, i) => states[i] !== undefined).sort();
}

const publish = (id: string, name: string, priority: (typeof CLASSES)[number], parameters: object) =>
  world.until(
    bus().publish({
      exchange: `${prefix()}.task`,
      routingKey: taskKey(name, priority),
      messageId: id,
      contentType: 'application/json',
      body: Buffer.from(JSON.stringify({ id, capability: name, parameters })),
    }),
  );

it.each(Array.from({ length: 20 }, (_, seed) => seed + 1))('runs every attempt once (seed %i)', async (seed) => {
  let state = seed * 7919;
  const below = (n: number): number => {
    state = (state * 48271) % 2147483647;
    return state % n;
  };
  const options = { fetchMode: (['pull', 'push', 'auto'] as const)[seed % 3]!, concurrency: 1 + below(2) };
  const expected: string[] = [];
  const labels = new Map<string, string>();
  if (seed % 4 > 0) await join('first', 'on-demand', options);
  for (let step = 0; step < 14; step++) {
    const name = NAMES[below(3)]!;
    const priority = CLASSES[below(4)]!;
    const input = { label: `task-${step}`, ms: below(3) * 200, fails: below(4) === 0 };
    const action = below(10);
    if (action === 0) await join(`lazy-${step}`, 'on-demand', options);
    else if (action === 1 && seed % 2 === 0) await join(`all-${step}`, 'all', options);
    else if (action === 2 && running.length > 0) await leave();
    else {
      expected.push(`${input.label} 1`, ...(input.fails ? [`${input.label} 2`] : []));
      let id = input.label;
      if (action < 5) await publish(id, name, priority, input);
      else ({ id } = await world.until(world.client.submit(name, input, { priority: PRIORITIES[priority] })));
      labels.set(id, input.label);
      if (action === 9) await world.until(world.client.setPriority(id, PRIORITIES[below(4)]!)).catch(unlessStarted);
    }
    await world.advance(below(3) * 150);
  }
  // The last agent must also serve the queues that the others declared.
  if (seed % 4 === 0) await join('last', 'on-demand', options);
  else while (running.length > 1) await leave();
  if (running.length === 0) await join('last', 'on-demand', options);
  await world.advance(15_000);
  expect([...starts].sort()).toEqual(expected.sort());
  for (const [id, label] of labels) expect(await result(id)).toBe(label);
  expect(failures).toEqual([]);
  await leaveAll();
});

/** A task may start between its submission and the change of its priority. */
function unlessStarted(error: Error): void {
  if (!/running|completed/.test(error.message)) throw error;
}

it('creates only the queues that tasks have waited in, and serves them by priority', async () => {
  await join('ann', 'on-demand', { fetchMode: 'pull' });
  await world.advance(5000);
  const letters = NAMES.map((name) => deadLetterQueue(prefix(), name));
  expect(await existing()).toEqual([...letters].sort());
  await publish('busy', 'one', 2, { label: 'busy', ms: 3000 });
  await world.advance(100);
  for (const priority of [3, 2, 0] as const) await publish(`p${priority}`, 'one', priority, { label: `p${priority}` });
  await world.advance(3500);
  expect(starts).toEqual(['busy 1', 'p0 1', 'p2 1', 'p3 1']);
  const used = ([0, 2, 3] as const).map((priority) => taskQueue(prefix(), 'one', priority));
  expect(await existing()).toEqual([...letters, ...used].sort());
  await leaveAll();
});

it('finds queues that were declared without a notification', async () => {
  await join('ann', 'on-demand');
  await world.advance(120_000);
  for (const name of NAMES) await world.until(bus().declare(capabilityTopology(prefix(), name), 'once'));
  await publish('late', 'three', 3, { label: 'late' });
  await world.advance(31_000);
  expect(starts).toEqual(['late 1']);
  await leaveAll();
});

it('reads a queue again that was deleted', async () => {
  await join('ann', 'on-demand');
  for (const label of ['before', 'after']) {
    await publish(label, 'one', 1, { label });
    await world.advance(5000);
    await world.until(bus().removeQueue(taskQueue(prefix(), 'one', 1)));
  }
  expect(starts).toEqual(['before 1', 'after 1']);
  await leaveAll();
});

it.each(['HTTP', 'RabbitMQ'])('gives an agent that joins through %s all its queues', async (way) => {
  const { ports, config } = world.client.instance;
  const instance = await Instance.open(ports, { ...config, MUSTER_QUEUES: 'on-demand' }, 'api');
  const card = aCard('bob', { capabilities: NAMES.map((name) => aCapability(name)), queues_on_demand: true });
  if (way === 'HTTP') await world.until(new HttpAgents(instance).register(card));
  else
    await world.until(
      (await reportsOf(instance)).handle({ type: 'agent.register', agent: { ...card, asks_to_start: true } }),
    );
  expect(await existing()).toHaveLength(5 * NAMES.length);
  await world.until(instance.close());
});
