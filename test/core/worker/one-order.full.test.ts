// An agent takes addressed, queued and started tasks in one order. Judged by the order in which handlers start.
import * as fc from 'fast-check';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { PRIORITIES, type PriorityClass } from '../../../src/base/priority.js';
import { sleep } from '../../../src/base/time/clock.js';
import { DEFAULT_WEIGHTS } from '../../../src/core/tasks/rules/class-order.js';
import { STARTED_RUN } from '../../../src/core/tasks/rules/turns.js';
import { agent, capability, workflow } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { serving } from '../../support/http.js';
import { HttpAgent } from '../../support/http-agent.js';
import { caseCount } from '../../support/seeds.js';
import { starvationBound } from '../../support/starvation-bound.js';

interface Job {
  readonly priority: PriorityClass;
  readonly capability: 'a' | 'b';
  readonly isAddressed: boolean;
  /** How many of its attempts end without a result. */
  readonly repeats: number;
}
interface Start {
  readonly job: number;
  readonly attempt: number;
}

const group = fc.record({
  count: fc.integer({ min: 1, max: 25 }),
  priority: fc.constantFrom<PriorityClass>(0, 1, 2, 2, 3),
  capability: fc.constantFrom<'a' | 'b'>('a', 'b'),
  isAddressed: fc.boolean(),
  repeats: fc.constantFrom(0, 0, 1, 3),
});
const backlogs = fc
  .array(group, { minLength: 2, maxLength: 5 })
  .map((groups) => groups.flatMap(({ count, ...job }) => Array.from({ length: count }, (): Job => job)));

async function submitAll(client: Client, jobs: readonly Job[]): Promise<string[]> {
  const ids: string[] = [];
  for (const [job, { capability: name, priority, isAddressed }] of jobs.entries()) {
    const retry = { max_attempts: 10, base_ms: 100, cap_ms: 100 };
    const options = { priority: PRIORITIES[priority], retry, ...(isAddressed && { assignedTo: 'ann' }) };
    ids.push((await client.submit(name, { job }, options)).id);
  }
  await client.instance.dispatcher.flushed();
  return ids;
}

/** All jobs wait before the first start. A repeat is certain to be due `lag` starts after its previous attempt. */
function expectOneOrder(jobs: readonly Job[], starts: readonly Start[], lag: number): void {
  const names = starts.map(({ job, attempt }) => `${job}.${attempt}`);
  const expected = jobs.flatMap(({ repeats }, job) => Array.from({ length: repeats + 1 }, (_, n) => `${job}.${n + 1}`));
  expect([...names].sort()).toEqual(expected.sort());
  const classOf = ({ job }: Start) => jobs[job]!.priority;
  for (const [end, start] of starts.entries()) {
    const since = start.attempt === 1 ? 0 : names.indexOf(`${start.job}.${start.attempt - 1}`) + 1 + lag;
    const before = starts.slice(since, end);
    const own = classOf(start);
    const lower = before.filter((other) => classOf(other) > own);
    expect(lower.length).toBeLessThanOrEqual(2 + before.length / 6);
    const sinceOwnClass = before.length - 1 - before.findLastIndex((other) => classOf(other) === own);
    expect(sinceOwnClass).toBeLessThanOrEqual(starvationBound(DEFAULT_WEIGHTS, own));
    const peers = before.filter((other) => classOf(other) === own);
    const fresh = peers.filter(({ attempt }) => attempt === 1);
    if (start.attempt > 1) expect(fresh.length).toBeLessThanOrEqual(1 + (peers.length - fresh.length) / STARTED_RUN);
  }
}

