// The delay ladder on any bus: each message waits as long as its path specifies, regardless of earlier messages, and a
// message whose destination is gone blocks no others.

import type { Bus } from '../../../src/base/bus/port.js';
import {
  baseTopology,
  capabilityTopology,
  deadLetterQueue,
  delayQueues,
  ladderEntrance,
  ladderTopology,
  plainKey,
  taskKey,
  taskQueue,
  unroutedQueue,
} from '../../../src/base/bus/topology.js';
import { eventually } from '../../support/eventually.js';

export function testLadder(
  name: string,
  open: () => Promise<{ bus: Bus; prefix: string; close(): Promise<void> }>,
): void {
  describe(`the delay ladder on ${name}`, () => {
    let bus: Bus;
    let prefix: string;
    let close: () => Promise<void>;
    beforeAll(async () => {
      ({ bus, prefix, close } = await open());
      await bus.declare(baseTopology(prefix));
      await bus.declare(capabilityTopology(prefix, 'work'));
      await bus.declare(ladderTopology(prefix));
    });
    afterAll(() => close());

    const enter = (ms: number, body: string, capability = 'work') =>
      bus.publish({ ...ladderEntrance(prefix, ms, taskKey(capability, 2)), body: Buffer.from(body) });

    it('returns each message after its own delay', async () => {
      const delays = [1600, 1400, 1100, 900, 700, 600, 400, 300, 200, 100];
      const arrived: { asked: number; after: number; key: string }[] = [];
      const started = performance.now();
      const subscription = await bus.consume(taskQueue(prefix, 'work', 2), { prefetch: 100 }, (delivery) => {
        const [asked, entered] = delivery.message.body.toString().split(' ').map(Number) as [number, number];
        arrived.push({ asked, after: performance.now() - started - entered, key: delivery.message.routingKey });
        delivery.ack();
      });
      for (const ms of delays) await enter(ms, `${ms} ${performance.now() - started}`);
      await eventually(
        () => arrived.length,
        (count) => count === delays.length,
      );
      await subscription.cancel();
      expect(arrived.map(({ asked }) => asked).sort((a, b) => b - a)).toEqual(delays);
      for (const { asked, after, key } of arrived) {
        expect(plainKey(key)).toBe('task.work.p2');
        // RabbitMQ uses the system clock, which may jump forward a few milliseconds.
        expect(after).toBeGreaterThanOrEqual(asked - 20);
      }
    });

    it('parks a message without a destination queue, and continues with the others', async () => {
      for (let i = 0; i < 20; i++) await enter(200, 'dead', 'nobody');
      for (let i = 0; i < 5; i++) await enter(300, 'alive');
      const back: string[] = [];
      await eventually(
        async () => {
          const delivery = await bus.get(taskQueue(prefix, 'work', 2));
          if (delivery !== undefined) back.push(delivery.message.body.toString());
          delivery?.ack();
          return back.length;
        },
        (count) => count === 5,
      );
      expect(back).toEqual(Array(5).fill('alive'));
      const parked: string[] = [];
      await eventually(
        async () => {
          const delivery = await bus.get(unroutedQueue(prefix));
          if (delivery !== undefined) parked.push(plainKey(delivery.message.routingKey));
          delivery?.ack();
          return parked.length;
        },
        (count) => count === 20,
      );
      expect(new Set(parked)).toEqual(new Set(['task.nobody.p2']));
    });

    it('does not count as a death: a message that fails later is dead-lettered from its work queue', async () => {
      await enter(300, 'tried');
      const queue = taskQueue(prefix, 'work', 2);
      const tried = await eventually(
        () => bus.get(queue),
        (delivery) => delivery !== undefined,
      );
      tried!.reject();
      const dead = await eventually(
        () => bus.get(deadLetterQueue(prefix, 'work')),
        (delivery) => delivery !== undefined,
      );
      dead!.ack();
      const { headers, routingKey } = dead!.message;
      expect(plainKey(routingKey)).toBe('task.work.p2');
      expect(headers).toMatchObject({ 'x-first-death-queue': queue, 'x-first-death-reason': 'rejected' });
      expect(plainKey(String(headers['x-first-death-key']))).toBe('task.work.p2');
      expect(headers['x-first-death-time']).toEqual(expect.any(Number));
    });

    it('passes through each queue on its path once, and blocks no other message', async () => {
      await enter(1_000 * 3600, 'long');
      const depths = async () =>
        Promise.all(delayQueues(prefix).map(async (queue) => (await bus.inspect(queue))?.messages));
      const waiting = await eventually(depths, (found) => found.some((count) => count === 1));
      expect(waiting).toEqual(delayQueues(prefix).map((_, level) => (level === 15 ? 1 : 0)));
      await enter(100, 'short');
      const back = await eventually(
        () => bus.get(taskQueue(prefix, 'work', 2)),
        (delivery) => delivery !== undefined,
      );
      expect(back!.message.body.toString()).toBe('short');
      back!.ack();
    });
  });
}
