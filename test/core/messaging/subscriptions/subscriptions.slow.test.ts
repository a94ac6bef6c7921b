// What a subscriber observes: retries, order, bounds, schemas, patterns and shutdown.
import * as fc from 'fast-check';
import { z } from 'zod';
import { deleteSubscription, listSubscriptions } from '../../../../src/core/messaging/subscriptions/operate.js';
import { subscribe } from '../../../../src/core/messaging/subscriptions/subscribe.js';
import {
  agent,
  type Client,
  capability,
  deliveryOf,
  NonRetryableError,
  type TopicEvent,
  topic,
} from '../../../../src/index.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { caseCount } from '../../../support/seeds.js';
import { VirtualFleet } from '../../../support/virtual-fleet.js';

let fleet: VirtualFleet;
let client: Client;
beforeEach(async () => {
  fleet = new VirtualFleet();
  client = await fleet.connect();
});

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const publishAll = (data: readonly unknown[]) => Promise.all(data.map((one) => client.publish('order.paid', one)));
const deadEvents = () => fleet.broker.messagesIn('muster.dlq.unknown').map(({ body }) => JSON.parse(String(body)).data);

const plans = fc.record({
  concurrency: fc.constantFrom(1, 3),
  events: fc.array(fc.record({ failures: fc.nat(3), ms: fc.nat(200) }), { minLength: 1, maxLength: 10 }),
  faults: fc.array(fc.record({ afterMs: fc.nat(500), kind: fc.constantFrom('cut', 'deploy') }), { maxLength: 3 }),
});

it('handles each event or makes it a dead letter, whatever cuts, deployments and failures occur', () =>
  fc.assert(
    fc.property(plans, async ({ concurrency, events, faults }) => {
      fleet = new VirtualFleet();
      client = await fleet.connect();
      const done: number[] = [];
      let running = 0;
      let peak = 0;
      const start = async (): Promise<Client> => {
        const subscriber = await fleet.connect('billing');
        const handler = async (event: TopicEvent): Promise<void> => {
          const n = event.data as number;
          peak = Math.max(peak, ++running);
          await fleet.sleep(events[n]!.ms);
          running -= 1;
          if (deliveryOf(event).attempt <= events[n]!.failures) throw new Error('the database is down');
          done.push(n);
        };
        await subscriber.subscribe('order.*', handler, { durable: 'billing', concurrency, retry: { max_attempts: 3 } });
        return subscriber;
      };
      let subscriber = await fleet.until(start());
      await publishAll(range(events.length));
      for (const { afterMs, kind } of faults) {
        await fleet.pass(afterMs);
        if (kind === 'cut') await fleet.until(fleet.outage(subscriber, 100));
        else {
          // A process knows what it has handled, but its successor does not until the broker has its acknowledgement.
          await fleet.until(() => running === 0 || !faults.some((fault) => fault.kind === 'cut'));
          const old = subscriber;
          subscriber = await fleet.until(start());
          await fleet.until(old.close());
        }
      }
      await fleet.until(() => new Set([...done, ...deadEvents()]).size === events.length);
      await fleet.pass(2000);
      const handled = range(events.length).filter((n) => events[n]!.failures < 3);
      const isMixed = new Set(faults.map(({ kind }) => kind)).size > 1;
      const effects = isMixed ? [...new Set(done)] : done;
      expect(concurrency === 1 ? effects : effects.toSorted((a, b) => a - b)).toEqual(handled);
      expect(new Set(deadEvents())).toEqual(new Set(range(events.length).filter((n) => !handled.includes(n))));
      if (concurrency === 1 || faults.every(({ kind }) => kind === 'cut'))
        expect(peak).toBeLessThanOrEqual(concurrency);
    }),
    { numRuns: caseCount(250) },
  ));

