// Metrics of costs.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { capability, counter, few } from '../../../base/telemetry/define-metric.js';
import type { costEvents } from './events.js';

export const cost = counter('muster_cost_total', 'Usage that handlers reported, in the unit that the label names.', {
  capability,
  unit: few,
});

export const estimates = counter(
  'muster_cost_estimated_total',
  'Estimated usage of calls that ended without a report. Subtract muster_cost_replaced_total.',
  { capability, unit: few },
);

export const replaced = counter(
  'muster_cost_replaced_total',
  'The estimates in muster_cost_estimated_total that a late report has replaced. That report counts in muster_cost_total.',
  { capability, unit: few },
);

export const savings = counter(
  'muster_cost_saved_total',
  'What answers from the cache of model calls would have cost, in the unit that the label names.',
  { capability, unit: few },
);

export const counts: Counts<typeof costEvents> = {
  'cost.recorded': ({ capability, used, saved = {}, replaces = {}, estimated }, metrics) => {
    const total = estimated ? estimates : cost;
    for (const [unit, amount] of Object.entries(used)) metrics.add(total, { capability, unit }, amount);
    for (const [unit, amount] of Object.entries(replaces)) metrics.add(replaced, { capability, unit }, amount);
    for (const [unit, amount] of Object.entries(saved)) metrics.add(savings, { capability, unit }, amount);
  },
};