describe('an agent with the SDK', () => {
  let world: ManualWorld;
  const open = async () => {
    world = await ManualWorld.open();
  };
  afterEach(() => world.close());

  async function run(jobs: readonly Job[], ms: number, fetchMode: 'pull' | 'auto' = 'auto'): Promise<Start[]> {
    await open();
    const starts: Start[] = [];
    let release = (): void => undefined;
    const gate = new Promise<void>((resolve) => {
      release = resolve;
    });
    const offers = ['a', 'b'].map((name) =>
      capability(name, { breaker: false }).handle(async (input, { attempt }) => {
        const { job } = input as { job?: number };
        if (job === undefined) return gate;
        starts.push({ job, attempt });
        await sleep(world.clock, ms);
        if (attempt <= jobs[job]!.repeats) throw new Error('Not yet.');
      }),
    );
    await world.until(agent('ann', offers, { concurrency: 1, fetchMode }).start(world.client));
    await world.until(world.client.submit('a', {}));
    await world.advance(1000);
    const ids = await world.until(submitAll(world.client, jobs));
    await world.advance(1000);
    release();
    await world.until(Promise.all(ids.map((id) => world.client.result(id))));
    return starts;
  }

  it('serves classes in order, and started work first, for any backlog', async () => {
    const property = fc.property(backlogs, async (jobs) => {
      await world?.close();
      expectOneOrder(jobs, await run(jobs, 500), 1);
    });
    await fc.assert(property, { numRuns: caseCount(25) });
  });

  it('starts an urgent addressed task that is at the end of a long inbox', async () => {
    const job = { capability: 'a', isAddressed: true, repeats: 0 } as const;
    const background = Array.from({ length: 300 }, (): Job => ({ ...job, priority: 3 }));
    const starts = await run([...background, { ...job, priority: 0 }], 30);
    expect(starts[0]).toEqual({ job: background.length, attempt: 1 });
    expect(starts).toHaveLength(background.length + 1);
  });

  it('gives a reserved slot to an urgent addressed task behind a long inbox', async () => {
    await open();
    const { client } = world;
    const offer = capability('a').handle((_, { priority }) => sleep(world.clock, priority === 'P0' ? 1 : 20_000));
    await world.until(agent('ann', offer, { concurrency: 2, reserveP0: 1 }).start(client));
    const submit = (priority: 'P0' | 'P3') => client.submit('a', {}, { assignedTo: 'ann', priority });
    await world.until(Promise.all(Array.from({ length: 300 }, () => submit('P3'))));
    await world.advance(1000);
    const { id } = await world.until(submit('P0'));
    await world.advance(1000);
    expect(await client.task(id)).toMatchObject({ status: 'completed' });
  });

  it('routes no other task to a reserved slot', async () => {
    await open();
    const { client } = world;
    const offer = capability('a').handle((_, { priority }) => sleep(world.clock, priority === 'P0' ? 1 : 20_000));
    await world.until(agent('ann', offer, { concurrency: 3, reserveP0: 1 }).start(client));
    const submit = (priority: 'P0' | 'P2') => client.submit('a', {}, { route: 'least-connections', priority });
    for (let n = 0; n < 3; n++) await world.until(submit('P2'));
    await world.advance(3000);
    const { id } = await world.until(submit('P0'));
    await world.advance(1000);
    expect(await client.task(id)).toMatchObject({ status: 'completed' });
  });

  it('keeps the order of addressed tasks whose messages expire', async () => {
    const job = { capability: 'a', isAddressed: true, repeats: 0, priority: 2 } as const;
    const starts = await run(Array(60).fill(job), 10_000);
    expect(Math.max(...starts.map(({ job }, i) => Math.abs(job - i)))).toBeLessThan(3);
  });

  it('continues a woken addressed task while another capability keeps failing', async () => {
    await open();
    const { client } = world;
    const good = capability('good').handle((input, context) =>
      input === 'wakes' ? context.sleep('pause', 5000) : sleep(world.clock, 1000),
    );
    const bad = capability('bad').handle(() => Promise.reject(new Error('Never.')));
    await world.until(agent('ann', [good, bad], { concurrency: 1 }).start(client));
    const options = { assignedTo: 'ann', retry: { max_attempts: 20, base_ms: 100, cap_ms: 100 } };
    const { id } = await world.until(client.submit('good', 'wakes', options));
    for (let n = 0; n < 2; n++) await world.until(client.submit('bad', {}, options));
    await world.until(Promise.all(Array.from({ length: 100 }, () => client.submit('good', {}, options))));
    await world.advance(9000);
    expect(await client.task(id)).toMatchObject({ status: 'completed' });
  });

  it.each([
    ['agent', 'ann'],
    ['task', 'task.a.p2'],
  ] as const)(
    'orders the addressed tasks that another program publishes to muster.%s',
    async (exchange, routingKey) => {
      await open();
      const { bus } = world.client.instance.ports;
      const starts: unknown[] = [];
      const offer = capability('a').handle((_, { priority }) => sleep(world.clock, 1000 * starts.push(priority)));
      await world.until(agent('ann', offer, { concurrency: 1 }).start(world.client));
      for (const [n, priority] of ['P2', 'low', 2, 'P1', 'P3', 10].entries()) {
        const body = Buffer.from(JSON.stringify({ id: `t${n}`, capability: 'a', assigned_to: 'ann', priority }));
        await world.until(bus.publish({ exchange: `muster.${exchange}`, routingKey, body }));
        await world.advance(100);
      }
      await world.advance(30_000);
      expect(starts).toEqual(['P2', 'P0', 'P1', 'P3', 'P3', 'P3']);
    },
  );

  it.each([
    ['auto', 5],
    ['pull', 50],
  ] as const)('in %s mode, starts new work while many tasks keep failing', async (mode, ms) => {
    const job = { capability: 'a', isAddressed: false, priority: 2 } as const;
    const jobs = Array.from({ length: 100 }, (_, n): Job => ({ ...job, repeats: n < 40 ? 8 : 0 }));
    const starts = await run(jobs, ms, mode);
    const fresh = starts.flatMap(({ attempt }, i) => (attempt === 1 ? [i] : []));
    expect(Math.max(...fresh.map((at, i) => at - (fresh[i - 1] ?? 0)))).toBeLessThanOrEqual(2 * STARTED_RUN + 2);
    expect(starts.findIndex(({ attempt }) => attempt === 2)).toBeLessThan(50);
  });

  it.each([{}, { assignedTo: 'ann' }])('opens the breaker in an outage before a task with %j dies', async (options) => {
    await open();
    const recoversAt = world.clock.now() + 150_000;
    const offer = capability('a').handle(async () => {
      await sleep(world.clock, 5000);
      if (world.clock.now() < recoversAt) throw new Error('The provider is down.');
    });
    const { client } = world;
    await world.until(agent('ann', offer, { concurrency: 2 }).start(client));
    const tasks = await world.until(Promise.all(Array.from({ length: 40 }, () => client.submit('a', {}, options))));
    const outcomes = await world.until(Promise.all(tasks.map((task) => client.outcome(task))));
    expect(outcomes.filter(({ status }) => status !== 'completed')).toEqual([]);
  });

  it('runs a due retry before the backlog once another task has succeeded', async () => {
    await open();
    const starts: string[] = [];
    const offer = capability('a').handle(async (_, { id }) => {
      await sleep(world.clock, 500);
      if (starts.push(id) === 1) throw new Error('Once.');
    });
    const { client } = world;
    await world.until(agent('ann', offer, { concurrency: 1 }).start(client));
    const retry = { base_ms: 100 };
    const tasks = await world.until(Promise.all(Array.from({ length: 30 }, () => client.submit('a', {}, { retry }))));
    await world.until(client.result(tasks[0]!));
    expect(starts).toEqual([tasks[0]!.id, tasks[1]!.id, tasks[0]!.id]);
  });

  it.each([{ limits: ['api'] }, { locks: ['db:orders'] }])(
    'retries early, and starts new work, with %j',
    async (needs) => {
      await open();
      const starts: [job: number, attempt: number][] = [];
      const offer = capability('a', { breaker: false }).handle(async (input, { attempt }) => {
        const { job } = input as { job: number };
        starts.push([job, attempt]);
        await sleep(world.clock, 500);
        if (job < 3) throw new Error('Never.');
      });
      const { client } = world;
      await client.limits.set('api', { concurrency: 1 });
      await world.until(agent('ann', offer, { concurrency: 2 }).start(client));
      const options = { ...needs, retry: { max_attempts: 20, base_ms: 100, cap_ms: 100 } };
      const tasks = await world.until(
        Promise.all(Array.from({ length: 20 }, (_, job) => client.submit('a', { job }, options))),
      );
      await world.until(client.result(tasks.at(-1)!));
      expect(starts.findIndex(([, attempt]) => attempt === 2)).toBeLessThan(5);
      expect(starts.length).toBeLessThanOrEqual(tasks.length + 3 * STARTED_RUN);
    },
  );

  it.each([5, 500])('continues an approved workflow before later workflows that take %d ms', async (ms) => {
    await open();
    const paid: number[] = [];
    const refund = workflow('refund', async (input, flow) => {
      const { n } = input as { n: number };
      if (n === 0) await flow.approval('large');
      await flow.step('pay', () => sleep(world.clock, ms).then(() => paid.push(n)));
    });
    const { client } = world;
    await world.until(agent('desk', refund, { concurrency: 2 }).start(client));
    const first = await world.until(client.submit('refund', { n: 0 }));
    await world.advance(60_000);
    await world.until(Promise.all(Array.from({ length: 400 }, (_, n) => client.submit('refund', { n: n + 1 }))));
    await world.advance(10 * ms);
    await world.until(client.approve(first));
    const before = paid.length;
    await world.until(client.result(first));
    expect(paid.indexOf(0) - before).toBeLessThan(ms < 100 ? 20 : 5);
  });

  it('does not run a picked task again from its message, even after its record is deleted', async () => {
    await open();
    const attempts: number[] = [];
    const offer = capability('a').handle(async (input, { attempt }) => {
      if ((input as { isSlow?: true }).isSlow) return sleep(world.clock, 10_000);
      if (attempts.push(attempt) === 1) throw new Error('Not yet.');
    });
    const { client } = world;
    await world.until(agent('ann', offer, { concurrency: 1 }).start(client));
    const retried = await world.until(client.submit('a', {}, { retry: { base_ms: 5000, cap_ms: 5000 } }));
    const slow = await world.until(Promise.all(Array.from({ length: 8 }, () => client.submit('a', { isSlow: true }))));
    await world.advance(25_000);
    expect(attempts).toEqual([1, 2]);
    const { tasks } = client.instance.ports;
    for await (const _ of tasks.review({ before: world.clock.now(), dryRun: false, drained: [] }));
    expect(await tasks.find(retried.id)).toBeUndefined();
    await world.until(client.result(slow.at(-1)!));
    await world.advance(10_000);
    expect(attempts).toEqual([1, 2]);
  });
});

