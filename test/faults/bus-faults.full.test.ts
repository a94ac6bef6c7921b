// The Bus under broker crashes, broken connections and full queues. It uses a private broker, since the
// shared one must not be killed.
import { randomBytes } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type BusOptions, openBus } from '../../src/base/bus/bus.js';
import type { Bus, Delivery, Topology } from '../../src/base/bus/port.js';
import { capabilityTopology } from '../../src/base/bus/topology.js';
import { systemClock } from '../../src/base/time/clock.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import { capability } from '../../src/core/worker/capability.js';
import { RoundRobin } from '../../src/core/worker/intake/round-robin.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { strangerAt } from '../support/amqp.js';
import { AmqpProxy, type AmqpUnit } from '../support/amqp-proxy.js';
import { eventually } from '../support/eventually.js';
import { areOnDisk } from '../support/on-disk.js';
import { hasRabbitmqctl, rabbitmqctlOf } from '../support/rabbitmqctl.js';
import { itUnless, missingProgram } from '../support/skip.js';
import { TcpProxy } from '../support/tcp-proxy.js';
import { world } from '../support/world.js';

jest.setTimeout(300_000);

const itWithCtl = itUnless(missingProgram('rabbitmqctl', hasRabbitmqctl));

describe('[describe] the bus under faults', () => {
  let services: Services;
  let directory: string;
  let url: string;
  const open: { close(): Promise<void> }[] = [];
  const proxies: (TcpProxy | AmqpProxy)[] = [];

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'muster-bus-'));
    services = await startServices({ directory, saveCpu: true, rabbitmqLines: ['max_message_size = 300000'] });
    url = services.amqpUrl!;
  });
  afterEach(async () => {
    await Promise.all(open.splice(0).map((bus) => bus.close()));
    await Promise.all(proxies.splice(0).map((proxy) => proxy.stop()));
  });
  afterAll(async () => services.stop());

  async function enter(options: Partial<BusOptions> = {}): Promise<Bus> {
    const patience = { openTimeoutMs: 60_000, publishTimeoutMs: 60_000 };
    const bus = await openBus({ urls: [url], name: 'faults', ...patience, ...options });
    open.push(bus);
    return bus;
  }

  async function viaProxy(options: Partial<BusOptions> = {}, query = ''): Promise<{ bus: Bus; proxy: TcpProxy }> {
    const proxy = await TcpProxy.start(url);
    proxies.push(proxy);
    return { bus: await enter({ urls: [`${proxy.url}${query}`], ...options }), proxy };
  }

  const fresh = (kind: string) => `${kind}.${randomBytes(6).toString('hex')}`;
  const quorum = (name: string): Topology => ({
    exchanges: [],
    queues: [{ name, kind: 'quorum', arguments: { 'x-delivery-limit': 20 } }],
    bindings: [],
  });
  const message = (queue: string, id: string) => ({
    exchange: '',
    routingKey: queue,
    messageId: id,
    body: Buffer.from(id),
  });

  const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  /** The messages of a stream that the broker has not confirmed. */
  const MAX_OPEN = 1000;

  /**
   * Publishes numbered messages while `goesOn` returns true. Returns the accepted messages and the errors of the
   * others.
   */
  function stream(bus: Bus, queue: string, goesOn: (published: number) => boolean) {
    const accepted: string[] = [];
    const failed: string[] = [];
    const publishAll = async () => {
      const publishes: Promise<unknown>[] = [];
      // A failure also ends the loop, which would otherwise outlive its failed test.
      for (let i = 0; goesOn(i) && failed.length === 0; i++) {
        const id = `m${i}`;
        publishes.push(
          bus.publish(message(queue, id)).then(
            () => accepted.push(id),
            (error) => failed.push(error.code),
          ),
        );
        // Spread over event loop iterations, so that the fault hits messages in every state.
        if (i % 5 === 0) await turn();
        while (goesOn(i + 1) && i - accepted.length - failed.length > MAX_OPEN) await turn();
      }
      await Promise.all(publishes);
      return publishes.length;
    };
    const all = publishAll();
    return { accepted, failed, all };
  }

  /**
   * Consumes until all these messages have arrived. For duplicates, returns their count and the number of marks that
   * distinguish them.
   */
  async function allArrive(bus: Bus, queue: string, ids: readonly string[]): Promise<{ copies: number; told: number }> {
    const missing = new Set(ids);
    const marks = new Map<string, Set<unknown>>();
    let arrived = 0;
    const subscription = await bus.consume(queue, { prefetch: 500 }, (delivery) => {
      const { messageId, headers, redelivered } = delivery.message;
      missing.delete(messageId!);
      marks.set(messageId!, (marks.get(messageId!) ?? new Set()).add(headers['x-muster-copy']));
      if (!redelivered) arrived += 1;
      delivery.ack();
    });
    await eventually(
      () => [...missing],
      (left) => left.length === 0,
      { withinMs: 60_000 },
    );
    await subscription.cancel();
    const told = [...marks.values()].reduce((sum, { size }) => sum + size, 0);
    return { copies: arrived - marks.size, told: told - marks.size };
  }

  // One combined test, since starting the broker takes 7 seconds of CPU time.
  it('loses no accepted message when the broker crashes during publishing, resumes consuming, and closes without the broker', async () => {
    const [queue, consumed] = [fresh('crash'), fresh('consume')];
    const bus = await enter({ publishTimeoutMs: 200_000 });
    const consumer = await enter({ publishTimeoutMs: 200_000 });
    const leaving = await enter();
    for (const [each, name] of [
      [bus, queue],
      [consumer, consumed],
      [leaving, fresh('gone')],
    ] as const)
      await each.declare(quorum(name));
    await areOnDisk(directory, [queue, consumed]);
    const ids = Array.from({ length: 500 }, (_, i) => `m${i}`);
    await Promise.all(ids.map((id) => consumer.publish(message(consumed, id))));
    const seen = new Set<string>();
    const held: Delivery[] = [];
    await consumer.consume(consumed, { prefetch: 20 }, (delivery) => {
      seen.add(delivery.message.messageId!);
      if (held.length < 20 && !delivery.message.redelivered) held.push(delivery);
      else delivery.ack();
    });
    await eventually(
      () => held.length,
      (count) => count === 20,
      { withinMs: 60_000 },
    );
    let isKilled = false;
    const { accepted, failed, all } = stream(bus, queue, () => !isKilled);
    await eventually(
      () => accepted.length,
      (count) => count > 200,
      { withinMs: 60_000, everyMs: 1 },
    );
    await services.broker!.kill();
    // Messages published during the outage are sent when the broker returns.
    await turn();
    isKilled = true;
    const { length: before } = accepted;
    const started = performance.now();
    await leaving.close();
    expect(performance.now() - started).toBeLessThan(30_000);
    await eventually(
      () => held.every((delivery) => delivery.lost),
      (lost) => lost,
    );
    expect(held.map((delivery) => delivery.ack())).toEqual(held.map(() => 'stale'));
    await services.broker!.restart();
    expect(accepted).toHaveLength(await all);
    expect(accepted.length).toBeGreaterThan(before);
    expect(failed).toEqual([]);
    await allArrive(bus, queue, accepted);
    // Each message is redelivered until it is acked.
    await eventually(
      () => seen.size,
      (size) => size === 500,
      { withinMs: 60_000 },
    );
  });

  it('loses no accepted message when the connection is cut repeatedly', async () => {
    const queue = fresh('cut');
    const { bus, proxy } = await viaProxy({ publishTimeoutMs: 60_000 });
    await bus.declare(quorum(queue));
    let areCut = false;
    const { accepted, failed, all } = stream(bus, queue, (count) => count < 4000 || !areCut);
    for (const mark of [100, 800, 1500, 2500]) {
      await eventually(
        () => accepted.length,
        (count) => count >= mark,
        { withinMs: 60_000, everyMs: 1 },
      );
      proxy.cut();
    }
    areCut = true;
    await all;
    expect(failed).toEqual([]);
    // Messages in flight at a cut arrive twice, and the copies are distinguishable.
    const { copies, told } = await allArrive(bus, queue, accepted);
    expect(told).toBe(copies);
  });

  it('restores an instance queue although the broker still holds the old connection', async () => {
    const queue = fresh('instance');
    const { bus, proxy } = await viaProxy({}, '?heartbeat=1');
    await bus.declare({ exchanges: [], queues: [{ name: queue, kind: 'instance', arguments: {} }], bindings: [] });
    const seen: string[] = [];
    await bus.consume(queue, { prefetch: 1, noAck: true }, (delivery) => seen.push(delivery.message.messageId!));
    proxy.abandon();
    const other = await enter();
    await eventually(
      async () => {
        await other.publish(message(queue, 'after')).catch(() => {});
        return seen.includes('after');
      },
      (arrived) => arrived,
      { withinMs: 60_000, everyMs: 100 },
    );
    await eventually(
      () => bus.state,
      (state) => state === 'ready',
      { withinMs: 60_000 },
    );
  });

  it('does not lose confirms when an exchange is deleted under it', async () => {
    const [gone, queue] = [fresh('gone'), fresh('stays')];
    const bus = await enter();
    await bus.declare({ ...quorum(queue), exchanges: [{ name: gone, type: 'fanout' }] });
    const admin = await strangerAt(url);
    const channel = await admin.createChannel();
    await channel.deleteExchange(gone);
    await admin.close();
    const before = Array.from({ length: 300 }, (_, i) => bus.publish(message(queue, `before${i}`)));
    const lost = bus.publish({ ...message('any', 'lost'), exchange: gone });
    const after = Array.from({ length: 300 }, (_, i) => bus.publish(message(queue, `after${i}`)));
    await expect(lost).rejects.toMatchObject({ code: 'UNROUTABLE' });
    await Promise.all([...before, ...after]);
    const all = Array.from({ length: 300 }, (_, i) => [`before${i}`, `after${i}`]).flat();
    await allArrive(bus, queue, all);
  });

  it('does not lose confirms to failures of other calls', async () => {
    const queue = fresh('other');
    const bus = await enter();
    await bus.declare(quorum(queue));
    const { failed, all } = stream(bus, queue, (count) => count < 1000);
    for (let i = 0; i < 5; i++) {
      const conflict: Topology = {
        ...quorum(queue),
        queues: [{ name: queue, kind: 'quorum', arguments: { 'x-delivery-limit': i } }],
      };
      await expect(bus.declare(conflict)).rejects.toMatchObject({ code: 'INVALID_CONFIG' });
      expect(await bus.inspect(fresh('missing'))).toBeUndefined();
      await expect(bus.consume(fresh('missing'), { prefetch: 1 }, () => {})).rejects.toMatchObject({
        code: 'INVALID_CONFIG',
      });
    }
    await all;
    expect(failed).toEqual([]);
    expect(bus.state).toBe('ready');
  });

  it('reports a wrong login immediately, without the password', async () => {
    for (const wrong of [url.replace(/:[^:@]+@/, ':S3CRET@'), `${url}/no-such-vhost`]) {
      const started = performance.now();
      const error = await openBus({ urls: [wrong], name: 'refused', openTimeoutMs: 120_000 }).catch(
        (refused) => refused,
      );
      expect(error).toMatchObject({ code: 'BROKER_REFUSED' });
      expect(performance.now() - started).toBeLessThan(60_000);
      expect(JSON.stringify([error, error.stack, error.cause?.message])).not.toMatch(/S3CRET/);
      expect(error.message).not.toContain(new URL(url).password);
    }
  });

  it('waits for a broker that is still starting, and times out', async () => {
    const proxy = await TcpProxy.start(url);
    proxies.push(proxy);
    proxy.refuse(true);
    await expect(openBus({ urls: [proxy.url], name: 'late', openTimeoutMs: 300 })).rejects.toMatchObject({
      code: 'BROKER_UNAVAILABLE',
    });
    const late = enter({ urls: [proxy.url], openTimeoutMs: 60_000 });
    proxy.refuse(false);
    expect((await late).state).toBe('ready');
  });

  it('rejects messages that cannot be sent now, each with its own reason', async () => {
    const queue = fresh('refuse');
    const { bus, proxy } = await viaProxy({
      publishTimeoutMs: 400,
      maxPending: 50,
      maxPendingBytes: 100_000,
    });
    await bus.declare(quorum(queue));
    // Frozen: written but not confirmed, so it is unknown whether the broker has the message.
    proxy.freeze();
    const outcomes = (messages: Promise<void>[]) =>
      Promise.all(
        messages.map((publish) =>
          publish.then(
            () => 'taken',
            (error) => error.code,
          ),
        ),
      );
    const unknown = Array.from({ length: 50 }, (_, i) => bus.publish(message(queue, `m${i}`)));
    await expect(bus.publish(message(queue, 'too many'))).rejects.toMatchObject({ code: 'THROTTLED' });
    expect(new Set(await outcomes(unknown))).toEqual(new Set(['CONFIRM_TIMEOUT']));
    const heavy = bus.publish({ ...message(queue, 'heavy'), body: Buffer.alloc(90_000) });
    await expect(bus.publish({ ...message(queue, 'more'), body: Buffer.alloc(20_000) })).rejects.toMatchObject({
      code: 'THROTTLED',
    });
    expect(await outcomes([heavy])).toEqual(['CONFIRM_TIMEOUT']);
    // Unavailable: never written.
    proxy.refuse(true);
    proxy.cut();
    await eventually(
      () => bus.state,
      (state) => state === 'connecting',
    );
    expect(() => bus.send(message(queue, 's'))).toThrow(expect.objectContaining({ code: 'BROKER_UNAVAILABLE' }));
    expect(await outcomes([bus.publish(message(queue, 'away'))])).toEqual(['BROKER_UNAVAILABLE']);
    proxy.thaw();
    proxy.refuse(false);
    await eventually(
      () => bus.state,
      (state) => state === 'ready',
      { withinMs: 60_000 },
    );
    await eventually(
      () => outcomes([bus.publish(message(queue, 'back'))]),
      ([outcome]) => outcome === 'taken',
      { withinMs: 60_000 },
    );
  });

  it('detects a silent peer, and closes within its timeout', async () => {
    const { bus, proxy } = await viaProxy({}, '?heartbeat=1');
    await bus.declare(quorum(fresh('silent')));
    proxy.freeze();
    await eventually(
      () => bus.state,
      (state) => state === 'connecting',
      { withinMs: 60_000 },
    );
    proxy.thaw();
    proxy.cut();
    await eventually(
      () => bus.state,
      (state) => state === 'ready',
      { withinMs: 60_000 },
    );
    proxy.freeze();
    const started = performance.now();
    await bus.close();
    expect(performance.now() - started).toBeLessThan(30_000);
    expect(bus.state).toBe('closed');
  });

  it('retries a full queue, and finally reports the rejection', async () => {
    const queue = fresh('full');
    const bus = await enter();
    const hasty = await enter({ publishTimeoutMs: 600 });
    await bus.declare({
      exchanges: [],
      queues: [{ name: queue, kind: 'instance', arguments: { 'x-max-length': 1, 'x-overflow': 'reject-publish' } }],
      bindings: [],
    });
    await bus.publish(message(queue, 'first'));
    // A slow broker may not have responded by then.
    await eventually(
      () => hasty.publish(message(queue, 'refused')).catch(({ code }) => code),
      (code) => code === 'PUBLISH_NACKED',
      { withinMs: 60_000 },
    );
    const patient = bus.publish(message(queue, 'patient'));
    (await bus.get(queue))?.ack();
    await patient;
    await allArrive(bus, queue, ['patient']);
  });

  describe('[describe] with a message that the broker rejects', () => {
    const tooLarge = Buffer.alloc(400_000);
    // The reply has no consumer, so RabbitMQ rejects it without identifying the message.
    const unsaid = { replyTo: 'amq.rabbitmq.reply-to' };
    const refused = { code: 'MESSAGE_REFUSED', retryable: false };

    it.each([
      ['its size', { body: tooLarge }, /400000 bytes.*max_message_size allows 300000/],
      ['a reason that names no message', unsaid, /fast reply consumer does not exist/],
    ])('because of %s, rejects only that message and sends the others immediately', async (_, fault, message_) => {
      const queue = fresh('refused');
      const bus = await enter();
      await bus.declare(quorum(queue));
      const ids = Array.from({ length: 900 }, (_, i) => `m${i}`);
      const answers = ids.map((id, i) =>
        bus.publish({ ...message(queue, id), ...(i % 400 === 300 ? fault : {}) }).then(
          () => undefined,
          (error) => error,
        ),
      );
      const errors = (await Promise.all(answers)).filter((error) => error !== undefined);
      expect(errors).toEqual(
        Array(2).fill(expect.objectContaining({ ...refused, message: expect.stringMatching(message_) })),
      );
      const { copies, told } = await allArrive(
        bus,
        queue,
        ids.filter((_, i) => i % 400 !== 300),
      );
      expect(told).toBe(copies);
      expect(bus.state).toBe('ready');
    });

    it('notifies a sender that did not request a confirm, and loses no later message', async () => {
      const queue = fresh('sent');
      const bus = await enter();
      await bus.declare(quorum(queue));
      const told: unknown[] = [];
      const ids = Array.from({ length: 100 }, (_, i) => `m${i}`);
      ids.forEach((id, i) => {
        bus.send({ ...message(queue, id), ...(i === 50 ? { body: tooLarge } : {}) }, (error) => told.push(error));
      });
      await allArrive(
        bus,
        queue,
        ids.filter((_, i) => i !== 50),
      );
      expect(told.filter(Boolean)).toEqual([expect.objectContaining(refused)]);
      // The cause is known by now.
      expect(() => bus.send({ ...message(queue, 'next'), body: tooLarge })).toThrow(expect.objectContaining(refused));
    });

    it('also notifies a sender whose exchange had to be checked first', async () => {
      const [queue, exchange] = [fresh('known'), fresh('unknown')];
      const other = await enter();
      await other.declare({ exchanges: [{ name: exchange, type: 'direct' }], queues: [], bindings: [] });
      const bus = await enter();
      await bus.declare(quorum(queue));
      // The exchange check is queued behind these, and by then the broker has rejected the other message.
      const declared = Promise.all(Array.from({ length: 10 }, () => bus.declare(quorum(fresh('first')))));
      const told: unknown[] = [];
      for (const to of [{ exchange }, {}])
        bus.send({ ...message(queue, 'm'), ...to, body: tooLarge }, (error) => told.push(error));
      await declared;
      await eventually(
        () => told.length,
        (count) => count === 2,
      );
      expect(told).toEqual(Array(2).fill(expect.objectContaining(refused)));
    });

    it('because the broker knows its login by another name, uses that name and sends the message', async () => {
      const queue = fresh('renamed');
      const { username } = new URL(url);
      const known = `\0${username}\0`;
      const alias = `${username.slice(0, -1)}~`;
      const proxy = await TcpProxy.start(url, (chunk) =>
        Buffer.from(chunk.toString('latin1').replace(`\0${alias}\0`, known), 'latin1'),
      );
      proxies.push(proxy);
      const bus = await enter({ urls: [proxy.url.replace(`${username}:`, `${alias}:`)] });
      await bus.declare(quorum(queue));
      bus.send(message(queue, 'sent'));
      await Promise.all(['a', 'b', 'c'].map((id) => bus.publish(message(queue, id))));
      await allArrive(bus, queue, ['sent', 'a', 'b', 'c']);
    });
  });

  it('fails a task that the broker never accepts, and reports oversized requests, replies and events to their senders', async () => {
    const w = await world({ amqpUrl: url, redisUrl: services.redisUrl });
    open.push(w);
    await w.manager();
    const fill = capability('fill').handle((size) => 'x'.repeat(Number(size)));
    await w.join('filler', [fill, capability('measure').handle((text) => String(text).length)]);
    const tooLarge = 'x'.repeat(400_000);
    const refused = { code: 'MESSAGE_REFUSED', message: expect.stringContaining('max_message_size') };
    const run = await w.client.run({
      tasks: [
        { key: 'large', capability: 'measure', parameters: tooLarge },
        { key: 'next', capability: 'measure', parameters: 'x', after: [{ task: 'large', on_failure: 'continue' }] },
      ],
    });
    const outcome = await w.client.outcome(`${run.id}.large`);
    expect(outcome).toMatchObject({ status: 'dead', reason: 'not_retryable', error: refused });
    expect(await w.client.result(`${run.id}.next`)).toBe(1);
    const { letters } = w.client.instance.ports;
    await eventually(
      () => letters.count(),
      (count) => count === 1,
      { withinMs: 60_000 },
    );
    for await (const [letter] of letters.all()) {
      const excerpt = expect.stringMatching(/^The body of this task is 4\d{5} bytes/);
      expect(letter).toMatchObject({ task: `${run.id}.large`, error: refused, excerpt });
    }
    await expect(w.client.request('filler', 'measure', tooLarge)).rejects.toMatchObject(refused);
    await expect(w.client.publish('large', tooLarge)).rejects.toMatchObject(refused);
    await expect(w.client.request('filler', 'fill', 400_000)).rejects.toMatchObject({
      code: 'REQUEST_FAILED',
      message: expect.stringContaining('max_message_size'),
    });
    expect(await w.client.request('filler', 'fill', 3)).toBe('xxx');
  });

  it('rejects a 64 MiB body and keeps working', async () => {
    const queue = fresh('large');
    const bus = await enter();
    await bus.declare(quorum(queue));
    const states: string[] = [];
    bus.onState((state) => states.push(state));
    const body = Buffer.alloc(64 * 1024 * 1024);
    await expect(bus.publish({ ...message(queue, 'large'), body })).rejects.toMatchObject({
      code: 'PAYLOAD_TOO_LARGE',
    });
    await bus.publish(message(queue, 'small'));
    await allArrive(bus, queue, ['small']);
    expect(states).toEqual([]);
  });

  it('cancels a subscription even if the broker never responds, and later messages go to other consumers', async () => {
    const proxy = await AmqpProxy.start(url);
    proxies.push(proxy);
    const [clock, queue, other] = [new ManualClock(), fresh('deaf'), await enter()];
    const bus = await enter({ urls: [proxy.url], clock });
    await bus.declare(quorum(queue));
    const came: Delivery[] = [];
    const subscription = await bus.consume(queue, { prefetch: 5 }, (delivery) => void came.push(delivery));
    await other.publish(message(queue, 'early'));
    await eventually(
      () => came.length,
      (count) => count === 1,
    );
    const sent = proxy.once((unit) => unit.method === 'basic.cancel', 'swallow');
    const cancelled = subscription.cancel();
    await sent;
    clock.advance(10_000);
    await cancelled;
    await other.publish(message(queue, 'late'));
    expect(came[0]!.ack()).toBe('sent');
    await allArrive(other, queue, ['late']);
    expect(came).toHaveLength(1);
  });

  it('cancels all consumer tags of a subscription, although the first cancel times out', async () => {
    const proxy = await AmqpProxy.start(url);
    proxies.push(proxy);
    const [clock, queue, other] = [new ManualClock(), fresh('tags'), await enter()];
    const bus = await enter({ urls: [proxy.url], clock });
    await bus.declare(quorum(queue));
    await other.publish(message(queue, 'running'));
    const came: Delivery[] = [];
    const subscription = await bus.consume(queue, { prefetch: 1 }, (delivery) => void came.push(delivery));
    await eventually(
      () => came.length,
      (count) => count === 1,
    );
    await subscription.setPrefetch(5);
    let cancels = 0;
    proxy.judge(({ method }) => {
      if (method === 'basic.cancel' && ++cancels === 1) clock.advance(10_000);
      return 'pass';
    });
    await subscription.cancel();
    await eventually(
      () => cancels,
      (count) => count === 2,
    );
    for (const id of ['a', 'b']) await other.publish(message(queue, id));
    await allArrive(other, queue, ['a', 'b']);
    expect(came.map((delivery) => delivery.ack())).toEqual(['sent']);
    // Closing waits on this clock for recent acks.
    await turn();
    clock.advance(1000);
  });

  it('returns what a consumer receives after its start has timed out, and keeps earlier deliveries', async () => {
    const proxy = await AmqpProxy.start(url);
    proxies.push(proxy);
    const [clock, queue, other] = [new ManualClock(), fresh('late'), await enter()];
    const bus = await enter({ urls: [proxy.url], clock });
    await bus.declare(quorum(queue));
    for (const id of ['running', 'a', 'b']) await other.publish(message(queue, id));
    const came: Delivery[] = [];
    const first = await bus.consume(queue, { prefetch: 1 }, (delivery) => void came.push(delivery));
    await eventually(
      () => came.length,
      (count) => count === 1,
    );
    await first.cancel();
    const isStarted = new Promise<void>((resolve) =>
      proxy.judge(({ method }) => {
        if (method === 'basic.consume') clock.advance(10_000);
        if (method === 'basic.deliver') resolve();
        return 'pass';
      }),
    );
    const late = bus.consume(queue, { prefetch: 5 }, (delivery) => void came.push(delivery));
    await expect(late).rejects.toThrow('no response to basic.consume');
    await isStarted;
    await allArrive(other, queue, ['a', 'b']);
    expect(came.map((delivery) => delivery.ack())).toEqual(['sent']);
    // Closing waits on this clock for recent acks.
    await turn();
    clock.advance(1000);
  });

  it.each([
    [29_000, undefined],
    [30_000, expect.stringContaining('no response to queue.declare, queue.bind within 30000 ms')],
  ])('waits up to 30 s for a new quorum queue, and then names every call: stalled for %i ms', async (ms, message) => {
    const proxy = await AmqpProxy.start(url);
    proxies.push(proxy);
    const [clock, queue] = [new ManualClock(), fresh('stalled')];
    const bus = await enter({ urls: [proxy.url], clock });
    proxy.judge(({ method }) => {
      if (method === 'queue.declare') clock.advance(ms);
      return 'pass';
    });
    const bindings = [{ queue, exchange: 'amq.direct', routingKey: queue }];
    expect(await bus.declare({ ...quorum(queue), bindings }).catch((error) => error.message)).toEqual(message);
  });

  it('inspects a queue while many other inspections get no response', async () => {
    const proxy = await AmqpProxy.start(url);
    proxies.push(proxy);
    const [bus, queue] = [await enter({ urls: [proxy.url] }), fresh('healthy')];
    await bus.declare(quorum(queue));
    proxy.judge(({ bytes }, way) => (way === 'to-server' && bytes.includes('unanswered') ? 'swallow' : 'pass'));
    const unanswered = Array.from({ length: 40 }, () => bus.inspect(fresh('unanswered')).catch(() => 'failed'));
    expect(await Promise.race([bus.inspect(queue), ...unanswered])).toEqual({ messages: 0, consumers: 0 });
    await proxy.stop();
  });

  it('stays closed when closed while reconnecting', async () => {
    for (let round = 0; round < 20; round++) {
      const { bus, proxy } = await viaProxy();
      proxy.refuse(round % 2 === 0);
      proxy.cut();
      // At a different stage of the reconnect each time.
      for (let i = 0; i < round * 3; i++) await turn();
      await bus.close();
      proxy.refuse(false);
    }
    const closedAt = performance.now();
    await eventually(
      () => performance.now() - closedAt,
      (ms) => ms > 500,
    );
    await eventually(
      () => proxies.map((proxy) => proxy.connections),
      (connections) => connections.every((count) => count === 0),
    );
  });

  it('reports why the connection was lost, if that cuts a call short', async () => {
    const proxy = await AmqpProxy.start(url);
    proxies.push(proxy);
    const problems: string[] = [];
    const bus = await enter({ urls: [proxy.url], onProblem: (_, error) => problems.push(String(error)) });
    await bus.declare({ exchanges: [], queues: [{ name: fresh('own'), kind: 'instance' }], bindings: [] });
    // The queue is declared again on the next connection, by the method queue.declare.
    const cut = proxy.once((unit) => unit.method === 'queue.declare', 'cut-before');
    proxy.cut();
    await cut;
    const [problem] = await eventually(
      () => problems,
      ({ length }) => length > 0,
    );
    expect(problem).toMatch(/cannot be reached: (Unexpected close|connection reset by peer)/);
  });

  itWithCtl('keeps serving other queues while a get from a queue without a leader closes the connection', async () => {
    const rabbitmqctl = rabbitmqctlOf(services)!;
    const [dead, healthy] = [fresh('dead'), fresh('healthy')];
    // Monotonic time stands still, so that the queue is suspended until it shows that it works.
    const bus = await enter({ clock: { ...systemClock, monotonic: () => 0 } });
    for (const name of [dead, healthy]) await bus.declare(quorum(name));
    const member = `{'%2F_${dead}', node()}`;
    await rabbitmqctl('eval', `ra:stop_server(quorum_queues, ${member}).`);
    let losses = 0;
    bus.onState((state) => void (state === 'connecting' && losses++));
    const error = await bus.get(dead).catch((thrown) => thrown);
    expect(error).toMatchObject({ code: 'BROKER_UNAVAILABLE', details: { queue: dead } });
    await bus.publish(message(healthy, 'other'));
    const turns = new RoundRobin([dead, healthy].map((queue) => ({ queue, capability: queue, priority: 2 })));
    const next = () => turns.get(bus, [true, true, true, true], new Set());
    expect((await next())?.message.messageId).toBe('other');
    await expect(next()).rejects.toMatchObject({ details: { queue: dead } });
    expect(losses).toBe(1);

    await rabbitmqctl('eval', `ra:restart_server(quorum_queues, ${member}).`);
    await bus.publish(message(dead, 'recovered'));
    expect((await bus.get(dead))?.message.messageId).toBe('recovered');
  });

  itWithCtl(
    'keeps its other consumers while consuming from a queue without a leader closes the connection',
    async () => {
      const rabbitmqctl = rabbitmqctlOf(services)!;
      const [dead, healthy] = [fresh('dead'), fresh('healthy')];
      const bus = await enter({ clock: { ...systemClock, monotonic: () => 0 } });
      for (const name of [dead, healthy]) await bus.declare(quorum(name));
      const member = `{'%2F_${dead}', node()}`;
      await rabbitmqctl('eval', `ra:stop_server(quorum_queues, ${member}).`);
      let losses = 0;
      bus.onState((state) => void (state === 'connecting' && losses++));
      const received: unknown[] = [];
      const consume = (queue: string) =>
        bus.consume(queue, { prefetch: 1 }, (delivery) => {
          received.push(delivery.message.messageId);
          delivery.ack();
        });
      const [error] = await Promise.all([consume(dead).catch((thrown) => thrown), consume(healthy)]);
      expect(error).toMatchObject({ code: 'BROKER_UNAVAILABLE', message: expect.stringContaining(dead) });
      await expect(consume(dead)).rejects.toMatchObject({ details: { queue: dead } });
      await bus.publish(message(healthy, 'other'));
      await eventually(
        () => received,
        (ids) => ids.includes('other'),
      );
      expect(losses).toBe(2);

      await rabbitmqctl('eval', `ra:restart_server(quorum_queues, ${member}).`);
      await bus.publish(message(dead, 'recovered'));
      await consume(dead);
      await eventually(
        () => received,
        (ids) => ids.includes('recovered'),
      );
    },
  );

  async function viaAmqpProxy(options: Partial<BusOptions> = {}): Promise<{ bus: Bus; proxy: AmqpProxy }> {
    const proxy = await AmqpProxy.start(url);
    proxies.push(proxy);
    return { bus: await enter({ urls: [proxy.url], ...options }), proxy };
  }

  it('resumes consuming if the connection breaks while the prefetch is being lowered', async () => {
    const queue = fresh('lowered');
    const { bus, proxy } = await viaAmqpProxy();
    await bus.declare(quorum(queue));
    for (const id of ['a', 'b', 'c']) await bus.publish(message(queue, id));
    const held: Delivery[] = [];
    const subscription = await bus.consume(queue, { prefetch: 3 }, (delivery) => void held.push(delivery));
    const received = (count: number) =>
      eventually(
        () => held.length,
        (length) => length === count,
        { withinMs: 15_000 },
      );
    await received(3);
    void proxy.once(({ method }) => method === 'basic.cancel', 'cut-before');
    await subscription.setPrefetch(2);
    await received(5);
    await subscription.setPrefetch(3);
    await received(6);
  });

  itWithCtl('reconnects without waiting for the check of a suspended queue', async () => {
    const rabbitmqctl = rabbitmqctlOf(services)!;
    const dead = fresh('dead');
    // Monotonic time stands still, so that no wait for the connection ends by a timeout.
    const clock = { ...systemClock, monotonic: () => 0 };
    const { bus, proxy } = await viaAmqpProxy({ clock });
    await bus.declare(quorum(dead));
    await bus.consume(dead, { prefetch: 1 }, (delivery) => delivery.ack());
    const member = `{'%2F_${dead}', node()}`;
    await rabbitmqctl('eval', `ra:stop_server(quorum_queues, ${member}).`);
    // The passive flag follows the name of the queue.
    const isCheck = ({ method, bytes }: AmqpUnit): boolean =>
      method === 'queue.declare' && bytes.includes(dead) && (bytes[bytes.indexOf(dead) + dead.length]! & 1) === 1;
    const cut = proxy.once(isCheck, 'cut-before');
    proxy.cut();
    await cut;
    const states: string[] = [];
    bus.onState((state) => states.push(state));
    await eventually(
      () => states,
      () => states.includes('ready'),
      { withinMs: 20_000 },
    );
    await rabbitmqctl('eval', `ra:restart_server(quorum_queues, ${member}).`);
  });

  itWithCtl('does not line up the readers of a suspended queue behind trials that get no response', async () => {
    const rabbitmqctl = rabbitmqctlOf(services)!;
    const dead = fresh('dead');
    let now = 0;
    const { bus, proxy } = await viaAmqpProxy({ clock: { ...systemClock, monotonic: () => now } });
    await bus.declare(quorum(dead));
    const member = `{'%2F_${dead}', node()}`;
    await rabbitmqctl('eval', `ra:stop_server(quorum_queues, ${member}).`);
    await expect(bus.get(dead)).rejects.toMatchObject({ details: { queue: dead } });
    now += 1000;
    let trials = 0;
    proxy.judge(({ method }) => (method === 'basic.get' && ++trials > 0 ? 'swallow' : 'pass'));
    const codes = await Promise.all([1, 2, 3].map(() => bus.get(dead).catch((error) => error.code)));
    await rabbitmqctl('eval', `ra:restart_server(quorum_queues, ${member}).`);
    expect(codes).toEqual(Array(3).fill('BROKER_UNAVAILABLE'));
    expect(trials).toBe(1);
  });

  // The last test, since it leaves the broker broken.
  itWithCtl('reports an internal broker failure, tries the other nodes, and reconnects with backoff', async () => {
    const rabbitmqctl = rabbitmqctlOf(services)!;
    const nodes = [await TcpProxy.start(url), await TcpProxy.start(url)];
    proxies.push(...nodes);
    const bus = await enter({ urls: nodes.map((proxy) => proxy.url), random: () => 0.999 });
    // RabbitMQ 3.10 gives up this supervisor if a queue is deleted while it is declared.
    await rabbitmqctl('eval', 'supervisor:terminate_child(rabbit_sup, rabbit_fifo_dlx_sup).');
    let losses = 0;
    const node = () => nodes.findIndex(({ connections }) => connections > 0);
    const visited = [node()];
    bus.onState((state) => {
      if (state === 'connecting') losses += 1;
      else visited.push(node());
    });
    const queue = capabilityTopology('broken', 'work').queues[0]!;
    const failure = {
      code: 'BROKER_UNAVAILABLE',
      message: expect.stringMatching(/failed and closed the connection: INTERNAL_ERROR.*restart that node/),
    };
    const consume = async () => {
      await bus.declare({ exchanges: [], queues: [queue], bindings: [] });
      await bus.consume(queue.name, { prefetch: 1 }, () => undefined);
    };
    const error = await consume().catch((thrown) => thrown);
    expect(error).toMatchObject(failure);
    expect(error.message).toContain(new URL(nodes[visited.at(-1)!]!.url).host);
    await eventually(
      () => visited,
      ({ length }) => length > 1,
    );
    expect(visited.slice(0, 2).sort()).toEqual([0, 1]);
    // Pauses of 0.1, 0.2, 0.4 ... 5 s, until the call gives up after 10 s.
    expect(losses).toBeLessThan(12);
  });
});
