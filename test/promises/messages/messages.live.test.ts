// The promise for messages, on real servers: what Muster has accepted is handled, or Muster reports that it was not.

import * as fc from 'fast-check';
import { BROADCAST_KEY } from '../../../src/base/bus/topology.js';
import type { Client } from '../../../src/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { DeployedWorld } from '../../support/deployed-world.js';
import { eventually } from '../../support/eventually.js';
import { sampleOf } from '../../support/seeds.js';
import type { World } from '../../support/world.js';
import { type Kind, MAX_ATTEMPTS, type Message, RECEIVERS, type Receiver } from './receivers.js';

/** More than an agent has slots. */
const COUNT = 24;
/** If a cut loses the response to a claim over HTTP, its events return after the 60 s of `ack_seconds`. */
const REDELIVERY_MS = 100_000;

jest.setTimeout(2 * REDELIVERY_MS);

describe.each(sampleOf(Object.entries(RECEIVERS)))('a receiver in %s', (_, open) => {
  let deployed: DeployedWorld;
  let w: World;
  let client: Client;
  let receiver: Receiver;
  let stop: () => Promise<unknown>;
  let next = 0;
  beforeAll(async () => {
    // The failures of these tests would open the breaker of `request`.
    deployed = await DeployedWorld.open({ settings: { MUSTER_BREAKER_VOLUME: 10_000 } });
    w = deployed.admin;
    client = await deployed.connect();
    receiver = await open(deployed);
    stop = await receiver.start();
  });
  afterAll(async () => {
    await receiver.close();
    await deployed.close();
  });

  async function draw(maxFailures: number): Promise<Message[]> {
    const drawn = await fc.sample(fc.record({ ms: fc.nat(60), failures: fc.nat(maxFailures) }), { numRuns: COUNT });
    return drawn.map((one) => ({ ...one, n: next++ }));
  }
  const numbers = (messages: readonly Message[]): number[] => messages.map(({ n }) => n);
  const did = (kind: Kind, step: 'began' | 'done', messages: readonly Message[]): number[] =>
    receiver
      .calls()
      .flatMap((call) => (call[0] === kind && call[2] === step && numbers(messages).includes(call[1]) ? call[1] : []));
  const sorted = (all: readonly number[]): number[] => all.toSorted((a, b) => a - b);
  const ask = (message: Message, options = {}) =>
    client
      .request('receiver', 'request', message, { timeoutMs: 60_000, wait: true, ...options })
      .catch(({ code }) => code);
  const publish = (messages: readonly Message[]) =>
    Promise.all(messages.map((one) => client.publish('order.paid', one)));
  const broadcast = (messages: readonly Message[]) =>
    Promise.all(messages.map((one) => client.broadcast('broadcast', one)));

  async function expectOnce(kind: Kind, messages: readonly Message[]): Promise<void> {
    const done = await eventually(
      () => did(kind, 'done', messages),
      (seen) => new Set(seen).size === messages.length,
      { withinMs: REDELIVERY_MS },
    );
    expect([kind, kind === 'ordered' ? done : sorted(done)]).toEqual([kind, numbers(messages)]);
  }

  /** Resolves once both subscriptions and the responder are in the middle of a handler. */
  async function begin() {
    const events = (await draw(0)).map((one, i) => (i === 0 ? { ...one, ms: 1500 } : one));
    const answer = ask(events[0]!);
    await publish(events);
    for (const kind of ['parallel', 'ordered', 'request'] as const)
      await eventually(
        () => did(kind, 'began', events),
        ({ length }) => length > 0,
      );
    return { events, answer };
  }

  it('retries failing handlers, and the events that always fail are dead letters', async () => {
    const messages = await draw(MAX_ATTEMPTS);
    const passes = ({ failures }: Message): boolean => failures < MAX_ATTEMPTS;
    const answers = Promise.all(messages.map((one) => ask(one, { retry: { base_ms: 50 } })));
    await Promise.all([publish(messages), broadcast(messages)]);
    expect(await answers).toEqual(messages.map((one) => (passes(one) ? one.n : 'REQUEST_FAILED')));
    await expectOnce('broadcast', messages);
    const letters = await DeadLetters.of(w.client.instance);
    const failing = numbers(messages.filter((one) => !passes(one)));
    for (const subscription of ['parallel', 'ordered'] as const) {
      await expectOnce(subscription, messages.filter(passes));
      const dead = await eventually(
        () => letters.select({ subscription }),
        ({ length }) => length === failing.length,
      );
      expect(sorted(dead.map(({ excerpt }) => JSON.parse(excerpt).data.n))).toEqual(failing);
      for (const letter of dead)
        expect(letter).toMatchObject({ attempts: MAX_ATTEMPTS, error: { message: 'the database is down' } });
    }
  });

  it('loses nothing to a cut connection', async () => {
    const { events, answer } = await begin();
    const broadcasts = await draw(0);
    receiver.network.refuse(true);
    receiver.network.cut();
    await broadcast(broadcasts);
    await expectOnce('request', [events[0]!]);
    receiver.network.refuse(false);
    expect(await answer).toBe(events[0]!.n);
    await expectOnce('broadcast', broadcasts);
    for (const kind of ['parallel', 'ordered'] as const) await expectOnce(kind, events);
  });

  it('runs a broadcast once that RabbitMQ has refused for another queue', async () => {
    const channel = await (await w.amqp()).createChannel();
    const isFull = { 'x-max-length': 0, 'x-overflow': 'reject-publish' };
    const { queue } = await channel.assertQueue('', { exclusive: true, arguments: isFull });
    await channel.bindQueue(queue, `${w.prefix}.broadcast`, BROADCAST_KEY);
    const [refused, later] = await draw(0);
    const sent = broadcast([refused!]);
    await expectOnce('broadcast', [refused!]);
    await channel.deleteQueue(queue);
    await sent;
    await broadcast([later!]);
    await expectOnce('broadcast', [later!]);
    expect(did('broadcast', 'began', [refused!])).toEqual([refused!.n]);
  });

  it('loses nothing to a deployment', async () => {
    const { events, answer } = await begin();
    const stopped = stop();
    const later = (await draw(0)).slice(0, 1);
    await stopped;
    const waiting = ask(later[0]!);
    stop = await receiver.start();
    expect(await Promise.all([answer, waiting])).toEqual([events[0]!.n, later[0]!.n]);
    for (const kind of ['parallel', 'ordered'] as const) await expectOnce(kind, events);
  });
});
