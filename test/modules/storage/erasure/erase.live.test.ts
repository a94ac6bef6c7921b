// Two trees store a marker in everything. After one is erased, every key, row, message and blob is searched for it.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { capability, workflow } from '../../../../src/index.js';
import { eraseWork } from '../../../../src/modules/storage/erasure/erase.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { aFolder } from '../../../support/muster-program.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import type { Settings, World } from '../../../support/world.js';
import { kindsOf, placesWith } from '../../tenancy/tenants/places.js';
import {
  later,
  markerOf,
  ONCE,
  type Planted,
  plantNotification,
  ran,
  tenantWorld,
  waitsFor,
} from '../../tenancy/tenants/plant.js';
import { archiveAll } from '../archive/work.js';

const [A, B] = [markerOf('a'), markerOf('b')];
const SHARED = 'an artifact that other work needs';

const offers = [
  workflow('consult', async (input, flow) => {
    const { marker } = input as { marker: string };
    await flow.step('discuss', async () => {
      const { client, id } = flow.context;
      await client.threads.open(marker, { with: ['bob'], task: id });
    });
    await flow.vote('agree', marker, { voters: ['bob'], timeoutMs: 1 });
  }),
  capability('share').handle((_, context) => context.artifact('shared.txt', SHARED)),
  capability('keep').handle(() => null),
];

let planted: Planted;
let w: World;
afterEach(() => planted.close());

const publish = (exchange: string, routingKey: string, body: object) =>
  w.client.instance.ports.bus.publish({
    exchange: `${w.prefix}.${exchange}`,
    routingKey,
    body: Buffer.from(JSON.stringify(body)),
  });

function runOf(id: string, marker: string) {
  const parameters = { marker };
  return {
    id,
    name: marker,
    labels: { about: marker },
    budget: { usd: 9 },
    tasks: [
      { key: 'work', capability: 'work', parameters: { marker, text: `${marker} `.repeat(400) } },
      { key: 'flow', capability: 'flow', parameters },
      { key: 'consult', capability: 'consult', parameters },
      { key: 'share', capability: 'share' },
      { key: 'dead', capability: 'fail', parameters, ...ONCE },
      { key: 'queued', capability: 'later', parameters },
    ],
  };
}

/** A finished run with a workflow, a subtask, an edited dead letter and a message in a queue, and a refused message. */
async function plantTree(id: string, marker: string): Promise<void> {
  const { client } = w;
  await publish('submit', 'run', runOf(id, marker));
  await publish('submit', 'run', { labels: { about: marker }, tasks: marker });
  await waitsFor(w, `${id}.flow`, '#approval');
  await expect(client.erase(id)).rejects.toThrow(/is unfinished.*muster task cancel/);
  await client.approve(`${id}.flow`, { note: marker });
  await client.workflows.send(`${id}.flow`, 'paid', { marker });
  await w.until('letter.kept', { letter: `${id}.dead:1` });
  expect(await muster(['dlq', 'edit', `${id}.dead:1`, '--set', `more=${marker}`], environmentOf(w))).toMatchObject({
    code: 0,
  });
  await client.cancel(`${id}.queued`);
  await client.runOutcome(id);
}

