// With `tenant`, every list has exactly the work of that tenant, wherever the work is stored.

import type { Client } from '../../../../src/app/client/client.js';
import { connect } from '../../../../src/app/client/connect.js';
import { EPOCH } from '../../../../src/core/queue/task/keys.js';
import { agent, capability, workflow } from '../../../../src/index.js';
import { Chance } from '../../../../src/interfaces/testing/index.js';
import { environmentOf, json } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { type Caller, serving } from '../../../support/http.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { seedOr } from '../../../support/seeds.js';
import { type Settings, type World, world } from '../../../support/world.js';
import { archiveAll } from '../../storage/archive/work.js';

/** One name is a prefix of the other. */
const TENANTS = ['acme', 'acme:eu'];
type Tenant = string | undefined;

const offers = [
  capability('leaf').handle(() => 'done'),
  capability('broken').handle(() => {
    throw new Error('it broke');
  }),
  workflow('parent', (input, flow) => flow.context.subtask('child', 'leaf', {}, { tenant: Object(input).other })),
];

/** A root, with the tenant of each task. */
interface Work {
  readonly kind: 'task' | 'dead' | 'asking' | 'approved' | 'run' | 'workflow';
  readonly id: string;
  readonly own: Readonly<Record<string, Tenant>>;
  readonly child?: { readonly id: string; readonly tenant: Tenant };
}

async function generate(client: Client, chance: Chance): Promise<Work[]> {
  const labels = { team: 'x' };
  const single = async (kind: Work['kind'], name: string, tenant: Tenant, options = {}): Promise<Work> => {
    const { id } = await client.submit(name, {}, { tenant, labels, retry: { max_attempts: 1 }, ...options });
    return { kind, id, own: { [id]: tenant } };
  };
  const kinds: ((tenant: Tenant, other: Tenant) => Promise<Work>)[] = [
    (tenant) => single('task', 'leaf', tenant),
    (tenant) => single('dead', 'broken', tenant),
    (tenant) => single('asking', 'leaf', tenant, { requiresApproval: true }),
    async (tenant) => {
      const work = await single('approved', 'leaf', tenant, { requiresApproval: true });
      await client.approve(work.id);
      return work;
    },
    async (tenant, other) => {
      const tasks = [tenant, other].map((own, i) => ({ key: `t${i}`, capability: 'leaf', tenant: own }));
      const { id } = await client.run({ labels, tasks });
      return { kind: 'run', id, own: { [`${id}.t0`]: tenant, [`${id}.t1`]: other } };
    },
    async (tenant, other) => {
      const { id } = await client.submit('leaf', {}, { tenant, labels });
      const added = await client.submit('leaf', {}, { tenant: other, after: [id] });
      return { kind: 'run', id, own: { [id]: tenant, [added.id]: other } };
    },
    async (tenant, other) => {
      const { id } = await client.submit('parent', { other }, { tenant, labels });
      await client.result(id);
      const [child] = await client.tasks({ parent: id });
      return { kind: 'workflow', id, own: { [id]: tenant }, child: { id: child!.id, tenant: other ?? tenant } };
    },
  ];
  const owners = [...TENANTS, undefined];
  const work = await Promise.all(
    owners.flatMap((tenant) =>
      kinds.flatMap((kind) => [tenant, chance.one(owners), chance.one(owners)].map((other) => kind(tenant, other))),
    ),
  );
  for (const [i, tenant] of owners.entries())
    await client.schedules.add({ name: `daily-${i}`, cron: '0 0 29 2 *', task: { capability: 'leaf', tenant } });
  const count = (kind: Work['kind']) => work.filter((one) => one.kind === kind).length;
  const { letters } = client.instance.ports;
  await eventually(
    async () => [
      (await client.tasks({ limit: 1000 })).filter((task) => !task.finished_at).length,
      await letters.count(),
    ],
    ([unfinished, dead]) => unfinished === count('asking') && dead === count('dead'),
  );
  return work;
}

const tasksOf = ({ own, child }: Work) => Object.entries({ ...own, ...(child && { [child.id]: child.tenant }) });

