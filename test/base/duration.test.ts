import { durationMs } from '../../src/base/time/duration.js';

it.each([
  ['500ms', 500],
  [' 60 s ', 60_000],
  ['0.07m', 4200],
  ['10min', 600_000],
  ['1.5h', 5_400_000],
  ['365d', 31_536_000_000],
])('reads the duration %j', (text, ms) => {
  expect(durationMs(text)).toBe(ms);
});

it.each(['', '60', '1M', '-5s', '0s', '366d', '1h30m', 'soon'])('refuses %j as a duration', (text) => {
  expect(durationMs(text)).toBeUndefined();
});
