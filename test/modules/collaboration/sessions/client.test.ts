// client.sessions in memory: authorship, validation and events.

import { agent } from '../../../../src/app/agent/define.js';
import type { EventRecord } from '../../../../src/app/catalog.js';
import type { Client } from '../../../../src/app/client/client.js';
import { connect } from '../../../../src/app/client/connect.js';
import { capability } from '../../../../src/core/worker/capability.js';
import type { Session } from '../../../../src/modules/collaboration/sessions/client.js';

let client: Client;
let session: Session;
let events: EventRecord[];
beforeEach(async () => {
  const settings = { MUSTER_LOG_LEVEL: 'silent', MUSTER_PREFIX: 'sessions-test', MUSTER_ACTOR: 'eve' };
  client = await connect({ memory: true, settings });
  events = [];
  client.instance.emitter.on((record) => events.push(record));
  session = await client.sessions.start('checkout-slow', { context: { service: 'checkout' } });
});
afterEach(() => client.close());

const named = (name: string) => events.filter(({ event }) => event === name);
const seen = { category: 'observation', content: 'p99 doubled at 14:02', confidence: 0.8 } as const;

it('concurrent updates lose nothing', async () => {
  const count = (context: { n?: number }) => ({ ...context, n: (context.n ?? 0) + 1 });
  await Promise.all(Array.from({ length: 30 }, () => session.update(count)));
  const { context, version } = await session.read();
  expect([context, version]).toEqual([{ service: 'checkout', n: 30 }, 31]);
  await expect(session.replace(3, {})).rejects.toMatchObject({ code: 'SESSION_CHANGED', details: { version: 31 } });
});

it("attributes a handler's items to its agent, and a client's items to its user", async () => {
  const look = capability('look').handle(async (_, context) => {
    const shared = await context.client.sessions.join('checkout-slow', { focus: 'logs' });
    return shared.post({ ...seen, by: 'somebody' } as never).catch(() => shared.post(seen));
  });
  const ann = await agent('ann', look).start(client);
  expect(await client.result(await client.submit('look', {}))).toBe('1');
  await session.post(seen);
  await ann.stop();
  const { findings, next } = await session.findings();
  expect(findings.map(({ by }) => by)).toEqual(['ann', 'eve']);
  expect(next).toBe('2');
  expect((await session.read()).participants).toMatchObject([{ name: 'eve' }, { name: 'ann', focus: 'logs' }]);
});

it('only one caller claims a question, however it is spelled, and its answer can be found', async () => {
  expect(await session.claim('errors by route')).toBe(true);
  expect(await session.claim(' Errors  by Route')).toBe(false);
  expect((await session.read()).questions).toMatchObject([{ question: 'errors by route', by: 'eve' }]);
  await session.post({ ...seen, answers: 'errors by route' });
  expect(await session.ask('errors by route')).toEqual({
    granted: false,
    question: 'errors by route',
    by: 'eve',
    finding: '1',
  });
  expect(await session.claim('errors by host')).toBe(true);
  expect(await session.release('errors by host')).toBe(true);
  expect(await session.claim('errors by host')).toBe(true);
});

it('a handler that runs again gets the questions that it had claimed', async () => {
  const claims: boolean[][] = [];
  const look = capability('look').handle(async (_, context) => {
    const shared = context.client.sessions.at('checkout-slow');
    claims.push([await shared.claim('errors'), await shared.claim('errors')]);
    if (context.attempt === 1) throw new Error('the logs are away');
    return shared.release('errors');
  });
  const agents = await Promise.all(['ann', 'bob'].map((id) => agent(id, look).start(client)));
  expect(await client.result(await client.submit('look', {}, { retry: { base_ms: 1 } }))).toBe(true);
  expect(claims).toEqual([
    [true, false],
    [true, false],
  ]);
  for (const one of agents) await one.stop();
});

