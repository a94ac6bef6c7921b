// With default options, an outage costs a task no attempts, and a bad input still dies. outages.full.test.ts has larger
// backlogs.
import { capability, workflow } from 'muster';
import { storeReader } from '../../../../src/app/stores.js';
import { explain } from '../../../../src/modules/views/why/read.js';
import { CAPABILITY, Fleet, KINDS } from '../../../support/three-agents.js';
import { describeOutages, type Input, MINUTE, OutageWorld, unavailable, WAYS, type Way } from './outage-world.js';

describeOutages([
  [1, 1800, 1],
  [3, 75, 1],
  [9, 5, 1],
  [100, 300, 3],
]);

let fleet: OutageWorld;
const task = (id: string) => fleet.world.client.task(id);
const callsOf = (n: number) => fleet.calls.filter((call) => call.n === n).length;

describe('with the SDK', () => {
  beforeEach(async () => {
    fleet = await OutageWorld.open();
  });
  afterEach(() => fleet.close());

  describe.each(Object.keys(WAYS) as Way[])('%s', (way) => {
    beforeEach(() => fleet.start(way));

    it.each([3, 12])('a bad input among %i tasks dies within a minute, and opens nothing', async (count) => {
      const ids = await fleet.submitMany(count, 0, (n) => n === 1);
      expect(await fleet.ends(ids, MINUTE)).toEqual({ completed: count - 1, dead: 1 });
      expect(await task(ids[1]!)).toMatchObject({ reason: 'attempts_exhausted', failed_attempts: 3 });
      expect(await fleet.opened()).toEqual([]);
    });

    it('many bad inputs among good ones open nothing when only they remain', async () => {
      const ids = await fleet.submitMany(60, 0, (n) => n % 8 === 0);
      expect(await fleet.ends(ids, MINUTE)).toEqual({ completed: 52, dead: 8 });
      expect(await fleet.opened()).toEqual([]);
    });

    it('urgent bad inputs do not keep the breaker open as its probes', async () => {
      fleet.isDown = (ms) => ms < 10 * MINUTE;
      const ids = await fleet.submitMany(9, 2, (n) => n < 2);
      expect(await fleet.ends(ids, 25 * MINUTE)).toEqual({ completed: 7, dead: 2 });
    });

    it('a few rare failures open the breaker', async () => {
      fleet.isDown = () => true;
      for (let n = 0; n < 5; n++) {
        expect(await fleet.opened()).toEqual([]);
        await fleet.submit({ n });
        await fleet.world.advance(2 * MINUTE);
      }
      expect(await fleet.opened()).toHaveLength(1);
    });

    it('slow calls that succeed after the outage has begun do not end it', async () => {
      fleet.callMs = MINUTE;
      fleet.isDown = (ms) => ms > 5000 && ms < 15 * MINUTE;
      const early = await fleet.submitMany(3);
      await fleet.world.advance(10_000);
      fleet.callMs = 100;
      expect(await fleet.ends([...early, await fleet.submit({ n: 3 })])).toEqual({ completed: 4 });
    });

    it.each([3000, 20_000, 70_000])('a service that flaps every %i ms kills no task', async (periodMs) => {
      fleet.isDown = (ms) => ms < 5 * MINUTE && Math.floor(ms / periodMs) % 2 === 0;
      const ids = [];
      for (let n = 0; n < 60; n++) {
        ids.push(await fleet.submit({ n }));
        await fleet.world.advance(2300);
      }
      expect(await fleet.ends(ids)).toEqual({ completed: 60 });
    });

    it('an outage in a busy fleet gets few calls', async () => {
      fleet.isDown = (ms) => ms > 5000 && ms < MINUTE;
      expect(await fleet.ends(await fleet.submitMany(300))).toEqual({ completed: 300 });
      expect(fleet.calls.filter(({ isOk }) => !isOk).length).toBeLessThan(35);
    });

    it('work resumes gradually', async () => {
      fleet.callMs = 1;
      fleet.isDown = (ms) => ms < 4000;
      await fleet.ends(await fleet.submitMany(80));
      const [probe, ...others] = fleet.calls.filter(({ isOk }) => isOk);
      expect(others.filter(({ at }) => at < probe!.at + 450).length).toBeLessThanOrEqual(4);
      expect(others.at(-1)!.at).toBeLessThan(probe!.at + 4000);
    });

    it('a long backoff of the policy applies during an outage', async () => {
      fleet.isDown = () => true;
      await fleet.submit({ n: 0 }, { retry: { base_ms: 5 * MINUTE } });
      await fleet.world.advance(10 * MINUTE);
      expect(callsOf(0)).toBeLessThanOrEqual(4);
    });

    it('failures count again after the time limit', async () => {
      fleet.isDown = () => true;
      const id = await fleet.submit({ n: 0 }, { retry: { max_outage_ms: 5 * MINUTE } });
      await fleet.world.advance(4.9 * MINUTE);
      expect(await task(id)).toMatchObject({ status: 'retrying', failed_attempts: 0 });
      expect(await fleet.ends([id], MINUTE)).toEqual({ dead: 1 });
      expect(await task(id)).toMatchObject({ failed_attempts: 3, error: { message: expect.stringContaining('503') } });
    });

    it.each([
      [{ max_attempts: 1 }, 1],
      [{ max_outage_ms: 0 }, 3],
      [{ never_retry: ['HTTP_503'] }, 1],
    ])('the policy %j allows %i calls', async (retry, calls) => {
      fleet.isDown = () => true;
      expect(await fleet.ends([await fleet.submit({ n: 0 }, { retry })], MINUTE)).toEqual({ dead: 1 });
      expect(callsOf(0)).toBe(calls);
    });
  });

  it('a task that waits for a breaker says so, and resumes when an operator closes it', async () => {
    await fleet.start('under context.breaker()');
    const { instance } = fleet.world.client;
    const order = { by: 'ann', reason: 'maintenance', rules: instance.breakers.rules };
    await instance.ports.breakers.open('forge', order);
    const id = await fleet.submit({ n: 0 });
    await fleet.world.advance(10 * MINUTE);
    expect(await task(id)).toMatchObject({ attempt: 1, waits_for_breaker: 'forge' });
    expect(await explain(storeReader(instance), id)).toMatchObject({
      reason: 'breaker_open',
      facts: { breaker: 'forge' },
      hint: 'muster breaker close forge --reason TEXT',
    });
    await instance.ports.breakers.close('forge', order);
    expect(await fleet.ends([id], 1000)).toEqual({ completed: 1 });
  });

  it('a task with a fallback resumes when either service is back', async () => {
    const { instance } = fleet.world.client;
    await instance.ports.breakers.open('mirror', { by: 'ann', reason: 'retired', rules: instance.breakers.rules });
    fleet.isDown = (ms) => ms < MINUTE;
    await fleet.join(
      capability('open-pr').handle((input, { breaker }) => {
        const call = () => fleet.call(input as unknown as Input);
        return breaker('forge', call).catch(() => breaker('mirror', call));
      }),
    );
    expect(await fleet.ends(await fleet.submitMany(8))).toEqual({ completed: 8 });
  });

  it.each([
    ['a refused connection', new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED', message: '' } }), 0],
    ['the timeout of a call', new DOMException('too slow', 'TimeoutError'), 0],
    ['a status of 502', Object.assign(new Error('bad gateway'), { status: 502 }), 0],
    ['a status of 422', new Error('invalid', { cause: new Response(null, { status: 422 }) }), 3],
    ['a mistake in the code', new TypeError('x is not a function'), 3],
  ])('%s costs the right number of attempts', async (_, error, failed) => {
    await fleet.join(capability('open-pr').handle((__, { breaker }) => breaker('forge', () => Promise.reject(error))));
    const id = await fleet.submit({ n: 0 });
    await fleet.world.advance(MINUTE);
    expect(await task(id)).toMatchObject({ failed_attempts: failed });
  });

  it.each([
    ['the breaker', { timeoutMs: 2000 }, {}],
    ['the capability', {}, { timeoutMs: 2000 }],
  ])('a call that hangs until the timeout of %s costs no attempt', async (_, ofBreaker, ofCapability) => {
    const hang = ({ signal }: { signal: AbortSignal }) =>
      fleet.now > MINUTE ? undefined : new Promise((__, reject) => signal.addEventListener('abort', reject));
    await fleet.join(
      capability('open-pr', ofCapability).handle((__, context) =>
        context.breaker('forge', () => hang(context), ofBreaker),
      ),
    );
    expect(await fleet.ends([await fleet.submit({ n: 0 })])).toEqual({ completed: 1 });
  });

  describe.each(Object.keys(WAYS) as Way[])('a step of a workflow, %s,', (way) => {
    const start = (retry?: { max_attempts: number }) =>
      fleet.join(
        workflow('open-pr', async (input, flow) => {
          await flow.step('prepare', () => void fleet.calls.push({ n: -1, at: fleet.now, isOk: true }));
          await flow.step('open', () => WAYS[way](() => fleet.call(input as unknown as Input), flow.context), {
            retry,
          });
        }),
      );

    it.each([
      [1, undefined],
      [1, { max_attempts: 3 }],
      [8, undefined],
      [8, { max_attempts: 3 }],
    ])('outlasts an outage in %i workflows with the policy %j', async (count, retry) => {
      fleet.isDown = (ms) => ms < 5 * MINUTE;
      await start(retry);
      expect(await fleet.ends(await fleet.submitMany(count))).toEqual({ completed: count });
      expect(callsOf(-1)).toBe(count);
    });

    it('is not repeated if it has a single attempt', async () => {
      fleet.isDown = () => true;
      await start({ max_attempts: 1 });
      expect(await fleet.ends(await fleet.submitMany(1), MINUTE)).toEqual({ dead: 1 });
      expect(callsOf(0)).toBe(1);
    });
  });

  it('the run after a free failure is a retry, whose writes may have other arguments', async () => {
    fleet.isDown = (ms) => ms < 3000;
    await fleet.join([
      capability('note').handle(() => 'noted'),
      capability('open-pr').handle(async (_, context) => {
        await context.client.submit('note', { attempt: context.attempt });
        await context.once('open', () => fleet.call({ n: 0 }));
      }),
    ]);
    const id = await fleet.submit({ n: 0 });
    expect(await fleet.ends([id], MINUTE)).toEqual({ completed: 1 });
    expect(await task(id)).toMatchObject({ failed_attempts: 0, outage: { failures: callsOf(0) - 1 } });
  });

  it('a capability without breakers counts every failure', async () => {
    await fleet.join(capability('open-pr', { breaker: false }).handle(() => Promise.reject(unavailable())));
    expect(await fleet.ends(await fleet.submitMany(1), MINUTE)).toEqual({ dead: 1 });
  });
});

it.each(KINDS)('an agent %s loses no attempt until another task succeeds', async (kind) => {
  const agents = await Fleet.open();
  const ann = await agents.start(kind);
  const { id } = await agents.until(agents.client.submit(CAPABILITY));
  const fail = async () =>
    agents.until((await agents.until(ann.next())).fail({ code: 'ECONNREFUSED', message: 'down' }));
  for (let n = 0; n < 5; n++) await fail();
  expect(await agents.client.task(id)).toMatchObject({
    failed_attempts: 0,
    outage: { breaker: `capability:${CAPABILITY}` },
  });

  const retried = await agents.until(ann.next());
  await agents.until(agents.client.submit(CAPABILITY));
  await agents.until((await agents.until(ann.next())).complete('done'));
  await agents.advance(1000);
  await agents.until(retried.fail({ code: 'ECONNREFUSED', message: 'down' }));
  await agents.advance(100);
  expect(await agents.client.task(id)).toMatchObject({ failed_attempts: 1 });
  await agents.until(ann.stop());
  await agents.close();
});
