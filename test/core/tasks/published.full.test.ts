// A task that another program publishes is a full task: each field means what it means in the SDK.
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { agent } from '../../../src/app/agent/define.js';
import { storeReader } from '../../../src/app/stores.js';
import { sleep } from '../../../src/base/time/clock.js';
import { findOrSurvivor } from '../../../src/core/queue/task/merged.js';
import type { SubmitOptions } from '../../../src/core/tasks/client.js';
import { publishedTask } from '../../../src/core/tasks/contract.js';
import { capability } from '../../../src/core/worker/capability.js';
import { ManualWorld } from '../../../src/interfaces/testing/simulation/manual-world.js';
import { explain } from '../../../src/modules/views/why/read.js';

/** One task, as SDK options and as the fields of a message. `key` is the class in the routing key. */
type Both = readonly [options: SubmitOptions, fields: Record<string, unknown>, key?: string];
interface Row {
  readonly tasks: (at: (seconds: number) => Date) => readonly Both[];
  /** The handler's starts: agent, task number and attempt. */
  readonly starts: readonly string[];
  readonly handler?: 'fails' | 'hangs';
  /** Runs while the tasks are queued. */
  readonly act?: (world: ManualWorld, ids: readonly string[]) => Promise<unknown>;
}

const PLAIN: Both = [{}, {}];
const thrice = (task: Both): Both[] => [task, task, task];
const same = (fields: SubmitOptions): Both => [fields, { ...fields }];
const anyStarts = (length: number): string[] => Array.from({ length }, () => expect.any(String));
const iso = (date: Date): string => date.toISOString();

const ROWS: Record<string, Row> = {
  parameters: { tasks: () => [PLAIN], starts: ['ann 0 1'] },
  'id, to cancel it': {
    tasks: () => [PLAIN, PLAIN],
    act: ({ client }, [id]) => client.cancel(id!),
    starts: ['ann 1 1'],
  },
  'priority in the body': { tasks: () => [PLAIN, same({ priority: 'P0' })], starts: ['ann 1 1', 'bob 0 1'] },
  'priority in the routing key': {
    tasks: () => [PLAIN, [{ priority: 'P0' }, {}, 'p0']],
    starts: ['ann 1 1', 'bob 0 1'],
  },
  'constraints.timeout': {
    tasks: () => [
      [
        { timeoutMs: 3000, retry: { max_attempts: 1 } },
        { constraints: { timeout: 3 }, retry: { max_attempts: 1 } },
      ],
    ],
    handler: 'hangs',
    starts: ['ann 0 1'],
  },
  'constraints.requires_approval and risk': {
    tasks: () =>
      thrice([{ requiresApproval: true, risk: 0.9 }, { constraints: { requires_approval: true, risk: 0.9 } }]),
    act: ({ client }, [first, second]) =>
      Promise.all([client.refuse(first!, { reason: 'no' }), client.approve(second!)]),
    starts: ['ann 1 1'],
  },
  assigned_to: { tasks: () => [[{ assignedTo: 'bob' }, { assigned_to: 'bob' }]], starts: ['bob 0 1'] },
  requires: { tasks: () => [same({ requires: ['bob'] })], starts: ['bob 0 1'] },
  route: { tasks: () => [same({ route: 'least-connections' })], starts: ['ann 0 1'] },
  'limits and tenant': {
    tasks: () => [...thrice(same({ limits: ['api'], tenant: 'big' })), same({ limits: ['api'], tenant: 'small' })],
    starts: anyStarts(4),
  },
  locks: { tasks: () => thrice(same({ locks: ['repo:main'] })), starts: anyStarts(3) },
  order_key: {
    tasks: () => [
      [{ orderKey: 'k' }, { order_key: 'k' }],
      [{ orderKey: 'k', priority: 'P0' }, { order_key: 'k' }, 'p0'],
    ],
    starts: [expect.stringMatching(/ 0 1$/), expect.stringMatching(/ 1 1$/)],
  },
  retry: {
    tasks: () => [same({ retry: { max_attempts: 1 } })],
    handler: 'fails',
    starts: ['ann 0 1'],
  },
  not_before: { tasks: (at) => [[{ notBefore: at(60) }, { not_before: iso(at(60)) }]], starts: anyStarts(1) },
  deadline_at: { tasks: (at) => [[{ deadlineAt: at(3) }, { deadline_at: iso(at(3)) }]], starts: [] },
  delay_ms: { tasks: () => [[{ delayMs: 60_000 }, { delay_ms: 60_000 }]], starts: anyStarts(1) },
  deadline_ms: { tasks: () => [[{ deadlineMs: 3000 }, { deadline_ms: 3000 }]], starts: [] },
  expiration_ms: { tasks: () => [[{ expirationMs: 3000 }, { expiration_ms: 3000 }]], starts: [] },
  budget: {
    tasks: () => [
      [
        { budget: { usd: 1 }, onBudgetSpent: 'ask' },
        { budget: { usd: 1 }, on_budget_spent: 'ask' },
      ],
    ],
    starts: ['ann 0 1'],
  },
  'the keys of two tenants': {
    tasks: () => ['acme', 'acme', 'zeta'].map((tenant) => same({ tenant, unique: { key: 'k' } })),
    starts: ['ann 0 1', 'bob 2 1'],
  },
  'unique with a delay': {
    tasks: () =>
      thrice([
        { unique: { key: 'k' }, delayMs: 30_000 },
        { unique: { key: 'k' }, delay_ms: 30_000 },
      ]),
    starts: anyStarts(1),
  },
  'labels, step and detached': {
    tasks: () => [same({ labels: { customer: 'Acme' }, step: 'intake', detached: true })],
    starts: ['ann 0 1'],
  },
  unique: { tasks: () => thrice(same({ unique: { key: 'k' } })), starts: ['ann 0 1'] },
  'unique.for': { tasks: () => thrice(same({ unique: { key: 'k', for: 'until_started' } })), starts: ['ann 0 1'] },
  'unique.debounce_ms': {
    tasks: () => thrice([{ unique: { key: 'k', debounceMs: 2000 } }, { unique: { key: 'k', debounce_ms: 2000 } }]),
    starts: ['ann 2 1'],
  },
};

