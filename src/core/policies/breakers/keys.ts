// Redis keys of circuit breakers.
import type { PriorityClass } from '../../../base/priority.js';
import { key } from '../../../base/redis/keys.js';

export const breakerKeys = {
  // These three are named like `waiters`, so that existing Redis users may access them.
  gates: key(
    'waiters:#gates',
    'zset; paused:<capability>, suspects, or the name of a fleet-wide breaker or that of a service -> ms when to check whether its withheld tasks may be released',
  ),
  withheld: key(
    (priority: PriorityClass, gate: string) => `waiters:#gate:p${priority}:${gate}`,
    'zset per priority and gate; "<task id> <agent>/<tenant>" -> µs when it became ready; tasks withheld for a pause, a breaker or another suspect, until the gate opens',
  ),
  probes: key(
    'waiters:#probes',
    'hash; breaker -> "<ms> <ms when it expires> <task id> <agent>/<tenant>" of the latest task let through as its probe, and "><breaker>" -> how many tasks to release next; until its tasks are released',
  ),

  breakers: key('breakers', 'hash; name -> JSON state of each breaker that opened in the last day'),
  openBreakers: key('open-breakers', 'set; names of the breakers that are not closed; read by routing'),
  breakerWindow: key(
    (breaker: string) => `breaker-window:${breaker}`,
    'hash per breaker; "<ms> s" and "<ms> f" -> outcomes counted in that slice of its window; TTL two windows',
  ),
  // Named like `breakerWindow`, so that existing Redis users may access it.
  breakerOutage: key(
    (breaker: string) => `breaker-window:#outage:${breaker}`,
    'string per breaker whose service is in an outage; "<ms> <ms>": when the call that showed this began and ended; TTL two days',
  ),
  breakerReporters: key(
    (breaker: string) => `breaker-reporters:${breaker}`,
    'hash per breaker; agent id -> "<ms> <0 or 1> <outcomes>": time of its last report, whether it is failing, and its sample size; TTL two windows',
  ),
  breakerChannel: key('breaker', 'channel; changes of breakers'),
};
