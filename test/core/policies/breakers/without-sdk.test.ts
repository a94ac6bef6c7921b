// A capability fails on agents that do not use the SDK: HTTP agents, whose attempts any API server or manager settles,
// and bus-only agents. Their failures count like any other, and breakers withhold tasks from them where possible.

import { capability } from '../../../../src/core/worker/capability.js';
import { startAmqpAgent } from '../../../support/amqp-agent.js';
import { type Caller, serving } from '../../../support/http.js';
import { type Held, HttpAgent } from '../../../support/http-agent.js';
import { VirtualWorld } from '../../virtual-world.js';

const SETTINGS = {
  MUSTER_BREAKER_VOLUME: 6,
  MUSTER_BREAKER_WINDOW_MS: 20_000,
  MUSTER_BREAKER_OPEN_MS: 500,
  MUSTER_BREAKER_MAX_OPEN_MS: 1000,
};
const FLEET = 'capability:mill';
const ERROR = { code: 'WET', message: 'The oats are wet.' };
const RETRY = { base_ms: 20, max_attempts: 30 };

let w: VirtualWorld;
let apis: Caller[];
beforeEach(async () => {
  w = await VirtualWorld.open({ settings: SETTINGS });
  await w.manager();
  w.followRealTime();
  apis = [await serving(w.client), await serving(await w.connect('api'))];
});
afterEach(async () => {
  for (const api of apis) await api.stop();
  await w.close();
});

async function overHttp(id: string, more: object = {}): Promise<HttpAgent> {
  const agent = new HttpAgent(
    apis.map(({ api }) => api.url),
    id,
  );
  expect((await agent.register(['mill'], more)).status).toBe(201);
  return agent;
}
/** Reports through the other API server. */
function elsewhere(agent: HttpAgent): HttpAgent {
  const other = new HttpAgent([...agent.urls].reverse(), agent.id);
  return other;
}
const submitMany = (count: number, options: object = {}) =>
  Promise.all(Array.from({ length: count }, (_, i) => w.client.submit('mill', { i }, { retry: RETRY, ...options })));
const agentOfId = async (id: string) => (await w.client.instance.ports.agents.find(id))!;

/** Runs the given number of attempts, one per task, alternating between the API servers. */
async function failMany(agent: HttpAgent, count: number): Promise<void> {
  const says = [agent, elsewhere(agent)];
  for (let n = 0; n < count; n++) {
    const held = await agent.one();
    await says[n % 2]!.say('fail', held, { error: ERROR });
    agent.holding.delete(held.id);
  }
}
async function opened(agent: HttpAgent): Promise<void> {
  await failMany(agent, SETTINGS.MUSTER_BREAKER_VOLUME);
  await w.until('breaker.opened', { breaker: FLEET });
}

it('a failing HTTP agent seen by two API servers gets only one probe task, and resumes when it succeeds', async () => {
  const agent = await overHttp('ann');
  const tasks = await submitMany(12);
  await opened(agent);
  expect(w.seen('breaker.opened', { breaker: FLEET })[0]).toMatchObject({ trips: 1, error: 'WET: The oats are wet.' });
  // The probe fails at the other API server, and the breaker reopens.
  const tried = await agent.one({ wait_seconds: 20, max: 10 });
  expect(w.seen('breaker.half_opened', { breaker: FLEET })).toHaveLength(1);
  expect(await elsewhere(agent).claim({ wait_seconds: 0, max: 10, holding: [tried.id] })).toEqual([]);
  await elsewhere(agent).say('fail', tried, { error: ERROR });
  agent.holding.delete(tried.id);
  await w.until('breaker.opened', ({ breaker, trips }) => breaker === FLEET && trips === 2);
  const again = await agent.one({ wait_seconds: 20, max: 10 });
  await elsewhere(agent).say('complete', again, { output: 'flour' });
  agent.holding.delete(again.id);
  await w.until('breaker.closed', { breaker: FLEET });
  agent.work(() => 'flour', { max: 5 });
  const outcomes = await Promise.all(tasks.map((task) => w.client.outcome(task)));
  expect(outcomes.filter(({ status }) => status !== 'completed')).toEqual([]);
  await agent.stop();
});

