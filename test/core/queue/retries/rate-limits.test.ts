// Tasks and workflow steps that meet a provider's rate limit, in memory on a manual clock.
import { capability, NonRetryableError, RateLimitedError, RetryAfterError, workflow } from 'muster';
import {
  offer,
  outcome,
  replay,
  result,
  start,
  stopAgents,
  useManualWorld,
  why,
  world,
} from '../../worker/manual-workflows.js';

useManualWorld();

const MINUTE = 60_000;
const tooMany = () => new Response(null, { status: 429, headers: { 'retry-after': '60' } });

/** A provider that refuses the first calls. */
function provider(refusals: number, refusal: () => unknown = tooMany) {
  const calls: number[] = [];
  const call = () => {
    if (calls.push(world.clock.now()) <= refusals) throw refusal();
    return 'text';
  };
  const shortestGap = () => Math.min(...calls.slice(1).map((at, n) => at - calls[n]!));
  return { calls, call, shortestGap };
}

describe('a task', () => {
  it('waits for Retry-After, and uses no attempt', async () => {
    const model = provider(4);
    await offer(capability('ask', { retry: { max_attempts: 2 } }).handle(model.call));
    const id = await start('ask');
    expect(await why(id)).toMatchObject({ reason: 'rate_limited' });
    expect(await result(id)).toBe('text');
    expect(model.shortestGap()).toBeGreaterThanOrEqual(MINUTE);
    expect(await world.client.task(id)).toMatchObject({ failed_attempts: 0, rate_limited: 4 });
  });

  it('uses its attempts after max_rate_limited, and has the same allowance again after a replay', async () => {
    const model = provider(Number.POSITIVE_INFINITY);
    await offer(capability('ask', { retry: { max_attempts: 2, max_rate_limited: 3 } }).handle(model.call));
    const id = await start('ask');
    expect(await outcome(id)).toMatchObject({ reason: 'attempts_exhausted', error: { message: 'HTTP 429' } });
    expect(model.calls).toHaveLength(5);
    expect(model.shortestGap()).toBeGreaterThanOrEqual(MINUTE);
    await replay(id);
    await outcome(id);
    expect(model.calls).toHaveLength(10);
  });

  it('dies immediately if the wait would pass its deadline', async () => {
    await offer(capability('ask').handle(provider(1).call));
    const id = await start('ask', {}, { deadlineAt: new Date(world.clock.now() + 30_000) });
    expect(await world.client.task(id)).toMatchObject({ status: 'dead', reason: 'deadline' });
  });

  it('does not open the breaker of its capability', async () => {
    await offer(capability('ask', { breaker: { volume: 2 } }).handle(provider(10).call));
    await Promise.all(Array.from({ length: 10 }, () => world.client.submit('ask')));
    await world.advance(2000);
    expect(await world.client.instance.ports.breakers.list()).toEqual([]);
  });
});

describe('pausing a limit', () => {
  it.each([
    ['the policy', { pause_limit: 'model' }, tooMany],
    ['the error', {}, () => new RateLimitedError('slow down', { retryAfterMs: MINUTE, pauseLimit: 'model' })],
  ])('holds back the queued tasks of the limit that %s names', async (_, retry, refusal) => {
    const model = provider(1, refusal);
    await world.client.limits.set('model', { concurrency: 1 });
    const tasks = await Promise.all([1, 2, 3].map((n) => world.client.submit('ask', { n }, { limits: ['model'] })));
    await offer(capability('ask', { retry }).handle(model.call));
    for (const { id } of tasks) await result(id);
    expect(model.calls[1]! - model.calls[0]!).toBeGreaterThanOrEqual(MINUTE);
  });

  it.each([
    ['a limit that only the task names', tooMany],
    [
      'for an error that is no rate limit',
      () => Object.assign(new RetryAfterError('busy', MINUTE), { pauseLimit: 'acme' }),
    ],
    ['an invalid key', () => new RateLimitedError('slow down', { retryAfterMs: MINUTE, pauseLimit: 'no key' })],
  ])('does not pause %s', async (_, refusal) => {
    await offer(capability('ask').handle(provider(1, refusal).call));
    const refused = await start('ask', {}, { limits: ['acme'] });
    const next = await start('ask', {}, { limits: ['acme'] });
    expect(await world.client.task(refused)).toMatchObject({ status: 'retrying' });
    expect(await world.client.task(next)).toMatchObject({ status: 'completed' });
  });
});

describe('a workflow step', () => {
  const asking = (call: () => string, retry?: object) =>
    workflow(capability('report', { retry: { max_attempts: 2 } }), (_, flow) =>
      flow.step('ask', call, retry && { retry }),
    );

  it.each([
    ['with its own retries', { max_attempts: 2 }],
    ['without its own retries', undefined],
  ])('%s waits for Retry-After, and uses no attempt', async (_, retry) => {
    const model = provider(4);
    await offer(asking(model.call, retry));
    const id = await start('report');
    expect(await result(id)).toBe('text');
    expect(model.shortestGap()).toBeGreaterThanOrEqual(MINUTE);
    expect(await world.client.task(id)).toMatchObject({ failed_attempts: 0 });
  });

  it('is not repeated after a 429 if it has only one attempt', async () => {
    const model = provider(1);
    await offer(asking(model.call, { max_attempts: 1 }));
    expect(await outcome(await start('report'))).toMatchObject({ status: 'dead' });
    expect(model.calls).toHaveLength(1);
  });

  it('keeps its count on another agent, and its retries are not multiplied by those of the task', async () => {
    const model = provider(Number.POSITIVE_INFINITY);
    const report = asking(model.call, { max_attempts: 2, max_rate_limited: 3 });
    await offer(report);
    const id = await start('report');
    await world.advance(2 * MINUTE);
    await stopAgents();
    await offer(report);
    expect(await outcome(id)).toMatchObject({ status: 'dead' });
    expect(model.calls).toHaveLength(5);
  });

  it('pauses the limit that its policy names', async () => {
    await offer(
      asking(provider(1).call, { pause_limit: 'model' }),
      capability('ask').handle(() => 'text'),
    );
    await start('report');
    expect(await world.client.task(await start('ask', {}, { limits: ['model'] }))).toMatchObject({ status: 'limited' });
  });

  it('follows a delay, and is not retried after a final error', async () => {
    const errors = [new RetryAfterError('busy', MINUTE), new Error('wrapped', { cause: new NonRetryableError('no') })];
    const model = provider(2, () => errors.shift());
    await offer(asking(model.call, { max_attempts: 5 }));
    expect(await outcome(await start('report'))).toMatchObject({ reason: 'not_retryable' });
    expect(model.calls).toHaveLength(2);
    expect(model.shortestGap()).toBeGreaterThanOrEqual(MINUTE);
  });

  it('runs again after it has wrapped the error of an open breaker', async () => {
    const store = world.client.instance.ports.breakers;
    await store.open('bank', {
      by: 'ann',
      reason: 'maintenance',
      rules: world.client.instance.breakers.rules,
      forMs: MINUTE,
    });
    const pay = () =>
      world.client.breaker('bank', () => 'paid').catch((cause) => Promise.reject(new Error('while paying', { cause })));
    await offer(workflow(capability('order'), (_, flow) => flow.step('pay', pay)));
    const id = await start('order');
    await world.advance(3 * MINUTE);
    expect(await world.client.task(id)).toMatchObject({ status: 'completed', result: 'paid' });
  });
});
