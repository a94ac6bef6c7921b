// `node bench/redis-instructions.cjs [CHECKOUT] [--only PATH] [--profiles DIR]`: the instructions that Redis executes
// in scripts for one task, by path and stage. Unlike CPU time, they do not depend on other load. Prints one JSON line
// for each path and batch size. Needs valgrind and a built checkout.
const { join, resolve } = require('node:path');
const { parseArgs } = require('node:util');
const { startCountingRedis } = require('./instructions/callgrind.cjs');
const { holder, PATHS } = require('./instructions/paths.cjs');

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: { only: { type: 'string', multiple: true }, profiles: { type: 'string' } },
});
const load = (path) => require(resolve(positionals[0] ?? join(__dirname, '..'), 'dist', path));
const { keysFor } = load('app/catalog.js');
const { RedisAgentStore } = load('core/registry/redis-store.js');
const { redisTaskStore } = load('core/tasks/redis-store.js');
const { RedisWorkflowStore } = load('core/workflows/histories/redis-store.js');

/** By the size of a batch. Enough for many cycles of Lua's garbage collector. */
const TASKS = { 1: 300, 20: 1000 };

async function openStores(redis, prefix, { isFull, startWorkflow }) {
  const keys = keysFor(prefix);
  const stores = {
    tasks: redisTaskStore(redis, redis, keys),
    agents: new RedisAgentStore(redis, redis, keys),
    workflows: new RedisWorkflowStore(redis, keys),
  };
  const capacity = isFull ? 1 : 2000;
  const capabilities = [{ name: 'job', description: '', parameters: {}, tags: [] }];
  const agent = { agent_id: 'ann', agent_name: 'ann', capabilities, capacity, tags: ['gpu'], metadata: {} };
  await stores.agents.join(agent, holder, 'full', 3_600_000);
  const openings = [{ name: 'job', slots: capacity, urgent: capacity }];
  await stores.tasks.setOpenings({ instance: holder, capabilities: openings });
  if (isFull) await redis.sadd(keys.held(holder), 'long');
  return { ...stores, workflow: await startWorkflow?.(stores, 'flow') };
}

/** Takes the tasks through one stage after another, `batch` at a time. Resolves to the instructions of each stage. */
async function runStages(server, stores, stages, ids, batch) {
  const counts = {};
  const results = new Map();
  for (const [name, stage] of Object.entries(stages)) {
    const run = async (id) => results.set(id, await stage(stores, id, results.get(id)));
    for (let from = 0; from < ids.length; from += batch) await Promise.all(ids.slice(from, from + batch).map(run));
    counts[name] = Math.round((await server.countSince()) / ids.length);
  }
  return counts;
}

async function measure(name, batch) {
  // A new server for each, because the garbage collector's pace depends on the size of all loaded scripts.
  const server = await startCountingRedis(flags.profiles && resolve(flags.profiles, `${name}-${batch}`));
  try {
    const { stages } = PATHS[name];
    const stores = await openStores(server.redis, 'muster', PATHS[name]);
    // Loads the scripts.
    await runStages(server, stores, stages, ['first'], 1);
    const ids = Array.from({ length: TASKS[batch] }, (_, n) => `1mbgrac4c000${String(n).padStart(8, '0')}`);
    const counts = await runStages(server, stores, stages, ids, batch);
    return { path: name, batch, total: Object.values(counts).reduce((sum, count) => sum + count), ...counts };
  } finally {
    await server.stop();
  }
}

async function main() {
  for (const name of flags.only ?? Object.keys(PATHS))
    for (const batch of Object.keys(TASKS)) console.log(JSON.stringify(await measure(name, Number(batch))));
}

void main();
