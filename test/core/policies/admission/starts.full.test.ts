// Limits, judged by when handlers start. test/sim/admission.full.test.ts combines these situations at random.

import * as fc from 'fast-check';
import {
  type AgentOptions,
  agent,
  type Context,
  capability,
  NonRetryableError,
  RateLimitedError,
  type SubmitOptions,
} from 'muster';
import { simulate } from 'muster/testing';
import { openBreaker } from '../../../../src/core/policies/breakers/manage.js';
import { setPaused } from '../../../../src/core/tasks/views/queues.js';
import { delay, result, useManualWorld, why, world } from '../../worker/manual-workflows.js';

useManualWorld();

const limits = ['model'];
let starts: { readonly name: string; readonly at: number; readonly running: number }[];
let running: number;
const agents: { stop(): Promise<unknown> }[] = [];

beforeEach(() => {
  starts = [];
  running = 0;
});
afterEach(async () => {
  for (const each of agents.splice(0)) await world.until(each.stop());
});

async function work(name: string, ms: number): Promise<void> {
  starts.push({ name, at: world.clock.now(), running: ++running });
  await delay(ms);
  running -= 1;
}

type Handler = (name: string, context: Context) => Promise<unknown>;

async function join(handlers: Record<string, Handler>, options: AgentOptions): Promise<void> {
  const offers = Object.entries(handlers).map(([name, handler]) => capability(name).handle(handler as never));
  agents.push(await agent('ann', offers, options).start(world.client));
}

async function submit(count: number, name: string, options: SubmitOptions = {}, to = 'work'): Promise<string[]> {
  const ids: string[] = [];
  for (let n = 0; n < count; n++) ids.push((await world.client.submit(to, `${name}${n}`, { limits, ...options })).id);
  return ids;
}

const finish = (ids: readonly string[]) => world.until(Promise.all(ids.map((id) => world.client.result(id))), 600_000);
const names = (): string[] => starts.map(({ name }) => name);
const mostRunning = (since = 0): number =>
  Math.max(...starts.filter(({ at }) => at > since).map((each) => each.running));
const mostStartsIn = (ms: number): number =>
  Math.max(...starts.map((first) => starts.filter(({ at }) => at >= first.at && at < first.at + ms).length));

describe.each(['pull', 'push'] as const)('in %s mode', (fetchMode) => {
  it('a limit that is set during a backlog applies to the queued tasks', async () => {
    await join({ work: (name) => work(name, 1000) }, { concurrency: 6, fetchMode });
    const ids = await submit(24, 'task');
    await world.advance(500);
    await world.client.limits.set('model', { concurrency: 2 });
    const since = world.clock.now();
    await finish(ids);
    expect([mostRunning(), mostRunning(since)]).toEqual([6, 2]);
  });

  it('a rate holds when busy agents become free', async () => {
    await world.client.limits.set('model', { rate: '5/s' });
    await join({ work: (name) => work(name, 1), block: () => delay(20_000) }, { concurrency: 8, fetchMode });
    for (let n = 0; n < 8; n++) await world.client.submit('block');
    await world.advance(100);
    await finish(await submit(30, 'task'));
    expect(mostStartsIn(1000)).toBeLessThanOrEqual(10);
    expect(starts.at(-1)!.at - starts[0]!.at).toBeLessThan(5500);
  });

  it('tenants take turns when the agents are slower than the rate', async () => {
    await world.client.limits.set('model', { rate: '1000/s' });
    await join({ work: (name) => work(name, 200) }, { concurrency: 2, fetchMode });
    await finish([...(await submit(40, 'acme', { tenant: 'acme' })), ...(await submit(3, 'bits', { tenant: 'bits' }))]);
    // Two tasks are running, the window holds four, and the other tenant may have two turns.
    expect(names().indexOf('bits0')).toBeLessThanOrEqual(8);
    expect(names().indexOf('bits2') - names().indexOf('bits0')).toBeLessThanOrEqual(4);
  });
});

