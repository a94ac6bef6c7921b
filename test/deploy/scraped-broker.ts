// A private RabbitMQ with its Prometheus plugin.
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'yaml';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { read } from './tools.js';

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

/** `urls`: what Prometheus scrapes. */
export async function startScrapedBroker(): Promise<{ services: Services; urls: string[] }> {
  const directory = mkdtempSync(join(tmpdir(), 'muster-scrape-'));
  const services = await startServices({ directory, redis: false, saveCpu: true });
  const [port] = await freePorts([undefined]);
  const file = (name: string): string => join(directory, 'rabbitmq', name);
  writeFileSync(file('enabled_plugins'), '[rabbitmq_prometheus].\n');
  writeFileSync(
    file('advanced.config'),
    `[{rabbitmq_prometheus, [{tcp_config, [{port, ${port}}, {ip, "127.0.0.1"}]}]}].\n`,
  );
  await services.broker!.restart();

  return { services, urls: scraped().map((path) => `http://127.0.0.1:${port}${path}`) };
}