it('publishes each session event once', async () => {
  const evidence = [{ source: 'grafana' }];
  const guess = await session.post({ category: 'hypothesis', content: 'an index is missing', confidence: 0.4 });
  for (const _ of [1, 2]) await session.validate(guess, { holds: true, content: 'it is', confidence: 1, evidence });
  const fix = { type: 'modify', target: 'database', parameters: { add: 'index' } } as const;
  const { id, status } = await session.propose(fix);
  expect(status).toBe('proposed');
  await expect(session.finish(id)).rejects.toMatchObject({ code: 'ACTION_DECIDED' });
  await session.approve(id);
  for (const _ of [1, 2]) expect(await session.finish(id, { result: 'added' })).toMatchObject({ status: 'completed' });
  for (const _ of [1, 2]) await session.complete({ outcome: 'an index was missing', right: [guess, guess] });
  const about = { session: 'checkout-slow', agent: 'eve' };
  expect(events.filter(({ event }) => /^(session|agent[.]|finding|hypothesis)/.test(event))).toMatchObject([
    { event: 'session.started', ...about },
    { event: 'agent.collab.started', ...about },
    { event: 'finding.reported', ...about, finding: '1', category: 'hypothesis' },
    { event: 'hypothesis.proposed', ...about, finding: '1' },
    { event: 'finding.reported', ...about, finding: '2', category: 'conclusion' },
    { event: 'hypothesis.validated', ...about, finding: '1', holds: true },
    { event: 'agent.action.proposed', ...about, action: '1', requires_approval: true },
    { event: 'agent.action.completed', ...about, action: '1', status: 'completed' },
    { event: 'session.completed', ...about, findings: 2 },
    { event: 'agent.collab.ended', ...about },
  ]);
  expect(await session.read()).toMatchObject({ state: 'completed', outcome: 'an index was missing' });
});

it('remembers which agents were right in later sessions', async () => {
  const right = await session.post({ ...seen, confidence: 1 });
  await session.complete({ outcome: 'x', right: [right] });
  const next = await client.sessions.start('next');
  expect((await next.read()).confidence).toBe(0);
  await next.post({ ...seen, confidence: 0.6 });
  expect((await next.read()).confidence).toBeCloseTo(0.6, 6);
  const { expertise } = (await client.instance.ports.sessions.find('next'))!;
  expect(expertise.get('eve')).toEqual({ observation: { judged: 1, right: 1 } });
});

it('stores the JSON form of a value, also in memory', async () => {
  const [at, format] = [new Date(0), undefined];
  expect(await session.update(() => ({ at, format }))).toEqual({ at: '1970-01-01T00:00:00.000Z' });
  await session.post({ ...seen, evidence: [{ source: 'logs', result: { at, format } as never }] });
  const { id } = await session.propose({ type: 'query', target: 'logs', parameters: { at, format } as never });
  await session.finish(id, { result: { at, format } });
  const stored = { at: at.toISOString() };
  expect((await session.findings()).findings).toMatchObject([{ evidence: [{ result: stored }] }]);
  expect((await session.actions()).actions).toMatchObject([{ parameters: stored, result: stored }]);
  const thread = await client.threads.open('Times');
  expect((await thread.send('x', { metadata: { at, format } })).metadata).toEqual(stored);
});

it('rejects oversized input with a suggested fix', async () => {
  const evidence = Array.from({ length: 11 }, () => ({ source: 'x' }));
  await expect(session.post({ ...seen, evidence })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await expect(session.post({ ...seen, confidence: 1.1 })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  const large = [{ source: 'x', result: 'y'.repeat(70_000) }];
  await expect(session.post({ ...seen, evidence: large })).rejects.toThrow(
    /above the limit of 65536; store the data elsewhere/,
  );
  await expect(session.update(() => ({ large }))).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await expect(session.findings({ limit: 101 })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await expect(client.sessions.join('other')).rejects.toMatchObject({ code: 'SESSION_NOT_FOUND' });
  await expect(client.sessions.start('checkout-slow')).rejects.toMatchObject({ code: 'SESSION_EXISTS' });
  await expect(session.validate('7', { holds: true, ...seen, evidence: [] } as never)).rejects.toThrow(/evidence/);
  expect(named('finding.reported')).toEqual([]);
});
