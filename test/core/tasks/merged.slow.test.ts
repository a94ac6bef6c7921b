// A submission that is merged into another task keeps its identity: its id and its idempotency key name that task.
import { capability, workflow } from 'muster';
import { connect } from '../../../src/app/client/connect.js';
import { ownersOfParent } from '../../../src/core/queue/submit/parent.js';
import { runIdOfKey } from '../../../src/core/queue/submit/prepare.js';
import { serving } from '../../support/http.js';
import { Chance } from '../../support/task-commands.js';
import { entriesOf, outline } from '../data/output/reading.js';
import {
  DAY,
  delay,
  final,
  offer,
  outcome,
  replay,
  result,
  start,
  useManualWorld,
  why,
  world,
} from '../worker/manual-workflows.js';

useManualWorld();

const unique = { key: 'home' };

it.each([1, 2, 3, 4])('never runs a redelivered input of a debounced task again (seed %i)', async (seed) => {
  const chance = new Chance(seed);
  const indexed: number[] = [];
  await offer(capability('index').handle((version) => indexed.push(version as number)));
  const tasks: string[] = [];
  for (let n = 0; n < 30; n++) {
    const version = chance.hit(0.5) ? tasks.length : chance.below(tasks.length);
    const options = { idempotencyKey: `event-${version}`, unique: { key: 'doc', debounceMs: 3000 } };
    const { id } = await world.client.submit('index', version, options);
    tasks[version] ??= id;
    expect(id).toBe(tasks[version]);
    await world.advance(chance.one([10, 10, 500, 5000]));
  }
  await world.advance(5000);
  expect(indexed).toEqual([...new Set(tasks)].map((id) => tasks.lastIndexOf(id)));
});

it('returns the finished task for a repeated key, and refuses the key for other work', async () => {
  const { client } = world;
  const first = await client.submit('fetch', 1, { unique });
  const options = { unique, idempotencyKey: 'second' };
  await client.submit('fetch', 2, options);
  await offer(capability('fetch').handle((input) => input));
  await result(first.id);
  expect(await client.submit('fetch', 2, options)).toMatchObject({ id: first.id, deduplicated: true });
  const conflict = { code: 'IDEMPOTENCY_CONFLICT' };
  await expect(client.submit('fetch', 3, options)).rejects.toMatchObject(conflict);
  await expect(client.submit('fetch', 2, { idempotencyKey: 'second' })).rejects.toMatchObject(conflict);
  await expect(client.run({ idempotency_key: 'second', tasks: [{ capability: 'a' }] })).rejects.toMatchObject(conflict);
});

it('reads, approves and awaits the surviving task by a merged id', async () => {
  const { client } = world;
  const { id } = await client.submit('fetch', 1, { unique, requiresApproval: true });
  await client.submit('fetch', 2, { unique, idempotencyKey: 'second' });
  const merged = runIdOfKey('second');
  await offer(
    capability('fetch').handle((input) => input),
    capability('reader').handle((_, context) => context.result(merged)),
  );
  const reader = await start('reader');
  expect([await client.task(merged), await why(merged)]).toMatchObject([{ id }, { id }]);
  expect((await client.tree(merged))!.nodes).toMatchObject([{ id }]);
  expect(await client.approve(merged)).toBe(true);
  expect([await result(merged), await result(reader)]).toEqual([1, 1]);
  expect(outline(await world.until(entriesOf(client, merged)))).toEqual(['END']);
});

it('accepts a merged id in after, dependencies and parent', async () => {
  const { client } = world;
  const { id } = await client.submit('fetch', 1, { unique });
  await client.submit('fetch', 2, { unique, idempotencyKey: 'second' });
  const merged = runIdOfKey('second');
  const follower = await client.submit('reader', {}, { after: [merged, id] });
  await offer(
    capability('fetch').handle((input) => input),
    capability('reader').handle(async (_, context) => Object.values(await context.dependencies())),
  );
  expect(await result(follower.id)).toEqual([1]);
  expect(await result(await start('reader', {}, { dependencies: { page: merged } }))).toEqual([1]);
  const child = await start('reader', {}, { parent: merged });
  const run = await client.run({ parent: merged, tasks: [{ capability: 'reader' }] });
  for (const task of [child, run.tasks[0]!]) expect(await client.task(task)).toMatchObject({ parent: id });
});

