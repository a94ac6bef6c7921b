// A session's confidence in its findings.

import {
  confidenceOf,
  expertiseIn,
  sameQuestion,
  weightedOf,
  weightOf,
} from '../../../../src/modules/collaboration/sessions/rules.js';
import type { Weight } from '../../../../src/modules/collaboration/sessions/store.js';

const found = (name: string, confidence: number, items = 0): Weight => {
  const evidence = Array.from({ length: items }, () => ({}));
  return { name, category: 'observation', weight: weightOf(evidence), weighted: weightedOf(evidence, confidence) };
};

it('is 0 without findings, and equals the confidence of a single finding', () => {
  expect(confidenceOf([], new Map())).toBe(0);
  expect(confidenceOf([found('ann', 0.7, 3)], new Map())).toBeCloseTo(0.7, 10);
});

it('weighs findings by 0.5 + 0.1 for each item of evidence', () => {
  // Weights 0.5 and 1.5.
  expect(confidenceOf([found('ann', 0), found('bob', 1, 10)], new Map())).toBeCloseTo(0.75, 10);
});

it('weighs findings by the expertise of their authors', () => {
  const expertise = new Map([
    ['ann', { observation: { judged: 8, right: 8 } }],
    ['bob', { observation: { judged: 8, right: 0 } }],
  ]);
  // Expertise 0.9 and 0.1.
  expect(confidenceOf([found('ann', 1), found('bob', 0)], expertise)).toBeCloseTo(0.9, 10);
});

it('assumes an expertise of 0.5 in each category for an agent without judged findings', () => {
  const expertise = { observation: { judged: 2, right: 2 } };
  expect(expertiseIn(undefined, 'observation')).toBe(0.5);
  expect(expertiseIn(expertise, 'observation')).toBe(0.75);
  expect(expertiseIn(expertise, 'conclusion')).toBe(0.5);
});

it('treats questions that differ only in case and whitespace as equal', () => {
  expect(sameQuestion('  Errors by\n route ')).toBe('errors by route');
});