async function checkLists(api: Caller, work: readonly Work[], tenant: string): Promise<void> {
  const isOwn = (tenants: Tenant[]) => tenants.every((one) => one === tenant);
  const owned = (kind?: Work['kind']) =>
    work.filter((one) => (kind ?? one.kind) === one.kind && isOwn(Object.values(one.own))).map(({ id }) => id);
  const ownTasks = (some: readonly Work[]) => some.flatMap(tasksOf).flatMap(([id, of]) => (of === tenant ? id : []));
  const foreign = work.filter((one) => ownTasks([one]).length === 0);
  const executions = work.filter((one) => isOwn(tasksOf(one).map(([, of]) => of))).map(({ id }) => id);
  const children = work.flatMap(({ child }) => (child?.tenant === tenant ? child.id : []));

  const check = async (query: string, field: string, expected: readonly string[]): Promise<void> => {
    const found: string[] = [];
    let cursor = '';
    do {
      const { body, text, status } = await api.ask(`GET /api/v1/${query}&tenant=${tenant}&limit=4${cursor}`);
      expect([query, status]).toEqual([query, 200]);
      const seen = text + Buffer.from(body.next ?? '', 'base64url').toString();
      expect([query, foreign.filter(({ id }) => seen.includes(id))]).toEqual([query, []]);
      for (const item of body.items) {
        expect([query, item.tenant ?? item.task.tenant]).toEqual([query, tenant]);
        found.push(item[field]);
      }
      if (body.total !== undefined) expect(body.total).toBe(expected.length);
      cursor = body.next === undefined ? '' : `&cursor=${body.next}`;
    } while (cursor !== '');
    expect([query, found.sort()]).toEqual([query, [...expected].sort()]);
  };
  await check('tasks?', 'id', ownTasks(work));
  await check('tasks?state=dead&label=team=x', 'id', owned('dead'));
  for (const one of work.filter(({ kind }) => kind === 'run' || kind === 'workflow')) {
    await check(`tasks?root=${one.id}`, 'id', ownTasks([one]));
    await check(`tasks?run=${one.id}`, 'id', ownTasks([{ ...one, child: undefined }]));
  }
  await check('runs?', 'id', [...owned(), ...children]);
  await check('runs?status=failed', 'id', owned('dead'));
  await check('executions?', 'id', executions);
  await check('executions?label=team=x&text=x', 'id', executions);
  await check('workflows?', 'workflow_id', owned('workflow'));
  await check('workflows?type=parent&status=completed', 'workflow_id', owned('workflow'));
  for (const { id } of work.filter(({ kind }) => kind === 'workflow'))
    await check(`workflows?id=${id}`, 'workflow_id', owned().includes(id) ? [id] : []);
  await check('approvals?', 'task', owned('asking'));
  await check('approvals/inbox?', 'id', owned('asking'));
  await check('approvals/decisions?', 'task', owned('approved'));
  await check('dead-letters?', 'task', owned('dead'));
  await check('schedules?', 'name', [`daily-${TENANTS.indexOf(tenant)}`]);

  const dead = owned('dead');
  const get = (path: string) => api.ask(`GET /api/v1/dead-letters/${path}?tenant=${tenant}`);
  expect((await get('stats')).body.letters).toBe(dead.length);
  expect((await get('groups')).body.items).toMatchObject([{ count: dead.length, changes: [] }]);
  const lines = (await get('export')).text.trim().split('\n');
  expect(lines.map((line) => JSON.parse(line).letter.task).sort()).toEqual(dead.sort());
  const select = { tenant, ids: work.map(({ id }) => id) };
  const { body: plan } = await api.ask('POST /api/v1/dead-letters/plan', { body: { select } });
  expect(plan.letters.map(({ letter }: { letter: string }) => letter).sort()).toEqual(dead.map((id) => `${id}:1`));
}

