// The RabbitMQ metrics that rules and dashboards use appear in a scrape of a real broker.
import { taskQueue } from '../../src/base/bus/topology.js';
import type { Services } from '../../src/interfaces/local/services.js';
import { strangerAt } from '../support/amqp.js';
import { eventually } from '../support/eventually.js';
import { queries } from './monitoring.js';
import { metricsIn } from './promql.js';
import { startScrapedBroker } from './scraped-broker.js';

// The test starts a private broker twice.
jest.setTimeout(180_000);

let services: Services | undefined;
afterAll(() => services?.stop());

it('exist under the queried names', async () => {
  const broker = await startScrapedBroker();
  services = broker.services;
  const connection = await strangerAt(services.amqpUrl!);
  const channel = await connection.createConfirmChannel();
  const queue = taskQueue('muster', 'greet', 2);
  await channel.assertQueue(queue, { durable: true, arguments: { 'x-queue-type': 'quorum' } });
  channel.sendToQueue(queue, Buffer.from('{}'), { persistent: true });
  await channel.waitForConfirms();

  expect(broker.urls).toHaveLength(2);
  const asked = [...new Set(queries.flatMap(([, expr]) => metricsIn(expr)))].filter((name) =>
    name.startsWith('rabbitmq_'),
  );
  expect(asked.length).toBeGreaterThan(8);
  const namesIn = (text: string) => new Set([...text.matchAll(/^([a-z_]+)[ {]/gm)].map((match) => match[1]!));
  const missing = (text: string) => asked.filter((name) => !namesIn(text).has(name));
  const depth = new RegExp(`^rabbitmq_detailed_queue_messages_ready\\{.*queue="${RegExp.escape(queue)}"\\} 1$`, 'm');
  const text = await eventually(
    async () => (await Promise.all(broker.urls.map(async (url) => (await fetch(url)).text()))).join('\n'),
    // Queue statistics are collected every few seconds, and not all at the same time.
    (seen) => depth.test(seen) && missing(seen).length === 0,
    { withinMs: 60_000, everyMs: 200 },
  );
  expect(namesIn(text).has('rabbitmq_queue_messages_reday')).toBe(false);
  await connection.close();
});
