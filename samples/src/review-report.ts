// Renders a review as Markdown. File names and messages come from the repository, so they are escaped to prevent them
// from injecting headings or links.
import type { CodeReviewOutput } from './review-output.js';

const verdicts = { approve: 'Approve', comment: 'Comment', request_changes: 'Changes requested' } as const;

export function reviewReport(review: Omit<CodeReviewOutput, 'files'>): string {
  const findings = review.findings.map(
    (each) => `| ${each.severity} | ${code(`${each.file}:${each.line}`)} | ${each.rule} | ${cell(each.message)} |`,
  );
  const table = ['| Severity | Where | Rule | What |', '|---|---|---|---|', ...findings];
  const left = review.omitted > 0 ? [`\n${review.omitted} more findings are not listed.`] : [];
  return `${[
    `# ${verdicts[review.verdict]}`,
    '',
    review.summary,
    '',
    ...(review.model === null
      ? []
      : [`Summary by the language model ${code(review.model.name)}: ${cell(review.model.summary)}`, '']),
    `Commit ${code(review.commit)} compared with ${code(review.base)}.`,
    '',
    ...(findings.length === 0 ? ['No findings.'] : [...table, ...left]),
    '',
    ...(review.unchecked.length === 0
      ? []
      : ['## Not checked', '', ...review.unchecked.map((text) => `- ${cell(text)}`), '']),
    '## Checks',
    '',
    ...review.checks.map((check) => `- ${check.name}: ${check.status}. ${cell(check.note)}`),
  ].join('\n')}\n`;
}

export const plural = (n: number, one: string, many = `${one}s`): string => `${n} ${n === 1 ? one : many}`;

/** Formats a string as inline code. */
export function code(text: string): string {
  const shown = text.replace(/[\x00-\x1f\x7f]/g, (char) => JSON.stringify(char).slice(1, -1)).replaceAll('|', '\\|');
  const longest = Math.max(0, ...[...shown.matchAll(/`+/g)].map((run) => run[0].length));
  const fence = '`'.repeat(longest + 1);
  return longest === 0 ? `\`${shown}\`` : `${fence} ${shown} ${fence}`;
}

/** Escapes Markdown and HTML in a string for a table cell or list item. */
export function cell(text: string): string {
  return text
    .replace(/\s+/g, ' ')
    .replace(/[\\`*_[\]|]/g, '\\$&')
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;');
}
