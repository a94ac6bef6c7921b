// Programs for the tests, from conda-forge. They are installed once below .muster/, if micromamba is
// on PATH.
const { accessSync, constants, existsSync, writeFileSync } = require('node:fs');
const { delimiter, join } = require('node:path');
const { fail, root, run, say } = require('./prepare.cjs');

/** The path of a program on PATH, or undefined. */
function onPath(program) {
  return (process.env.PATH ?? '')
    .split(delimiter)
    .map((directory) => join(directory, program))
    .find(isExecutable);
}

function isExecutable(path) {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

const prefixOf = (name) => join(root, '.muster/conda', name);

/** The path of a program in an installed environment, or undefined. */
function condaProgram(name, program) {
  return existsSync(join(prefixOf(name), '.complete')) ? join(prefixOf(name), 'bin', program) : undefined;
}

/** Returns the directory of an environment with these packages, or exits with an error that names `missing`. */
function condaEnvironment(name, packages, missing, next = `add ${missing.join(', ')} to PATH`) {
  const prefix = prefixOf(name);
  // Written last, so that an interrupted installation is repeated.
  const complete = join(prefix, '.complete');
  if (existsSync(complete)) return prefix;
  const problem = `Missing: ${missing.join(', ')}.`;
  if (onPath('micromamba') === undefined)
    fail(
      `${problem} Nothing was tested.\nNext: add them to PATH, or install micromamba, with which this command gets ${packages.join(', ')} from conda-forge.`,
    );
  say(`${problem} Installing ${packages.join(', ')} from conda-forge in ${prefix}`);
  const args = ['create', '--yes', '--quiet', '--prefix', prefix, '--override-channels', '--channel', 'conda-forge'];
  if (run('micromamba', [...args, ...packages]) !== 0)
    fail(`micromamba could not install them. Nothing was tested.\nNext: ${next}.`);
  writeFileSync(complete, '');
  return prefix;
}

module.exports = { condaEnvironment, condaProgram, onPath };
