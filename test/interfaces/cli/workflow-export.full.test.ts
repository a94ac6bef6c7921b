// `muster workflow export` reads the same records from every source, with credentials that cannot write.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { generateText, stepCountIs } from 'ai';
import { keysFor } from '../../../src/app/catalog.js';
import { openRedis } from '../../../src/base/redis/client.js';
import { ApiKeys, type KeyRequest } from '../../../src/core/access/api-keys.js';
import { openAccess } from '../../../src/core/access/open.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import type { WorkflowRecord } from '../../../src/core/workflows/histories/record.js';
import { storedRecords } from '../../../src/core/workflows/histories/stored-records.js';
import { durable } from '../../../src/integrations/ai/index.js';
import { LARGE, OFFERS, recordsOf, SMALL_VALUES, settled } from '../../core/workflows/histories/recorded.js';
import { scripted, toolOf } from '../../integrations/ai/scripted.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { asReader, READER_PASSWORD, readerAcl, readerGrants } from '../../support/read-only.js';
import { type Settings, type World, world } from '../../support/world.js';
import { type Environment, environmentOf, json, muster, start } from './terminal.js';

jest.setTimeout(120_000);

const folder = mkdtempSync(join(tmpdir(), 'muster-export-'));
afterAll(() => rmSync(folder, { recursive: true }));
const open = (settings: Settings = {}) =>
  world({ settings: { ...SMALL_VALUES, MUSTER_BLOBS: pathToFileURL(folder).href, ...settings } });
const storedIn = ({ client: { instance } }: World) => recordsOf(storedRecords(instance.ports, instance));
const recordsIn = (text: string): WorkflowRecord[] =>
  text
    .split('\n')
    .slice(1, -2)
    .map((line) => JSON.parse(line));

async function exported(environment: Environment, ...words: string[]): Promise<WorkflowRecord[]> {
  const { code, out, err } = await muster(['workflow', 'export', ...words], environment);
  expect({ code, err }).toEqual({ code: 0, err: expect.stringMatching(/^Exported/) });
  return recordsIn(out);
}

/** Creates the Redis user, and resolves to an environment without RabbitMQ. */
async function readerOf(w: World): Promise<Environment> {
  await w.redis.call('ACL', ...readerAcl(w.prefix, `reader_${w.prefix}`));
  const REDIS_URL = asReader(String(w.settings.REDIS_URL), `reader_${w.prefix}`);
  return { ...environmentOf(w), AMQP_URL: undefined, REDIS_URL };
}
const refusalsIn = async (w: World): Promise<unknown[]> =>
  ((await w.redis.call('ACL', 'LOG', 128)) as unknown[][]).filter((entry) => entry.includes(`reader_${w.prefix}`));

