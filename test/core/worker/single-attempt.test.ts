// With `max_attempts: 1`, an interruption never repeats an effect.
import { type Context, capability, RateLimitedError, workflow } from 'muster';
import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import { HOUR, offer, outcome, replay, result, start, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

const retry = { max_attempts: 1 };
const INTERRUPTED = { status: 'dead', error: { code: 'INTERRUPTED', message: expect.stringContaining('dlq replay') } };

/** Its first call lasts until the agent stops. */
const transferring = () =>
  jest
    .fn(async (_: Pick<Context, 'signal'>) => 'paid')
    .mockImplementationOnce(({ signal }) => new Promise((_, reject) => signal.addEventListener('abort', reject)));

it.each([
  ['capability', { retry }, {}],
  ['task', {}, { retry }],
])('an interrupted handler with the policy of its %s runs again only in a replay', async (_, offered, submitted) => {
  const transfer = transferring();
  const pay = capability('pay', offered).handle((_, context) => transfer(context));
  await offer(pay);
  const id = await start('pay', {}, submitted);
  await stopAgents();
  await offer(pay);
  expect(await outcome(id)).toMatchObject(INTERRUPTED);
  expect(transfer).toHaveBeenCalledTimes(1);
  await world.advance(5000);
  expect((await world.until(world.client.deadLetters.list({}))).items).toMatchObject([{ task: id, attempts: 1 }]);
  await replay(id);
  expect(await result(id)).toBe('paid');
});

it('an outage after the effect does not repeat it, and is the cause of the dead letter', async () => {
  const pay = jest.fn(() => Promise.reject(StoreUnavailable('the connection was lost')));
  await offer(capability('pay', { retry }).handle(pay));
  const { error } = await outcome(await start('pay'));
  expect(error).toMatchObject({ code: 'INTERRUPTED', cause: { code: 'STORE_UNAVAILABLE' } });
  expect(pay).toHaveBeenCalledTimes(1);
});

it('a handler continues after its waits, a rate limit and a handoff', async () => {
  const call = jest.fn().mockRejectedValueOnce(new RateLimitedError('Slow down'));
  const offers = [
    capability('triage', { retry }).handle(async (_, context) => {
      await call();
      await context.sleep('cool off', HOUR);
      return context.handOff('pay', { reason: 'a payment' });
    }),
    capability('pay', { retry }).handle(() => 'paid'),
  ];
  await offer(...offers);
  const id = await start('triage');
  await world.advance(2 * HOUR);
  expect(await result(id)).toBe('paid');
});

it.each([
  ['finishes while its agent drains', 3000, { status: 'completed' }],
  ['is interrupted if it outlasts the drain', HOUR, INTERRUPTED],
])('a handler that waits %s', async (_, ms, expected) => {
  const charge = jest.fn();
  const order = capability('order', { retry }).handle((_, context) => {
    charge();
    return context.sleep('cool off', ms);
  });
  await offer(order);
  const id = await start('order');
  await stopAgents();
  await offer(order);
  expect(await outcome(id)).toMatchObject(expected);
  expect(charge).toHaveBeenCalledTimes(1);
});

it('a workflow with one attempt resumes from its recorded steps', async () => {
  const [reserve, transfer] = [jest.fn(), transferring()];
  const order = workflow(capability('order', { retry }), async (_, flow) => {
    await flow.step('reserve', () => void reserve());
    return flow.step('pay', () => transfer(flow.context));
  });
  await offer(order);
  const id = await start('order');
  await stopAgents();
  await offer(order);
  expect(await result(id)).toBe('paid');
  expect(reserve).toHaveBeenCalledTimes(1);
});

it.each([false, true])('an interrupted step with one attempt fails instead of running again; undo: %s', async (has) => {
  const [transfer, undo] = [transferring(), jest.fn()];
  const order = workflow('order', (_, flow) =>
    flow.step('pay', () => transfer(flow.context), { retry, ...(has && { undo }) }),
  );
  await offer(order);
  const id = await start('order');
  await stopAgents();
  await offer(order);
  expect(await outcome(id)).toMatchObject(INTERRUPTED);
  await world.advance(10_000);
  expect([transfer.mock.calls.length, undo.mock.calls.length]).toEqual([1, Number(has)]);
  await replay(id);
  expect(await result(id)).toBe('paid');
});

it('a step with one attempt continues after a wait in its code', async () => {
  const order = workflow('order', (_, flow) =>
    flow.step('pay', () => flow.context.sleep('cool off', 90_000).then(() => 'paid'), { retry }),
  );
  await offer(order);
  const id = await start('order');
  await stopAgents();
  await offer(order);
  expect(await result(id)).toBe('paid');
});
