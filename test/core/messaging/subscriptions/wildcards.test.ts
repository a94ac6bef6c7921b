// Patterns with more than two '#', which RabbitMQ refuses to bind since 4.3.5.
import * as fc from 'fast-check';
import { subscriptionQueue, subscriptionTopology } from '../../../../src/base/bus/topology.js';
import { isolatedConfig } from '../../../../src/base/process/config.js';
import { matchesTopic } from '../../../../src/core/messaging/events/rules.js';
import { unbindPattern } from '../../../../src/core/messaging/subscriptions/operate.js';
import { boundPatterns } from '../../../../src/core/messaging/subscriptions/subscription-queue.js';
import { VirtualFleet } from '../../../support/virtual-fleet.js';

const config = isolatedConfig({ MUSTER_EVENT_ALIASES: 'off' });
const bound = (pattern: string): string => boundPatterns({ config }, [pattern])[0]!;
const joined = (...words: string[]) =>
  fc.array(fc.constantFrom(...words), { minLength: 1, maxLength: 7 }).map((some) => some.join('.'));

afterEach(() => jest.restoreAllMocks());

it('binds a pattern that matches the same topics', () =>
  fc.assert(
    fc.property(joined('#', '#', '#', '*', 'a'), joined('a', 'b'), (pattern, topic) => {
      expect(matchesTopic(bound(pattern), topic)).toBe(matchesTopic(pattern, topic));
    }),
    { numRuns: 2000 },
  ));

it('binds a pattern with two as it is written', () => expect(bound('#.#')).toBe('#.#'));

describe.each([{}, { durable: 'audit' }])('a subscription with the options %j', (options) => {
  async function firstEvent(fleet: VirtualFleet, pattern: string): Promise<string> {
    const client = await fleet.connect();
    const heard: string[] = [];
    await client.subscribe(pattern, ({ event }) => void heard.push(event), options);
    await client.publish('shop.order.eu.paid', 1);
    return fleet.until(() => heard[0]!);
  }

  it('works on 4.3 if the wildcards can be merged', async () => {
    expect(await firstEvent(new VirtualFleet('4.3'), '#.#.order.#.*.#')).toBe('shop.order.eu.paid');
  });

  it('is otherwise refused on 4.3', async () => {
    await expect(firstEvent(new VirtualFleet('4.3'), '#.order.#.paid.#')).rejects.toMatchObject({
      code: 'INVALID_INPUT',
      message: expect.stringContaining("'#.order.#.paid.#' has more than two '#'"),
    });
  });

  it('works on 4.2, with a warning', async () => {
    const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    // Each warning is printed only once.
    const pattern = `#.order.#.${'durable' in options ? 'eu' : 'paid'}.#`;
    expect(await firstEvent(new VirtualFleet('4.2'), pattern)).toBe('shop.order.eu.paid');
    expect(warn.mock.calls).toEqual([[expect.stringContaining(`'${pattern}' has more than two '#'`)]]);
  });
});

it('removes a pattern together with the binding that an earlier release made for it', async () => {
  const pattern = 'order.#.#.#';
  const fleet = new VirtualFleet();
  const client = await fleet.connect();
  await client.instance.ports.bus.declare(subscriptionTopology('muster', 'audit', [pattern]), 'once');
  const subscriber = await fleet.connect('audit');
  await subscriber.subscribe([pattern, 'kept'], () => undefined, { durable: 'audit' });
  await fleet.until(subscriber.close());
  await unbindPattern(client.instance, 'audit', pattern);
  await client.publish('order.paid', 1).catch(() => undefined);
  await client.publish('kept', 2);
  expect(fleet.broker.messagesIn(subscriptionQueue('muster', 'audit')).map(({ type }) => type)).toEqual(['kept']);
});
