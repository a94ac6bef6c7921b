// Describes why a change was refused, in enough detail for its author to correct it.
import { haveFailed, type RunTestsOutput } from '../cicd.js';
import type { CodeReviewOutput } from '../review-output.js';

/** In characters. */
const MAX_FEEDBACK = 12_000;
/** The part that is reserved for the output of failed tests, in characters. */
const MIN_OUTPUT = 4_000;

type Review = Pick<CodeReviewOutput, 'findings' | 'counts'>;
type Tests = Pick<RunTestsOutput, 'status' | 'reason' | 'output'>;

/** The errors of the review, followed by the end of the output of failed tests. */
export function feedbackOf(review: Review, tests: Tests): string {
  if (!haveFailed(tests)) return errorList(review, MAX_FEEDBACK);
  const heading = `The tests did not pass. ${tests.reason}\n`.slice(0, 1_000);
  const output = tests.output.trim();
  const errors = errorList(review, MAX_FEEDBACK - heading.length - Math.min(output.length, MIN_OUTPUT));
  const room = MAX_FEEDBACK - errors.length - heading.length;
  const tail = output.length > room ? `…${output.slice(-room)}` : output;
  return `${errors}\n\n${heading}${tail}`.trim();
}

function errorList({ findings, counts }: Review, room: number): string {
  if (counts.error === 0) return '';
  let text = 'The review found errors:';
  let listed = 0;
  for (const { file, line, rule, message } of findings.filter(({ severity }) => severity === 'error')) {
    const entry = `\n${file}:${line}: ${message} (${rule})`.slice(0, 1_000);
    if (text.length + entry.length > room) break;
    text += entry;
    listed++;
  }
  return listed === counts.error ? text : `${text}\n… and ${counts.error - listed} more.`;
}