it.each([
  ['P0', 'P1', 62],
  ['P1', 'P2', 71],
  ['P2', 'P3', 90],
] as const)('a backlog of %s goes first at a limit, but does not starve %s', async (urgent, priority, bound) => {
  await world.client.limits.set('model', { concurrency: 1 });
  await join({ work: (name) => work(name, 10) }, { concurrency: 4 });
  const ids = [...(await submit(3, 'early', { priority: urgent })), ...(await submit(1, 'low', { priority }))];
  await finish([...ids, ...(await submit(100, 'late', { priority: urgent }))]);
  expect(names().indexOf('low0')).toBeGreaterThan(10);
  expect(names().indexOf('low0')).toBeLessThanOrEqual(bound);
});

it('a task keeps its position after a rate-limit response', async () => {
  await world.client.limits.set('model', { concurrency: 1 });
  const ids = await submit(12, 'task');
  const throttled: Handler = async (name) => {
    await work(name, 1000);
    if (starts.length === 1) throw new RateLimitedError('429', { retryAfterMs: 1000, pauseLimit: 'model' });
  };
  await join({ work: throttled }, { concurrency: 4 });
  await finish(ids);
  expect(starts[1]!.at - starts[0]!.at).toBeGreaterThanOrEqual(2000);
  // Its backoff ends up to a second after the pause.
  expect([1, 2, 3]).toContain(names().lastIndexOf('task0'));
});

it.each([
  [undefined, 10],
  [3, 3],
  [1, 1],
])('with a burst of %s, %i tasks start together after an idle period', async (burst, together) => {
  await world.client.limits.set('model', { rate: '10/10s', ...(burst && { burst }) });
  await join({ work: (name) => work(name, 1) }, { concurrency: 20 });
  await world.advance(60_000);
  await finish(await submit(15, 'task'));
  expect(mostStartsIn(500)).toBe(together);
  expect(Math.round((starts.at(-1)!.at - starts[0]!.at) / 1000)).toBe(15 - together);
});

it('an assigned task holds no slot while it waits in an agent whose slot another task took', async () => {
  await world.client.limits.set('model', { concurrency: 1 });
  const slow = async (): Promise<unknown> => {
    await delay(200);
    return (await world.client.limits.get('model'))?.in_use;
  };
  await join({ work: (name) => work(name, 500), slow }, { concurrency: 1, fetchMode: 'push' });
  await world.advance(1000);
  const ids = await submit(2, 'task');
  await world.advance(100);
  // A task with a lock is never assigned, so it waits in the agent as a message.
  const { id } = await world.client.submit('slow', {}, { priority: 'P1', limits: ['other'], locks: ['db:a'] });
  expect(await result(id)).toBe(0);
  await finish(ids);
});

it('a task that its budget refuses spends no token', async () => {
  await world.client.limits.set('model', { rate: '1/min' });
  const spender: Handler = async (_, context) => {
    const { client } = context;
    await context.spend({ calls: 1 });
    return (await client.outcome(await client.submit('work', 'refused', { limits }))).status;
  };
  await join({ work: (name) => work(name, 1), spender }, { concurrency: 4 });
  expect(await result((await world.client.submit('spender', {}, { budget: { calls: 1 } })).id)).toBe('dead');
  const since = world.clock.now();
  await finish(await submit(1, 'task'));
  expect(names()).toEqual(['task0']);
  expect(starts[0]!.at - since).toBeLessThan(1000);
});

it("a task that an agent's breaker defers spends no token", async () => {
  await world.client.limits.set('model', { rate: '1/min' });
  await join({ work: (name) => work(name, 1) }, { concurrency: 4 });
  await openBreaker(world.client.instance, 'tenant:work.ann:acme', { by: 'operator', reason: 'revoked', forMs: 5000 });
  const since = world.clock.now();
  await submit(1, 'deferred', { tenant: 'acme' });
  await finish(await submit(1, 'task', { tenant: 'bits' }));
  expect(starts[0]!.at - since).toBeLessThan(1000);
});

