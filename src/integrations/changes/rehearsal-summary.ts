// The sentences and the table that summarize a rehearsal. The text report and the HTML page both show them.

import { formatDuration } from '../../base/time/duration.js';
import { count, list } from '../../base/wording.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { amountOf } from '../../core/policies/budgets/rules.js';
import { unitsOf } from '../../core/policies/costs/report.js';
import { GROUPS, type Group, type RehearsalReport, type RehearsalSummary, type RehearsedCase } from './contract.js';
import { costChange, costUnits } from './cost-change.js';
import { numberText, verb } from './lines.js';
import type { ThresholdResult } from './thresholds.js';

export const GROUP_TITLES: Readonly<Record<Group, string>> = {
  refused: 'Refused, or lacks its approval',
  different: 'Different actions',
  failed: 'Failed',
  same: 'Same actions',
  skipped: 'Skipped for the budget',
};

export function headline(report: RehearsalReport): string {
  const { cases, groups, types } = report;
  if (cases.length === 0)
    return `No completed workflow of ${list(types.map((type) => `'${type}'`))} was found, so nothing was rehearsed.`;
  const clause = (group: Group, one: string, many: string, rest = ''): string[] =>
    groups[group] === 0 ? [] : [`${numberText(groups[group])} ${verb(groups[group], one, many)} ${rest}`.trim()];
  const clauses = [
    ...clause('same', 'takes', 'take', 'the same actions'),
    ...clause('different', 'differs', 'differ'),
    ...clause('refused', 'proposes', 'propose', refusedText(cases)),
    ...clause('failed', 'fails', 'fail'),
    ...clause('skipped', 'was', 'were', 'skipped for the budget'),
  ];
  return `Of ${count(cases.length, 'request')}, ${list(clauses, GROUPS.length)}.${costSentence(report)}`;
}

/** Names the tool if all refusals concern the same one. */
function refusedText(cases: readonly RehearsedCase[]): string {
  if (cases.some(({ rehearsed }) => rehearsed.unapproved)) return 'an action that no person approved';
  const [first, ...others] = cases
    .filter(({ rehearsed }) => rehearsed.group === 'refused')
    .flatMap(({ recorded }) => recorded.actions.filter(({ decision }) => decision?.outcome === 'refused'));
  const isOneTool = first?.kind === 'tool' && others.every(({ name }) => name === first.name);
  return isOneTool ? `a call of '${first.name}' that a person refused` : 'what a person refused';
}

function costSentence(report: RehearsalReport): string {
  const change = costChange(report);
  if (change === undefined) return '';
  const percent = Math.round(Math.abs(change.percent));
  const [more, less, same] =
    change.unit === 'tokens' ? ['more tokens', 'fewer tokens', 'as many tokens'] : ['more', 'less', 'the same'];
  const amount = percent === 0 ? `about ${same}` : `${numberText(percent)} % ${change.percent > 0 ? more : less}`;
  const { compared, cases } = report;
  const basis = compared < cases.length ? ` in the ${numberText(compared)} that ran to the end` : '';
  return ` The new code ${change.unit === 'tokens' ? 'uses' : 'costs'} ${amount}${basis}.`;
}

export interface SummaryRow {
  readonly title: string;
  readonly group?: Group;
  /** For the new code, and for the baseline if there is one. */
  readonly cells: readonly string[];
}

export const summaryColumns = ({ baseline }: RehearsalReport): string[] =>
  baseline === undefined ? ['New code'] : ['New code', 'Baseline'];

export function summaryRows(report: RehearsalReport): SummaryRow[] {
  const sides = report.baseline === undefined ? [report] : [report, report.baseline];
  const row = (title: string, cell: (side: RehearsalSummary) => string): SummaryRow => ({
    title,
    cells: sides.map(cell),
  });
  const isShown = (group: Group): boolean =>
    (group !== 'failed' && group !== 'skipped') || sides.some(({ groups }) => groups[group] > 0);
  const costCell = (side: RehearsalSummary, unit: string): string => {
    const change = costChange(report, side === report ? 'rehearsed' : 'baseline', unit);
    const amounts = [side.cost.recorded, side.cost.rehearsed].map((cost) => numberText(amountOf(cost, unit)));
    return `${amounts.join(' → ')} (${change === undefined ? 'not comparable' : percentText(change.percent)})`;
  };
  const scoreCell = ({ score }: RehearsalSummary): string =>
    score === undefined
      ? 'none'
      : [score.recorded, score.rehearsed]
          .map((mean) => (Number.isFinite(mean) ? numberText(mean) : 'none'))
          .join(' → ');
  return [
    ...GROUPS.filter(isShown).map((group) => ({
      ...row(GROUP_TITLES[group], ({ groups }) => numberText(groups[group])),
      group,
    })),
    ...[...new Set(sides.flatMap(costUnits))].map((unit) =>
      row(unit === 'tokens' ? 'Tokens' : `Cost in ${unit}`, (side) => costCell(side, unit)),
    ),
    ...(sides.some(({ score }) => score !== undefined) ? [row('Mean score', scoreCell)] : []),
  ];
}

function percentText(percent: number): string {
  const rounded = Math.round(Math.abs(percent));
  return `${rounded === 0 ? '' : percent > 0 ? '+' : '-'}${numberText(rounded)} %`;
}

/** How to read the table, and what the rehearsal spent. */
export function summaryNotes(report: RehearsalReport): string[] {
  const { cases, compared, refusals, baseline, spent, budget, duration_ms } = report;
  const ofBaseline = baseline === undefined ? '' : ` (baseline: ${numberText(baseline.compared)})`;
  return [
    ...(compared > 0 && (costUnits(report).length > 0 || report.score !== undefined)
      ? [`Amounts are recorded → rehearsed, for the ${count(compared, 'case')} that ran to the end${ofBaseline}.`]
      : []),
    ...(baseline === undefined ? [] : ["The baseline is the old code, run again. It shows the model's own variation."]),
    refusals === 0
      ? 'The records have no refusal to compare with.'
      : `A person had refused something in ${numberText(refusals)} of ${count(cases.length, 'record')}.`,
    ...(report.unused_ignores ?? []).map((field) => `No tool or task has the ignored field '${field}'.`),
    ...(report.not_compared ?? []).map((what) => `Not compared: ${what}.`),
    `The rehearsal took ${formatDuration(duration_ms)} and spent ${spentText(spent, budget)}.`,
  ];
}

/** '0.42 of 5 usd' */
export const spentText = (spent: Amounts, budget: Amounts): string =>
  list(unitsOf(budget).map((unit) => `${numberText(amountOf(spent, unit))} of ${amountText(budget, unit)}`));

const amountText = (amounts: Amounts, unit: string): string => `${numberText(amountOf(amounts, unit))} ${unit}`;

/** '0.0123 usd, 1,200 tokens' */
export const amountsText = (amounts: Amounts): string =>
  unitsOf(amounts)
    .map((unit) => amountText(amounts, unit))
    .join(', ');

export const thresholdText = ({ name, limit, passed, reason }: ThresholdResult): string =>
  `${passed ? 'Passed' : 'Failed'} --${name} ${limit}: ${reason}.`;
