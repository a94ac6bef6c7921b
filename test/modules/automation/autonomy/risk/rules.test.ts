// How a risk rule's threshold follows the outcomes of the tasks that it approved.
import * as fc from 'fast-check';
import { type RiskRule, riskTerms } from '../../../../../src/modules/automation/autonomy/risk/contract.js';
import { allows, give, learn, riskOf } from '../../../../../src/modules/automation/autonomy/risk/rules.js';

const rule = (threshold: number, min = 0.1, max = 0.5): RiskRule => ({
  capability: 'deploy',
  threshold,
  min,
  max,
  set_by: 'ann',
  set_at: '2026-01-02T03:04:05.678Z',
  succeeded: 0,
  failed: 0,
});
const given = (outcome: 'waiting' | 'succeeded', approval?: string, risk = 0.2) => ({
  rule: 'deploy',
  risk,
  threshold: 0.3,
  at: '2026-01-02T03:04:05.678Z',
  outcome,
  ...(approval !== undefined && { approval }),
});

it('approves only risks below the threshold', () => {
  expect([0, 0.2, 0.3, 1].map((risk) => allows(rule(0.3), risk))).toEqual([true, true, false, false]);
  expect(allows(rule(0, 0), 0)).toBe(false);
});

it('halves the threshold after one failure, and needs many successes to raise it again', () => {
  const fallen = learn(rule(0.4), 'failed', 0.3);
  expect(fallen).toMatchObject({ threshold: 0.2, failed: 1 });
  let risen = fallen;
  let successes = 0;
  for (; risen.threshold < 0.4; successes++) risen = learn(risen, 'succeeded', risen.threshold - 0.01);
  expect(successes).toBe(25);
});

it('requires a person for tasks as risky as the failed task, if the bounds allow it', async () => {
  await fc.assert(
    fc.property(
      fc.double({ min: 0.11, max: 0.5, noNaN: true }),
      fc.double({ min: 0, max: 1, noNaN: true }),
      (at, part) => {
        const risk = Math.round(at * part * 100) / 100;
        const next = learn(rule(at), 'failed', risk);
        expect(next.threshold).toBeGreaterThanOrEqual(0.1);
        expect(next.threshold).toBeLessThanOrEqual(at);
        if (risk >= 0.1) expect(allows(next, risk)).toBe(false);
      },
    ),
  );
});

it('does not raise the threshold on the success of low-risk tasks', () => {
  let last = rule(0.3);
  for (let i = 0; i < 1000; i++) last = learn(last, 'succeeded', 0.01);
  expect(last).toMatchObject({ threshold: 0.3, succeeded: 1000 });
  for (let i = 0; i < 1000; i++) last = learn(last, 'succeeded', last.threshold - 0.01);
  expect(last.threshold).toBe(0.5);
});

it('never raises a threshold that has no upper bound', () => {
  const { risk, min, max } = riskTerms.parse({ risk: 0.3 });
  expect([min, max]).toEqual([0, undefined]);
  expect(learn(rule(risk, min, risk), 'succeeded', 0.29).threshold).toBe(0.3);
});

it.each([{ risk: 0.3, min: 0.4 }, { risk: 0.3, max: 0.2 }, { risk: 1.1 }, { risk: Number.NaN }, {}])(
  'rejects %j',
  (terms) => {
    expect(riskTerms.safeParse(terms).success).toBe(false);
  },
);

it('keeps one open entry per approval, and uses the highest risk', () => {
  const [old, again, other] = [given('succeeded', 'a'), given('waiting', 'a', 0.25), given('waiting', 'b', 0.1)];
  const all = give(give(give([old], given('waiting', 'a')), again), other);
  expect(all).toEqual([old, again, other]);
  expect([riskOf(all), riskOf([old])]).toEqual([0.25, undefined]);
});
