/** Where a project's commands come from, and what they install, test and serve. No test needs a registry. */
import { chmod, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { runTests, runTestsInput } from '../../../samples/src/cicd.js';
import { deploySite, deploySiteInput } from '../../../samples/src/infrastructure.js';
import { commandChanges } from '../../../samples/src/project/changes.js';
import { projectOf } from '../../../samples/src/project/project.js';
import { stopDeployments } from '../../../samples/src/sites.js';
import { testCounts } from '../../../samples/src/test-counts.js';
import { runCommand } from '../../../src/integrations/repositories/command.js';
import { git, openRepository, resolveCommit } from '../../../src/integrations/repositories/repository.js';
import { caseCount } from '../../support/seeds.js';
import { aBranch, configured, operatorFile, scripted } from './projects.js';
import { aCommit, aContext, aDirectory, aRepository, type Files, failure, never, withEnvironment } from './support.js';

jest.setTimeout(120_000);
afterEach(stopDeployments);

const test = async (input: object, config = {}) =>
  runTests(runTestsInput.parse({ head: 'HEAD', ...input }), await aContext({}, never, config));
const deploy = async (input: object, results = {}) =>
  deploySite(deploySiteInput.parse({ head: 'HEAD', ...input }), await aContext(results));
const page = async (url: string) => (await fetch(url)).text();
const says = (word: string) => configured({ test: `echo ${word}` });

async function changesOf(repo: string): Promise<string[]> {
  const source = await openRepository(repo, never);
  const commit = await resolveCommit(source, 'HEAD', never);
  const project = await projectOf({ source, commit }, {}, await aContext());
  return commandChanges(source, project, await resolveCommit(source, 'HEAD~1', never), never);
}

async function bareClone(repo: string): Promise<string> {
  const clone = await aDirectory();
  await git(clone, ['clone', '--quiet', '--bare', repo, '.'], never);
  return clone;
}

describe('the commands', () => {
  it('come from the input, the operator, the base branch or the defaults, in that order', async () => {
    const repo = await aRepository(scripted({ test: 'echo default' }));
    expect((await test({ repo })).output).toContain('default');
    await aCommit(repo, says('branch'));
    expect((await test({ repo })).output).toBe('branch\n');
    expect((await test({ repo }, await operatorFile({ [repo]: { build: false } }))).output).toBe('branch\n');
    const operator = await operatorFile({ [`${repo}/`]: { test: 'echo operator' } });
    expect((await test({ repo }, operator)).output).toBe('operator\n');
    expect((await test({ repo, command: ['node', '-p', '"input"'] }, operator)).output).toBe('input\n');
  });

  it('come from the tip of the base branch, whatever is checked out, tagged or cloned', async () => {
    const repo = await aRepository(says('old'), says('tip'));
    await aBranch(repo, 'release', says('release'));
    await aBranch(repo, 'change', says('change'), 'main~1');
    await git(repo, ['tag', 'main'], never);
    for (const each of [repo, await bareClone(await bareClone(repo))]) {
      expect((await test({ repo: each })).output).toBe('tip\n');
      expect((await test({ repo: each, base: 'change~1' })).output).toBe('tip\n');
      expect((await test({ repo: each, base: 'release' })).output).toBe('release\n');
    }
  });

  it("of a mirror come from its default branch, or from the operator's entry for its remote", async () => {
    const repo = await aRepository(says('main'));
    await aBranch(repo, 'trunk', says('trunk'));
    const mirror = await bareClone(repo);
    await git(mirror, ['remote', 'set-url', 'origin', 'https://git.invalid/acme/shop'], never);
    const clone = await bareClone(mirror);
    expect((await test({ repo: clone, head: 'main' })).output).toBe('trunk\n');
    const operator = await operatorFile({ 'git@git.invalid:acme/shop.git': { test: 'echo operator' } });
    expect((await test({ repo: clone }, operator)).output).toBe('operator\n');
  });

  it('are not silently ignored if there is no base branch', async () => {
    const repo = await aRepository(says('trunk'));
    await git(repo, ['branch', '-m', 'trunk'], never);
    await expect(test({ repo })).rejects.toThrow(/no main or master branch/);
    expect((await test({ repo, base: 'trunk' })).output).toBe('trunk\n');
  });

  it('may have a byte-order mark and CRLF, and stop at the first failing line', async () => {
    const text = '\ufefftest: |\r\n  echo one\r\n  false\r\n  echo two\r\n';
    const repo = await aRepository({ 'muster-project.yaml': text });
    expect(await test({ repo })).toMatchObject({ status: 'failed', output: 'one\n' });
    const operator = await operatorFile(`\ufeff${repo}:\r\n  test: echo operator\r\n`);
    expect((await test({ repo }, operator)).output).toBe('operator\n');
  });

  it.each([
    ['tests: x', /muster-project\.yaml on the branch main .*tests/],
    ['test: true', /test: must be a shell command/],
    ['test: [', /muster-project\.yaml on the branch main .*line \d/],
    ['env: [HOME]', /muster-project\.yaml on the branch main .*env/],
    ['health: https://$DEPLOY_ENVIRONMENT.invalid/', /health: must be an http or https URL/],
  ])('are refused with the file and field: %s', async (text, message) => {
    const refused = test({ repo: await aRepository({ 'muster-project.yaml': text }) });
    await expect(refused).rejects.toEqual(failure('PROJECT_INVALID'));
    await expect(refused).rejects.toThrow(message);
  });

  it("are refused if the operator's file is missing or wrong", async () => {
    const repo = await aRepository({});
    await expect(test({ repo }, { MUSTER_PROJECTS: join(repo, 'none') })).rejects.toThrow(/MUSTER_PROJECTS.*ENOENT/);
    await expect(test({ repo }, await operatorFile({ shop: {} }))).rejects.toThrow(/shop.*absolute path/);
    await expect(test({ repo }, await operatorFile({ [repo]: { env: ['REDIS_URL'] } }))).rejects.toThrow(/env\.0/);
  });

  it("receive the settings of package managers, but not Muster's", async () => {
    const repo = await aRepository(configured({ install: 'env > seen', test: 'cat seen' }));
    const passed = { npm_config_registry: 'r', PIP_INDEX_URL: 'i', https_proxy: 'p', SSL_CERT_FILE: 'c' };
    const withheld = { MUSTER_LLM_KEY: 'withheld', REDIS_URL: 'withheld', npm_config_local_prefix: 'withheld' };
    await withEnvironment({ ...passed, ...withheld }, async () => {
      const { output } = await test({ repo });
      for (const [name, value] of Object.entries(passed)) expect(output).toContain(`${name}=${value}\n`);
      expect(output).not.toContain('withheld');
    });
    expect(await test({ repo, install: false })).toMatchObject({ status: 'failed' });
  });
});

describe('npm packages', () => {
  const needy = {
    ...scripted({ test: 'node -p "require(\'left\')"', build: 'true' }, { dependencies: { left: 'file:left' } }),
    'left/package.json': '{"name":"left","version":"1.0.0"}',
    'left/index.js': "module.exports = 'found';",
    'index.html': '',
  };

  it('are installed without a lockfile, and a build fails without them', async () => {
    const repo = await aRepository(needy);
    expect(await test({ repo, install: true })).toMatchObject({ output: expect.stringContaining('found') });
    await expect(deploy({ repo })).rejects.toEqual(failure('INSTALL_FAILED'));
  });

  it('of a bare clone are those of its source', async () => {
    const repo = await aRepository({ ...needy, 'package-lock.json': '{}' });
    await mkdir(join(repo, 'node_modules'));
    await writeFile(join(repo, 'node_modules/left.js'), "module.exports = 'linked';");
    expect((await test({ repo: await bareClone(repo) })).output).toContain('linked');
  });

  it.each([
    ['pnpm', 'pnpm-lock.yaml'],
    ['yarn', 'yarn.lock'],
  ])('are installed by %s, which is named if it is missing', async (manager, lockfile) => {
    const repo = await aRepository({ ...needy, [lockfile]: '' });
    const PATH = await aDirectory();
    const found = await runCommand('sh', ['-c', 'command -v git'], { cwd: PATH, signal: never });
    await symlink(found.stdout.trim(), join(PATH, 'git'));
    await withEnvironment({ PATH }, async () => {
      await expect(deploy({ repo, install: true })).rejects.toThrow(`${manager} is not on the PATH`);
      await writeFile(join(PATH, manager), '#!/bin/sh\necho "$@"; exit 3');
      await chmod(join(PATH, manager), 0o755);
      expect((await test({ repo, install: true })).output).toBe('install --frozen-lockfile --ignore-scripts\n');
    });
  });
});

describe('a Python project', () => {
  const unit = (body: string) => `import unittest\nclass A(unittest.TestCase):\n${body}\n`;
  const two = unit('  def test_a(self): import app\n  def test_b(self): self.fail()');

  it.each([['tests.py'], ['tests/test_app.py']])('runs unittest on %s', async (file) => {
    expect(await test({ repo: await aRepository({ 'app.py': '', [file]: two }) })).toMatchObject({
      status: 'failed',
      tests: { runner: 'unittest', total: 2, passed: 1, failed: 1 },
    });
  });

  it('installs its test group into a private environment', async () => {
    const wheels = await aDirectory();
    const wheel = `import zipfile
with zipfile.ZipFile('left-1-py3-none-any.whl', 'w') as z:
  z.writestr('left.py', '')
  z.writestr('left-1.dist-info/METADATA', 'Metadata-Version: 2.1\\nName: left\\nVersion: 1\\n')
  z.writestr('left-1.dist-info/WHEEL', 'Wheel-Version: 1.0\\nRoot-Is-Purelib: true\\nTag: py3-none-any\\n')
  z.writestr('left-1.dist-info/RECORD', '')`;
    await runCommand('python3', ['-c', wheel], { cwd: wheels, signal: never });
    const repo = await aRepository({
      'pyproject.toml': '[dependency-groups]\nbase = ["left"]\ntests = [{include-group = "base"}]\ndocs = ["absent"]\n',
      'test_a.py': unit('  def test_a(self): import left; print(left.__file__)'),
    });
    expect(await test({ repo })).toMatchObject({ status: 'not_run' });
    await withEnvironment({ PIP_NO_INDEX: '1', PIP_FIND_LINKS: wheels }, async () => {
      const passed = await test({ repo, install: true });
      expect(passed).toMatchObject({ status: 'passed', output: expect.stringContaining('/venv/lib/') });
      // unittest would skip this test, and report success.
      await aCommit(repo, { 'test_b.py': 'def test_b(): assert False\n' });
      const failed = await test({ repo, install: true });
      expect(failed).toMatchObject({ status: 'failed', output: expect.stringMatching(/No matching.*pytest/) });
    });
  });

  it.each([
    ['==== 1 failed, 3 passed, 2 skipped, 1 warning, 1 error in 0.12s ====', [7, 3, 2, 2]],
    ['297 passed in 61.20s (0:01:01)', [297, 297, 0, 0]],
    ['Ran 5 tests in 0.1s\n\nFAILED (errors=1, skipped=1, expected failures=1)', [5, 2, 1, 2]],
  ])('has test counts: %j', (output, [total, passed, failed, skipped]) => {
    expect(testCounts(output)).toMatchObject({ total, passed, failed, skipped });
  });
});

describe('the site', () => {
  const writes = (folder: string, text = 'site') => `mkdir -p ${folder} && printf ${text} > ${folder}/index.html`;
  const build = (command: string) => configured({ build: command });

  it.each<[string, Files]>([
    ['the root', { 'index.html': 'site', 'docs/index.html': 'manual' }],
    ['the output, not its template', { 'index.html': '', 'public/index.html': '', ...build(writes('build')) }],
    ['the output, not a stale one', { 'dist/index.html': 'stale', ...build(writes('www')) }],
    ['the output, not a part of it', { 'public/index.html': 'site', ...build(writes('public/api', 'manual')) }],
    ['the output, not a report', build(`${writes('dist')} && ${writes('coverage', 'report')}`)],
    ['a page whose script is built', { 'dist/index.html': 'site', ...build('touch dist/main.js') }],
    ['as configured', { 'index.html': '', 'web/index.html': 'site', ...configured({ directory: 'web' }) }],
  ])('is %s', async (_what, files) => {
    expect(await page((await deploy({ repo: await aRepository(files) })).url)).toBe('site');
  });

  it.each<[Files, RegExp]>([
    [{ 'index.html': '', 'dist/index.html': '' }, /Several directories could be the site: "\.", "dist"/],
    [{ 'dist/index.html': 'stale', ...build('mkdir lib && touch lib/a.js') }, /wrote no index\.html/],
    [{ 'dist/index.html': 'stale', 'package.json': '{' }, /JSON/],
    [{ 'a.js': 'exports.a = 1;' }, /no deploy command and no build/],
  ])('is not guessed: %j', async (files, message) => {
    await expect(deploy({ repo: await aRepository(files), documentation: true, requireSite: true })).rejects.toThrow(
      message,
    );
  });

  it('includes the targets of its links in the commit, and names what is left out', async () => {
    const repo = await aRepository({ 'public/index.html': 'site', 'assets/a.css': 'css', '.env': 'secret' });
    const links = { assets: '../assets', loop: '..', env: '../.env', gone: 'nothing' };
    for (const [name, target] of Object.entries(links)) await symlink(target, join(repo, 'public', name));
    await aCommit(repo, {});
    const { url, notes, fileCount } = await deploy({ repo });
    expect([await (await fetch(`${url}assets/a.css`)).text(), fileCount]).toEqual(['css', 2]);
    expect(notes).toEqual([expect.stringMatching(/^Not served: "env".*"gone".*"loop"/)]);
  });

  it('is not served with the pointers of Git LFS', async () => {
    const pointer = 'version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 1\n';
    const repo = await aRepository({ 'index.html': 'site', 'logo.png': pointer });
    await expect(deploy({ repo })).rejects.toThrow('"logo.png" is stored in Git LFS');
  });

  it('is the documentation of a library if the caller asks for that', async () => {
    const repo = await aRepository({ 'a.js': 'exports.a = 1;' });
    expect(await deploy({ repo, documentation: true })).toMatchObject({ served: 'generated documentation' });
  });

  it('is never replaced by documentation', async () => {
    const repo = await aRepository({ 'index.html': 'site' }, { 'index.html': null }, { 'docs/index.html': 'manual' });
    const { url } = await deploy({ repo, head: 'main~2' });
    const directory = await aDirectory();
    await writeFile(join(directory, 'README.md'), '# Docs\n');
    const docs = { directory, files: [{ name: 'README.md' }] };
    await expect(deploy({ repo, head: 'main~1' }, { docs })).rejects.toThrow(/has only "generated documentation"/);
    await expect(deploy({ repo })).rejects.toThrow(/has only "docs"/);
    expect(await page(url)).toBe('site');
  });
});

describe('a change', () => {
  const npm = scripted({ test: 'npm run unit', unit: 'node --test', build: 'true' });
  const python = { 'test_a.py': '', 'pyproject.toml': '[project]\nversion = "1"\n[tool.pytest.ini_options]\n' };

  it.each<[RegExp, Files, Files]>([
    [/edits muster-project\.yaml/, {}, says('x')],
    [/scripts of package\.json: unit/, npm, scripted({ test: 'npm run unit', unit: 'true', build: 'true' })],
    [/removes the build command/, npm, scripted({ test: 'npm run unit', unit: 'node --test' })],
    [/removes tests: test\/a\.js/, { 'test/a.js': '' }, { 'test/a.js': null }],
    [/makes yarn install/, npm, { 'yarn.lock': '' }],
    [/run: \.npmrc/, npm, { '.npmrc': 'script-shell=true' }],
    [/run: bin\/ship\.js/, configured({ deploy: 'node ./bin/ship.js' }), { 'bin/ship.js': '' }],
    [/run: pyproject\.toml/, python, { 'pyproject.toml': `${python['pyproject.toml']}addopts = "--co"\n` }],
  ])('is reported: %s', async (expected, before, files) => {
    const repo = await aRepository(before);
    await aBranch(repo, 'change', files);
    expect((await changesOf(repo)).join(' ')).toMatch(expected);
  });

  it('is reported if it starts from a commit with other scripts, and not for ordinary edits', async () => {
    const repo = await aRepository(scripted({ test: 'true' }), { ...npm, ...python });
    await aBranch(repo, 'old', { 'a.js': '' }, 'main~1');
    expect((await changesOf(repo)).join(' ')).toMatch(/scripts of package\.json.*behind main/);
    const bumped = python['pyproject.toml'].replace('"1"', '"2"');
    await aBranch(repo, 'usual', { 'test/b.js': '', 'test_a.py': '# b', 'pyproject.toml': bumped });
    expect(await changesOf(repo)).toEqual([]);
  });
});

it("serves a commit's own site or keeps the earlier one, and runs no command that the change chose", async () => {
  const edits = [
    'own commands',
    'no commands',
    'no page',
    'broken build',
    'idle build',
    'no build',
    'packages',
  ] as const;
  const cases = fc.record({
    kind: fc.constantFrom('static', 'scripts', 'configured'),
    folder: fc.constantFrom('dist', 'www', 'public'),
    decoy: fc.constantFrom('docs', 'out', 'test'),
    edit: fc.subarray([...edits], { maxLength: 2 }),
    isCloned: fc.boolean(),
  });
  const holds = fc.property(cases, async ({ kind, folder, decoy, edit, isCloned }) => {
    const log = join(await aDirectory(), 'log');
    await writeFile(log, '');
    const source = kind === 'static' ? 'index.html' : 'page.txt';
    const script = `mkdir -p ${folder} && cp page.txt ${folder}/index.html`;
    const commands = { static: {}, scripts: scripted({ build: script }), configured: configured({ build: script }) };
    // Without a build, nothing tells a root page from a committed output directory.
    const other = kind === 'static' && decoy === 'out' ? 'docs' : decoy;
    const repo = await aRepository({ [source]: 'one', [`${other}/index.html`]: 'decoy', ...commands[kind] });
    const { url } = await deploy({ repo, name: repo });
    const chosen = `echo ran >> ${log}`;
    const files: Record<(typeof edits)[number], Files> = {
      'own commands': configured({ install: chosen, test: chosen, build: chosen, directory: other }),
      'no commands': { 'muster-project.yaml': null },
      'no page': { [source]: null },
      'broken build': scripted({ build: 'false' }),
      'idle build': scripted({ build: 'true' }),
      'no build': { 'package.json': null },
      packages: scripted({ build: script }, { dependencies: { left: '1' } }),
    };
    await aBranch(repo, 'change', Object.assign({ [source]: 'two' }, ...edit.map((name) => files[name])));
    const input = { repo: isCloned ? await bareClone(repo) : repo, name: repo, install: false };
    await test(input);
    const error = await deploy(input).then(
      () => undefined,
      (cause) => cause,
    );
    expect(await page(url)).toBe(error === undefined ? 'two' : 'one');
    if (error !== undefined) expect(error.code).toMatch(/^(INSTALL_FAILED|BUILD_FAILED|NOTHING_TO_DEPLOY)$/);
    if (edit.every((name) => name.endsWith('commands'))) expect(error).toBeUndefined();
    expect(await readFile(log, 'utf8')).toBe('');
    const edited = await git(repo, ['diff', '--name-only', 'main', 'change'], never);
    // Adding a package alters no command.
    if (/package\.json|muster-project/.test(edited) && !edit.includes('packages'))
      expect(await changesOf(repo)).not.toEqual([]);
    await stopDeployments();
  });
  await fc.assert(holds, { numRuns: caseCount(15) });
});
