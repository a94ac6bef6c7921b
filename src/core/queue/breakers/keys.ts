// Redis keys of circuit breakers.
import { key } from '../../../base/redis/keys.js';

export const breakerKeys = {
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
