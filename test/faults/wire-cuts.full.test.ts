// Connections that break at the worst moments (before the n-th confirm, on an ack, or between a script's execution and
// its response), and links that silently drop traffic. On real RabbitMQ and Redis, with protocol-aware proxies.
import { capability } from '../../src/core/worker/capability.js';
import { AmqpProxy, isConfirm, isConsumerAck, isDelivery, isPublishTo } from '../support/amqp-proxy.js';
import { expectAllDoneOnce } from '../support/at-rest.js';
import { eventually } from '../support/eventually.js';
import { countingWork } from '../support/load.js';
import { isAnswer, isCall, RedisProxy } from '../support/redis-proxy.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(180_000);

let w: World;
let amqp: AmqpProxy;
let redis: RedisProxy;
/** Of idempotency keys. */
let trial = 0;
beforeAll(async () => {
  w = await world();
  await w.manager();
});
afterAll(() => w.close());
beforeEach(async () => {
  trial += 1;
  [amqp, redis] = await Promise.all([AmqpProxy.start(w.amqpUrl), RedisProxy.start(String(w.settings.REDIS_URL))]);
});
afterEach(async () => {
  amqp.heal();
  redis.heal();
  await w.endMembers();
  await Promise.all([amqp.stop(), redis.stop()]);
});

const proxied = () => ({ AMQP_URL: amqp.url, REDIS_URL: redis.url });
const TASKS = 24;

/** Retries with the same key until the submission is accepted, as an application does when the outcome is unknown. */
async function submitSurely(client: World['client'], i: number): Promise<string> {
  for (;;) {
    try {
      const task = await client.submit('work', { i }, { idempotencyKey: `${trial}-${i}` });
      return task.id;
    } catch (error) {
      if ((error as { retryable?: boolean }).retryable !== true) throw error;
      await eventually(
        () => client.instance.ports.bus.state,
        (state) => state === 'ready',
        { withinMs: 60_000 },
      );
    }
  }
}

const submitAll = (client: World['client']) =>
  Promise.all(Array.from({ length: TASKS }, (_, i) => submitSurely(client, i)));

