// node test/upgrade/record.cjs COMMIT [FIXTURE...] [--out FOLDER]: records the named fixtures of a release, or all that
// it lacks, into fixtures/<commit>/ or FOLDER. It never replaces a file. The recorders run in a checkout of COMMIT,
// which must be release 0.2.0 or later.
const { execFile, execFileSync } = require('node:child_process');
const { existsSync, mkdirSync, readdirSync, readFileSync, realpathSync, writeFileSync } = require('node:fs');
const { basename, dirname, join } = require('node:path');
const { parseArgs, promisify } = require('node:util');
const { findPython } = require('../../scripts/install/python-tools.cjs');
const { checkOut } = require('./check-out.cjs');
const { format } = require('./format.cjs');
const { copyRecorders } = require('./layout.cjs');
const { rewritten } = require('./rewrite.cjs');
const startServers = require('../support/global-setup.cjs');
const stopServers = require('../support/global-teardown.cjs');

const RECORDERS = {
  schemas: readSchemas,
  tasks: (release) => run(release, 'record-tasks.ts'),
  'scenarios-redis': (release) => run(release, 'record-scenarios.ts', 'redis'),
  'scenarios-postgres': (release) => run(release, 'record-scenarios.ts', 'postgres'),
  'scenarios-python': (release) => run(release, 'record-scenarios.ts', 'python'),
  'scenarios-archive': (release) => run(release, 'record-scenarios.ts', 'archive'),
  'scenarios-defaults-0.2': (release) => run(release, 'record-scenarios.ts', 'defaults-0.2'),
  'scenarios-python-defaults-0.2': (release) => run(release, 'record-scenarios.ts', 'python-defaults-0.2'),
  'scenarios-defaults-0.3': (release) => run(release, 'record-scenarios.ts', 'defaults-0.3'),
  'scenarios-delivery': (release) => run(release, 'record-scenarios.ts', 'delivery'),
};

/** A release without this path lacks the features of the fixture. */
const REQUIRED_SOURCES = {
  'scenarios-defaults-0.2': 'src/integrations/ai/defaults-0.2',
  'scenarios-python-defaults-0.2': 'src/integrations/ai/defaults-0.2',
  'scenarios-defaults-0.3': 'src/base/defaults.ts',
  'scenarios-delivery': 'docs/guides/releases.md',
};

async function main() {
  const { positionals, values } = parseArgs({ allowPositionals: true, options: { out: { type: 'string' } } });
  const [revision, ...named] = positionals;
  if (revision === undefined || named.some((fixture) => !Object.hasOwn(RECORDERS, fixture)))
    throw new Error(
      `Usage: node test/upgrade/record.cjs COMMIT [${Object.keys(RECORDERS).join('] [')}] [--out FOLDER]`,
    );
  const release = checkOut(revision);
  if (release === undefined) throw new Error(`${revision} is not a commit of this repository, or git is missing.`);
  try {
    const folder = values.out ?? join(__dirname, 'fixtures', release.commit.slice(0, 8));
    const fileOf = (fixture) => join(folder, `${fixture}.json`);
    const existing = named.map(fileOf).find(existsSync);
    if (existing !== undefined) throw new Error(`${existing} exists, and a recording is never replaced.`);
    const missing = fixturesOf(release).filter((fixture) => !existsSync(fileOf(fixture)));
    await startServers();
    await require('../support/with-servers.cjs')();
    copyRecorders(release.directory);
    for (const fixture of named.length > 0 ? named : missing) {
      const recording = await RECORDERS[fixture](release);
      mkdirSync(folder, { recursive: true });
      writeFileSync(fileOf(fixture), `${format(recording)}\n`);
    }
  } finally {
    release.remove();
    await stopServers();
  }
}

function fixturesOf({ directory }) {
  return Object.keys(RECORDERS).filter((fixture) => existsSync(join(directory, REQUIRED_SOURCES[fixture] ?? 'src')));
}

function readSchemas({ directory }) {
  const schemas = join(directory, 'schemas');
  const read = (file) => [basename(file, '.json'), JSON.parse(readFileSync(join(schemas, file), 'utf8'))];
  return Object.fromEntries(readdirSync(schemas).map(read));
}

async function run({ commit, directory }, recorder, ...args) {
  // The interpreter of this tree, with the package of the release, which spawnPythonAgent() puts first on its path.
  const python = await findPython();
  // The default actor is user@host. Each suite sets its own level of defaults.
  const env = { ...process.env, MUSTER_ACTOR: 'recorder', MUSTER_DEFAULTS: undefined, MUSTER_TEST_PYTHON: python };
  // Earlier releases ask for PostgreSQL in another way.
  env.MUSTER_TEST_POSTGRES_URL = await require('../support/postgres.ts').postgresUrl();
  const running = promisify(execFile)(
    process.execPath,
    // Short stack traces keep the fixtures small.
    ['--stack-trace-limit=3', '-r', './test/support/register.cjs', `test/upgrade/${recorder}`, ...args],
    { cwd: directory, env, maxBuffer: 2 ** 26 },
  );
  const { stdout, stderr } = await running;
  process.stderr.write(stderr);
  const pythonHome = execFileSync(python, ['-c', 'import sys; print(sys.base_prefix)'], { encoding: 'utf8' }).trim();
  // Stack traces contain paths of this machine.
  const withoutPaths = (text) =>
    text
      .replaceAll(realpathSync(join(directory, 'node_modules')), '/muster/node_modules')
      .replaceAll(`${dirname(dirname(python))}/lib/`, '/python/lib/')
      .replaceAll(`${pythonHome}/lib/`, '/python/lib/')
      .replaceAll(directory, '/muster')
      .replaceAll(join(__dirname, '../..'), '/muster');
  return { commit, ...rewritten(JSON.parse(stdout), withoutPaths) };
}

main().catch((error) => {
  process.stderr.write(`${error.stack}\n`);
  process.exitCode = 1;
});
