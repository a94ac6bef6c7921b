// What shows that a service works, and which tasks an outage must spare. See outages.slow.test.ts for the plain cases.
import { capability, NonRetryableError, workflow } from 'muster';
import { storeReader } from '../../../../src/app/stores.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import { type Input, MINUTE, OutageWorld, WAYS, type Way } from './outage-world.js';

let fleet: OutageWorld;
beforeEach(async () => {
  fleet = await OutageWorld.open();
});
afterEach(() => fleet.close());

const task = (id: string) => fleet.world.client.task(id);
const call = (input: unknown) => fleet.call(input as Input);

/** Submits a task every ten seconds. */
async function trickle(count: number, n = 1): Promise<string[]> {
  const ids = [];
  while (ids.length < count) {
    ids.push(await fleet.submit({ n }));
    await fleet.world.advance(10_000);
  }
  return ids;
}

describe('without context.breaker()', () => {
  it.each([1, 9])('tasks that refuse their input do not end the outage of %i others', async (count) => {
    fleet.isDown = (ms) => ms < 2 * MINUTE;
    await fleet.join(
      capability('open-pr').handle((input) =>
        (input as unknown as Input).n < 0 ? Promise.reject(new NonRetryableError('no branch')) : call(input),
      ),
    );
    const ids = await fleet.submitMany(count);
    await trickle(11, -1);
    const states = (await fleet.world.client.instance.ports.breakers.list()).map(({ state }) => state?.state);
    expect(states).not.toContain('closed');
    expect(await fleet.ends(ids)).toEqual({ completed: count });
  });

  const callAfterSleep = workflow('open-pr', async (input, flow) => {
    await flow.step('prepare', () => 1);
    await flow.sleep('wait', 5000);
    await flow.step('open', () => call(input));
  });
  const sleepAfterCall = workflow('open-pr', async (input, flow) => {
    await flow.step('open', () => call(input));
    await flow.sleep('wait', (input as unknown as Input).n * 5000);
  });

  it('workflows that suspend do not end an outage', async () => {
    fleet.isDown = (ms) => ms < 3 * MINUTE;
    await fleet.join(callAfterSleep);
    const ids = await trickle(17);
    expect(await Promise.all(ids.map(task))).toMatchObject(ids.map(() => ({ failed_attempts: 0 })));
    expect(await fleet.ends(ids)).toEqual({ completed: 17 });
  });

  it('older workflows that wake and complete do not end an outage', async () => {
    fleet.isDown = (ms) => ms > 2000 && ms < 2 * MINUTE;
    await fleet.join(sleepAfterCall);
    await fleet.submitMany(12);
    await fleet.world.advance(3000);
    expect(await fleet.ends([await fleet.submit({ n: 1 })])).toEqual({ completed: 1 });
  });

  it.each([
    ['before', sleepAfterCall],
    ['after', callAfterSleep],
  ])('a bad input dies beside healthy workflows that call %s a sleep', async (_, offer) => {
    await fleet.join(offer);
    const id = await fleet.submit({ n: 1, isPoison: true });
    await trickle(3);
    expect(await fleet.ends([id], MINUTE)).toEqual({ dead: 1 });
  });
});

