// The report of a rehearsal as text, for the terminal and for the failure of a test.
import { clip } from '../../base/clip.js';
import { redactPayload } from '../../base/telemetry/redact.js';
import { count } from '../../base/wording.js';
import type { Group, RehearsalReport, RehearsedCase } from './contract.js';
import { aligned, joined, numberText, paragraph } from './lines.js';
import {
  GROUP_TITLES,
  headline,
  summaryColumns,
  summaryNotes,
  summaryRows,
  thresholdText,
} from './rehearsal-summary.js';
import { hasOutcome, judgeRehearsal, type Verdict } from './thresholds.js';

const MAX_REFUSED = 10;
const MAX_REASONS = 5;
const MAX_TEXT = 500;

export function rehearsalText(given: RehearsalReport, verdict: Verdict = judgeRehearsal(given)): string {
  // Before any text is shortened, which could make a secret unrecognizable.
  const report = redactPayload(given) as RehearsalReport;
  const thresholds = verdict.thresholds.flatMap((result) => paragraph(thresholdText(result), 0, 2));
  if (report.cases.length === 0) return joined([paragraph(headline(report)), thresholds]);
  const casesOf = (group: Group): RehearsedCase[] => report.cases.filter((one) => one.rehearsed.group === group);
  const section = (group: Group, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : [`${GROUP_TITLES[group]}:`, ...lines];
  return joined([
    paragraph(headline(report)),
    aligned([['', ...summaryColumns(report)], ...summaryRows(report).map(({ title, cells }) => [title, ...cells])]),
    section('refused', refusedLines(casesOf('refused'))),
    section('different', reasonLines(casesOf('different'))),
    section('failed', reasonLines(casesOf('failed'))),
    summaryNotes(report).flatMap((note) => paragraph(note)),
    thresholds,
    hasOutcome(report) ? [] : ['No case could be rehearsed.'],
  ]);
}

const caseLines = ({ id, rehearsed }: RehearsedCase, note: string): string[] => [
  ...paragraph(`${id} ${note}`, 2),
  ...paragraph(clip(rehearsed.reason, MAX_TEXT), 4),
];

const refusedLines = (cases: readonly RehearsedCase[]): string[] => [
  ...cases
    .slice(0, MAX_REFUSED)
    .flatMap((one) => caseLines(one, one.baseline?.group === 'refused' ? '(also in the baseline)' : '')),
  ...more(cases.length - MAX_REFUSED),
];

/** One case for each of the most frequent reasons. Cases that first differ at the same action have the same reason. */
function reasonLines(cases: readonly RehearsedCase[]): string[] {
  const alike = Map.groupBy(cases, ({ rehearsed: { actions, reason } }) => {
    const first = actions.find(({ difference }) => difference !== undefined);
    return first === undefined ? reason : `${first.difference} ${first.name}`;
  });
  const shown = [...alike.values()].sort((a, b) => b.length - a.length).slice(0, MAX_REASONS);
  return [
    ...shown.flatMap(([one, ...others]) =>
      caseLines(one!, others.length > 0 ? `and ${numberText(others.length)} like it` : ''),
    ),
    ...more(cases.length - shown.flat().length),
  ];
}

const more = (cases: number): string[] => (cases > 0 ? [`  and ${count(cases, 'more case')}`] : []);
