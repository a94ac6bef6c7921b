// Finds or installs the Python that tests and benchmarks run: MUSTER_TEST_PYTHON, else a cached conda-forge environment
// if micromamba is installed, else the system's Python with Debian's packages. Prints its path when run as a program.
const { spawnSync } = require('node:child_process');
const { homedir } = require('node:os');
const { join } = require('node:path');

const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'muster');
/** Debian 12 lacks Pydantic 2, OpenTelemetry and ruff, so the tests that need them are reported as skipped there. */
const TEST_TOOLS = {
  name: 'python',
  imports: 'httpx, pytest, hatchling, pip',
  conda: ['httpx', 'pydantic', 'opentelemetry-sdk', 'pytest', 'mypy', 'ruff', 'hatchling', 'pip'],
  debian: ['python3-httpx', 'python3-pydantic', 'python3-pytest', 'python3-hatchling', 'python3-pip', 'mypy'],
};

const succeeds = (program, args, stdio = 'ignore') => spawnSync(program, args, { stdio }).status === 0;

/** Resolves to the path of Python 3.10 or newer with the tools. Rejects if there is none and none can be installed. */
async function findPython({ name, imports, conda, debian } = TEST_TOOLS) {
  const isUsable = (python) => succeeds(python, ['-c', `import sys, ${imports}; assert sys.version_info >= (3, 10)`]);
  const wanted = `Python 3.10 or newer with ${conda.join(', ')}`;
  const chosen = process.env.MUSTER_TEST_PYTHON;
  if (chosen) {
    if (isUsable(chosen)) return chosen;
    throw new Error(`MUSTER_TEST_PYTHON is ${chosen}, which is not ${wanted}.`);
  }
  const cached = join(CACHE, name, 'bin/python');
  if (isUsable(cached)) return cached;
  const create = ['create', '-y', '-q', '-p', join(CACHE, name), '--override-channels', '-c', 'conda-forge'];
  if (succeeds('micromamba', [...create, 'python=3.10', ...conda], ['ignore', 2, 2]) && isUsable(cached)) return cached;
  const system = ['python3', '/usr/bin/python3'];
  if (!system.some(isUsable)) {
    const { installPackages, mayInstall } = require('../dist/local/install.js');
    if (mayInstall()) await installPackages(debian, { log: console.error });
  }
  const found = system.find(isUsable);
  if (found !== undefined) return found;
  throw new Error(`No ${wanted} was found. Next: install micromamba, or set MUSTER_TEST_PYTHON.`);
}

module.exports = { findPython };

if (require.main === module)
  findPython().then(console.log, (error) => {
    console.error(error.message);
    process.exitCode = 1;
  });
