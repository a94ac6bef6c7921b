// The results as Markdown: a table by promise, a table by disturbance, and the story of one trial.
import { DISTURBANCE_NAMES } from './disturbances.js';
import { receiptsIn } from './judges/evidence.js';
import { PROMISES, SYMPTOMS } from './judges/verdict.js';
import { covers, NOT_PROMISED } from './not-promised.js';
import { CANNOT_COMBINE } from './plan.js';
import type { Result } from './result.js';
import { WAY_NAMES, type WayName } from './ways/index.js';

const letter = (index: number): string => String.fromCharCode(97 + index);

function table(rows: readonly (readonly string[])[]): string {
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map((row) => row[column]!.length)));
  const line = (cells: readonly string[]) => `| ${cells.map((cell, i) => cell.padEnd(widths[i]!)).join(' | ')} |`;
  return rows
    .toSpliced(
      1,
      0,
      widths.map((width) => '-'.repeat(width)),
    )
    .map(line)
    .join('\n');
}

function cell(results: readonly Result[], promises: readonly string[] = PROMISES): string {
  if (results.length === 0) return 'not run';
  const violations = results
    .flatMap((result) => result.violations)
    .filter(({ symptom }) => promises.includes(SYMPTOMS[symptom]));
  const isUnjudged = results.some((result) => result.failures.length > 0 && result.violations.length === 0);
  if (isUnjudged || violations.length > 0) return 'FAILED';
  const notes = NOT_PROMISED.flatMap((cells, i) => {
    const applies = results.some(({ plan, struck }) => covers(cells, plan.way, struck));
    return applies && cells.symptoms.some((symptom) => promises.includes(SYMPTOMS[symptom])) ? [`(${letter(i)})`] : [];
  });
  return ['ok', ...notes].join(' ');
}

const columnOf = ({ plan: { disturbances } }: Result): string =>
  disturbances.length > 1 ? 'pairs' : (disturbances[0]?.name ?? 'none');

const resultsOf = (results: readonly Result[], way: WayName) => results.filter(({ plan }) => plan.way === way);
const waysIn = (results: readonly Result[]) => WAY_NAMES.filter((way) => resultsOf(results, way).length > 0);

function byDisturbance(results: readonly Result[]): string {
  const columns = ['none', ...DISTURBANCE_NAMES, 'pairs'];
  const rows = waysIn(results).map((way) => [
    way,
    ...columns.map((column) => cell(resultsOf(results, way).filter((result) => columnOf(result) === column))),
  ]);
  return table([['Way', ...columns], ...rows]);
}

function byPromise(results: readonly Result[]): string {
  const rows = waysIn(results).map((way) => [
    way,
    ...PROMISES.map((promise) => cell(resultsOf(results, way), [promise])),
  ]);
  const notes = NOT_PROMISED.map(({ reason }, i) => `- (${letter(i)}) ${reason}`);
  return `${table([['Way', ...PROMISES], ...rows])}\n\n${notes.join('\n')}`;
}

export const summary = (results: readonly Result[]): string =>
  [byDisturbance(results), CANNOT_COMBINE, byPromise(results)].join('\n\n');

/** The worst result that passes: every disturbance strikes. */
const worstPassing = (way: WayName): Result => ({
  plan: { way, disturbances: [], seed: 1 },
  evidence: [],
  struck: DISTURBANCE_NAMES,
  violations: [],
  failures: [],
});

/** The table of docs/operations/guarantees.md. A trial that is worse than its cell fails the suite. */
export const promisedTable = (): string => byPromise(WAY_NAMES.map(worstPassing));

export function story({ evidence, violations }: Result): string {
  const lines = evidence.map(({ kind, ...fields }) => {
    const shown = 'prompt' in fields ? { ...fields, prompt: undefined, knows: receiptsIn(fields.prompt) } : fields;
    return `  ${kind.padEnd(13)}${JSON.stringify(shown)}`;
  });
  const verdicts = violations.map(({ symptom, detail }) => `  ${SYMPTOMS[symptom]} is broken: ${symptom} (${detail})`);
  return [...lines, ...verdicts].join('\n');
}
