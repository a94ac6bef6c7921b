// The built API survives large bodies of every shape within the 512 MiB that the deployments give it.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ask } from '../support/http.js';

const PROGRAM = `(async () => {
  const { agent, capability, connect } = require('./dist/index.js');
  const { z } = require('zod');
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_BLOBS: process.argv[1] } });
  const row = z.object(Object.fromEntries(Array.from({ length: 40 }, (_, n) => ['column' + n, z.string()])));
  await agent('ann', capability('import', { expose: ['a2a'], input: z.array(row) }).handle(() => null)).start(client);
  const authenticator = { authenticate: async () => ({ kind: 'key', id: 'a', roles: ['operator'] }) };
  const api = await require('./dist/interfaces/api/api.js').startApi(client, { host: '127.0.0.1', port: 0, authenticator });
  process.on('disconnect', () => process.exit());
  process.send(api.url);
})()`;

const blobs = mkdtempSync(join(tmpdir(), 'muster-bodies-'));
let api: ChildProcess;
let exited: Promise<unknown>;
let url: string;
beforeAll(async () => {
  // Node gives half of a container's memory to the heap.
  const args = ['--max-old-space-size=256', '-e', PROGRAM, pathToFileURL(blobs).href];
  api = spawn(process.execPath, args, { cwd: join(__dirname, '../..'), stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
  exited = once(api, 'exit');
  [url] = await once(api, 'message');
});
afterAll(async () => {
  api.kill();
  await exited;
  rmSync(blobs, { recursive: true });
});

const list = (item: string, length: number): string => `[${`${item},`.repeat(length - 1)}${item}]`;
const submit = async (parameters: string): Promise<number> =>
  (await ask(url, 'POST /api/v1/tasks', { body: `{"capability":"a","parameters":${parameters}}` })).status;

it.each([
  ['two-byte text', (scale: number) => `"€${'x'.repeat(15_000_000 * scale)}"`],
  ['empty objects', (scale: number) => list('{}', 800_000 * scale)],
])('stores or defers concurrent bodies of %s near the limit, and refuses larger ones', async (_, make) => {
  const statuses = await Promise.all(Array(4).fill(make(1)).map(submit));
  expect(statuses.filter((status) => status !== 201 && status !== 503)).toEqual([]);
  expect(await submit(make(4))).toBe(413);
  expect(await submit(make(1))).toBe(201);
});

it.each([
  ['parts', list('1', 500_000)],
  ['rows', `[{"data":${list('{}', 340_000)}}]`],
  ['empty parts', list('{}', 340_000)],
])('refuses a message with many invalid %s', async (_, parts) => {
  const body = `{"jsonrpc":"2.0","id":1,"method":"SendMessage","params":{"message":{"messageId":"m","role":"ROLE_USER","parts":${parts}}}}`;
  const response = await ask(url, 'POST /a2a/import', { body, headers: { 'a2a-version': '1.0' } });
  expect(response.body.error.code).toBe(-32602);
});

it('refuses an MCP request with many invalid values', async () => {
  const body = `{"jsonrpc":"2.0","id":1,"method":"initialize","params":{"clientInfo":{"icons":${list('1', 500_000)}}}}`;
  expect((await ask(url, 'POST /mcp', { body })).body.code).toBe('INVALID_INPUT');
});

it.each([
  [135_000, 422],
  [550_000, 413],
])('refuses a task with %d invalid labels', async (length, status) => {
  const labels = Array.from({ length }, (_, i) => `"k${i.toString(36)}":1`);
  expect(await submit(`1,"labels":{${labels}}`)).toBe(status);
});

it('refuses a run with many invalid tasks', async () => {
  expect((await ask(url, 'POST /api/v1/runs', { body: `{"tasks":${list('{}', 800_000)}}` })).body.code).toBe(
    'INVALID_INPUT',
  );
});
