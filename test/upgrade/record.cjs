// node test/upgrade/record.cjs COMMIT [FIXTURE...]: records a release into fixtures/<commit>/, or only the named
// fixtures of it. The recorders run in a checkout of COMMIT and import its sources by path. To record a version from
// before those files moved, use this folder as it was at that commit.
const { execFile } = require('node:child_process');
const { cpSync, mkdirSync, readdirSync, readFileSync, realpathSync, writeFileSync } = require('node:fs');
const { basename, join } = require('node:path');
const { promisify } = require('node:util');
const { checkOut } = require('./check-out.cjs');
const { format } = require('./format.cjs');
const startServers = require('../support/global-setup.cjs');
const stopServers = require('../support/global-teardown.cjs');

const RECORDERS = {
  schemas: readSchemas,
  tasks: (release) => run(release, 'record-tasks.ts'),
  'scenarios-redis': (release) => run(release, 'record-scenarios.ts', 'redis'),
  'scenarios-postgres': (release) => run(release, 'record-scenarios.ts', 'postgres'),
  'scenarios-python': (release) => run(release, 'record-scenarios.ts', 'python'),
  'scenarios-archive': (release) => run(release, 'record-scenarios.ts', 'archive'),
};

async function main() {
  const [, , revision, ...named] = process.argv;
  if (revision === undefined || named.some((fixture) => !Object.hasOwn(RECORDERS, fixture)))
    throw new Error(`Usage: node test/upgrade/record.cjs COMMIT [${Object.keys(RECORDERS).join('] [')}]`);
  const release = checkOut(revision);
  if (release === undefined) throw new Error(`${revision} is not a commit of this repository, or git is missing.`);
  try {
    await startServers({});
    const filter = (path) => basename(path) !== 'fixtures';
    cpSync(__dirname, join(release.directory, 'test/upgrade'), { recursive: true, filter });
    const folder = join(__dirname, 'fixtures', release.commit.slice(0, 8));
    for (const fixture of named.length > 0 ? named : Object.keys(RECORDERS)) {
      const recording = await RECORDERS[fixture](release);
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, `${fixture}.json`), `${format(recording)}\n`);
    }
  } finally {
    release.remove();
    await stopServers();
  }
}

function readSchemas({ directory }) {
  const schemas = join(directory, 'schemas');
  const read = (file) => [basename(file, '.json'), JSON.parse(readFileSync(join(schemas, file), 'utf8'))];
  return Object.fromEntries(readdirSync(schemas).map(read));
}

/** Asynchronous, because this process starts PostgreSQL when the recorder asks for it. */
async function run({ commit, directory }, recorder, ...args) {
  const running = promisify(execFile)(
    process.execPath,
    // Short stack traces keep the fixtures small.
    ['--stack-trace-limit=3', '-r', './test/support/register.cjs', `test/upgrade/${recorder}`, ...args],
    // The default actor is user@host.
    { cwd: directory, env: { ...process.env, MUSTER_ACTOR: 'recorder' }, maxBuffer: 2 ** 26 },
  );
  const { stdout, stderr } = await running;
  process.stderr.write(stderr);
  // Stack traces contain paths of this machine.
  const packages = realpathSync(join(directory, 'node_modules'));
  const printed = stdout.replaceAll(packages, '/muster/node_modules').replaceAll(directory, '/muster');
  return { commit, ...JSON.parse(printed) };
}

main().catch((error) => {
  process.stderr.write(`${error.stack}\n`);
  process.exitCode = 1;
});
