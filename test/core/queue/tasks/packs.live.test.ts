// With MUSTER_PACK, waiting tasks share messages. This is transparent to agents, and no task is lost with its pack.

import type { Client } from '../../../../src/app/client/client.js';
import type { Delivery } from '../../../../src/base/bus/port.js';
import { capabilityTopology, exchangeName, taskKey } from '../../../../src/base/bus/topology.js';
import type { TaskSpec } from '../../../../src/core/queue/tasks/contract.js';
import { pack, unpack } from '../../../../src/core/queue/tasks/dispatch/packs/message.js';
import { setPaused } from '../../../../src/core/queue/tasks/views/queues.js';
import { capability } from '../../../../src/core/runtime/agent/capability.js';
import { audit } from '../../../../src/modules/views/audit/run.js';
import { eventually } from '../../../support/eventually.js';
import { serving } from '../../../support/http.js';
import { HttpAgent } from '../../../support/http-agent.js';
import { type World, world } from '../../../support/world.js';

let w: World;
const bus = () => w.client.instance.ports.bus;
beforeAll(async () => {
  w = await world({ settings: { MUSTER_PACK: 'work,unoffered', MUSTER_QUEUE_IDLE_MS: 1000 } });
  w.note('http', ['work', 'unoffered']);
  await bus().declare(capabilityTopology(w.prefix, 'work'));
});
afterEach(() => w.endMembers());
afterAll(() => w.close());

/** Submits a run, whose tasks become ready together. Resolves once the broker has them. */
async function backlog(count: number, specOf: (i: number) => Partial<TaskSpec> = () => ({}), by: Client = w.client) {
  const tasks = Array.from({ length: count }, (_, i) => ({
    capability: 'work',
    parameters: { text: `ü\n${i}` },
    ...specOf(i),
  }));
  const run = await by.run({ tasks });
  await by.instance.dispatcher.flushed();
  return run;
}

/** Empties the queue. Resolves to the number of tasks in each message. */
async function takeMessages(): Promise<number[]> {
  const delivery = await bus().get(w.queueOf('work'));
  if (delivery === undefined) return [];
  delivery.ack();
  return [unpack(delivery.message)?.length ?? 1, ...(await takeMessages())];
}

const results = (ids: readonly string[]) => Promise.all(ids.map((id) => w.client.result(id)));
const started = () => w.seen('task.started').map(({ task }) => task);
const echo = capability('work').handle((input) => input);

it.each([
  ['up to 32 tasks', 70, 1, {}, [32, 32, 6]],
  ['up to 64 KiB', 4, 30_000, {}, [2, 2]],
  // The limit of the bus is 64 KiB above this setting. The first line of the pack takes it over that.
  ['one task if the pack would be too large for the bus', 32, 1875, { MUSTER_MAX_PAYLOAD: 2048 }, Array(32).fill(1)],
  ['one task of a capability that MUSTER_PACK does not name', 3, 1, { MUSTER_PACK: 'other' }, [1, 1, 1]],
  ['one task if it is a CloudEvent', 3, 1, { MUSTER_CLOUDEVENTS: 'binary' }, [1, 1, 1]],
])('a message has %s', async (_, count, bytes, settings, sizes) => {
  const run = await backlog(count, () => ({ parameters: 'x'.repeat(bytes) }), await w.connect('client', settings));
  expect(await takeMessages()).toEqual(sizes);
  await w.client.cancelRun(run.id);
});

it.each(['auto', 'push', 'pull'] as const)(
  'an agent with drain: %s runs each task once, and leaves no message',
  async (drain) => {
    const { tasks } = await backlog(70);
    await w.join('ann', echo, { concurrency: 4, drain });
    expect(await results(tasks)).toEqual(tasks.map((_, i) => ({ text: `ü\n${i}` })));
    expect(started().sort()).toEqual([...tasks].sort());
    await w.endMembers();
    expect(await takeMessages()).toEqual([]);
  },
);

it('an urgent task overtakes the rest of a pack', async () => {
  const { tasks } = await backlog(5);
  let urgent: readonly string[] | undefined;
  const work = capability('work').handle(async () => {
    urgent ??= (await backlog(2, () => ({ priority: 'P0' }))).tasks;
  });
  await w.join('ann', work, { concurrency: 1, drain: 'pull' });
  await results(tasks);
  expect(started().slice(0, 3)).toEqual([tasks[0], ...urgent!]);
});

it('an agent that is busy with a long task leaves the rest of its pack to others', async () => {
  const [long, ...rest] = (await backlog(10)).tasks;
  await w.join(
    'ann',
    capability('work').handle(() => results(rest)),
    // With defaults 0.3, this wait would lend the agent's slot.
    { concurrency: 1, defaults: '0.2' },
  );
  await w.until('task.started', { task: long });
  await w.join('bob', echo);
  expect(await w.client.result(long!)).toHaveLength(9);
  expect(w.seen('task.started', { agent: 'bob' })).toHaveLength(9);
});

