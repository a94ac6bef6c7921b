// What one task and one step ask of Redis. Counts are stable where times are not, so a feature that makes every task
// pay for it fails here. If a count has to grow, raise its budget in the same commit, and give the reason.
import { randomUUID } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stepCountIs, streamText } from 'ai';
import type { Redis } from 'ioredis';
import { capability, type Flow, workflow } from 'muster';
import { durable } from 'muster/ai';
import { keysFor } from '../../src/app/catalog.js';
import { openRedis } from '../../src/base/redis/client.js';
import { KeyPoll } from '../../src/base/redis/key-poll.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import { LimitStore } from '../../src/core/policies/limits/redis-store.js';
import { redisTaskStore } from '../../src/core/tasks/redis-store.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { scripted, toolOf } from '../integrations/ai/scripted.js';
import { eventually } from '../support/eventually.js';
import { aContext, aTask, COMPLETE } from '../support/task-stage.js';
import { type World, world } from '../support/world.js';

/** `calls`: round trips from any process. `commands`: those, and the commands that their scripts run. */
const BUDGETS = {
  // One command each finds refused servers, an ended task with this id, a default expiration and more urgent tasks.
  // Another finds the durable readers of its completion. Two check that its agent listens, and send the task to it.
  task: { calls: 2, commands: 34 },
  'code step': { calls: 1, commands: 6 },
  'task step': { calls: 7, commands: 62 },
  'turn of a tool loop': { calls: 14, commands: 105 },
  // About ten commands for each task keep it in the backlog index while it is limited, and then ready.
  '16 limited tasks': { calls: 3, commands: 630 },
  'check of timers': { calls: 1, commands: 6 },
  'poll for work': { calls: 1, commands: 1 },
};
const UNITS = 30;

let server: Services;
let monitor: Redis;
let w: World;
beforeAll(async () => {
  server = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-calls-')), rabbitmq: false });
  // While the server is idle: ioredis fails if a monitored command arrives together with the response to MONITOR.
  const redis = await openRedis({ url: server.redisUrl!, name: 'test' });
  monitor = await redis.monitor();
  redis.disconnect();
});
afterAll(() => {
  monitor.disconnect();
  return server.stop();
});
beforeEach(async () => {
  w = await world({ redisUrl: server.redisUrl, settings: { MUSTER_PARTITIONS: 1 } });
});
afterEach(() => w.close());

/**
 * `run` calls `mark` between two units of work. Resolves to the calls of each unit. Each call is its first command,
 * followed by those of its script.
 */
async function record(run: (mark: () => Promise<unknown>) => Promise<unknown>): Promise<string[][][]> {
  const marker = randomUUID();
  const units: string[][][] = [];
  monitor.on('monitor', (_, words: string[], source: string) => {
    const command = `${words[0]} ${words[1]?.replace(`${w.keyPrefix}:`, '').split(':')[0] ?? ''}`;
    if (source === 'lua') units.at(-1)?.at(-1)?.push(command);
    else if (words[1] === marker) units.push([]);
    else units.at(-1)?.push([command]);
  });
  try {
    await run(() => w.redis.echo(marker));
    await eventually(
      () => units.length,
      (count) => count >= UNITS,
    );
  } finally {
    monitor.removeAllListeners('monitor');
  }
  return units.slice(0, -1);
}

/** Judges the cheapest unit, since heartbeats and other periodic work only ever add to a unit. */
function expectWithin(budget: { calls: number; commands: number }, units: string[][][]): void {
  const sizes = { calls: (unit: string[][]) => unit.length, commands: (unit: string[][]) => unit.flat().length };
  const problems = (['calls', 'commands'] as const).flatMap((name) => {
    const count = Math.min(...units.map(sizes[name]));
    // The lower bound keeps a budget from outliving an optimization.
    if (count <= budget[name] && count > budget[name] * 0.75) return [];
    const cheapest = units.find((unit) => sizes[name](unit) === count)!;
    return [`${count} ${name}, with a budget of ${budget[name]}:`, ...cheapest.map((call) => call.join(', '))];
  });
  expect(problems).toEqual([]);
}

const nothing = capability('nothing').handle(() => null);

/** Runs a workflow with a budget, as most requests of agents have. */
async function runWorkflow(code: (flow: Flow) => Promise<unknown>): Promise<void> {
  await w.join('ann', [nothing, workflow('flow', (_, flow) => code(flow).then(() => null))]);
  await w.assigns('ann', 'nothing');
  await w.client.result(await w.client.submit('flow', {}, { budget: { usd: 5 } }));
}