async function checkChanges(client: Client, api: Caller, work: readonly Work[]): Promise<void> {
  const dead = (tenant: Tenant) => work.filter(({ kind, id, own }) => kind === 'dead' && own[id] === tenant);
  const [discarding, replaying] = TENANTS;
  const ids = work.map(({ id }) => id);
  const post = async (path: string, body: object) =>
    (await api.ask(`POST /api/v1/dead-letters/${path}`, { body })).body;
  const { discarded } = await post('discard', { select: { tenant: discarding, ids }, reason: 'obsolete' });
  expect(discarded.sort()).toEqual(
    dead(discarding)
      .map(({ id }) => `${id}:1`)
      .sort(),
  );
  expect(await post('replay', { select: { tenant: replaying, ids }, limit: 1 })).toMatchObject({ redriven: 1 });
  await post('replay', { select: { tenant: replaying }, limit: 2, background: true });
  await eventually(
    () => client.tasks({ tenant: replaying, capability: 'broken' }),
    (tasks) => tasks.length === 3 && tasks.every(({ deaths }) => deaths === 2),
  );
  for (const { id } of dead(undefined)) expect((await client.task(id))!.deaths).toBe(1);
}

async function play(client: Client, changes: readonly (() => Promise<unknown>)[] = []): Promise<void> {
  const api = await serving(client);
  try {
    const work = await generate(client, new Chance(seedOr(53)));
    for (const tenant of TENANTS) await checkLists(api, work, tenant);
    for (const [i, change] of changes.entries()) {
      await change();
      await checkLists(api, work, TENANTS[i % 2]!);
    }
    const [tenant] = TENANTS;
    const lists = [client.approvals({ tenant }), client.workflows.list({ tenant }), client.schedules.list({ tenant })];
    expect((await Promise.all(lists)).map(({ length }) => length)).toEqual([3, 3, 1]);
    await checkChanges(client, api, work);
  } finally {
    await api.stop();
  }
}

async function onServers(settings: Settings, changes: (w: World) => (() => Promise<unknown>)[]): Promise<void> {
  const w = await world({ settings });
  try {
    await Promise.all([w.manager(), w.join('ann', offers, { concurrency: 20 })]);
    await play(w.client, changes(w));
  } finally {
    await w.close();
  }
}

it('lists only the work of the tenant in memory', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const running = await agent('ann', offers, { concurrency: 20 }).start(client);
  try {
    await play(client);
  } finally {
    await running.stop();
    await client.close();
  }
});

it('lists only the work of the tenant in Redis, also work that an earlier version stored', () =>
  onServers({}, (w, { redis, prefix, client } = w) => [
    async () => {
      const indexes = await redis.keys(`*${prefix}*:label:#*`);
      expect(indexes).not.toEqual([]);
      // The entries of dead letters are written together with their indexes, some of which are named like labels.
      for (const key of [...indexes, ...(await redis.keys(`*${prefix}*:letter:*`))]) await redis.del(key);
      for (const key of await redis.keys(`*${prefix}*:run:*`)) await redis.hdel(key, 'sm');
      for (const key of await redis.keys(`*${prefix}*:epoch`))
        await redis.hdel(key, EPOCH.has_tenant_indexes.stored, EPOCH.has_dead_index.stored);
    },
    () => client.instance.ports.tasks.completeIndexes(new AbortController().signal),
    async () => {
      const commands = ['task list', 'runs', 'search', 'workflow list', 'approvals', 'approvals --history', 'dlq list'];
      for (const command of [...commands, 'schedule list']) {
        const { document } = await json([...command.split(' '), '--tenant', 'acme'], environmentOf(w));
        const tenants = JSON.stringify(document).match(/"tenant":"[^"]*"/g);
        expect([command, ...new Set(tenants)]).toEqual([command, '"tenant":"acme"']);
      }
    },
  ]));

describeWithPostgres('the archive', () => {
  it('lists only the work of the tenant, also trees that an earlier version archived', async () =>
    onServers({ MUSTER_POSTGRES_URL: await postgresUrl(), MUSTER_ARCHIVE_AFTER_MS: 3_600_000 }, (w) => [
      async () => expect(await archiveAll(w)).toBeGreaterThan(40),
      () => {
        const postgres = w.client.instance.ports.postgres!;
        return postgres.query(`
          WITH terms AS (DELETE FROM ${postgres.schema}.archived_terms WHERE term LIKE '%tenant:%')
          UPDATE ${postgres.schema}.archived_runs SET has_tenant_terms = false, facts = '{}',
            listed = (listed::jsonb - 'tenant')::text`);
      },
    ]));
});
