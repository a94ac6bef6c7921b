// Waiting for results with a timeout, and notices about tasks that no agent can take. Runs in memory.
import { randomBytes } from 'node:crypto';
import { getEventListeners } from 'node:events';
import type { EventRecord } from '../../../src/app/catalog.js';
import { agent, type Client, capability, connect, type RunningAgent } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

let client: Client;
let http: Caller;
let ann: RunningAgent;
const told: EventRecord[] = [];
beforeAll(async () => {
  const settings = { MUSTER_PREFIX: `t-${randomBytes(6).toString('hex')}`, MUSTER_LOG_LEVEL: 'error' };
  client = await connect({ memory: true, settings });
  http = await serving(client);
  ann = await agent(
    'ann',
    capability('greet').handle(() => 'hello'),
  ).start(client);
});
afterAll(async () => {
  await ann.stop();
  await http.stop();
  await client.close();
});

describe('result(), outcome() and runOutcome()', () => {
  it("reject at their timeout, and report the task's state", async () => {
    const { id } = await client.submit('gret');
    const run = await client.run({ tasks: [{ capability: 'gret' }] });
    for (const waiting of [
      client.result(id, { timeoutMs: 5 }),
      client.outcome(id, { timeoutMs: 5 }),
      client.runOutcome(run.id, { timeoutMs: 5 }),
    ])
      await expect(waiting).rejects.toMatchObject({
        code: 'WAIT_TIMEOUT',
        message: expect.stringMatching(
          /did not finish within 5 ms and is still in progress\. Queued for .*no agent offers 'gret' \(similar: 'greet'\)/,
        ),
      });
  });

  it('reject with the reason of a signal, given alone or as an option', async () => {
    const { id } = await client.submit('gret');
    for (const how of [(signal: AbortSignal) => signal, (signal: AbortSignal) => ({ signal, timeoutMs: 60_000 })]) {
      const over = new AbortController();
      const waiting = [client.result(id, how(over.signal)), client.outcome(id, how(over.signal))];
      over.abort(new Error('enough'));
      for (const one of waiting) await expect(one).rejects.toThrow('enough');
      await expect(client.outcome(id, how(over.signal))).rejects.toThrow('enough');
    }
  });

  it('share one listener per signal, because Node warns above ten', async () => {
    const over = new AbortController();
    const { id } = await client.submit('gret');
    const waiting = Array.from({ length: 12 }, () => client.outcome(id, { signal: over.signal, timeoutMs: 60_000 }));
    const listeners = getEventListeners(over.signal, 'abort').length;
    over.abort(new Error('enough'));
    const ends = await Promise.allSettled(waiting);
    expect(ends).toEqual(waiting.map(() => ({ status: 'rejected', reason: over.signal.reason })));
    expect(listeners).toBe(1);
  });

  it('return the result within the timeout', async () => {
    const task = await client.submit('greet');
    expect(await client.result(task, { timeoutMs: 20_000 })).toBe('hello');
  });

  it.each([{ timeout: 5 }, { timeoutMs: -1 }, { timeoutMs: '5s' }, { signal: 'SIGTERM' }])(
    'reject %j, naming the field',
    async (options) => {
      const waiting = client.outcome('a', options as never);
      await expect(waiting).rejects.toMatchObject({ code: 'INVALID_INPUT' });
      await expect(waiting).rejects.toThrow(Object.keys(options)[0]);
    },
  );
});

it('requests share one listener on a signal, too', async () => {
  const over = new AbortController();
  const counts: number[] = [];
  const count = capability('count').handle(async () => {
    counts.push(getEventListeners(over.signal, 'abort').length);
    await eventually(
      () => counts,
      (seen) => seen.length === 12,
    );
  });
  const counter = await agent('counter', count).start(client);
  await eventually(
    () => client.agents({ capabilities: ['count'] }),
    (found) => found.length === 1,
  );
  const asked = Array.from({ length: 12 }, () => client.request('any', 'count', {}, { signal: over.signal }));
  await Promise.all(asked);
  await counter.stop();
  expect(Math.max(...counts)).toBe(1);
});

describe('an unoffered capability', () => {
  it('produces a notice in an HTTP response header', async () => {
    const misspelt = await http.ask('POST /api/v1/tasks', { body: { capability: 'gret' } });
    expect(misspelt.headers.get('muster-notice')).toBe(
      "No agent offers 'gret': its tasks wait until one does. Did you mean 'greet'?",
    );
    const run = await http.ask('POST /api/v1/runs', {
      body: { tasks: [{ capability: 'greet' }, { capability: 'x' }] },
    });
    expect(run.headers.get('muster-notice')).toContain("No agent offers 'x'");
    const known = await http.ask('POST /api/v1/tasks', { body: { capability: 'greet' } });
    expect(known.headers.get('muster-notice')).toBeNull();
  });

  it('is reported with the offered capabilities when a request fails', async () => {
    for (const asked of [
      client.request('any', 'gret'),
      client.request('gret', 'greet'),
      client.request('anne', 'greet'),
    ])
      await expect(asked).rejects.toThrow(/no agent offers it \(but '(greet|ann)'\)/);
  });

  it('causes one warning in the submitting process, even if it exits immediately', async () => {
    const settings = { MUSTER_PREFIX: client.instance.config.MUSTER_PREFIX };
    const stay = await connect({ memory: true, settings });
    stay.instance.emitter.on(
      (event) => void told.push(event),
      (event) => event === 'task.unoffered',
    );
    for (let i = 0; i < 3; i++) await stay.submit('gret');
    await stay.submit('greet');
    await eventually(
      () => told.length,
      (count) => count > 0,
    );
    const { id } = await stay.submit('deploi');
    await stay.close();
    expect(told).toMatchObject([
      { event: 'task.unoffered', capability: 'gret', alike: ['greet'] },
      { event: 'task.unoffered', capability: 'deploi', task: id, alike: [] },
    ]);
  });
});
