// The bus on a real broker whose quorum queue stops responding. A proxy drops confirms, and the bus runs on virtual time.
import { randomBytes } from 'node:crypto';
import { openBus } from '../../src/base/bus/bus.js';
import type { Bus } from '../../src/base/bus/port.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import { AmqpProxy, isConfirm } from '../support/amqp-proxy.js';
import { eventually } from '../support/eventually.js';
import { sharedAmqpUrl } from '../support/shared-servers.js';

const url = sharedAmqpUrl();
const [queue, healthy] = ['stalled', 'healthy'].map((name) => `t-${randomBytes(6).toString('hex')}.${name}`) as [
  string,
  string,
];
let clock: ManualClock;
let proxy: AmqpProxy;
let bus: Bus;

beforeEach(async () => {
  clock = new ManualClock();
  proxy = await AmqpProxy.start(url);
  bus = await openBus({ urls: [proxy.url], name: 'stalled', clock });
  const queues = [queue, healthy].map((name) => ({ name, kind: 'quorum' as const, arguments: {} }));
  await bus.declare({ exchanges: [], queues, bindings: [] });
});
afterEach(async () => {
  proxy.judge(undefined);
  proxy.heal();
  for (const name of [queue, healthy]) await bus.removeQueue(name);
  await advanceUntil(bus.close());
  await proxy.stop();
});

const publish = (id: string, to = queue): Promise<string> =>
  bus.publish({ exchange: '', routingKey: to, messageId: id, body: Buffer.from(id) }).then(
    () => 'confirmed',
    (error) => error.code,
  );

/** Advances the clock in steps, with a round trip to the broker after each. */
async function advance(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 250) {
    clock.advance(250);
    await bus.inspect(healthy);
  }
}

async function advanceUntil<T>(promise: Promise<T>): Promise<T> {
  const timer = setInterval(() => clock.advance(10), 10);
  return promise.finally(() => clearInterval(timer));
}

/** Counts the publishes that reach the proxy. Confirms are lost while `drops` returns true. */
function dropConfirms(drops: () => boolean): { publishes: number } {
  const seen = { publishes: 0 };
  proxy.judge((unit, way) => {
    if (unit.method === 'basic.publish') seen.publishes += 1;
    return isConfirm(unit, way) && drops() ? 'swallow' : 'pass';
  });
  return seen;
}

describe('a publishing channel without confirms', () => {
  it('is replaced if the queue confirms on another channel, although other queues still confirm', async () => {
    let isDropping = true;
    let dropped = 0;
    const seen = dropConfirms(() => isDropping && ++dropped > 0);
    const stalled: Promise<string>[] = [];
    for (const id of ['a', 'b']) {
      stalled.push(publish(id));
      await eventually(
        () => dropped,
        (count) => count === stalled.length,
      );
    }
    isDropping = false;
    await advance(1500);
    expect(await publish('other', healthy)).toBe('confirmed');
    await advance(1000);
    expect(await advanceUntil(Promise.all(stalled))).toEqual(['confirmed', 'confirmed']);
    expect(seen.publishes).toBe(5);
    expect(bus.state).toBe('ready');
  });

  it('copies only one message if the queue confirms on no channel', async () => {
    const seen = dropConfirms(() => true);
    const stalled = ['a', 'b', 'c'].map((id) => publish(id));
    await advance(2500);
    await eventually(
      () => seen.publishes,
      (count) => count > 3,
    );
    await advance(7750);
    expect(await Promise.all(stalled)).toEqual(Array(3).fill('CONFIRM_TIMEOUT'));
    expect(seen.publishes).toBe(4);
  });

  it('is replaced after a full window has timed out, and reports the timeout', async () => {
    const reported: string[] = [];
    bus.onConfirmTimeout!(({ routingKey }) => reported.push(routingKey));
    let isDropping = true;
    dropConfirms(() => isDropping);
    const stalled = Array.from({ length: 1200 }, (_, n) => publish(`m${n}`));
    await advance(10_250);
    expect(await Promise.all(stalled)).not.toContain('confirmed');
    isDropping = false;
    expect([await advanceUntil(publish('later')), reported[0]]).toEqual(['confirmed', queue]);
  });

  it('lets messages for other queues pass a full window', async () => {
    let isDropping = true;
    const seen = dropConfirms(() => isDropping);
    const stalled = Array.from({ length: 1200 }, (_, n) => publish(`m${n}`));
    const other = publish('other', healthy);
    await advance(2500);
    // The window, the probe, and the other queue's message.
    await eventually(
      () => seen.publishes,
      (count) => count === 1002,
    );
    expect(await eventually(() => bus.get(healthy), Boolean)).toMatchObject({
      message: { messageId: 'other' },
    });
    await advance(8000);
    isDropping = false;
    await Promise.all([...stalled, other]);
  });

  it('is not probed during a broker alarm, nor in the first two seconds after it', async () => {
    let dropped = 0;
    const seen = dropConfirms(() => ++dropped === 1);
    const alarm = (isOn: boolean) => {
      proxy.announceAlarm(isOn);
      return eventually(
        () => bus.state,
        (state) => state === (isOn ? 'blocked' : 'ready'),
      );
    };
    const stalled = publish('a');
    await eventually(
      () => dropped,
      (count) => count === 1,
    );
    await alarm(true);
    await advance(4000);
    await alarm(false);
    await advance(1500);
    expect(seen.publishes).toBe(1);
    await advance(1000);
    expect(await advanceUntil(stalled)).toBe('confirmed');
  });

  it('is kept if the broker is only slow, and nothing is copied', async () => {
    await publish('first');
    const seen = dropConfirms(() => false);
    proxy.hold('to-client');
    const stalled = publish('a');
    await eventually(
      () => seen.publishes,
      (count) => count === 1,
    );
    // A round trip through the queue, so that the confirm of 'a' precedes the response to the probe's channel.open.
    const direct = await openBus({ urls: [url], name: 'direct' });
    await direct.publish({ exchange: '', routingKey: queue, body: Buffer.alloc(0) });
    await direct.close();
    for (let i = 0; i < 100; i++) clock.advance(50);
    proxy.heal();
    expect(await stalled).toBe('confirmed');
    await advance(1000);
    expect(seen.publishes).toBe(1);
  });
});