describe('a durable subscription', () => {
  it('outlasts an outage of two minutes by default, and other events pass the failing one', async () => {
    const done: unknown[] = [];
    const until = fleet.clock.now() + 120_000;
    const handler = ({ data }: TopicEvent): void => {
      if (data !== 'good' && fleet.clock.now() < until) throw new Error('the database is down');
      done.push(data);
    };
    const steady = await fleet.connect();
    Object.assign(steady.instance.ports, { random: () => 0.5 });
    await steady.subscribe('order.*', handler, { durable: 'billing', concurrency: 2 });
    await publishAll([1, 2, 3, 'good']);
    await fleet.until(() => done.includes('good'), 1000);
    await fleet.until(() => done.length === 4, 200_000);
  });

  it('retries in the process where it may not use the delay ladder', async () => {
    const restricted = await fleet.connect('billing', { MUSTER_TOPOLOGY: 'check' });
    const attempts: number[] = [];
    const handler = (event: TopicEvent): void => {
      if (attempts.push(deliveryOf(event).attempt) < 3) throw new Error('not yet');
    };
    await restricted.subscribe('order.*', handler, { durable: 'billing' });
    await publishAll([1]);
    await fleet.until(() => attempts.length === 3);
    expect([attempts, fleet.broker.hasQueue('muster.delay.0')]).toEqual([[1, 2, 3], false]);
  });

  it('retries after any error that the handler has not declared final', async () => {
    const calls: unknown[] = [];
    const handler = async ({ data }: TopicEvent): Promise<void> => {
      calls.push(data);
      if (data === 'final') throw new NonRetryableError('a bug');
      if (data === 'listed') throw Object.assign(new Error('gone'), { code: 'GONE' });
      await client.publish('Not a topic', null);
    };
    await client.subscribe('order.*', handler, { durable: 'b', retry: { max_attempts: 2, never_retry: ['GONE'] } });
    await publishAll(['final', 'listed', 'nested']);
    await fleet.until(() => deadEvents().length === 3);
    expect(calls).toEqual(['final', 'listed', 'nested', 'nested']);
  });

  it('adds a pattern, and with `replace` removes the others', async () => {
    const heard: string[] = [];
    const subscribe = (pattern: string, replace?: boolean) =>
      client.subscribe(pattern, ({ event }) => void heard.push(event), { durable: 'billing', replace });
    const hear = async (): Promise<string[]> => {
      for (const name of ['a', 'b', 'c']) await client.publish(name, null);
      await fleet.pass(100);
      return heard.splice(0);
    };
    await (await subscribe('a')).cancel();
    const second = await subscribe('b');
    expect(await hear()).toEqual(['a', 'b']);
    await second.cancel();
    await subscribe('c', true);
    await fleet.until(fleet.outage(client, 100));
    expect(await hear()).toEqual(['c']);
    expect(await listSubscriptions(client.instance)).toEqual([
      { name: 'billing', patterns: ['c'], backlog: 0, attended: true },
    ]);
  });

  it('returns to the index after Redis has lost it', async () => {
    await client.subscribe('order.*', () => undefined, { durable: 'billing' });
    await client.instance.ports.subscriptions.remove('billing');
    await fleet.pass(31_000);
    expect(await listSubscriptions(client.instance)).toMatchObject([{ name: 'billing', patterns: ['order.*'] }]);
  });

  it('loses only the event that crashes its subscriber', async () => {
    await (await client.subscribe('order.*', () => undefined, { durable: 'billing' })).cancel();
    await publishAll(range(5));
    const done = new Set<unknown>();
    while (deadEvents().length === 0) {
      const { instance } = await fleet.connect('billing');
      let hasCrashed = false;
      const handler = async ({ data }: TopicEvent): Promise<void> => {
        if (data === 0 && !hasCrashed) fleet.broker.kill(instance.ports.bus);
        hasCrashed ||= data === 0;
        await fleet.sleep(10);
        if (!hasCrashed) done.add(data);
      };
      await subscribe(instance, ['order.*'], handler, { durable: 'billing' });
      await fleet.until(() => hasCrashed);
      await fleet.until(instance.close());
    }
    expect([deadEvents(), [...done].sort()]).toEqual([[0], [1, 2, 3, 4]]);
  });

  it('is deleted only by force while an event waits for its retry', async () => {
    const fail = () => Promise.reject(Object.assign(new Error('down'), { retryAfterMs: 60_000 }));
    const subscription = await client.subscribe('order.*', fail, { durable: 'billing' });
    await publishAll([1]);
    await fleet.pass(1000);
    await subscription.cancel();
    await expect(deleteSubscription(client.instance, 'billing', false)).rejects.toThrow('waits for its retry');
  });

  it('with a concurrency of 1 moves to a standby when its subscriber dies', async () => {
    const heard: string[] = [];
    const [ann, bob] = [await fleet.connect('ann'), await fleet.connect('bob')];
    const options = { durable: 'billing', concurrency: 1 };
    await ann.subscribe('order.*', ({ data }) => new Promise(() => heard.push(`ann ${data}`)), options);
    await bob.subscribe('order.*', ({ data }) => void heard.push(`bob ${data}`), options);
    await publishAll([1, 2]);
    await fleet.pass(5000);
    expect(heard).toEqual(['ann 1']);
    fleet.broker.kill(ann.instance.ports.bus);
    await ann.instance.close();
    await fleet.until(() => heard.length === 3);
    expect(heard).toEqual(['ann 1', 'bob 1', 'bob 2']);
  });
});

