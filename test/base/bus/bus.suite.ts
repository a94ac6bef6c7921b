// Contract tests for every Bus, in memory and on RabbitMQ. A world is one broker and the processes connected to it.
import { consumeOnce } from '../../../src/base/bus/consume-once.js';
import type { Bus, ConsumeOptions, Delivery, OutgoingMessage, Topology } from '../../../src/base/bus/port.js';
import { returnsOf } from '../../../src/base/bus/returns.js';
import { systemClock } from '../../../src/base/time/clock.js';
import { eventually } from '../../support/eventually.js';

export interface BusWorld {
  /** The prefix of every name, because the tests of a run share a broker. */
  readonly prefix: string;
  /** Another process. */
  connect(): Promise<Bus>;
  /** Cuts the process's connections. They reconnect automatically. */
  cut(bus: Bus): Promise<void>;
  /** The process dies. */
  kill(bus: Bus): Promise<void>;
  /** Resolves once the process knows that a queue it consumes from is gone. */
  missed(bus: Bus, queue: string): Promise<void>;
  close(): Promise<void>;
}

export interface BusFeatures {
  /** Queue counts are accurate immediately. */
  readonly exactCounts: boolean;
}

type Queue = Topology['queues'][number];

/** Its timers never fire. */
const patientClock = { ...systemClock, after: () => () => undefined };

