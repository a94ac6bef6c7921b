// A program that only submits and runs tasks loads the core, and little else.
import { execFile } from 'node:child_process';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { Foreign } from '../protocol/foreign.js';

const root = join(__dirname, '../..');
/** Every module of a loaded chunk counts as loaded. */
const PROGRAM = `
  process.on('exit', () => console.log(JSON.stringify(Object.keys(require.cache).flatMap(modulesIn).filter(isOptional))));
  const modulesIn = (file) => !/dist.chunks./.test(file) ? file : JSON.parse(fs.readFileSync(file + '.map')).sources
    .map((source) => path.resolve(source.replace(/.*\\/src\\/(.*)ts$/, 'dist/$1js')));
  const isOptional = (file) => /dist.(modules|integrations|app.planner|samples|interfaces)./.test(file);
  import('./examples/hello.mjs');`;
/** The catalog names the errors, events and keys of every module. */
const DECLARATION = /\/(errors|events|keys)\.js$/;

it('hello world loads only the exports and storage guards of optional parts', async () => {
  const foreign = await Foreign.open();
  try {
    const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = foreign.settings;
    const env = { AMQP_URL, REDIS_URL, MUSTER_PREFIX };
    const { stdout } = await promisify(execFile)(process.execPath, ['-e', PROGRAM], { cwd: root, env });
    const [greeting, files] = stdout.split('\n');
    const loaded = (JSON.parse(files!) as string[]).map((file) => relative(join(root, 'dist'), file));
    expect(greeting).toBe('Hello, world!');
    expect([...new Set(loaded)].filter((file) => !DECLARATION.test(file)).sort()).toEqual([
      'app/planner/index.js',
      'modules/automation/patterns/merge.js',
      'modules/automation/patterns/offer.js',
      'modules/storage/archive/marks.js',
      'modules/storage/archive/scripts.js',
      'modules/storage/archive/without-postgres.js',
      'modules/storage/recovery/commit-marks.js',
      'modules/storage/recovery/database.js',
      'modules/storage/retention/redis-store.js',
      'modules/storage/retention/rules.js',
      'modules/tenancy/server-users/address-policy.js',
      'modules/tenancy/server-users/management.js',
      'modules/tenancy/server-users/policies.js',
      'modules/views/overview/deferred.js',
      'modules/views/overview/lossy-servers.js',
      'modules/views/overview/policy-rules.js',
      'modules/views/overview/redis-store.js',
      'modules/views/overview/server-rules.js',
      'modules/views/throughput/charts/measures.js',
      'modules/views/throughput/counter.js',
      'modules/views/throughput/redis-store.js',
      'modules/views/throughput/rules.js',
      'modules/views/throughput/store.js',
    ]);
  } finally {
    await foreign.close();
  }
});
