// When an agent counts as online, for any lease duration.
import * as fc from 'fast-check';
import { isAlive } from '../../src/base/instances.js';

const instance = fc.constantFrom('ann-a1b2c3', 'bus:ann', 'http:ann-a1b2c3');
const ms = fc.integer({ min: 1, max: 10_000_000 });

it('shows an agent without connections as offline within 60 s at a 30 s heartbeat, but not before a second heartbeat is late', async () => {
  for (const silent of ['bus:ann', 'http:ann-a1b2c3']) {
    expect(isAlive(silent, 49_999, 90_000)).toBe(true);
    expect(isAlive(silent, 50_000, 90_000)).toBe(false);
  }
  await fc.assert(
    fc.property(instance, ms, (of, beatMs) => {
      expect(isAlive(of, beatMs, 3 * beatMs)).toBe(true);
      expect(isAlive(of, 3 * beatMs, 3 * beatMs)).toBe(false);
    }),
  );
});

it('never reports an offline instance as online again, and uses only the lease for an instance with connections', async () => {
  await fc.assert(
    fc.property(instance, ms, ms, ms, (of, sinceMs, more, leaseMs) => {
      if (!isAlive(of, sinceMs, leaseMs)) expect(isAlive(of, sinceMs + more, leaseMs)).toBe(false);
      expect(isAlive('ann-a1b2c3', sinceMs, leaseMs)).toBe(sinceMs < leaseMs);
      if (isAlive(of, sinceMs, leaseMs)) expect(sinceMs).toBeLessThan(leaseMs);
    }),
  );
});
