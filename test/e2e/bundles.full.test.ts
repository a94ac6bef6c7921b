// What bundles of the built package contain, and that they run.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Server, ServerCredentials, type ServerUnaryCall, type sendUnaryData } from '@grpc/grpc-js';
import { type BuildOptions, build } from 'esbuild';
import * as muster from '../../src/index.js';
import { World } from '../support/world.js';

const root = join(__dirname, '../..');
const folder = mkdtempSync(join(tmpdir(), 'muster-bundle-'));
const outfile = join(folder, 'bundle.cjs');
afterAll(() => rmSync(folder, { recursive: true }));

async function bundle(contents: string, options: BuildOptions = { platform: 'node' }) {
  const stdin = { contents, resolveDir: root };
  const { metafile } = await build({
    stdin,
    tsconfigRaw: {},
    bundle: true,
    minify: true,
    metafile: true,
    outfile,
    ...options,
  });
  const { bytes, inputs } = Object.values(metafile!.outputs)[0]!;
  return { bytes, files: Object.keys(inputs) };
}

async function run(environment: object = {}): Promise<string> {
  const env = { MUSTER_LOG_LEVEL: 'silent', ...environment };
  return (await promisify(execFile)(process.execPath, [outfile], { cwd: folder, env })).stdout.trim();
}

it('muster/client has under 33 kB, needs no module of Node, and contains one package', async () => {
  const { bytes, files } = await bundle("export * as client from 'muster/client'", { platform: 'browser' });
  expect(bytes).toBeLessThan(33_000);
  const packages = new Set(files.flatMap((file) => /node_modules\/([^/]+)/.exec(file)?.[1] ?? []));
  expect([...packages].sort()).toEqual(['eventsource-parser']);
});

it('a slim bundle that only submits has under 3.6 MB, and needs servers', async () => {
  const { bytes, files } = await bundle(
    `import { connect } from 'muster';
    connect().then(async (client) => console.log((await client.submit('greet')).id) ?? client.close(), (error) => console.log(error.message));`,
    { platform: 'node', conditions: ['muster-slim', 'module'] },
  );
  expect(bytes).toBeLessThan(3_600_000);
  expect(files.filter((file) => /@ai-sdk|genai-prices|exporter-|zod.*locales\/de/.test(file))).toEqual([]);
  expect(await run()).toContain("without the condition 'muster-slim'");
  const world = await World.open();
  try {
    await world.join('ann', [muster.capability('greet').handle(() => 'hello')]);
    expect(await world.client.result(await run(world.settings))).toBe('hello');
  } finally {
    await world.close();
  }
});

it('any other bundle runs in memory, reads OTEL_PROPAGATORS, and exports spans over gRPC', async () => {
  const { files } = await bundle(`import { connect } from 'muster';
    import { propagation } from '@opentelemetry/api';
    connect().then(async (client) => {
      await client.cancel(await client.submit('greet'));
      console.log(propagation.fields().join());
      await client.close();
    });`);
  // These are not installed with Muster.
  expect(files.filter((file) => /node_modules\/(protobufjs|@grpc|@opentelemetry\/sdk-trace)/.test(file))).toEqual([]);
  const received: string[] = [];
  const same = (bytes: Buffer): Buffer => bytes;
  const collect = ({ request }: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>): void => {
    received.push(request.toString('latin1'));
    done(null, Buffer.alloc(0));
  };
  const collector = new Server();
  collector.register('/opentelemetry.proto.collector.trace.v1.TraceService/Export', collect, same, same, 'unary');
  const port = await promisify(collector.bindAsync.bind(collector))('127.0.0.1:0', ServerCredentials.createInsecure());
  const printed = run({
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${port}`,
    OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc',
    OTEL_PROPAGATORS: 'b3',
  });
  expect(await printed.finally(() => collector.forceShutdown())).toBe('b3');
  expect(received.join()).toContain('greet');
});
