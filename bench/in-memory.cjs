// Usage: node bench/in-memory.cjs. Prints the CPU time in ms that this checkout needs without servers, as JSON.
const { agent, capability, connect } = require('../dist/index.js');

const WORLDS = 24;
const TASKS = 500;
const DAY_MS = 86_400_000;
const echo = capability('echo');
const offer = echo.handle((input) => input);

function cpuMs() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

async function cpuOfEach(count, work) {
  const before = cpuMs();
  for (let n = 0; n < count; n++) await work(n);
  return (cpuMs() - before) / count;
}

/** What a typical test does. Every fourth task is delayed by a day. */
async function test(n) {
  const { ManualWorld } = require('../dist/interfaces/testing/index.js');
  const world = await ManualWorld.open();
  const ann = await agent('ann', offer).start(world.client);
  const task = await world.client.submit(echo, { n }, n % 4 === 3 ? { delayMs: DAY_MS } : {});
  await world.until(world.client.result(task));
  await world.until(ann.stop());
  await world.close();
}

async function main() {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const ann = await agent('ann', offer).start(client);
  const task = async (n) => client.result(await client.submit(echo, { n }));
  await task(0);
  const figures = { 'first-result': cpuMs(), test: await cpuOfEach(WORLDS, test), task: await cpuOfEach(TASKS, task) };
  await ann.stop();
  await client.close();
  process.stdout.write(JSON.stringify(figures));
}

void main();