export function testBus(name: string, make: () => Promise<BusWorld>, features: BusFeatures): void {
  describe(`the bus on ${name}`, () => {
    let world: BusWorld;
    let bus: Bus;
    let count = 0;

    beforeAll(async () => {
      world = await make();
    });
    afterAll(async () => world.close());
    beforeEach(async () => {
      bus = await world.connect();
    });
    afterEach(async () => bus.close());

    const fresh = (kind: string) => `${world.prefix}.${kind}${++count}`;

    async function aQueue(over: Partial<Queue> = {}, on = bus): Promise<string> {
      const queue: Queue = { name: fresh('queue'), kind: 'quorum', arguments: { 'x-delivery-limit': 20 }, ...over };
      await on.declare({ exchanges: [], queues: [queue], bindings: [] });
      return queue.name;
    }

    /** An exchange, and queues bound to it by these keys. */
    async function bound(type: 'topic' | 'direct' | 'fanout', keys: string[], alternate?: string) {
      const exchange = fresh('exchange');
      const queues = keys.map(() => fresh('queue'));
      await bus.declare({
        exchanges: [{ name: exchange, type, ...(alternate === undefined ? {} : { alternate }) }],
        queues: queues.map((queue) => ({ name: queue, kind: 'quorum', arguments: { 'x-delivery-limit': 20 } })),
        bindings: keys.map((routingKey, i) => ({ exchange, queue: queues[i]!, routingKey })),
      });
      return { exchange, queues };
    }

    const aMessage = (exchange: string, routingKey: string, body = 'x'): OutgoingMessage => ({
      exchange,
      routingKey,
      body: Buffer.from(body),
    });
    const put = (queue: string, ...bodies: string[]) =>
      Promise.all(bodies.map((body) => bus.publish(aMessage('', queue, body))));
    const text = (delivery: Delivery | undefined) => delivery?.message.body.toString();

    /** Takes everything out of a queue. */
    async function drain(queue: string): Promise<string[]> {
      const bodies: string[] = [];
      for (;;) {
        const delivery = await bus.get(queue);
        if (delivery === undefined) return bodies;
        bodies.push(text(delivery)!);
        delivery.ack();
      }
    }

    async function collect(queue: string, options: ConsumeOptions, on = bus) {
      const deliveries: Delivery[] = [];
      const subscription = await on.consume(queue, options, (delivery) => void deliveries.push(delivery));
      return { deliveries, subscription, bodies: () => deliveries.map((delivery) => text(delivery)) };
    }

    describe('publishing', () => {
      it('preserves bytes and properties', async () => {
        const { exchange, queues } = await bound('topic', ['a.b']);
        const body = Buffer.from([0, 255, 10, 13, 206]);
        await bus.publish({
          exchange,
          routingKey: 'a.b',
          body,
          messageId: 'id',
          correlationId: 'run',
          replyTo: 'reply.me',
          type: 'task',
          appId: 'test',
          contentType: 'application/octet-stream',
          contentEncoding: 'gzip',
          timestamp: 1_700_000_000,
          headers: { text: 'ü', count: 3, ratio: 0.5, big: 2 ** 40, yes: true },
        });

        const delivery = await bus.get(queues[0]!);

        expect(delivery?.message).toMatchObject({
          exchange,
          routingKey: 'a.b',
          queue: queues[0],
          redelivered: false,
          messageId: 'id',
          correlationId: 'run',
          replyTo: 'reply.me',
          type: 'task',
          appId: 'test',
          contentType: 'application/octet-stream',
          contentEncoding: 'gzip',
          timestamp: 1_700_000_000,
          headers: { text: 'ü', count: 3, ratio: 0.5, big: 2 ** 40, yes: true },
        });
        expect(delivery?.message.body.equals(body)).toBe(true);
        expect(delivery?.ack()).toBe('sent');
      });

      it('defaults the content type to JSON', async () => {
        const queue = await aQueue();
        await put(queue, '{}');
        const delivery = await bus.get(queue);
        expect(delivery?.message).toMatchObject({ contentType: 'application/json' });
        expect(delivery?.message.messageId).toBeUndefined();
        delivery?.ack();
      });

      it('carries empty and large bodies', async () => {
        const queue = await aQueue();
        const large = 'y'.repeat(900_000);
        await put(queue, '', large);
        expect(await drain(queue)).toEqual(['', large]);
      });

      it('matches single-word and multi-word wildcards on a topic exchange', async () => {
        const { exchange, queues } = await bound('topic', ['task.*.p0', 'task.#', '#.p0', 'task.a.p0', '#']);
        await bus.publish(aMessage(exchange, 'task.a.p0', '1'));
        await bus.publish(aMessage(exchange, 'task.a.b.p0', '2'));
        await bus.publish(aMessage(exchange, 'task', '3'));
        await bus.publish(aMessage(exchange, 'p0', '4'));
        const seen = [];
        for (const queue of queues) seen.push((await drain(queue)).join(''));
        expect(seen).toEqual(['1', '123', '124', '1', '1234']);
      });

      it('matches the key exactly on a direct exchange, and ignores it on a fanout', async () => {
        const direct = await bound('direct', ['a', '#', 'a.b']);
        const fanout = await bound('fanout', ['', 'x']);
        await bus.publish(aMessage(direct.exchange, 'a', '1'));
        await bus.publish(aMessage(direct.exchange, 'a.b', '2'));
        await bus.publish(aMessage(fanout.exchange, 'anything', '3'));
        expect(await Promise.all(direct.queues.map(drain))).toEqual([['1'], [], ['2']]);
        expect(await Promise.all(fanout.queues.map(drain))).toEqual([['3'], ['3']]);
      });

      it('delivers one copy to a queue that is bound twice', async () => {
        const { exchange, queues } = await bound('topic', ['a.#']);
        await bus.declare({
          exchanges: [],
          queues: [],
          bindings: [{ exchange, queue: queues[0]!, routingKey: '*.b' }],
        });
        await bus.publish(aMessage(exchange, 'a.b', '1'));
        expect(await drain(queues[0]!)).toEqual(['1']);
      });

      it('routes unmatched messages to the alternate exchange', async () => {
        const parking = await bound('fanout', ['']);
        const { exchange, queues } = await bound('topic', ['a'], parking.exchange);
        await bus.publish(aMessage(exchange, 'a', '1'));
        await bus.publish(aMessage(exchange, 'b', '2'));
        expect(await drain(queues[0]!)).toEqual(['1']);
        expect(await drain(parking.queues[0]!)).toEqual(['2']);
      });

      it("routes through chained exchanges, once per queue, and to the last exchange's alternate", async () => {
        const parking = await bound('fanout', ['']);
        const last = await bound('topic', ['#.a'], parking.exchange);
        const first = await bound('topic', ['1.#']);
        await bus.declare({
          exchanges: [],
          queues: [],
          bindings: [{ exchange: first.exchange, queue: last.queues[0]!, routingKey: '0.both.a' }],
          links: [{ exchange: first.exchange, to: last.exchange, routingKey: '0.#' }],
        });
        for (const key of ['1.a', '0.a', '0.both.a', '0.b']) await bus.publish(aMessage(first.exchange, key, key));
        await expect(bus.publish(aMessage(first.exchange, '2.a'))).rejects.toMatchObject({ code: 'UNROUTABLE' });
        expect(await drain(first.queues[0]!)).toEqual(['1.a']);
        expect(await drain(last.queues[0]!)).toEqual(['0.a', '0.both.a']);
        expect(await drain(parking.queues[0]!)).toEqual(['0.b']);
      });

      it('reports unroutable messages, with and without an id, among many routed messages', async () => {
        const { exchange, queues } = await bound('direct', ['here']);
        const outcomes = await Promise.all(
          Array.from({ length: 120 }, async (_, i) => {
            const message = aMessage(exchange, i % 3 === 0 ? 'nowhere' : 'here', String(i));
            return bus.publish(i % 2 === 0 ? message : { ...message, messageId: `m${i}` }).then(
              () => 'taken',
              (error) => error.code,
            );
          }),
        );
        const expected = outcomes.map((_, i) => (i % 3 === 0 ? 'UNROUTABLE' : 'taken'));
        expect(outcomes).toEqual(expected);
        expect(await drain(queues[0]!)).toHaveLength(80);
      });

      it('rejects a missing exchange without affecting concurrent publishes', async () => {
        const queue = await aQueue();
        const before = put(queue, ...Array.from({ length: 50 }, (_, i) => `before${i}`));
        const missing = bus.publish(aMessage(fresh('missing'), 'a'));
        const after = put(queue, ...Array.from({ length: 50 }, (_, i) => `after${i}`));
        await expect(missing).rejects.toMatchObject({ code: 'UNROUTABLE' });
        await Promise.all([before, after]);
        expect((await drain(queue)).sort()).toEqual(
          Array.from({ length: 50 }, (_, i) => [`before${i}`, `after${i}`])
            .flat()
            .sort(),
        );
      });

      it('preserves the order of one publisher', async () => {
        const queue = await aQueue();
        const bodies = Array.from({ length: 300 }, (_, i) => String(i));
        await put(queue, ...bodies);
        expect(await drain(queue)).toEqual(bodies);
      });

      it('removes headers that the sender may not set', async () => {
        const queue = await aQueue();
        const elsewhere = await aQueue();
        await bus.publish({
          ...aMessage('', queue),
          headers: {
            CC: elsewhere,
            BCC: elsewhere,
            'x-death': 'no',
            'x-first-death-reason': 'no',
            'x-last-death-queue': 'no',
            'x-delivery-count': 9,
            table: { nested: 1 } as unknown as string,
            kept: 'yes',
          },
        });
        const delivery = await bus.get(queue);
        const { 'x-delivery-count': returns = 0, ...headers } = delivery!.message.headers;
        expect({ returns, headers }).toEqual({ returns: 0, headers: { kept: 'yes' } });
        delivery?.ack();
        expect(await bus.get(elsewhere)).toBeUndefined();
      });

      it('rejects an oversized message and stays usable', async () => {
        const queue = await aQueue();
        const tooLarge = { ...aMessage('', queue), body: Buffer.alloc(2 * 1024 * 1024) };
        await expect(bus.publish(tooLarge)).rejects.toMatchObject({ code: 'PAYLOAD_TOO_LARGE' });
        expect(() => bus.send(tooLarge)).toThrow(expect.objectContaining({ code: 'PAYLOAD_TOO_LARGE' }));
        const wide = { ...aMessage('', queue), headers: { wide: 'w'.repeat(9000) } };
        await expect(bus.publish(wide)).rejects.toMatchObject({ code: 'PAYLOAD_TOO_LARGE' });
        const longKey = aMessage('', 'k'.repeat(300));
        await expect(bus.publish(longKey)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
        await put(queue, 'fine');
        expect(await drain(queue)).toEqual(['fine']);
      });
    });

    describe('sending', () => {
      it('delivers, and reports only unroutable mandatory messages', async () => {
        const { exchange, queues } = await bound('direct', ['here']);
        const returned: string[] = [];
        const missing = fresh('missing');
        const off = bus.onReturn((message) => {
          const { exchange: to, routingKey, messageId, type } = message;
          returned.push([to === missing ? 'missing' : to === exchange, routingKey, messageId, type].join(' '));
        });
        const mandatory = { persistent: false, mandatory: true, type: 'question' } as const;
        bus.send({ ...aMessage(exchange, 'here', '1'), ...mandatory, messageId: 'a' });
        bus.send({ ...aMessage(exchange, 'nowhere', '2'), ...mandatory, messageId: 'b' });
        bus.send({ ...aMessage(exchange, 'nowhere', '3'), messageId: 'c' });
        bus.send({ ...aMessage(missing, 'x'), ...mandatory, messageId: 'd' });
        bus.send({ ...aMessage(exchange, 'nowhere', '5'), ...mandatory, messageId: 'e' });
        await eventually(
          () => returned.length,
          (seen) => seen === 3,
        );
        expect([...returned].sort()).toEqual([
          'missing x d question',
          'true nowhere b question',
          'true nowhere e question',
        ]);
        off();
        const arrived = await eventually(
          () => bus.get(queues[0]!),
          (seen) => seen !== undefined,
        );
        expect(text(arrived)).toBe('1');
        arrived?.ack();
      });

      it('delivers everything sent just before it closes', async () => {
        const queue = await aQueue();
        const leaving = await world.connect();
        for (const body of ['1', '2', '3']) leaving.send({ ...aMessage('', queue, body), persistent: false });
        await leaving.close();
        const arrived = [];
        for (let i = 0; i < 3; i++) {
          const delivery = await eventually(
            () => bus.get(queue),
            (seen) => seen !== undefined,
          );
          delivery?.ack();
          arrived.push(text(delivery));
        }
        expect(arrived).toEqual(['1', '2', '3']);
      });
    });

    describe('consuming', () => {
      it('delivers asynchronously, never inside the publish call', async () => {
        const queue = await aQueue();
        let isInside = false;
        const seen: boolean[] = [];
        await bus.consume(queue, { prefetch: 10 }, (delivery) => {
          seen.push(isInside);
          delivery.ack();
        });
        isInside = true;
        const published = put(queue, 'a', 'b');
        isInside = false;
        await published;
        await eventually(
          () => seen,
          () => seen.length === 2,
        );
        expect(seen).toEqual([false, false]);
      });

      it('keeps unsettled deliveries within the prefetch', async () => {
        const queue = await aQueue();
        await put(queue, '1', '2', '3', '4', '5');
        const { deliveries, bodies } = await collect(queue, { prefetch: 2 });
        await eventually(bodies, (seen) => seen.length === 2);
        expect(text(await bus.get(queue))).toBe('3');
        deliveries[0]!.ack();
        await eventually(bodies, (seen) => seen.length === 3);
        deliveries[1]!.ack();
        await eventually(bodies, (seen) => seen.length === 4);
        expect(bodies()).toEqual(['1', '2', '4', '5']);
        for (const delivery of deliveries) delivery.ack();
      });

      it('returns requeued deliveries to the front in the order of their return, marked as redelivered', async () => {
        const queue = await aQueue();
        await put(queue, '1', '2', '3');
        const first = await bus.get(queue);
        const second = await bus.get(queue);
        expect(second?.requeue()).toBe('sent');
        expect(first?.requeue()).toBe('sent');
        await eventually(
          () => bus.inspect(queue),
          (state) => state?.messages === 3,
        );
        const again = await bus.get(queue);
        expect([text(again), again?.message.redelivered]).toEqual(['2', true]);
        again?.ack();
        expect(await drain(queue)).toEqual(['1', '3']);
      });

      it('settles a delivery once', async () => {
        const queue = await aQueue();
        await put(queue, '1', '2');
        const first = await bus.get(queue);
        expect(first?.lost).toBe(false);
        expect([first?.ack(), first?.ack(), first?.requeue()]).toEqual(['sent', 'stale', 'stale']);
        const second = await bus.get(queue);
        expect([second?.requeue(), second?.ack(), second?.reject()]).toEqual(['sent', 'stale', 'stale']);
        expect(await drain(queue)).toEqual(['2']);
      });

      it('acks exactly what was acked, in any order', async () => {
        const queue = await aQueue();
        const bodies = Array.from({ length: 90 }, (_, i) => String(i));
        await put(queue, ...bodies);
        const other = await world.connect();
        const { deliveries } = await collect(queue, { prefetch: 90 }, other);
        await eventually(
          () => deliveries.length,
          (seen) => seen === 90,
        );
        // Three passes: every third in reverse, then requeue every other one, then all the rest but two.
        for (let i = 89; i >= 0; i -= 3) deliveries[i]!.ack();
        await put(queue, 'turn');
        for (let i = 1; i < 90; i += 3) deliveries[i]!.ack();
        await put(queue, 'turn');
        for (let i = 0; i < 90; i += 3) if (i !== 30 && i !== 60) deliveries[i]!.ack();
        await put(queue, 'turn');
        await other.close();
        const left: string[] = [];
        // The other process's deliveries are requeued a moment later.
        await eventually(
          async () => {
            left.push(...(await drain(queue)));
            return left;
          },
          (seen) => seen.length >= 5,
        );
        expect(left.sort()).toEqual(['30', '60', 'turn', 'turn', 'turn']);
      });

      it('removes messages on delivery in no-ack mode', async () => {
        const queue = await aQueue({ kind: 'instance', arguments: {} });
        const { bodies, deliveries } = await collect(queue, { prefetch: 1, noAck: true });
        await put(queue, '1', '2', '3');
        await eventually(bodies, (seen) => seen.length === 3);
        expect(deliveries.map((delivery) => delivery.ack())).toEqual(['sent', 'sent', 'sent']);
        expect(deliveries[0]!.requeue()).toBe('stale');
      });

      it('stops delivering once cancelled, and received messages can still be settled', async () => {
        const queue = await aQueue();
        await put(queue, '1', '2');
        const { deliveries, subscription } = await collect(queue, { prefetch: 1 });
        await eventually(
          () => deliveries.length,
          (seen) => seen === 1,
        );
        await subscription.cancel();
        expect(deliveries[0]!.ack()).toBe('sent');
        await put(queue, '3');
        expect(await drain(queue)).toEqual(['2', '3']);
        expect(deliveries).toHaveLength(1);
        await subscription.cancel();
      });

      it('changes the prefetch of a running subscription, and never exceeds it', async () => {
        const queue = await aQueue();
        await put(queue, ...Array.from({ length: 20 }, (_, i) => String(i)));
        const { deliveries, subscription } = await collect(queue, { prefetch: 2 });
        const arrived = (n: number) =>
          eventually(
            () => deliveries.length,
            (seen) => seen === n,
          );
        await arrived(2);
        await subscription.setPrefetch(5);
        await arrived(5);
        await subscription.setPrefetch(3);
        deliveries[0]!.ack();
        deliveries[1]!.ack();
        // Three are unsettled, which is the maximum.
        expect(text(await bus.get(queue))).toBe('5');
        expect(deliveries).toHaveLength(5);
        deliveries[2]!.ack();
        await arrived(6);
        for (const delivery of deliveries) delivery.ack();
        await arrived(9);
        for (const delivery of deliveries) delivery.ack();
        await arrived(12);
      });

      it('shares a queue between consumers, delivering each message once', async () => {
        const queue = await aQueue();
        const other = await world.connect();
        const seen: string[] = [];
        const held: Delivery[][] = [[], []];
        let isSettling = false;
        for (const [i, process] of [bus, other].entries()) {
          await process.consume(queue, { prefetch: 5 }, (delivery) => {
            seen.push(text(delivery)!);
            if (isSettling) setImmediate(() => delivery.ack());
            else held[i]!.push(delivery);
          });
        }
        const bodies = Array.from({ length: 200 }, (_, i) => String(i));
        await put(queue, ...bodies);
        await eventually(
          () => held.map(({ length }) => length),
          (lengths) => lengths.join() === '5,5',
        );
        isSettling = true;
        for (const delivery of held.flat()) delivery.ack();
        await eventually(
          () => seen.length,
          (length) => length >= 200,
        );
        expect([...seen].sort()).toEqual([...bodies].sort());
        await other.close();
      });

      it('requeues a message whose handler threw, and continues', async () => {
        const queue = await aQueue();
        let calls = 0;
        const done: string[] = [];
        await bus.consume(queue, { prefetch: 1 }, (delivery) => {
          calls += 1;
          if (calls === 1) throw new Error('broken');
          done.push(text(delivery)!);
          delivery.ack();
        });
        await put(queue, '1', '2');
        await eventually(
          () => done.length,
          (seen) => seen === 2,
        );
        expect([...done].sort()).toEqual(['1', '2']);
      });

      it('rejects a missing queue', async () => {
        await expect(bus.consume(fresh('missing'), { prefetch: 1 }, () => {})).rejects.toMatchObject({
          code: 'INVALID_CONFIG',
        });
        await expect(bus.get(fresh('missing'))).rejects.toMatchObject({ code: 'INVALID_CONFIG' });
      });

      it('gets single messages, also concurrently', async () => {
        const queue = await aQueue();
        expect(await bus.get(queue)).toBeUndefined();
        const bodies = Array.from({ length: 30 }, (_, i) => String(i));
        await put(queue, ...bodies);
        const deliveries = await Promise.all(bodies.map(() => bus.get(queue)));
        expect(deliveries.map(text).sort()).toEqual([...bodies].sort());
        for (const delivery of deliveries) expect(delivery?.ack()).toBe('sent');
        expect(await bus.get(queue)).toBeUndefined();
      });
    });

    describe('losing a process or a connection', () => {
      it.each(['close', 'kill'] as const)('redelivers what a process held: %s', async (how) => {
        const queue = await aQueue();
        await put(queue, '1', '2', '3');
        const other = await world.connect();
        const { deliveries } = await collect(queue, { prefetch: 2 }, other);
        await eventually(
          () => deliveries.length,
          (seen) => seen === 2,
        );
        if (how === 'close') await other.close();
        else await world.kill(other);
        const { bodies, deliveries: again } = await collect(queue, { prefetch: 10 });
        await eventually(bodies, (seen) => seen.length === 3);
        expect([...bodies()].sort()).toEqual(['1', '2', '3']);
        expect(again.filter((delivery) => delivery.message.redelivered)).toHaveLength(2);
        for (const delivery of again) delivery.ack();
      });

      it('resumes after a disconnect, and ignores a late ack', async () => {
        const queue = await aQueue();
        const { deliveries, bodies } = await collect(queue, { prefetch: 1 });
        await put(queue, 'A');
        await eventually(bodies, (seen) => seen.length === 1);

        await world.cut(bus);
        await eventually(
          () => deliveries[0]!.lost,
          (lost) => lost,
        );
        await put(queue, 'B');
        await eventually(bodies, (seen) => seen.length === 2);

        expect(deliveries[1]!.message).toMatchObject({ redelivered: true });
        expect(deliveries[0]!.ack()).toBe('stale');
        expect(deliveries[0]!.requeue()).toBe('stale');
        // If the late ack had settled the current delivery, B would arrive now.
        expect(bodies()).toEqual(['A', 'A']);
        deliveries[1]!.ack();
        await eventually(bodies, (seen) => seen.length === 3);
        expect(text(deliveries[2])).toBe('B');
        deliveries[2]!.ack();
      });

      it('restores its instance queue with the same name, bindings and subscription', async () => {
        const exchange = fresh('exchange');
        const queue = fresh('instance');
        const topology: Topology = {
          exchanges: [{ name: exchange, type: 'direct' }],
          queues: [{ name: queue, kind: 'instance' }],
          bindings: [{ exchange, queue, routingKey: 'me' }],
        };
        await bus.declare(topology);
        const { bodies } = await collect(queue, { prefetch: 1, noAck: true });
        const other = await world.connect();
        await other.declare({ ...topology, queues: [], bindings: [] });
        await other.publish(aMessage(exchange, 'me', 'before'));
        await eventually(bodies, (seen) => seen.length === 1);

        await world.cut(bus);
        await eventually(
          () =>
            other.publish(aMessage(exchange, 'me', 'after')).then(
              () => bodies().includes('after'),
              () => false,
            ),
          (arrived) => arrived,
          { withinMs: 30_000 },
        );

        await bus.close();
        await eventually(
          () =>
            other.publish(aMessage(exchange, 'me', 'gone')).then(
              () => 'taken',
              (error) => error.code,
            ),
          (code) => code === 'UNROUTABLE',
        );
        await other.close();
      });

      it('reports its state changes', async () => {
        const states: string[] = [];
        expect(bus.state).toBe('ready');
        const stop = bus.onState((state) => states.push(state));
        await world.cut(bus);
        await eventually(
          () => states,
          (seen) => seen.includes('ready'),
        );
        expect(states[0]).toBe('connecting');
        await eventually(
          () => bus.state,
          (state) => state === 'ready',
        );
        stop();
        const length = states.length;
        await bus.close();
        expect([bus.state, states.length]).toEqual(['closed', length]);
      });

      it('requeues deliveries that are settled while it closes, and does not throw', async () => {
        const queue = await aQueue();
        const other = await world.connect();
        await put(queue, ...Array(40).fill('x'));
        const taken = await Promise.all(Array.from({ length: 40 }, () => other.get(queue)));
        let isClosed = false;
        const closing = other.close().then(() => {
          isClosed = true;
        });
        for (const delivery of taken) {
          delivery!.requeue();
          if (!isClosed) await new Promise((resolve) => setTimeout(resolve, 2));
        }
        await closing;
        const { bodies } = await collect(queue, { prefetch: 100 });
        await eventually(bodies, ({ length }) => length === 40);
      });

      it('rejects every call once closed, and can be closed twice', async () => {
        const queue = await aQueue();
        const states: string[] = [];
        bus.onState((state) => states.push(state));
        await Promise.all([bus.close(), bus.close()]);
        expect(states).toEqual(['closed']);
        const closed = { code: 'CLOSED' };
        await expect(bus.publish(aMessage('', queue))).rejects.toMatchObject(closed);
        await expect(bus.consume(queue, { prefetch: 1 }, () => {})).rejects.toMatchObject(closed);
        await expect(bus.get(queue)).rejects.toMatchObject(closed);
        await expect(bus.declare({ exchanges: [], queues: [], bindings: [] })).rejects.toMatchObject(closed);
        expect(() => bus.send(aMessage('', queue))).toThrow(expect.objectContaining(closed));
      });
    });

    describe('topology', () => {
      it('can be redeclared, and rejects a conflicting declaration', async () => {
        const queue = await aQueue();
        await aQueue({ name: queue });
        await expect(aQueue({ name: queue, arguments: { 'x-delivery-limit': 3 } })).rejects.toMatchObject({
          code: 'INVALID_CONFIG',
        });
        const { exchange } = await bound('topic', []);
        await expect(
          bus.declare({ exchanges: [{ name: exchange, type: 'direct' }], queues: [], bindings: [] }),
        ).rejects.toMatchObject({ code: 'INVALID_CONFIG' });
        await put(queue, 'still here');
        expect(await drain(queue)).toEqual(['still here']);
      });

      it('makes an instance queue exclusive to the process that declared it', async () => {
        const queue = await aQueue({ kind: 'instance', arguments: {} });
        const other = await world.connect();
        await expect(other.consume(queue, { prefetch: 1 }, () => {})).rejects.toMatchObject({ code: 'NOT_SUPPORTED' });
        await expect(other.inspect(queue)).rejects.toMatchObject({ code: 'NOT_SUPPORTED' });
        await other.close();
        expect(await bus.inspect(queue)).toEqual({ messages: 0, consumers: 0 });
      });

      it('counts messages and consumers', async () => {
        const queue = await aQueue();
        expect(await bus.inspect(fresh('missing'))).toBeUndefined();
        await put(queue, '1', '2', '3');
        const { deliveries } = await collect(queue, { prefetch: 1 });
        await eventually(
          () => deliveries.length,
          (seen) => seen === 1,
        );
        const withinMs = features.exactCounts ? 0 : 30_000;
        await eventually(
          () => bus.inspect(queue),
          (seen) => seen?.messages === 2 && seen.consumers === 1,
          { withinMs },
        );
        deliveries[0]!.ack();
      });

      it('counts a holder of messages as a consumer, and the messages behind a fetched message', async () => {
        const queue = await aQueue();
        await put(queue, '1', '2', '3', '4');
        const pulled = await bus.get(queue);
        expect(pulled?.behind).toBe(3);
        const { deliveries, subscription } = await collect(queue, { prefetch: 2 });
        await eventually(
          () => deliveries.length,
          (seen) => seen === 2,
        );
        await subscription.setPrefetch(0);
        const seen = (messages: number, consumers: number) =>
          eventually(
            () => bus.inspect(queue),
            (state) => state?.messages === messages && state.consumers === consumers,
          );
        await seen(1, 2);
        // No capacity for another delivery: the acked message is not replaced.
        for (const delivery of [pulled!, ...deliveries]) delivery.ack();
        await seen(1, 0);
        expect((await bus.get(queue))?.behind).toBe(0);
      });

      it('gives a short-lived consumer the first messages, and leaves the others untouched', async () => {
        const queue = await aQueue();
        await put(queue, '1', '2', '3', '4', '5');
        const fetch = async (count: number) => {
          const deliveries = await consumeOnce(bus, patientClock, queue, count);
          for (const delivery of deliveries) delivery.ack();
          return deliveries.map(({ message }) => [message.body.toString(), message.redelivered]);
        };
        expect(await fetch(2)).toEqual(['1', '2'].map((body) => [body, false]));
        expect(await fetch(3)).toEqual(['3', '4', '5'].map((body) => [body, false]));
        expect(await consumeOnce(bus, systemClock, queue, 2)).toEqual([]);
        await put(queue, '6');
        expect((await bus.get(queue))?.message.redelivered).toBe(false);
      });

      it('inspects many queues concurrently, although some are missing', async () => {
        const queue = await aQueue();
        await put(queue, '1', '2');
        const names = Array.from({ length: 60 }, (_, i) => (i % 3 === 0 ? fresh('missing') : queue));
        const states = await Promise.all(names.map((name) => bus.inspect(name)));
        expect(states.map((state) => state?.messages)).toEqual(names.map((name) => (name === queue ? 2 : undefined)));
      });

      it('removes a queue permanently', async () => {
        const { exchange, queues } = await bound('direct', ['a']);
        await bus.removeQueue(queues[0]!);
        await bus.removeQueue(queues[0]!);
        expect(await bus.inspect(queues[0]!)).toBeUndefined();
        await expect(bus.publish(aMessage(exchange, 'a'))).rejects.toMatchObject({ code: 'UNROUTABLE' });
        await world.cut(bus);
        await eventually(
          () => bus.state,
          (state) => state === 'ready',
        );
        expect(await bus.inspect(queues[0]!)).toBeUndefined();
      });

      it('redeclares its topology after a disconnect, except one-off and forgotten declarations', async () => {
        const other = await world.connect();
        const topologies = ['kept', 'once', 'forgotten'].map((kind) => ({
          exchanges: [],
          queues: [{ name: fresh(kind), kind: 'quorum' as const, arguments: { 'x-delivery-limit': 20 } }],
          bindings: [],
        }));
        const [kept, once, forgotten] = topologies as unknown as [Topology, Topology, Topology];
        await bus.declare(kept);
        await bus.declare(once, 'once');
        await bus.declare(forgotten);
        bus.forget(forgotten);
        const names = topologies.map(({ queues }) => queues[0]!.name);
        for (const queue of names) await other.removeQueue(queue);
        await world.cut(bus);
        await eventually(
          () => other.inspect(names[0]!),
          (seen) => seen !== undefined,
        );
        expect(await Promise.all(names.slice(1).map((queue) => other.inspect(queue)))).toEqual([undefined, undefined]);
        await other.close();
      });

      describe('a tap', () => {
        async function tapped() {
          const [copies, unrouted] = [await bound('fanout', ['']), await bound('fanout', [''])];
          const { exchange, queues } = await bound('topic', ['key'], unrouted.exchange);
          const binding = { exchange, queue: queues[0]!, routingKey: 'key' };
          const taps = [{ ...binding, name: fresh('tap'), unless: 'x-mine', to: copies.exchange }];
          await bus.declare({ exchanges: [], queues: [], bindings: [], taps }, 'once');
          const contents = async () => [await drain(copies.queues[0]!), await drain(unrouted.queues[0]!)];
          return { exchange, binding, taps, contents };
        }

        it('copies only the messages without its header, and the queue gets each once', async () => {
          const { exchange, binding, contents } = await tapped();
          await bus.publish(aMessage(exchange, 'key', 'bare'));
          await bus.publish({ ...aMessage(exchange, 'key', 'mine'), headers: { 'x-mine': true } });
          await bus.publish({ ...aMessage(exchange, 'key', 'other'), headers: { 'x-other': true } });
          await bus.publish(aMessage(exchange, 'elsewhere', 'stray'));
          expect(await drain(binding.queue)).toEqual(['bare', 'mine', 'other']);
          expect(await contents()).toEqual([['bare', 'other'], ['stray']]);
        });

        it.each(['deleted', 'unbound'])(
          'leaves messages to the alternate exchange once its queue is %s',
          async (how) => {
            const { exchange, binding, taps, contents } = await tapped();
            await (how === 'deleted' ? bus.removeQueue(binding.queue) : bus.unbind([binding], taps));
            await bus.publish(aMessage(exchange, 'key', 'late'));
            expect(await contents()).toEqual([[], ['late']]);
          },
        );
      });

      it('unbinds one key, and keeps other bindings', async () => {
        const { exchange, queues } = await bound('topic', ['one']);
        const queue = queues[0]!;
        await bus.declare({ exchanges: [], queues: [], bindings: [{ exchange, queue, routingKey: 'two' }] });
        await bus.unbind([{ exchange, queue, routingKey: 'one' }]);
        await expect(bus.publish({ exchange, routingKey: 'one', body: Buffer.from('1') })).rejects.toMatchObject({
          code: 'UNROUTABLE',
        });
        await bus.publish(aMessage(exchange, 'two', '2'));
        expect((await bus.get(queue))?.message.body.toString()).toBe('2');
      });

      it('redeclares a deleted queue that it declared and consumes from', async () => {
        const { exchange, queues } = await bound('direct', ['a']);
        const { bodies, deliveries } = await collect(queues[0]!, { prefetch: 5 });
        const other = await world.connect();
        await other.removeQueue(queues[0]!);
        await eventually(
          () =>
            other.publish(aMessage(exchange, 'a', 'again')).then(
              () => bodies().length > 0,
              () => false,
            ),
          (arrived) => arrived,
          { withinMs: 30_000 },
        );
        for (const delivery of deliveries) delivery.ack();
        await other.close();
      });

      it('declares its queue again if that was removed before the first consumer', async () => {
        const { exchange, queues } = await bound('direct', ['a']);
        const other = await world.connect();
        await other.removeQueue(queues[0]!);
        const { bodies, deliveries } = await collect(queues[0]!, { prefetch: 5 });
        await other.publish(aMessage(exchange, 'a', 'again'));
        await eventually(bodies, (seen) => seen.length === 1);
        deliveries[0]!.ack();
        await other.close();
      });

      it('resubscribes when a queue is removed and redeclared', async () => {
        const other = await world.connect();
        const queue = await aQueue({}, other);
        const { bodies, deliveries } = await collect(queue, { prefetch: 5 });
        await put(queue, 'old');
        await eventually(bodies, (seen) => seen.length === 1);
        await other.removeQueue(queue);
        // If the queue is redeclared within milliseconds, RabbitMQ 3.10 attaches the old consumer to it, and that
        // consumer starves.
        await world.missed(bus, queue);
        await aQueue({ name: queue }, other);
        await other.publish(aMessage('', queue, 'new'));
        await eventually(bodies, (seen) => seen.length === 2);
        expect(text(deliveries[1])).toBe('new');
        deliveries[1]!.ack();
        await other.close();
      });
    });

    describe('dead letters', () => {
      it('sends expired messages to the dead-letter exchange', async () => {
        const graves = await bound('topic', ['task.#']);
        const queue = await aQueue({
          arguments: {
            'x-delivery-limit': 20,
            'x-message-ttl': 50,
            'x-dead-letter-exchange': graves.exchange,
            'x-dead-letter-strategy': 'at-least-once',
            'x-overflow': 'reject-publish',
          },
        });
        const exchange = fresh('exchange');
        await bus.declare({
          exchanges: [{ name: exchange, type: 'direct' }],
          queues: [],
          bindings: [{ exchange, queue, routingKey: 'task.a' }],
        });
        await bus.publish({ ...aMessage(exchange, 'task.a', 'late'), messageId: 'id', headers: { kept: 1 } });
        const dead = await eventually(
          () => bus.get(graves.queues[0]!),
          (seen) => seen !== undefined,
        );
        expect(dead?.message).toMatchObject({
          exchange: graves.exchange,
          routingKey: 'task.a',
          messageId: 'id',
          headers: { kept: 1, 'x-first-death-reason': 'expired', 'x-first-death-queue': queue },
        });
        dead?.ack();
      });

      it('sends a rejected delivery intact to the dead-letter exchange', async () => {
        const graves = await bound('topic', ['rejected']);
        const queue = await aQueue({
          arguments: {
            'x-delivery-limit': 20,
            'x-dead-letter-exchange': graves.exchange,
            'x-dead-letter-routing-key': 'rejected',
            'x-dead-letter-strategy': 'at-least-once',
            'x-overflow': 'reject-publish',
          },
        });
        await bus.publish({ ...aMessage('', queue, 'bad'), headers: { kept: 1 } });
        expect((await bus.get(queue))?.reject()).toBe('sent');
        const dead = await eventually(
          () => bus.get(graves.queues[0]!),
          (seen) => seen !== undefined,
        );
        expect(text(dead)).toBe('bad');
        expect(dead?.message.headers).toMatchObject({ kept: 1, 'x-first-death-reason': 'rejected' });
        dead?.ack();
        expect(await bus.get(queue)).toBeUndefined();
      });

      it('counts every return of a message, whether or not it has failed', async () => {
        const queue = await aQueue();
        const counts: number[] = [];
        await bus.consume(queue, { prefetch: 1 }, (delivery) => {
          counts.push(returnsOf(delivery.message));
          if (counts.length === 4) delivery.ack();
          else delivery.requeue(counts.length === 2 ? 'failed' : undefined);
        });
        await put(queue, 'A');
        await eventually(
          () => counts.length,
          (length) => length === 4,
        );
        expect(counts).toEqual([0, 1, 2, 3]);
      });

      it('gives up after the delivery limit, and no sooner', async () => {
        const graves = await bound('topic', ['given-up']);
        const queue = await aQueue({
          arguments: {
            'x-delivery-limit': 3,
            'x-dead-letter-exchange': graves.exchange,
            'x-dead-letter-routing-key': 'given-up',
            'x-dead-letter-strategy': 'at-least-once',
            'x-overflow': 'reject-publish',
          },
        });
        let deliveries = 0;
        await bus.consume(queue, { prefetch: 1 }, (delivery) => {
          deliveries += 1;
          delivery.requeue('failed');
        });
        await put(queue, 'poison');
        const dead = await eventually(
          () => bus.get(graves.queues[0]!),
          (seen) => seen !== undefined,
        );
        expect(text(dead)).toBe('poison');
        expect(dead?.message.headers['x-first-death-reason']).toBe('delivery_limit');
        expect(deliveries).toBe(4);
        dead?.ack();
      });
    });
  });
}
