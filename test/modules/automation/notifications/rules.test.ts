// What a rule reports, against a model.
import { afterScan, type Occurrence } from '../../../../src/modules/automation/notifications/rules.js';
import { testSeeds } from '../../../support/seeds.js';
import { storedRule } from './support.js';

const dead = (n: number, at: number, capability: string): Occurrence => ({
  event: 'task.dead',
  source: 'letters',
  mark: `m${n}`,
  at,
  group: capability,
  item: { title: capability, page: '', command: '', capability },
});

it.each(testSeeds(8))('counts each death once, however late it is indexed (seed %i)', (seed) => {
  let state = seed;
  const random = (below: number): number => {
    state = (state * 48_271) % 2_147_483_647;
    return state % below;
  };
  const [since, lateMs, group_ms] = [1000, 500, random(2000)];
  const deaths = Array.from({ length: 400 }, (_, n) => dead(n, random(10_000), `c${random(4)}`));
  const indexedAt = deaths.map(({ at }) => at + random(lateMs));
  let rule = { ...storedRule({ group_ms, filters: { except_capabilities: ['c0'] } }), since, floor: since };
  const marks = new Set<string>();
  for (let now = since; now < 16_000; now += 1 + random(400)) {
    const occurrences = deaths.filter((_, n) => indexedAt[n]! <= now);
    const step = afterScan(rule, marks, { now, occurrences, indexedUntil: now - lateMs }, () => `${now}`);
    rule = step?.rule ?? rule;
    for (const mark of step?.marks.add ?? []) marks.add(mark);
    for (const mark of step?.marks.remove ?? []) marks.delete(mark);
  }
  const items = rule.outbox.flatMap((one) => one.items);
  for (const name of ['c0', 'c1', 'c2', 'c3'])
    expect(items.reduce((sum, { capability, count }) => sum + (capability === name ? count : 0), 0)).toBe(
      deaths.filter(({ at, group }) => at >= since && group === name && name !== 'c0').length,
    );
  const times = rule.outbox.map(({ at }) => Date.parse(at));
  expect(times.filter((at, n) => n > 0 && at - times[n - 1]! < group_ms)).toEqual([]);
  expect(marks.size).toBe(0);
});

it('puts 10,000 deaths into one notification with the ten largest groups', () => {
  const occurrences = Array.from({ length: 10_000 }, (_, n) => dead(n, 1, n < 1000 ? `c${n}` : 'large'));
  const { outbox } = afterScan(storedRule(), new Set(), { now: 2, occurrences, indexedUntil: 0 }, () => 'id')!.rule;
  expect(outbox.map(({ count, items }) => [count, items.length, items[0]!.count])).toEqual([[10_000, 10, 9000]]);
});
