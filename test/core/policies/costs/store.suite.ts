// Contract tests for every CostStore, together with the budget store that writes to it.

import * as fc from 'fast-check';
import type { Amounts } from '../../../../src/core/policies/budgets/contract.js';
import { storeCharge } from '../../../../src/core/policies/budgets/spend.js';
import type { BudgetStore } from '../../../../src/core/policies/budgets/store.js';
import { CostSums, type LabelFilter } from '../../../../src/core/policies/costs/report.js';
import {
  asEstimated,
  type Charge,
  type CostRow,
  DAY_MS,
  dayOf,
  isInSteps,
} from '../../../../src/core/policies/costs/rules.js';
import type { CostStore, DayQuery } from '../../../../src/core/policies/costs/store.js';
import { ROWS_PER_STAGE, STAGES } from '../../../support/script-constants.js';

export interface CostWorld {
  readonly budgets: BudgetStore;
  readonly costs: CostStore;
  close(): Promise<void>;
}

const START = Date.parse('2026-03-01T00:00:00Z');
const DAY = dayOf(START);

export const aCharge = (over: Partial<Charge> = {}): Charge => ({
  root: 'r',
  task: 'r',
  capability: 'ask',
  id: 'first',
  at: START,
  used: { usd: 1 },
  ...over,
});

function report(rows: readonly CostRow[], by: string, filter: LabelFilter = {}, limit = 10_000) {
  const sums = new CostSums(by, filter);
  sums.add(rows);
  return sums.report(limit);
}

/** The model. The generated amounts are multiples of 1/4, so their sums are exact in any order. */
export function sumOf(charges: readonly Charge[]): Amounts {
  const sums = new Map<string, number>();
  for (const [unit, amount] of charges.flatMap(({ used }) => Object.entries(used)))
    sums.set(unit, (sums.get(unit) ?? 0) + amount);
  return Object.fromEntries(sums);
}

const savedBy = (charges: readonly Charge[]): Amounts =>
  sumOf(charges.map((one) => ({ ...one, used: one.saved ?? {} })));

export const KEYS: Readonly<Record<string, (charge: Charge) => string | null>> = {
  task: ({ task }) => task,
  capability: ({ capability }) => capability,
  day: ({ at }) => new Date(at).toISOString().slice(0, 10),
  step({ step, innerStep }) {
    const names = [step?.startsWith('sum ') ? 'sum' : step, innerStep?.startsWith('model ') ? 'model' : innerStep];
    return names.filter((name) => name !== undefined).join(' / ') || null;
  },
  model: ({ model }) => model ?? null,
  tenant: ({ tenant }) => tenant ?? null,
  'label:customer': ({ labels }) => labels?.customer ?? null,
};

const optional = <T>(...values: T[]) => fc.constantFrom(undefined, ...values);
export const anyCharge = fc.record({
  root: fc.constantFrom('a', 'b'),
  key: fc.constantFrom('x', 'y', 'z'),
  capability: fc.constantFrom('ask', 'plan'),
  step: optional('sum 1', 'sum 22', 'plan/"ü"\n', '*'),
  innerStep: optional('model 1', 'model 1.2', 'load "ü"'),
  labels: optional<Record<string, string>>({ customer: 'Acme' }, { plan: 'a=b', customer: '' }, { step: 'x' }, {}),
  model: optional('gpt-5', 'a/b:c'),
  tenant: optional('acme', 'globex'),
  saved: optional<Amounts>({ usd: 0.25 }, { constructor: 2, tokens: 7 }),
  at: fc.constantFrom(0, DAY_MS - 1, DAY_MS),
  used: fc.dictionary(
    fc.constantFrom('usd', 'tokens', 'constructor'),
    fc.nat(4000).map((quarters) => quarters / 4),
    { minKeys: 1, noNullPrototype: true },
  ),
  isSentTwice: fc.boolean(),
});

