// Invariant: the handler of a published task never starts after its message has expired, whatever has held it back.
// The expiration counts from a later start that the publisher has asked for.

import { withExpiry } from '../../../src/base/bus/codec.js';
import { agent, capability } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

const ports = () => world.client.instance.ports;
const bodyOf = (fields: object) => Buffer.from(JSON.stringify({ capability: 'sms', ...fields }));
const TOPIC = { exchange: 'muster.task', routingKey: 'task.sms.p2' };
const DIRECT = { exchange: 'muster.agent', routingKey: 'ann' };

async function publish(to: typeof TOPIC, fields: object, expirationMs: number, more = {}): Promise<void> {
  const headers = withExpiry(more, String(expirationMs), world.clock);
  await world.until(ports().bus.publish({ ...to, body: bodyOf(fields), headers }));
  await world.advance(100);
}

/** Each prepares its obstacle, and resolves to the fields of the task. */
const OBSTACLES: Record<string, () => Promise<object>> = {
  'a pause that follows its delay': () =>
    ports()
      .agents.setPaused('sms', true)
      .then(() => ({ delay_ms: 3000 })),
  'an approval': async () => ({ constraints: { requires_approval: true } }),
  'the guard against untrusted work': async () => ({ untrusted: { source: 'mail' } }),
  'a pause': () =>
    ports()
      .agents.setPaused('sms', true)
      .then(() => ({})),
  'its order key': () =>
    world.client.submit('sms', {}, { orderKey: 'k', delayMs: 3000 }).then(() => ({ order_key: 'k' })),
  "its agent's breaker": async () => {
    const options = { assignedTo: 'ann', retry: { max_attempts: 1 } };
    for (let n = 0; n < 25; n++) await world.until(world.client.submit('sms', 'fail', options));
    await world.advance(2000);
    return { assigned_to: 'ann' };
  },
};

describe.each([TOPIC, DIRECT])('a task on $exchange', (to) => {
  it('starts on an idle agent with the expiration 0', async () => {
    const ann = await world.until(
      agent(
        'ann',
        capability('sms').handle(() => 'sent'),
      ).start(world.client),
    );
    await publish(to, { id: 'now' }, 0);
    expect(await world.until(world.client.result('now'))).toBe('sent');
    await world.until(ann.stop());
  });

  it.each([
    ['delay_ms', () => ({ delay_ms: 5000 })],
    ['not_before', () => ({ not_before: new Date(world.clock.now() + 5000).toISOString() })],
    ['a debounce', () => ({ unique: { key: 'k', debounce_ms: 5000 } })],
  ])('starts after %s that is longer than its expiration', async (_, fields) => {
    const sms = capability('sms').handle(() => 'sent');
    const ann = await world.until(agent('ann', sms).start(world.client));
    await publish(to, { id: 'later', ...fields() }, 2000);
    expect(await world.until(world.client.result('later'))).toBe('sent');
    await world.until(ann.stop());
  });

  it('counts its expiration from a repair that ends its delay', async () => {
    const sms = capability('sms').handle(() => 'sent');
    const ann = await world.until(agent('ann', sms).start(world.client));
    await ports().agents.setPaused('sms', true);
    await publish(to, { id: 'early', delay_ms: 3_600_000 }, 2000);
    await world.until(world.client.backlog.runNow({ capability: 'sms' }));
    await world.advance(15_000);
    expect(await world.client.task('early')).toMatchObject({ status: 'dead', error: { code: 'EXPIRED' } });
    await world.until(ann.stop());
  });

  it.each(Object.keys(OBSTACLES))('expires behind %s', async (obstacle) => {
    const ran: string[] = [];
    const sms = capability('sms', { untrusted: 'ask' }).handle((input, { id }) => {
      ran.push(id);
      if (input === 'fail') throw new Error('no signal');
    });
    const agents = await world.until(Promise.all(['ann', 'bob'].map((id) => agent(id, sms).start(world.client))));
    await publish(to, { id: 'code', ...(await world.until(OBSTACLES[obstacle]!())) }, 1000);
    await world.advance(15_000);
    expect(await world.client.task('code')).toMatchObject({ status: 'dead', error: { code: 'EXPIRED' } });
    expect(ran).not.toContain('code');
    await world.until(Promise.all(agents.map((running) => running.stop())));
  });
});

describe('a message that RabbitMQ has expired', () => {
  /** Resolves to the ids of all dead letters afterwards. */
  async function expire(fields: object, more = {}): Promise<string[]> {
    const headers = { 'x-muster-reason': 'expired', 'x-muster-given-up': true, ...more };
    await world.until(ports().bus.publish({ ...TOPIC, exchange: 'muster.dlx', body: bodyOf(fields), headers }));
    await world.advance(3000);
    const desk = await DeadLetters.of(world.client.instance, 'operator');
    return (await world.until(desk.plan({ filter: {} }))).map(({ letter }) => letter.id);
  }

  it.each([
    ['a task', { id: 'a' }, {}],
    ['a CloudEvent', {}, { cloudEvents_id: 'a', cloudEvents_source: '/shop' }],
  ])('ends %s that was stored late, with one dead letter', async (_, fields, headers) => {
    await publish(TOPIC, fields, 600_000, headers);
    expect(await expire(fields, headers)).toEqual(['a:1']);
  });

  it('does not end another task with its id', async () => {
    await publish(TOPIC, { id: 'a' }, 600_000);
    await expire({ id: 'a', parameters: 'other' });
    expect(await world.client.task('a')).toMatchObject({ status: 'dispatched' });
  });

  it('cannot be replayed if it was merged into another task', async () => {
    for (const id of ['a', 'b']) await publish(TOPIC, { id, unique: { key: 'k' } }, 600_000);
    expect(await expire({ id: 'b', unique: { key: 'k' } })).toEqual([]);
  });
});
