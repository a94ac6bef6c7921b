// Durations count on the store's clock and are safe to repeat, and a conflict names what differs.
import { capability, type SubmitOptions, workflow } from 'muster';
import { Client } from '../../../src/app/client/client.js';
import { Instance } from '../../../src/app/instance.js';
import type { RunSpec } from '../../../src/core/tasks/contract.js';
import { Chance } from '../../support/task-commands.js';
import { final, HOUR, offer, outcome, replay, result, useManualWorld, world } from '../worker/manual-workflows.js';

useManualWorld();

const iso = (ms: number): string => new Date(ms).toISOString();
const refusalOf = (call: Promise<unknown>) =>
  call.then(
    () => Promise.reject(new Error('The call succeeded')),
    (error) => error as { code: string; message: string; details: { fields?: string[] } },
  );

async function skewedClient(byMs: number): Promise<Client> {
  const { ports, config } = world.client.instance;
  const { clock } = world;
  const skewed = { now: () => clock.now() + byMs, monotonic: () => clock.monotonic(), after: clock.after.bind(clock) };
  const instance = await Instance.open({ ...ports, clock: skewed }, config, 'skewed');
  return new Client(instance, () => instance.close());
}

type Times = { readonly delayMs?: number; readonly deadlineMs?: number };
const WAYS: Record<string, (client: Client, key: string, times: Times, earlier: string) => Promise<string>> = {
  'a task': async (client, idempotencyKey, times) => (await client.submit('job', {}, { idempotencyKey, ...times })).id,
  'a task that joins a run': async (client, idempotencyKey, times, earlier) =>
    (await client.submit('job', {}, { idempotencyKey, after: [earlier], ...times })).id,
  'a task of a run': async (client, idempotency_key, { delayMs, deadlineMs }) =>
    (await client.run({ idempotency_key, tasks: [{ capability: 'job', delay_ms: delayMs, deadline_ms: deadlineMs }] }))
      .tasks[0]!,
};

it.each(Object.keys(WAYS))('times %s from its first submission, whatever the clock of the caller', async (way) => {
  const chance = new Chance(7);
  const startedAt = new Map<string, number>();
  await offer(capability('job').handle((_, { id }) => void startedAt.set(id, world.clock.now())));
  for (let round = 0; round < 6; round++) {
    const earlier = (await world.client.run({ tasks: [{ capability: 'job' }] })).tasks[0]!;
    await result(earlier);
    const client = await skewedClient(chance.one([-HOUR, -120_000, 120_000, HOUR]));
    const delayMs = 5000 + chance.below(20_000);
    const times = { delayMs, deadlineMs: delayMs + 10_000 + chance.below(HOUR) };
    const submittedAt = world.clock.now();
    const id = await WAYS[way]!(client, `key-${round}`, times, earlier);
    await world.advance(1 + chance.below(4000));
    expect(await WAYS[way]!(client, `key-${round}`, times, earlier)).toBe(id);
    expect(await client.task(id)).toMatchObject({
      due_at: iso(submittedAt + delayMs),
      deadline_at: iso(submittedAt + times.deadlineMs),
    });
    await result(id);
    expect(startedAt.get(id)).toBeGreaterThanOrEqual(submittedAt + delayMs);
    await world.until(client.close());
  }
});

it('keeps the first times of a step when its workflow is replayed', async () => {
  await offer(
    capability('job').handle(() => world.clock.now()),
    workflow('top', async (_, flow) => {
      const [ranAt] = await Promise.all([flow.task('job', 'job', {}, { delayMs: HOUR }), flow.sleep('nap', HOUR / 2)]);
      return ranAt;
    }),
  );
  const began = world.clock.now();
  const { id } = await world.client.submit('top');
  const waitedMs = ((await result(id)) as number) - began;
  expect((await world.client.task(id))?.attempt).toBeGreaterThan(1);
  expect(waitedMs).toBeGreaterThanOrEqual(HOUR);
  expect(waitedMs).toBeLessThan(HOUR + 60_000);
});

it('replays a dead letter without its delay and its missed deadline', async () => {
  await offer(capability('job').handle((_, { attempt }) => (attempt === 1 ? Promise.reject(final('no')) : 'done')));
  const { id } = await world.client.submit('job', {}, { delayMs: 60_000, deadlineMs: 70_000 });
  expect((await outcome(id)).status).toBe('dead');
  await world.advance(20_000);
  await replay(id);
  expect(await world.until(world.client.result(id), 10_000)).toBe('done');
});

