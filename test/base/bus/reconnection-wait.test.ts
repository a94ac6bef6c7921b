// How long callers wait for a lost connection, on virtual time.
import { nextTurn } from '../../../src/base/async/event-loop.js';
import { reconnectionWait } from '../../../src/base/bus/reconnection-wait.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';

it('delays steady callers once per outage, and a caller after a long pause again', async () => {
  const clock = new ManualClock();
  const wait = reconnectionWait({ state: 'connecting', onState: () => () => undefined }, clock, 3000);
  const waitedMs = async (afterMs: number): Promise<number> => {
    clock.advance(afterMs);
    const since = clock.monotonic();
    let isOver = false;
    void wait().then(() => (isOver = true));
    for (await nextTurn(); !isOver; await nextTurn()) clock.advance(500);
    return clock.monotonic() - since;
  };
  const waits = [];
  for (const afterMs of [0, 5000, 9000, 9000, 60_000]) waits.push(await waitedMs(afterMs));
  expect(waits).toEqual([3000, 0, 0, 0, 3000]);
});
