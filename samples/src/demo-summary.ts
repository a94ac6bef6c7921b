// Describes the results of the demo for people: the review, the tests and the site.
import type { Task } from 'muster';
import { haveFailed, runTestsOutput } from './cicd.js';
import { deploySiteOutput } from './infrastructure.js';
import { codeReviewOutput } from './review-output.js';
import { plural } from './review-report.js';

const MAX_FINDINGS = 6;
const MAX_OUTPUT_LINES = 10;

type FormatDuration = (ms: number) => string;

/** No lines if the result is not worth showing. */
export function describeResult({ capability, result }: Task, formatDuration: FormatDuration): string[] {
  return DESCRIPTIONS[capability]?.(result, formatDuration) ?? [];
}

const DESCRIPTIONS: Readonly<Record<string, (result: unknown, formatDuration: FormatDuration) => string[]>> = {
  'code-review'(result) {
    const { verdict, changed, counts, findings, unchecked } = codeReviewOutput.parse(result);
    const tally = `${plural(counts.error, 'error')}, ${plural(counts.warning, 'warning')}, ${plural(counts.info, 'remark')}`;
    const shown = findings.slice(0, MAX_FINDINGS).map((finding) => {
      // Only the first sentence. The report has the advice that follows.
      const problem = finding.message.split(/[.;](?: |$)/, 1)[0];
      return `  ${finding.severity.padEnd(7)} ${finding.file}:${finding.line}  ${problem} (${finding.rule})`;
    });
    const left = counts.error + counts.warning + counts.info - shown.length;
    return [
      `${verdict.replaceAll('_', ' ')}: ${tally} in ${plural(changed.files, 'file')} (+${changed.added} -${changed.deleted})`,
      ...shown,
      ...(left > 0 ? [`  and ${left} more in the report`] : []),
      ...unchecked.map((text) => `  not checked: ${text}`),
    ];
  },
  'run-tests'(result, formatDuration) {
    const { status, reason, durationMs, output } = runTestsOutput.parse(result);
    const lastLines = haveFailed({ status }) ? output.trimEnd().split('\n').slice(-MAX_OUTPUT_LINES) : [];
    return [
      `${status.replaceAll('_', ' ')} in ${formatDuration(durationMs)}: ${reason}`,
      ...lastLines.map((line) => `  ${line}`),
    ];
  },
  'deploy-site'(result) {
    const { url, docsUrl, served, fileCount, checks, build, external } = deploySiteOutput.parse(result);
    if (external) return [`${url}  healthy: deployed by the project's command. ${build}`.trim()];
    return [
      `${url}  healthy: ${plural(checks.length, 'address', 'addresses')} of ${plural(fileCount, 'file')} served correctly`,
      ...(docsUrl === null ? [] : [`${docsUrl}  the documentation`]),
      `${served === '.' ? 'The root of the repository' : served} is served. ${build}`,
    ];
  },
};
