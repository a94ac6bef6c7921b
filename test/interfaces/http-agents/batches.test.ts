// What lets an SDK over HTTP be fast and responsive: batched claims and results, waiting heartbeats, input validation,
// and the separate rate limit.
import * as fc from 'fast-check';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import type { Delivery } from '../../../src/base/bus/port.js';
import { RoundRobin, sourcesOf } from '../../../src/core/worker/intake/round-robin.js';
import { BatchFetcher } from '../../../src/interfaces/http-agents/batch-fetcher.js';
import { type Caller, serving } from '../../support/http.js';
import { HttpAgent } from '../../support/http-agent.js';

test('a batch has the messages that one get after another would return, and no others are fetched', async () => {
  const sources = sourcesOf('p', 'ann', ['a', 'b']);
  const depths = fc.array(fc.oneof(fc.constant(0), fc.nat(60)), {
    minLength: sources.length,
    maxLength: sources.length,
  });
  const property = fc.property(depths, fc.integer({ min: 1, max: 100 }), async (counts, max) => {
    const filled = () =>
      new Map(sources.map(({ queue }, i) => [queue, Array.from({ length: counts[i]! }, (_, n) => ({ queue, n }))]));
    const [model, queues] = [filled(), filled()];
    const turns = new RoundRobin(sources);
    const expected: object[] = [];
    while (expected.length < max) {
      const next = await turns.get(
        { get: async (queue) => model.get(queue)!.shift() },
        [true, true, true, true],
        new Set(),
      );
      if (next === undefined) break;
      expected.push(next);
    }
    const take = async (queue: string, count: number) => ({
      deliveries: queues.get(queue)!.splice(0, count) as unknown as Delivery[],
      remaining: queues.get(queue)!.length,
    });
    const fetcher = new BatchFetcher({ take }, new RoundRobin(sources));
    const fetched: object[] = [];
    for (let before = -1; fetched.length > before && fetched.length < max;) {
      before = fetched.length;
      fetched.push(...(await fetcher.next(max - before, new Set())));
    }
    expect(fetched).toEqual(expected);
    expect(queues).toEqual(model);
  });
  await fc.assert(property);
});

describe('over HTTP', () => {
  let client: Client;
  let http: Caller;
  let ann: HttpAgent;
  beforeEach(async () => {
    client = await connect({ memory: true, settings: { MUSTER_API_RATE: 2, MUSTER_LOG_LEVEL: 'silent' } });
    http = await serving(client);
    ann = new HttpAgent(http.api.url, 'ann');
    await ann.register([], { capabilities: [{ name: 'mill', parameters: { sacks: 'int' } }] });
  });
  afterEach(async () => {
    await http.stop();
    await client.close();
  });
  const submit = (sacks: unknown = 1) => client.submit('mill', { sacks }, { retry: { max_attempts: 1 } });

  test('an invalid input fails its task, unless the agent validates inputs itself', async () => {
    const [invalid, valid] = [await submit('seven'), await submit()];
    expect((await ann.one()).id).toBe(valid.id);
    expect(await client.outcome(invalid.id)).toMatchObject({
      reason: 'invalid_input',
      error: { message: expect.stringContaining('sacks must be integer') },
    });
    await submit('seven');
    expect((await ann.one({ validate_input: false })).parameters).toEqual({ sacks: 'seven' });
  });

  test('claims from a deep backlog return each task once, the urgent ones first', async () => {
    const submitAll = async (count: number, priority: 'P0' | 'P2') => {
      const ids = [];
      for (let i = 0; i < count; i++) ids.push((await client.submit('mill', { sacks: i }, { priority })).id);
      return ids;
    };
    const [usual, urgent] = [await submitAll(250, 'P2'), await submitAll(3, 'P0')];
    const claims = [await ann.claim({ max: 100 }), await ann.claim({ max: 100 }), await ann.claim({ max: 100 })];
    expect(claims.map((tasks) => tasks.length)).toEqual([100, 100, 53]);
    expect(claims.flat().map(({ id }) => id)).toEqual([...urgent, ...usual]);
  });

  test('each entry of a batch of results is applied or refused independently', async () => {
    const held = [];
    for (let i = 0; i < 5; i++) held.push(await submit().then(() => ann.one()));
    const error = { code: 'WET', message: 'The oats are wet.' };
    const ends = [
      { end: 'complete', output: 7 },
      { end: 'complete', token: 0 },
      { end: 'fail', error },
      { end: 'timeout', error },
      { end: 'release' },
    ];
    const results = held.map(({ id, token }, i) => ({ task_id: id, token, ...ends[i] }));
    expect((await ann.post('/agents/ann/results', { results })).body.refused).toMatchObject([
      { index: 1, code: 'LEASE_LOST' },
    ]);
    expect(await Promise.all(held.map(({ id }) => client.task(id)))).toMatchObject([
      { status: 'completed', result: 7 },
      { status: 'running' },
      { status: 'dead', reason: 'attempts_exhausted' },
      { status: 'dead', reason: 'timeout' },
      { status: expect.stringMatching(/ready|dispatched/), failed_attempts: 0 },
    ]);
    expect((await ann.post('/agents/ann/results', { results: results.slice(0, 1) })).body.refused).toEqual([]);
  });

  test('a waiting heartbeat reports the cancellation of a task that was claimed during the wait', async () => {
    const beat = ann.post('/agents/ann/heartbeat', { holding: [], wait_seconds: 60 });
    await submit();
    await ann.beat();
    const { id } = await ann.one();
    await client.cancel(id);
    expect((await beat).body.lost).toEqual([id]);
  });

  test('a claim for no tasks releases those that the agent does not list', async () => {
    const [kept, unread] = [await submit().then(() => ann.one()), await submit().then(() => ann.one())];
    ann.holding.delete(unread.id);
    expect(await ann.claim({ max: 0 })).toEqual([]);
    expect((await client.task(kept.id))?.status).toBe('running');
    expect(await client.task(unread.id)).toMatchObject({
      status: expect.stringMatching(/ready|dispatched/),
      lost_attempts: 0,
    });
  });

  test('heartbeats and results are accepted after the rate limit refuses other calls', async () => {
    await http.ask('GET /api/v1/tasks');
    expect((await http.ask('GET /api/v1/tasks')).status).toBe(429);
    await submit();
    expect((await ann.say('complete', await ann.one())).status).toBe(204);
    expect((await ann.beat()).status).toBe(200);
  });
});
