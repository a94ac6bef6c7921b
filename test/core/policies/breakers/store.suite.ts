// Contract tests for every BreakerStore, in memory and on Redis.
import type { BreakerRules } from '../../../../src/base/process/config.js';
import type { BreakerChange, BreakerReport, BreakerStore } from '../../../../src/core/policies/breakers/redis-store.js';
import { eventually } from '../../../support/eventually.js';

export interface BreakerStoreWorld {
  readonly store: BreakerStore;
  /** A second process that shares the same breakers. */
  another(): Promise<BreakerStore>;
  pass(ms: number): void;
  /** These agents offer a capability. */
  offer(capability: string, agents: readonly string[]): Promise<void>;
  close(): Promise<void>;
}

export const RULES: BreakerRules = { windowMs: 30_000, volume: 20, percent: 50, openMs: 5000, maxOpenMs: 60_000 };
export const aReport = (over: Partial<BreakerReport> = {}): BreakerReport => ({
  name: 'billing',
  succeeded: 0,
  failed: 0,
  rules: RULES,
  by: 'ann-aaaaaa',
  trip: false,
  random: 0,
  ...over,
});
const REFUSED = { code: 'ECONNREFUSED', message: 'no\u0000body "listens" / è' };

export function testBreakerStore(make: () => Promise<BreakerStoreWorld>): void {
  let world: BreakerStoreWorld;
  beforeEach(async () => {
    world = await make();
  });
  afterEach(() => world.close());
  const one = async (over: Partial<BreakerReport>) => (await world.store.report([aReport(over)]))[0]!;
  const trip = (over: Partial<BreakerReport> = {}) => one({ failed: 1, trip: true, error: REFUSED, ...over });

  it('returns nothing for a breaker that never opened', async () => {
    expect((await one({ succeeded: 5 })).state).toBeUndefined();
    expect(await world.store.list()).toEqual([]);
    expect((await world.store.probe('billing', 'ann#1', 5000)).outcome).toBe('closed');
  });

  it('opens regardless of the error text', async () => {
    const error = { code: 'X', message: 'cut in half: \ud83d' };
    expect(await one({ failed: 20, error })).toMatchObject({ changed: 'open', state: { error: { code: 'X' } } });
  });

  it('opens when the outcomes of all processes cross the threshold, and returns the reason to the reporter', async () => {
    expect((await one({ succeeded: 10, failed: 9 })).changed).toBeUndefined();
    const answer = await one({ failed: 1, by: 'bob-bbbbbb', error: REFUSED });
    expect(answer).toMatchObject({
      changed: 'open',
      state: {
        state: 'open',
        trips: 1,
        since: answer.now,
        tryAt: answer.now + 5000,
        by: 'bob-bbbbbb',
        error: REFUSED,
        rules: RULES,
      },
    });
    expect((await one({ succeeded: 1 })).changed).toBeUndefined();
  });

  it.each([
    ['too few outcomes', { failed: 19 }],
    ['too few failures among them', { succeeded: 51, failed: 49 }],
    ['successes only', { succeeded: 500 }],
  ])('stays closed with %s', async (_, counts) => {
    expect((await one(counts)).state).toBeUndefined();
  });

  it('drops outcomes that leave the window', async () => {
    await one({ failed: 19 });
    world.pass(30_001);
    expect((await one({ failed: 1 })).state).toBeUndefined();
    world.pass(10_000);
    expect(await one({ failed: 19 })).toMatchObject({ changed: 'open' });
  });

  it('opens for all processes when one process opens it', async () => {
    const other = await world.another();
    const heard: BreakerChange[] = [];
    const off = await other.onChange((change) => heard.push(change));
    await trip();
    await eventually(
      () => heard.length,
      (count) => count === 1,
    );
    expect(heard[0]).toMatchObject({ name: 'billing', state: { state: 'open', error: REFUSED } });
    expect((await other.report([aReport({ failed: 1, trip: true })]))[0]).toMatchObject({ state: { trips: 1 } });
    off();
  });

  it('grants the probe to one process when due, and renews it for that process', async () => {
    const other = await world.another();
    await trip();
    expect((await world.store.probe('billing', 'ann#1', 5000)).outcome).toBe('refused');
    world.pass(5000);
    expect(await world.store.probe('billing', 'ann#1', 5000)).toMatchObject({
      outcome: 'granted',
      changed: 'half_open',
    });
    expect((await other.probe('billing', 'bob#1', 5000)).outcome).toBe('refused');
    world.pass(4000);
    const renewed = await world.store.probe('billing', 'ann#1', 5000);
    expect(renewed).toMatchObject({
      outcome: 'granted',
      state: { probe: { holder: 'ann#1', until: renewed.now + 5000 } },
    });
    expect(renewed.changed).toBeUndefined();
    world.pass(4999);
    expect((await other.probe('billing', 'bob#1', 5000)).outcome).toBe('refused');
  });

  it('reassigns the probe of a silent holder, and accepts only a success from that holder', async () => {
    await trip();
    world.pass(5000);
    await world.store.probe('billing', 'ann#1', 5000);
    world.pass(5000);
    expect(await world.store.probe('billing', 'bob#1', 5000)).toMatchObject({
      outcome: 'granted',
      state: { state: 'half_open', probe: { holder: 'bob#1' } },
    });
    for (const result of ['failed', 'released'] as const)
      expect(await world.store.probed('billing', 'ann#1', result, { random: 0 })).toMatchObject({
        state: { state: 'half_open', probe: { holder: 'bob#1' } },
      });
    // Otherwise calls that outlast a lease would never close the breaker.
    expect(await world.store.probed('billing', 'ann#1', 'succeeded', { random: 0 })).toMatchObject({
      changed: 'closed',
    });
    expect((await world.store.probed('billing', 'bob#1', 'failed', { random: 0 })).changed).toBeUndefined();
  });

  it('closes everywhere when the probe succeeds, and resets the window', async () => {
    await one({ failed: 20 });
    world.pass(5000);
    await world.store.probe('billing', 'ann#1', 5000);
    const closed = await world.store.probed('billing', 'ann#1', 'succeeded', { random: 0 });
    expect(closed).toMatchObject({ changed: 'closed', state: { state: 'closed', since: closed.now } });
    expect(closed.state!.probe).toBeUndefined();
    expect(closed.state!.tryAt).toBeUndefined();
    expect((await one({ failed: 19 })).changed).toBeUndefined();
  });

  it('doubles the open duration after each failed probe, up to the cap, plus up to 20% jitter', async () => {
    await trip();
    const waits: number[] = [];
    for (let turn = 1; turn <= 6; turn++) {
      world.pass(100_000);
      await world.store.probe('billing', `ann#${turn}`, 5000);
      const { state, now } = await world.store.probed('billing', `ann#${turn}`, 'failed', {
        random: 0.5,
        error: REFUSED,
      });
      waits.push(state!.tryAt! - now);
      expect(state).toMatchObject({ state: 'open', trips: turn + 1, by: `ann#${turn}` });
    }
    expect(waits).toEqual([11_000, 22_000, 44_000, 66_000, 66_000, 66_000]);
  });

  it('continues the backoff if it reopens soon after closing, and resets it after a quiet period', async () => {
    const flap = async () => {
      const { state } = await trip();
      world.pass(state!.tryAt! - state!.since);
      await world.store.probe('billing', 'ann#1', 5000);
      await world.store.probed('billing', 'ann#1', 'succeeded', { random: 0 });
      return state!.trips;
    };
    expect(await flap()).toBe(1);
    world.pass(29_999);
    expect(await flap()).toBe(2);
    world.pass(1000);
    expect(await flap()).toBe(3);
    world.pass(40_000);
    expect(await flap()).toBe(1);
  });

  it('retries an inconclusive probe after a second without increasing the wait', async () => {
    await trip();
    world.pass(5000);
    await world.store.probe('billing', 'ann#1', 5000);
    const released = await world.store.probed('billing', 'ann#1', 'released', { random: 0 });
    expect(released).toMatchObject({ state: { state: 'open', trips: 1, tryAt: released.now + 1000, error: REFUSED } });
    expect(released.changed).toBeUndefined();
    world.pass(1000);
    expect((await world.store.probe('billing', 'bob#1', 5000)).outcome).toBe('granted');
  });

  it('stays open after a manual open until an operator closes it', async () => {
    const order = { by: 'cli-aaaaaa', reason: 'they migrate', rules: RULES };
    expect(await world.store.open('billing', order)).toMatchObject({
      changed: 'open',
      state: { reason: 'they migrate' },
    });
    world.pass(1_000_000);
    expect((await world.store.probe('billing', 'ann#1', 5000)).outcome).toBe('refused');
    expect(await world.store.close('billing', { by: 'cli-aaaaaa', reason: 'done' })).toMatchObject({
      changed: 'closed',
      state: { state: 'closed', trips: 0, reason: 'done' },
    });
    expect((await world.store.close('billing', { by: 'cli-aaaaaa', reason: 'again' })).changed).toBeUndefined();
  });

  it('grants no probe once an operator holds a tripped breaker open', async () => {
    await trip();
    await world.store.open('billing', { by: 'cli-aaaaaa', reason: 'they migrate', rules: RULES });
    world.pass(2 * RULES.maxOpenMs);
    expect((await world.store.probe('billing', 'ann#1', 5000)).outcome).toBe('refused');
  });

  it('can be opened manually for a duration', async () => {
    await world.store.open('billing', { by: 'cli-aaaaaa', reason: 'they migrate', rules: RULES, forMs: 60_000 });
    world.pass(59_999);
    expect((await world.store.probe('billing', 'ann#1', 5000)).outcome).toBe('refused');
    world.pass(1);
    expect((await world.store.probe('billing', 'ann#1', 5000)).outcome).toBe('granted');
  });

  it("one agent's failures do not open the shared breaker", async () => {
    const fleet = (id: string, counts: Partial<BreakerReport>, failing: boolean) =>
      one({
        name: 'capability:deploy',
        reporter: { id, failing, outcomes: (counts.failed ?? 0) + (counts.succeeded ?? 0) },
        ...counts,
      });
    await fleet('ann', { succeeded: 1 }, false);
    await fleet('bob', { succeeded: 1 }, false);
    expect((await fleet('cat', { failed: 40 }, true)).state).toBeUndefined();
    expect((await fleet('ann', { failed: 1 }, true)).state).toBeUndefined();
    expect(await fleet('ann', { failed: 9 }, true)).toMatchObject({ changed: 'open' });
  });

  it("counts the capability's other recent reporters against a tenant's breaker", async () => {
    const report = (name: string, id: string, failed: number) =>
      one({ name, failed, succeeded: 1, reporter: { id, failing: failed > 0, outcomes: failed + 1 } });
    await report('capability:deploy', 'gone', 0);
    world.pass(20_000);
    for (const id of ['ann', 'bob', 'cat', 'dan', 'eve']) await report('capability:deploy', id, 0);
    world.pass(10_001);
    for (const id of ['ann', 'bob']) expect((await report('tenant:deploy:acme', id, 20)).state).toBeUndefined();
    expect(await report('tenant:deploy:acme', 'cat', 20)).toMatchObject({ changed: 'open' });
  });

  it('opens the shared breaker on a trip with a nearly empty window, but only if most agents are failing', async () => {
    const name = 'capability:deploy';
    const reporter = (id: string, failing: boolean) => ({ id, failing, outcomes: RULES.volume });
    await one({ name, succeeded: 1, reporter: reporter('ann', false) });
    expect((await trip({ name, reporter: reporter('bob', true) })).state).toBeUndefined();
    expect(await trip({ name, reporter: reporter('cat', true) })).toMatchObject({ changed: 'open' });
  });

  it('ignores an agent that did not report within the window', async () => {
    const fleet = (id: string, counts: Partial<BreakerReport>, failing: boolean) =>
      one({
        name: 'capability:deploy',
        reporter: { id, failing, outcomes: (counts.failed ?? 0) + (counts.succeeded ?? 0) },
        ...counts,
      });
    await fleet('ann', { succeeded: 1 }, false);
    world.pass(30_001);
    expect(await fleet('cat', { failed: 20 }, true)).toMatchObject({ changed: 'open' });
  });

  it('the shared breaker stays closed while only one of several agents has reported', async () => {
    const name = 'capability:deploy';
    const fleet = (id: string, failed: number) =>
      one({ name, failed, reporter: { id, failing: true, outcomes: failed } });
    await world.offer('deploy', ['ann', 'bob']);
    const [all, own] = await world.store.report([
      aReport({ name, failed: 20, reporter: { id: 'ann', failing: true, outcomes: 20 } }),
      aReport({ name: 'deploy@ann', failed: 20, trip: true, unless: name }),
    ]);
    expect([all!.changed, own!.changed]).toEqual([undefined, 'open']);
    expect((await fleet('ann', 1)).state).toBeUndefined();
    expect((await fleet('bob', 1)).state).toBeUndefined();
    await fleet('ann', 20);
    expect(await fleet('bob', 10)).toMatchObject({ changed: 'open' });
  });

  it("an agent's breaker stays closed while the capability's is open", async () => {
    const name = 'capability:deploy';
    const answers = await world.store.report([
      aReport({ name, failed: 20, reporter: { id: 'ann', failing: true, outcomes: 20 } }),
      aReport({ name: 'deploy@ann', failed: 20, trip: true, unless: name }),
    ]);
    expect(answers.map(({ changed }) => changed)).toEqual(['open', undefined]);
    expect(answers[1]!.state).toBeUndefined();
  });

  it('lists breakers that opened within a day, by name', async () => {
    await trip({ name: 'zoo' });
    await trip({ name: 'api' });
    await world.store.close('zoo', { by: 'cli', reason: 'mended' });
    expect((await world.store.list()).map(({ name, state }) => [name, state?.state])).toEqual([
      ['api', 'open'],
      ['zoo', 'closed'],
    ]);
    world.pass(86_400_000);
    expect((await world.store.list()).map(({ name }) => name)).toEqual(['api']);
  });

  it("closes a tenant's breaker whose probe has been due for five minutes, unless an operator holds it open", async () => {
    await trip({ name: 'tenant:deploy:acme' });
    await world.store.open('tenant:deploy:bits', { by: 'cli', reason: 'unpaid', rules: RULES });
    const states = async () => (await world.store.list()).map(({ state }) => state?.state);
    world.pass(300_000);
    expect(await states()).toEqual(['open', 'open']);
    world.pass(5000);
    expect(await states()).toEqual(['closed', 'open']);
  });

  it.each([
    ['deploy@gone', 'closed'],
    ['retired@ann', 'closed'],
    ['capability:retired', 'closed'],
    ['deploy@ann', 'open'],
    ['capability:deploy', 'open'],
    ['billing', 'open'],
  ])('if only ann offers deploy, %s is %s once its probe has been due for five minutes', async (name, expected) => {
    await world.offer('deploy', ['ann']);
    await trip({ name });
    const state = async () => (await world.store.list())[0]!.state!.state;
    world.pass(300_000);
    expect(await state()).toBe('open');
    world.pass(5000);
    expect(await state()).toBe(expected);

    await world.store.open(name, { by: 'cli', reason: 'held by an operator', rules: RULES });
    world.pass(3_600_000);
    expect(await state()).toBe('open');
  });

  it("does not open a tenant's breaker for the fleet because one of several agents fails", async () => {
    await world.offer('deploy', ['ann', 'bob']);
    const failsOn = (id: string) =>
      one({ name: 'tenant:deploy:team:acme', failed: 20, reporter: { id, failing: true, outcomes: 20 } });
    expect((await failsOn('ann')).changed).toBeUndefined();
    expect((await failsOn('bob')).changed).toBe('open');
  });

  it('increases the version with each change', async () => {
    const versions: number[] = [];
    const note = ({ state }: { state?: { version: number } | undefined }) => versions.push(state!.version);
    note(await trip());
    world.pass(5000);
    note(await world.store.probe('billing', 'ann#1', 5000));
    note(await world.store.probe('billing', 'ann#1', 5000));
    note(await world.store.probed('billing', 'ann#1', 'released', { random: 0 }));
    note(await world.store.open('billing', { by: 'cli', reason: 'x', rules: RULES }));
    note(await world.store.close('billing', { by: 'cli', reason: 'x' }));
    expect(versions).toEqual([1, 2, 3, 4, 5, 6]);
  });
}