it('allows only the agent of the surviving task to name a merged id as parent', async () => {
  const { client } = world;
  await client.submit('fetch', 1, { unique });
  await client.submit('fetch', 2, { unique, idempotencyKey: 'second' });
  expect(await ownersOfParent(client.instance.ports, { parent: runIdOfKey('second') })).toMatchObject({ agents: [] });
});

it('accepts a merged id over HTTP', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const http = await serving(client);
  try {
    const { id } = await client.submit('fetch', 1, { unique });
    await client.submit('fetch', 2, { unique, idempotencyKey: 'second' });
    const path = `/api/v1/tasks/${runIdOfKey('second')}`;
    expect(await http.ask(`GET ${path}`)).toMatchObject({ status: 200, body: { id } });
    expect(await http.ask(`GET ${path}/result`)).toMatchObject({ status: 202, body: { id } });
    for (const part of ['why', 'tree', 'details', 'logs', 'chunks', 'artifacts', 'execution'])
      expect([part, (await http.ask(`GET ${path}/${part}`)).status]).toEqual([part, 200]);
    expect((await http.ask(`POST ${path}/cancel`)).body).toMatchObject({ cancelled: true });
    expect((await http.ask(`GET ${path}/result`)).body).toMatchObject({ id, status: 'cancelled' });
    expect((await http.ask('GET /api/v1/tasks/other')).status).toBe(404);
  } finally {
    await http.stop();
    await client.close();
  }
});

describe.each([
  ['a subtask', capability('report').handle((_, context) => context.subtask('page', 'fetch', {}, { unique }))],
  ['a workflow step', workflow('report', (_, flow) => flow.task('page', 'fetch', {}, { unique }))],
])('%s whose unique key is held', (_, report) => {
  const startThree = async (): Promise<string[]> => [
    await start('report'),
    await start('report'),
    await start('report'),
  ];

  it('gets the result of the surviving task', async () => {
    let runs = 0;
    await offer(
      report,
      capability('fetch').handle(() => delay(60_000).then(() => ++runs)),
    );
    expect(await Promise.all((await startThree()).map(result))).toEqual([1, 1, 1]);
  });

  it('fails with the surviving task, and continues after both are replayed', async () => {
    let isBroken = true;
    await offer(
      report,
      capability('fetch').handle(async () => {
        await delay(60_000);
        if (isBroken) throw final('offline');
        return 'page';
      }),
    );
    const parents = await startThree();
    for (const id of parents) expect((await outcome(id)).error?.message).toContain('offline');
    isBroken = false;
    await world.advance(5000);
    const [survivor] = await world.client.tasks({ parent: parents[0]! });
    await replay(survivor!.id);
    await replay(parents[2]!);
    expect(await result(parents[2]!)).toBe('page');
  });
});

it('fails a subtask that would wait for its own parent', async () => {
  await offer(capability('fetch').handle((_, context) => context.subtask('again', 'fetch', {}, { unique })));
  expect((await outcome(await start('fetch', {}, { unique }))).error).toMatchObject({ code: 'WAIT_CIRCLE' });
});

it('gives a subtask the result of the task that holds its unique key beyond the retention period', async () => {
  const held = { unique: { key: 'home', for: (3 * DAY) / 1000 } };
  await offer(
    capability('report').handle((_, context) => context.subtask('page', 'fetch', {}, held)),
    capability('fetch').handle(() => 1),
  );
  await start('fetch', {}, held);
  await world.advance(2 * DAY);
  expect(await outcome(await start('report'))).toMatchObject({ status: 'completed', output: 1 });
});
