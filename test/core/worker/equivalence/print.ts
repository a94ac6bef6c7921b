// Prints a scenario that failed: its program as code, its faults, and what happened.
import type { Checked } from './check.js';
import type { Block, Named, Statement } from './program.js';
import type { Scenario } from './simulate.js';

const call = ({ kind, name, ...options }: Named): string =>
  `${kind}('${name}', ${JSON.stringify(options).replaceAll('"', '').replaceAll(/[,:]/g, '$& ')})`;

const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);
const inner = (block: Block): string[] => indented(block.flatMap(linesOf));

function linesOf(statement: Statement): string[] {
  if ('name' in statement) return [`await ${call(statement)};`];
  if (statement.kind === 'throw') return ['throw new Declined();'];
  const [first = [], second = [], third = []] = statement.blocks.map(inner);
  switch (statement.kind) {
    case 'loop':
      return [`for (let i = 0; i < ${statement.times}; i++) {`, ...first, '}'];
    case 'if':
      return ['if (total % 2 === 0) {', ...first, '} else {', ...second, '}'];
    case 'try':
      return ['try {', ...first, '} catch {', ...second, ...(third.length > 0 ? ['} finally {', ...third] : []), '}'];
    case 'finally':
      return ['try {', ...first, '} finally {', ...second, '}'];
    case 'later': {
      const { operation, blocks } = statement;
      return [
        `const ${operation.name} = ${call(operation)};`,
        ...blocks[0].flatMap(linesOf),
        `await ${operation.name};`,
      ];
    }
    default: {
      const branches = statement.blocks.flatMap((block) => ['(async () => {', ...inner(block), '})(),']);
      return [`await Promise.${statement.kind}([`, ...indented(branches), ']);'];
    }
  }
}

export const printBlock = (block: Block): string => inner(block).join('\n');

export function printFailure(seed: number, scenario: Scenario, { simulated, violations }: Checked): string {
  const faults = scenario.faults.map(({ kind, when, downMs }) => {
    const where = 'at' in when ? `at ${when.at} ms` : simulated.points[when.point];
    return `${kind} ${where}${downMs ? `, then no agent for ${downMs} ms` : ''}`;
  });
  const history = simulated.history.map((entry) => {
    const { kind, name, step, topic, key, names, steps, at, until, error, place, to } = entry as Record<
      string,
      unknown
    >;
    const about = [
      name ?? step ?? topic ?? key ?? names ?? steps,
      error && 'failed',
      until && `until ${until}`,
      place ?? (kind === 'restore' && to),
    ];
    return `${String(at ?? '').padStart(6)} ${kind} ${about.filter(Boolean).join(' ')}`;
  });
  return [
    `Seed ${seed} differs from the plain program (MUSTER_TEST_SEED=${seed} MUSTER_TEST_PROGRAMS=1 runs it again):`,
    ...indented(violations.map(({ rule, text }) => `${rule}: ${text}`)),
    `The ${scenario.program.runsAs}${scenario.suspendsEarly ? ', with a time limit' : ''}:`,
    printBlock(scenario.program.body),
    'Faults:',
    ...indented(faults.length > 0 ? faults : ['none']),
    ...(scenario.operator === undefined ? [] : [`The operator: ${JSON.stringify(scenario.operator)}`]),
    'History:',
    ...indented(history),
  ].join('\n');
}
