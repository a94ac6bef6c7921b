// Deliberate failures open no breaker, whereas an outage does even if it is reported as permanent.
import { capability, NonRetryableError, workflow } from 'muster';
import { CAPABILITY, type Failure, Fleet, KINDS, type Kind } from '../../../support/three-agents.js';
import { offer, start, useManualWorld, world } from '../../worker/manual-workflows.js';

const permanent = (code: string, message: string): Failure => ({ code, message, retryable: false });
const DECLINED = permanent('CARD_DECLINED', 'The product is unavailable, or the card is unauthorized.');
const RESET: Failure = { code: 'ECONNRESET', message: 'connection reset' };

async function opens(kind: Kind, failures: readonly Failure[], never_retry: string[] = []): Promise<boolean> {
  const fleet = await Fleet.open({ MUSTER_BREAKER_VOLUME: '2' });
  const ann = await fleet.start(kind);
  for (const failure of failures) {
    await fleet.until(fleet.client.submit(CAPABILITY, {}, { retry: { max_attempts: 1, never_retry } }));
    await fleet.until((await fleet.until(ann.next())).fail(failure));
    await fleet.advance(600);
  }
  await fleet.advance(1000);
  const opened = fleet.seen('breaker.opened');
  await fleet.until(ann.stop());
  await fleet.close();
  return opened.length > 0;
}

describe.each(KINDS)('an agent %s', (kind) => {
  it('keeps its breakers closed if most of its failures are deliberate', async () => {
    expect(await opens(kind, [DECLINED, DECLINED, DECLINED, RESET, DECLINED, RESET])).toBe(false);
  });

  it('keeps them closed for errors that never_retry lists', async () => {
    const listed = { code: 'OUT_OF_STOCK', message: 'none left' };
    expect(await opens(kind, [listed, listed], ['OUT_OF_STOCK'])).toBe(false);
    expect(await opens(kind, [listed, listed])).toBe(true);
  });

  it.each([
    permanent('HTTP_401', 'refused'),
    permanent('PROVIDER', 'The API key was revoked'),
    permanent('PROVIDER', 'Your credit balance is too low'),
    permanent('OUTAGE', 'The licence has expired'),
  ])('opens them for %j', async (failure) => {
    expect(await opens(kind, [failure, failure])).toBe(true);
  });
});

describe('with the SDK', () => {
  useManualWorld();
  const pay = capability('pay', { retry: { max_attempts: 1 }, breaker: { volume: 2, openMs: 60_000 } });
  const response = (status: number) => Object.assign(new Error('refused'), { status, headers: {} });
  const ofModel = (status: number) => Object.assign(response(status), { requestID: 'r' });
  const wrapped = (cause: Error) => new NonRetryableError('no payment', { cause });
  const retry = { max_attempts: 2, base_ms: 1, never_retry: ['RangeError'] };

  async function isOpenAfterTwo(): Promise<boolean> {
    for (let n = 0; n < 2; n++) expect(await world.client.task(await start('pay'))).toMatchObject({ status: 'dead' });
    return (await world.client.instance.ports.breakers.list()).some(({ state }) => state?.state !== 'closed');
  }

  describe.each([
    ['a handler', (fail: () => never) => pay.handle(fail)],
    ['a step', (fail: () => never) => workflow(pay, (_, flow) => flow.step('charge', fail))],
    ['a step with retries', (fail: () => never) => workflow(pay, (_, flow) => flow.step('charge', fail, { retry }))],
  ])('%s', (_, offerOf) => {
    it.each([
      ['a declined card', () => wrapped(response(402)), false],
      ['a wrapped refusal', () => new Error('no order', { cause: new NonRetryableError('declined') }), false],
      ['an unknown fault', () => new Error('it broke'), true],
      ['a revoked key', () => ofModel(401), true],
      ['a retired model', () => ofModel(404), true],
      ['a revoked key that is declared permanent', () => wrapped(response(401)), true],
      ['a server error that is declared permanent', () => wrapped(response(503)), true],
    ])('that throws %s', async (_, errorOf, isOpen) => {
      await offer(
        offerOf(() => {
          throw errorOf();
        }),
      );
      expect(await isOpenAfterTwo()).toBe(isOpen);
    });
  });

  it("opens no breaker for an error that the capability's never_retry lists", async () => {
    await offer(
      capability('pay', { retry, breaker: { volume: 2 } }).handle(() => Promise.reject(new RangeError('no'))),
    );
    expect(await isOpenAfterTwo()).toBe(false);
  });

  it("opens no breaker for an error that a step's never_retry lists", async () => {
    await offer(workflow(pay, (_, flow) => flow.step('charge', () => Promise.reject(new RangeError('no')), { retry })));
    expect(await isOpenAfterTwo()).toBe(false);
  });

  it('opens no breaker for workflows that end because they were not approved', async () => {
    await offer(
      workflow(pay, async (_, flow) => {
        if (!(await flow.approval('review', { expiresMs: 1000 }))) throw new NonRetryableError('not approved');
      }),
    );
    expect(await isOpenAfterTwo()).toBe(false);
  });

  it('opens no breaker for requests that are refused on purpose', async () => {
    await offer(pay.handle(() => Promise.reject(new NonRetryableError('declined', { code: 'DECLINED' }))));
    const { agent } = (await world.client.agents())[0]!;
    for (let n = 0; n < 5; n++) {
      await expect(world.until(world.client.request(agent.agent_id, 'pay', { n }))).rejects.toThrow('declined');
      await world.advance(1000);
    }
    expect(await isOpenAfterTwo()).toBe(false);
  });
});
