// `node bench/execution.cjs [--tasks N]`: the time to read the execution of a workflow with 10,000 tasks, each of which
// reports a cost, on a private broker and Redis. Prints one JSON line per read. Needs `npm run build`.
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { parseArgs } = require('node:util');
const { agent, capability, connect, workflow } = require('../dist/index.js');
const { readExecution } = require('../dist/features/executions/read.js');
const { storeReader } = require('../dist/features/stores.js');
const { startServices } = require('../dist/local/services.js');

const TASKS = Number(parseArgs({ options: { tasks: { type: 'string', default: '10000' } } }).values.tasks);
const READS = 5;

async function measure(client) {
  const leaf = capability('leaf').handle(async (_, context) => void (await context.spend({ usd: 0.001 })));
  const tasks = Array.from({ length: TASKS }, (_, n) => ['leaf', n]);
  const spread = workflow('spread', async (_, flow) => void (await flow.all('page', tasks)));
  const worker = await agent('worker', [leaf, spread], { concurrency: 64 }).start(client);
  const { id } = await client.submit('spread', null);
  await client.result(id);
  await worker.stop();
  for (let read = 1; read <= READS; read++) {
    const began = performance.now();
    const execution = await readExecution(storeReader(client.instance), id);
    const bytes = JSON.stringify(execution).length;
    const ms = Math.round(performance.now() - began);
    process.stdout.write(`${JSON.stringify({ read, nodes: execution.nodes.length, bytes, ms })}\n`);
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