it('excludes only a failing HTTP agent, not an SDK agent, and shows that in its record', async () => {
  const good = capability('mill').handle(async () => {
    await w.until('breaker.opened', { breaker: 'mill@bad' });
    return 'good';
  });
  await w.join('good', good, { concurrency: 1 });
  const bad = await overHttp('bad');
  const tasks = await submitMany(100);
  await failMany(bad, SETTINGS.MUSTER_BREAKER_VOLUME);
  await w.until('breaker.opened', { breaker: 'mill@bad' });
  expect(
    await w.eventually(
      () => agentOfId('bad'),
      ({ open_breakers }) => open_breakers !== undefined,
    ),
  ).toMatchObject({
    kind: 'http',
    open_breakers: ['mill'],
  });
  const outcomes = await Promise.all(tasks.map((task) => w.client.outcome(task)));
  expect(outcomes.map(({ output }) => output)).toEqual(tasks.map(() => 'good'));
  expect(w.seen('breaker.opened', { breaker: FLEET })).toEqual([]);
});

it('a task that an HTTP agent claims just as its breaker opens goes to another agent, without waiting for the probe', async () => {
  const bad = await overHttp('bad');
  const { breakers, emitter } = w.client.instance;
  const stop = emitter.on(({ event }) => {
    if (event !== 'task.started') return;
    stop();
    const since = breakers.known.now();
    breakers.known.presume('mill@bad', {
      state: 'open',
      version: 1,
      since,
      trips: 1,
      tryAt: since + 6e5,
      by: 'api',
      rules: breakers.rules,
    });
  });
  const task = await w.client.submit('mill');
  expect(await bad.claim({ wait_seconds: 1 })).toEqual([]);
  expect(breakers.known.isOpen('mill@bad')).toBe(true);
  expect((await w.client.task(task.id))?.status).not.toBe('retrying');
  await w.join(
    'good',
    capability('mill').handle(() => 'good'),
  );
  expect(await w.client.result(task)).toBe('good');
});

it('an addressed task waits for the breaker, and can be the probe', async () => {
  const agent = await overHttp('ann');
  const tasks = await submitMany(8, { assignedTo: 'ann' });
  await opened(agent);
  // The agent claims several tasks per call. While one probes, the others must wait even if the open duration is over.
  agent.work(() => 'flour', { max: 4 });
  const outcomes = await Promise.all(tasks.map((task) => w.client.outcome(task)));
  expect(outcomes.map(({ output }) => output)).toEqual(tasks.map(() => 'flour'));
  expect(w.seen('breaker.closed', { breaker: FLEET })).toHaveLength(1);
  await agent.stop();
});

it('releases the probe when its task is cancelled, and probes with another task', async () => {
  const agent = await overHttp('ann');
  const tasks = await submitMany(8);
  await opened(agent);
  const tried = await agent.one({ wait_seconds: 20 });
  await w.client.cancel(tried.id);
  agent.holding.clear();
  agent.work(() => 'flour');
  const others = tasks.filter(({ id }) => id !== tried.id);
  const outcomes = await Promise.all(others.map((task) => w.client.outcome(task)));
  expect(outcomes.map(({ output }) => output)).toEqual(others.map(() => 'flour'));
  await agent.stop();
});

it('passes over the messages of cancelled tasks within one probe', async () => {
  const agent = await overHttp('ann');
  const stale = await submitMany(40);
  await opened(agent);
  await Promise.all(stale.map(({ id }) => w.client.cancel(id)));
  const [live] = await submitMany(1);
  expect((await agent.one({ wait_seconds: 20 })).id).toBe(live!.id);
  // A probe for each message would be more than 30. A slow machine may need a few.
  expect(w.seen('breaker.half_opened', { breaker: FLEET }).length).toBeLessThan(5);
});

