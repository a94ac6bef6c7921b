// The RabbitMQ metrics that rules and dashboards use appear in a scrape of a real broker.
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'yaml';
import { taskQueue } from '../../src/base/bus/topology.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { strangerAt } from '../support/amqp.js';
import { eventually } from '../support/eventually.js';
import { queries } from './monitoring.js';
import { metricsIn } from './promql.js';
import { read } from './tools.js';

// The test starts a private broker twice.
jest.setTimeout(180_000);

let services: Services | undefined;
afterAll(() => services?.stop());

/** The endpoints that the Prometheus in deploy/compose scrapes. */
function scraped(): string[] {
  interface Scrape {
    readonly job_name: string;
    readonly metrics_path?: string;
    readonly params?: Readonly<Record<string, readonly string[]>>;
  }
  const { scrape_configs: jobs } = parse(read('deploy/compose/prometheus/prometheus.yml')) as {
    scrape_configs: Scrape[];
  };
  return jobs
    .filter(({ job_name: job }) => job.startsWith('rabbitmq'))
    .map(({ metrics_path: path = '/metrics', params = {} }) => {
      const query = Object.entries(params).flatMap(([name, values]) => values.map((value) => `${name}=${value}`));
      return query.length === 0 ? path : `${path}?${query.join('&')}`;
    });
}

it('exist under the queried names', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'muster-scrape-'));
  services = await startServices({ directory, redis: false, saveCpu: true });
  const [port] = await freePorts([undefined]);
  const file = (name: string): string => join(directory, 'rabbitmq', name);
  writeFileSync(file('enabled_plugins'), '[rabbitmq_prometheus].\n');
  writeFileSync(
    file('advanced.config'),
    `[{rabbitmq_prometheus, [{tcp_config, [{port, ${port}}, {ip, "127.0.0.1"}]}]}].\n`,
  );
  await services.restartBroker();

  const connection = await strangerAt(services.amqpUrl!);
  const channel = await connection.createConfirmChannel();
  const queue = taskQueue('muster', 'greet', 2);
  await channel.assertQueue(queue, { durable: true, arguments: { 'x-queue-type': 'quorum' } });
  channel.sendToQueue(queue, Buffer.from('{}'), { persistent: true });
  await channel.waitForConfirms();

  expect(scraped()).toHaveLength(2);
  const asked = [...new Set(queries.flatMap(([, expr]) => metricsIn(expr)))].filter((name) =>
    name.startsWith('rabbitmq_'),
  );
  expect(asked.length).toBeGreaterThan(8);
  const namesIn = (text: string) => new Set([...text.matchAll(/^([a-z_]+)[ {]/gm)].map((match) => match[1]!));
  const missing = (text: string) => asked.filter((name) => !namesIn(text).has(name));
  const text = await eventually(
    async () =>
      (await Promise.all(scraped().map(async (path) => (await fetch(`http://127.0.0.1:${port}${path}`)).text()))).join(
        '\n',
      ),
    // Queue statistics are collected every few seconds, and not all at the same time.
    (seen) => seen.includes(`queue="${queue}"`) && missing(seen).length === 0,
    { withinMs: 60_000, everyMs: 200 },
  );
  expect(text).toMatch(
    new RegExp(`^rabbitmq_detailed_queue_messages_ready\\{.*queue="${queue.replaceAll('.', '\\.')}"\\} 1$`, 'm'),
  );
  expect(namesIn(text).has('rabbitmq_queue_messages_reday')).toBe(false);
  await connection.close();
});
