// Votes: agents vote in handlers, and people through HTTP, each under their own identity.

import { keysFor } from '../../../../src/app/catalog.js';
import { ApiKeys } from '../../../../src/core/access/api-keys.js';
import { Access } from '../../../../src/core/access/authenticator.js';
import { RedisKeyStore } from '../../../../src/core/access/redis-store.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { VirtualWorld } from '../../../core/virtual-world.js';
import { serving } from '../../../support/http.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open({ settings: { MUSTER_ACTOR: 'dora@desk' } });
});
afterEach(() => w.close());

/** An agent whose handler casts the ballot given in its input. */
const judge = capability('judge').handle(async (input, { client }) => {
  const { vote, choice } = input as { vote: string; choice: 'yes' | 'no' };
  await client.votes.cast(vote, { choice, reason: `${client.identity} has looked` });
});

it('agents vote under their own identities, and the client gets the result', async () => {
  await Promise.all([w.join('ann', judge), w.join('bob', judge)]);
  const vote = await w.client.votes.open('Merge #42?', { voters: ['ann', 'bob', 'cy'] });
  const result = w.client.votes.result(vote, { timeoutMs: 40_000 });
  for (const agent of ['ann', 'bob']) await w.client.request(agent, 'judge', { vote: vote.id, choice: 'yes' });
  expect(await result).toMatchObject({
    opened_by: 'dora@desk',
    decision: 'approved',
    yes: 2,
    no: 0,
    abstain: 0,
    silent: 1,
    ballots: [
      { voter: 'ann', choice: 'yes', reason: 'ann has looked' },
      { voter: 'bob', choice: 'yes', reason: 'bob has looked' },
    ],
  });
  await w.until('vote.ended', { vote: vote.id, decision: 'approved', silent: 1 });
  await expect(w.client.votes.cast(vote, { choice: 'no' })).rejects.toMatchObject({ code: 'NOT_A_VOTER' });
});

it('a handler that waits for a vote yields its slot to the handler that casts the ballot', async () => {
  const ask = capability('ask').handle(async (_, { client, once }) => {
    const vote = await once('vote', () => client.votes.open('Merge?', { voters: ['ann'] }));
    return (await client.votes.result(vote)).decision;
  });
  await w.join('ann', [ask, judge], { concurrency: 1 });
  const asked = await w.client.submit('ask');
  const { vote } = await w.until('vote.opened');
  await w.client.submit('judge', { vote, choice: 'yes' });
  expect(await w.client.result(asked)).toBe('approved');
});

it('requests ballots from agents, including for earlier votes, and retries after a failure', async () => {
  const early = await w.client.votes.open('Early?', { voters: ['ann'] });
  const idle = capability('idle').handle(() => null);
  const [ann, bob] = await Promise.all([w.join('ann', idle), w.join('bob', idle)]);
  const asked: string[] = [];
  const answering = await ann.client.votes.answer(async ({ question, id }) => {
    asked.push(question);
    return { choice: 'yes', reason: id };
  });
  expect(await w.client.votes.result(early)).toMatchObject({ decision: 'approved', ballots: [{ reason: early.id }] });
  const failing = await bob.client.votes.answer(() => {
    throw new Error('out of tokens');
  });
  const late = await w.client.votes.open('Late?', { voters: ['ann', 'bob'], quorum: 'unanimous' });
  await w.until('loop.failed', ({ error }) => error === 'out of tokens');
  failing.cancel();
  await bob.client.votes.answer(() => ({ choice: 'no' }));
  expect(await w.client.votes.result(late)).toMatchObject({ decision: 'rejected', no: 1 });
  answering.cancel();
  await w.client.votes.open('Too late?', { voters: ['ann'] });
  expect(asked).toEqual(['Early?', 'Late?']);
});

it('an agent is asked for every ballot, however many votes wait for it', async () => {
  const votes = await Promise.all(
    Array.from({ length: 150 }, (_, n) => w.client.votes.open(`Merge #${n}?`, { voters: ['ann'], timeoutMs: 600_000 })),
  );
  const ann = await w.join(
    'ann',
    capability('idle').handle(() => null),
  );
  await ann.client.votes.answer(() => ({ choice: 'yes' }));
  const ended = await Promise.all(votes.map((vote) => w.client.votes.result(vote)));
  expect(ended.filter(({ decision }) => decision !== 'approved')).toEqual([]);
});

