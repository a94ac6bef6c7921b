// Uses one feature at a given size, with a client and an agent in this process. Each command returns the time in ms.
const { actor } = require('../actor.cjs');
const { inWindow, now } = require('../measure.cjs');
const { agent, capability, connect } = require('../../dist/index.js');

const WINDOW = 200;
let client;
let running;
let onEntered;

const offers = [
  capability('bench-nothing').handle(() => null),
  capability('bench-approved').handle((_, context) => {
    onEntered();
    return context.approval('go');
  }),
  capability('bench-second-try', { breaker: false, retry: { base_ms: 100, cap_ms: 100 } }).handle((_, { attempt }) => {
    if (attempt === 1) throw new Error('not yet');
    return null;
  }),
];

async function timed(act) {
  const began = now();
  await act();
  return now() - began;
}

async function forAll(items, act) {
  const left = items.values();
  await inWindow(items.length, WINDOW, () => act(left.next().value));
}

async function submitAll(count, name, options) {
  const tasks = [];
  await inWindow(count, WINDOW, async () => tasks.push(await client.submit(name, {}, options)));
  return tasks;
}

const tasksOf = (count, name) => Array.from({ length: count }, (_, n) => ({ key: `t${n}`, capability: name }));

async function untilSuspended(tasks) {
  await forAll(tasks, async (task) => {
    while ((await client.task(task)).status !== 'suspended') await new Promise((resolve) => setTimeout(resolve, 200));
  });
}

function heapBytes() {
  require('node:v8').setFlagsFromString('--expose-gc');
  require('node:vm').runInNewContext('gc')();
  return process.memoryUsage().heapUsed;
}

actor({
  async open(settings) {
    client = await connect({ settings });
    running = await agent('grower', offers, { concurrency: 100, waiting: 20_000 }).start({ settings });
  },

  /** Plain handlers begin to wait for an approval. Once all are suspended, they are approved. */
  async handlers(count) {
    const before = heapBytes();
    const entered = Promise.withResolvers();
    let left = count;
    onEntered = () => --left === 0 && entered.resolve();
    let tasks;
    const startMs = await timed(async () => {
      tasks = await submitAll(count, 'bench-approved');
      await entered.promise;
    });
    await untilSuspended(tasks);
    const bytes = heapBytes() - before;
    const endMs = await timed(async () => {
      await forAll(tasks, (task) => client.approve(task));
      await forAll(tasks, (task) => client.result(task));
    });
    if (left !== 0) throw new Error(`${-left} handlers started again.`);
    return { ms: startMs + endMs, bytes };
  },

  /** From the submission of a run of one task until its end. It replaces a run whose tasks wait for their time. */
  async replace(count) {
    const unique = { key: `bench-${now()}`, replace: true };
    const not_before = new Date(Date.now() + 3_600_000).toISOString();
    const older = await client.run({
      unique,
      tasks: tasksOf(count, 'bench-nothing').map((task) => ({ ...task, not_before })),
    });
    const ms = await timed(async () => {
      await client.runOutcome(await client.run({ unique, tasks: tasksOf(1, 'bench-nothing') }));
      await client.runOutcome(older);
    });
    return { ms };
  },

  /** Reads the history of a run whose tasks have each failed once. */
  async history(count) {
    const run = await client.run({ tasks: tasksOf(count, 'bench-second-try') });
    await client.runOutcome(run);
    return { ms: await timed(() => client.history(run)) };
  },

  /** All tasks fail once, and are retried together. */
  async retries(count) {
    return { ms: await timed(async () => forAll(await submitAll(count, 'bench-second-try'), (t) => client.result(t))) };
  },

  /** All tasks are delayed, so only a manager or a stand-in starts them. */
  async delayed(count) {
    const submit = () => submitAll(count, 'bench-nothing', { delayMs: 1 });
    return { ms: await timed(async () => forAll(await submit(), (task) => client.result(task))) };
  },

  async close() {
    await running.stop();
    await client.close();
  },
});
