// The report of a rehearsal as text, for the terminal and for the failure of a test.
import { clip } from '../base/clip.js';
import { redactPayload } from '../base/telemetry/redact.js';
import { count, endSentence } from '../features/tasks/rules/why-snapshot.js';
import { decisionText } from '../features/workflows/decision-text.js';
import type { Group, RehearsalReport, RehearsedCase } from './contract.js';
import { aligned, joined, numberText, paragraph } from './lines.js';
import {
  GROUP_TITLES,
  headline,
  refusedAction,
  summaryColumns,
  summaryNotes,
  summaryRows,
  thresholdText,
} from './rehearsal-summary.js';
import { hasOutcome, judgeRehearsal, type Verdict } from './thresholds.js';

const MAX_REFUSED = 10;
const MAX_REASONS = 5;
const MAX_TEXT = 280;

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

function refusedLines(cases: readonly RehearsedCase[]): string[] {
  const lines = cases.slice(0, MAX_REFUSED).flatMap((one) => {
    const action = refusedAction(one);
    const proposed = `${action?.name} ${JSON.stringify(action?.input) ?? ''}`;
    const details = action?.decision === undefined ? [one.rehearsed.reason] : [proposed, decisionText(action.decision)];
    return [
      ...paragraph(`${one.id}${one.baseline?.group === 'refused' ? ' (also in the baseline)' : ''}`, 2),
      ...details.flatMap((text) => paragraph(clip(text, MAX_TEXT), 4, 6)),
    ];
  });
  return [...lines, ...more(cases.length - MAX_REFUSED)];
}

/** The most frequent reasons, each with one of its cases. */
function reasonLines(cases: readonly RehearsedCase[]): string[] {
  const ids = new Map<string, string[]>();
  for (const { id, rehearsed } of cases) {
    const others = ids.get(rehearsed.reason);
    if (others === undefined) ids.set(rehearsed.reason, [id]);
    else others.push(id);
  }
  const shown = [...ids].sort(([, a], [, b]) => b.length - a.length).slice(0, MAX_REASONS);
  const lines = shown.flatMap(([reason, [id, ...others]]) => [
    ...paragraph(others.length === 0 ? `${id}` : `${id} and ${numberText(others.length)} more`, 2),
    ...paragraph(endSentence(clip(reason, MAX_TEXT)), 4),
  ]);
  return [...lines, ...more(cases.length - shown.flatMap(([, some]) => some).length)];
}

const more = (cases: number): string[] => (cases > 0 ? [`  and ${count(cases, 'more case')}`] : []);
