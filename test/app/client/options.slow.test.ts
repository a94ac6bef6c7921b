/**
 * Mistyped options and loosely formatted values from JavaScript: unambiguous input works, and the rest is rejected by
 * name.
 */
import { agent, type Client, capability, connect, serve } from '../../../src/index.js';

let client: Client;
beforeAll(async () => {
  client = await connect({ memory: true });
});
afterAll(() => client.close());

const mistyped: readonly [string, (client: Client) => unknown, string][] = [
  ['submit', (c) => c.submit('x', {}, { prioritty: 'P1' } as never), "unknown 'prioritty' (did you mean 'priority'?)"],
  ['submit', (c) => c.submit('x', {}, { requires_approval: true } as never), "did you mean 'requiresApproval'?"],
  ['submit', (c) => c.submit('x', {}, 'P1' as never), 'the options must be an object, such as { priority: ... }'],
  [
    'run',
    (c) => c.run({ tasks: [{ capability: 'x', constraints: { requiresApproval: true } as never }] }),
    "tasks.0.constraints: unknown 'requiresApproval' (did you mean 'requires_approval'?)",
  ],
  [
    'run',
    (c) => c.run({ tasks: [{ capability: 'x', after: [{ task: 'a', on_fail: 'skip' }] } as never] }),
    "tasks.0.after.0: unknown 'on_fail' (did you mean 'on_failure'?)",
  ],
  [
    'run',
    (c) => c.run({ tasks: [{ capability: 'x', input: {} } as never] }),
    "unknown 'input'; the known names are key, after,",
  ],
  ['request', (c) => c.request('any', 'x', {}, { timeout: 5 } as never), "did you mean 'timeoutMs'?"],
  ['broadcast', (c) => c.broadcast('x', {}, { excluded: ['a'] } as never), "did you mean 'exclude'?"],
  ['gather', (c) => c.gather('all', 'x', {}, { timeoutms: 5 } as never), "did you mean 'timeoutMs'?"],
  ['subscribe', (c) => c.subscribe('a.b', () => undefined, { durabel: 'a' } as never), "did you mean 'durable'?"],
  ['tasks', (c) => c.tasks({ state: ['ready'] } as never), "did you mean 'states'?"],
  ['agents', (c) => c.agents({ capability: 'x' } as never), "unknown 'capability'"],
  ['agent', () => agent('a', [], { concurency: 5 } as never), "did you mean 'concurrency'?"],
  ['capability', () => capability('a', { timeout: 5 } as never), "did you mean 'timeoutMs'?"],
  ['connect', () => connect({ in_memory: true } as never), "did you mean 'memory'?"],
  ['connect', () => connect({ settings: { MUSTER_API_RATES: 1 } as never }), "did you mean 'MUSTER_API_RATE'?"],
  ['serve', () => serve({ metricPort: 1 } as never), "did you mean 'metricsPort'?"],
  ['start', () => agent('a', []).start({ Memory: true } as never), "did you mean 'memory'?"],
  [
    'schedules.add',
    (c) => c.schedules.add({ name: 'a', every_ms: 1000, task: { capability: 'x', timeout: 5 } as never }),
    "task: unknown 'timeout'",
  ],
  [
    'connect',
    () => connect({ memory: true, database: 'postgres://db' } as never),
    "unknown 'database'; the known names are",
  ],
  ['capability', () => capability('a', { title: 'A' } as never), "unknown 'title'"],
  ['tasks', (c) => c.tasks({ states: ['complete'] }), "did you mean 'completed'?"],
  [
    'handle',
    () => (capability('a').handle as (...args: unknown[]) => unknown)(() => 1, { timeoutMs: 5 }),
    'remove timeoutMs',
  ],
  ['limits.set', (c) => c.limits.set('gpu', { concurency: 1 } as never), "did you mean 'concurrency'?"],
];

it.each(mistyped)('%s rejects an unknown option: %#', async (_, call, message) => {
  await expect(async () => call(client)).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    message: expect.stringContaining(message),
  });
});

it('accepts the whole environment as settings', async () => {
  process.env.REDIS_PORT = 'tcp://10.0.0.1:6379';
  const settings = { ...process.env, MUSTER_PREFIX: 'own' };
  const other = await connect({ memory: true, settings });
  expect(await other.tasks()).toEqual([]);
  await other.close();
});

it('accepts common spellings of priorities and times', async () => {
  const how = { priority: ' p1', notBefore: '2099-01-31 12:00+0100', assignedTo: undefined, traceparent: undefined };
  const { id } = await client.submit('x', {}, how as never);
  expect(await client.task(id)).toMatchObject({ priority: 'P1', due_at: '2099-01-31T11:00:00.000Z' });
  const { tasks } = await client.run({
    tasks: ['High', '7', 'P1', 8].map((priority) => ({ capability: 'x', priority }) as never),
  });
  for (const task of tasks) expect(await client.task(task)).toMatchObject({ priority: 'P1' });
});

it.each([
  [{ priority: 'urgent' }, '"urgent" is not a valid priority; use P0 to P3, critical'],
  [{ deadlineAt: '2027-02-30T12:00:00Z' }, 'there is no such day or time; write it with an offset, such as'],
  [{ deadlineAt: '2027-02-28' }, 'its time is missing'],
  [{ deadlineAt: '2027-02-28T12:00' }, 'its offset from UTC is missing'],
  [{ deadlineAt: new Date('tomorrow') }, 'it is not a moment'],
  [{ timeoutMs: '60s' }, 'constraints.timeout'],
])('rejects %j, and shows the correct form', async (how, message) => {
  await expect(client.submit('x', {}, how as never)).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    message: expect.stringContaining(message),
  });
});
