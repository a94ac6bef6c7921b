/**
 * Plants canary secrets in every input and searches every output for them: logs, events, traces, errors, the CLI and
 * HTTP. The SDK and HTTP API return a task's record unredacted.
 *
 * @isolated It registers a global tracer.
 */
import { spawn } from 'node:child_process';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { systemClock } from '../../src/base/time/clock.js';
import { Access } from '../../src/core/access/authenticator.js';
import { muster } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(240_000);

const PLANTED = {
  password: 'canary-payload-field',
  deep: { list: [{ api_key: 'canary-payload-deep' }] },
  dsn: 'postgres://u:canary-payload-url@db',
};

let w: World;
let collector: Server;
let traced = '';
/** All captured output, by channel. */
const out: Record<string, string> = {};

beforeAll(async () => {
  w = await world();
  collector = createServer((request, response) => {
    request.on('data', (part: Buffer) => {
      traced += part.toString('latin1');
    });
    request.on('end', () => response.end('{}'));
  });
  await new Promise<void>((resolve) => collector.listen(0, '127.0.0.1', resolve));
  const events: unknown[] = [];
  await w.client.subscribe('#', (event) => void events.push(event));
  const settings = Object.fromEntries(Object.entries(w.settings).map(([name, value]) => [name, String(value)]));
  const child = spawn(
    process.execPath,
    ['-r', join(__dirname, '../support/register.cjs'), join(__dirname, 'canary-process.ts')],
    {
      env: {
        ...process.env,
        ...settings,
        MUSTER_LOG_LEVEL: 'debug',
        MUSTER_TRACES: 'otlp',
        // Export spans immediately, because a process waits only briefly at exit.
        OTEL_BSP_SCHEDULE_DELAY: '50',
        OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
        OTHER_SERVICE_TOKEN: 'canary-environment',
      },
    },
  );
  let printed = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text: Buffer) => {
      printed += text.toString();
    });
  const ended = new Promise((resolve) => child.once('close', resolve));
  await eventually(
    () => printed,
    (text) => text.includes('ready'),
    { withinMs: 60_000 },
  );

  const task = await w.client.submit('leak', PLANTED, { retry: { max_attempts: 2, base_ms: 10 } });
  await w.client.result(task).catch((error: Error) => {
    out['the error of a result'] = `${error.message} ${JSON.stringify(error)} ${error.stack}`;
  });
  const failed = await w.client.request('leaky', 'leak', PLANTED).catch((error: Error) => error);
  out['the error of a request'] = `${(failed as Error).message} ${JSON.stringify(failed)}`;
  await eventually(
    () => JSON.stringify(events),
    (text) => text.includes('task.dead'),
  );
  await eventually(
    () => traced,
    (text) => text.includes('leak'),
  );
  for (const words of [
    ['task', 'show', task.id],
    ['task', 'why', task.id],
    ['dlq', 'list'],
    ['dlq', 'groups'],
    ['agent', 'list'],
    ['doctor'],
    ['journal', '--of', 'all'],
  ])
    out[`muster ${words[0]} ${words[1] ?? ''}`] = Object.values(await muster([...words, '--json'], settings)).join(
      '\n',
    );
  const gone = {
    ...settings,
    AMQP_URL: 'amqp://u:canary-amqp-url@127.0.0.1:1',
    REDIS_URL: 'redis://:canary-redis-url@127.0.0.1:1',
    MUSTER_MANAGEMENT_URL: 'http://u:canary-management-url@127.0.0.1:1',
  };
  for (const words of [['doctor'], ['task', 'list'], ['submit', 'x']])
    out[`muster ${words.join(' ')}, unreachable`] = Object.values(await muster(words, gone)).join('\n');
  const wrong = {
    ...settings,
    AMQP_URL: 'amqp//u:canary-no-url@h',
    REDIS_URL: 'redis://:canary-no-redis@h:x',
    MUSTER_LEASE_MS: 'x',
  };
  out['muster doctor, settings that cannot be'] = Object.values(await muster(['doctor'], wrong)).join('\n');

  const access = new Access({
    keys: { find: async () => undefined, list: async () => [], replace: async () => false },
    clock: systemClock,
    open: false,
  });
  const api = await serving(w.client, { authenticator: access });
  for (const authorization of [
    'Bearer canary-http-bearer',
    'Basic canary-http-basic',
    `Bearer mst_0000000000_${'canary-http-key'.padEnd(43, 'A')}`,
  ]) {
    const answer = await api.ask('GET /api/v1/tasks?token=canary-http-query', {
      headers: { authorization, cookie: 'session=canary-http-cookie' },
    });
    expect(answer.status).toBe(401);
    out[`HTTP, ${authorization.slice(0, 20)}`] = `${answer.text} ${JSON.stringify([...answer.headers])}`;
  }
  await api.stop();
  child.stdin.end();
  await ended;
  out['logs, stdout and stderr'] = printed;
  out.events = JSON.stringify(events);
  out.traces = traced;
});
afterAll(async () => {
  await w.close();
  await new Promise((resolve) => collector.close(resolve));
});

it('every channel produced output about the planted data', () => {
  expect(Object.entries(out).filter(([, text]) => text.length < 20)).toEqual([]);
  expect(Object.keys(out).length).toBeGreaterThan(15);
  expect(out['logs, stdout and stderr']).toContain('leaky');
  expect(out['logs, stdout and stderr']).toContain('signed in with');
  expect(out['the error of a result']).toContain('said no to');
  expect(out.events).toContain('task.dead');
  expect(out.traces).toContain('leak');
});

it('no canary appears in any output', () => {
  const found = Object.entries(out).flatMap(([where, text]) =>
    [...new Set(text.match(/canary-[a-z]+(-[a-z]+)?/g))]
      .filter((name) => name !== 'canary-process')
      .map((name) => `${where}: ${name}`),
  );
  expect(found).toEqual([]);
});
