// bin/muster.cjs runs short commands from a pack, with code that it has cached. Users must not notice, except by speed.
import { cpSync, globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { aFolder, root, run } from '../support/muster-program.js';

const PACKED = join(root, 'bin/muster.cjs');
const UNPACKED = join(root, 'dist/cli/main.js');
const NO_SERVERS = { AMQP_URL: 'amqp://127.0.0.1:1', REDIS_URL: 'redis://127.0.0.1:1' };

async function outcome(argv: readonly string[], environment: Record<string, string> = {}) {
  const { ended, out, err } = run(aFolder(), argv, environment);
  return { code: await ended, out: out(), err: err() };
}

it.each([
  'task --help',
  'statsu',
  'submit echo --priority urgent',
  'submit echo --max-attempts 2 --retry-factor 0',
  'status --json',
  'manager --port 1',
])('muster %s does the same as from the ordinary modules', async (line) => {
  const words = line.split(' ');
  expect(await outcome([PACKED, ...words], NO_SERVERS)).toEqual(await outcome([UNPACKED, ...words], NO_SERVERS));
});

it('a short command loads no other file of Muster, and no package', async () => {
  const report = join(aFolder(), 'report.cjs');
  writeFileSync(report, "process.on('exit', () => console.log(Object.keys(require.cache).join('\\n')));");
  const { code, out } = await outcome(['-r', report, PACKED, 'status'], NO_SERVERS);
  expect(code).toBe(4);
  expect(out).toContain('run-pack.cjs');
  expect(out).not.toMatch(/\/(dist|node_modules)\//);
});

describe('the cache', () => {
  /** Runs `muster --help` until its code is cached. */
  async function warmed(program = PACKED) {
    const folder = aFolder();
    const help = () => outcome([program, '--help'], { NODE_COMPILE_CACHE: folder });
    const first = await help();
    await help();
    return { first, help, file: globSync(join(folder, '*/muster-*'))[0]! };
  }

  it('is used from the third run on, and not written again', async () => {
    const { first, help, file } = await warmed();
    const { ino } = statSync(file);
    expect(await help()).toEqual({ ...first, code: 0 });
    expect(statSync(file).ino).toBe(ino);
  });

  it('is ignored if it is damaged', async () => {
    const { first, help, file } = await warmed();
    const bytes = readFileSync(file);
    writeFileSync(file, bytes.fill(7, bytes.length - 50_000));
    expect(await help()).toEqual(first);
  });

  it('is ignored after an upgrade, even if the pack keeps its size', async () => {
    const installed = aFolder();
    for (const path of ['bin', 'package.json', 'dist/cli/pack.js'])
      cpSync(join(root, path), join(installed, path), { recursive: true });
    const { help } = await warmed(join(installed, 'bin/muster.cjs'));
    const pack = join(installed, 'dist/cli/pack.js');
    writeFileSync(pack, readFileSync(pack, 'utf8').replace('A message bus', 'A MESSAGE BUS'));
    expect((await help()).out).toContain('A MESSAGE BUS');
  });

  it('is not needed', async () => {
    const { code, out } = await outcome([PACKED, '--help'], { NODE_DISABLE_COMPILE_CACHE: '1' });
    expect([code, out]).toEqual([0, expect.stringContaining('Usage: muster')]);
  });
});
