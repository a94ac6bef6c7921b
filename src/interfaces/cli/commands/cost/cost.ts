// `muster cost`: reported usage by task, step, capability, model, label or day.

import { systemClock } from '../../../../base/time/clock.js';
import type { Amounts } from '../../../../core/policies/budgets/contract.js';
import type { CostReport } from '../../../../core/policies/costs/contract.js';
import { costText, reportedOf, unitsOf } from '../../../../core/policies/costs/report.js';
import { dayOf } from '../../../../core/policies/costs/rules.js';
import { showCosts } from '../../../operations/costs.js';
import { readDuration } from '../../input/option-values.js';
import { paint, table } from '../../output/output.js';
import { performs } from '../../program/performs.js';

export const cost = performs(
  showCosts,
  ({ output, answer: report }) => {
    output.result(report, () => linesOf(report));
    if (report.uncertain !== undefined) {
      output.note(
        `Another ${costText(report.uncertain)} may match the filter. Those days had too many label values to record them all.`,
      );
    }
  },
  { readers: { from: (day, flag) => ({ from: readDay(day, flag) }), to: (day, flag) => ({ to: readDay(day, flag) }) } },
);

/** Anything but a duration is passed through for the schema to check. */
function readDay(typed: string, flag: string): string {
  return /^[\d.]+[a-z]/.test(typed) ? dayOf(Math.max(0, systemClock.now() - readDuration(typed, flag))) : typed;
}

function linesOf({ by, root, from, to, total, estimated, saved, items, rest, omitted }: CostReport): string | string[] {
  const scope = [root && `in the tree of ${root}`, from && `from ${from}`, to && `to ${to}`].filter(Boolean).join(' ');
  const units = unitsOf(total);
  if (units.length === 0) return `No usage found ${scope}. Handlers report it with context.spend().`;
  const row = (key: string, name: string | undefined, amounts: Amounts): string[] => [
    key,
    ...(by === 'task' ? [name ?? ''] : []),
    ...units.map((unit) => (Object.hasOwn(amounts, unit) ? String(amounts[unit]) : '-')),
  ];
  const rows = items.map(({ key, name, cost }) => row(key ?? '(none)', name, cost));
  if (rest !== undefined) rows.push(row(`(${rest.groups} more)`, undefined, rest.cost));
  if (omitted !== undefined) rows.push(row('(too many values)', undefined, omitted));
  rows.push(row(paint.bold('total'), undefined, total));
  if (estimated !== undefined)
    rows.push(row('  reported', undefined, reportedOf(total, estimated)), row('  estimated', undefined, estimated));
  if (saved !== undefined) rows.push(row('saved by the cache', undefined, saved));
  const titles = [by.replace(/^label:/, ''), ...(by === 'task' ? ['name'] : []), ...units];
  return [paint.dim(`Usage ${scope}`), ...table(titles, rows)];
}