describe('on Redis', () => {
  const SECRET = 'hunter2';
  const offers = [
    ...OFFERS,
    workflow('rotate', async (_, flow) => {
      const ai = durable(flow);
      const model = ai.model(scripted(({ results }) => (results.length === 0 ? [['pay', { tokens: 5 }]] : 'Done.')));
      const tools = ai.tools({ pay: toolOf(async () => 'paid') });
      await flow.context.lock('token:refresh', () => flow.step('token:count', () => ({ token: 7, at: 1n })));
      await generateText({ model, tools, prompt: 'Pay.', stopWhen: stepCountIs(3) });
      await flow.context.approval('rotate-token', { question: 'Rotate it?' });
      await flow.event('go');
    }),
    workflow('leak', async (input, flow) => {
      await flow.step(`open postgres://app:${SECRET}@db`, () => ({
        token: { text: SECRET, at: 1n },
        at: 1n,
      }));
      await flow.step('fail', () => Promise.reject(new Error(`password=${SECRET}`))).catch(() => undefined);
      await flow.update('keep', () => ({ api_key: SECRET }));
      await flow.context.subtask('copy', 'echo', input, { tenant: 'bits' });
      await flow.context.approval('ask', { question: `Use password=${SECRET}?` });
      return flow.event('go');
    }),
  ];
  let w: World;
  let http: Caller;
  let ids: Record<'done' | 'waiting' | 'rotate' | 'leak', string>;
  async function withKey(request: Omit<KeyRequest, 'label'>): Promise<Environment> {
    const { ports } = w.client.instance;
    const { key } = await new ApiKeys({ ...ports, store: ports.apiKeys, actor: 'tester' }).create({
      label: 'ci',
      ...request,
    });
    return { MUSTER_API_URL: http.api.url, MUSTER_API_KEY: key };
  }

  beforeAll(async () => {
    w = await open();
    const { client } = w;
    await Promise.all([w.manager(), w.join('ann', offers, { concurrency: 10 })]);
    ids = {
      done: await settled(client, client.submit('order', { text: LARGE })),
      waiting: await settled(client, client.submit('order', { end: 'wait' }, { tenant: 'bits' })),
      rotate: await settled(client, client.submit('rotate', {})),
      leak: await settled(
        client,
        client.submit('leak', { password: SECRET }, { tenant: 'acme', labels: { secret: SECRET } }),
      ),
    };
    await client.approve(ids.rotate);
    await client.approve(ids.leak, { note: `password=${SECRET}` });
    await client.workflows.send(ids.leak, 'go', { password: SECRET });
    await client.workflows.send(ids.rotate, 'go');
    await Promise.all([client.result(ids.rotate), client.result(ids.leak)]);
    const { config, ports } = client.instance;
    http = await serving(client, { authenticator: openAccess(config, ports.apiKeys, ports.clock, false) });
  });
  afterAll(async () => {
    await http.stop();
    await w.redis.call('ACL', 'DELUSER', `reader_${w.prefix}`);
    await w.close();
  });

  it('reads with a Redis user that cannot write, and without RabbitMQ', async () => {
    const reader = await readerOf(w);
    expect(await exported(reader)).toEqual(await storedIn(w));
    expect(await exported(reader, '--status', 'unfinished')).toMatchObject([{ id: ids.waiting }]);
    expect(await exported(reader, '--type', 'order', '--status', 'completed,failed')).toMatchObject([{ id: ids.done }]);
    expect(await refusalsIn(w)).toEqual([]);
    const redis = await openRedis({ url: reader.REDIS_URL!, name: 'test' });
    const write = redis.eval("redis.call('SET', KEYS[1], 1)", 1, `${w.prefix}:written`);
    await expect(write.finally(() => redis.disconnect())).rejects.toThrow(/can't run|no permissions/);
    expect(await refusalsIn(w)).toHaveLength(1);
  });

  it('reads its own files without servers, and keeps a file if the source is unreadable', async () => {
    const file = join(folder, 'all.jsonl.gz');
    const { document } = await json(['workflow', 'export', '-o', file], environmentOf(w));
    expect(document).toEqual({ file, workflows: 4, unreadable: 0, redacted: 0 });
    const before = readFileSync(file);
    const failed = await muster(['workflow', 'export', '--from', join(folder, 'missing'), '-o', file], {});
    expect([failed.code, readFileSync(file)]).toEqual([2, before]);
    expect(await exported({}, '--from', file)).toEqual(await storedIn(w));

    const { out } = await muster(['workflow', 'export', '--from', file, '--last', '3'], {});
    const piped = await start(['workflow', 'export', '--from', '-', '--type', 'order'], {}, out).ended;
    expect(recordsIn(piped.out)).toMatchObject([{ id: ids.waiting }]);
    expect((await muster(['workflow', 'export'], {})).err).toContain('read an export with --from');
  });

  it('gives an operator every value through the API', async () => {
    const operator = await withKey({ role: 'operator' });
    expect(await exported(operator)).toEqual(await storedIn(w));
    expect(await exported(operator, '--type', 'order', '--last', '1')).toMatchObject([{ id: ids.waiting }]);
    const { code, err } = await muster(['workflow', 'export', '--api', http.api.url], {});
    expect(code).not.toBe(0);
    expect(err).toContain('set MUSTER_API_KEY');
  });

  it('hides secrets from a viewer, and changes no other record', async () => {
    const [leak, ...others] = await exported(await withKey({ role: 'viewer' }));
    expect(others).toEqual((await storedIn(w)).slice(1));
    expect(JSON.stringify(leak)).not.toContain(SECRET);
    expect(leak).toMatchObject({ id: ids.leak, redacted: true, input: { password: '[redacted]' } });
    expect(leak!.entries.find(({ entry }) => entry.kind === 'step')!.entry).toMatchObject({
      output: { token: '[redacted]' },
      types: [[['at'], expect.any(String)]],
    });
  });

  it('gives a scoped key only the workflows and subtasks in its scope', async () => {
    const acme = await withKey({ role: 'viewer', scope: { tenants: ['acme'] } });
    expect(Object.keys(((await storedIn(w))[0] as WorkflowRecord).subtasks!)).toHaveLength(1);
    expect((await exported(acme)).map(({ id, subtasks }) => [id, subtasks])).toEqual([[ids.leak, undefined]]);
    expect(await exported(acme, '--id', ids.waiting)).toEqual([]);
    expect((await muster(['workflow', 'export', '--tenant', 'bits'], acme)).err).toContain("not for the tenant 'bits'");
    const team = await withKey({ role: 'viewer', scope: { capabilities: ['order'] } });
    expect(await exported(team, '--last', '1')).toMatchObject([{ id: ids.waiting }]);
  });

  it('exits with 1 and names a workflow whose blob is lost', async () => {
    const { ports, blobs } = w.client.instance;
    await blobs.discard((await ports.tasks.find(ids.done))!.parameters_blob!);
    const { code, out, err } = await muster(['workflow', 'export', '--id', ids.done], environmentOf(w));
    expect([code, err]).toEqual([1, expect.stringContaining(`${ids.done}: Blob`)]);
    expect(recordsIn(out)).toMatchObject([{ id: ids.done, unreadable: expect.any(String) }]);
  });
});

describeWithPostgres('with PostgreSQL', () => {
  it('reads live and archived workflows with a role that may only select, also before the tables exist', async () => {
    const url = await postgresUrl();
    const w = await open({ MUSTER_POSTGRES_URL: url, MUSTER_ARCHIVE_AFTER_MS: 1000 });
    const user = `reader_${w.prefix}`;
    try {
      const postgres = w.client.instance.ports.postgres!;
      await postgres.query(`CREATE ROLE "${user}" LOGIN PASSWORD '${READER_PASSWORD}'`);
      const reader = { ...(await readerOf(w)), MUSTER_POSTGRES_URL: asReader(url, user) };
      expect(await exported(reader)).toEqual([]);

      await Promise.all([w.manager(), w.join('ann', OFFERS)]);
      const done = await settled(w.client, w.client.submit('order', { text: LARGE }));
      await postgres.query(readerGrants(w.prefix, `"${user}"`));
      const waiting = await settled(w.client, w.client.submit('order', { end: 'wait' }));
      await eventually(
        () => w.redis.exists(keysFor(w.keyPrefix).task(done)),
        (count) => count === 0,
        { withinMs: 60_000 },
      );
      const records = await exported(reader);
      expect(records).toMatchObject([{ id: waiting }, { id: done, output: { text: LARGE } }]);
      expect(records).toEqual(await storedIn(w));
      expect(await exported(reader, '--status', 'unfinished')).toEqual(records.slice(0, 1));
      expect(await refusalsIn(w)).toEqual([]);
    } finally {
      await w.redis.call('ACL', 'DELUSER', user);
      await w.close();
    }
  });
});