function erases(settings: () => Promise<Settings>, stores: readonly string[]): void {
  it('erases the trees of a label permanently, and leaves other work whole', async () => {
    // Otherwise a manager removes the messages of cancelled tasks from the idle queue.
    planted = await tenantWorld({ ...(await settings()), MUSTER_QUEUE_IDLE_MS: 3_600_000 });
    ({ w } = planted);
    const { client } = w;
    const env = environmentOf(w);
    await w.join('cat', offers, { concurrency: 4 });
    // Its queue then keeps the messages.
    await (await w.join('bob', later)).stop();
    await client.submit('later', 'first');
    await Promise.all([plantTree('a', A), plantTree('b', B)]);
    const artifact = await client.result('a.share');
    await client.result(await client.submit('keep', { artifact } as never));
    await plantNotification(w, { a: 'a.dead', b: 'b.dead' });
    if (client.instance.ports.archives)
      await eventually(
        () => archiveAll(w),
        (moved) => moved === 0,
      );
    const [ofA, ofB] = await placesWith(w, A, B);
    const everywhere = [
      ...stores,
      'redis feed',
      'redis edited',
      'redis thread',
      'redis vote',
      'queue dlq',
      'queue task',
      'blob',
    ];
    for (const places of [ofA!, ofB!]) expect(kindsOf(places)).toEqual(expect.arrayContaining(everywhere));
    const tasksOfB = await client.tasks({ root: 'b' });

    await expect(client.erase('a.work')).rejects.toThrow("'muster erase a'");
    expect((await muster(['erase', 'a'], env)).err).toContain('--yes');
    const preview = await json(['erase', '--label', `about=${A}`, '--dry-run'], env);
    expect(preview.document).toMatchObject({ roots: ['a'], counts: { tasks: 7, dead_letters: 2, shared_blobs: 1 } });
    expect(kindsOf((await placesWith(w, A))[0]!)).toEqual(expect.arrayContaining(everywhere));

    // It is interrupted after it has barred the ids, and again before it deletes the tasks.
    const labels = { about: A };
    const interrupt = (isDue: (counts: Record<string, number>) => boolean) =>
      eraseWork(
        client.instance,
        { labels },
        {
          dryRun: false,
          actor: 'test',
          onProgress({ counts }) {
            if (isDue(counts)) throw new Error('interrupted');
          },
        },
      );
    await expect(interrupt(({ trees }) => trees! > 0)).rejects.toThrow('interrupted');
    expect(await client.deadLetters.replay({ ids: ['a.dead:1'] })).toMatchObject({ redriven: 0 });
    await expect(interrupt(({ blobs }) => blobs! > 0)).rejects.toThrow('interrupted');
    expect((await json(['erase', '--label', `about=${A}`, '--yes'], env)).document).toMatchObject({
      status: 'completed',
      counts: { tasks: 7 },
    });
    expect(await placesWith(w, A)).toEqual([[]]);

    await w.join('bob', later);
    await publish('submit', 'run', runOf('a', A));
    await publish('task', 'task.later.p2', { id: 'a.queued', capability: 'later', parameters: A });
    await expect(client.run(runOf('a', 'again'))).rejects.toMatchObject({ code: 'WORK_ERASED' });
    await publish('submit', 'run', { id: 'last', tasks: [{ key: 'a', capability: 'later', parameters: 'last' }] });
    await eventually(
      () => client.task('last.a'),
      (task) => task?.status === 'completed',
    );
    expect(ran.splice(0)).toEqual(['first', 'last']);
    expect(await placesWith(w, A)).toEqual([[]]);

    expect(await client.tasks({ root: 'b' })).toEqual(tasksOfB);
    // The agent has dropped the message of the cancelled task.
    const lasting = everywhere.filter((kind) => kind !== 'queue task');
    expect(kindsOf((await placesWith(w, B))[0]!)).toEqual(expect.arrayContaining(lasting));
    expect(String(await client.artifacts.bytes(artifact as never))).toBe(SHARED);
    expect((await muster(['audit', 'verify'], env)).code).toBe(0);
    expect(await client.erase('b')).toMatchObject({
      status: 'completed',
      roots: ['b'],
      counts: { tasks: 7, dead_letters: 1 },
    });
    expect(await client.task('b.work')).toBeUndefined();
  }, 120_000);
}

describe('in Redis', () =>
  erases(async () => ({}), ['redis body', 'redis once', 'redis journal', 'redis workflow-log']));

it('uses the labels of inputs, spares mixed work, and bars what it has erased', async () => {
  planted = await tenantWorld({});
  ({ w } = planted);
  const { client } = w;
  const env = environmentOf(w);
  await w.join(
    'cat',
    capability('bill', { labelFields: ['customer'] }).handle(() => null),
  );
  const bill = (key: string, customer: string) => ({ key, capability: 'bill', parameters: { customer } });
  const erase = (customer: string) => client.erase({ labels: { customer } });
  const letters = (count: number) =>
    eventually(
      () => client.instance.ports.letters.count(),
      (found) => found === count,
    );

  await client.runOutcome(await client.run({ id: 'both', tasks: [bill('a', 'bob'), bill('b', 'cy')] }));
  await expect(erase('bob')).rejects.toThrow(/'both.b'.*another value.*muster erase both/);
  await publish('submit', 'run', { id: 'mixed', unknown: 1, tasks: [bill('a', 'di'), bill('b', 'cy')] });
  const refused = { id: 'refused', unknown: 1, tasks: [bill('a', A)] };
  await publish('submit', 'run', refused);
  await letters(2);
  await expect(erase('di')).rejects.toThrow(/refused run .* other values/);

  const file = join(aFolder(), 'letters.jsonl');
  writeFileSync(file, (await muster(['dlq', 'export', '--label', `customer=${A}`], env)).out);
  expect(await erase(A)).toMatchObject({ status: 'completed', counts: { dead_letters: 1 } });
  expect(await placesWith(w, A)).toEqual([[]]);
  expect((await json(['dlq', 'import', file], env)).document).toMatchObject({ imported: 0 });
  await letters(1);
  await expect(client.run({ id: 'refused', tasks: [bill('a', A)] })).rejects.toMatchObject({ code: 'WORK_ERASED' });
}, 60_000);

describeWithPostgres('with PostgreSQL', () =>
  erases(
    async () => ({ MUSTER_POSTGRES_URL: await postgresUrl() }),
    ['postgres journal', 'postgres charges', 'postgres workflow_log', 'postgres archived_trees'],
  ),
);
