// The ingest queue: managers store published tasks on arrival, and its copies never add a task, a run or a dead letter.

import { agent } from '../../../src/app/agent/define.js';
import { Client } from '../../../src/app/client/client.js';
import { Instance } from '../../../src/app/instance.js';
import { startManager } from '../../../src/app/manager/manager.js';
import { MemoryWorld, portsOf } from '../../../src/app/memory-stores.js';
import { ingestQueue } from '../../../src/base/bus/names.js';
import type { OutgoingMessage } from '../../../src/base/bus/port.js';
import { capabilityTopology, INGEST_PREFETCH, instanceQueue, malformedQueue } from '../../../src/base/bus/topology.js';
import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import { loadConfig } from '../../../src/base/process/config.js';
import { sleep } from '../../../src/base/time/clock.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { capability } from '../../../src/core/worker/capability.js';
import { Fleet, KINDS } from '../../support/three-agents.js';

const json = (value: object): Buffer => Buffer.from(JSON.stringify(value));
const work = (fields: object = {}): Buffer => json({ capability: 'work', ...fields });

describe.each(KINDS)('with an agent %s', (kind) => {
  let fleet: Fleet;
  beforeEach(async () => {
    fleet = await Fleet.open();
  });
  afterEach(() => fleet.close());

  it('a CloudEvent that was stored before the agent joined runs under its id', async () => {
    await fleet.publish({ body: work(), headers: { cloudEvents_id: 'e1', cloudEvents_source: '/shop' } });
    await fleet.advance(100);
    expect(await fleet.client.task('e1')).toMatchObject({ attempt: 0 });
    const worker = await fleet.start(kind);
    expect(await fleet.until((await fleet.until(worker.next())).complete(1))).toBe('counts');
    expect((await fleet.client.tasks()).map(({ id, status }) => `${id} ${status}`)).toEqual(['e1 completed']);
    await fleet.until(worker.stop());
  });
});

/** A fleet whose managers come and go. */
async function open(retentionMs = 86_400_000) {
  const clock = new ManualClock();
  const world = new MemoryWorld({ clock, retentionMs });
  const config = loadConfig({ MUSTER_LOG_LEVEL: 'silent', MUSTER_RETENTION_MS: String(retentionMs) }, '/');
  const advance = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 20) {
      await new Promise(setImmediate);
      clock.advance(20);
    }
  };
  const until = async <T>(promise: Promise<T>): Promise<T> => {
    let isSettled = false;
    const settled = promise.finally(() => {
      isSettled = true;
    });
    while (!isSettled) await advance(20);
    return settled;
  };
  const client = new Client(await until(Instance.open(portsOf(world), config, 'client')), async () => undefined);
  const { bus } = client.instance.ports;
  const ran: unknown[] = [];
  /** `before` runs before each call with which the manager stores a task. */
  const manager = (before: () => Promise<void> = async () => undefined) => {
    const ports = portsOf(world);
    const tasks = new Proxy(ports.tasks, {
      get: (store, name) => {
        const method = Reflect.get(store, name).bind(store);
        return name === 'submit' ? (...args: unknown[]) => before().then(() => method(...args)) : method;
      },
    });
    return until(startManager({ ...ports, tasks }, config, 0, async () => undefined));
  };
  const join = (name = 'work') =>
    until(
      agent(
        name,
        capability(name).handle((input) => void ran.push(input)),
      ).start(client),
    );
  const publish = (message: Partial<OutgoingMessage>) =>
    until(bus.publish({ exchange: 'muster.task', routingKey: 'task.work.p2', body: work(), ...message }));
  const copies = (): number => world.broker.messagesIn(ingestQueue('muster')).length;
  return { clock, world, config, client, bus, ran, advance, until, manager, join, publish, copies };
}

it('a process that only submits opens its mailbox once it needs an answer of the managers', async () => {
  const { world, config, until, manager, publish } = await open();
  const running = await manager();
  const instance = await until(Instance.open({ ...portsOf(world), onlySubmits: true }, config, 'cli'));
  const client = new Client(instance, () => instance.close());
  const hasMailbox = (): boolean => world.broker.hasQueue(instanceQueue('muster', instance.id));
  await until(client.submit('work'));
  expect(hasMailbox()).toBe(false);

  await publish({});
  await expect(until(client.submit('work', {}, { parent: 'unknown' }))).rejects.toMatchObject({
    code: 'TASK_NOT_FOUND',
  });
  expect(hasMailbox()).toBe(true);
  await until(Promise.all([client.close(), running.stop()]));
});

it.each<[string, Partial<OutgoingMessage>]>([
  ['has no id', {}],
  ['is not JSON', { messageId: 'a', body: Buffer.from('{') }],
  ['has an unknown field', { messageId: 'a', body: work({ args: 1 }) }],
  ['has contradictory fields', { messageId: 'a', body: work({ constraints: { risk: 1 } }) }],
  ['has the id of another task', { messageId: 'first', body: work({ parameters: 2 }) }],
])('a message that %s leaves one dead letter and no task', async (_, message) => {
  const { world, client, advance, manager, join, publish } = await open();
  await manager();
  await publish({ messageId: 'first' });
  await publish(message);
  await advance(200);
  await join();
  await advance(1000);
  expect(world.broker.messagesIn(malformedQueue('muster'))).toHaveLength(1);
  expect((await client.tasks()).map(({ id }) => id)).toEqual(['first']);
});

