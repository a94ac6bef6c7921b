// Contract tests for every RiskStore, in memory and on Redis.

import type { GivenApproval } from '../../../../../src/core/tasks/approvals/contract.js';
import type { RiskRule } from '../../../../../src/modules/automation/autonomy/risk/contract.js';
import type { RiskStore } from '../../../../../src/modules/automation/autonomy/risk/redis-store.js';

export interface RiskWorld {
  readonly store: RiskStore;
  close(): Promise<void>;
}

const AT = '2026-01-02T03:04:05.678Z';
const rule: RiskRule = {
  capability: 'deploy',
  threshold: 0.3,
  min: 0.1,
  max: 0.5,
  set_by: 'ann@desk',
  set_at: AT,
  succeeded: 0,
  failed: 0,
};
const lower = { ...rule, threshold: 0.15, failed: 1 };
const given: readonly GivenApproval[] = [{ rule: 'deploy', risk: 0.2, threshold: 0.3, at: AT, outcome: 'waiting' }];

export function testRiskStore(make: () => Promise<RiskWorld>): void {
  let world: RiskWorld;
  let store: RiskStore;
  beforeEach(async () => {
    world = await make();
    store = world.store;
  });
  afterEach(() => world.close());

  it('returns the latest rule until it is removed', async () => {
    expect(await store.rule('deploy')).toBeUndefined();
    expect(await store.set('deploy', rule)).toBe(false);
    expect(await store.set('deploy', lower)).toBe(true);
    expect(await store.rule('deploy')).toEqual(lower);
    expect(await store.rules()).toEqual(new Map([['deploy', lower]]));
    expect([await store.set('deploy', undefined), await store.set('deploy', undefined)]).toEqual([true, false]);
    expect(await store.rules()).toEqual(new Map());
  });

  it('updates a rule and its approvals atomically, or not at all after a concurrent change', async () => {
    await store.set('deploy', rule);
    const note = { capability: 'deploy', rule: { from: rule, to: rule }, task: 't', checkAt: 1000 };
    expect(await store.change({ ...note, given: { from: undefined, to: given } })).toBe(true);
    expect(await store.change({ ...note, given: { from: undefined, to: given } })).toBe(false);
    expect(await store.given('t')).toEqual(given);
    const end = { ...note, rule: { from: lower, to: rule }, given: { from: given, to: given }, checkAt: undefined };
    expect(await store.change(end)).toBe(false);
    expect(await store.trials(1000, 10)).toEqual(['t']);
    expect(await store.change({ ...end, rule: { from: rule, to: lower } })).toBe(true);
    expect(await store.rule('deploy')).toEqual(lower);
    expect(await store.trials(1000, 10)).toEqual([]);
    expect(await store.given('t')).toEqual(given);
  });

  it('returns tasks when their check is due', async () => {
    const note = (task: string, checkAt: number) => ({
      capability: 'deploy',
      rule: { from: undefined, to: undefined },
      task,
      checkAt,
      given: { from: undefined, to: given },
    });
    await store.change(note('b', 2000));
    await store.change(note('a', 1000));
    expect(await store.trials(999, 10)).toEqual([]);
    expect(await store.trials(2000, 10)).toEqual(['a', 'b']);
    expect(await store.trials(2000, 1)).toEqual(['a']);
    await store.postpone('a', 3000);
    await store.postpone('never', 0);
    expect(await store.trials(2000, 10)).toEqual(['b']);
  });

  it('deletes revoked approvals', async () => {
    const note = { capability: 'deploy', rule: { from: undefined, to: undefined }, task: 't' };
    await store.change({ ...note, given: { from: undefined, to: given }, checkAt: 1000 });
    await store.change({ ...note, given: { from: given, to: undefined } });
    expect([await store.given('t'), await store.trials(1000, 10)]).toEqual([undefined, []]);
  });
}
