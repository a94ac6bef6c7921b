// Two tenants store a marker in everything. After one is erased, every key, row, message and blob is searched for it.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { capability, workflow } from '../../../../src/index.js';
import { startErasure } from '../../../../src/modules/tenancy/tenants/data/erase.js';
import { exportTenant } from '../../../../src/modules/tenancy/tenants/data/export.js';
import { environmentOf, FOLDER, json, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import type { Settings, World } from '../../../support/world.js';
import { archiveAll } from '../../storage/archive/work.js';
import { kindsOf, placesWith } from './places.js';
import {
  inputOf,
  later,
  markerOf,
  type Planted,
  plantFinished,
  plantNotification,
  plantUnfinished,
  ran,
  tenantWorld,
  waitsFor,
} from './plant.js';

const [A, B, C] = ['acme', 'beta', 'core'] as const;
const IN_REDIS = ['body', 'task', 'once', 'once:#records', 'feed', 'journal', 'letter', 'history', 'schedule'];
const EVERYWHERE = [
  ...[...IN_REDIS, 'thread', 'thread-log', 'vote', 'session', 'answer', 'budget:costs'].map((key) => `redis ${key}`),
  'redis workflow-log:#mismatch',
  ...['queue dlq', 'queue task', 'blob'],
];
const TABLES = ['journal', 'charges', 'workflows', 'workflow_log', 'workflow_submissions', 'graph_values'];
const ARCHIVE = ['archived_trees', 'archived_runs', 'archived_chunks', 'configuration'];
const CHATS = ['conversations', 'conversation_turns'];

let planted: Planted;
let w: World;
afterEach(() => planted.close());

async function exported(tenant: string, isForTenant = false): Promise<Record<string, unknown>[]> {
  const lines: Record<string, unknown>[] = [];
  const write = (line: object) => void lines.push({ ...line });
  await exportTenant(w.client.instance, tenant, { actor: 'test', isForTenant, write });
  return JSON.parse(JSON.stringify(lines.slice(1)));
}

/** A run, and trees in both directions, that have tasks of A and C. Resolves to C's unfinished workflow, and its finished tasks. */
async function plantShared(): Promise<{ waiting: string; finished: string[] }> {
  const { client } = w;
  const run = await client.run({
    tasks: [
      { key: 'a', capability: 'work', parameters: inputOf(A), tenant: A },
      { key: 'dead', capability: 'fail', parameters: inputOf(A), tenant: A, retry: { max_attempts: 1 } },
      { key: 'c', capability: 'work', parameters: inputOf(C), tenant: C, after: ['a'] },
    ],
  });
  const ofA = await client.submit('flow', { ...inputOf(A), other: { marker: 'plain', tenant: C } }, { tenant: A });
  await waitsFor(w, ofA.id, '#approval');
  await client.cancel(ofA);
  // What C's handler passes to its subtask, and receives from it, is in C's history.
  const ofC = await client.submit('flow', { ...inputOf(C), other: { marker: 'plain', tenant: A } }, { tenant: C });
  await Promise.all([waitsFor(w, ofC.id, '#approval'), client.runOutcome(run.id)]);
  await w.until('letter.kept', { letter: `${run.id}.dead:1` });
  const below = (await client.tasks({ root: ofA.id })).find(({ tenant }) => tenant === C)!;
  return { waiting: ofC.id, finished: [`${run.id}.c`, below.id] };
}

async function finish(flow: string): Promise<unknown> {
  await w.client.approve(flow);
  await w.client.workflows.send(flow, 'paid', {});
  return w.client.result(flow);
}

function erases(settings: () => Promise<Settings>, stores: readonly string[]): void {
  it("exports and erases one tenant, and leaves the others' data and work as they are", async () => {
    planted = await tenantWorld(await settings());
    ({ w } = planted);
    const { client } = w;
    const env = environmentOf(w);
    const [deadOfA, deadOfB, shared] = await Promise.all([plantFinished(w, A), plantFinished(w, B), plantShared()]);
    if (client.instance.ports.archives)
      await eventually(
        () => archiveAll(w),
        (moved) => moved === 0,
      );
    const [, waitingOfB] = await Promise.all([plantUnfinished(w, A), plantUnfinished(w, B)]);
    await plantNotification(w, { [A]: deadOfA, [B]: deadOfB });

    const file = join(FOLDER, `${w.prefix}.ndjson`);
    expect((await muster(['tenant', 'export', A, '--output', file], env)).code).toBe(0);
    const [ofA] = await placesWith(w, markerOf(A));
    expect(kindsOf(ofA!)).toEqual(expect.arrayContaining([...stores]));
    const text = readFileSync(file, 'utf8');
    const lines = text
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect([B, C].filter((other) => text.includes(markerOf(other)))).toEqual([]);
    expect(lines.at(-1)).toEqual({ kind: 'end', problems: [] });
    const marked = lines.filter((line) => JSON.stringify(line).includes(markerOf(A)));
    expect([...new Set(marked.map(({ kind }) => kind))].sort()).toEqual(
      [
        ...['action', 'answer', 'artifact', 'blob', 'checkpoint', 'chunk', 'dead_letter', 'decision', 'effect'],
        ...['event', 'finding', 'history', 'log', 'notification', 'schedule', 'session', 'task', 'thread'],
        ...['conversation', 'turn'],
        ...['thread_message', 'vote', 'workflow', client.instance.ports.postgres ? 'charge' : 'cost'],
      ].sort(),
    );
    expect(marked.filter(({ checkpoint }) => checkpoint?.thread === 'chat')).toHaveLength(1);
    const blobs = new Set(marked.filter(({ kind }) => kind === 'blob').map(({ blob }) => `blob ${w.prefix}/${blob}`));
    expect([...blobs].sort()).toEqual(ofA!.filter((place) => place.startsWith('blob')));

    expect((await muster(['tenant', 'erase', A], env)).code).toBe(2);
    const forecast = await json(['tenant', 'erase', A, '--dry-run'], env);
    expect(forecast).toMatchObject({ code: 0, document: { status: 'completed', dry_run: true } });
    // A retry may be between two queues.
    const kept = ofA!.filter((place) => !/^queue (delay|task.muster)/.test(place));
    expect((await placesWith(w, markerOf(A)))[0]).toEqual(expect.arrayContaining(kept));
    const anchor = join(FOLDER, `${w.prefix}.anchor`);
    writeFileSync(anchor, (await muster(['audit', 'export'], env)).out);
    const ofB = await exported(B);
    const finishedOfC = () => Promise.all(shared.finished.map((id) => client.result(id)));
    const resultsOfC = await finishedOfC();

    const { code, document } = await json(['tenant', 'erase', A, '--yes'], env);
    expect([code, document.problems]).toEqual([0, []]);
    // Cancelling causes events, the aborted handler opens a thread, and a manager may drop a message first.
    const { events: _, messages: __, threads, ...counts } = forecast.document.counts;
    expect(document.counts).toMatchObject({ ...counts, threads: threads + 1, api_keys: 1, unfinished: 5 });
    expect(await placesWith(w, markerOf(A))).toEqual([[]]);
    expect((await exported(A)).map(({ kind }) => kind)).toEqual(['end']);
    const sorted = (all: readonly Record<string, unknown>[]) => all.map((line) => JSON.stringify(line)).sort();
    expect(sorted(await exported(B))).toEqual(sorted(ofB));
    expect(await finishedOfC()).toEqual(resultsOfC);
    expect(await json(['audit'], env)).toMatchObject({ code: 0 });
    expect((await json(['audit', 'verify', '--anchor', anchor], env)).document).toMatchObject({ whole: true });

    ran.length = 0;
    await w.join('bob', later);
    expect(await Promise.all([finish(waitingOfB), finish(shared.waiting)])).toEqual([markerOf(B), markerOf(C)]);
    expect(
      await eventually(
        async () => ran,
        ({ length }) => length > 0,
      ),
    ).toEqual([inputOf(B)]);
    await client.tenants.create({ name: A });
    const again = await client.submit('work', inputOf(A), {
      tenant: A,
      unique: { key: markerOf(A), for: 1 },
      idempotencyKey: markerOf(A),
    });
    expect(await client.result(again)).toHaveProperty('text');
  }, 120_000);

  it('finds everything that is left, wherever an erasure was interrupted', async () => {
    planted = await tenantWorld(await settings());
    ({ w } = planted);
    const [dead] = await Promise.all([plantFinished(w, A), plantShared()]);
    if (w.client.instance.ports.archives)
      await eventually(
        () => archiveAll(w),
        (moved) => moved === 0,
      );
    await plantUnfinished(w, A);
    await plantNotification(w, { [A]: dead });
    let runs = 0;
    for (let [status, last, allowed] = ['', '', 0]; status !== 'completed'; runs++) {
      // Each run stops after the first thing that it has erased, or later if the last two got equally far.
      const onProgress = ({ counts }: { counts: Record<string, number> }): void => {
        if (Object.values(counts).reduce((sum, count) => sum + count) > allowed) throw new Error('interrupted');
      };
      const { ended } = await startErasure(w.client.instance, A, { dryRun: false, actor: 'test', onProgress });
      const erasure = await ended;
      expect(erasure.problems.filter(({ what }) => what !== 'interrupted')).toEqual([]);
      expect(runs).toBeLessThan(100);
      const counts = JSON.stringify(erasure.counts);
      [status, last, allowed] = [erasure.status, counts, counts === last ? allowed + 1 : 0];
    }
    expect(runs).toBeGreaterThan(15);
    expect(await placesWith(w, markerOf(A))).toEqual([[]]);
    expect(await json(['audit'], environmentOf(w))).toMatchObject({ code: 0 });
  }, 120_000);
}

describe('with Redis alone', () => {
  erases(
    async () => ({}),
    [...EVERYWHERE, 'redis outcome', 'redis workflow', 'redis workflow-log', 'redis graph', 'redis budget:day'],
  );
});

describeWithPostgres('with PostgreSQL', () => {
  erases(
    async () => ({ MUSTER_POSTGRES_URL: await postgresUrl() }),
    [...EVERYWHERE, ...[...TABLES, ...ARCHIVE, ...CHATS].map((table) => `postgres ${table}`)],
  );
});

it("omits the results of steps and once() from a tenant's own export, also as blobs", async () => {
  planted = await tenantWorld({});
  ({ w } = planted);
  const large = (word: string): string => word.repeat(20_000);
  const report = workflow('report', async (_, flow) => {
    await flow.step('draft', () => large('unmasked'));
    return flow.task('mask', 'mask', {});
  });
  const mask = capability('mask').handle(async (_, context) => {
    await context.once('small', () => 'unmasked');
    await context.once('large', () => large('still unmasked'));
    return large('published');
  });
  await w.join('reporter', [report, mask]);
  await w.client.result(await w.client.submit(report, {}, { tenant: A }));
  const wordsFor = async (isForTenant: boolean) => {
    const text = JSON.stringify(await exported(A, isForTenant));
    return ['unmasked', 'published'].filter((word) => text.includes(word));
  };
  expect([await wordsFor(false), await wordsFor(true)]).toEqual([['unmasked', 'published'], ['published']]);
});
