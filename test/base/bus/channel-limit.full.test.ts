// A process reads any number of queues, whatever the channel_max of its connections.
import { randomBytes } from 'node:crypto';
import { openBus } from '../../../src/base/bus/bus.js';
import type { Bus, Delivery, Subscription } from '../../../src/base/bus/port.js';
import { errorMessage } from '../../../src/base/errors/record.js';
import { type Clock, systemClock } from '../../../src/base/time/clock.js';
import { AmqpProxy } from '../../support/amqp-proxy.js';
import { eventually } from '../../support/eventually.js';
import { sharedAmqpUrl } from '../../support/shared-servers.js';
import { Chance } from '../../support/task-commands.js';

const CONNECTION_OPEN_OK = '10.41';
const CHANNEL_OPEN_OK = '20.11';

let proxy: AmqpProxy;
let bus: Bus;
let other: Bus;
let problems: string[];
let shared: string[];
let received: Map<string, Delivery>;
/** Timers of 10 s wait for the test. While no call is in progress, that is only the check for unused connections. */
const longTimers = new Set<() => void>();
const clock: Clock = {
  ...systemClock,
  after(ms, callback) {
    if (ms !== 10_000) return systemClock.after(ms, callback);
    const fire = () => longTimers.delete(fire) && callback();
    longTimers.add(fire);
    return () => void longTimers.delete(fire);
  },
};

beforeEach(async () => {
  proxy = await AmqpProxy.start(sharedAmqpUrl());
  other = await openBus({ urls: [sharedAmqpUrl()], name: 'other' });
  problems = [];
  shared = [];
  received = new Map();
});

afterEach(async () => {
  await bus?.close();
  for (const queue of shared) await other.removeQueue(queue);
  await other.close();
  await proxy.stop();
});

async function open(channelMax: number): Promise<void> {
  const url = new URL(proxy.url);
  url.searchParams.set('channelMax', String(channelMax));
  const onProblem = (_: string, error: unknown) => void problems.push(errorMessage(error));
  bus = await openBus({ urls: [url.href], name: 'limited', clock, onProblem, openTimeoutMs: 0 });
}

async function declare(count: number, kind: 'lingering' | 'instance'): Promise<string[]> {
  const names = Array.from({ length: count }, () => `t-${randomBytes(6).toString('hex')}`);
  if (kind === 'lingering') shared.push(...names);
  await bus.declare({ exchanges: [], queues: names.map((name) => ({ name, kind })), bindings: [] });
  return names;
}

const consume = (queue: string, prefetch = 10): Promise<Subscription> =>
  bus.consume(queue, { prefetch }, (delivery) => received.set(delivery.message.body.toString(), delivery));

async function publish(queue: string): Promise<string> {
  const body = randomBytes(8).toString('hex');
  await other.publish({ exchange: '', routingKey: queue, body: Buffer.from(body) });
  return body;
}

async function expectDeliveries(queues: readonly string[]): Promise<void> {
  const bodies = await Promise.all(queues.map(publish));
  await eventually(
    () => bodies.filter((body) => !received.has(body)),
    (missing) => missing.length === 0,
  );
  expect(bodies.map((body) => received.get(body)!.ack())).toEqual(bodies.map(() => 'sent'));
}

const connections = (count: number) =>
  eventually(
    () => proxy.connections,
    (seen) => seen === count,
  );

/** The frame with which RabbitMQ closes a connection: 530 NOT_ALLOWED. */
function refusal(text: string): { replacedBy: Buffer } {
  const payload = Buffer.concat([Buffer.from([0, 10, 0, 50, 2, 18, text.length]), Buffer.from(text), Buffer.alloc(4)]);
  return { replacedBy: Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, payload.length]), payload, Buffer.from([0xce])]) };
}

it.each([8, 16])(
  'serves any mix of readers with channel_max %i, and then closes its extra connections',
  async (max) => {
    const chance = new Chance(max);
    await open(max);
    const queues = [...(await declare(20, 'lingering')), ...(await declare(8, 'instance'))];
    const consumers = new Map<string, Subscription>();
    const use = async (queue: string, draw: number): Promise<void> => {
      const consumer = consumers.get(queue);
      if (draw < 0.2) expect(await bus.inspect(queue)).toMatchObject({ messages: 0 });
      else if (consumer !== undefined && draw < 0.6) {
        consumers.delete(queue);
        await consumer.cancel();
      } else if (consumer === undefined && draw < 0.4) {
        await publish(queue);
        expect((await bus.get(queue))?.ack()).toBe('sent');
      } else if (consumer === undefined) consumers.set(queue, await consume(queue));
    };
    for (let round = 0; round < 6; round++) {
      await Promise.all(queues.map((queue) => use(queue, chance.next())));
      await expectDeliveries([...consumers.keys()]);
    }
    expect(proxy.connections).toBeGreaterThan(2);
    await Promise.all([...consumers.values()].map((consumer) => consumer.cancel()));
    await eventually(
      () => {
        for (const fire of [...longTimers]) fire();
        return proxy.connections;
      },
      (seen) => seen === 2,
    );
    await consume(queues[0]!);
    await expectDeliveries([queues[0]!]);
    expect([proxy.connections, problems]).toEqual([2, []]);
  },
);

