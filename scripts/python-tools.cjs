// Finds or installs the Python that tests and benchmarks run: MUSTER_TEST_PYTHON, else a cached conda-forge environment
// if micromamba is installed, else the system's Python with Debian's packages. Prints its path when run as a program.
const { spawnSync } = require('node:child_process');
const { homedir } = require('node:os');
const { join } = require('node:path');

const ENVIRONMENT = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'muster', 'python');
const CONDA = ['python=3.10', 'httpx', 'pydantic', 'opentelemetry-sdk', 'pytest', 'mypy', 'ruff', 'hatchling', 'pip'];
const DEBIAN = ['python3-httpx', 'python3-pydantic', 'python3-pytest', 'python3-hatchling', 'python3-pip', 'mypy'];
const PROBE = 'import sys, httpx; assert sys.version_info >= (3, 10)';

const succeeds = (program, args, stdio = 'ignore') => spawnSync(program, args, { stdio }).status === 0;
const isUsable = (python) => succeeds(python, ['-c', PROBE]);

/** Resolves to the path of Python 3.10 or newer with httpx. Rejects if there is none and none can be installed. */
async function findPython() {
  const chosen = process.env.MUSTER_TEST_PYTHON;
  if (chosen) {
    if (isUsable(chosen)) return chosen;
    throw new Error(`MUSTER_TEST_PYTHON is ${chosen}, which is not Python 3.10 or newer with httpx.`);
  }
  const cached = join(ENVIRONMENT, 'bin/python');
  if (isUsable(cached)) return cached;
  const create = ['create', '-y', '-q', '-p', ENVIRONMENT, '--override-channels', '-c', 'conda-forge', ...CONDA];
  if (succeeds('micromamba', create, ['ignore', 2, 2]) && isUsable(cached)) return cached;
  const system = ['python3', '/usr/bin/python3'];
  if (!system.some(isUsable)) {
    const { installPackages, mayInstall } = require('../dist/local/install.js');
    if (mayInstall()) await installPackages(DEBIAN, { log: console.error });
  }
  const found = system.find(isUsable);
  if (found !== undefined) return found;
  throw new Error(
    `The Python tests need Python 3.10 or newer. Next: install micromamba, or set MUSTER_TEST_PYTHON to a Python with ${CONDA.slice(1).join(', ')}.`,
  );
}

module.exports = { findPython };

if (require.main === module)
  findPython().then(console.log, (error) => {
    console.error(error.message);
    process.exitCode = 1;
  });