export function testCostStore(make: () => Promise<CostWorld>): void {
  let world: CostWorld;
  beforeEach(async () => {
    world = await make();
  });
  afterEach(() => world.close());

  const spendAll = async (count: number, charge: (n: number) => Partial<Charge>): Promise<void> => {
    for (let from = 0; from < count; from += 1000) {
      const numbers = Array.from({ length: Math.min(1000, count - from) }, (_, i) => from + i);
      await Promise.all(numbers.map((n) => world.budgets.spend(aCharge({ id: `${n}`, ...charge(n) }))));
    }
  };

  const query = async (by: string, labels: LabelFilter = {}, tenant?: string) => {
    const sums = new CostSums(by, labels, tenant);
    sums.add(await world.costs.ofDay(DAY, { by, labels, tenant } satisfies DayQuery));
    return sums.report(100_000);
  };

  it('a crowded day is exact by customer and by tenant, beside a label with a value per request', async () => {
    const customers = 4000;
    await spendAll(3 * customers, (n) => ({
      task: `r.${n}`,
      tenant: `t${n % customers}`,
      model: n < 2 * customers ? 'small' : 'large',
      labels: { customer: `c${n % customers}`, request: `${n}` },
      used: { usd: 0.1 },
      saved: { usd: 1 },
    }));
    for (const by of ['label:customer', 'tenant']) {
      const { items, ...rest } = await query(by);
      expect(rest).toEqual({ by, total: { usd: 1200 }, saved: { usd: 3 * customers } });
      expect(items.filter(({ cost, saved }) => cost.usd === 0.3 && saved?.usd === 3)).toHaveLength(customers);
    }
    for (const last of [await query('model', { customer: 'c3999' }), await query('model', {}, 't3999')]) {
      expect(last.items).toMatchObject([
        { key: 'small', cost: { usd: 0.2 } },
        { key: 'large', cost: { usd: 0.1 } },
      ]);
      expect(last.uncertain).toBeUndefined();
    }
  }, 60_000);

  it('counts an open charge once, also hours later and just after it was closed', async () => {
    const charge = aCharge({ isOpen: true });
    const repeat = async () => (await world.budgets.spend({ ...charge, at: START + DAY_MS })).isRepeated;
    await world.budgets.spend(charge);
    expect(await repeat()).toBe(true);
    await world.budgets.closeCharges('r', 'r', ['first']);
    expect((await world.budgets.spend(charge)).spent).toEqual({ usd: 1 });
  });

  it('a label replaces the name of its step in reports, but not in the store', async () => {
    const charge = aCharge({ root: 'named', task: 'named', at: START, innerStep: 'model 2', stepLabel: 'classify' });
    await storeCharge(world.budgets, charge, undefined);
    const steps = await world.costs.ofSteps('named');
    expect(steps).toMatchObject([{ innerStep: 'model 2' }]);
    for (const rows of [steps, await world.costs.ofDay(dayOf(START))])
      expect(report(rows, 'step').items).toMatchObject([{ key: 'classify' }]);
    expect(JSON.stringify(await world.costs.ofRoot('named'))).not.toContain('classify');
  });

  it('a report replaces its estimate, in any order and however often each is sent', async () => {
    const amount = fc.integer({ min: 0, max: 40 }).map((quarters) => ({ usd: quarters / 4 }));
    let round = 0;
    const arrivals = fc.array(fc.boolean(), { minLength: 1, maxLength: 5 });
    const property = fc.property(amount, amount, arrivals, fc.boolean(), async (guess, used, order, races) => {
      const [root, at] = [`late${round}`, START + DAY_MS * round++];
      const charge = aCharge({ root, task: root, tenant: root, at, used, model: 'large' });
      const estimate = asEstimated({ ...charge, used: guess, model: undefined, innerStep: 'ask', isOpen: true });
      const replaced: unknown[] = [];
      const send = async (isReport: boolean) => {
        const stored = await storeCharge(world.budgets, isReport ? charge : estimate, undefined);
        if (stored.replaced !== undefined) replaced.push(stored.replaced);
        return stored;
      };
      if (races) await Promise.all(order.map(send));
      else for (const isReport of order) await send(isReport);
      if (!races) expect(replaced).toEqual(!order[0] && order.includes(true) ? [guess] : []);
      expect(replaced.length).toBeLessThanOrEqual(1);
      const [spent, estimated] = order.includes(true) ? [used, 0] : [guess, guess.usd];
      expect((await world.budgets.find(root))?.spent).toEqual(spent);
      for (const rows of [await world.costs.ofRoot(root), await world.costs.ofDay(dayOf(at))]) {
        const sums = report(rows, 'model');
        expect([sums.total, sums.estimated?.usd ?? 0]).toEqual([spent, estimated]);
      }
    });
    await fc.assert(property, { numRuns: 40 });
  });

  it('every grouping, by tree and by day, equals the sum of the charges, each counted once', async () => {
    let round = 0;
    const property = fc.property(fc.array(anyCharge, { minLength: 1, maxLength: 25 }), async (drawn) => {
      const start = START + 2 * DAY_MS * round++;
      const charges = drawn.map(({ key, root, at, ...rest }, i) => ({
        ...rest,
        root: `${root}${round}`,
        task: `${root}${round}.${key}`,
        id: `${i}`,
        at: start + at,
      }));
      for (const charge of charges) {
        expect((await world.budgets.spend(charge)).isRepeated).toBe(false);
        if (charge.isSentTwice) expect((await world.budgets.spend(charge)).isRepeated).toBe(true);
      }
      const { root, task } = charges[0]!;
      const ofRoot = charges.filter((charge) => charge.root === root);
      expect((await world.budgets.find(root))?.spent).toEqual(sumOf(ofRoot));
      expect([...(await world.costs.ofTasks(root, ['unknown', task]))]).toEqual([
        [task, sumOf(ofRoot.filter((charge) => charge.task === task))],
      ]);
      const days = (await Promise.all([start, start + DAY_MS].map((at) => world.costs.ofDay(dayOf(at))))).flat();
      const ofTasks = await world.costs.ofRoot(root);
      const ofSteps = [...ofTasks.filter((row) => !isInSteps(row)), ...(await world.costs.ofSteps(root))];
      for (const [by, keyOf] of Object.entries(KEYS)) {
        const tree = by === 'step' ? ofSteps : ofTasks;
        for (const [rows, all] of by === 'task'
          ? [[tree, ofRoot] as const]
          : [[tree, ofRoot] as const, [days, charges] as const]) {
          for (const filter of [{}, { customer: 'Acme' }, { customer: null }] as LabelFilter[]) {
            const matching = all.filter(({ labels }) => {
              if (filter.customer === undefined) return true;
              return filter.customer === null ? labels?.customer !== undefined : labels?.customer === 'Acme';
            });
            const { total, saved = {}, items } = report(rows, by, filter);
            expect(saved).toEqual(savedBy(matching));
            for (const { key, saved = {} } of items)
              expect(saved).toEqual(savedBy(matching.filter((one) => keyOf(one) === key)));
            expect(total).toEqual(sumOf(matching));
            expect(new Map(items.map(({ key, cost }) => [key, cost]))).toEqual(
              new Map(matching.map(keyOf).map((key) => [key, sumOf(matching.filter((one) => keyOf(one) === key))])),
            );
          }
        }
      }
    });
    await fc.assert(property, { numRuns: 20 });
  });

  it('sums decimal fractions without visible rounding errors', async () => {
    await spendAll(300, () => ({ used: { usd: 0.1, tiny: 1e-9, tokens: 1e12 } }));
    const used = { usd: 30, tiny: 3e-7, tokens: 3e14 };
    expect((await world.costs.ofDay(DAY)).map((row) => row.used)).toEqual([used]);
    expect((await world.costs.ofTasks('r', ['r'])).get('r')).toEqual(used);
  });

  it('records nothing for an empty report', async () => {
    await world.budgets.spend(aCharge({ used: {} }));
    expect([await world.costs.ofRoot('r'), await world.costs.ofDay(DAY)]).toEqual([[], []]);
  });

  it('a crowded day omits the label with the most values, keeps the others, and loses no usage', async () => {
    const count = ROWS_PER_STAGE + 1000;
    await spendAll(count, (n) => ({
      task: `r.${n}`,
      step: `sum ${n}`,
      labels: { customer: `c${n % 3}`, request: `${n}` },
    }));
    const rows = await world.costs.ofDay(DAY);
    expect(rows).toHaveLength(ROWS_PER_STAGE + 3);
    expect(report(rows, 'label:customer')).toEqual({
      by: 'label:customer',
      total: { usd: count },
      items: ['c0', 'c1', 'c2'].map((key) => ({ key, cost: { usd: count / 3 } })),
    });
    expect(report(rows, 'step').items).toEqual([{ key: 'sum', cost: { usd: count } }]);
    expect(report(rows, 'label:request', {}, 10)).toMatchObject({
      total: { usd: count },
      rest: { groups: ROWS_PER_STAGE - 10, cost: { usd: ROWS_PER_STAGE - 10 } },
      omitted: { usd: 1000 },
    });
    expect(report(rows, 'day', { request: '7' })).toMatchObject({ total: { usd: 1 }, uncertain: { usd: 1000 } });
    // The tree keeps every value.
    const tree = await world.costs.ofRoot('r');
    expect(report(tree, 'label:request').items).toHaveLength(count);
    const ids = tree.map(({ task }) => task);
    expect((await world.costs.ofTasks('r', ids)).size).toBe(count);
  }, 30_000);

  it('a day stays bounded even if every label name is new', async () => {
    const max = ROWS_PER_STAGE * STAGES;
    await spendAll(max + 50, (n) => ({ task: `r.${n}`, labels: { [`name${n}`]: 'x' } }));
    const rows = await world.costs.ofDay(DAY);
    expect(rows).toHaveLength(max + 1);
    expect(report(rows, 'capability').total).toEqual({ usd: max + 50 });
    expect(report(rows, 'step').omitted).toEqual({ usd: 50 });
    expect(report(rows, 'day', { name1: null })).toMatchObject({ total: { usd: 1 }, uncertain: { usd: 50 } });
  }, 30_000);
}
