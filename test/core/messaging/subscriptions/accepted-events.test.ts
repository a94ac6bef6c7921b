// A durable subscription loses neither the end of a task nor its backlog. Runs on virtual time.
import type { Bus } from '../../../../src/base/bus/port.js';
import { StoreUnavailable } from '../../../../src/base/errors/errors.js';
import { SubscriptionQueue } from '../../../../src/core/messaging/subscriptions/subscription-queue.js';
import { agent, capability, NonRetryableError, workflow } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { VirtualFleet } from '../../../support/virtual-fleet.js';

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

describe('task.dead', () => {
  let heard: unknown[];
  beforeEach(async () => {
    heard = [];
    await world.until(world.client.subscribe('task.dead', (event) => void heard.push(event), { durable: 'alerts' }));
  });

  it('arrives once, with the fields of the task', async () => {
    const pay = capability('pay').handle(() => Promise.reject(new NonRetryableError('declined')));
    await agent('ann', pay).start(world.client);
    const about = { tenant: 'acme', labels: { order: '7' } };
    const { id } = await world.until(world.client.submit('pay', {}, about));
    await world.advance(10_000);
    expect(heard).toMatchObject([{ task: id, attempt: 1, reason: 'not_retryable', error: 'declined', ...about }]);
  });

  it('arrives although the process that ended the task has published nothing', async () => {
    const { id } = await world.until(world.client.submit('pay', {}));
    await world.client.instance.ports.tasks.cancel(id, { state: 'dead', reason: 'attempts_exhausted' });
    await world.advance(10_000);
    expect(heard).toMatchObject([{ task: id, reason: 'attempts_exhausted' }]);
  });
});

describe('task.completed', () => {
  async function complete(): Promise<string> {
    const { instance } = await agent(
      'ann',
      capability('pay').handle(() => 'paid'),
    ).start(world.client);
    // From now on the agent publishes no event, as if it had crashed after the completion.
    instance.feed.stop();
    const { id } = await world.until(world.client.submit('pay', {}, { labels: { order: '7' } }));
    await world.advance(10_000);
    return id;
  }

  it('arrives although the agent has published nothing', async () => {
    const heard: unknown[] = [];
    await world.until(world.client.subscribe('*.completed', (event) => void heard.push(event), { durable: 'books' }));
    const task = await complete();
    expect(heard).toMatchObject([
      { event: 'task.completed', task, agent: 'ann', labels: { order: '7' }, result: 'paid' },
    ]);
  });

  it('reaches a trigger likewise', async () => {
    await world.until(
      world.client.triggers.set({ name: 'a', when: { topic: 'task.completed' }, task: { capability: 'book' } }),
    );
    await complete();
    expect(await world.client.tasks({ capability: 'book' })).toHaveLength(1);
  });

  it('arrives once from a healthy agent, with and without a durable subscription', async () => {
    const heard: unknown[] = [];
    await world.until(world.client.subscribe('task.completed', ({ task }) => void heard.push(task)));
    await agent(
      'ann',
      capability('pay').handle(() => 'paid'),
    ).start(world.client);
    const first = await world.until(world.client.submit('pay'));
    await world.advance(5000);
    await world.until(world.client.subscribe('task.#', () => undefined, { durable: 'books' }));
    const second = await world.until(world.client.submit('pay'));
    await world.advance(30_000);
    expect(heard).toEqual([first.id, second.id]);
  });
});

