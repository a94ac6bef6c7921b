// `node bench/check.cjs [--workflows N]`: the time and memory of `muster workflow check` for waiting workflows of 20 steps,
// on private servers. Prints one JSON line for unchanged code and one for a renamed step. Needs `npm run build`.
const { spawnSync } = require('node:child_process');
const { mkdtempSync, rmSync, writeFileSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { setTimeout: delay } = require('node:timers/promises');
const { parseArgs } = require('node:util');
const { agent, connect, serve } = require('../dist/index.js');
const { startServices } = require('../dist/interfaces/local/services.js');

const { values } = parseArgs({ options: { workflows: { type: 'string', default: '10000' } } });
const WORKFLOWS = Number(values.workflows);
const CONCURRENCY = 1000;
/** The check fails if it holds more than this. */
const HEAP_MB = 256;

const source = (first) => `
  const { workflow } = require(${JSON.stringify(require.resolve('../dist/index.js'))});
  module.exports = workflow('order', async (_, flow) => {
    await flow.step('${first}', () => 'receipt');
    for (let item = 1; item < 20; item++) await flow.step('pack ' + item, () => 'x'.repeat(200));
    await flow.event('shipped');
  });
  process.on('exit', () => process.env.REPORTS_RSS && console.error('rss', process.resourceUsage().maxRSS));`;

async function fill(settings, order) {
  const client = await connect({ settings });
  const running = await agent('shop', order, { concurrency: CONCURRENCY }).start(client);
  let suspended = 0;
  running.instance.emitter.on(({ event }) => event === 'task.suspended' && suspended++);
  for (let n = 0; n < WORKFLOWS; n++) await client.submit(order, { n });
  while (suspended < WORKFLOWS) await delay(100);
  await running.stop();
  await client.close();
}

function check(code, file, settings) {
  const args = [
    `--max-old-space-size=${HEAP_MB}`,
    join(__dirname, '../bin/muster.cjs'),
    'workflow',
    'check',
    file,
    '--json',
  ];
  const began = performance.now();
  const env = { ...process.env, ...settings, REPORTS_RSS: 'yes' };
  const { stdout, stderr, status } = spawnSync(process.execPath, args, { env, encoding: 'utf8' });
  if (!stderr.includes('rss ')) throw new Error(`Exit code ${status}: ${stdout}${stderr}`);
  const { checked, unsafe } = JSON.parse(stdout);
  const [seconds, rss_mb] = [(performance.now() - began) / 1000, /rss (\d+)/.exec(stderr)[1] / 1024].map(Math.round);
  console.log(JSON.stringify({ code, checked, unsafe, seconds, rss_mb }));
}

async function main() {
  const directory = mkdtempSync(join(tmpdir(), 'muster-bench-'));
  const services = await startServices({ directory });
  try {
    const settings = { AMQP_URL: services.amqpUrl, REDIS_URL: services.redisUrl, MUSTER_LOG_LEVEL: 'error' };
    const [unchanged, renamed] = ['debit', 'charge'].map((name) => {
      writeFileSync(join(directory, `${name}.cjs`), source(name));
      return join(directory, `${name}.cjs`);
    });
    const manager = await serve({ settings });
    await fill(settings, require(unchanged));
    await manager.stop();
    check('unchanged', unchanged, settings);
    check('renamed', renamed, settings);
  } finally {
    await services.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

main().then(
  () => process.exit(0),
  (error) => {
    console.error(error);
    process.exit(1);
  },
);