it('has two connections while its channels fit', async () => {
  await open(16);
  const queues = await declare(10, 'lingering');
  await Promise.all(queues.map((queue) => consume(queue)));
  await expectDeliveries(queues);
  expect(proxy.connections).toBe(2);
});

it('keeps the prefetch and the acks of exclusive queues apart when they share a channel', async () => {
  await open(5);
  const [narrow, wide] = (await declare(2, 'instance')) as [string, string];
  await Promise.all([consume(narrow, 1), consume(wide, 5)]);
  const [first, second] = [await publish(narrow), await publish(narrow)];
  await expectDeliveries([wide, wide, wide]);
  await expectDeliveries([wide]);
  expect([received.has(first), received.has(second)]).toEqual([true, false]);
  received.get(first)!.ack();
  await eventually(() => received.has(second), Boolean);
  expect([received.get(second)!.lost, problems]).toEqual([false, []]);
});

it.each(['the main connection', 'an extra connection', 'all connections'])(
  'recovers from the loss of %s',
  async (lost) => {
    await open(8);
    const queues = await declare(14, 'lingering');
    for (const queue of queues) await consume(queue);
    const exclusive = await declare(3, 'instance');
    for (const queue of exclusive) await consume(queue);
    if (lost === 'all connections') proxy.cut();
    else {
      const cut = proxy.once(({ method }) => method === 'basic.deliver', 'cut-before');
      const body = await publish(lost === 'the main connection' ? queues[0]! : queues.at(-1)!);
      await cut;
      await eventually(() => received.has(body), Boolean);
    }
    await eventually(
      () => Promise.all([...queues, ...exclusive].map((queue) => bus.inspect(queue))),
      (states) => states.every((state) => state?.consumers === 1),
    );
    await expectDeliveries([...queues, ...exclusive]);
    await bus.close();
    await connections(0);
  },
);

it('repeats a get whose extra connection is lost', async () => {
  await open(5);
  const [queue] = (await declare(1, 'lingering')) as [string];
  const body = await publish(queue);
  void proxy.once(({ method }) => method === 'basic.get', 'cut-before');
  expect((await bus.get(queue))?.message.body.toString()).toBe(body);
  expect([proxy.cuts, bus.state]).toEqual([1, 'ready']);
});

it('opens an extra connection while the broker blocks publishers', async () => {
  await open(8);
  const queues = await declare(14, 'lingering');
  proxy.announceAlarm(true);
  await eventually(
    () => bus.state,
    (state) => state === 'blocked',
  );
  await Promise.all(queues.map((queue) => consume(queue)));
  await expectDeliveries(queues);
});

describe('a refusal names the limit and the next step', () => {
  const naming = (limit: string) => ({
    code: 'BROKER_UNAVAILABLE',
    message: expect.stringMatching(new RegExp(`refuses more connections or channels: .*${limit}.*raise that limit`)),
  });

  it('for the channels of a user', async () => {
    await open(5);
    const [queue] = (await declare(1, 'lingering')) as [string];
    const text =
      "NOT_ALLOWED - number of channels opened for user 'u' has reached the maximum allowed user limit of (3)";
    proxy.judge(({ method }) => (method === CHANNEL_OPEN_OK ? refusal(text) : 'pass'));
    await expect(consume(queue)).rejects.toMatchObject(naming('user limit of'));
    expect(problems).toEqual([naming('user limit of').message]);
    proxy.judge(undefined);
    await consume(queue);
    await expectDeliveries([queue]);
  });

  it('for the connections of a user', async () => {
    const text = "NOT_ALLOWED - connection refused for user 'u': user connection limit (2) is reached";
    proxy.judge(({ method }) => (method === CONNECTION_OPEN_OK ? refusal(text) : 'pass'));
    await expect(open(8)).rejects.toMatchObject(naming('user connection limit'));
  });

  it('for a channel_max that is too low for publishing', async () => {
    await expect(open(1)).rejects.toMatchObject(naming('channel_max'));
  });
});