describe('dead letters of events', () => {
  async function withDeadLetters(count: number) {
    await fleet.manager();
    const state = { isFixed: false, ids: [] as string[], others: 0 };
    await client.subscribe('order.*', () => void state.others++, { durable: 'mail' });
    const handler = (event: TopicEvent): void => {
      state.ids.push(deliveryOf(event).id);
      if (!state.isFixed) throw new Error('no such column');
    };
    const billing = await client.subscribe('order.*', handler, { durable: 'billing', retry: { max_attempts: 2 } });
    await publishAll(range(count));
    await fleet.until(async () => (await client.instance.ports.letters.count()) === count);
    return { state, billing, letters: await DeadLetters.of(client.instance) };
  }

  it('name their subscription, error and attempts, and are grouped', async () => {
    const { letters } = await withDeadLetters(2);
    const [letter] = await fleet.until(letters.select({ subscription: 'billing' }));
    expect(letter).toMatchObject({
      subscription: 'billing',
      routing_key: 'event.order.paid',
      reason: 'attempts_exhausted',
      error: { message: 'no such column' },
      attempts: 2,
      history: [{ attempt: 1 }, { attempt: 2 }],
    });
    expect(await fleet.until(letters.select({ subscription: 'mail' }))).toEqual([]);
    expect(await fleet.until(letters.groups({}))).toMatchObject([
      { count: 2, subscriptions: ['billing'], changed: [] },
    ]);
  });

  it('are logged with their topic and id', async () => {
    await withDeadLetters(1);
    expect(fleet.seen('subscription.gave_up')[0]).toMatchObject({ topic: 'order.paid', id: expect.any(String) });
  });

  it('are replayed to their subscription only, under their ids, once the canary has passed', async () => {
    const { letters, state } = await withDeadLetters(3);
    const replay = () => fleet.until(letters.replay({ filter: {}, canary: 1 }));
    expect(await replay()).toMatchObject({ redriven: 1, stopped: 'canary', canary: { failed: 1 } });
    await fleet.until(async () => (await client.instance.ports.letters.count()) === 3);
    const ids = new Set(state.ids.splice(0));
    state.isFixed = true;
    expect(await replay()).toMatchObject({ redriven: 3, refused: [], canary: { completed: 1 } });
    await fleet.pass(1000);
    expect([state.ids.sort(), state.others]).toEqual([[...ids].sort(), 3]);
  });

  it('stay if their subscription was deleted', async () => {
    const { letters, billing } = await withDeadLetters(1);
    await billing.cancel();
    await client.instance.ports.bus.removeQueue('muster.sub.billing');
    const { refused } = await fleet.until(letters.replay({ filter: {} }));
    expect([refused[0]?.code, await client.instance.ports.letters.count()]).toEqual(['SUBSCRIPTION_NOT_FOUND', 1]);
  });
});