it('an HTTP agent is served classes in order, and started work first, for any backlog', async () => {
  const property = fc.property(backlogs, async (jobs) => {
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_API_RATE: 100_000 } });
    const http = await serving(client);
    try {
      const ann = new HttpAgent(http.api.url, 'ann');
      await ann.register(['a', 'b']);
      await submitAll(client, jobs);
      const starts: Start[] = [];
      for (let left = jobs.length; left > 0;) {
        const task = await ann.one({ max: 1 });
        const job = task.parameters.job as number;
        starts.push({ job, attempt: task.attempt });
        const isLast = task.attempt > jobs[job]!.repeats;
        await ann.say(isLast ? 'complete' : 'release', task);
        if (isLast) left -= 1;
      }
      expectOneOrder(jobs, starts, 0);
    } finally {
      await http.stop();
      await client.close();
    }
  });
  const jobsOf = (length: number, priority: PriorityClass, isAddressed: boolean) =>
    Array.from({ length }, (): Job => ({ priority, capability: 'a', isAddressed, repeats: 0 }));
  const behindUrgentOnes = [...jobsOf(20, 2, true), ...jobsOf(1, 3, true), ...jobsOf(90, 0, false)];
  await fc.assert(property, { numRuns: caseCount(15) + 1, examples: [[behindUrgentOnes]], endOnFailure: true });
});