/** Sends the tasks while both agents are busy. Ann is free after 10 s, and Bob after 12 s. */
async function observe(row: Row, way: 'submitted' | 'published') {
  const world = await ManualWorld.open();
  const { client, clock } = world;
  const { bus, tasks, budgets } = client.instance.ports;
  const began = clock.now();
  const starts: { what: string; second: number; priority: string }[] = [];
  const agents: RunningAgent[] = [];
  for (const [name, busyMs] of [
    ['ann', 10_000],
    ['bob', 12_000],
  ] as const) {
    const offer = capability('work').handle(async (input, { attempt, priority, signal }) => {
      if (input === 'busy') return sleep(clock, busyMs);
      starts.push({
        what: `${name} ${input} ${attempt}`,
        second: Math.round((clock.now() - began) / 2000) * 2,
        priority,
      });
      if (row.handler === 'fails') throw new Error('failed');
      if (row.handler === 'hangs') await new Promise((resolve) => signal.addEventListener('abort', resolve));
      else await sleep(clock, 4000);
      return input;
    });
    agents.push(await world.until(agent(name, offer, { concurrency: 1, tags: [name] }).start(client)));
    await world.until(client.submit('work', 'busy', { assignedTo: name }));
  }
  await world.until(client.limits.set('api', { concurrency: 1 }));
  await world.advance(100);
  const ids: string[] = [];
  for (const [n, [options, fields, key = 'p2']] of row.tasks((seconds) => new Date(began + seconds * 1000)).entries()) {
    const body = Buffer.from(JSON.stringify({ capability: 'work', parameters: n, ...fields }));
    const message = { exchange: 'muster.task', routingKey: `task.work.${key}`, messageId: `t${n}`, body };
    if (way === 'published') await world.until(bus.publish(message));
    ids.push(way === 'published' ? `t${n}` : (await world.until(client.submit('work', n, options))).id);
    await world.advance(10);
  }
  const view = async () => {
    const found = await Promise.all(ids.map((id) => findOrSurvivor(tasks, id)));
    const text = JSON.stringify({
      tasks: found.map((task) => ({
        ...task,
        id: undefined,
        run: undefined,
        key: undefined,
        error: task?.error?.code,
      })),
      why: await Promise.all(ids.map(async (id) => (await explain(storeReader(client.instance), id)).reason)),
      budgets: await Promise.all(ids.map(async (id) => (await budgets.find(id))?.limits)),
      listed: (await client.tasks()).length,
    });
    return JSON.parse(text, (name, value) => (/_at$|^traceparent$|^agent$/.test(name) ? typeof value : value));
  };
  await world.advance(5000);
  const queued = await world.until(view());
  if (row.act !== undefined) await world.until(row.act(world, ids));
  await world.advance(90_000);
  const ended = await world.until(view());
  await world.until(Promise.all(agents.map((running) => running.stop())));
  await world.close();
  return { queued, starts, ended };
}

it.each(Object.entries(ROWS))('%s: a published task behaves like a submitted one', async (_, row) => {
  const published = await observe(row, 'published');
  expect(published).toEqual(await observe(row, 'submitted'));
  expect(published.starts.map(({ what }) => what)).toEqual(row.starts);
});

it('the table covers every field that a publisher may set', () => {
  const sent = Object.values(ROWS).flatMap(({ tasks }) =>
    tasks(() => new Date(0)).flatMap(([, fields]) => Object.keys(fields)),
  );
  const always = ['id', 'capability', 'parameters'];
  const setByMuster = [
    ...['parameters_blob', 'schedule', 'workflow_type', 'submitted_by', 'event_source', 'results_of', 'traceparent'],
    ...['parent', 'root', 'hops', 'ancestors', 'detached_ancestor', 'budgeted', 'untrusted', 'fork_of', 'defaults'],
    ...['added_labels', 'replaceable'],
    'edited_in',
    'source_id',
    'trace_extras',
  ];
  expect([...new Set([...sent, ...always, ...setByMuster])].sort()).toEqual(Object.keys(publishedTask.shape).sort());
});
