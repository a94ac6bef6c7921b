// Runs the curl commands of docs/integrations/http.md in order. The JSON below each command must appear in its output.
import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { z } from 'zod';
import { capability } from '../../../src/core/worker/capability.js';
import { type Caller, serving } from '../../support/http.js';
import { itUnless } from '../../support/skip.js';
import { type World, world } from '../../support/world.js';

const page = readFileSync(join(__dirname, '../../../docs/integrations/http.md'), 'utf8');
const blocks = [...page.matchAll(/^```sh\n([\s\S]*?)^```\n(?:\n```json\n([\s\S]*?)^```)?/gm)].map(
  ([, commands, json]) => ({
    commands: commands!,
    expected: json === undefined ? undefined : (JSON.parse(json) as object),
  }),
);
const hasCurl = spawnSync('curl', ['--version']).status === 0;

let fleet: World;
let http: Caller;
const folder = mkdtempSync(join(tmpdir(), 'muster-page-'));
beforeAll(async () => {
  fleet = await world();
  await fleet.manager();
  http = await serving(fleet.client);
  const any = { input: z.record(z.string(), z.unknown()), output: z.unknown() };
  await fleet.join('host', [
    capability('greet', any).handle(({ name }) => `Hello, ${String(name)}!`),
    capability('fail', any).handle(({ mended }) => {
      if (mended !== true) throw Object.assign(new Error('it is broken'), { code: 'BROKEN', retryable: false });
    }),
  ]);
});
afterAll(async () => {
  await http.stop();
  await fleet.close();
  rmSync(folder, { recursive: true, force: true });
});

/** Runs in a separate shell. Variables are passed on through a file. */
function sh(commands: string): Promise<{ code: number | null; out: string; err: string }> {
  const script = `set -e\n[ -f vars ] && . ./vars\n${commands.replaceAll('http://127.0.0.1:8009', http.api.url)}\n[ -z "$id" ] || echo "id=$id" > vars\n`;
  return new Promise((resolve) => {
    const child = spawn('sh', ['-c', script], { cwd: folder });
    const said = { out: '', err: '' };
    child.stdout.on('data', (chunk) => {
      said.out += chunk;
    });
    child.stderr.on('data', (chunk) => {
      said.err += chunk;
    });
    child.on('close', (code) => resolve({ code, ...said }));
  });
}

/** '...' in the documentation matches anything. */
const open = (value: unknown): unknown => {
  if (value === '...') return expect.anything();
  if (Array.isArray(value)) return value.map(open);
  if (typeof value !== 'object' || value === null) return value;
  return expect.objectContaining(Object.fromEntries(Object.entries(value).map(([key, one]) => [key, open(one)])));
};

it('has examples', () => {
  expect(blocks.length).toBeGreaterThan(10);
});

itUnless(!hasCurl && 'curl is not installed')(
  'prints the documented output',
  async () => {
    for (const { commands, expected } of blocks) {
      const { code, out, err } = await sh(commands);
      expect({ commands, code, err }).toEqual({ commands, code: 0, err: '' });
      if (expected === undefined) continue;
      // Several responses are printed without a line break; use the last.
      const last = out
        .trim()
        .split(/(?<=\})\s*(?=\{)/)
        .at(-1)!;
      expect(JSON.parse(last)).toEqual(open(expected));
    }
  },
  180_000,
);
