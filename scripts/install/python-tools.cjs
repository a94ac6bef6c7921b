// The Python that tests and benchmarks run: MUSTER_TEST_PYTHON, or else a virtual environment below .muster/ with the
// package and one dependency group of clients/python/pyproject.toml. Run as a program, it compiles the package and
// prints the interpreter's path.
const { spawnSync } = require('node:child_process');
const { createHash } = require('node:crypto');
const { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } = require('node:fs');
const { join } = require('node:path');
const { fail, root, run, say } = require('./prepare.cjs');

const PACKAGE = join(root, 'clients/python');
const ENVIRONMENTS = join(root, '.muster/python');
const REQUIRED = '3.15';
/** Prints the version. Some distributions ship ensurepip, which `python -m venv` needs, in a separate package. */
const CHECK = `import sys, ensurepip
assert sys.version_info >= (${REQUIRED.replace('.', ', ')})
print(sys.version.split()[0])`;

/** Resolves to the path of the interpreter. A change to pyproject.toml or Python's version leads to a new environment. */
async function findPython(group = 'test') {
  if (process.env.MUSTER_TEST_PYTHON) return process.env.MUSTER_TEST_PYTHON;
  const { program, version } = systemPython();
  const digest = createHash('sha256')
    .update(readFileSync(join(PACKAGE, 'pyproject.toml')))
    .digest('hex');
  const link = join(ENVIRONMENTS, `${group}-${version}-${digest.slice(0, 8)}`);
  const python = join(link, 'bin/python');
  if (!existsSync(python)) createEnvironment(program, group, link);
  return python;
}

function systemPython() {
  for (const program of ['python3', `python${REQUIRED}`]) {
    const { status, stdout } = spawnSync(program, ['-c', CHECK], { encoding: 'utf8' });
    if (status === 0) return { program, version: stdout.trim() };
  }
  throw new Error(
    `No Python ${REQUIRED} or newer with the venv module was found. Next: install it, or set MUSTER_TEST_PYTHON.`,
  );
}

/** `link` appears last, so that neither an interrupted nor a concurrent installation exposes a partial environment. */
function createEnvironment(system, group, link) {
  say(`Python: installing the dependency group '${group}' in ${link}`);
  mkdirSync(ENVIRONMENTS, { recursive: true });
  const folder = mkdtempSync(join(ENVIRONMENTS, 'venv-'));
  const install = [join(folder, 'bin/python'), '-m', 'pip', 'install', '--quiet', '--disable-pip-version-check'];
  const commands = [
    [system, '-m', 'venv', folder],
    [...install, '--editable', '.', '--group', group],
  ];
  for (const [program, ...args] of commands) {
    if (run(program, args, { cwd: PACKAGE, stdio: ['ignore', 2, 2] }) === 0) continue;
    rmSync(folder, { recursive: true, force: true });
    throw new Error(`python ${args.join(' ')} failed. Next: read its output above, or set MUSTER_TEST_PYTHON.`);
  }
  symlinkSync(folder, `${folder}.link`);
  renameSync(`${folder}.link`, link);
}

/**
 * With PYTHONDONTWRITEBYTECODE, which many container images set, every process would compile the package again. Python
 * ignores the bytecode of a file that has changed since.
 */
function compilePackage(python) {
  run(python, ['-m', 'compileall', '-q', join(PACKAGE, 'src')], { stdio: ['ignore', 2, 2] });
}

async function main() {
  const python = await findPython();
  compilePackage(python);
  console.log(python);
}

module.exports = { findPython, systemPython };

if (require.main === module) main().catch((error) => fail(error.message));