it('tasks that arrive together during a pause keep their order at the limit', async () => {
  await world.client.limits.set('model', { concurrency: 1 });
  await join({ work: (name) => work(name, 10) }, { concurrency: 4 });
  await setPaused(world.client.instance, 'work', true);
  const keys = [...'fedcba'];
  const ids: string[] = [];
  for (const key of keys) ids.push((await world.client.submit('work', key, { limits, idempotencyKey: key })).id);
  await world.until(setPaused(world.client.instance, 'work', false));
  await finish(ids);
  expect(names()).toEqual(keys);
});

it.each(['model:a', 'model:*'])('a raised rate with a burst applies immediately: %s', async (key) => {
  await world.client.limits.set(key, { rate: '10/h' });
  await join({ work: (name) => work(name, 1) }, { concurrency: 8 });
  const ids = await submit(12, 'task', { limits: ['model:a'] });
  await world.advance(500);
  await world.client.limits.set(key, { rate: '3600/h', burst: 5 });
  await finish(ids);
  expect(starts[11]!.at - starts[0]!.at).toBeLessThan(3000);
});

it('a P0 task with two busy limits starts when both have ended their tasks', async () => {
  for (const key of ['x', 'y']) await world.client.limits.set(key, { concurrency: 1 });
  await join({ work: (name) => work(name, name.startsWith('x') ? 60_000 : 74_000) }, { concurrency: 8 });
  const low = await Promise.all(['x', 'y'].map((key) => submit(3, key, { limits: [key], priority: 'P3' })));
  await finish([...low.flat(), ...(await submit(1, 'urgent', { limits: ['x', 'y'], priority: 'P0' }))]);
  expect(names()[2]).toBe('urgent0');
});

describe('a handler that waits through context.client', () => {
  const leaf: Handler = (name) => work(name, 100);
  /** Works before and after it waits. */
  const around =
    (wait: Handler): Handler =>
    async (name, context) => {
      await work(name, 100);
      await wait(name, context);
      await work(name, 100);
    };
  const awaits = (to: string): Handler =>
    around(async (name, { client }) => client.result(await client.submit(to, `${name}/${to}`, { limits })));
  const awaitsRun = around(async (name, { client }) => {
    const tasks = [0, 1].map((n) => ({ capability: 'leaf', parameters: { name: `${name}/${n}` }, limits }));
    await client.runOutcome(await client.run({ tasks }));
  });

  it.each([
    ['children', awaits('leaf'), 3],
    ['grandchildren', awaits('child'), 5],
    ['runs', awaitsRun, 4],
  ])('lends its slot to %s, and takes it back before it continues', async (_, parent, startsEach) => {
    await world.client.limits.set('model', { concurrency: 2 });
    await join({ work: parent, child: awaits('leaf'), leaf }, { concurrency: 8 });
    await finish(await submit(5, 'parent'));
    expect([starts.length, mostRunning()]).toEqual([5 * startsEach, 2]);
  });

  it('gets its slot back from its last child before unrelated tasks, and lets its other children use it', async () => {
    await world.client.limits.set('model', { concurrency: 1 });
    await join({ work: awaitsRun, leaf, long: (name) => work(name, 120_000) }, { concurrency: 8 });
    await finish([...(await submit(1, 'parent')), ...(await submit(1, 'other', {}, 'long'))]);
    expect(names().slice(3)).toEqual(['parent0', 'other0']);
    expect(starts[3]!.at - starts[0]!.at).toBeLessThan(500);
  });

  it('lends its slot to an awaited task that another client submitted', async () => {
    await world.client.limits.set('model', { concurrency: 1 });
    const unique = { key: 'index' };
    const parent = around(async (_, { client }) =>
      client.result(await client.submit('leaf', 'own', { limits, unique })),
    );
    await join({ work: parent, leaf }, { concurrency: 8 });
    await finish([...(await submit(1, 'parent')), ...(await submit(1, 'shared', { unique }, 'leaf'))]);
    expect([names(), mostRunning()]).toEqual([['parent0', 'shared0', 'parent0'], 1]);
  });

  it('continues when its wait times out, although the child has the slot', async () => {
    await world.client.limits.set('model', { concurrency: 1 });
    const parent = around(async (_, { client }) => {
      const child = await client.submit('long', 'child', { limits });
      await expect(client.result(child, { timeoutMs: 2000 })).rejects.toMatchObject({ code: 'WAIT_TIMEOUT' });
    });
    await join({ work: parent, long: (name) => work(name, 20_000) }, { concurrency: 8 });
    await finish(await submit(1, 'parent'));
    expect(starts[2]!.at - starts[1]!.at).toBeLessThan(2100);
  });

  it('keeps the slot of a limit that its child does not share', async () => {
    await world.client.limits.set('model', { concurrency: 1 });
    await world.client.limits.set('browser', { concurrency: 1 });
    await join({ work: awaits('leaf'), leaf }, { concurrency: 8 });
    const parent = await submit(1, 'parent', { limits: ['model', 'browser'] });
    await finish([...parent, ...(await submit(1, 'other', { limits: ['browser'] }, 'leaf'))]);
    expect(names()).toEqual(['parent0', 'parent0/leaf', 'parent0', 'other0']);
  });

  it('neither leaks nor duplicates the lent slot if its agent crashes', async () => {
    const seen: string[] = [];
    const step = async (name: string, sleep: (ms: number) => Promise<void>): Promise<void> => {
      seen.push(`${name} starts`);
      await sleep(8000);
      seen.push(`${name} ends`);
    };
    const { violations } = await simulate({
      seed: 1,
      agents: [
        {
          id: 'ann',
          offers: () => [
            capability('parent').handle(async (_, { client, attempt }) => {
              seen.push(`parent ${attempt}`);
              if (attempt === 1) await client.result(await client.submit('leaf', 'child', { limits }));
            }),
          ],
        },
        { id: 'ben', offers: ({ sleep }) => [capability('leaf').handle((name) => step(String(name), sleep))] },
      ],
      operations: [
        {
          id: 'submit',
          at: 500,
          client: 1,
          text: 'submit a parent and another task',
          perform: async (client) => {
            await client.limits.set('model', { concurrency: 1 });
            const parent = await client.submit('parent', {}, { limits });
            return [parent.id, (await client.submit('leaf', 'other', { limits })).id];
          },
        },
      ],
      faults: [{ at: 1500, do: 'kill', who: 'agent-1', ms: 500 }],
    });
    expect(seen).toEqual(['parent 1', 'child starts', 'child ends', 'parent 2', 'other starts', 'other ends']);
    expect(violations).toEqual([]);
  });
});