describe.each(Object.keys(WAYS) as Way[])('an undo, %s,', (way) => {
  const undone: string[] = [];

  /** Resolves to the compensation task. A workflow with a positive number completes. */
  async function compensate(options = {}, undoFirst: () => unknown = () => undone.push('first')): Promise<string> {
    undone.length = 0;
    await fleet.join(
      workflow('open-pr', async (input, flow) => {
        if ((input as unknown as Input).n > 0) return;
        await flow.step('first', () => 1, { undo: undoFirst });
        await flow.step('branch', () => 1, { undo: () => WAYS[way](() => call(input), flow.context) });
        throw new NonRetryableError('rejected');
      }),
    );
    return `${await fleet.submit({ n: 0 }, options)}.undo-1`;
  }

  it('outlasts an outage while other workflows complete', async () => {
    fleet.isDown = (ms) => ms < 5 * MINUTE;
    const id = await compensate();
    await trickle(12);
    expect(await task(id)).toMatchObject({ failed_attempts: 0, error: { code: 'OUTAGE_WAIT' } });
    expect(await fleet.ends([id])).toEqual({ completed: 1 });
    expect([undone, fleet.calls.filter(({ isOk }) => isOk).length]).toEqual([['first'], 1]);
  });

  it('outlasts an outage beside an undo that fails permanently', async () => {
    fleet.isDown = (ms) => ms < MINUTE;
    const id = await compensate({}, () => Promise.reject(new NonRetryableError('gone')));
    await fleet.world.advance(3 * MINUTE);
    expect(await task(id)).toMatchObject({ status: 'dead', error: { code: 'UNDO_INCOMPLETE' } });
    expect(fleet.calls.at(-1)).toMatchObject({ isOk: true });
  });

  it.each([{ max_outage_ms: MINUTE }, { max_attempts: 1 }, { never_retry: ['HTTP_503'] }])(
    'dies under the policy %j',
    async (retry) => {
      fleet.isDown = () => true;
      const id = await compensate({ retry });
      await fleet.world.advance(3 * MINUTE);
      expect(await task(id)).toMatchObject({ status: 'dead', error: { code: 'UNDO_INCOMPLETE' } });
    },
  );
});

describe('the overview', () => {
  const overview = async () => overviewOf(await new FleetReader().read(storeReader(fleet.world.client.instance)));

  it.each([
    [3, { kind: 'outage', count: 3, detail: expect.stringContaining('The forge is down') }],
    [9, { kind: 'breaker_open' }],
  ])('reports the outage of %i tasks once', async (count, need) => {
    fleet.isDown = (ms) => ms < MINUTE;
    await fleet.start('without context.breaker()');
    const ids = await fleet.submitMany(count);
    await fleet.world.advance(20_000);
    expect(await overview()).toMatchObject({ needs: [{ ...need, capability: 'open-pr' }], idle: [] });
    await fleet.ends(ids);
    expect((await overview()).needs).toEqual([]);
  });

  it.each([1, 120])('does not call a capability idle whose task retries in %i minutes', async (minutes) => {
    const error = Object.assign(new Error('busy'), { retryAfterMs: minutes * MINUTE });
    await fleet.join(capability('open-pr').handle(() => Promise.reject(error)));
    await fleet.submit({ n: 0 });
    await fleet.world.advance(20_000);
    expect(await overview()).toMatchObject({ needs: [], idle: [], capabilities: [{ capability: 'open-pr' }] });
  });
});

describe.each(Object.keys(WAYS) as Way[])('tasks with a single attempt, %s,', (way) => {
  const submit = () =>
    fleet.world.until(
      Promise.all(Array.from({ length: 40 }, (_, n) => fleet.submit({ n }, { retry: { max_attempts: 1 } }))),
    );

  it('wait for the end of an outage if they have not started', async () => {
    fleet.isDown = (ms) => ms < 30_000;
    const ids = await submit();
    await fleet.start(way);
    expect((await fleet.ends(ids)).dead).toBeLessThanOrEqual(11);
    expect(new Set(fleet.calls.map(({ n }) => n)).size).toBe(fleet.calls.length);
  });
});

it('tasks with a single attempt wait for a breaker that was already open', async () => {
  const { instance } = fleet.world.client;
  const order = { by: 'ann', reason: 'maintenance', rules: instance.breakers.rules };
  await instance.ports.breakers.open('forge', order);
  const ids = [];
  for (let n = 0; n < 40; n++) ids.push(await fleet.submit({ n }, { retry: { max_attempts: 1 } }));
  await fleet.start('under context.breaker()');
  await fleet.world.advance(30_000);
  await instance.ports.breakers.close('forge', order);
  const { dead = 0, completed } = await fleet.ends(ids);
  expect(dead).toBeLessThanOrEqual(11);
  expect(fleet.calls).toHaveLength(completed!);
});
