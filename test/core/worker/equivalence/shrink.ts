// Makes a scenario that fails as small as possible, as long as it breaks the same rule.
import { type Checked, check, hasFailed } from './check.js';
import type { Block, Named, Statement } from './program.js';
import type { Scenario, Tamper } from './simulate.js';

export interface Failure {
  readonly scenario: Scenario;
  readonly checked: Checked;
}

const MAX_RUNS = 400;

export async function shrink(
  failure: Failure,
  tamper?: Tamper,
  judge: (scenario: Scenario, tamper?: Tamper) => Promise<Checked> = check,
): Promise<Failure> {
  const { rule } = failure.checked.violations[0]!;
  let runs = 0;
  const attempt = (scenario: Scenario): Promise<Checked> => {
    runs += 1;
    return judge(scenario, tamper);
  };
  const fails = (checked: Checked): boolean =>
    hasFailed(checked) && checked.violations.some((each) => each.rule === rule);

  const smaller = async ({ scenario, checked }: Failure): Promise<Failure | undefined> => {
    for (const candidate of smallerScenarios(scenario)) {
      if (runs >= MAX_RUNS) return undefined;
      const tried = await attempt(candidate);
      if (fails(tried)) return { scenario: candidate, checked: tried };
      // The points of a smaller program have other numbers.
      const faults = candidate.faults.map((fault) => {
        if (!('point' in fault.when)) return fault;
        const point = tried.simulated.points.indexOf(checked.simulated.points[fault.when.point]!);
        return point < 0 || point === fault.when.point ? fault : { ...fault, when: { point } };
      });
      if (faults.every((fault, i) => fault === candidate.faults[i])) continue;
      const moved = await attempt({ ...candidate, faults });
      if (fails(moved)) return { scenario: { ...candidate, faults }, checked: moved };
    }
    return undefined;
  };

  let smallest = failure;
  for (let next = await smaller(smallest); next !== undefined; next = await smaller(smallest)) smallest = next;
  return smallest;
}

function* smallerScenarios(scenario: Scenario): Iterable<Scenario> {
  const { program, faults, suspendsEarly } = scenario;
  for (const i of faults.keys()) yield { ...scenario, faults: faults.toSpliced(i, 1) };
  if (suspendsEarly) yield { ...scenario, suspendsEarly: false };
  for (const body of smallerBlocks(program.body)) yield { ...scenario, program: { ...program, body } };
}

function* smallerBlocks(block: Block): Iterable<Block> {
  for (const i of [...block.keys()].reverse()) yield block.toSpliced(i, 1);
  for (const [i, statement] of block.entries())
    for (const replacement of replacementsOf(statement)) yield block.toSpliced(i, 1, ...replacement);
}

function* replacementsOf(statement: Statement): Iterable<Block> {
  if ('name' in statement) for (const operation of simplerOperations(statement)) yield [operation];
  if (!('blocks' in statement)) return;
  const blocks: readonly Block[] = statement.blocks;
  yield* blocks;
  if (statement.kind === 'later') yield [statement.operation];
  if (statement.kind !== 'try' && blocks.length > 2)
    for (const i of blocks.keys()) yield [{ ...statement, blocks: blocks.toSpliced(i, 1) } as Statement];
  for (const [i, block] of blocks.entries())
    for (const less of smallerBlocks(block)) yield [{ ...statement, blocks: blocks.with(i, less) } as Statement];
}

function* simplerOperations(operation: Named): Iterable<Named> {
  for (const option of ['undo', 'failures', 'attempts', 'isRefused', 'under'])
    if (option in operation)
      yield Object.fromEntries(Object.entries(operation).filter(([key]) => key !== option)) as Named;
  if (operation.kind === 'fanOut' && operation.tasks.length > 1)
    for (const i of operation.tasks.keys()) yield { ...operation, tasks: operation.tasks.toSpliced(i, 1) };
}
