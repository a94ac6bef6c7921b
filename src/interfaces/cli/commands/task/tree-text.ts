// Draws a task tree for the terminal.
import { describeError } from '../../../../base/errors/describe.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count } from '../../../../base/wording.js';
import { TASK_STATES } from '../../../../core/tasks/contract.js';
import { errorLine } from '../../../../core/tasks/rules/error-line.js';
import { countsByName, stateName } from '../../../../core/tasks/rules/state-names.js';
import { readableName } from '../../../../integrations/ai/history/model-steps.js';
import type { TaskTree, TreeNode, TreeTotals } from '../../../../modules/views/tree/contract.js';
import { joinPath } from '../../../../modules/views/tree/names.js';
import { paint, painted, table } from '../../output/output.js';

const TITLES = ['task', 'state', 'elapsed', 'ran', 'cost', 'subtree cost', 'id'];
const MAX_FAILURES = 5;
/** Deeper levels are not indented further. */
const MAX_INDENT = 40;

/** `requested` is marked, unless it is at the top of the tree. */
export function treeText(tree: TaskTree, requested: string): string[] {
  const { root, total, nodes, truncated } = tree;
  const rows = rowsOf(tree, requested);
  const used = TITLES.map((_, column) => rows.some((row) => row[column] !== ''));
  const shown = (cells: readonly string[]): string[] => cells.filter((_, column) => used[column]);
  const summary = [
    `${truncated ? 'the first ' : ''}${count(total.tasks, 'task')} in ${formatDuration(total.duration_ms)}`,
    statesText(total),
    costText(total.cost),
  ];
  const isFolded = tree.folded !== undefined || nodes.some(({ folded }) => folded !== undefined);
  return [
    `${paint.bold(`tree ${root}`)}: ${summary.filter((part) => part !== '').join('; ')}`,
    '',
    ...table(shown(TITLES), rows.map(shown)),
    ...failureLines(nodes),
    ...(isFolded ? ['', paint.dim(`To list every task: muster task tree ${requested} --all`)] : []),
  ];
}

function rowsOf({ nodes, folded }: TaskTree, requested: string): string[][] {
  const lastChild = new Map(nodes.map(({ parent, id }) => [parent, id]));
  const rows: string[][] = [];
  /** The ancestors of the current row, each with the lines to draw in front of its children. */
  const open: { readonly node: TreeNode; readonly indent: string }[] = [];
  const closeTo = (depth: number): void => {
    for (const { node, indent } of open.splice(depth).reverse())
      if (node.folded !== undefined) rows.push(foldedRow(`${indent}└─ `, node.folded));
  };
  for (const node of nodes) {
    closeTo(node.depth);
    const above = open.at(-1);
    const isLast = lastChild.get(node.parent) === node.id && above?.node.folded === undefined;
    const lines = above === undefined ? '' : `${above.indent}${isLast ? '└─ ' : '├─ '}`;
    const further = above === undefined || node.depth > MAX_INDENT ? '' : isLast ? '   ' : '│  ';
    rows.push(nodeRow(lines, node, node.id === requested && nodes[0] !== node));
    open.push({ node, indent: `${above?.indent ?? ''}${further}` });
  }
  closeTo(0);
  return folded === undefined ? rows : [...rows, foldedRow('', folded)];
}

function nodeRow(lines: string, node: TreeNode, isMarked: boolean): string[] {
  const { id, status, detached, duration_ms, running_ms, cost, subtree } = node;
  // The tasks of a fan-out may be called 'model 1', but only a tool call has a '/'.
  const name = node.name.includes('/') ? readableName(node.name) : node.name;
  const [own, all] = [costText(cost), costText(subtree.cost)];
  return [
    `${paint.dim(lines)}${isMarked ? paint.bold(`${name} *`) : name}${detached ? paint.dim(' (detached)') : ''}`,
    painted(stateName(status)),
    duration_ms === undefined ? '' : formatDuration(duration_ms),
    running_ms === undefined ? '' : formatDuration(running_ms),
    own,
    all === own ? '' : all,
    paint.dim(id),
  ];
}

/** The states take the place of the id, where their length does not widen a column. */
function foldedRow(lines: string, folded: TreeTotals): string[] {
  const name = paint.dim(`${lines}… ${number(folded.tasks)} more`);
  return [name, '', formatDuration(folded.duration_ms), '', '', costText(folded.cost), statesText(folded)];
}

/** The errors of the deepest failures. A parent that died after its child usually repeats the child's error. */
function failureLines(nodes: readonly TreeNode[]): string[] {
  const names: string[] = [];
  const failures = nodes.flatMap(({ id, name, depth, error }) => {
    names.splice(depth, names.length, name);
    return error === undefined ? [] : [{ id, depth, error, path: joinPath(names) }];
  });
  const parents = new Set(nodes.filter(({ error }) => error !== undefined).map(({ parent }) => parent));
  const shown = failures.filter(({ id }) => !parents.has(id)).slice(0, MAX_FAILURES);
  if (shown.length === 0) return [];
  return [
    '',
    ...shown.map(({ path, error }) => `${paint.red(path)}: ${errorLine(describeError(error))}`),
    paint.dim(`For details: muster task why ${shown[0]!.id}`),
  ];
}

const number = (amount: number): string => amount.toLocaleString('en-US', { maximumSignificantDigits: 12 });

const statesText = ({ states }: TreeTotals): string =>
  countsByName(TASK_STATES.flatMap((state) => (state in states ? [[state, states[state]!] as const] : [])))
    .map(([name, tasks]) => `${number(tasks)} ${painted(name)}`)
    .join(', ');

/** Such as '1,200 tokens, 0.4 usd'. */
const costText = (cost: TreeTotals['cost']): string =>
  Object.keys(cost)
    .sort()
    .map((unit) => `${number(cost[unit]!)} ${unit}`)
    .join(', ');
