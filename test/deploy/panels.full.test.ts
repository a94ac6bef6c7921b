// Every panel of the dashboards has data after a fleet has used its feature. promtool evaluates the queries on real
// scrapes, and the log panels are matched against the lines that a stand-in for Loki has received.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json as bodyOf } from 'node:stream/consumers';
import { metricsOf, startMetrics } from '../../src/app/telemetry/metrics-endpoint.js';
import { exchangeName, taskKey } from '../../src/base/bus/topology.js';
import { agent, capability, workflow } from '../../src/index.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { environmentOf, muster } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { TcpProxy } from '../support/tcp-proxy.js';
import { type Settings, step, type World, world } from '../support/world.js';
import { dashboards, panelsOf } from './monitoring.js';
import { filledIn } from './promql.js';
import { startScrapedBroker } from './scraped-broker.js';
import { DEPLOY, inFolder, itWith, ROOT, run } from './tools.js';

jest.setTimeout(400_000);

/** Zero is data for this panel. An alarm would block the other features, and test/faults/ covers it. */
const MAY_BE_ZERO = ['RabbitMQ alarm'];
const PATIENCE = { withinMs: 60_000, everyMs: 200 };

const panels = dashboards.flatMap(([, dashboard]) =>
  panelsOf(dashboard).map((panel) => ({ ...panel, name: `${dashboard.title}: ${panel.title}` })),
);
const targets: { job: string; read(): Promise<string> }[] = [];
/** For each scrape, the value of each series. */
const scrapes: Map<string, string>[] = [];
const logged: { stream: Record<string, string>; values: [string, string][] }[] = [];
const cleanUps: (() => unknown)[] = [];
let w: World;

async function scrape(): Promise<Map<string, string>> {
  const samples = new Map<string, string>();
  for (const [i, { job, read }] of targets.entries())
    for (const [, name, labels, value] of (await read()).matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm))
      if (Number.isFinite(Number(value)))
        samples.set(`${name}{job="${job}",instance="p${i}"${labels ? `,${labels}` : ''}}`, Number(value).toFixed(6));
  return samples;
}

const addUrl = (job: string, url: string) => targets.push({ job, read: async () => (await fetch(url)).text() });

async function startLoki(): Promise<string> {
  const loki = createServer(async (request, response) => {
    logged.push(...((await bodyOf(request)) as { streams: typeof logged }).streams);
    response.writeHead(204).end();
  });
  await once(loki.listen(0, '127.0.0.1'), 'listening');
  cleanUps.push(() => loki.close());
  return `http://127.0.0.1:${(loki.address() as AddressInfo).port}`;
}

const fail = (retryable: boolean): never => {
  throw Object.assign(new Error('broken'), { retryable });
};
const offers = [
  capability('echo').handle(async (_, context) => {
    await (await context.reserve({ usd: 1 })).settle();
    return 'done';
  }),
  capability('doomed', { retry: { max_attempts: 2, cap_ms: 1 } }).handle(() => fail(true)),
  capability('hold').handle((_, context) => once(context.signal, 'abort').then(() => null)),
  workflow('steps', (_, flow) => flow.step('one', () => 1)),
];

