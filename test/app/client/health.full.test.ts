// Health probes of managers and agents during outages of real servers, and `muster health`.

import { agent } from '../../../src/app/agent/define.js';
import { serve } from '../../../src/app/client/serve.js';
import { capability } from '../../../src/core/worker/capability.js';
import { serveApi } from '../../../src/interfaces/api/serve.js';
import { freePorts } from '../../../src/interfaces/local/ports.js';
import { json, muster } from '../../interfaces/cli/terminal.js';
import { eventually } from '../../support/eventually.js';
import { TcpProxy } from '../../support/tcp-proxy.js';
import { type World, world } from '../../support/world.js';

jest.setTimeout(120_000);

let w: World;
let broker: TcpProxy;
let store: TcpProxy;
let port: number;
let stop: () => Promise<void>;
beforeAll(async () => {
  w = await world();
  [broker, store, port] = await Promise.all([
    TcpProxy.start(w.amqpUrl),
    TcpProxy.start(String(w.settings.REDIS_URL)),
    freePort(),
  ]);
  const manager = await serve({
    settings: { ...w.settings, AMQP_URL: broker.url, REDIS_URL: store.url, MUSTER_METRICS_PORT: port },
  });
  expect(manager.metricsUrl).toBe(`http://127.0.0.1:${port}/metrics`);
  stop = () => manager.stop();
});
afterAll(async () => {
  await stop();
  await Promise.all([broker.stop(), store.stop()]);
  await w.close();
});

const freePort = async (): Promise<number> => (await freePorts([undefined]))[0]!;

interface Probed {
  readonly status: number;
  readonly body: { readonly status: string; readonly missing: readonly { what: string; why: string }[] };
}
async function probe(path: string, at = port): Promise<Probed> {
  const response = await fetch(`http://127.0.0.1:${at}${path}`);
  return { status: response.status, body: (await response.json()) as Probed['body'] };
}
/** On a busy machine, Redis may briefly appear to be down. */
const readiness = (lacks: readonly string[], at = port) =>
  eventually(
    () => probe('/readyz', at),
    ({ body }) => body.missing.map(({ what }) => what).join() === lacks.join(),
    { withinMs: 40_000 },
  );

const gauges = async (): Promise<string[]> =>
  (await (await fetch(`http://127.0.0.1:${port}/metrics`)).text())
    .split('\n')
    .filter((line) => /^muster_(bus_ready|bus_blocked|store_ready)\b/.test(line))
    .sort();
/** Waits until the gauges show this state. */
const show = (bus: number, store: number) => {
  const both = [
    'muster_bus_blocked{role="broker"} 0',
    `muster_bus_ready{role="broker"} ${bus}`,
    `muster_store_ready ${store}`,
  ];
  return eventually(gauges, (lines) => lines.join() === both.join());
};

it('is live and ready', async () => {
  expect(await probe('/healthz')).toMatchObject({ status: 200, body: { status: 'ok' } });
  expect(await readiness([])).toMatchObject({ status: 200, body: { status: 'ready', missing: [] } });
  const { headers } = await fetch(`http://127.0.0.1:${port}/readyz`);
  expect(headers.get('cache-control')).toBe('no-store');
  await show(1, 1);
});

it('is live but not ready while the broker is down, and reports why', async () => {
  broker.refuse(true);
  broker.cut();
  const without = await readiness(['broker']);
  expect(without).toMatchObject({ status: 503, body: { status: 'not_ready' } });
  expect(without.body.missing[0]!.why).toBe('it is connecting');
  await show(0, 1);
  expect(await probe('/healthz')).toMatchObject({ status: 200, body: { status: 'ok' } });
  const asked = await eventually(
    () => muster(['health', '--ready', '--url', `http://127.0.0.1:${port}`], {}),
    ({ out }) => out.includes('"what":"broker"'),
  );
  expect(asked.code).toBe(1);
  broker.refuse(false);
  expect(await readiness([])).toMatchObject({ status: 200 });
});

it('detects an unresponsive store, and reports its recovery', async () => {
  store.freeze();
  const without = await readiness(['store']);
  expect(without.status).toBe(503);
  expect(without.body.missing[0]!.why).toContain('Redis');
  await show(1, 0);
  expect(await probe('/healthz')).toMatchObject({ status: 200 });
  store.thaw();
  store.cut();
  expect(await readiness([])).toMatchObject({ status: 200 });
});

it("serves an agent's probes next to its metrics, on the configured host", async () => {
  const own = await freePort();
  const settings = { ...w.settings, MUSTER_METRICS_PORT: own, MUSTER_METRICS_HOST: '0.0.0.0' };
  const running = await agent(
    'probed',
    capability('echo').handle((input) => input),
  ).start({ settings });
  expect(await readiness([], own)).toMatchObject({ status: 200 });
  const env = { MUSTER_METRICS_PORT: String(own), MUSTER_METRICS_HOST: '0.0.0.0' };
  expect(await json(['health'], env)).toMatchObject({
    code: 0,
    document: { ok: true, url: `http://127.0.0.1:${own}/healthz`, report: { status: 'ok' } },
  });
  await running.stop();
  await expect(probe('/healthz', own)).rejects.toThrow('fetch failed');
});

it("serves the API's probes on a separate port, unless that port is in use", async () => {
  const [own, api] = (await freePorts([undefined, undefined])) as [number, number];
  const settings = { ...w.settings, MUSTER_METRICS_PORT: own, MUSTER_API_PORT: api };
  const served = await serveApi({ settings });
  expect(await readiness([], own)).toMatchObject({ status: 200 });
  expect(await (await fetch(`http://127.0.0.1:${own}/metrics`)).text()).toContain('muster_http_requests_total');
  await expect(serveApi({ settings: { ...settings, MUSTER_API_PORT: 0 } })).rejects.toThrow('MUSTER_METRICS_PORT');
  await served.stop();
  await expect(probe('/healthz', own)).rejects.toThrow('fetch failed');
});

it('the API is ready for `needs=store` while the broker is down, but not while Redis is', async () => {
  const api = await freePort();
  const served = await serveApi({
    settings: { ...w.settings, AMQP_URL: broker.url, REDIS_URL: store.url, MUSTER_API_PORT: api },
  });
  const storeReadiness = (status: number) =>
    eventually(
      () => probe('/readyz?needs=store', api),
      (one) => one.status === status,
    );
  try {
    broker.refuse(true);
    broker.cut();
    expect(await readiness(['broker'], api)).toMatchObject({ status: 503 });
    expect((await storeReadiness(200)).body).toMatchObject({ status: 'ready', missing: [{ what: 'broker' }] });
    store.freeze();
    expect((await storeReadiness(503)).body.status).toBe('not_ready');
  } finally {
    broker.refuse(false);
    store.thaw();
    await served.stop();
  }
});

it('`muster health` fails if nothing responds, or if it has no address to check', async () => {
  const free = await freePort();
  expect(await json(['health', '--url', `http://127.0.0.1:${free}`], {})).toMatchObject({
    code: 1,
    document: { ok: false, report: { status: 'no_answer' } },
  });
  expect(await json(['health'], {})).toMatchObject({ code: 2, document: { error: { code: 'INVALID_INPUT' } } });
  expect(await muster(['health', '--url', 'file:///etc/passwd'], {})).toMatchObject({ code: 2 });
});