describe('a submitter whose connection is cut', () => {
  const cuts = [
    ['before the first confirm', (p: AmqpProxy) => p.once(isConfirm, 'cut-before')],
    ['before the second confirm', (p: AmqpProxy) => p.once(isConfirm, 'cut-before', 2)],
    ['before the 1st publish arrives', (p: AmqpProxy) => p.once(isPublishTo(`${w.prefix}.task`), 'cut-before', 1)],
    ['behind the 7th publish', (p: AmqpProxy) => p.once(isPublishTo(`${w.prefix}.task`), 'cut-after', 7)],
  ] as const;
  it.each(cuts)('%s loses no task and creates no duplicate', async (_, arrange) => {
    const { offer, executions } = countingWork(5);
    // A task assigned to a free agent is not published, so it has no confirm.
    await w.join('hand', offer, { concurrency: 8 }, { MUSTER_ASSIGN: 'off' });
    const submitter = await w.connect('submitter', proxied());
    const met = arrange(amqp);
    const tasks = await submitAll(submitter);
    // The broker may have confirmed all of them together, in which case there is no second confirm yet.
    while (amqp.cuts === 0) tasks.push(await submitSurely(submitter, tasks.length));
    await met;
    expect(amqp.cuts).toBe(1);
    expect(new Set(tasks).size).toBe(tasks.length);
    await expectAllDoneOnce(w, tasks);
    expect(executions.size).toBe(tasks.length);
  });

  const scripts = [
    ['the call of submit is lost before it arrives', () => redis.once(isCall('submit'), 'cut-before')],
    ['the answer to submit is lost', () => redis.once(isAnswer('submit'), 'cut-before')],
    ['the answer to dispatched is lost', () => redis.once(isAnswer('dispatched'), 'cut-before')],
  ] as const;
  it.each(scripts)('gets one task per idempotency key when %s', async (_, arrange) => {
    const submitter = await w.connect('submitter', proxied());
    const met = arrange();
    const tasks = await submitAll(submitter);
    await met;
    const { offer, executions } = countingWork(5);
    await w.join('hand', offer, { concurrency: 8 });
    await expectAllDoneOnce(w, tasks);
    expect([...executions.values()].filter((n) => n !== 1)).toEqual([]);
  });

  it('before the response to the last chunk of a run gets the same complete run on resubmission', async () => {
    const submitter = await w.connect('submitter', proxied());
    const met = redis.once(isAnswer('submit-run'), 'cut-before', 2);
    const spec = {
      idempotency_key: `${w.prefix}-run`,
      tasks: Array.from({ length: 501 }, (_, i) => ({ key: `t${i}`, capability: 'offered-by-nobody' })),
    };
    await expect(submitter.run(spec)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    await met;
    const run = await submitter.run(spec);
    expect(await w.client.runState(run.id)).toMatchObject({ status: 'running', total: 501, done: 0 });
    expect(await w.client.cancelRun(run.id)).toBe(501);
  });
});

describe('an agent whose connection is cut', () => {
  const cuts = [
    ['as a delivery arrives', () => amqp.once(isDelivery, 'cut-before', 2), 'pull'],
    ['behind a delivery', () => amqp.once(isDelivery, 'cut-after', 3), 'push'],
    ['on its first ack', () => amqp.once(isConsumerAck, 'cut-before'), 'pull'],
    ['on its third ack', () => amqp.once(isConsumerAck, 'cut-before', 3), 'push'],
    ['before a claim arrives', () => redis.once(isCall('claim'), 'cut-before'), 'push'],
    ['before the answer to a claim', () => redis.once(isAnswer('claim'), 'cut-before'), 'pull'],
    ['before a settlement arrives', () => redis.once(isCall('settle'), 'cut-before'), 'pull'],
    ['before the answer to a settlement', () => redis.once(isAnswer('settle'), 'cut-before'), 'push'],
    [
      'before the answer to a beat',
      () => redis.once((u, way) => way === 'to-client' && u.command === 'evalsha', 'cut-before', 4),
      'pull',
    ],
  ] as const;
  it.each(cuts)('%s loses no task and settles none twice', async (_, arrange, fetchMode) => {
    const { offer, executions } = countingWork(5);
    await w.join('hand', offer, { concurrency: 4, fetchMode }, proxied());
    const met = arrange();
    const tasks = await submitAll(w.client);
    await met;
    expect(amqp.cuts + redis.cuts).toBe(1);
    await expectAllDoneOnce(w, tasks);
    expect(executions.size).toBe(TASKS);
  });

  it('from Redis in both directions has its tasks run elsewhere, and its late reports have no effect', async () => {
    const { offer } = countingWork(600);
    await w.join('cut-off', offer, { concurrency: 4, fetchMode: 'push' }, { ...proxied(), MUSTER_LEASE_MS: 3000 });
    await w.join('other', offer, { concurrency: 8 });
    const tasks = await submitAll(w.client);
    await w.until('task.started', { agent: 'cut-off' });
    redis.hold('to-server', 'to-client');
    await w.until('task.started', { attempt: 2, agent: 'other' }, 60_000);
    redis.heal();
    await expectAllDoneOnce(w, tasks);
  });

  it('from Redis responses only does not have its calls applied twice', async () => {
    const { offer } = countingWork(50);
    await w.join('deaf', offer, { concurrency: 4, fetchMode: 'push' }, proxied());
    await w.join('other', offer, { concurrency: 4 });
    const tasks = await submitAll(w.client);
    await w.until('task.started', { agent: 'deaf' });
    redis.hold('to-client');
    // Its commands time out one after the other.
    await w.until('loop.failed', ({ source, error }) => source.startsWith('deaf') && /timed out/.test(error), 60_000);
    redis.heal();
    await expectAllDoneOnce(w, tasks);
  });

  it('from RabbitMQ but not from Redis finishes its tasks, and is not declared dead', async () => {
    const { offer } = countingWork(1000);
    const apart = await w.join('apart', offer, { concurrency: 4, fetchMode: 'push' }, proxied());
    const tasks = (await submitAll(w.client)).slice(0, TASKS);
    await w.until('task.started', { agent: 'apart' });
    amqp.hold('to-server', 'to-client');
    const lease = async (): Promise<number> =>
      Number(await w.redis.zscore(`${w.keyPrefix}:instances`, apart.instance.id));
    const before = await lease();
    const { task } = await w.until('task.completed', { agent: 'apart' }, 60_000);
    expect(await w.client.task(task)).toMatchObject({ status: 'completed', lost_attempts: 0 });
    await eventually(lease, (ends) => ends > before);
    expect(w.seen('agent.stale', { agent: 'apart' })).toEqual([]);
    amqp.heal();
    await expectAllDoneOnce(w, tasks);
  });
});

it('a link with 40 ms of latency each way causes no agent to be declared dead and no task to run twice', async () => {
  amqp.slow(40);
  redis.slow(40);
  const { offer, executions } = countingWork(5);
  await w.join('far', offer, { concurrency: 8, fetchMode: 'push' }, proxied());
  const submitter = await w.connect('submitter', proxied());
  const tasks = await submitAll(submitter);
  await expectAllDoneOnce(w, tasks);
  expect(w.seen('agent.stale', { agent: 'far' })).toEqual([]);
  expect([...executions.values()].filter((n) => n !== 1)).toEqual([]);
});

it('every task completes and is settled once on a link that breaks every second for five seconds', async () => {
  const offer = capability('work').handle(async (_, context) => context.id);
  await w.join('flapping', offer, { concurrency: 4, fetchMode: 'push' }, proxied());
  const submitter = await w.connect('submitter', proxied());
  let flaps = 0;
  const flapping = setInterval(() => {
    amqp.cut();
    redis.cut();
    flaps += 1;
    // A submission waits for a connection, which may take longer than a second.
    if (flaps === 5) clearInterval(flapping);
  }, 1000);
  const tasks: string[] = [];
  try {
    while (flaps < 5) tasks.push(await submitSurely(submitter, tasks.length));
  } finally {
    clearInterval(flapping);
  }
  await expectAllDoneOnce(w, tasks);
});