describe.each([
  ['the broker loses every event that it has not confirmed', true],
  ['nothing is lost', false],
])('if %s, a durable subscription receives once', (_, isLossy) => {
  afterEach(() => jest.restoreAllMocks());

  async function heardOf(topic: string, act: (client: typeof world.client) => Promise<unknown>) {
    const heard: unknown[] = [];
    await world.until(world.client.subscribe(topic, (event) => void heard.push(event), { durable: 'books' }));
    const offers = [
      capability('pay').handle(() => Promise.reject(new NonRetryableError('declined'))),
      capability('send').handle(() => 'sent'),
      workflow('order', (waits, flow) => (waits === true ? flow.event('never') : Promise.resolve('done'))),
    ];
    await agent('ann', offers).start(world.client);
    const everyBus: Bus = Object.getPrototypeOf(world.client.instance.ports.bus);
    const { send } = everyBus;
    jest.spyOn(everyBus, 'send').mockImplementation(function (this: Bus, message) {
      if (!isLossy || message.type !== topic) send.call(this, message);
    });
    await world.until(act(world.client));
    await world.advance(30_000);
    return heard;
  }
  const run = (first: string) => ({
    tasks: [{ capability: first }, { key: 'next', capability: 'send', after: [first] }],
  });

  it('task.cancelled of a task and of its dependent', async () => {
    const heard = await heardOf('task.cancelled', async (client) => {
      const { id } = await client.run(run('unoffered'));
      await client.cancel(`${id}.unoffered`);
    });
    expect(heard).toHaveLength(2);
    expect(heard).toContainEqual(expect.objectContaining({ reason: 'cancelled_by_request', by: expect.any(String) }));
    expect(heard).toContainEqual(expect.objectContaining({ reason: 'dependency_cancelled', capability: 'send' }));
  });

  it('task.dead of a task and of its dependent', async () => {
    const heard = await heardOf('task.dead', (client) => client.run(run('pay')));
    expect(heard.map((event) => Object(event).reason).sort()).toEqual(['dependency_failed', 'not_retryable']);
  });

  it('task.completed of a task that an operator completes', async () => {
    const heard = await heardOf('task.completed', async (client) => {
      const { id } = await client.submit('unoffered');
      await client.complete(id, 7, { reason: 'done by hand' });
    });
    expect(heard).toMatchObject([{ capability: 'unoffered', attempt: 0 }]);
  });

  it('run.finished', async () => {
    const heard = await heardOf('run.finished', (client) => client.run({ name: 'billing', ...run('pay') }));
    expect(heard).toMatchObject([{ status: 'failed', name: 'billing' }]);
  });

  it('workflow.ended of a completed and of a cancelled workflow', async () => {
    const heard = await heardOf('workflow.ended', async (client) => {
      const waiting = await client.submit('order', true);
      await client.result((await client.submit('order', false)).id);
      await client.cancel(waiting.id);
    });
    expect(heard.map((event) => Object(event).phase).sort()).toEqual(['cancelled', 'completed']);
  });

  it.each(['task.started', 'task.submitted'])('%s', async (topic) => {
    expect(await heardOf(topic, (client) => client.submit('send'))).toMatchObject([{ capability: 'send' }]);
  });

  it('approval.requested', async () => {
    const heard = await heardOf('approval.requested', (client) =>
      client.submit('send', {}, { requiresApproval: true }),
    );
    expect(heard).toMatchObject([{ capability: 'send' }]);
  });
});

it('announces the start of a handler although its agent publishes nothing', async () => {
  const heard: unknown[] = [];
  await world.until(world.client.subscribe('task.started', (event) => void heard.push(event), { durable: 'books' }));
  const { instance } = await agent(
    'ann',
    capability('pay').handle(() => 'paid'),
  ).start(world.client);
  instance.feed.stop();
  const { id } = await world.until(world.client.submit('pay'));
  await world.advance(10_000);
  expect(heard).toMatchObject([{ task: id, agent: 'ann', attempt: 1 }]);
});

it('announces the failure of a workflow that is replayed before any process has recorded its end', async () => {
  const { client } = world;
  const phases: unknown[] = [];
  await world.until(client.subscribe('workflow.ended', ({ phase }) => void phases.push(phase), { durable: 'books' }));
  await agent(
    'ann',
    workflow('order', (_, flow) => flow.sleep('wait', 10_000)),
  ).start(client);
  const { id } = await world.until(client.submit('order'));
  await world.advance(1000);
  // This is all that remains of a process which dies after it has ended the task.
  await client.instance.ports.tasks.cancel(id, { state: 'dead', reason: 'attempts_exhausted' });
  await world.until(client.instance.taskCommands.redrive({ id, death: 1 }));
  await world.advance(30_000);
  expect(phases).toEqual(['failed', 'completed']);
});