/** Runs the built package, because only that has the thread which notices a blocked event loop. */
async function blockAnAgent(): Promise<void> {
  const [port] = await freePorts([undefined]);
  const program = `const { agent, capability } = require(${JSON.stringify(ROOT)});
    const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 8000);
    agent('blocker', capability('block').handle(block)).start().then(() => console.log('ready'));`;
  const env = { ...environmentOf(w), MUSTER_METRICS_PORT: String(port) };
  const child = spawn(process.execPath, ['-e', program], { env, stdio: ['ignore', 'pipe', 'inherit'] });
  cleanUps.push(() => child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  await w.client.result(await w.client.submit('block', 1));
  addUrl('muster', `http://127.0.0.1:${port}/metrics`);
}

/** Leaves work running, waiting and dead, so that the gauges have values too. */
async function useEveryFeature(amqpUrl: string, logging: Settings): Promise<void> {
  const cli = async (line: string) =>
    expect(await muster(line.split(' '), environmentOf(w))).toMatchObject({ code: 0 });
  const client = await w.connect('app');
  targets.push({ job: 'muster', read: (await metricsOf(client.instance)).metrics });
  const { letters } = client.instance.ports;

  await client.result(await client.submit('echo', 1, { priority: 'P0' }));
  await client.result(await client.submit('steps', 1));
  for (const name of ['echo', 'doomed']) await client.run({ tasks: [{ key: 'a', capability: name }] });
  await client.run({ tasks: [{ key: 'a', capability: 'hold' }] });
  await client.submit('echo', 1, { notBefore: new Date(Date.now() + 3_600_000) });
  await client.limits.set('lane', { concurrency: 1 });
  for (let i = 0; i < 2; i++) {
    await client.submit('hold', i, { limits: ['lane'] });
    await client.submit('hold', i, { unique: { key: 'only' } });
    await client.submit('doomed', i);
  }
  await client.schedules.add({ name: 'often', every_ms: 1000, task: { capability: 'hold' }, overlap: 'skip' });

  await eventually(
    () => letters.count(),
    (dead) => dead === 3,
    PATIENCE,
  );
  await cli('dlq discard --capability doomed --limit 1 --because obsolete');
  await cli('dlq replay --capability doomed --limit 1');
  await cli('breaker open billing --reason maintenance');

  await expect(client.request('worker', 'doomed')).rejects.toThrow('broken');
  (await client.instance.agents()).find({ capabilities: ['echo'] });
  await client.locks.acquire('db:orders', () => undefined);
  await w.client.locks.acquire('db:users', () =>
    expect(client.locks.acquire('db:users', { waitMs: 0 })).rejects.toBeDefined(),
  );

  const channel = await (await w.amqp()).createConfirmChannel();
  channel.publish(exchangeName(w.prefix, 'submit'), 'submit', Buffer.from('no JSON'));
  channel.publish(exchangeName(w.prefix, 'task'), taskKey('nobody', 2), Buffer.from('{"parameters":1}'));
  await client.submit('nobody', 1);

  const victim = await w.spawnAgent('victim');
  const { id } = await client.submit('work', step({ untilStopped: true }));
  await w.until('task.started', { task: id });
  await victim.kill();

  const proxy = await TcpProxy.start(amqpUrl);
  cleanUps.push(() => proxy.stop());
  const shaky = await w.connect('shaky', { ...logging, AMQP_URL: proxy.url });
  const http = await serving(shaky);
  cleanUps.push(() => http.stop());
  addUrl('muster', `${http.api.url}/metrics`);
  await http.ask('GET /api/v1/tasks');
  proxy.cut();
  await w.until('bus.state', { source: shaky.instance.id, state: 'ready' }, PATIENCE.withinMs);

  // An application's faulty listener is reported as a loop failure.
  client.instance.emitter.on(() => fail(false));
  await client.submit('echo', 1);
  for (const event of [
    'task.rescued',
    'schedule.skipped',
    'message.parked',
    'message.malformed',
    'run.finished',
  ] as const)
    await w.until(event, {}, PATIENCE.withinMs);
  await client.schedules.remove('often');
}

beforeAll(async () => {
  const { services, urls } = await startScrapedBroker();
  cleanUps.push(() => services.stop());
  for (const url of urls) addUrl('rabbitmq', url);
  w = await world({ amqpUrl: services.amqpUrl, settings: { MUSTER_LEASE_MS: 6000 } });
  const logging = { MUSTER_LOKI_URL: await startLoki(), MUSTER_LOG_LEVEL: 'info' };
  cleanUps.push(() => w.close());
  const manager = await startMetrics((await w.manager(logging)).instance, 0);
  cleanUps.push(() => manager.close());
  addUrl('muster', manager.url);
  const settings = { ...w.settings, ...logging, MUSTER_DRAIN_MS: 0 };
  const worker = await agent('worker', offers, { concurrency: 10 }).start({ settings, signals: false });
  cleanUps.push(() => worker.stop());
  targets.push({ job: 'muster', read: (await metricsOf(worker.instance, [worker])).metrics });

  scrapes.push(await scrape());
  await Promise.all([useEveryFeature(services.amqpUrl!, logging), blockAnAgent()]);
  // RabbitMQ collects the statistics of queues every few seconds.
  const isWaiting = ([series, value]: [string, string]) =>
    /messages_ready.*task\.work/.test(series) && Number(value) > 0;
  scrapes.push(await eventually(scrape, (samples) => [...samples].some(isWaiting), PATIENCE));
  // A key of the wrong type makes one source of a scrape fail.
  await w.redis.set(`${w.keyPrefix}:unscraped`, 'x');
  scrapes.push(await scrape());
});
afterAll(async () => {
  for (const cleanUp of cleanUps.reverse()) await cleanUp();
});

itWith('promtool')('every panel of metrics shows a value above zero', () => {
  const names = new Set(scrapes.flatMap((samples) => [...samples.keys()]));
  const isEmpty = ({ name, title, targets: queries }: (typeof panels)[number]) => {
    const shown = queries!.map(({ expr }) => `((${filledIn(expr)}) ${MAY_BE_ZERO.includes(title) ? '>=' : '>'} 0)`);
    const expr = `label_replace(absent(${shown.map((one) => `count${one}`).join(' or ')}), "empty", "${name}", "", "")`;
    return { expr, eval_time: `${scrapes.length - 1}m`, exp_samples: [] };
  };
  const test = {
    interval: '1m',
    input_series: [...names].map((series) => ({
      series,
      values: scrapes.map((samples) => samples.get(series) ?? '_').join(' '),
    })),
    promql_expr_test: panels.filter(({ type }) => type !== 'logs').map(isEmpty),
  };
  const file = { rule_files: [join(DEPLOY, 'prometheus/rules/recording.yml')], tests: [test] };
  const { said } = inFolder({ 'test.yml': JSON.stringify(file) }, (cwd) =>
    run('promtool', ['test', 'rules', 'test.yml'], { cwd }),
  );
  expect([...said.matchAll(/empty="(.*?)"/g)].map(([, name]) => name)).toEqual([]);
  expect(said).toContain('SUCCESS');
});

it.each(panels.filter(({ type }) => type === 'logs'))('$name shows a line', async ({ targets: queries }) => {
  const matchers = [...queries![0]!.expr.matchAll(/(\w+)=~?"(.*?)"/g)];
  const isShown = ({ stream, values }: (typeof logged)[number]): boolean => {
    const labels = { ...JSON.parse(values[0]![1]), ...stream };
    return matchers.every(([, label, pattern]) => new RegExp(`^(${pattern})$`).test(labels[label!]));
  };
  await eventually(() => logged.some(isShown), Boolean);
});

it('the capability menus list every capability that has run or waits', () => {
  const menus = dashboards.flatMap(([, { templating }]) => templating.list.filter(({ name }) => name === 'capability'));
  expect(menus).toHaveLength(3);
  for (const { query } of menus) {
    const listed = new RegExp(`^(?:${/__name__=~"(.*?)"/.exec(query)![1]})\\{.*capability="(?<name>.*?)"`);
    const found = [...scrapes.at(-1)!.keys()].flatMap((series) => listed.exec(series)?.groups?.name ?? []);
    expect(found).toEqual(expect.arrayContaining(['doomed', 'echo', 'hold', 'nobody', 'steps', 'work']));
  }
});