describe('a subscription without a name', () => {
  it('keeps the order with a concurrency of 1', async () => {
    const done: unknown[] = [];
    const handler = ({ data }: TopicEvent) => fleet.sleep(100 - 10 * Number(data)).then(() => void done.push(data));
    await client.subscribe('order.*', handler, { concurrency: 1 });
    await publishAll(range(10));
    await fleet.until(() => done.length === 10);
    expect(done).toEqual(range(10));
  });

  it('reports the events that exceed its memory', async () => {
    let handled = 0;
    await client.subscribe('order.*', () => fleet.sleep(100).then(() => void handled++), { concurrency: 1 });
    const data = 'x'.repeat(1_000_000);
    for (const _ of range(80)) await client.publish('order.paid', data);
    await fleet.until(() => handled + fleet.dropped('overflow') === 80);
    expect(handled).toBe(68);
  });

  it('reports a lost connection', async () => {
    await client.subscribe('order.*', () => undefined);
    await fleet.until(fleet.outage(client, 100));
    expect(fleet.seen('message.dropped')).toMatchObject([{ kind: 'event', name: 'order.*', reason: 'disconnected' }]);
  });

  it('refuses the options of a durable one', async () => {
    for (const options of [{ retry: {} }, { replace: true }, { concurrency: 0 }])
      await expect(client.subscribe('a', () => undefined, options)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  });
});

describe('a declared topic', () => {
  const paid = topic('order.paid', { data: z.object({ at: z.date(), cents: z.int().default(0) }) });

  it('types both ends, and restores dates', async () => {
    const heard: { at: Date; cents: number }[] = [];
    await client.subscribe(paid, ({ data }) => void heard.push(data));
    await client.publish(paid, { at: new Date(5) });
    // @ts-expect-error: `at` must be a date.
    await expect(client.publish(paid, { at: 5 })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    await fleet.until(() => heard.length > 0);
    expect(heard).toEqual([{ at: new Date(5), cents: 0 }]);
  });

  it.each([1, 32])(
    'that a deployment adds waits for the new release, with a concurrency of %d',
    async (concurrency) => {
      const [paid, refunded] = ['order.paid', 'order.refunded'].map((name) => topic(name, { data: z.int() }));
      const heard: number[] = [];
      const options = { durable: 'billing', concurrency, replace: true };
      const old = await client.subscribe(paid!, () => undefined, options);
      const newer = await fleet.connect('billing');
      await newer.subscribe([paid!, refunded!], ({ data }) => void heard.push(data), options);
      for (const n of range(6)) await client.publish(refunded!, n);
      await fleet.pass(2000);
      await fleet.until(old.cancel());
      await fleet.until(() => heard.length === 6);
      expect(deadEvents()).toEqual([]);
    },
  );

  it('is refused under the name of a handler for other topics', async () => {
    await client.subscribe('user.created', () => undefined, { durable: 'api' });
    const second = client.subscribe(topic('user.deleted', { data: z.int() }), () => undefined, { durable: 'api' });
    await expect(second).rejects.toThrow('Give each its own name');
  });

  it('makes invalid data a dead letter without calling the handler', async () => {
    const handler = jest.fn();
    await client.subscribe(paid, handler, { durable: 'billing' });
    await publishAll([{ at: 'never' }]);
    const [{ headers }] = (await fleet.until(
      () => deadEvents().length > 0 && fleet.broker.messagesIn('muster.dlq.unknown'),
    )) as never[] & [{ headers: object }];
    expect(headers).toMatchObject({ 'x-muster-reason': 'invalid_input', 'x-muster-attempts': 1 });
    expect(handler).not.toHaveBeenCalled();
  });
});

describe('publish()', () => {
  it('takes a burst above the buffer of the bus, in order', async () => {
    const heard: unknown[] = [];
    await client.subscribe('order.*', ({ data }) => void heard.push(data));
    await fleet.until(publishAll(range(12_000)));
    await fleet.until(() => heard.length === 12_000);
    expect(heard).toEqual(range(12_000));
  });

  it('rejects all events of a burst within one timeout while the broker is unavailable', async () => {
    fleet.broker.disconnect(client.instance.ports.bus);
    const ends = await fleet.until(Promise.allSettled(range(2000).map((n) => client.publish('a', n))), 11_000);
    expect(new Set(ends.map(({ status }) => status))).toEqual(new Set(['rejected']));
  });
});

describe('stopping', () => {
  const listeners = {
    durable: (on: Client, handler: () => Promise<void>) =>
      on.subscribe('order.*', handler, { durable: 'billing' }).then(() => publishAll([1])),
    transient: (on: Client, handler: () => Promise<void>) =>
      on.subscribe('order.*', handler).then(() => publishAll([1])),
    async thread(on: Client, handler: () => Promise<void>) {
      await on.threads.listen(handler);
      const other = await fleet.connect('other', { MUSTER_ACTOR: 'other' });
      await (await other.threads.open('Release', { with: [on.identity] })).send('Ready?');
    },
    async vote(on: Client, handler: () => Promise<void>) {
      await on.votes.answer(() => handler().then(() => undefined));
      await client.votes.open('Merge?', { voters: [on.identity] });
    },
  };
  const owners = {
    client: () => fleet.connect('billing'),
    agent: async () =>
      (
        await agent(
          'billing',
          capability('x').handle(() => null),
        ).start(await fleet.connect())
      ).client,
  };

  it.each(Object.keys(listeners).flatMap((kind) => Object.keys(owners).map((owner) => [owner, kind])))(
    'a %s waits for its %s listener, which can still publish',
    async (owner, kind) => {
      const on = await fleet.until(owners[owner as 'client']());
      const steps: string[] = [];
      const handler = async (): Promise<void> => {
        steps.push('began');
        await fleet.sleep(5000);
        await on.publish('mail.sent', null);
        steps.push('ended');
      };
      await fleet.until<unknown>(listeners[kind as 'durable'](on, handler));
      await fleet.until(() => steps.length > 0);
      await fleet.until(on.close());
      expect(steps).toEqual(['began', 'ended']);
    },
  );

  it('aborts a handler after MUSTER_DRAIN_MS, and its event stays', async () => {
    const hasty = await fleet.connect('billing', { MUSTER_DRAIN_MS: '1000' });
    let signal: AbortSignal | undefined;
    const handler = (event: TopicEvent) => new Promise<void>(() => ({ signal } = deliveryOf(event)));
    await hasty.subscribe('order.*', handler, { durable: 'billing' });
    await publishAll([1]);
    await fleet.until(() => signal);
    await fleet.until(hasty.close(), 1100);
    expect([signal!.aborted, fleet.broker.messagesIn('muster.sub.billing').length]).toEqual([true, 1]);
  });

  it('does not make handlers that cancel their own subscription wait for each other', async () => {
    let ended = 0;
    const handler = async (): Promise<void> => {
      await fleet.sleep(100);
      await subscription.cancel();
      ended += 1;
    };
    const subscription = await client.subscribe('order.*', handler, { durable: 'billing' });
    await publishAll([1, 2]);
    await fleet.until(() => ended === 2, 1000);
    await fleet.until(client.close());
    expect(fleet.broker.messagesIn('muster.sub.billing')).toEqual([]);
  });
});