describe('an event of a process that has lost its connection', () => {
  async function disconnected() {
    const fleet = new VirtualFleet();
    const heard: unknown[] = [];
    const [early, subscriber] = [await fleet.connect(), await fleet.connect()];
    await fleet.until(subscriber.subscribe('limit.*', ({ limit }) => void heard.push(limit), { durable: 'audit' }));
    const clients = { early, late: await fleet.connect() };
    await fleet.pass(100);
    for (const [name, client] of Object.entries(clients)) {
      fleet.broker.disconnect(client.instance.ports.bus);
      await fleet.until(client.limits.set(name, { concurrency: 1 }));
    }
    await fleet.pass(25_000);
    return { fleet, heard, clients: Object.values(clients) };
  }

  it('arrives once the process reconnects, whether it started before the subscription or after it', async () => {
    const { fleet, heard, clients } = await disconnected();
    for (const { instance } of clients) fleet.broker.reconnect(instance.ports.bus);
    await fleet.pass(15_000);
    expect(heard.sort()).toEqual(['early', 'late']);
  });

  it('is reported if the waiting events already take 32 MiB', async () => {
    const { fleet, clients } = await disconnected();
    const { emitter, ports } = clients[0]!.instance;
    for (let n = 0; n < 33; n++) emitter.emit('limit.resumed', { limit: 'x '.repeat(500_000 + 2 ** 14) });
    fleet.broker.reconnect(ports.bus);
    await fleet.pass(15_000);
    expect(fleet.dropped('unpublished')).toBe(1);
  });

  it('is reported if the process stops first', async () => {
    const { fleet, clients } = await disconnected();
    await fleet.until(Promise.all(clients.map((client) => client.close())));
    await fleet.pass(15_000);
    expect(fleet.dropped('unpublished')).toBe(2);
  });
});

it.each([
  ['ann.on_paid', 7, 3],
  ['ann.on_paid', 1, 0],
  ['shared', 7, 0],
])('the subscription %s, last claimed %i days ago, leaves %i dead letters', async (name, days, count) => {
  const { instance, deadLetters } = world.client;
  const own = new SubscriptionQueue(instance, name);
  await own.declare(own.topology(['paid']));
  await instance.ports.subscriptions.change(name, {
    bound: ['paid'],
    claimedAt: world.clock.now() - days * 86_400_000,
  });
  for (let n = 0; n < 3; n++) await world.until(world.client.publish('paid', n));
  await world.advance(620_000);
  const { items } = await world.until(deadLetters.list({}));
  expect(items).toMatchObject(Array(count).fill({ subscription: name }));
  expect((await instance.ports.bus.inspect(own.queue))?.messages).toBe(count === 0 ? 3 : undefined);
});

describe.each([1, 4])('while Redis is unavailable, a subscription with a concurrency of %i', (concurrency) => {
  it("keeps the events of tenants, and then delivers all but the erased tenant's", async () => {
    const { instance } = world.client;
    const { subscriptions } = instance.ports;
    const heard: unknown[] = [];
    const options = { durable: 'books', concurrency, retry: { max_attempts: 1 } };
    await world.until(world.client.subscribe('paid', ({ data }) => void heard.push(data), options));
    await subscriptions.markErased('gone', world.clock.now() + 1000);
    const outage = jest.spyOn(subscriptions, 'erasedAt').mockRejectedValue(StoreUnavailable('it is down'));
    for (const tenant of [undefined, 'gone', 'acme'])
      await world.until(instance.topics.publish('paid', tenant ?? 'nobody', { tenant }));
    await world.advance(60_000);
    expect(heard).toEqual(['nobody']);
    outage.mockRestore();
    await world.advance(60_000);
    expect(heard).toEqual(['nobody', 'acme']);
  });
});
