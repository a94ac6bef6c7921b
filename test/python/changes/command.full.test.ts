// `muster workflow check` for Python files, and check_workflows() under pytest, on an export.
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { aFolder, printed, run } from '../../support/muster-program.js';
import { sampleOf } from '../../support/seeds.js';
import { killPythons, PACKAGE, pythonPath, ROOT, runPython, spawnPython } from '../support.js';
import { Fleet } from './fleet.js';

jest.setTimeout(120_000);

const PROGRAM = join(ROOT, 'bin/muster.cjs');
const shop = (step: string, body = '') => `
import os, pathlib, time
from dataclasses import dataclass
from muster import Agent, Client, Flow

agent = Agent("shop")

@dataclass
class Receipt:
    number: int

def effect():
    pathlib.Path("ran").touch()
    return Receipt(7)

@agent.workflow
async def order(flow: Flow):
    receipt = await flow.step("${step}", lambda: effect(), undo=lambda _: effect())
    assert receipt == Receipt(7)
    ${body}
    await flow.wait_for("shipped")
`;

let fleet: Fleet;
let exported: string;
let id: string;
beforeAll(async () => {
  fleet = await Fleet.open();
  const cwd = aFolder();
  writeFileSync(join(cwd, 'shop.py'), `${shop('debit')}\nagent.run()`);
  const python = await spawnPython(['shop.py'], { cwd, api: fleet.http.api.url });
  await python.printed('is running');
  id = (await fleet.client.submit('order')).id;
  await fleet.rests(id);
  await python.stop();
  exported = join(cwd, 'histories.jsonl');
  const exporting = run(cwd, [PROGRAM, 'workflow', 'export', '--api', fleet.http.api.url, '--output', exported]);
  expect([await exporting.ended, readFileSync(exported, 'utf8')]).toEqual([0, expect.stringContaining(id)]);
});
afterAll(async () => {
  await killPythons();
  await fleet.close();
});

function project(files: Record<string, string>): string {
  const cwd = aFolder();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text);
  }
  return cwd;
}

async function start(cwd: string, file: string, ...words: string[]) {
  const env = { PYTHONPATH: join(PACKAGE, 'src'), MUSTER_API_URL: fleet.http.api.url, MUSTER_PREFIX: 'production' };
  return run(cwd, [PROGRAM, 'workflow', 'check', file, '--python', await pythonPath(), ...words], env);
}

async function check(...args: Parameters<typeof start>) {
  const command = await start(...args);
  return { exit: await command.ended, out: command.out(), err: command.err() };
}

const hasRun = (cwd: string): boolean => existsSync(join(cwd, 'ran'));

it('passes a script that starts its agent, whose output and clients reach neither the report nor the fleet', async () => {
  const outside = `print("noise"); await flow.context.client.submit("leak"); Client(${JSON.stringify(fleet.http.api.url)}).submit("leak"); assert "MUSTER_PREFIX" not in os.environ`;
  const cwd = project({ 'my-shop.py': `${shop('debit', outside)}\nprint("loading")\nagent.run()\neffect()` });
  const { exit, out, err } = await check(cwd, 'my-shop.py', '--json');
  expect([exit, JSON.parse(out)]).toMatchObject([0, { safe: true, checked: 1, types: ['order'] }]);
  expect(err).toMatch(/loading\n.*noise/s);
  expect(hasRun(cwd)).toBe(false);
  expect((await fleet.http.ask('GET /api/v1/tasks?capability=leak')).body.items).toEqual([]);
});

it('names a renamed step in a package, from an export, without running it', async () => {
  const files = { 'app/__init__.py': '', 'app/flows.py': shop('charge'), 'app/main.py': 'from .flows import *' };
  const cwd = project(files);
  const { exit, out } = await check(cwd, 'app/main.py', '--from', exported);
  expect(out).toMatch(new RegExp(`'charge' is new.*${id}.*recorded step 'debit'.*Not safe to deploy`, 's'));
  expect([exit, hasRun(cwd)]).toEqual([1, false]);
});

it.each([
  [
    'import missing_module',
    2,
    /^Reading.*\nTraceback.*\n {2}File ".*a.py", line 1.*No module named 'missing_module'.*--python/s,
  ],
  ['def broken(:', 2, /a.py", line 1.*SyntaxError/s],
  ['import sys; sys.exit(0)', 2, /raised SystemExit/],
  ['x = 1', 2, /no Agent with a workflow/],
  [shop('debit', 'os._exit(0)'), 1, /ended without a report \(exit code 0\)/],
])('explains a file that cannot be checked: %#', async (source, code, message) => {
  const { exit, err } = await check(project({ 'a.py': source }), 'a.py');
  expect([exit, err]).toEqual([code, expect.stringMatching(message)]);
});

it('uses .venv, and explains an interpreter that is missing or lacks the package', async () => {
  const cwd = project({ 'a.py': shop('debit'), '.venv/bin/.keep': '', 'old/muster/__init__.py': '' });
  expect(await check(cwd, 'a.py', '--python', join(cwd, 'none'))).toMatchObject({
    exit: 2,
    err: expect.stringContaining('cannot be started'),
  });
  symlinkSync(await pythonPath(), join(cwd, '.venv/bin/python'));
  const env = { PYTHONPATH: join(cwd, 'old'), VIRTUAL_ENV: '' };
  const command = run(cwd, [PROGRAM, 'workflow', 'check', 'a.py', '--from', exported], env);
  expect([await command.ended, command.err()]).toEqual([2, expect.stringMatching(/\.venv\/bin\/python\s+lacks/)]);
});

it.each(sampleOf(['SIGINT', 'SIGKILL'] as const))('ends blocked code when the command gets %s', async (signal) => {
  const cwd = project({ 'a.py': shop('debit', 'print("blocked"); time.sleep(3600)') });
  const command = await start(cwd, 'a.py');
  await printed(command, 'blocked');
  command.process.kill(signal);
  // The pipes close only when Python has ended too.
  expect(await command.ended).not.toBe(0);
});

it('check_workflows() gives the same findings under pytest, and leaves the server usable', async () => {
  const cwd = project({
    'same.py': shop('debit'),
    'renamed.py': shop('charge'),
    'test_it.py': `
import pytest, renamed, same
from muster import MusterError
from muster.testing import check_workflows

def test_it(muster_server, muster_world):
    report = check_workflows(renamed.agent, ${JSON.stringify(exported)}, server=muster_server)
    assert not report and "Not safe to deploy" in report.text
    assert [(each.kind, each.steps, each.examples) for each in report.findings] == [
        ("behind", ["charge"], ["${id}"]), ("unreached", ["debit"], ["${id}"])]
    with pytest.raises(MusterError, match="missing.jsonl"):
        check_workflows(same.agent, "missing.jsonl", server=muster_server)
    assert muster_world.client.tasks() == []

def test_without_a_server():
    report = check_workflows([same.agent], ${JSON.stringify(exported)})
    assert (report.safe, report.checked) == (True, 1), report.text
`,
  });
  const env = { MUSTER_PROGRAM: `${process.execPath} ${PROGRAM}`, PYTEST_DISABLE_PLUGIN_AUTOLOAD: '1' };
  expect(await runPython(['-m', 'pytest', '-q', '-p', 'pytest_muster'], { cwd, env })).toContain('2 passed');
  expect(hasRun(cwd)).toBe(false);
});
