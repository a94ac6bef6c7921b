// The results as Markdown: a table by promise, a table by disturbance, and the story of one trial.
import { DISTURBANCE_NAMES } from './disturbances.js';
import { receiptsIn } from './judges/evidence.js';
import { PROMISES, SYMPTOMS } from './judges/verdict.js';
import { KNOWN_FAULTS, NOT_PROMISED } from './known-faults.js';
import { CANNOT_COMBINE } from './plan.js';
import { covers, type Result } from './result.js';
import { WAY_NAMES, type WayName } from './ways/index.js';

const FAULT_NAMES = Object.keys(KNOWN_FAULTS);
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
  if (isUnjudged || violations.some(({ faults }) => faults.length === 0)) return 'FAILED';
  const numbers = FAULT_NAMES.flatMap((name, i) =>
    violations.some(({ faults }) => faults.includes(name)) ? [i + 1] : [],
  );
  const notes = NOT_PROMISED.flatMap((cells, i) => {
    const applies = results.some(({ plan, struck }) => covers(cells, plan.way, struck));
    return applies && cells.symptoms.some((symptom) => promises.includes(SYMPTOMS[symptom])) ? [`(${letter(i)})`] : [];
  });
  return [numbers.join(' ') || 'ok', ...notes].join(' ');
}

const columnOf = ({ plan: { disturbances } }: Result): string =>
  disturbances.length > 1 ? 'pairs' : (disturbances[0]?.name ?? 'none');

export function summary(results: readonly Result[]): string {
  const of = (way: WayName) => results.filter(({ plan }) => plan.way === way);
  const ways = WAY_NAMES.filter((way) => of(way).length > 0);
  const columns = ['none', ...DISTURBANCE_NAMES, 'pairs'];
  const byDisturbance = (way: WayName) =>
    columns.map((column) => cell(of(way).filter((result) => columnOf(result) === column)));
  return [
    table([['Way', ...columns], ...ways.map((way) => [way, ...byDisturbance(way)])]),
    table([['Way', ...PROMISES], ...ways.map((way) => [way, ...PROMISES.map((promise) => cell(of(way), [promise]))])]),
    'Known faults:',
    FAULT_NAMES.map((name, i) => `${i + 1}. ${name}: ${KNOWN_FAULTS[name]!.description}`).join('\n') || 'None.',
    'Not promised, or not applicable:',
    [...NOT_PROMISED.map(({ reason }, i) => `- (${letter(i)}) ${reason}`), `- ${CANNOT_COMBINE}`].join('\n'),
  ].join('\n\n');
}

export function story({ evidence, violations }: Result): string {
  const lines = evidence.map(({ kind, ...fields }) => {
    const shown = 'prompt' in fields ? { ...fields, prompt: undefined, knows: receiptsIn(fields.prompt) } : fields;
    return `  ${kind.padEnd(13)}${JSON.stringify(shown)}`;
  });
  const verdicts = violations.map(({ symptom, detail }) => `  ${SYMPTOMS[symptom]} is broken: ${symptom} (${detail})`);
  return [...lines, ...verdicts].join('\n');
}
