// The question of a budget that asks for more.
import { isSpent, offerOf } from '../../../../src/core/policies/budgets/rules.js';
import { NO_BUDGET } from '../../../../src/core/policies/budgets/store.js';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';

it.each([
  [
    { limits: { usd: 5 }, spent: { usd: 5 } },
    12,
    '5 USD spent, 12 of 50 tasks done, about 16 USD more needed. Approving raises the budget to 21 USD.',
  ],
  [
    { limits: { usd: 5 }, spent: { usd: 6 } },
    0,
    '6 USD spent, 0 of 50 tasks done. Approving raises the budget to 12 USD.',
  ],
  [
    { limits: { usd: 100, tokens: 5000 }, spent: { usd: 0.3, tokens: 5200 } },
    25,
    '0.3 USD and 5200 tokens spent, 25 of 50 tasks done, about 5200 tokens more needed. Approving raises the budget to 10400 tokens.',
  ],
])('words %j with %i tasks done', (amounts, done, question) => {
  expect(offerOf({ ...NO_BUDGET, ...amounts }, { done, total: 50 }, {}).question).toBe(question);
});

it('always offers enough for the stopped task to continue', () => {
  const chance = Chance.of(1, 'offers');
  const amount = (): number => (chance.from(0, 999) * 10 ** chance.from(0, 9)) / 1e6;
  for (let n = 0; n < 2000; n++) {
    const budget = { ...NO_BUDGET, limits: { usd: amount() }, spent: { usd: amount() } };
    const wanted = { usd: chance.hit(0.5) ? 0 : amount() };
    const done = chance.from(0, 9);
    const { limits } = offerOf(budget, { done, total: done + chance.from(1, 50) }, wanted);
    expect([budget, wanted, isSpent({ ...budget, limits: { ...budget.limits, ...limits } }, wanted)]).toEqual([
      budget,
      wanted,
      false,
    ]);
  }
});
