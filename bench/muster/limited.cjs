// A client, an agent and a manager of any build of Muster, for the figures release-* and tenants-*. The agent and the
// manager run only during a measurement, so that the sides of a comparison can share one Redis.
const { join } = require('node:path');
const { setTimeout: pause } = require('node:timers/promises');
const { Redis } = require('ioredis');
const { actor } = require('../actor.cjs');
const { occupying } = require('../long-tasks.cjs');
const { inWindow, now } = require('../measure.cjs');

const CAPABILITY = 'bench-limited';
const work = occupying();
let muster;
let settings;
let load;
let client;
let redis;
let submitted = 0;
let ended = 0;

const limitsOf = (tenant) => Object.keys(load.limits).map((key) => key.replace('*', tenant));

function submit(tenant = `t${submitted++ % load.tenants}`) {
  const limits = limitsOf(tenant);
  return client.submit(CAPABILITY, { ms: load.taskMs, tenant }, limits.length > 0 ? { limits, tenant } : {});
}

/** The totals so far. Redis also counts the commands that scripts call. */
async function totals() {
  const info = await redis.info('cpu', 'stats');
  const read = (name) => Number(info.match(new RegExp(`^${name}:(.+)$`, 'm'))[1]);
  const cpuUs = (read('used_cpu_user') + read('used_cpu_sys')) * 1e6;
  return { at: now(), ended, cpuUs, commands: read('total_commands_processed') };
}

/** Each task that ends is replaced by one of the same tenant, so that the backlog keeps its size. */
async function startAgent() {
  const offer = muster.capability(CAPABILITY).handle(async (input) => {
    if (input.ms > 0) await work.handle(input);
    ended += 1;
    endedTenants.push(input.tenant);
  });
  const endedTenants = [];
  const running = await muster.agent('worker', offer, { concurrency: load.slots }).start({ settings });
  const replace = () => Promise.all(endedTenants.splice(0).map((tenant) => submit(tenant)));
  const timer = setInterval(replace, 1);
  return async () => {
    await running.stop();
    clearInterval(timer);
    await replace();
  };
}

actor({
  /** `given.load`: { limits: definitions by key, tenants, backlog, slots, taskMs } */
  async open(given) {
    ({ settings, load } = given);
    muster = require(join(given.root, 'dist/index.js'));
    redis = new Redis(settings.REDIS_URL);
    client = await muster.connect({ settings });
    for (const [key, definition] of Object.entries(load.limits)) await client.limits.set(key, definition);
    // An agent joins and leaves first, so that the queues exist.
    await (await startAgent())();
    await inWindow(load.backlog, 200, () => submit());
  },
  async measure({ warmMs, ms }) {
    work.begin();
    const manager = await muster.serve({ settings });
    const stopAgent = await startAgent();
    await pause(warmMs);
    const before = await totals();
    await pause(ms);
    const after = await totals();
    const stopped = stopAgent();
    const busyMs = work.end(before.at, after.at);
    await stopped;
    await manager.stop();
    const grown = (name) => after[name] - before[name];
    return {
      rate: (1000 * grown('ended')) / grown('at'),
      running: busyMs / grown('at'),
      redisUs: grown('cpuUs') / grown('ended'),
      commands: grown('commands') / grown('ended'),
    };
  },
  async close() {
    await client.close();
    redis.disconnect();
  },
});
