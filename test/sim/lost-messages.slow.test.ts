// Messages that the broker lost after confirming them, and retries whose message was never published. On a manual
// clock.

import { agent } from '../../src/app/agent/define.js';
import type { Delivery } from '../../src/base/bus/port.js';
import { taskQueue } from '../../src/base/bus/topology.js';
import { agentCard } from '../../src/core/registry/contract.js';
import { capability } from '../../src/core/worker/capability.js';
import { ManualWorld } from '../../src/interfaces/testing/simulation/manual-world.js';
import { publishCopies } from '../support/copies.js';

let world: ManualWorld;
let runs: number;
beforeEach(async () => {
  world = await ManualWorld.open();
  runs = 0;
});
afterEach(() => world.close());

/** Fails the first `failures` attempts, and then succeeds. */
const work = (failures = 0) =>
  capability('work', { retry: { base_ms: 5000 } }).handle(() => {
    runs += 1;
    if (runs <= failures) throw new Error('not yet');
    return 'done';
  });

const queue = () => taskQueue(world.client.instance.config.MUSTER_PREFIX, 'work', 2);
const waiting = async () => (await world.client.instance.ports.bus.inspect(queue()))?.messages;

async function take(): Promise<Delivery> {
  const taken = await world.client.instance.ports.bus.get(queue());
  if (taken === undefined) throw new Error('the queue is empty');
  return taken;
}

/** An agent that takes no task. */
async function joinBusyAgent(): Promise<void> {
  const card = agentCard.parse({ agent_id: 'busy', agent_name: 'Busy', capabilities: [{ name: 'work' }] });
  await world.client.instance.ports.agents.join(card, 'http:busy-abcdef', 'http', 86_400_000);
}

/** Four tasks in a queue whose agent is down. The message of the first has been removed. */
async function backlog(): Promise<{ ids: string[]; first: Delivery }> {
  const { client } = world;
  await world.until((await agent('hand', work()).start(client)).stop());
  const tasks = await Promise.all([0, 1, 2, 3].map((n) => client.submit('work', { n })));
  await world.advance(1000);
  expect(await waiting()).toBe(4);
  const first = await take();
  expect(first.message.messageId).toBe(tasks[0]!.id);
  return { ids: tasks.map(({ id }) => id), first };
}

it('a message lost from a queue that is never empty is republished, and the other tasks run once', async () => {
  const { ids, first } = await backlog();
  first.ack();
  await joinBusyAgent();
  await world.advance(21 * 60_000);
  expect(await waiting()).toBe(3);
  // A later task is delivered, which shows that the first is no longer ahead of it. Another keeps the queue filled.
  const later = await world.client.submit('work', { n: 4 });
  const brief = await agent('hand', work()).start(world.client);
  await world.until(world.client.result(later));
  await world.until(brief.stop());
  await world.client.submit('work', { n: 5 });
  await world.advance(10 * 60_000);
  expect(await waiting()).toBe(2);
  const hand = await agent('hand', work()).start(world.client);
  const results = Promise.all(ids.map((id) => world.client.result(id)));
  // Long before the relay's next check.
  expect(await world.until(results, 5000)).toEqual(['done', 'done', 'done', 'done']);
  await world.advance(5000);
  expect([await waiting(), runs]).toEqual([0, 6]);
  await world.until(hand.stop());
});

it('a requeued duplicate does not take a task from a bus-only agent, but the original delivery does', async () => {
  const { ids, first } = await backlog();
  const { agents, tasks } = world.client.instance.ports;
  const card = agentCard.parse({ agent_id: 'cat', agent_name: 'Cat', capabilities: [{ name: 'work' }] });
  await agents.join(card, 'bus:cat', 'bus', 90_000);
  await joinBusyAgent();
  await publishCopies(world.client, ids);
  await world.advance(1000);
  // As release 0.6.0 recorded the start of an agent that did not ask.
  await tasks.claim({ id: ids[0]!, holder: 'bus:cat', redelivered: false, attempt: 1, copy: 0 });
  // Another consumer takes all messages, and requeues them.
  const others = await Promise.all(Array.from({ length: 7 }, take));
  expect(others.filter(({ message }) => message.messageId === ids[0])).toHaveLength(1);
  for (const other of others) other.requeue();
  const hand = await agent('hand', work()).start(world.client);
  await world.until(Promise.all(ids.slice(1).map((id) => world.client.result(id))));
  await world.advance(5000);
  expect(runs).toBe(3);
  expect(await tasks.find(ids[0]!)).toMatchObject({ status: 'running', agent: 'bus:cat', lost_attempts: 0 });
  first.requeue();
  expect(await world.until(world.client.result(ids[0]!), 5000)).toBe('done');
  expect([runs, (await tasks.find(ids[0]!))?.lost_attempts]).toEqual([4, 1]);
  await world.until(hand.stop());
});

it('a retry gets no message, whatever its queue holds', async () => {
  const { client } = world;
  const hand = await agent('hand', work(1)).start(client);
  const { id } = await client.submit('work', { n: 0 });
  const { tasks } = client.instance.ports;
  while ((await tasks.find(id))?.status !== 'retrying') await world.advance(10);
  await world.until(hand.stop());
  await Promise.all([1, 2, 3].map((n) => client.submit('work', { n })));
  await world.advance(10_000);
  expect(await tasks.find(id)).toMatchObject({ status: 'dispatched', attempt: 1 });
  expect(await waiting()).toBe(3);
});
