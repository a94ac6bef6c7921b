// Reads what a list shows about one root, without reading its tree.
import type { BudgetStore } from '../../../core/policies/budgets/store.js';
import type { TaskLookup } from '../../../core/queue/task/lookup.js';
import { patternNameOf, RUN_PATTERN } from '../../../core/queue/task/rules/of-pattern.js';
import type { Run, Task } from '../../../core/tasks/contract.js';
import { isOfRoot } from '../../../core/tasks/queries/records.js';
import type { TaskListing } from '../../../core/tasks/queries/store.js';
import { errorLine } from '../../../core/tasks/rules/error-line.js';
import type { ListedExecution } from './contract.js';
import { summaryOf } from './summary.js';

type Tasks = TaskListing & TaskLookup;

export interface SearchStores {
  readonly tasks: Tasks;
  readonly budgets: Pick<BudgetStore, 'find'>;
}

/** A run is named after the capabilities of this many tasks. */
const NAMING_TASKS = 20;
const MAX_NAMES = 3;

/** Returns undefined if the root has been deleted. */
export async function describeRoot({ tasks, budgets }: SearchStores, id: string): Promise<ListedExecution | undefined> {
  const [run, { tasks: own }, budget] = await Promise.all([
    tasks.findRun(id),
    tasks.page({ run: id, limit: NAMING_TASKS, outline: true }),
    budgets.find(id),
  ]);
  if (run === undefined || own.length === 0) return undefined;
  const single = own.find((task) => task.id === id);
  const first = await tasks.find((single ?? own[0]!).id);
  const ending = await endingOf(tasks, run, first);
  const isPattern = first?.capability === RUN_PATTERN;
  const name = run.name ?? (isPattern && single !== undefined ? patternNameOf(first) : undefined) ?? nameOf(own);
  const summary = summaryOf(isPattern ? Object(first.parameters).input : first?.parameters, {
    ...run.labels,
    tenant: first?.tenant ?? '',
  });
  const toolError = own.flatMap((task) => task.tool_errors ?? []).at(-1);
  const { total, done, failed, labels, submitted_at, finished_at } = run;
  return {
    id,
    name,
    ...(single?.source_id !== undefined && { source_id: single.source_id }),
    ...ending,
    ...(toolError !== undefined && { tool_error: toolError }),
    ...(summary !== undefined && { summary }),
    ...(single === undefined
      ? { run: { total, done, failed } }
      : { task: { status: single.status, waiting_for: single.waiting_for } }),
    descendants: budget?.descendants ?? 0,
    cost: budget?.spent ?? {},
    ...(own[0]!.tenant !== undefined && { tenant: own[0]!.tenant }),
    labels,
    submitted_at,
    ...(finished_at !== undefined && { finished_at }),
  };
}

function nameOf(own: readonly Task[]): string {
  const names = [...new Set(own.filter(isOfRoot).map(({ capability }) => capability))];
  return [...names.slice(0, MAX_NAMES), ...(names.length > MAX_NAMES ? ['…'] : [])].join(', ');
}

/** `known` is not read again, since its parameters may be large. */
async function endingOf(
  tasks: Tasks,
  { id, status }: Run,
  known: Task | undefined,
): Promise<Pick<ListedExecution, 'state' | 'error'>> {
  if (status !== 'failed') return { state: status === 'completed' ? 'completed' : 'running' };
  const { tasks: found, next } = await tasks.page({ run: id, states: ['dead'], limit: 1, outline: true });
  const [dead] = found;
  if (dead === undefined) return { state: next === undefined ? 'cancelled' : 'failed' };
  const whole = dead.id === known?.id ? known : await tasks.find(dead.id);
  const message = whole?.error?.message ?? dead.reason;
  return { state: 'failed', ...(message !== undefined && { error: errorLine(message) }) };
}
