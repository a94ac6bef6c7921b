// `node bench/redis-instructions.cjs [CHECKOUT]`: the instructions that Redis executes for one task on each path, counted
// by valgrind. Unlike CPU time, they do not depend on other load. Prints one JSON line per figure. Needs a built checkout.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { mkdtempSync, readFileSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join, resolve } = require('node:path');
const { Redis } = require('ioredis');

const load = (path) => require(resolve(process.argv[2] ?? join(__dirname, '..'), 'dist', path));
const { keysFor } = load('app/catalog.js');
const { RedisAgentStore } = load('core/queue/registry/redis-store.js');
const { redisTaskStore } = load('core/queue/tasks/redis/store.js');

const TASKS = 200;
const BATCHES = [1, 20];
const holder = 'ann-aaaaaa';
const scope = { holder, agent: 'ann', capabilities: ['job'] };

async function openStores(redis, prefix, capacity) {
  const keys = keysFor(prefix);
  const [tasks, agents] = [redisTaskStore(redis, redis, keys), new RedisAgentStore(redis, redis, keys)];
  const capabilities = [{ name: 'job', description: '', parameters: {}, tags: [] }];
  await agents.join(
    { agent_id: 'ann', agent_name: 'ann', capabilities, capacity, tags: ['gpu'], metadata: {} },
    holder,
    'full',
    3_600_000,
  );
  await tasks.setOpenings({
    agent: 'ann',
    instance: holder,
    capabilities: [{ name: 'job', slots: capacity, urgent: capacity }],
  });
  return { tasks, agents };
}

/** Makes the calls that a client and an agent would make for one task. */
async function runTask({ tasks, agents }, id, requires) {
  const task = { id, capability: 'job', priority: 2, body: '{}', maxAttempts: 3, dependencies: [], requires };
  const { ready } = await tasks.submit(task, { owner: 'client-a', traceparent: '', root: id, hops: 0 }, '', true);
  let grant = ready.assigned?.grant;
  if (grant === undefined && ready.leastConnections && 'none' in (await agents.reserve('job', id)))
    ({ grant } = await tasks.pick({ ...scope, kind: 'addressed', priority: 2 }));
  grant ??= await tasks.claim({ id, holder, redelivered: false });
  const { outcome } = await tasks.settle({ ...grant, holder, verdict: { do: 'complete', output: '1' } });
  if (outcome !== 'settled') throw new Error(`Task ${id} was not settled: ${outcome}.`);
}

async function measure(redis, countSince) {
  for (const batch of BATCHES) {
    for (const agent of ['free', 'full']) {
      const counts = {};
      for (const [kind, requires] of [['plain'], ['tagged', 'gpu']]) {
        const prefix = `${kind}-${agent}-${batch}`;
        const stores = await openStores(redis, prefix, agent === 'free' ? batch : 1);
        if (agent === 'full') await redis.sadd(keysFor(prefix).held(holder), 'long');
        await runTask(stores, 'first', requires);
        await countSince();
        for (let n = 0; n < TASKS; n += batch)
          await Promise.all(Array.from({ length: batch }, (_, i) => runTask(stores, `t${n + i}`, requires)));
        counts[kind] = Math.round((await countSince()) / TASKS);
      }
      console.log(
        JSON.stringify({ batch, agent, ...counts, ratio: Number((counts.tagged / counts.plain).toFixed(2)) }),
      );
    }
  }
}

async function main() {
  const directory = mkdtempSync(join(tmpdir(), 'muster-instructions-'));
  const [socket, output] = [join(directory, 'redis.sock'), join(directory, 'counts')];
  const tool = [
    '--tool=callgrind',
    `--callgrind-out-file=${output}`,
    '--toggle-collect=evalShaCommand',
    '--dump-before=pingCommand',
  ];
  const server = spawn('valgrind', [...tool, 'redis-server', '--port', '0', '--unixsocket', socket, '--save', ''], {
    cwd: directory,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  let dumps = 0;
  const countSince = async () => {
    await redis.ping();
    return Number(/^summary: (\d+)/m.exec(readFileSync(`${output}.${++dumps}`, 'utf8'))[1]);
  };
  await new Promise((ready) => server.stdout.on('data', (text) => /ready to accept/i.test(text) && ready()));
  const redis = new Redis(socket);
  try {
    await measure(redis, countSince);
  } finally {
    redis.disconnect();
    server.kill();
    await once(server, 'exit');
    rmSync(directory, { recursive: true, force: true });
  }
}

void main();
