// The thresholds of a rehearsal, which never pass for lack of evidence.
import type { RehearsalReport } from '../../../src/integrations/changes/contract.js';
import { judgeRehearsal, type Thresholds } from '../../../src/integrations/changes/thresholds.js';
import { aCase, aReport, casesOf } from './reports.js';

const score = { recorded: 0.9, rehearsed: 0.8 };
const usual = aReport(casesOf({ same: 90, different: 7, refused: 3 }), { score });
const failures = (report: RehearsalReport, limits: Thresholds): string[] =>
  judgeRehearsal(report, limits).thresholds.flatMap(({ passed, name, reason }) => (passed ? [] : `${name}: ${reason}`));

it.each<[Thresholds, Thresholds, string]>([
  [{ maxRefused: 3 }, { maxRefused: 2 }, 'max-refused: 3 of 100 cases'],
  [{ maxRefused: '3%' }, { maxRefused: '2.9%' }, 'max-refused: 3 of 100 cases'],
  [{ maxDifferent: '7%' }, { maxDifferent: 0 }, 'max-different: 7 of 100 cases'],
  [
    { maxCostChange: -31, maxDifferent: 7 },
    { maxCostChange: -31.1 },
    'max-cost-change: the cost in usd changes by -31 % (93 of 100 cases compared)',
  ],
  [
    { minScore: 0.8, maxDifferent: 7 },
    { minScore: 0.81 },
    'min-score: the mean score is 0.8 (93 of 100 cases compared)',
  ],
])('passes at %j and fails at %j', (reached, exceeded, failure) => {
  expect(judgeRehearsal(usual, reached).passed).toBe(true);
  expect(judgeRehearsal(usual, exceeded).passed).toBe(false);
  expect(failures(usual, exceeded)).toEqual([failure]);
});

const LENIENT: readonly Thresholds[] = [
  { maxRefused: '100%' },
  { maxDifferent: 1000 },
  { maxFailed: '100%' },
  { maxCostChange: 1000 },
  { minScore: 0 },
];

it.each([
  ['there is no case', {}],
  ['a case was skipped', { same: 99, skipped: 1 }],
  ['every case failed', { failed: 5 }],
])('passes no threshold if %s', (_, counts) => {
  const report = aReport(casesOf(counts), { score });
  for (const limits of LENIENT) {
    expect(judgeRehearsal(aReport(casesOf({ same: 9, refused: 1 }), { score }), limits).passed).toBe(true);
    expect(judgeRehearsal(report, limits)).toMatchObject({ passed: false, thresholds: [{ passed: false }] });
  }
});

it('tolerates failed cases only up to max-failed', () => {
  const report = aReport(casesOf({ same: 8, failed: 2 }));
  expect(failures(report, { maxRefused: 0 })).toEqual(['max-refused: 2 cases failed, and max-failed is not set']);
  expect(failures(report, { maxRefused: 0, maxFailed: 1 })).toEqual(['max-failed: 2 of 10 cases']);
  expect(judgeRehearsal(report, { maxRefused: 0, maxFailed: '20%' }).passed).toBe(true);
});

it.each([
  ['the new model has no price', [aCase('a', 'same', { tokens: 10 })]],
  ['one call has no price', [aCase('a', 'same'), aCase('b', 'same', { tokens: 10 })]],
  ['no case ran to its end', casesOf({ different: 3 })],
])('does not compare costs if %s', (_, cases) => {
  expect(failures(aReport(cases), { maxCostChange: 1000 })).toEqual(['max-cost-change: the costs cannot be compared']);
});

it.each([undefined, { recorded: 1, rehearsed: Number.POSITIVE_INFINITY }])('does not accept the score %j', (given) => {
  expect(failures({ ...usual, score: given }, { minScore: 0 })).toEqual(['min-score: no case has a score']);
});

it.each([
  [{ refused: 1, failed: 1, skipped: 1 }, true],
  [{ failed: 1, skipped: 1 }, false],
  [{}, false],
])('passes without thresholds only if a case has an outcome: %j', (counts, passed) => {
  expect(judgeRehearsal(aReport(casesOf(counts)))).toEqual({ passed, thresholds: [] });
});
