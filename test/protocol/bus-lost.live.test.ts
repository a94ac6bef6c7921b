// A bus-only agent that missed its heartbeats learns so from the response to its next report, and its next heartbeat
// revives it.
import { randomUUID } from 'node:crypto';
import type { Channel, ChannelModel } from 'amqplib';
import { exchangeName } from '../../src/base/bus/topology.js';
import { strangerAt } from '../support/amqp.js';
import { forwarded } from '../support/amqp-agent.js';
import { eventually } from '../support/eventually.js';
import { sharedAmqpUrl } from '../support/shared-servers.js';
import { type World, world } from '../support/world.js';

let w: World;
let link: ChannelModel;
let channel: Channel;
beforeEach(async () => {
  // The agent is lost after three intervals, which must not happen before it has started a task.
  w = await world({ settings: { MUSTER_HEARTBEAT_MS: 9000 } });
  await w.manager();
  link = await strangerAt(sharedAmqpUrl());
  channel = await link.createChannel();
});
afterEach(async () => {
  await link.close();
  await w.close();
});

/** Publishes a report, and resolves to the manager's response. */
async function said(type: string, fields: object): Promise<unknown> {
  const key = `reply.${randomUUID()}`;
  const { queue } = await channel.assertQueue('', { exclusive: true });
  await channel.bindQueue(queue, exchangeName(w.prefix, 'reply'), key);
  const answered = new Promise<unknown>((resolve) => {
    void channel.consume(queue, (message) => resolve(JSON.parse(message!.content.toString())), { noAck: true });
  });
  channel.publish(exchangeName(w.prefix, 'result'), type, Buffer.from(JSON.stringify({ type, ...fields })), {
    replyTo: key,
    persistent: true,
  });
  return answered;
}

it('learns which tasks it lost, and rejoins without registering again', async () => {
  const agent = {
    agent_id: 'shy',
    agent_name: 'Shy',
    capabilities: [{ name: 'mill' }],
    capacity: 3,
    asks_to_start: true,
  };
  expect(await said('agent.register', { agent })).toEqual({ status: 'accepted', heartbeat_seconds: 3 });
  const task = await w.client.submit('mill', {});
  const of = { task_id: task.id, agent_id: 'shy', attempt: 1 };
  const taken = await eventually(
    () => w.client.instance.ports.bus.get(w.queueOf('mill')),
    (delivery) => delivery !== undefined,
  );
  const response = await said('task.started', { agent_id: 'shy', delivery: forwarded(taken!.message) });
  expect(response).toMatchObject({ status: 'accepted', task: { id: task.id } });
  taken!.ack();
  await w.until('task.rescued', { task: task.id, agent: 'shy' }, 90_000);
  expect(await said('task.completed', { ...of, output: 1 })).toEqual({ status: 'stale', task_id: task.id });
  const beat = await said('agent.heartbeat', { agent_id: 'shy', holding: [task.id] });
  expect(beat).toEqual({ status: 'accepted', rejoined: true, lost: [task.id] });
  const { agents } = w.client.instance.ports;
  // No further heartbeat is needed: the last-seen time in its record shows that it came back.
  const record = await eventually(
    () => agents.find('shy'),
    (found) => found !== undefined,
  );
  expect(record).toMatchObject({ kind: 'bus', instance: 'bus:shy', capacity: 3 });
  expect((await w.client.task(task.id))?.status).not.toBe('completed');
}, 180_000);

it('asks an unknown agent to register, and explains why a report is invalid', async () => {
  expect(await said('agent.heartbeat', { agent_id: 'stranger' })).toMatchObject({
    status: 'refused',
    error: { code: 'AGENT_NOT_FOUND' },
  });
  expect(await said('agent.heartbeat', {})).toMatchObject({ status: 'refused', error: { code: 'INVALID_INPUT' } });
  const of = { task_id: 'theirs', agent_id: 'stranger' };
  const refused = async (type: string, fields: object, why: string, code = 'INVALID_INPUT') => {
    const answer = await said(type, { ...of, ...fields });
    // Only the code and the message: stack traces must not leak.
    expect(answer).toEqual({ status: 'refused', error: { code, message: expect.stringContaining(why) } });
  };
  await refused('task.completed', { result: { v: 1 } }, "unknown field 'result'; use 'output'");
  await refused('task.completed', { output: 1 }, "'theirs' was never started");
  const agent = { agent_id: 'stranger', agent_name: 'Stranger', capabilities: [{ name: 'x' }] };
  await refused('agent.register', { agent }, 'set "asks_to_start": true in its card');
  await refused('task.started', {}, "report task.started with the message as 'delivery'");
});