it.each<SubmitOptions>([
  { delayMs: 0, notBefore: new Date() },
  { deadlineMs: 1, deadlineAt: new Date() },
  { delayMs: -1 },
  { deadlineMs: Number.MAX_SAFE_INTEGER },
  { delayMs: 1, unique: { key: 'a', debounceMs: 1 } },
])('refuses %j', async (options) => {
  await expect(world.client.submit('job', {}, options)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});

describe('a conflict', () => {
  const at = (hours: number) => new Date(Date.UTC(2030, 0, 1, hours));
  const VARIANTS: Record<string, readonly [SubmitOptions, SubmitOptions]> = {
    priority: [{ priority: 'P0' }, {}],
    constraints: [{ timeoutMs: 1000 }, { timeoutMs: 2000 }],
    not_before: [{ notBefore: at(1) }, { notBefore: at(2) }],
    deadline_at: [{}, { deadlineAt: at(4) }],
    retry: [{ retry: { max_attempts: 2 } }, {}],
    labels: [{ labels: { a: '1' } }, { labels: { a: '2' } }],
    assigned_to: [{ assignedTo: 'ann' }, { assignedTo: 'ben' }],
  };

  it('names exactly the fields that differ', async () => {
    const chance = new Chance(3);
    for (let round = 0; round < 40; round++) {
      const changed = chance.some([...Object.keys(VARIANTS), 'parameters'], 3);
      if (changed.length === 0) continue;
      const submit = (differing: readonly string[]) => {
        const options = Object.entries(VARIANTS).map(([field, both]) => both[differing.includes(field) ? 1 : 0]);
        const input = { isChanged: differing.includes('parameters') };
        return world.client.submit('job', input, Object.assign({ idempotencyKey: `key-${round}` }, ...options));
      };
      await submit([]);
      const { code, message, details } = await refusalOf(submit(changed));
      expect([code, details.fields?.toSorted()]).toEqual(['IDEMPOTENCY_CONFLICT', changed.toSorted()]);
      for (const field of changed) expect(message).toContain(`'${field}'`);
      const isOnlyTime = changed.every((field) => field === 'not_before' || field === 'deadline_at');
      expect(message.includes('use a new key')).toBe(!isOnlyTime);
      expect(message.includes('delayMs')).toBe(isOnlyTime && changed.includes('not_before'));
      expect(message.includes('deadlineMs')).toBe(isOnlyTime && changed.includes('deadline_at'));
    }
  });

  it('says that it cannot be sure of a duration', async () => {
    await world.client.submit('job', {}, { idempotencyKey: 'a', delayMs: 1000 });
    const { message } = await refusalOf(world.client.submit('job', {}, { idempotencyKey: 'a', delayMs: 2000 }));
    expect(message).toContain("it probably differs in 'delay_ms'");
  });

  it('names the field of a task that joins a run', async () => {
    const { tasks: after } = await world.client.run({ tasks: [{ capability: 'job' }] });
    const submit = (hours: number) =>
      world.client.submit('job', {}, { idempotencyKey: 'a', after, deadlineAt: at(hours) });
    await submit(1);
    expect((await refusalOf(submit(2))).details.fields).toEqual(['deadline_at']);
  });

  const first = { key: 'a', capability: 'job', delay_ms: 1000 };
  const second = { key: 'b', capability: 'job', after: ['a'] };
  it.each<[string, Partial<RunSpec>]>([
    ['tasks[1].deadline_at', { tasks: [first, { ...second, deadline_at: at(1).toISOString() }] }],
    ['tasks[1].after', { tasks: [first, { ...second, after: [] }] }],
    ['tasks', { tasks: [first, { ...second, key: 'c' }] }],
    ['labels', { labels: { a: '1' } }],
  ])('names %s of a run', async (field, change) => {
    const run = { idempotency_key: 'run', tasks: [first, second] };
    await world.client.run(run);
    await world.advance(10);
    expect((await refusalOf(world.client.run({ ...run, ...change }))).details.fields).toEqual([field]);
  });
});
