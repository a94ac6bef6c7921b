// Metrics of budgets.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter } from '../../../base/telemetry/define-metric.js';
import type { budgetEvents } from './events.js';

export const budgetChanges = counter('muster_budget_changes_total', 'Budgets that asked for more, and their answers.', {
  change: ['asked', 'raised', 'refused'],
});

export const counts: Counts<typeof budgetEvents> = {
  'budget.asked': (_, m) => m.add(budgetChanges, { change: 'asked' }),
  'budget.raised': (_, m) => m.add(budgetChanges, { change: 'raised' }),
  'budget.refused': (_, m) => m.add(budgetChanges, { change: 'refused' }),
};
