// A record holds all that a workflow's code needs, wherever the workflow is stored.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { agent } from '../../../../src/app/agent/define.js';
import { keysFor } from '../../../../src/app/catalog.js';
import type { Client } from '../../../../src/app/client/client.js';
import { connect } from '../../../../src/app/client/connect.js';
import { overlay } from '../../../../src/base/overlay.js';
import { workflow } from '../../../../src/core/workflows/flow/workflow.js';
import { type RecordSource, UNFINISHED, type WorkflowRecord } from '../../../../src/core/workflows/histories/record.js';
import { storedRecords } from '../../../../src/core/workflows/histories/stored-records.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { type Settings, world } from '../../../support/world.js';
import { idsOf, LARGE, OFFERS, recordsOf, SMALL_VALUES, settled } from './recorded.js';

jest.setTimeout(120_000);

const blobs = mkdtempSync(join(tmpdir(), 'muster-records-'));
afterAll(() => rmSync(blobs, { recursive: true }));

const offers = [
  ...OFFERS,
  workflow('triage', async (_, flow) => {
    await flow.step('sort', () => 1);
    return flow.context.handOff('other', { reason: 'Not mine.' });
  }),
  workflow('discuss', async (_, flow) => {
    await flow.context.client.threads.open('plan');
    await flow.context.approval('ship');
    return flow.event('go');
  }),
];

interface Fleet {
  readonly client: Client;
  close(): Promise<void>;
}

async function inMemory(): Promise<Fleet> {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', ...SMALL_VALUES } });
  const running = await agent('ann', offers, { concurrency: 10 }).start(client);
  return { client, close: () => running.stop().then(() => client.close()) };
}

async function onServers(settings: Settings = {}) {
  const w = await world({ settings: { ...SMALL_VALUES, MUSTER_BLOBS: pathToFileURL(blobs).href, ...settings } });
  await w.manager();
  await w.join('ann', offers, { concurrency: 10 });
  return w;
}

const sourceOf = ({ instance: { ports, config } }: Client): RecordSource => storedRecords(ports, { config });
const recordOf = async (client: Client, id: string) => (await recordsOf(sourceOf(client), { ids: [id] }))[0]!;
const stepOf = (record: unknown, name: string) =>
  (record as WorkflowRecord).entries.find(({ entry }) => 'name' in entry && entry.name === name)?.entry;