async function repeat(mark: () => Promise<unknown>, unit: (n: number) => Promise<unknown>): Promise<void> {
  for (let n = 0; n < UNITS; n++) {
    await mark();
    await unit(n);
  }
}

it('a task, from its submission to its result', async () => {
  await w.join('ann', nothing);
  await w.assigns('ann', 'nothing');
  const task = async () => w.client.result(await w.client.submit('nothing', {}));
  expectWithin(BUDGETS.task, await record((mark) => repeat(mark, task)));
});

it.each([
  ['code step', (flow: Flow, n: number) => flow.step(`step ${n}`, () => n)],
  ['task step', (flow: Flow, n: number) => flow.task(`step ${n}`, 'nothing')],
] as const)('a %s of a workflow', async (kind, step) => {
  const units = await record((mark) => runWorkflow((flow) => repeat(mark, (n) => step(flow, n))));
  expectWithin(BUDGETS[kind], units);
});

it('a turn of a tool loop: a streamed model call that is charged to a budget, and a tool call', async () => {
  const units = await record((mark) =>
    runWorkflow(async (flow) => {
      const ai = durable(flow);
      const model = ai.model(scripted(() => mark().then(() => [['look', {}]] as const)));
      const tools = ai.tools({ look: toolOf(() => 'found') });
      return streamText({ model, tools, prompt: 'Look.', maxOutputTokens: 100, stopWhen: stepCountIs(UNITS) }).text;
    }),
  );
  expectWithin(BUDGETS['turn of a tool loop'], units);
});

/** Stores on which no manager acts, and whose time stands still. */
function quietStores() {
  const keys = keysFor(`${w.keyPrefix}-quiet`);
  const options = { now: () => Date.UTC(2026, 0, 1) };
  return {
    tasks: redisTaskStore(w.redis, w.redis, keys, options),
    limits: new LimitStore(w.redis, keys, options),
  };
}

it.each([100, 1000])('a batch of tasks that pass a limit, with a backlog of %i', async (backlog) => {
  const { tasks, limits } = quietStores();
  await limits.set('api', { concurrency: 1000, rate: { tokens: 1000, perMs: 1000 } });
  const waiting: string[] = [];
  const submit = () => {
    const id = randomUUID();
    waiting.push(id);
    return tasks.submit(aTask(id, { limit: 'api' }), aContext({ root: id }), '', false);
  };
  const run = async (id: string) => {
    const claim = await tasks.claim({ id, holder: 'ann-1', redelivered: false });
    if (claim.outcome !== 'granted') throw new Error(`The oldest task was refused: ${JSON.stringify(claim)}`);
    await tasks.settle({ id, token: claim.token, holder: 'ann-1', verdict: COMPLETE });
    await submit();
  };
  // Loads the script, so that the batches keep their order.
  await submit();
  await Promise.all(Array.from({ length: backlog }, submit));
  const batch = () => Promise.all(waiting.splice(0, 16).map(run));
  expectWithin(BUDGETS['16 limited tasks'], await record((mark) => repeat(mark, batch)));
});

it.each([1, 500])('a check of %i timers that are not due', async (length) => {
  const { tasks } = quietStores();
  const later = { notBefore: Date.UTC(2027, 0, 1) };
  await Promise.all(Array.from({ length }, (_, n) => tasks.submit(aTask(`t${n}`, later), aContext(), '', false)));
  expectWithin(BUDGETS['check of timers'], await record((mark) => repeat(mark, () => tasks.release(250))));
});

it.each([2, 50])('a poll for %i services, which wakes only the one that has work', async (length) => {
  const clock = new ManualClock();
  const poll = new KeyPoll(w.redis, clock, 100);
  const services = Array.from({ length }, (_, n) => ({ key: `${w.keyPrefix}:${n}`, stop: new AbortController() }));
  const woken: string[] = [];
  const waits = services.map(({ key, stop }) => poll.untilAny([key], stop.signal).then(() => woken.push(key)));
  const interval = async () => {
    clock.advance(100);
    await eventually(
      () => clock.waiting,
      (timers) => timers === 1,
      { everyMs: 1 },
    );
  };
  // Until the services have found no work.
  await interval();
  expectWithin(BUDGETS['poll for work'], await record((mark) => repeat(mark, interval)));

  await w.redis.set(services[1]!.key, 'work');
  await interval();
  expect(woken).toEqual([services[1]!.key]);

  for (const { stop } of services) stop.abort();
  await Promise.all(waits);
  expect(clock.waiting).toBe(0);
});
