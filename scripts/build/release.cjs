// `npm run release:build`: builds the npm tarball and the Python wheel in .muster/release/, and verifies them as a user
// would: it installs both in an empty project, and runs the manual's Python tests against the installed `muster`
// program. It publishes nothing.
const { createHash } = require('node:crypto');
const { copyFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { version } = require('../../package.json');
const { fail, root, run, say } = require('../install/prepare.cjs');
const { systemPython } = require('../install/python-tools.cjs');

const OUTPUT = join(root, '.muster/release');
/** These could make the checks use the checkout instead of the installed files. */
const env = { ...process.env, NODE_PATH: undefined, PYTHONPATH: undefined, MUSTER_PROGRAM: undefined };

function step(title, cwd, program, ...args) {
  say(title);
  if (run(program, args, { cwd, env, stdio: ['ignore', 2, 2] }) !== 0)
    throw new Error(`${title} failed. Next: read its output above.`);
}

async function buildAndVerify(project) {
  const python = join(project, 'venv/bin/python');
  const pip = [python, '-m', 'pip', '--quiet', '--disable-pip-version-check'];
  step('Building the tarball', root, 'npm', 'pack', '--silent', '--pack-destination', OUTPUT);
  step('Creating a Python environment', project, systemPython().program, '-m', 'venv', 'venv');
  step('Building the wheel', OUTPUT, ...pip, 'wheel', '--no-deps', join(root, 'clients/python'));

  const tarball = `muster-${version}.tgz`;
  const wheel = `muster-${version.replace('-dev', '.dev0')}-py3-none-any.whl`;
  if (!readdirSync(OUTPUT).includes(wheel))
    throw new Error(`The wheel is not ${wheel}. Next: give clients/python/pyproject.toml the version of package.json.`);

  writeFileSync(join(project, 'package.json'), '{"private": true}');
  step('Installing the tarball', project, 'npm', 'install', '--no-audit', '--no-fund', join(OUTPUT, tarball));
  step('Installing the wheel', project, ...pip, 'install', 'pytest', join(OUTPUT, wheel));
  step(
    'Loading the SDK',
    project,
    process.execPath,
    '--require',
    'muster',
    '--import',
    'muster/testing',
    '--eval',
    '0',
  );
  copyFileSync(join(project, 'node_modules/muster/examples/python/test_shop.py'), join(project, 'test_shop.py'));
  step('Running a workflow on both', project, python, '-m', 'pytest', '--quiet', 'test_shop.py');
  return [tarball, wheel];
}

async function main() {
  rmSync(OUTPUT, { recursive: true, force: true });
  mkdirSync(OUTPUT, { recursive: true });
  const project = mkdtempSync(join(tmpdir(), 'muster-release-'));
  const files = await buildAndVerify(project).finally(() => rmSync(project, { recursive: true, force: true }));
  const digest = (file) =>
    createHash('sha256')
      .update(readFileSync(join(OUTPUT, file)))
      .digest('hex');
  const sums = files.map((file) => `${digest(file)}  ${file}\n`).join('');
  writeFileSync(join(OUTPUT, 'SHA256SUMS'), sums);
  say(`Verified, in ${OUTPUT}:`);
  process.stdout.write(sums);
}

main().catch((error) => fail(error.message));