it('`task why` names the agents that a task in a side line waits for, while other capabilities pass it', async () => {
  await world.client.limits.set('model', { concurrency: 2 });
  await join({ work: (name) => work(name, 10) }, { concurrency: 4 });
  const stranded = await submit(4, 'stranded', {}, 'absent');
  await result((await submit(1, 'task'))[0]!);
  expect(await why(stranded[3]!)).toMatchObject({
    reason: 'limited',
    sentence: expect.stringContaining(`first ${stranded[0]}, which an agent of 'absent' has yet to start`),
    facts: { limit: 'model', in_use: 0, ahead_of_its_tenant: 1, ahead_ready: 2 },
  });
});

describe('a handler that ignores its timeout', () => {
  it('finishes the effect in progress, and begins no other', async () => {
    const handler: Handler = async (_, context) => {
      await context.once('slow', () => work('slow', 5000));
      await context.once('charge', () => work(`charge in attempt ${context.attempt}`, 1));
    };
    await join({ work: handler }, {});
    await finish(await submit(1, 'task', { timeoutMs: 1000 }));
    expect(names()).toEqual(['slow', 'charge in attempt 2']);
  });

  it.each<[SubmitOptions, number, number]>([
    [{}, 12_000, 12_000],
    [{ limits: ['none'], locks: ['db:a'] }, 12_000, 12_000],
    [{}, 50_000, 50_000],
  ])('with %j and %i ms of work keeps the next task out for %i ms', async (options, ms, gap) => {
    await world.client.limits.set('model', { concurrency: 1 });
    await join({ work: (name) => work(name, ms) }, { concurrency: 4 });
    const ids = await submit(2, 'task', { ...options, timeoutMs: 1000, retry: { max_attempts: 1 } });
    await world.advance(110_000);
    expect(starts[1]!.at - starts[0]!.at).toBeCloseTo(gap, -2);
    for (const id of ids) expect(await world.client.task(id)).toMatchObject({ error: { code: 'TIMED_OUT' } });
  });
});

