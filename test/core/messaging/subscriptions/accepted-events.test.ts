// A durable subscription loses neither the death of a task nor its backlog. Runs on virtual time.
import { StoreUnavailable } from '../../../../src/base/errors/errors.js';
import { SubscriptionQueue } from '../../../../src/core/messaging/subscriptions/subscription-queue.js';
import { agent, capability, NonRetryableError } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';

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