it('agents run published tasks while no manager runs, and a later manager stores those that are still queued', async () => {
  const { client, ran, advance, until, manager, join, publish, copies } = await open();
  await until((await manager()).stop());
  const worker = await join();
  await publish({ messageId: 'early', body: work({ parameters: 1, route: 'least-connections' }) });
  await advance(3000);
  await until(worker.stop());
  await publish({ messageId: 'late' });
  expect([ran, copies()]).toEqual([[1], 2]);
  await manager();
  await advance(3000);
  expect((await client.tasks()).map(({ id, status }) => `${id} ${status}`).sort()).toEqual([
    'early completed',
    'late dispatched',
  ]);
});

it("Muster's own messages are not copied", async () => {
  const { client, bus, advance, until, manager, copies } = await open();
  await until((await manager()).stop());
  await bus.declare(capabilityTopology('muster', 'work'));
  await until(client.submit('work'));
  await advance(100);
  expect([(await bus.inspect('muster.task.work.p2'))?.messages, copies()]).toEqual([1, 0]);
});

it('a copy that outlasts the record of its task does not store it again', async () => {
  const { client, ran, advance, manager, join, publish, copies } = await open(4000);
  await join();
  await publish({ messageId: 'a' });
  await advance(5000);
  await client.instance.ports.tasks.expire(10);
  expect([ran.length, copies()]).toEqual([1, 1]);
  await manager();
  await advance(1000);
  expect([ran.length, copies(), await client.task('a')]).toEqual([1, 0, undefined]);
});

it('a manager stores the copies in the queue of release 0.7 first, and deletes that queue', async () => {
  const { bus, ran, advance, until, manager, join, publish } = await open();
  const ordered = (n: number) => ({ messageId: `t${n}`, body: work({ parameters: n, order_key: 'k' }) });
  const queue = 'muster.ingest';
  await bus.declare(capabilityTopology('muster', 'work'));
  const bindings = [{ exchange: 'muster.ingest', queue, routingKey: '' }];
  await bus.declare({ exchanges: [], queues: [{ name: queue, kind: 'quorum' }], bindings }, 'once');
  await publish(ordered(1));
  // The new queue did not exist yet.
  (await until(bus.get(ingestQueue('muster'))))!.ack();
  await publish(ordered(2));
  await manager();
  await publish(ordered(3));
  await join();
  await advance(5000);
  expect([ran, await bus.inspect(queue)]).toEqual([[1, 2, 3], undefined]);
});

it('a manager that could not reach the store does not revive a task that has expired since', async () => {
  const { client, ran, advance, manager, join, publish } = await open(2000);
  let isDown = true;
  await manager(async () => {
    if (isDown) throw StoreUnavailable('the test cut it off');
  });
  await join();
  await publish({ messageId: 'a' });
  await advance(2500);
  await client.instance.ports.tasks.expire(10);
  expect([ran.length, await client.instance.ports.tasks.find('a')]).toEqual([1, undefined]);
  isDown = false;
  await advance(3000);
  expect(await client.task('a')).toBeUndefined();
});

it('an idle agent does not put a task ahead of an earlier one with its order key', async () => {
  const { clock, ran, advance, manager, join, publish, bus } = await open();
  await manager(() => sleep(clock, 300));
  await bus.declare(capabilityTopology('muster', 'slow'));
  await join();
  await publish({
    routingKey: 'task.slow.p2',
    messageId: 'a',
    body: json({ capability: 'slow', parameters: 1, order_key: 'k' }),
  });
  await publish({ messageId: 'b', body: work({ parameters: 2, order_key: 'k' }) });
  await advance(1000);
  await join('slow');
  await advance(1000);
  expect(ran).toEqual([1, 2]);
});

it('a task whose capability has no queue yet stays ahead of a later one with its order key', async () => {
  const { ran, advance, until, manager, join, bus } = await open();
  await manager();
  await join();
  const publish = (name: string, parameters: number) => {
    const body = json({ id: name, capability: name, parameters, order_key: 'k' });
    return bus.publish({ exchange: 'muster.task', routingKey: `task.${name}.p2`, body });
  };
  await until(Promise.all([publish('new', 1), publish('work', 2)]));
  await advance(1000);
  await join('new');
  await advance(1000);
  expect(ran).toEqual([1, 2]);
});

it('a slow manager gives the agents only one head start for a long queue of copies', async () => {
  const { clock, client, advance, until, manager, bus } = await open();
  const [windows, storeMs] = [12, 400];
  await until((await manager()).stop());
  await bus.declare(capabilityTopology('muster', 'work'));
  const ids = Array.from({ length: windows * INGEST_PREFETCH }, (_, n) => `t${n}`);
  const message = { exchange: 'muster.task', routingKey: 'task.work.p2', body: work() };
  await until(Promise.all(ids.map((messageId) => bus.publish({ ...message, messageId }))));
  await manager(() => sleep(clock, storeMs));
  await advance(windows * storeMs + 1500);
  expect(await client.instance.ports.tasks.missing(ids)).toHaveLength(0);
});

it('a manager taps the queues that an earlier version declared', async () => {
  const { client, bus, advance, until, manager, join, publish } = await open();
  const worker = await join();
  await until(client.result(await until(client.submit('work'))));
  await until(worker.stop());
  await bus.unbind([], capabilityTopology('muster', 'work').taps);
  await manager();
  await advance(3000);
  await publish({ messageId: 'a' });
  await advance(100);
  expect(await client.task('a')).toMatchObject({ attempt: 0 });
  expect(await bus.inspect(ingestQueue('muster'))).toMatchObject({ messages: 0 });
});
