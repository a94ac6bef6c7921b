// Retry policies: by error code, per task and per capability, for SDK agents and bus-only agents.

import { capability } from '../../../src/core/worker/capability.js';
import { startAmqpAgent } from '../../support/amqp-agent.js';
import { VirtualWorld } from '../virtual-world.js';

const HOUR_MS = 3_600_000;

let w: VirtualWorld;
beforeAll(async () => {
  // Each wait is half of its maximum.
  w = await VirtualWorld.open({ random: () => 0.5 });
  await w.manager();
});
afterAll(() => w.close());

const failing = (code: string, retryable?: boolean) => () => {
  throw Object.assign(new Error(`failed with ${code}`), { code, retryable });
};

describe('the policy of a capability', () => {
  it("applies to a task without a policy, and is overridden field by field by the task's policy", async () => {
    const policy = { max_attempts: 2, base_ms: 5, never_retry: ['GONE'] };
    await w.join('careful', capability('careful', { retry: policy }).handle(failing('BUSY')));
    const plain = await w.client.submit('careful', {});
    expect(await w.client.outcome(plain)).toMatchObject({ reason: 'attempts_exhausted', attempt: 2 });
    expect(await w.client.task(plain)).toMatchObject({ failed_attempts: 2, max_attempts: 2 });
    const own = await w.client.submit('careful', {}, { retry: { max_attempts: 3, never_retry: [] } });
    expect(await w.client.outcome(own)).toMatchObject({ reason: 'attempts_exhausted', attempt: 3 });
    const strict = await w.client.submit('careful', {}, { retry: { never_retry: ['BUSY'] } });
    expect(await w.client.outcome(strict)).toMatchObject({ reason: 'not_retryable', attempt: 1 });
  });

  it('is rejected if invalid', () => {
    expect(() => capability('odd', { retry: { max_attempts: 0 } })).toThrow(/max_attempts/);
    expect(() => capability('odd', { retry: { retry_on: [''] } })).toThrow(/retry_on/);
    expect(() => capability('odd', { retry: { backoff: 1 } as never })).toThrow(/backoff/);
  });
});

it('retries a non-retryable error that the task lists, up to the attempt limit', async () => {
  await w.join('finalist', capability('finalise').handle(failing('FINAL', false)));
  const retry = { max_attempts: 2, base_ms: 5, retry_on: ['FINAL'] };
  const task = await w.client.submit('finalise', {}, { retry });
  expect(await w.client.outcome(task)).toMatchObject({
    reason: 'attempts_exhausted',
    attempt: 2,
    error: { code: 'FINAL' },
  });
});

it('does not wait for a retry that would start after the deadline', async () => {
  await w.join('latecomer', capability('come-late').handle(failing('BUSY')));
  const deadlineAt = new Date(w.clock.now() + 600_000);
  const retry = { base_ms: 86_400_000, cap_ms: 86_400_000 };
  const task = await w.client.submit('come-late', {}, { deadlineAt, retry });
  const outcome = await w.client.outcome(task);
  expect(w.clock.now()).toBeLessThan(deadlineAt.getTime());
  expect(outcome).toMatchObject({ status: 'dead', reason: 'deadline', attempt: 1, error: { code: 'BUSY' } });
});

it("checks a retry against the deadline by the store's clock, even if the agent's clock is an hour fast", async () => {
  const retry = { max_attempts: 2, base_ms: 5, cap_ms: 5 };
  const deadlineAt = new Date(w.clock.now() + 600_000);
  const task = await w.client.submit('tell-time', {}, { deadlineAt, retry });
  let tries = 0;
  const handler = () => {
    tries += 1;
    if (tries === 1) throw new Error('busy');
    return 'done';
  };
  await w.join('fast', capability('tell-time').handle(handler), {}, {}, HOUR_MS);
  const outcome = await w.client.outcome(task);
  expect(outcome).toMatchObject({ status: 'completed', attempt: 2 });
});

it('an agent whose clock is an hour fast starts a directly assigned task that has a deadline', async () => {
  await w.join(
    'early',
    capability('be-early').handle(() => 'done'),
    {},
    {},
    HOUR_MS,
  );
  await w.assigns('early', 'be-early');
  const deadlineAt = new Date(w.clock.now() + 600_000);
  const outcome = await w.client.outcome(await w.client.submit('be-early', {}, { deadlineAt }));
  expect(outcome).toMatchObject({ status: 'completed', attempt: 1 });
});

describe('a bus-only agent', () => {
  it("has its card's policy applied to the failures that it reports", async () => {
    const agent = await startAmqpAgent({
      ...(await w.connect()).instance.ports,
      prefix: w.prefix,
      id: 'guest',
      capability: { name: 'guest-work', retry: { never_retry: ['GONE'] } },
      work: async () => ({ error: { code: 'GONE', message: 'it is gone' } }),
    });
    const task = await w.client.submit('guest-work', {});
    expect(await w.client.outcome(task)).toMatchObject({ status: 'dead', reason: 'not_retryable', attempt: 1 });
    await agent.stop();
  });
});
