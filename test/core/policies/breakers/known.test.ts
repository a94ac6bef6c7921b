// What a process knows about breakers when responses and notifications change places.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { KnownBreakers } from '../../../../src/core/policies/breakers/known.js';

const rules = { windowMs: 30_000, volume: 5, percent: 50, openMs: 5000, maxOpenMs: 120_000 };
const open = { state: 'open', version: 1, since: 1000, trips: 1, by: 'bob', rules } as const;

it.each([
  ['earlier', 999, true],
  ['equally old', 1000, true],
  ['later, as after a loss of data', 1001, false],
])('a response replaces a notified opening only if it is later: %s', (_, now, isOpen) => {
  const known = new KnownBreakers(new ManualClock());
  known.learn({ name: 'bank', now: 1000, state: open }, false);
  known.learn({ name: 'bank', now }, true);
  expect(known.isOpen('bank')).toBe(isOpen);
});
