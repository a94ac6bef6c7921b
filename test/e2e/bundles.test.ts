// What bundles of the built package contain, and that they run.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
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

it('muster/client has under 30 kB, and needs neither Node nor a package', async () => {
  const { bytes, files } = await bundle("export * as client from 'muster/client'", { platform: 'browser' });
  expect(bytes).toBeLessThan(30_000);
  expect(files.filter((file) => file.includes('node_modules'))).toEqual([]);
});

it('a bundle that only submits has under 3 MB, and needs servers', async () => {
  const { bytes, files } = await bundle(`import { connect } from 'muster';
    connect().then(async (client) => console.log((await client.submit('greet')).id) ?? client.close(), (error) => console.log(error.message));`);
  expect(bytes).toBeLessThan(3 * 2 ** 20);
  expect(files.filter((file) => /@ai-sdk|genai-prices|exporter-|zod.*locales\/de/.test(file))).toEqual([]);
  expect(await run()).toContain("import 'muster/all'");
  const world = await World.open();
  try {
    await world.join('ann', [muster.capability('greet').handle(() => 'hello')]);
    expect(await world.client.result(await run(world.settings))).toBe('hello');
  } finally {
    await world.close();
  }
});

it('a bundle with an agent runs in memory, and can have every export', async () => {
  await bundle(`import * as muster from 'muster';
    import { z } from 'zod';
    muster.connect().then(async (client) => {
      const double = muster.workflow(muster.capability('double', { input: z.number() }), (n, flow) => flow.step('a', () => 2 * n));
      await muster.agent('ann', double).start(client);
      console.log(await client.result(await client.submit(double, 21)), Object.keys(muster).sort().join());
      process.exit();
    });`);
  expect(await run()).toBe(`42 ${Object.keys(muster).sort().join()}`);
});
