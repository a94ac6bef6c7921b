// Muster in a project with its own zod and OpenTelemetry API, in the lowest and in the newest version of their ranges.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import manifest from '../../package.json';
import { REQUIRED_PEERS } from '../support/required-packages.js';

jest.setTimeout(300_000);

const root = resolve(__dirname, '../..');
const folder = mkdtempSync(join(tmpdir(), 'muster-peers-'));
const ranges: Readonly<Record<string, string>> = manifest.peerDependencies;
const { AMQP_URL: _, REDIS_URL: __, ...environment } = process.env;

const PROGRAM = `
import { trace } from '@opentelemetry/api';
import { agent, capability, connect } from 'muster';
import { z } from 'zod';

const total = capability('total', { input: z.object({ count: z.number().describe('How many') }), output: z.number() });
const client = await connect();
const adder = await agent('adder', total.handle(({ count }) => {
  trace.getTracer('shop').startSpan('span of the application').end();
  return count + 1;
})).start(client);
const sum: number = await client.result(await client.submit(total, { count: 1 }));
// @ts-expect-error: a count is a number.
const invalid = await client.submit(total, { count: 'one' });
const { reason: refusal } = await client.outcome(invalid.id);
console.log(sum, refusal, JSON.stringify(await client.agents()).includes('How many'));
await adder.stop();
await client.close();
`;

/** Loads Muster's own schemas, most of which the program does not need. */
const SCHEMAS = `
const { z } = require('zod');
const contracts = Object.entries(require('./node_modules/muster/dist/core/tasks/contract.js'));
for (const [, schema] of contracts) if (schema?._zod) z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
require('./node_modules/muster/dist/interfaces/operations/catalog.js');
`;

beforeAll(() => {
  // Packing the checkout would build it again. Of the optional packages, only those for traces matter here.
  const { scripts: _, devDependencies: __, optionalDependencies, ...rest } = manifest;
  const forTraces = Object.entries(optionalDependencies).filter(([name]) => name.startsWith('@opentelemetry/'));
  for (const name of ['bin', 'dist']) cpSync(join(root, name), join(folder, 'muster', name), { recursive: true });
  const packed = { ...rest, optionalDependencies: Object.fromEntries(forTraces) };
  writeFileSync(join(folder, 'muster/package.json'), JSON.stringify(packed));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

it.each(['lowest', 'newest'])('compiles, validates and traces with the %s versions', async (which) => {
  const cwd = join(folder, which);
  mkdirSync(cwd);
  const run = (program: string, words: string[], env = {}) =>
    promisify(execFile)(program, words, { cwd, env: { ...environment, ...env } }).catch((error) => {
      throw new Error(`${error.message}${error.stdout}`);
    });
  writeFileSync(join(cwd, 'package.json'), '{"private": true}');
  writeFileSync(join(cwd, 'main.mts'), PROGRAM);
  const peers = REQUIRED_PEERS.map((name) => `${name}@${ranges[name]!.slice(which === 'lowest' ? 1 : 0)}`);
  await run('npm', [
    'install',
    '--no-audit',
    '--no-fund',
    '--ignore-scripts',
    '--install-links',
    '../muster',
    ...peers,
  ]);
  const options = '--singleThreaded --ignoreConfig --strict --module nodenext --target es2023 main.mts'.split(' ');
  await run(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), ...options]);
  await run(process.execPath, ['-e', SCHEMAS]);

  let spans = '';
  const collector = createServer(async (request, response) => {
    spans += await text(request);
    response.end('{}');
  }).listen(0, '127.0.0.1');
  await once(collector, 'listening');
  const settings = {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
    OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
    MUSTER_TRACES: 'otlp',
  };
  const { stdout } = await run(process.execPath, ['main.mjs'], settings).finally(() => collector.close());
  expect(stdout).toBe('2 invalid_input true\n');
  expect(spans).toContain('process total');
  expect(spans).toContain('span of the application');
});