it.each(['its last task', 'the run'])("a wait for another submitter's run lends a declared limit: %s", async (what) => {
  const { client } = world;
  await client.limits.set('model', { concurrency: 1 });
  const offers = [
    capability('slow').handle(() => delay(3000)),
    capability('model', { limits }).handle(() => 1),
    capability('waiter', { limits }).handle(async (_, context) => {
      await (what === 'the run' ? context.client.runOutcome('other') : context.client.result('other.c'));
    }),
  ];
  agents.push(await agent('ann', offers).start(client));
  const tasks = [
    { key: 'a', capability: 'slow' },
    { key: 'b', capability: 'model', after: ['a'] },
    { key: 'c', capability: 'slow', after: ['b'] },
  ];
  await client.run({ id: 'other', tasks });
  const waiter = await client.submit('waiter');
  await world.advance(8000);
  expect(await client.task(waiter)).toMatchObject({ status: 'completed' });
});

it('a probe that waits for its own capability lets that task be the next probe', async () => {
  const handler: Handler = async (name, { client }) =>
    name === 'leaf' || client.result(await client.submit('work', 'leaf'));
  await join({ work: handler }, { concurrency: 4 });
  await openBreaker(world.client.instance, 'capability:work', { by: 'olga', reason: 'outage', forMs: 1000 });
  await submit(20, 'parent');
  await world.advance(8000);
  expect(await world.client.tasks({ states: ['completed'] })).toHaveLength(40);
});

it('the store refuses the claim of a draining agent', async () => {
  const { ports } = world.client.instance;
  await join({ work: (name) => work(name, 1) }, {});
  await ports.agents.setDraining('ann', true);
  await world.advance(100);
  const [id] = await submit(1, 'task');
  const holder = (await ports.agents.find('ann'))!.instance;
  expect(await ports.tasks.claim({ id: id!, holder, redelivered: false })).toEqual({ outcome: 'draining' });
  await ports.agents.setDraining('ann', false);
  await finish([id!]);
});

it('no task of a run starts before all its ancestors have ended, whichever fail', async () => {
  const edge = fc.tuple(fc.nat(), fc.constantFrom('fail', 'skip', 'continue'));
  const node = fc.record({
    ms: fc.constantFrom(1, 30, 90),
    fails: fc.boolean(),
    edges: fc.array(edge, { maxLength: 3 }),
  });
  const ran = new Map<string, { from: number; to: number }>();
  const job = capability('job', { breaker: false }).handle(async (input, { key }) => {
    const { ms, fails } = input as { ms: number; fails: boolean };
    ran.set(key, { from: world.clock.now(), to: world.clock.now() + ms });
    await delay(ms);
    if (fails) throw new NonRetryableError('as planned');
  });
  agents.push(await agent('ann', job, { concurrency: 10 }).start(world.client));
  const property = fc.property(fc.array(node, { minLength: 6, maxLength: 10 }), async (nodes) => {
    ran.clear();
    const edges = nodes.map((each, n) => new Map(n < 3 ? [] : each.edges.map(([to, rule]) => [to % n, rule])));
    const tasks = nodes.map((parameters, n) => ({
      key: `t${n}`,
      capability: 'job',
      parameters: { ms: parameters.ms, fails: parameters.fails },
      after: Array.from(edges[n]!, ([to, on_failure]) => ({ task: `t${to}`, on_failure })),
    }));
    await world.until(world.client.runOutcome((await world.client.run({ tasks })).id));
    const above = (n: number): number[] => [...edges[n]!.keys()].flatMap((to) => [to, ...above(to)]);
    for (const [key, { from }] of ran)
      for (const to of above(Number(key.slice(1)))) expect(ran.get(`t${to}`)?.to ?? 0).toBeLessThanOrEqual(from);
  });
  await fc.assert(property, { numRuns: 60 });
});
