// The report of a check as text, for the terminal and for the failure of a test.
import { clip } from '../base/clip.js';
import { redactText } from '../base/telemetry/redact.js';
import { formatDuration } from '../features/tasks/rules/waterfall.js';
import { count, endSentence, list } from '../features/tasks/rules/why-snapshot.js';
import { shownStep } from '../features/workflows/mismatch.js';
import type { CheckedWorkflow, CheckReport, FindingGroup, FindingKind } from './contract.js';
import { joined, numberText, paragraph, plain, verb } from './lines.js';

const TITLES: Readonly<Record<FindingKind, string>> = {
  behind: 'A new step comes before finished steps',
  unreached: 'A recorded step is no longer reached',
  approval: 'An approval has changed',
  kind: 'A step has changed its kind',
  prompt: 'A model call has changed',
  version: 'A version is missing',
  error: 'The code fails, or cannot be followed',
  unreadable: 'The history cannot be read',
};
const MAX_MESSAGE = 600;

/** The last line is the verdict. */
export function checkText(report: CheckReport): string {
  const { types, checked, findings, omitted, duration_ms } = report;
  const names = list(types.map((type) => `'${type}'`));
  return joined([
    paragraph(
      checked === 0
        ? `No unfinished workflow of ${names} was found.`
        : `Checked ${count(checked, 'unfinished workflow')} of ${names} in ${formatDuration(duration_ms)}.`,
    ),
    ...findings.map(groupLines),
    omitted === 0 ? [] : [`${count(omitted, 'more finding')} did not fit into this report.`],
    [verdict(report)],
  ]);
}

/** One line for each finding. */
export const workflowText = ({ id, type, findings }: CheckedWorkflow): string =>
  findings.map(({ message }) => [id, type, sentence(message)].map(plain).join('  ')).join('\n');

function groupLines(group: FindingGroup): string[] {
  const { kind, type, workflows, message, steps, occurrences, examples, next } = group;
  const more = workflows - examples.length;
  return [
    ...paragraph(`${TITLES[kind]}: ${count(workflows, 'workflow')} of '${type}'`),
    ...paragraph(sentence(message), 2),
    ...(steps.length > 1
      ? paragraph(`Steps (${numberText(occurrences)} in all): ${steps.map(shownStep).join(', ')}`, 2, 4)
      : []),
    ...paragraph(`Workflows: ${examples.join(', ')}${more > 0 ? ` and ${numberText(more)} more` : ''}`, 2, 4),
    ...paragraph(`Next: ${endSentence(next)}`, 2, 4),
  ];
}

/** A message may quote an error of the user's code, with the address that failed. */
const sentence = (message: string): string =>
  endSentence(clip(redactText(message), MAX_MESSAGE).replace(/^[a-z]/, (letter) => letter.toUpperCase()));

function verdict({ safe, checked, unsafe }: CheckReport): string {
  if (checked === 0) return 'Safe to deploy: there was nothing to check.';
  if (safe) return 'Safe to deploy: the code fits every history.';
  const of = `${numberText(unsafe)} of ${count(checked, 'unfinished workflow')}`;
  return `Not safe to deploy: ${of} ${verb(unsafe, 'has', 'have')} a finding.`;
}
