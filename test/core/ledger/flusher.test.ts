// A writer waits for PostgreSQL only while it responds.
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { flusher } from '../../../src/core/ledger/flusher.js';

it('stops waiting for a store that hangs, and does not call it again until it has responded', async () => {
  const clock = new ManualClock();
  const calls: (() => void)[] = [];
  const flush = flusher(() => new Promise((resolve) => calls.push(resolve)), clock);
  const first = flush();
  await clock.advance(2000);
  await first;
  await flush();
  expect(calls).toHaveLength(1);
  calls[0]!();
  await new Promise(setImmediate);
  const next = flush();
  calls[1]!();
  await next;
});

it('pauses after a failure', async () => {
  const clock = new ManualClock();
  let calls = 0;
  const flush = flusher(() => Promise.reject(new Error(`failure ${++calls}`)), clock);
  await flush();
  await flush();
  expect(calls).toBe(1);
  await clock.advance(1000);
  await flush();
  expect(calls).toBe(2);
});
