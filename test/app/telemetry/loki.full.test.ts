/**
 * Log lines as Loki receives them: a traced fleet writes to an HTTP server that records every push.
 *
 * @isolated It registers a global tracer.
 */
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { NodeSDK } from '@opentelemetry/sdk-node';
import { InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace';
import { agent } from '../../../src/app/agent/define.js';
import { serve } from '../../../src/app/client/serve.js';
import { openLoki } from '../../../src/app/telemetry/loki.js';
import { traceIdOf } from '../../../src/base/telemetry/tracing.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { capability } from '../../../src/core/worker/capability.js';
import { world } from '../../support/world.js';

interface Push {
  readonly path: string;
  readonly authorization: string | undefined;
  readonly tenant: unknown;
  readonly streams: readonly { stream: Record<string, string>; values: readonly [string, string][] }[];
}
let pushes: Push[] = [];
let status = 204;
const loki = http.createServer(async (request, response) => {
  let body = '';
  for await (const chunk of request) body += chunk;
  const { authorization, 'x-scope-orgid': tenant } = request.headers;
  pushes.push({ path: request.url!, authorization, tenant, streams: JSON.parse(body).streams });
  response.writeHead(status).end(status === 204 ? '' : 'no room');
});
let url = '';
beforeAll(async () => {
  await new Promise<void>((resolve) => loki.listen(0, '127.0.0.1', resolve));
  url = `http://127.0.0.1:${(loki.address() as AddressInfo).port}`;
});
afterAll(() => {
  loki.closeAllConnections();
  loki.close();
});
beforeEach(() => {
  pushes = [];
  status = 204;
});

const entries = () =>
  pushes
    .flatMap(({ streams }) => streams)
    .flatMap(({ stream, values }) => values.map(([at, text]) => ({ stream, at, line: JSON.parse(text) })));

it("receives a fleet's logs under four labels, with the task's trace id in the line", async () => {
  const sdk = new NodeSDK({
    spanProcessors: [new SimpleSpanProcessor({ exporter: new InMemorySpanExporter() })],
    metricReaders: [],
    logRecordProcessors: [],
    instrumentations: [],
  });
  sdk.start();
  const w = await world();
  try {
    const settings = {
      ...w.settings,
      MUSTER_LOKI_URL: url,
      MUSTER_LOKI_TENANT: 'team-a',
      MUSTER_ENV: 'test',
      MUSTER_LOG_LEVEL: 'debug',
    };
    const manager = await serve({ settings });
    const talk = capability('talk').handle((_, context) => {
      context.log.warn('what the handler says', { password: 'hunter2' });
      context.log.error('no room', new Error('the disk is full'));
      return 'done';
    });
    const talker = await agent('talker', talk).start({ settings });
    const task = await w.client.submit('talk', {});
    expect(await w.client.result(task)).toBe('done');
    await w.client.request('talker', 'talk');
    const trace = traceIdOf((await w.client.task(task.id))?.traceparent);
    await talker.stop();
    await manager.stop();

    const labels = [...new Set(entries().map(({ stream }) => JSON.stringify(Object.entries(stream).sort())))];
    for (const label of labels)
      expect(label).toMatch(
        /^\[\["app","muster"\],\["component","(agent|manager)"\],\["env","test"\],\["level","(debug|info|warning|error)"\]\]$/,
      );
    expect(labels.length).toBeGreaterThan(2);
    const said = entries().find(({ line }) => line.msg === 'what the handler says')!;
    expect(said.stream).toMatchObject({ component: 'agent', level: 'warning' });
    expect(said.line).toMatchObject({ task_id: task.id, agent_id: 'talker', trace_id: trace });
    // The task's and the request's.
    const failed = entries().filter(({ line }) => line.msg === 'no room');
    expect(failed.map(({ line }) => line.err.message)).toEqual(['the disk is full', 'the disk is full']);
    expect(failed[0]!.line).toMatchObject({ task_id: task.id });
    const started = entries().find(({ line }) => line.event === 'task.started')!;
    expect(started.line).toMatchObject({
      task_id: task.id,
      trace_id: trace,
      component: expect.stringMatching(/^talker-/),
    });
    expect(started.at).toMatch(/^\d{19}$/);
    expect(Number(started.at.slice(0, 13))).toBe(Date.parse(started.line.time));
    expect(JSON.stringify(pushes)).not.toContain('hunter2');
    expect([...new Set(pushes.map(({ tenant }) => tenant))]).toEqual(['team-a']);
  } finally {
    await w.close();
    await sdk.shutdown();
  }
});

it('receives every line in order, including identical simultaneous lines, with credentials separate from the URL', async () => {
  const sink = openLoki({
    url: url.replace('//', '//loki:s%40crt@').concat('/tenant'),
    env: 'dev',
    component: 'client',
  });
  const time = '2026-01-01T12:00:00.000Z';
  for (let i = 0; i < 3; i++) sink.write(`${JSON.stringify({ level: 'info', time, msg: 'the same' })}\n`);
  await sink.close();
  sink.write('{"level":"info","time":1}\n');
  await sink.close();
  expect(pushes).toMatchObject([
    { path: '/tenant/loki/api/v1/push', authorization: `Basic ${Buffer.from('loki:s@crt').toString('base64')}` },
  ]);
  expect(entries().map(({ at }) => at)).toEqual(['000', '001', '002'].map((n) => `1767268800000000${n}`));
  expect(JSON.stringify(pushes)).not.toContain('s%40crt');
});

it('reports on stderr that Loki rejected a batch, and still exits', async () => {
  const said = jest.spyOn(console, 'error').mockImplementation(() => {});
  status = 500;
  const refused = openLoki({ url, env: 'dev', component: 'client' });
  refused.write('{"level":"error","time":"2026-01-01T12:00:00.000Z","msg":"x"}\n');
  await refused.close();
  expect(said.mock.calls.flat().join()).toContain('no room');
  const away = openLoki({ url: 'http://127.0.0.1:9', env: 'dev', component: 'client' });
  away.write('{"level":"error","time":1767268800000,"msg":"x"}\n');
  await away.close();
  const line = { level: 'warn', msg: expect.stringMatching(/^Log lines do not reach Loki at .*Next:/) };
  expect(said.mock.calls.map((parts) => JSON.parse(parts.join()))).toMatchObject([line, line]);
  said.mockRestore();
});

it('sends a batch every two seconds, and reports an outage once', async () => {
  const said = jest.spyOn(console, 'error').mockImplementation(() => {});
  status = 500;
  const clock = new ManualClock();
  const sink = openLoki({ url, env: 'dev', component: 'client', clock });
  for (const time of [1, 2, 3, 4]) {
    sink.write(`${JSON.stringify({ level: 'warn', time })}\n`);
    await clock.advance(1000);
  }
  await sink.close();
  expect(pushes.map(({ streams }) => streams.map(({ stream }) => stream.level))).toEqual(
    Array(2).fill(['warning', 'warning']),
  );
  expect(said).toHaveBeenCalledTimes(1);
  said.mockRestore();
});
