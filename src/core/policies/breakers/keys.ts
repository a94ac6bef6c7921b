// Redis keys of circuit breakers.
import type { PriorityClass } from '../../../base/priority.js';
import { key } from '../../../base/redis/keys.js';

export const breakerKeys = {
  // These three are named like `waiters`, so that existing Redis users may access them.
  gates: key(
    'waiters:#gates',
    'zset; paused:<capability>, suspects, or the name of a fleet-wide breaker -> ms when to check whether its withheld tasks may be released',
  ),
  withheld: key(
    (priority: PriorityClass, gate: string) => `waiters:#gate:p${priority}:${gate}`,
    'zset per priority and gate; "<task id> <agent>/<tenant>" -> µs when it became ready; tasks withheld for a pause, a breaker or another suspect, until the gate opens',
  ),
  probes: key(
    'waiters:#probes',
    'hash; breaker -> "<ms> <ms when it expires> <task id> <agent>/<tenant>" of the latest task let through as its probe; until the breaker closes',
  ),

  breakers: key('breakers', 'hash; name -> JSON state of each breaker that opened in the last day'),
  openBreakers: key('open-breakers', 'set; names of the breakers that are not closed; read by routing'),
  breakerWindow: key(
    (breaker: string) => `breaker-window:${breaker}`,
    'hash per breaker; "<ms> s" and "<ms> f" -> outcomes counted in that slice of its window; TTL two windows',
  ),
  breakerReporters: key(
    (breaker: string) => `breaker-reporters:${breaker}`,
    'hash per breaker; agent id -> "<ms> <0 or 1> <outcomes>": time of its last report, whether it is failing, and its sample size; TTL two windows',
  ),
  breakerChannel: key('breaker', 'channel; changes of breakers'),
};
