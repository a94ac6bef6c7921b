// Sessions on real servers, shared by SDK, HTTP and CLI participants.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { keysFor } from '../../../../src/app/catalog.js';
import { systemClock, systemNames } from '../../../../src/base/time/clock.js';
import { ApiKeys } from '../../../../src/core/access/api-keys.js';
import { openAccess } from '../../../../src/core/access/open.js';
import { RedisKeyStore } from '../../../../src/core/access/redis-store.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { startServices } from '../../../../src/interfaces/local/services.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { type Caller, serving } from '../../../support/http.js';
import { type World, world } from '../../../support/world.js';

let w: World;
let http: Caller | undefined;
beforeEach(async () => {
  w = await world();
});
afterEach(async () => {
  await http?.stop();
  http = undefined;
  await w.close();
});

const ROOT = '/api/v1/collaboration/sessions';
const seen = { category: 'observation', content: 'p99 doubled', confidence: 0.8 } as const;

it('takes the author from the API key, not from the request body', async () => {
  const store = new RedisKeyStore(w.redis, keysFor(w.prefix));
  const { config, ports } = w.client.instance;
  const desk = new ApiKeys({ store, journal: ports.journal, clock: systemClock, names: systemNames, actor: 'desk' });
  const { key } = await desk.create({ role: 'agent', label: 'bob', agent: 'bob', capabilities: ['*'] });
  const person = await desk.create({ role: 'operator', label: 'eve' });
  http = await serving(w.client, { authenticator: openAccess(config, store, systemClock, false) });
  const as = (secret: string) => (what: string, body?: object) =>
    http!.ask(what, { ...(body && { body }), headers: { authorization: `Bearer ${secret}` } });
  const [bob, eve] = [as(key), as(person.key)];
  expect(await bob(`PUT ${ROOT}/s`, { topic: 'Slow checkout' })).toMatchObject({ status: 200 });
  expect(await bob(`POST ${ROOT}/s/findings`, { ...seen, by: 'ann' })).toMatchObject({ status: 422 });
  expect(await bob(`POST ${ROOT}/s/findings`, seen)).toMatchObject({ status: 200, body: { id: '1' } });
  const action = { type: 'modify', target: 'checkout' };
  expect((await bob(`POST ${ROOT}/s/actions`, action)).body).toMatchObject({ by: 'bob', status: 'proposed' });
  expect(await bob(`POST ${ROOT}/s/actions/1/approve`)).toMatchObject({ status: 403 });
  expect((await eve(`POST ${ROOT}/s/actions/1/approve`)).body).toMatchObject({
    status: 'approved',
    decided_by: `key:${person.record.id}`,
  });
  const { body } = await bob(`GET ${ROOT}/s/findings?limit=1`);
  expect(body).toMatchObject({ items: [{ id: '1', by: 'bob' }], next: '1' });
  expect((await eve(`GET /api/v1/journal?action=session.approve`)).body.items).toMatchObject([{ object: 's/1' }]);
});

it('releases the claim of an agent that has left before the claim expires', async () => {
  const session = await w.client.sessions.start('s');
  const ask = capability('ask').handle(async (_, { client }) => (await client.sessions.join('s')).claim('errors'));
  const ann = await w.join('ann', ask);
  expect(await w.client.result(await w.client.submit('ask', {}))).toBe(true);
  expect(await session.claim('errors')).toBe(false);
  await ann.stop();
  expect(await session.claim('errors')).toBe(true);
});

it('can be followed and changed from the CLI', async () => {
  const env = environmentOf(w);
  const run = async (...words: string[]) => {
    const { code, document, err } = await json(['session', ...words], env);
    expect([words, code, err]).toEqual([words, 0, '']);
    return document;
  };
  await run('start', 's', '--topic', 'Slow checkout', '--context', '{"service":"checkout"}');
  expect(await run('claim', 's', '--question', 'errors by route')).toMatchObject({ granted: true });
  const found = ['--content', 'p99 doubled', '--confidence', '0.8', '--evidence', '{"source":"grafana"}'];
  expect(await run('post', 's', '--category', 'observation', ...found)).toEqual({ id: '1' });
  expect(await run('findings', 's')).toMatchObject({ items: [{ evidence: [{ source: 'grafana' }] }] });
  await run('complete', 's', '--outcome', 'an index was missing', '--right', '1');
  expect(await run('list')).toMatchObject({ items: [{ id: 's', state: 'completed' }] });
});

it('item 10,000 costs no more than item 100', async () => {
  const server = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-sessions-')), rabbitmq: false });
  const own = await world({ redisUrl: server.redisUrl! });
  try {
    const session = await own.client.sessions.start('s');
    // Redis logs the last 1000 commands with their durations in µs.
    await own.redis.config('SET', 'slowlog-log-slower-than', '0');
    await own.redis.config('SET', 'slowlog-max-len', '1000');
    const post = async (from: number, to: number) => {
      for (let i = from; i < to; i += 100)
        await Promise.all(
          Array.from({ length: 100 }, (_, n) => session.post({ ...seen, content: `finding ${i + n}` })),
        );
      const last = (await own.redis.slowlog('GET', 1000)) as [id: number, at: number, us: number, command: string[]][];
      const scripts = last.filter(([, , , [command]]) => command!.toLowerCase() === 'evalsha').map(([, , us]) => us);
      return scripts.sort((a, b) => a - b)[Math.floor(scripts.length / 2)]!;
    };
    const early = await post(0, 1000);
    const late = await post(1000, 10_000);
    // The median stays below this even on a busy machine. Reading all findings each time would take a hundred times as
    // long.
    expect(late).toBeLessThan(early * 10);
    expect(await own.client.instance.ports.sessions.findings('s', { after: 9990, limit: 100 })).toHaveLength(10);
  } finally {
    await own.close();
    await server.stop();
  }
}, 120_000);

it('shows a person the pending decisions', async () => {
  const session = await w.client.sessions.start('slow', { topic: 'Slow checkout', focus: 'errors' });
  await session.claim('errors');
  await session.post({ category: 'hypothesis', content: 'an index is missing', confidence: 0.5 });
  await session.propose({ type: 'modify', target: 'database', parameters: { index: 'payments' } });
  const { code, out } = await muster(['session', 'show', 'slow'], environmentOf(w));
  expect(code).toBe(0);
  expect(out).toMatch(/^findings +1, with a confidence of 0.50$/m);
  expect(out).toMatch(/^1 +hypothesis +\S+ +0.5 +0 +an index is missing$/m);
  expect(out).toMatch(/^1 +proposed .*\{"index":"payments"\}$/m);
  expect(out).toContain('To approve it: muster session approve slow 1');
});
