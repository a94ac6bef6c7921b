// Turns a tree into what PostgreSQL stores of it.

import { toStoredBudget } from '../../../core/policies/budgets/fields.js';
import { FAILURE_READER } from '../../../core/queue/task/rules/reserved-keys.js';
import { isAlone } from '../../../core/tasks/queries/records.js';
import type { ExecutionState } from '../../views/search/contract.js';
import { divideOutput } from './output.js';
import { type Packed, pack } from './packing.js';
import type { TaskLine } from './record.js';
import type { ReadTree, WholeTree } from './redis-trees.js';
import { type RunRow, rowOf, storable } from './terms.js';
import { ArchivedTree, fieldsOf } from './tree.js';

export interface TreeRow {
  /** By the names of the columns. */
  readonly columns: {
    readonly root: string;
    readonly tenant: string | undefined;
    readonly labels: Readonly<Record<string, string>>;
    readonly type: string;
    readonly state: ExecutionState;
    readonly cost: Readonly<Record<string, number>>;
    readonly runs: number;
    readonly tasks: number;
    readonly submitted_at: number;
    readonly finished_at: number;
    readonly needed_at: number;
    readonly read_at: number;
    readonly letters: readonly string[];
    readonly queued: readonly string[];
  };
  readonly record: Packed;
  readonly output: Packed | null;
  readonly chunks: Packed | null;
  readonly runs: readonly RunRow[];
}

/** `readAt`: when the tree was claimed. */
export async function toRow(
  { claim, tree: whole, bytes }: ReadTree,
  readAt: number,
  keepsAnswers: boolean,
): Promise<TreeRow> {
  const { root } = claim;
  const tree = new ArchivedTree(whole);
  const { lasting, expiring } = divideOutput(whole, whole.output, keepsAnswers);
  const [record, output, chunks] = await Promise.all(
    [[whole.tree, ...whole.runs, ...whole.tasks], lasting, expiring].map((lines) => pack(lines, bytes)),
  );
  // A root that was deleted, or is in another partition, is represented by its oldest descendant.
  const top = tree.run(root) ?? whole.runs.at(-1)!;
  const { run } = tree.listed(top);
  const own = tree.tasksOf(top);
  const first = fieldsOf(own[0]!);
  const hasDied = own.some(({ fields }) => fields.state === 'dead');
  const queued = whole.tasks.filter(hasEndedInQueue);
  const labels = Object.entries({ ...(first.labels as object), ...run.labels });
  return {
    columns: {
      root,
      tenant: first.tenant === undefined ? undefined : storable(first.tenant),
      labels: Object.fromEntries(labels.map(([name, value]) => [storable(name), storable(value)])),
      type: storable(run.labels.workflow_type ?? first.capability!),
      state: run.status === 'completed' ? 'completed' : hasDied ? 'failed' : 'cancelled',
      cost: toStoredBudget(new Map(Object.entries(whole.tree.budget ?? {}))).spent,
      runs: whole.runs.length,
      tasks: whole.tasks.length,
      submitted_at: Number(top.at),
      finished_at: claim.finished_at,
      needed_at: queued.reduce(
        (last, { fields }) => Math.max(last, Number(fields.due_at ?? 0)),
        Math.max(claim.finished_at, claim.read_until),
      ),
      read_at: readAt,
      letters: lettersOf(whole),
      queued: [...new Set(queued.map(({ fields }) => fields.capability!))],
    },
    record: record!,
    output: output!,
    chunks: chunks!,
    runs: whole.runs.map((line) => rowOf(tree, line)),
  };
}

/** Its message may still be in RabbitMQ. An agent that finds no record for a message runs the task. */
function hasEndedInQueue({ fields: { state, ready_at = '0', due_at = '0', started_at = '0' } }: TaskLine): boolean {
  return state !== 'completed' && Math.max(Number(ready_at), Number(due_at)) > Number(started_at);
}

/** The dead letters whose replay needs the record, by the rule of expiry.lua. */
function lettersOf({ tasks, runs }: WholeTree): string[] {
  const hasReadFailure = runs.some(({ readers }) => readers?.some((reader) => reader.startsWith(FAILURE_READER)));
  return tasks.flatMap((line) => {
    if (line.fields.state !== 'dead') return [];
    const fields = fieldsOf(line);
    const isNeeded =
      fields.deaths && !fields.retired_by && (hasReadFailure || fields.in_run || isAlone(line.id, fields));
    return isNeeded ? [`${line.id}:${fields.deaths}`] : [];
  });
}
