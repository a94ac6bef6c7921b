// Events of costs: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const costEvents = {
  /**
   * A handler reported usage. `used`: amounts by unit. `saved`: what a cached answer would have cost. `estimated`: the
   * call ended without reporting it. `replaces`: the estimate that this late report replaces. See docs/guides/budgets.md.
   */
  'cost.recorded': event<{
    readonly task: string;
    readonly root: string;
    readonly capability: string;
    readonly step?: string | undefined;
    readonly labels?: Readonly<Record<string, string>> | undefined;
    readonly model?: string | undefined;
    readonly tenant?: string | undefined;
    readonly estimated?: true;
    readonly replaces?: Readonly<Record<string, number>>;
    readonly used: Readonly<Record<string, number>>;
    readonly saved?: Readonly<Record<string, number>> | undefined;
  }>({
    level: 'debug',
    message: (e) =>
      `task ${e.task} used ${Object.entries(e.used)
        .map(([unit, amount]) => `${amount} ${unit}`)
        .join(', ')}`,
  }),
  /** The reported unit is not in the budget, but resembles one that is, or a model reports none of its units. */
  'cost.unit_mismatched': event<{
    readonly task: string;
    readonly root: string;
    readonly capability: string;
    readonly unit: string;
    readonly budget_unit: string;
  }>({
    level: 'warn',
    message: (e) =>
      `task ${e.task} reported usage in '${e.unit}', but its budget limits '${e.budget_unit}', so the budget does not apply; use the same unit`,
  }),
};
