// Turns a tree into what PostgreSQL stores of it.

import { toStoredBudget } from '../budgets/fields.js';
import type { ExecutionState } from '../search/contract.js';
import { isAlone } from '../tasks/records.js';
import { divideOutput } from './output.js';
import { pack } from './record.js';
import type { Claim, WholeTree } from './redis-trees.js';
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
    readonly tasks: number;
    readonly submitted_at: number;
    readonly finished_at: number;
    readonly needed_at: number;
    readonly read_at: number;
    readonly letters: readonly string[];
  };
  readonly record: Buffer;
  readonly output: Buffer | null;
  readonly chunks: Buffer | null;
  readonly runs: readonly RunRow[];
}

/** `readAt`: when the tree was claimed. */
export async function toRow(claim: Claim, whole: WholeTree, readAt: number): Promise<TreeRow> {
  const { root } = claim;
  const tree = new ArchivedTree(whole);
  const { lasting, expiring } = divideOutput(whole, whole.output);
  const [record, output, chunks] = await Promise.all(
    [[whole.tree, ...whole.runs, ...whole.tasks], lasting, expiring].map(pack),
  );
  // A root that was deleted, or is in another partition, is represented by its oldest descendant.
  const top = tree.run(root) ?? whole.runs.at(-1)!;
  const { run } = tree.listed(top);
  const own = tree.tasksOf(top);
  const first = fieldsOf(own[0]!);
  const hasDied = own.some(({ fields }) => fields.state === 'dead');
  const labels = Object.entries({ ...(first.labels as object), ...run.labels });
  return {
    columns: {
      root,
      tenant: first.tenant === undefined ? undefined : storable(first.tenant),
      labels: Object.fromEntries(labels.map(([name, value]) => [storable(name), storable(value)])),
      type: storable(run.labels.workflow_type ?? first.capability!),
      state: run.status === 'completed' ? 'completed' : hasDied ? 'failed' : 'cancelled',
      cost: toStoredBudget(new Map(Object.entries(whole.tree.budget ?? {}))).spent,
      tasks: whole.tasks.length,
      submitted_at: Number(top.at),
      finished_at: claim.finished_at,
      needed_at: Math.max(claim.finished_at, claim.read_until),
      read_at: readAt,
      letters: lettersOf(whole),
    },
    record: record!,
    output: output!,
    chunks: chunks!,
    runs: whole.runs.map((line) => rowOf(tree, line)),
  };
}

/** The dead letters whose replay needs the record, by the rule of expire.lua. */
function lettersOf({ tasks }: WholeTree): string[] {
  return tasks.flatMap((line) => {
    if (line.fields.state !== 'dead') return [];
    const fields = fieldsOf(line);
    const isNeeded = fields.deaths && !fields.retired_by && (fields.in_run || isAlone(line.id, fields));
    return isNeeded ? [`${line.id}:${fields.deaths}`] : [];
  });
}