it('counts attempts that a manager times out, using the rules in the agent card', async () => {
  const capabilities = [{ name: 'mill', breaker: { volume: 2, open_ms: 60_000, max_open_ms: 60_000 } }];
  const agent = await overHttp('ann', { capabilities });
  await submitMany(3, { timeoutMs: 50 });
  for (let n = 0; n < 2; n++) await agent.one();
  const { error, tried_in_ms } = await w.until('breaker.opened', { breaker: FLEET });
  expect(error).toMatch(/^TIMED_OUT: /);
  expect(tried_in_ms).toBeGreaterThan(30_000);
});

it('does not open for a single bad task, invalid input, or a card that disables the breaker', async () => {
  const agent = await overHttp('ann');
  const fails = async (held: Held, code: string): Promise<void> => {
    await agent.say('fail', held, { error: { code, message: 'No.' }, retryable: code !== 'INVALID_INPUT' });
  };
  const [one] = await submitMany(1, { retry: { base_ms: 1, cap_ms: 2, max_attempts: 10 } });
  for (let n = 0; n < 10; n++) await fails(await agent.one(), 'WET');
  expect(await w.client.outcome(one!)).toMatchObject({ status: 'dead' });
  await submitMany(8);
  for (let n = 0; n < 8; n++) await fails(await agent.one(), 'INVALID_INPUT');
  await agent.register(['mill'], { capabilities: [{ name: 'mill', breaker: false }] });
  await submitMany(8, { retry: { max_attempts: 1 } });
  for (let n = 0; n < 8; n++) await fails(await agent.one(), 'WET');
  expect(w.seen('breaker.opened')).toEqual([]);
});

describe('with a bus-only agent', () => {
  let agent: { kill(): Promise<void> };
  // Must run before its queues are removed.
  afterEach(() => agent.kill());

  /** Consumes tasks and reports the result of `end` for each. */
  async function works(end: () => object): Promise<void> {
    const { bus, clock } = (await w.connect()).instance.ports;
    const capability = { name: 'mill' };
    agent = await startAmqpAgent({ bus, clock, prefix: w.prefix, id: 'pika', capability, work: async () => end() });
  }

  it('counts its reports, and treats its first task after the wait as the probe', async () => {
    let dry = false;
    await works(() => (dry ? { type: 'task.completed', output: 'flour' } : { type: 'task.failed', error: ERROR }));
    const tasks = await submitMany(8, { retry: { base_ms: 100, max_attempts: 50 } });
    await w.until('breaker.opened', { breaker: FLEET });
    expect(
      await w.eventually(
        () => agentOfId('pika'),
        ({ kind }) => kind === 'bus',
      ),
    ).toMatchObject({ kind: 'bus' });
    await w.until('breaker.opened', ({ breaker, trips }) => breaker === FLEET && trips === 2);
    dry = true;
    while (w.seen('breaker.closed', { breaker: FLEET }).length === 0)
      await w.client.result(await w.client.submit('mill'));
    const outcomes = await Promise.all(tasks.map((task) => w.client.outcome(task)));
    expect(outcomes.map(({ output }) => output)).toEqual(tasks.map(() => 'flour'));
  });

  it('its failures exclude only itself', async () => {
    await works(() => ({ type: 'task.failed', error: ERROR }));
    const good = capability('mill').handle(async () => {
      await w.until('breaker.opened', { breaker: 'mill@pika' });
      return 'good';
    });
    await w.join('good', good, { concurrency: 1 });
    await submitMany(60);
    await w.until('breaker.opened', { breaker: 'mill@pika' });
    expect(
      await w.eventually(
        () => agentOfId('pika'),
        ({ open_breakers }) => open_breakers !== undefined,
      ),
    ).toMatchObject({ open_breakers: ['mill'] });
    expect(w.seen('breaker.opened', { breaker: FLEET })).toEqual([]);
  });
});
