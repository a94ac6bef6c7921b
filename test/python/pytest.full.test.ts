// The pytest plugin as a user gets it: installed from a wheel, in a project outside the checkout.
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { eventually } from '../support/eventually.js';
import { aFolder } from '../support/muster-program.js';
import { killPythons, PACKAGE, ROOT, runPython, spawnPython } from './support.js';

const PROGRAM = join(ROOT, 'bin/muster.cjs');
const OFFLINE = ['--no-index', '--no-build-isolation', '--no-deps', '--disable-pip-version-check'];
const USES_WORLD = 'def test_it(muster_world):\n    assert muster_world.client.tasks() == []\n';
/** Loading the other plugins of the test environment takes seconds. */
const ONLY_THESE_PLUGINS = { PYTEST_DISABLE_PLUGIN_AUTOLOAD: '1', PYTEST_ADDOPTS: '-p pytest_muster -p xdist' };
let installed: string;

beforeAll(async () => {
  installed = aFolder();
  await runPython(['-m', 'pip', 'install', '--target', installed, PACKAGE, ...OFFLINE]);
});
afterAll(killPythons);

/** A project with this test file. Its PATH has Node and nothing else. */
function project(source: string, { hasPackage = true } = {}) {
  const [cwd, path] = [aFolder(), aFolder()];
  writeFileSync(join(cwd, 'test_it.py'), source);
  symlinkSync(process.execPath, join(path, 'node'));
  const addProgram = (file: string): void => {
    mkdirSync(dirname(file), { recursive: true });
    symlinkSync(PROGRAM, file);
  };
  if (hasPackage) addProgram(join(cwd, 'node_modules/.bin/muster'));
  const start = (args: string[] = [], env: Record<string, string> = {}) =>
    spawnPython(['-m', 'pytest', '-q', '-p', 'no:cacheprovider', ...args], {
      cwd,
      env: { PYTHONPATH: installed, PATH: path, MUSTER_PROGRAM: '', ...ONLY_THESE_PLUGINS, ...env },
    });
  const run = async (...args: Parameters<typeof start>): Promise<string> => {
    const pytest = await start(...args);
    await pytest.exited;
    return pytest.output;
  };
  return { cwd, path, addProgram, start, run };
}

test("the manual's example passes in parallel, and contacts no server of the environment", async () => {
  let connections = 0;
  const decoy = createServer((socket) => {
    connections += 1;
    socket.destroy();
  });
  await new Promise<void>((resolve) => decoy.listen(0, '127.0.0.1', resolve));
  const at = `127.0.0.1:${(decoy.address() as { port: number }).port}`;
  const { cwd, run } = project('');
  copyFileSync(join(ROOT, 'examples/python/test_shop.py'), join(cwd, 'test_it.py'));
  try {
    const env = {
      MUSTER_API_URL: `http://${at}`,
      MUSTER_API_KEY: 'secret',
      AMQP_URL: `amqp://${at}`,
      REDIS_URL: `redis://${at}`,
      MUSTER_POSTGRES_URL: `postgres://${at}/muster`,
      MUSTER_LOKI_URL: `http://${at}`,
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://${at}`,
    };
    expect(await run(['-n', '2', '-W', 'error'], env)).toContain('2 passed');
  } finally {
    decoy.close();
  }
  expect(connections).toBe(0);
});

test('a session that does not use the fixtures imports nothing and needs no program', async () => {
  const source =
    'import sys\ndef test_it():\n    assert "pytest_muster" in sys.modules and "muster" not in sys.modules\n';
  const byEntryPoint = { PYTEST_DISABLE_PLUGIN_AUTOLOAD: '', PYTEST_ADDOPTS: '' };
  expect(await project(source, { hasPackage: false }).run([], byEntryPoint)).toContain('1 passed');
});

test('a missing or unrelated program is reported with the next step, and the PATH is searched', async () => {
  const { cwd, path, addProgram, run } = project(USES_WORLD, { hasPackage: false });
  expect(await run()).toMatch(/InvalidConfig: The `muster` program is not in .* Next: install/);
  addProgram(join(path, 'muster'));
  writeFileSync(join(cwd, 'other.cjs'), 'console.log("usage: muster [options]")');
  expect(await run(['-o', 'muster_program=node other.cjs'])).toMatch(/did not start a test server.* Next: install/);
  expect(await run()).toContain('1 passed');
});

test('a crash point that no workflow reaches fails the test', async () => {
  const output = await project('def test_it(muster_world):\n    muster_world.crash_after("typo")\n').run();
  expect(output).toContain("No workflow completed the step 'typo'");
});

test('the server exits when pytest is killed, even if a forked process lives on', async () => {
  const { cwd, start } = project(`
import os, signal
def test_it(muster_world):
    if child := os.fork():
        open("child", "w").write(str(child))
        print(muster_world.url, "is open")
    signal.pause()
`);
  const pytest = await start(['-s']);
  await pytest.printed('is open');
  try {
    const [url] = /http:\S+/.exec(pytest.output)!;
    const isUp = () => fetch(`${url}/healthz`).then(Boolean, () => false);
    expect(await isUp()).toBe(true);
    pytest.signal('SIGKILL');
    await eventually(isUp, (up) => !up);
  } finally {
    process.kill(Number(readFileSync(join(cwd, 'child'), 'utf8')), 'SIGKILL');
  }
  // The server shares the standard error of pytest, which closes only when the process has gone.
  await pytest.exited;
});
