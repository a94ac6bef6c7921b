// Repairs by filter on virtual time, judged by which handlers run.
import { z } from 'zod';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import type { Offer } from '../../../src/core/worker/capability.js';
import { agent, type Client, capability, type SubmitOptions, workflow } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { reportLines } from '../../../src/modules/backlog/text.js';

const HOUR_MS = 3_600_000;
let world: ManualWorld;
let client: Client;
let agents: RunningAgent[];
let runs: string[];
beforeEach(async () => {
  world = await ManualWorld.open();
  client = world.client;
  agents = [];
  runs = [];
});
afterEach(async () => {
  for (const running of agents) await world.until(running.stop());
  await world.close();
});

const offer = (name: string) => capability(name).handle((input) => runs.push(`${name} ${input}`));
const join = async (...offers: Offer[]) =>
  agents.push(await world.until(agent(`agent-${agents.length}`, offers, { concurrency: 1 }).start(client)));
const submit = async (input: unknown, options?: SubmitOptions, name = 'old') =>
  (await world.until(client.submit(name, input, options))).id;
const OLD = { capability: 'old' };
const REPAIRS = {
  cancel: () => world.until(client.backlog.cancel(OLD)),
  move: () => world.until(client.backlog.move(OLD, 'new')),
};

describe.each(['cancel', 'move'] as const)('%s', (repair) => {
  it.each(['sdk', 'property', 'body', 'event'])('leaves no queue of a task with its id from the %s', async (source) => {
    const { bus } = client.instance.ports;
    if (source === 'sdk') await submit(1);
    else {
      const event = { specversion: '1.0', id: 'a', source: '/shop', type: 'task', data: OLD };
      const body = Buffer.from(JSON.stringify(source === 'event' ? event : { ...OLD, id: 'a' }));
      const contentType = source === 'event' ? 'application/cloudevents+json' : undefined;
      const messageId = source === 'property' ? 'a' : undefined;
      await world.until(
        bus.publish({ exchange: 'muster.task', routingKey: 'task.old.p2', messageId, contentType, body }),
      );
    }
    await world.advance(30_000);
    expect(await bus.inspect('muster.task.old.p2')).toMatchObject({ messages: 1 });
    expect((await REPAIRS[repair]()).changed).toBe(1);
    await world.advance(60_000);
    expect(await bus.inspect('muster.task.old.p2')).toBeUndefined();
  });

  it('holds when the old queue stays paused for longer than the record is kept', async () => {
    const id = await submit(1);
    await world.advance(1000);
    await client.queues.pause('old');
    await join(offer('old'), offer('new'));
    await REPAIRS[repair]();
    await world.advance(10 * 24 * HOUR_MS);
    expect(await client.task(id)).toBeUndefined();
    await world.until(client.queues.resume('old'));
    await world.advance(60_000);
    expect(runs).toEqual(repair === 'move' ? ['new 1'] : []);
  });

  it('holds after an earlier move, when both old messages outlast the record', async () => {
    await submit(1, {}, 'older');
    await world.advance(1000);
    await world.until(client.backlog.move({ capability: 'older' }, 'old'));
    await world.advance(1);
    for (const name of ['older', 'old']) await client.queues.pause(name);
    await join(offer('older'), offer('old'), offer('new'));
    await REPAIRS[repair]();
    await world.advance(10 * 24 * HOUR_MS);
    for (const name of ['older', 'old']) await world.until(client.queues.resume(name));
    await world.advance(60_000);
    expect(runs).toEqual(repair === 'move' ? ['new 1'] : []);
  });
});

it('continues an interrupted repair up to its cutoff', async () => {
  for (let n = 0; n < 260; n++) await submit(n);
  expect(await client.backlog.cancel(OLD, { dryRun: true })).toMatchObject({ changed: 260 });
  const stop = new AbortController();
  const first = await world.until(client.backlog.cancel(OLD, { signal: stop.signal, onProgress: () => stop.abort() }));
  expect(first).toMatchObject({ changed: 250, left: 10 });
  await world.advance(1);
  await submit('later');
  await world.until(client.backlog.cancel({ ...OLD, until: new Date(first.until) }));
  await join(offer('old'));
  await world.advance(5000);
  expect(runs).toEqual(['old later']);
  const entries = await client.instance.ports.journal.read({ limit: 10 });
  expect(entries.flatMap(({ details }) => details?.changed ?? []).sort()).toEqual([10, 250]);
});

it('starts and fails no task by cancelling the one before it', async () => {
  await join(offer('old'));
  const rest = (['continue', 'fail'] as const).map((key) => ({ ...OLD, key, after: ['a'], on_failure: key }));
  await world.until(client.run({ tasks: [{ ...OLD, key: 'a', delay_ms: HOUR_MS }, ...rest] }));
  await submit(1, { orderKey: 'k', delayMs: HOUR_MS });
  await submit(2, { orderKey: 'k' });
  expect((await REPAIRS.cancel()).changed).toBe(5);
  await world.advance(5000);
  expect(runs).toEqual([]);
});

it('counts the dependents that a cancellation ends', async () => {
  const after = (key: string, dependency: string, on_failure: 'fail' | 'skip' | 'continue') => ({
    capability: 'other',
    key,
    after: [dependency],
    on_failure,
  });
  const tasks = [
    { ...OLD, key: 'a' },
    { ...OLD, key: 'selected', after: ['a'] },
    after('fails', 'a', 'fail'),
    after('skipped', 'fails', 'skip'),
    after('continues', 'a', 'continue'),
    after('later', 'continues', 'fail'),
  ];
  await world.until(client.run({ tasks }));
  const forecast = await client.backlog.cancel(OLD, { dryRun: true });
  expect(forecast).toMatchObject({ changed: 2, dependents: 2 });
  expect(reportLines(forecast, 'cancelled')).toContain('2 dependents would be cancelled too.');
  expect(reportLines(await REPAIRS.cancel(), 'cancelled')).toContain('2 dependents cancelled too.');
  expect(await client.tasks({ states: ['cancelled'] })).toHaveLength(4);
});

