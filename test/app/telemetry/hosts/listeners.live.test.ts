/**
 * A server's socket is opened with tracing suppressed. What its events start must be traceable again.
 *
 * @isolated It registers a global tracer.
 */
import type { EventEmitter } from 'node:events';
import net from 'node:net';
import { context } from '@opentelemetry/api';
import { isTracingSuppressed } from '@opentelemetry/core';
import { NodeSDK } from '@opentelemetry/sdk-node';
import { NoopSpanProcessor } from '@opentelemetry/sdk-trace';
import { dial } from '../../../../src/base/bus/dial.js';
import { consumeUntraced, hideChannel } from '../../../../src/base/bus/untraced-channel.js';
import { untraced } from '../../../../src/base/telemetry/untraced.js';
import { checkBroker } from '../../../../src/interfaces/cli/runtime/connections.js';
import { newPrefix, openSharedRedis } from '../../../support/prefixes.js';
import { sharedAmqpUrl } from '../../../support/shared-servers.js';

const spanProcessors = [new NoopSpanProcessor()];
const sdk = new NodeSDK({ spanProcessors, autoDetectResources: false, metricReaders: [], logRecordProcessors: [] });
beforeAll(() => sdk.start());
afterAll(() => sdk.shutdown());

const isSuppressed = (): boolean => isTracingSuppressed(context.active());
const suppressionIn = (source: EventEmitter, event: string): Promise<boolean> =>
  new Promise((resolve) => source.once(event, () => resolve(isSuppressed())));

it('suppresses tracing as the SDK does, and only within the call', async () => {
  expect(await untraced(async () => isSuppressed())).toBe(true);
  expect(isSuppressed()).toBe(false);
});

it('suppresses it while a command checks that a server listens', async () => {
  const { connect } = net;
  const seen: boolean[] = [];
  const spy = jest.spyOn(net, 'connect').mockImplementation((...args) => {
    seen.push(isSuppressed());
    return connect(...args);
  });
  await checkBroker(sharedAmqpUrl()).finally(() => spy.mockRestore());
  expect(seen).toEqual([true]);
});

it('does not suppress it for the listeners of Redis', async () => {
  const [subscriber, publisher] = await Promise.all([openSharedRedis(), openSharedRedis()]);
  const channel = newPrefix();
  const seen = Promise.all([suppressionIn(subscriber, 'message'), suppressionIn(subscriber, 'close')]);
  await subscriber.subscribe(channel);
  await publisher.publish(channel, '');
  await Promise.all([subscriber.quit(), publisher.quit()]);
  expect(await seen).toEqual([false, false]);
});

it('does not suppress it for the consumers and listeners of RabbitMQ', async () => {
  const model = await dial(new URL(sharedAmqpUrl()), { timeout: 10_000 });
  const channel = await model.createChannel();
  hideChannel(channel);
  const closes = Promise.all([suppressionIn(channel, 'close'), suppressionIn(model, 'close')]);
  const { queue } = await channel.assertQueue('', { exclusive: true });
  channel.sendToQueue(queue, Buffer.alloc(0));
  const delivery = await new Promise((resolve, reject) => {
    consumeUntraced(channel, queue, true, () => resolve(isSuppressed())).catch(reject);
  });
  await model.close();
  expect([delivery, ...(await closes)]).toEqual([false, false, false]);
});