it('a vote without enough ballots expires, whichever of two managers detects it', async () => {
  await Promise.all([w.manager(), w.manager()]);
  const vote = await w.client.votes.open('Deploy?', { voters: ['dora@desk', 'ann'], timeoutMs: 5000 });
  expect((await w.client.votes.waiting()).map(({ id }) => id)).toEqual([vote.id]);
  await w.client.votes.cast(vote, { choice: 'yes', confidence: 1 });
  expect(await w.client.votes.waiting()).toEqual([]);
  expect(await w.client.votes.result(vote)).toMatchObject({ decision: 'expired', yes: 1, silent: 1 });
  await w.until('vote.ended', { vote: vote.id });
  expect(w.seen('vote.ended')).toHaveLength(1);
});

it("a wait that times out reports the vote's deadline", async () => {
  const vote = await w.client.votes.open('Deploy?', { voters: ['ann'] });
  await expect(w.client.votes.result(vote, { timeoutMs: 20 })).rejects.toMatchObject({
    code: 'WAIT_TIMEOUT',
    message: expect.stringContaining(vote.closes_at),
  });
  const over = new AbortController();
  const result = w.client.votes.result(vote, over.signal);
  over.abort(new Error('no longer needed'));
  await expect(result).rejects.toThrow('no longer needed');
  await expect(w.client.votes.result('nothing')).rejects.toMatchObject({ code: 'VOTE_NOT_FOUND' });
});

it('over HTTP, the credentials determine the voter', async () => {
  const { ports, config } = w.client.instance;
  const store = new RedisKeyStore(w.redis, keysFor(config.MUSTER_PREFIX));
  const desk = new ApiKeys({ store, ...ports, actor: 'dora@desk' });
  const any = { label: 'test', capabilities: ['*'] };
  const [ann, ops] = await Promise.all([
    desk.create({ ...any, role: 'agent', agent: 'ann' }),
    desk.create({ label: 'test', role: 'operator' }),
  ]);
  w.followRealTime();
  const http = await serving(w.client, {
    authenticator: new Access({ keys: store, clock: ports.clock, open: 'always' }),
  });
  const as = (key: string) => ({ authorization: `Bearer ${key}` });
  const operator = `key:${ops.record.id}`;
  const spec = { question: 'Merge?', voters: ['ann', operator, 'dora@desk'], quorum: 'unanimous' };
  const path = '/api/v1/collaboration/votes';
  try {
    const open = () => http.ask(`POST ${path}`, { headers: { ...as(ops.key), 'idempotency-key': 'once' }, body: spec });
    const opened = await open();
    expect(opened).toMatchObject({ status: 201, body: { ...spec, opened_by: operator } });
    expect((await open()).body).toEqual(opened.body);
    const vote = `${path}/${opened.body.id}`;
    expect(opened.headers.get('location')).toBe(vote);
    expect((await http.ask(`GET ${vote}/result?wait=0`)).body).toEqual(opened.body);
    const waiting = await http.ask('GET /api/v1/collaboration/waiting-votes', { headers: as(ann.key) });
    expect(waiting.body.items).toEqual([opened.body]);

    const cast = (key: string | undefined, body: object) =>
      http.ask(`POST ${vote}/ballots`, { headers: key === undefined ? {} : as(key), body });
    expect(await cast(ann.key, { choice: 'yes' })).toMatchObject({ status: 204 });
    expect(await cast(ann.key, { choice: 'no' })).toMatchObject({ status: 409, body: { code: 'BALLOT_CAST' } });
    expect(await cast(ann.key, { choice: 'yes', voter: 'dora@desk' })).toMatchObject({ status: 422 });
    expect(await cast(ops.key, { choice: 'yes' })).toMatchObject({ status: 204 });
    const result = http.ask(`GET ${vote}/result`);
    // Without credentials, the caller is the user who runs the API server.
    expect(await cast(undefined, { choice: 'no', reason: 'not on a Friday' })).toMatchObject({ status: 204 });
    expect((await result).body).toMatchObject({ decision: 'rejected', yes: 2, no: 1 });
    expect((await http.ask(`GET ${path}?open=true`)).body.items).toEqual([]);
    const entries = await ports.journal.read({ limit: 100 });
    expect(entries.filter(({ action }) => action.startsWith('vote.'))).toMatchObject([
      { actor: operator, action: 'vote.open', object: opened.body.id },
      { actor: operator, action: 'vote.open', object: opened.body.id },
      { actor: operator, action: 'vote.cast' },
      { actor: 'dora@desk', action: 'vote.cast' },
    ]);
  } finally {
    await http.stop();
  }
});