it('a pause holds for the rest of a pack', async () => {
  const { tasks } = await backlog(10);
  const work = capability('work').handle(async (_, { id }) => {
    if (id !== tasks[0]) return;
    await setPaused(w.client.instance, 'work', true);
    await eventually(
      () => w.redis.hget(`${w.keyPrefix}:openings:work`, 'ann'),
      (openings) => /^0+ /.test(openings ?? ''),
    );
  });
  await w.join('ann', work, { concurrency: 1, drain: 'push' });
  await w.client.result(tasks[0]!);
  await eventually(
    () => bus().inspect(w.queueOf('work')),
    (state) => state?.messages === 9,
  );
  expect(started()).toEqual([tasks[0]]);
  await setPaused(w.client.instance, 'work', false);
  await results(tasks);
});

it('a stalled consumer requeues whole packs, and takes the rest later', async () => {
  const run = await backlog(6 * 32);
  const { taskQueues, ports } = (await w.connect()).instance;
  const published = jest.spyOn(ports.bus, 'publish');
  const types = () => published.mock.calls.map(([{ type }]) => type);
  const got: Delivery[] = [];
  let isStuck = true;
  const consumer = await taskQueues.consume(w.queueOf('work'), { prefetch: 8 }, (delivery) => {
    got.push(delivery);
    if (!isStuck) delivery.ack();
  });
  await eventually(types, (seen) => seen.length >= 24 + 5);
  expect(types().filter((type) => type === 'task')).toHaveLength(24);
  isStuck = false;
  for (const delivery of got) delivery.ack();
  await eventually(
    () => got.length,
    (count) => count === run.tasks.length,
  );
  expect(got.map(({ message }) => message.messageId).sort()).toEqual([...run.tasks].sort());
  await consumer.cancel();
  await w.client.cancelRun(run.id);
});

it('splits a redelivered pack, so that one bad task does not affect the others', async () => {
  const run = await backlog(4);
  (await bus().get(w.queueOf('work')))!.requeue();
  const { taskQueues, ports } = (await w.connect()).instance;
  const published = jest.spyOn(ports.bus, 'publish');
  const got: Delivery[] = [];
  const consumer = await taskQueues.consume(w.queueOf('work'), { prefetch: 8 }, (delivery) => {
    got.push(delivery);
    delivery.ack();
  });
  await eventually(
    () => got.length,
    (count) => count === run.tasks.length,
  );
  expect(published.mock.calls.map(([{ type, messageId }]) => [type, messageId])).toEqual(
    run.tasks.map((id) => ['task', id]),
  );
  await consumer.cancel();
  await w.client.cancelRun(run.id);
});

it('a closing process requeues its unused tasks', async () => {
  const run = await backlog(4);
  const other = await w.connect();
  (await other.instance.taskQueues.get(w.queueOf('work')))!.ack();
  await other.close();
  expect(await takeMessages()).toEqual([1, 1, 1]);
  await w.client.cancelRun(run.id);
});

it('an HTTP agent gets the tasks one by one', async () => {
  const { tasks } = await backlog(3);
  const http = await serving(await w.connect());
  try {
    const agent = new HttpAgent(http.api.url, 'http');
    await agent.register(['work']);
    for (const _ of tasks) {
      const task = await agent.one();
      await agent.say('complete', task, { output: task.id });
    }
    expect(await results(tasks)).toEqual(tasks);
    await http.ask('DELETE /agents/http');
  } finally {
    await http.stop();
  }
});

it('the audit does not report packed tasks as lost', async () => {
  const run = await backlog(40);
  expect((await audit(w.client.instance)).findings).toEqual([]);
  await w.client.cancelRun(run.id);
  await takeMessages();
});

describe('with a manager', () => {
  beforeAll(() => w.manager());

  it('an agent that dies in the middle of a pack loses no tasks, and finished tasks do not run again', async () => {
    const { id, tasks } = await backlog(6, (i) => ({ parameters: { exits: i === 2 } }));
    await (await w.spawnAgent('doomed', { options: { concurrency: 1 } })).gone;
    await w.join('bob', echo);
    expect(await w.client.runOutcome(id)).toMatchObject({ status: 'completed' });
    expect(
      w
        .seen('task.started', { agent: 'bob' })
        .map(({ task }) => task)
        .sort(),
    ).toEqual(tasks.slice(2).sort());
  });

  it('a damaged pack becomes a dead letter', async () => {
    await w.join('ann', echo);
    const task = {
      exchange: exchangeName(w.prefix, 'task'),
      routingKey: taskKey('work', 2),
      body: Buffer.from('{"capability":"work"}'),
    };
    const whole = pack(['a', 'b'].map((messageId) => ({ ...task, messageId })));
    await bus().publish({ ...whole, body: whole.body.subarray(0, -1) });
    await w.until('letter.kept');
    expect(started()).toEqual([]);
  });

  it('removes cancelled tasks from an unconsumed pack, so that they cannot run after their records are deleted', async () => {
    const { tasks } = await backlog(4, () => ({ capability: 'unoffered' }));
    await w.until('message.parked');
    await Promise.all(tasks.slice(0, 2).map((id) => w.client.cancel(id)));
    for (const task of tasks.slice(0, 2)) await w.until('task.duplicate', { task });
    const left = await eventually(
      () => bus().get(w.queueOf('unoffered')),
      (delivery) => delivery !== undefined,
    );
    expect(unpack(left!.message)!.map(({ messageId }) => messageId)).toEqual(tasks.slice(2));
    left!.ack();
  });
});
