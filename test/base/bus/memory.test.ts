// Runs the Bus contract tests in memory, on the system clock and on a manual clock.
import * as fc from 'fast-check';
import { MemoryBroker } from '../../../src/base/bus/memory/broker.js';
import { matches } from '../../../src/base/bus/memory/exchange.js';
import type { Delivery } from '../../../src/base/bus/port.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { testBus } from './bus.suite.js';

for (const version of ['4.2', '4.3'] as const)
  testBus(
    `memory, like RabbitMQ ${version}`,
    async () => {
      const broker = new MemoryBroker({ version });
      return {
        prefix: 'test',
        connect: async () => broker.connect(),
        cut: async (bus) => broker.cut(bus),
        kill: async (bus) => broker.kill(bus),
        missed: async () => {},
        close: async () => {},
      };
    },
    { exactCounts: true },
  );

describe('the in-memory broker', () => {
  const queue = (name: string, settings: Record<string, string | number> = {}) => ({
    exchanges: [],
    queues: [{ name, kind: 'quorum' as const, arguments: settings }],
    bindings: [],
  });

  it.each([
    ['4.2', undefined],
    ['4.3', { 'x-acquired-count': 3, 'x-delivery-count': 1 }],
  ] as const)(
    'like RabbitMQ %s, decides whether a plain requeue counts towards the delivery limit',
    async (version, headers) => {
      const bus = new MemoryBroker({ clock: new ManualClock(), version }).connect();
      await bus.declare(queue('limited', { 'x-delivery-limit': 2 }));
      await bus.publish({ exchange: '', routingKey: 'limited', body: Buffer.from('{}') });
      for (const why of [undefined, 'failed', undefined] as const) (await bus.get('limited'))!.requeue(why);
      expect((await bus.get('limited'))?.message.headers).toEqual(headers);
    },
  );

  it('runs on virtual time', async () => {
    const clock = new ManualClock();
    const broker = new MemoryBroker({ clock });
    const bus = broker.connect();
    const bodies: string[] = [];
    await bus.declare(queue('graves'));
    await bus.declare(
      queue('q', { 'x-message-ttl': 300_000, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'graves' }),
    );
    await bus.publish({ exchange: '', routingKey: 'q', body: Buffer.from('a') });
    clock.advance(299_999);
    expect(await bus.inspect('q')).toEqual({ messages: 1, consumers: 0 });
    clock.advance(1);
    expect(await bus.inspect('graves')).toEqual({ messages: 1, consumers: 0 });

    await bus.consume('graves', { prefetch: 1 }, (delivery: Delivery) => {
      bodies.push(delivery.message.body.toString());
      delivery.ack();
    });
    expect(bodies).toEqual([]);
    clock.advance(0);
    expect(bodies).toEqual(['a']);
  });

  it('delivers nothing to a process that dies in the tick in which it starts consuming', async () => {
    const broker = new MemoryBroker({ clock: new ManualClock() });
    const bus = broker.connect();
    const queues = [{ name: 'q', kind: 'quorum' as const }];
    await bus.declare({ exchanges: [], queues, bindings: [] });
    broker.cut(bus);
    const consuming = bus.consume('q', { prefetch: 1 }, () => undefined);
    (broker.clock as ManualClock).advance(1);
    broker.kill(bus);
    await expect(consuming).rejects.toMatchObject({ code: 'CLOSED' });
    const other = broker.connect();
    await other.publish({ exchange: '', routingKey: 'q', body: Buffer.from('1') });
    (broker.clock as ManualClock).advance(1);
    expect(await other.inspect('q')).toEqual({ messages: 1, consumers: 0 });
  });

  it('expires an unused queue, but not a consumed queue', async () => {
    const clock = new ManualClock();
    const bus = new MemoryBroker({ clock }).connect();
    await bus.declare(queue('left', { 'x-expires': 1000 }));
    await bus.declare(queue('used', { 'x-expires': 1000 }));
    await bus.consume('used', { prefetch: 1 }, () => {});
    clock.advance(5000);
    expect(await bus.inspect('left')).toBeUndefined();
    expect(await bus.inspect('used')).toEqual({ messages: 0, consumers: 1 });
  });

  it('stops publishers while blocked, and reports that', async () => {
    const clock = new ManualClock();
    const broker = new MemoryBroker({ clock });
    const bus = broker.connect();
    const states: (string | undefined)[] = [];
    bus.onState((state, why) => states.push(state, why));
    await bus.declare(queue('q'));
    broker.block('low on memory');
    const message = { exchange: '', routingKey: 'q', body: Buffer.from('a') };
    expect(() => bus.send(message)).toThrow(expect.objectContaining({ code: 'THROTTLED' }));
    const late = expect(bus.publish(message)).rejects.toMatchObject({ code: 'THROTTLED' });
    clock.advance(10_000);
    await late;
    const patient = bus.publish(message);
    broker.unblock();
    await patient;
    expect(states).toEqual(['blocked', 'low on memory', 'ready', undefined]);
    expect(await bus.inspect('q')).toEqual({ messages: 1, consumers: 0 });
  });

  it('keeps dead letters that cannot be routed yet', async () => {
    const clock = new ManualClock();
    const bus = new MemoryBroker({ clock }).connect();
    await bus.declare(
      queue('q', {
        'x-message-ttl': 10,
        'x-dead-letter-exchange': 'dlx',
        'x-dead-letter-strategy': 'at-least-once',
      }),
    );
    await bus.publish({ exchange: '', routingKey: 'q', body: Buffer.from('a') });
    clock.advance(10);
    await bus.declare({
      exchanges: [{ name: 'dlx', type: 'fanout' }],
      queues: [{ name: 'graves', kind: 'quorum' }],
      bindings: [{ exchange: 'dlx', queue: 'graves', routingKey: '' }],
    });
    expect(await bus.inspect('graves')).toEqual({ messages: 1, consumers: 0 });
  });

  it('matches topics like a reference matcher', async () => {
    const slow = ([first, ...rest]: string[], words: string[]): boolean => {
      if (first === undefined) return words.length === 0;
      if (first === '#') return words.some((_, i) => slow(rest, words.slice(i))) || slow(rest, []);
      return words.length > 0 && (first === '*' || first === words[0]) && slow(rest, words.slice(1));
    };
    const word = fc.constantFrom('a', 'b', '');
    await fc.assert(
      fc.property(
        fc.array(fc.oneof(word, fc.constantFrom('*', '#')), { minLength: 1, maxLength: 6 }),
        fc.array(word, { minLength: 1, maxLength: 6 }),
        (pattern, words) => matches(pattern, words) === slow(pattern, words),
      ),
      { numRuns: 2000 },
    );
  });
});
