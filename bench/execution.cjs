// `node bench/execution.cjs [--tasks N]`: the time to read and to draw the execution of a workflow with 10,000 tasks, each of which
// reports a cost, on a private broker and Redis. Prints one JSON line per read, and one per page load in Chromium.
// Needs `npm run build`. `--chromium PATH` names the browser.
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { parseArgs } = require('node:util');
const { chromium } = require('playwright-core');
const { agent, capability, connect, workflow } = require('../dist/index.js');
const { startApi } = require('../dist/interfaces/api/api.js');
const { openAccess } = require('../dist/core/access/open.js');
const { readExecution } = require('../dist/modules/views/executions/read.js');
const { storeReader } = require('../dist/app/stores.js');
const { startServices } = require('../dist/interfaces/local/services.js');

const { values } = parseArgs({
  options: { tasks: { type: 'string', default: '10000' }, chromium: { type: 'string', default: '/usr/bin/chromium' } },
});
const TASKS = Number(values.tasks);
const READS = 5;

const print = (line) => process.stdout.write(`${JSON.stringify(line)}\n`);

async function measure(client) {
  const leaf = capability('leaf').handle(async (_, context) => void (await context.spend({ usd: 0.001 })));
  const tasks = Array.from({ length: TASKS }, (_, n) => ['leaf', n]);
  const spread = workflow('spread', async (_, flow) => void (await flow.all('page', tasks)));
  const worker = await agent('worker', [leaf, spread], { concurrency: 64 }).start(client);
  const { id } = await client.submit('spread', null);
  await client.result(id);
  await worker.stop();
  for (let read = 1; read <= READS; read++) {
    const [began, used] = [performance.now(), process.cpuUsage()];
    const execution = await readExecution(storeReader(client.instance), id);
    const bytes = JSON.stringify(execution).length;
    const ms = Math.round(performance.now() - began);
    const { user, system } = process.cpuUsage(used);
    print({ read, nodes: execution.nodes.length, bytes, ms, cpu_ms: Math.round((user + system) / 1000) });
  }
  await draw(client, id);
}

/** Runs in the page: resolves to the times since navigation, after the frame that shows the first rows. */
const drawn = () =>
  new Promise(function check(resolve) {
    if (document.querySelector('[role=treeitem]') === null) return void requestAnimationFrame(() => check(resolve));
    setTimeout(() => {
      const request = performance.getEntriesByType('resource').find(({ name }) => name.endsWith('/execution'));
      const now = performance.now();
      resolve({
        request_ms: Math.round(request.duration),
        draw_ms: Math.round(now - request.responseEnd),
        ms: Math.round(now),
      });
    });
  });

async function draw(client, id) {
  const { config, ports } = client.instance;
  const authenticator = openAccess(config, { find: async () => undefined, list: async () => [] }, ports.clock, true);
  const api = await startApi(client, { host: '127.0.0.1', port: 0, authenticator });
  const browser = await chromium.launch({ executablePath: values.chromium });
  try {
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    for (let load = 1; load <= READS; load++) {
      await page.goto(`${api.url}/ui/runs/${id}`, { waitUntil: 'commit' });
      print({ load, ...(await page.evaluate(drawn)) });
    }
  } finally {
    await browser.close();
    await api.stop();
  }
}

async function main() {
  const directory = mkdtempSync(join(tmpdir(), 'muster-bench-'));
  const services = await startServices({ directory, log: (line) => process.stderr.write(`${line}\n`) });
  try {
    const settings = { AMQP_URL: services.amqpUrl, REDIS_URL: services.redisUrl, MUSTER_LOG_LEVEL: 'silent' };
    const client = await connect({ settings });
    await measure(client).finally(() => client.close());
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
