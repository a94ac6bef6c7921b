// Reads the execution that a task or run belongs to.

import type { TreeTask } from '../../../core/queue/task/lookup.js';
import { RUN_PATTERN } from '../../../core/queue/task/rules/of-pattern.js';
import type { CoreReader } from '../../../core/stores.js';
import { isFinal, isSkipped, type Run } from '../../../core/tasks/contract.js';
import { findRoot } from '../../../core/tasks/views/list.js';
import { type Pattern, pattern } from '../../automation/patterns/contract.js';
import { readMembers } from '../tree/read.js';
import { withAnswers } from './answers.js';
import { assemble } from './assemble.js';
import type { Execution } from './contract.js';
import { readHistories } from './histories.js';

type Stores = Pick<CoreReader, 'tasks' | 'workflows' | 'costs' | 'now'>;

/** Reading a pattern also reads its input and result, which may be large. */
const MAX_PATTERNS = 20;

/** undefined: there is no such task or run. The read is not atomic. */
export async function readExecution(stores: Stores, id: string): Promise<Execution | undefined> {
  const [known] = await stores.tasks.findTreeTasks([id]);
  if (known === undefined && id.includes('.')) return undefined;
  const root = await findRoot(stores.tasks, id);
  const [members, run, taskCosts, stepCosts] = await Promise.all([
    readMembers(stores.tasks, root, { withDetails: true }),
    stores.tasks.findRun(root),
    stores.costs.ofRoot(root),
    stores.costs.ofSteps(root),
  ]);
  const { tasks } = members;
  if (tasks.length === 0) return undefined;
  const { histories: recorded, isTruncated } = await readHistories(stores.workflows, tasks);
  const [histories, patterns, nowMs] = await Promise.all([
    withAnswers(stores.tasks, tasks, recorded),
    readPatterns(stores, tasks),
    stores.now(),
  ]);
  const assembled = assemble({ tasks, histories, patterns, taskCosts, stepCosts, nowMs }, { wanted: id });
  const top = tasks.filter((task) => task.parent === undefined);
  return {
    root,
    name: (top.length === 1 && assembled.nodes.find((node) => node.id === root)?.name) || nameOfRun(root, top, run),
    state: stateOf(top.length > 0 ? top : tasks, run),
    labels: run?.labels ?? {},
    ...assembled,
    ...((isTruncated || members.isTruncated) && { truncated: true }),
  };
}

async function readPatterns({ tasks: store }: Stores, tasks: readonly TreeTask[]): Promise<Map<string, Pattern>> {
  const patterns = new Map<string, Pattern>();
  const read = async ({ id }: TreeTask): Promise<void> => {
    const input = (await store.find(id))?.parameters as { pattern?: unknown } | null | undefined;
    const { data } = pattern.safeParse(input?.pattern);
    if (data !== undefined) patterns.set(id, data);
  };
  await Promise.all(tasks.filter(runsPattern).slice(0, MAX_PATTERNS).map(read));
  return patterns;
}

const runsPattern = ({ capability, step }: TreeTask): boolean => capability === RUN_PATTERN && step !== 'undo';

/** The id of a run may be generated, so a run without a name is named by its type or its first capabilities. */
function nameOfRun(root: string, top: readonly TreeTask[], run: Run | undefined): string {
  const names = [...new Set(top.map(({ capability }) => capability))];
  return (
    run?.name ??
    run?.labels.workflow_type ??
    ((names.length > 3 ? [...names.slice(0, 3), '…'] : names).join(', ') || root)
  );
}

function stateOf(top: readonly TreeTask[], run: Run | undefined): Execution['state'] {
  if (run?.status === 'open' || top.some(({ status }) => !isFinal(status))) return 'running';
  if (top.some(({ status }) => status === 'dead')) return 'failed';
  const isCancelled = top.some(
    (task) => task.status === 'cancelled' && task.reason !== 'dependency_skipped' && !isSkipped(task),
  );
  return isCancelled ? 'cancelled' : 'completed';
}
