import { readCapabilities } from '../../src/base/names.js';
import { checkColocated, colocatedId, globalNeed, isSpread, partitionOf, spreadId } from '../../src/base/partitions.js';
import { partitionPrefix, slotOf } from '../../src/base/redis/slot.js';
import { runIdOfKey } from '../../src/core/queue/submit/prepare.js';

const RUN = '1mad33jyj000r77wnsxn';

it('the ids of a spread run, its tasks and its dead letters encode the partition', () => {
  const run = `${RUN}-_3`;
  expect([run, `${run}.build`, `${run}:1`, `${run}.build:2`, `#run:${run}`].map(partitionOf)).toEqual([3, 3, 3, 3, 3]);
  expect([colocatedId(run, runIdOfKey('a')), colocatedId(RUN, 'b')].map(partitionOf)).toEqual([3, 0]);
  // A key generated for a handler, and a user-chosen key.
  expect([`${run}.build/ask`, `invoice ${run}`, 'invoice/1'].map((key) => partitionOf(runIdOfKey(key)))).toEqual([
    3, 0, 0,
  ]);
  expect([isSpread(`${RUN}-_0`), isSpread(RUN)]).toEqual([true, false]);
});

it('a user-chosen id never encodes a partition', () => {
  const ids = ['build-_3', 'a-3', `${RUN}a-_3`, `a.b-_3`, '#vote:a', '#approval:a-_3', `${RUN}-_3b`, 'key-1-_2'];
  expect(ids.map(partitionOf)).toEqual(ids.map(() => 0));
});

it('new runs are spread evenly', () => {
  const counts = [0, 0, 0, 0];
  for (let i = 0; i < 400; i++) counts[partitionOf(spreadId(`1mad33jyj000r77w${1000 + i}`, 4))]! += 1;
  for (const count of counts) expect(count).toBeGreaterThan(60);
});

it('installation-wide features are rejected in a spread run, in every partition', () => {
  const capability = 'work';
  const needs = [{ limits: ['gpt'] }, { locks: ['main'] }, { unique: { key: 'a' } }, { route: 'least-connections' }];
  expect(needs.map((need) => globalNeed({ capability, ...need }))).toEqual(['limits', 'locks', 'unique', 'route']);
  for (const need of needs) {
    checkColocated(RUN, [{ capability, ...need }]);
    for (const run of [`${RUN}-_0`, `${RUN}-_2`])
      expect(() => checkColocated(run, [{ capability }, { capability, ...need }])).toThrow(
        /remove that run's capability from MUSTER_SPREAD/,
      );
  }
});

it('MUSTER_SPREAD names capabilities, or all', () => {
  const spread = (setting: string) => ['work', 'other'].filter(readCapabilities(setting));
  expect(['', '*', 'work', 'a,other'].map(spread)).toEqual([[], ['work', 'other'], ['work'], ['other']]);
});

it('the hash slots of any number of partitions are spread evenly', () => {
  for (const prefix of ['muster', 'a', 'orders-eu-2']) {
    expect(partitionPrefix(prefix, 0)).toBe(prefix);
    for (const count of [2, 4, 8, 64]) {
      const slots = Array.from({ length: count }, (_, i) => slotOf(partitionPrefix(prefix, i))).sort((a, b) => a - b);
      const gaps = slots.map((slot, i) => (slots[i + 1] ?? slots[0]! + 16_384) - slot);
      // Each may deviate from its ideal position by 1% of all slots.
      for (const gap of gaps) expect(Math.abs(gap - 16_384 / count)).toBeLessThanOrEqual(2 * 164);
    }
  }
});

it('slots and partition prefixes, which are in stored names, keep their values', () => {
  expect(['', 'muster', '123456789', '1mbjk34bs000ny0tmasx', 'é'].map(slotOf)).toEqual([0, 6369, 12739, 9640, 10180]);
  const prefixes = [1, 2, 3, 7].map((partition) => partitionPrefix('muster', partition));
  expect(prefixes).toEqual(['muster/1-45', 'muster/2-0', 'muster/3-172', 'muster/7-16']);
});