function suite(open: () => Promise<Fleet>): void {
  let fleet: Fleet;
  let client: Client;
  beforeAll(async () => {
    fleet = await open();
    client = fleet.client;
  });
  afterAll(() => fleet.close());
  const start = (type: string, input: object, options = {}) => settled(client, client.submit(type, input, options));

  it('selects workflows with a task, newest first', async () => {
    const done = await start('order', {});
    const dead = await start('order', { end: 'fail' }, { tenant: 'acme' });
    const waiting = await start('order', { end: 'wait' }, { tenant: 'acme' });
    const other = await start('other', {});
    await client.workflows.createWorkflow('order');
    await client.workflows.send(await client.submit('nobody'), 'early');
    const source = sourceOf(client);

    expect(await idsOf(source)).toEqual([other, waiting, dead, done]);
    expect(await idsOf(source, { phases: UNFINISHED })).toEqual([other, waiting]);
    expect(await idsOf(source, { phases: UNFINISHED, types: ['order'] })).toEqual([waiting]);
    expect(await idsOf(source, { phases: ['completed'], types: ['order'] })).toEqual([done]);
    expect(await idsOf(source, { tenant: 'acme' })).toEqual([waiting, dead]);
    expect(await idsOf(source, { types: ['order'], last: 2 })).toEqual([waiting, dead]);
    expect(await idsOf(source, { ids: [done, 'unknown', other, done] })).toEqual([other, done]);
    expect(await recordOf(client, dead)).toMatchObject({ phase: 'failed', error: { message: 'out of stock' } });
  });

  it('loads large values, so that a record has no reference', async () => {
    const id = await start('order', { text: LARGE, end: 'wait' }, { labels: { team: 'a' } });
    await client.workflows.send(id, 'go', LARGE);
    await client.result(id);
    const record = (await recordOf(client, id)) as WorkflowRecord;
    expect(await client.instance.ports.tasks.find(id)).toHaveProperty('parameters_blob');
    expect(record).toMatchObject({
      type: 'order',
      version: '2',
      phase: 'completed',
      labels: { team: 'a' },
      input: { text: LARGE },
      output: { text: LARGE },
    });
    expect([stepOf(record, 'note'), stepOf(record, 'go')]).toMatchObject([{ output: LARGE }, { output: LARGE }]);
    expect(Object.values(record.subtasks!)).toEqual([{ capability: 'echo', input: { text: LARGE } }]);
    expect(JSON.stringify(record)).not.toContain('_blob');
    expect(await recordsOf(sourceOf(client), { ids: [id], subtasks: false })).toEqual([
      { ...record, subtasks: undefined },
    ]);
  });

  it('has the dependencies, recorded calls and decisions of the task', async () => {
    const run = await client.run({
      tasks: [
        { key: 'first', capability: 'echo', parameters: { n: 1 } },
        { key: 'second', capability: 'discuss', after: ['first'] },
      ],
    });
    const id = await settled(client, Promise.resolve({ id: `${run.id}.second` }));
    await client.approve(id);
    const record = (await recordOf(client, id)) as WorkflowRecord;
    expect(record.dependencies).toEqual({ first: { n: 1 } });
    expect(Object.keys(record.calls!)).toContainEqual(expect.stringMatching(/^#call:.*:result$/));
  });

  it('gives a task that was handed off the type of its holder', async () => {
    const id = await start('triage', {});
    const selected = async () => [
      await idsOf(sourceOf(client), { types: ['triage'] }),
      await idsOf(sourceOf(client), { types: ['other'], last: 1 }),
    ];
    expect(await recordOf(client, id)).toMatchObject({ type: 'other', first_type: 'triage' });
    expect(await selected()).toEqual([[], [id]]);
    await client.workflows.send(id, 'go');
    await client.result(id);
    expect(await selected()).toEqual([[], [id]]);
  });

  it('reports a lost blob, and omits a workflow that is deleted while it is read', async () => {
    const id = await start('order', { text: LARGE, end: 'wait' });
    const { ports, config, blobs } = client.instance;
    await blobs.discard((await ports.tasks.find(id))!.parameters_blob!);
    expect(await recordOf(client, id)).toMatchObject({ phase: 'waiting', unreadable: expect.stringMatching(/^Blob/) });

    const workflows = overlay(ports.workflows, {
      log: (...args) => ports.workflows.delete(id).then(() => ports.workflows.log(...args)),
    });
    expect(await idsOf(storedRecords({ ...ports, workflows }, { config }), { ids: [id] })).toEqual([]);
  });
}

describe('in memory', () => suite(inMemory));

describeWithPostgres('with PostgreSQL', () => {
  const withPostgres = async (more: Settings = {}) => onServers({ MUSTER_POSTGRES_URL: await postgresUrl(), ...more });
  suite(withPostgres);

  it('reads an archived workflow as it was, and leaves it in the archive', async () => {
    const w = await withPostgres({ MUSTER_ARCHIVE_AFTER_MS: 1000 });
    try {
      const id = await settled(w.client, w.client.submit('discuss', {}));
      const isInRedis = () => w.redis.exists(keysFor(w.keyPrefix).task(id));
      expect(await isInRedis()).toBe(1);
      await w.client.approve(id);
      await w.client.workflows.send(id, 'go', 'done');
      await w.client.result(id);
      const before = await recordOf(w.client, id);
      await eventually(isInRedis, (count) => count === 0, { withinMs: 60_000 });
      expect(before).toMatchObject({ output: 'done', calls: expect.any(Object) });
      expect(await recordOf(w.client, id)).toEqual(before);
      expect(await isInRedis()).toBe(0);
    } finally {
      await w.close();
    }
  });

  it('takes the input of a lost task from its submission, and reports an ended one as unreadable', async () => {
    const w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    try {
      await w.join('ann', offers);
      const done = await settled(w.client, w.client.submit('order', {}));
      const waiting = await settled(w.client, w.client.submit('other', { n: 1 }, { tenant: 'acme' }));
      await w.redis.del([done, waiting].map((id) => keysFor(w.keyPrefix).task(id)));
      expect(await recordsOf(sourceOf(w.client))).toMatchObject([
        { id: waiting, phase: 'waiting', tenant: 'acme', input: { n: 1 } },
        { id: done, phase: 'completed', unreadable: expect.stringContaining('expired or was lost') },
      ]);
    } finally {
      await w.close();
    }
  });
});
