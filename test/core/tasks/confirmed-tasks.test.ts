// What holds for a task from the moment that RabbitMQ confirms it: it keeps its order, every call finds it, and no
// message runs it again after its end.

import { RANK_HEADER } from '../../../src/base/bus/names.js';
import type { OutgoingMessage } from '../../../src/base/bus/port.js';
import { withRank } from '../../../src/base/bus/rank.js';
import { capability, workflow } from '../../../src/index.js';
import { VirtualWorld } from '../virtual-world.js';

const RETENTION_MS = 1000;

let w: VirtualWorld;
let ran: unknown[];
const work = (name = 'work') => capability(name).handle((input) => void ran.push(input));
const tasks = () => w.client.instance.ports.tasks;

async function open(settings = {}): Promise<void> {
  w = await VirtualWorld.open({ settings });
  ran = [];
}
afterEach(() => w?.close());

function publish(id: string, fields: object = {}, more: Partial<OutgoingMessage> = {}): Promise<void> {
  const body = Buffer.from(JSON.stringify({ id, capability: 'work', parameters: id, ...fields }));
  return w.client.instance.ports.bus.publish({ exchange: 'muster.task', routingKey: 'task.work.p2', body, ...more });
}

const untilRan = (input: unknown) =>
  w.eventually(
    () => ran,
    (all) => all.includes(input),
  );
const untilDeleted = (id: string) =>
  w.eventually(
    () => tasks().find(id),
    (task) => task === undefined,
  );
const letters = (count: number) =>
  w.eventually(
    () => w.client.deadLetters.list({}),
    ({ items }) => items.length === count,
  );

describe('a message that outlives the record of its task', () => {
  beforeEach(async () => {
    await open({ MUSTER_RETENTION_MS: RETENTION_MS });
    await w.manager();
  });

  const ends: Record<string, () => Promise<string>> = {
    async 'a cancelled task'() {
      const { id } = await w.client.submit('work', 'gone');
      await w.client.cancel(id);
      return id;
    },
    async 'a published task that has missed its deadline'() {
      await publish('gone', { deadline_ms: 100 });
      await w.until('task.dead');
      return 'gone';
    },
    async 'a task that was moved, and has completed'() {
      const { id } = await w.client.submit('work', 'moved');
      await w.join(
        'other',
        capability('other').handle(() => null),
      );
      await w.client.backlog.move({ capability: 'work' }, 'other');
      await w.client.result(id);
      return id;
    },
    async 'a task that was merged into a cancelled one'() {
      await publish('first', { unique: { key: 'k' } });
      await publish('merged', { unique: { key: 'k' } });
      await w.client.cancel('merged');
      return 'first';
    },
  };

  it.each(Object.keys(ends))('does not run %s', async (name) => {
    await untilDeleted(await ends[name]!());
    await w.sleep(RETENTION_MS);
    await publish('last');
    await w.join('ann', work(), { concurrency: 1 });
    await untilRan('last');
    expect([ran, await w.redis.exists('muster:waiters:#out-of-turn')]).toEqual([['last'], 0]);
  });

  it('does not keep a publisher from using the id again', async () => {
    await w.join('ann', work());
    await publish('daily');
    await untilRan('daily');
    await untilDeleted('daily');
    await publish('daily');
    await w.eventually(
      () => ran.length,
      (runs) => runs === 2,
    );
  });

  it('leaves a tombstone for as long as it is queued, and no longer', async () => {
    const hasTombstone = () => w.redis.exists('muster:waiters:#tombstones:work');
    await w.join('ann', work());
    await w.client.queues.pause('work');
    await w.sleep(RETENTION_MS);
    await publish('gone');
    await w.client.cancel('gone');
    await untilDeleted('gone');
    await w.stopManagers();
    w.clock.advance(2 * 3_600_000);
    await w.sleep(RETENTION_MS);
    await w.manager();
    await w.sleep(2 * RETENTION_MS);
    const queued = (await w.client.instance.ports.bus.inspect(w.queueOf('work')))?.messages;
    expect([queued, await hasTombstone()]).toEqual([1, 1]);
    await w.client.queues.resume('work');
    await w.eventually(hasTombstone, (exists) => exists === 0);
    expect(ran).toEqual([]);
  });

  it('does not run in place of a later task with its idempotency key', async () => {
    const { id } = await w.client.submit('work', 'cancelled', { idempotencyKey: 'k' });
    await w.client.cancel(id);
    await untilDeleted(id);
    await w.client.submit('work', 'later', { idempotencyKey: 'k' });
    await w.join('ann', work(), { concurrency: 1 });
    await w.client.result(id);
    expect(ran).toEqual(['later']);
  });

  it('is dropped if release 0.7 has listed it as spare', async () => {
    await w.redis.zadd('muster:waiters:#spare', 1, 'old 2');
    await publish(
      'old',
      {},
      { appId: 'muster', messageId: 'old', headers: { 'x-muster-attempt': 2, 'x-muster-stored': true } },
    );
    await publish('last');
    await w.join('ann', work(), { concurrency: 1 });
    await untilRan('last');
    expect(ran).toEqual(['last']);
  });
});

