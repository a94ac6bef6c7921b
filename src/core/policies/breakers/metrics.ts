// Metrics of circuit breakers.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter, gauge, many, type Now, readingFrom } from '../../../base/telemetry/define-metric.js';
import { tenantOf } from './contract.js';
import type { breakerEvents } from './events.js';

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface BreakerSources {
  openBreakers?(): Now<number>;
}

const read = readingFrom<BreakerSources>();

export const breakersOpened = counter('muster_breakers_opened_total', 'Times a circuit breaker opened.', {
  breaker: many,
});
export const breakersClosed = counter('muster_breakers_closed_total', 'Times a circuit breaker closed again.', {
  breaker: many,
});
export const breakerProbes = counter('muster_breaker_probes_total', 'Probes of open circuit breakers.', {
  breaker: many,
});
export const breakersOpen = gauge(
  'muster_breakers_open',
  'Circuit breakers that are not closed.',
  {},
  read('openBreakers', (n) => [[{}, n]]),
);

/** Omits the tenant and the release. Both are unbounded, and would displace the other breakers from the capped label. */
function labelsOf({ breaker }: { readonly breaker: string }): { breaker: string } {
  const capability = tenantOf(breaker)?.capability;
  return { breaker: capability === undefined ? breaker.replace(/^(capability:.*)\/.*/, '$1') : `tenant:${capability}` };
}

export const counts: Counts<typeof breakerEvents> = {
  'breaker.opened': (e, m) => m.add(breakersOpened, labelsOf(e)),
  'breaker.half_opened': (e, m) => m.add(breakerProbes, labelsOf(e)),
  'breaker.closed': (e, m) => m.add(breakersClosed, labelsOf(e)),
};