it('moves the published tasks of one millisecond in their order of arrival', async () => {
  const ids = ['m', 'z', 'a', 'q', 'b'];
  await join(offer('new'));
  const publish = (id: string) => {
    const body = Buffer.from(JSON.stringify({ ...OLD, id, parameters: id }));
    return client.instance.ports.bus.publish({ exchange: 'muster.task', routingKey: 'task.old.p2', body });
  };
  await world.until(Promise.all(ids.map(publish)));
  await world.advance(30_000);
  await REPAIRS.move();
  await world.advance(5000);
  expect(runs).toEqual(ids.map((id) => `new ${id}`));
});

it('lets the compensation of a cancelled workflow run', async () => {
  await join(
    workflow('old', async (_, flow) => {
      await flow.step('pay', () => 1, { undo: () => void runs.push('refund') });
      await flow.approval('ship');
    }),
  );
  await world.approval(await submit(1));
  await client.queues.pause('old');
  expect((await REPAIRS.move()).refusals).toMatchObject([{ code: 'STARTED' }, { code: 'COMPENSATION' }]);
  expect((await REPAIRS.cancel()).changed).toBe(1);
  await world.advance(60_000);
  for (const repair of Object.values(REPAIRS))
    expect((await repair()).refusals).toMatchObject([{ code: 'COMPENSATION' }]);
  await world.until(client.queues.resume('old'));
  await world.advance(5000);
  expect(runs).toEqual(['refund']);
});

it('refuses each task that cannot move safely', async () => {
  await join(capability('new', { input: z.number() }).handle(() => 1));
  const expected = {
    APPROVAL: await submit(1, { requiresApproval: true }),
    UNIQUE_KEY: await submit(1, { unique: { key: 'k' } }),
    ADDRESSED: await submit(1, { assignedTo: 'gone' }),
    INVALID_INPUT: await submit('text'),
  };
  await world.until(client.approve(expected.APPROVAL));
  expect(Object.fromEntries((await REPAIRS.move()).refusals.map(({ code, task }) => [code, task]))).toEqual(expected);
  expect(await client.tasks({ assignedTo: 'gone' })).toMatchObject([{ id: expected.ADDRESSED }]);
  await world.until(client.backlog.move({ assignedTo: 'gone' }, 'new'));
  expect(await world.until(client.result(expected.ADDRESSED), 5000)).toBe(1);
});

it('gives a workflow the result of its moved step', async () => {
  await join(
    offer('new'),
    workflow('flow', (_, flow) => flow.task('step', 'old', 1)),
  );
  const id = await submit({}, {}, 'flow');
  await world.advance(60_000);
  await REPAIRS.move();
  expect(await world.until(client.result(id), 5000)).toBe(1);
});

it('runs delayed tasks and retries now, once, but no task that awaits approval', async () => {
  await join(
    capability('old').handle((input, context) => {
      if (input === 'retry' && context.kind === 'task' && context.attempt === 1) throw new Error('not yet');
      runs.push(String(input));
    }),
  );
  await submit('retry', { retry: { base_ms: 600_000, cap_ms: 600_000 } });
  await submit('delayed', { delayMs: HOUR_MS });
  await submit('unapproved', { delayMs: HOUR_MS, requiresApproval: true });
  await world.advance(1);
  expect((await world.until(client.backlog.runNow(OLD))).states).toEqual({ retrying: 1, scheduled: 1 });
  for (const ms of [1000, 2 * HOUR_MS]) {
    await world.advance(ms);
    expect(runs.sort()).toEqual(['delayed', 'retry']);
  }
});

it('names the schedules that will refill the queue', async () => {
  for (const name of ['active', 'paused']) await client.schedules.add({ name, every_ms: HOUR_MS, task: OLD });
  await client.schedules.pause('paused');
  expect((await REPAIRS.cancel()).schedules).toEqual(['active']);
});

it.each([{}, { labels: {} }, { capability: undefined }, { ...OLD, tennant: 'a' }, { states: ['dead'] }])(
  'rejects the filter %j',
  async (filter) => {
    await expect(client.backlog.cancel(filter as never)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  },
);

it('warns of a limit for a tenant until that is created', async () => {
  const set = async (key: string) => (await client.limits.set(key, { concurrency: 1 })).warning;
  for (const key of ['tenant:acme', 'tenant:*']) expect(await set(key)).toMatch(/muster tenant create/);
  expect((await client.tenants.create({ name: 'acme' })).limit).toMatchObject({ concurrency: 1 });
  expect(await set('tenant:acme')).toBeUndefined();
});

it('applies the cutoff of run-now to the submission, even if a task has started since', async () => {
  const retry = { max_attempts: 4, base_ms: HOUR_MS, cap_ms: HOUR_MS };
  await join(
    capability('old', { retry }).handle((input) => {
      runs.push(String(input));
      throw new Error('still down');
    }),
  );
  for (const input of 'abc') await submit(input, { delayMs: 1000 });
  const until = new Date(await client.instance.ports.schedules.now());
  await world.advance(5000);
  const report = await world.until(client.backlog.runNow({ ...OLD, until }, { limit: 10 }));
  expect(report).toMatchObject({ changed: 3, skipped: 0, left: 0 });
  await world.advance(1000);
  expect(runs.sort().join('')).toBe('aabbcc');
});