describe('tasks whose order matters', () => {
  beforeEach(() => open());

  it('wait for a manager, without delaying other tasks', async () => {
    await Promise.all(['ann', 'ben'].map((id) => w.join(id, work(), { concurrency: 2 })));
    const ids = Array.from({ length: 12 }, (_, n) => `t${n}`);
    for (const id of ids) await publish(id, { order_key: 'k' });
    await publish('plain');
    await untilRan('plain');
    await w.eventually(
      () => tasks().countOutOfTurn(),
      (waiting) => waiting === ids.length,
    );
    await w.manager();
    await untilRan('t11');
    expect(ran).toEqual(['plain', ...ids]);
  });

  it('end a debounce with the latest input', async () => {
    await w.join('ann', work());
    for (let n = 0; n < 120; n++) await publish(`t${n}`, { unique: { key: 'k', debounce_ms: 500 } });
    await w.manager();
    await untilRan('t119');
    expect(ran).toEqual(['t119']);
  });

  it('keep their order if some take longer to prepare', async () => {
    const ids = Array.from({ length: 20 }, (_, n) => `t${n}`);
    // A relative time needs a reading of the store's clock.
    for (const [n, id] of ids.entries())
      await publish(id, { order_key: 'k', ...(n % 3 === 0 && { deadline_ms: 60_000 }) });
    await w.manager();
    await w.join('ann', work());
    await untilRan('t19');
    expect(ran).toEqual(ids);
  });

  it('run even if the managers never got their copy', async () => {
    await w.join('ann', work());
    await publish('a', { order_key: 'k' });
    (await w.client.instance.ports.bus.get('muster.published'))!.ack();
    await w.manager();
    await untilRan('a');
  });

  it('become one dead letter if RabbitMQ has ranked them, and run after a replay', async () => {
    await w.manager();
    await w.join('ann', work());
    await publish('ranked', { order_key: 'k' }, { headers: { [RANK_HEADER]: 'below' } });
    await publish('next', { order_key: 'k' });
    await untilRan('next');
    expect(JSON.stringify(await letters(1))).toContain('setPriority(null)');
    await w.client.deadLetters.replay({ all: true });
    await untilRan('ranked');
    expect(w.seen('message.malformed')).toHaveLength(1);
  });
});

describe('a call that names a task which no manager has read', () => {
  const calls: Record<string, () => Promise<unknown>> = {
    task: () => w.client.task('order'),
    cancel: () => w.client.cancel('order'),
    send: () => w.client.workflows.send('order', 'paid', 1),
    post: () => w.client.workflows.post('order', 'notes', 1),
    pause: () => w.client.workflows.pause('order'),
    after: () => w.client.submit('work', 1, { after: ['order'] }),
  };

  it.each(Object.keys(calls))('fails with a retryable error: %s', async (name) => {
    await open();
    await publish('order');
    await expect(calls[name]!()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE', retryable: true });
  });

  it('waits for a manager that gives the agents a head start', async () => {
    await open();
    await w.manager();
    await Promise.all(
      Array.from({ length: 400 }, (_, n) => publish(`t${n}`, { capability: 'mail' }, { routingKey: 'task.mail.p2' })),
    );
    await publish('order');
    await w.client.workflows.send('order', 'paid', 5);
    await w.join(
      'ann',
      workflow('work', (_, flow) => flow.event('paid')),
    );
    expect(await w.client.result('order')).toBe(5);
  });
});

it("a team's own binding does not swallow a task whose capability has no queue", async () => {
  await open();
  const bindings = [{ exchange: 'muster.task', queue: 'audit', routingKey: '#' }];
  await w.client.instance.ports.bus.declare({ exchanges: [], queues: [{ name: 'audit', kind: 'quorum' }], bindings });
  await publish('a');
  await w.manager();
  await w.join('ann', work());
  await untilRan('a');
});

it('an ordered subscription refuses an event that RabbitMQ has ranked, and takes its replay', async () => {
  await open();
  await w.manager();
  await w.client.subscribe('order.*', ({ data }) => void ran.push(data), { durable: 'shipping', concurrency: 1 });
  for (const [data, headers] of [
    ['ranked', { [RANK_HEADER]: 'above' }],
    ['plain', {}],
  ] as const) {
    const body = Buffer.from(JSON.stringify({ event: 'order.made', at: new Date(0), source: 'shop', data }));
    await w.client.instance.ports.bus.publish({
      exchange: 'muster.event',
      routingKey: 'event.order.made',
      messageId: data,
      body,
      headers,
    });
  }
  await untilRan('plain');
  expect(JSON.stringify(await letters(1))).toContain('setPriority(null)');
  await w.client.deadLetters.replay({ all: true });
  await untilRan('ranked');
  expect(ran).toEqual(['plain', 'ranked']);
});

it.each([
  ['3.10.8', 9, undefined],
  ['4.2.5', 0, undefined],
  ['4.2.5', 5, 'above'],
  ['4.3.9', 0, 'below'],
  ['4.3.9', 4, undefined],
  ['5.0.0', 3, 'below'],
])('RabbitMQ %s ranks the priority %i as %s', (version, priority, rank) => {
  expect(withRank({}, priority, version)[RANK_HEADER]).toBe(rank);
});
