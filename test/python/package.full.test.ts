// The Python package: its own tests, and its installation outside the checkout.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { serving } from '../support/http.js';
import { aFolder, printed, run } from '../support/muster-program.js';
import { world } from '../support/world.js';
import { FRAMEWORK_TESTS, killPythons, PACKAGE, PYTEST, ROOT, runPython, spawnPython } from './support.js';

// One test is a whole run of pytest, which takes minutes on a share of a slow core.
jest.setTimeout(1_200_000);

const HELLO = join(ROOT, 'examples/python/hello.py');
const OFFLINE = ['--no-index', '--no-build-isolation', '--no-deps', '--disable-pip-version-check'];

afterAll(killPythons);

test('the tests in clients/python/tests pass, and the quick start prints what it says', async () => {
  const settings = { MUSTER_BLOBS: pathToFileURL(aFolder()).href, MUSTER_MAX_VALUE: 4_000_000 };
  const fleet = await world({ settings });
  await fleet.manager();
  const { api, stop } = await serving(fleet.client);
  try {
    const summary = await runPython([...PYTEST, 'tests', ...FRAMEWORK_TESTS.map((file) => `--ignore=${file}`)], {
      cwd: PACKAGE,
      api: api.url,
    });
    expect(summary).not.toMatch(/\d+ skipped/);
    const examples = { cwd: join(ROOT, 'examples/python'), api: api.url };
    await spawnPython(['reviewer.py'], examples);
    const shown = await runPython(['ask_reviewer.py'], examples);
    expect(readFileSync(join(ROOT, 'docs/integrations/python.md'), 'utf8')).toContain(`\`\`\`text\n${shown}\`\`\``);
  } finally {
    await killPythons();
    await stop();
    await fleet.close();
  }
});

test('it installs from a wheel and from a git URL, and hello world finds `muster up`', async () => {
  const [folder, repository] = [aFolder(), aFolder()];
  const pip = (...args: string[]) => runPython(['-m', 'pip', ...args, ...OFFLINE], { cwd: folder });
  await pip('wheel', PACKAGE);
  await pip('install', '--target', 'from-wheel', readdirSync(folder).find((name) => name.endsWith('.whl'))!);
  cpSync(PACKAGE, join(repository, 'clients/python'), {
    recursive: true,
    filter: (path) => !/\.\w+_cache|__pycache__/.test(path),
  });
  for (const command of ['init -q', 'add .', '-c user.name=test -c user.email=test@example.com commit -qm test'])
    execFileSync('git', command.split(' '), { cwd: repository });
  // Older versions of pip refuse a URL without a host.
  const url = `file://localhost${pathToFileURL(repository).pathname}`;
  await pip('install', '--target', 'from-git', `muster @ git+${url}#subdirectory=clients/python`);

  const fleet = await world();
  const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = fleet.settings as Record<string, string>;
  const servers = { AMQP_URL: AMQP_URL!, REDIS_URL: REDIS_URL!, MUSTER_PREFIX: MUSTER_PREFIX!, MUSTER_API_PORT: '0' };
  const up = run(folder, [join(ROOT, 'bin/muster.cjs'), 'up'], servers);
  try {
    await printed(up, 'Muster is up.');
    const cwd = join(folder, 'app');
    mkdirSync(cwd);
    for (const target of ['from-wheel', 'from-git']) {
      expect(readdirSync(join(folder, target, 'muster'))).toContain('py.typed');
      expect(await runPython([HELLO], { cwd, env: { PYTHONPATH: join(folder, target) } })).toBe('Hello, world!\n');
    }
  } finally {
    up.process.kill('SIGTERM');
    await up.ended;
    await fleet.close();
  }
  expect(readFileSync(HELLO, 'utf8').trimEnd().split('\n').length).toBeLessThan(15);
});
