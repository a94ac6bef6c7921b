// Backpressure: RabbitMQ has a memory or disk alarm. An alarm blocks every publisher, so the broker is private.

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { storeReader } from '../../src/app/stores.js';
import { openBus } from '../../src/base/bus/bus.js';
import type { Bus } from '../../src/base/bus/port.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { FleetReader } from '../../src/modules/views/overview/read.js';
import { overviewOf } from '../../src/modules/views/overview/rules.js';
import { eventually } from '../support/eventually.js';
import { hasRabbitmqctl, rabbitmqctlOf } from '../support/rabbitmqctl.js';
import { sampleOf } from '../support/seeds.js';
import { describeUnless, missingProgram } from '../support/skip.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(300_000);

const PATIENCE = { withinMs: 60_000 };
const BACKLOG = Array.from({ length: 20 }, (_, i) => `m${i}`);
const ALARMS = sampleOf([
  ['memory', 'set_vm_memory_high_watermark', '0.0000001', '0.4'],
  ['disk', 'set_disk_free_limit', '1000000GB', '50MB'],
]);

describeUnless(missingProgram('rabbitmqctl', hasRabbitmqctl)).each(ALARMS)(
  'a %s alarm',
  (_, setting, alarming, usual) => {
    const queue = 'backlog';
    const message = (id: string) => ({ exchange: '', routingKey: queue, messageId: id, body: Buffer.from(id) });
    let services: Services;
    let w: World;
    /** Its publications time out quickly. */
    let bus: Bus;
    const setLimit = (value: string) => rabbitmqctlOf(services)!(setting, value);

    /** The broker notifies a publisher only when it publishes. */
    const untilBlocked = (publisher: Bus) =>
      eventually(
        () => {
          if (publisher.state === 'ready') publisher.send(message('probe'));
          return publisher.state;
        },
        (state) => state === 'blocked',
        PATIENCE,
      );

    beforeAll(async () => {
      services = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-alarm-')), saveCpu: true });
      w = await world({ amqpUrl: services.amqpUrl, redisUrl: services.redisUrl });
      bus = await openBus({ urls: [services.amqpUrl!], name: 'alarm', openTimeoutMs: 60_000, publishTimeoutMs: 500 });
      const ofClient = w.client.instance.ports.bus;
      await ofClient.declare({ exchanges: [], queues: [{ name: queue, kind: 'quorum', arguments: {} }], bindings: [] });
      await Promise.all(BACKLOG.map((id) => ofClient.publish(message(id))));
      await setLimit(alarming);
      await Promise.all([bus, ofClient].map(untilBlocked));
    });
    afterAll(async () => {
      await setLimit(usual);
      await Promise.all([bus.close(), w.close()]);
      await services.stop();
    });

    it('rejects a submission, and stores nothing', async () => {
      await expect(w.client.submit('work', {})).rejects.toMatchObject({ code: 'THROTTLED', retryable: true });
      expect(await w.client.tasks()).toEqual([]);
    });

    it('is shown to a process that has published nothing', async () => {
      const reader = { ...storeReader(w.client.instance), broker: async () => 'ready' as const };
      const titles = async () => overviewOf(await new FleetReader().read(reader)).needs.map(({ title }) => title);
      await eventually(titles, (seen) => seen.includes('RabbitMQ is blocking publishers'), PATIENCE);
    });

    it('throttles publishers', async () => {
      await expect(bus.publish(message('late'))).rejects.toMatchObject({ code: 'THROTTLED' });
      expect(() => bus.send(message('now'))).toThrow(expect.objectContaining({ code: 'THROTTLED' }));
    });

    it('does not throttle consumers', async () => {
      const missing = new Set(BACKLOG);
      const subscription = await bus.consume(queue, { prefetch: 5 }, (delivery) => {
        missing.delete(delivery.message.messageId!);
        delivery.ack();
      });
      await eventually(
        () => [...missing],
        ({ length }) => length === 0,
        PATIENCE,
      );
      await subscription.cancel();
    });

    it('lets publishers continue when it ends', async () => {
      await setLimit(usual);
      await eventually(
        () => bus.publish(message('again')).then(() => bus.state, String),
        (outcome) => outcome === 'ready',
        PATIENCE,
      );
    });
  },
);
