// Deletes the rows of transactions whose keys will not be used again.
//
// Invariant: a row stays for the retention period, and then for as long as its task can run again: while the task has a
// record, a history or a dead letter.

import { Memoized } from '../../../base/async/memoized.js';
import { type FailureEmitter, repeat, type Service } from '../../../base/async/service.js';
import type { Tables } from '../../../base/postgres/tables.js';
import type { CoreInstance } from '../../../core/instance.js';
import { tasksWithLetters } from '../../../core/queue/dead-letters/store.js';

const SWEEP_MS = 60_000;
const BATCH_SIZE = 500;
const MAX_BATCHES = 100;
/** A row without a task guards against the redelivery of an event, which may wait for its subscriber for days. */
const WITHOUT_TASK_MS = 7 * 86_400_000;
/** The longest interval between the checks of a row that is still needed. */
const MAX_RECHECK_MS = 3_600_000;

type SweeperDeps = Pick<CoreInstance['ports'], 'tasks' | 'workflows' | 'letters' | 'retention'>;

export function transactionSweeper({ ports }: CoreInstance, tables: Tables, emitter: FailureEmitter): Service {
  const turn = async (signal: AbortSignal) => ((await sweepTransactions(ports, tables, signal)) ? 0 : undefined);
  return repeat('transactions', turn, { clock: ports.clock, emitter, everyMs: SWEEP_MS, reportsOnce: true });
}

/** Resolves to whether more rows are due. */
export async function sweepTransactions(deps: SweeperDeps, tables: Tables, signal?: AbortSignal): Promise<boolean> {
  // A task has its dead letter long before its record is deleted, so one reading serves many batches.
  const lettered = new Memoized(() => tasksWithLetters(deps.letters));
  for (let batches = 0; batches < MAX_BATCHES && signal?.aborted !== true; batches++)
    if (!(await sweepBatch(deps, tables, lettered))) return false;
  return true;
}

async function sweepBatch(
  deps: SweeperDeps,
  tables: Tables,
  lettered: Memoized<ReadonlySet<string>>,
): Promise<boolean> {
  const table = `${tables.schema}.transactions`;
  const { tasksMs } = await deps.retention.policy();
  const rows = await tables.query<{ tenant: string; key: string; task: string | null; is_old: boolean }>(
    `SELECT tenant, key, task, created_at < now() - $2 * interval '1 ms' AS is_old
     FROM ${table} WHERE checked_at < now() - $1 * interval '1 ms' ORDER BY checked_at LIMIT ${BATCH_SIZE}`,
    [tasksMs, WITHOUT_TASK_MS],
  );
  if (rows.length === 0) return false;
  const needed = await tasksThatMayRun(deps, [...new Set(rows.flatMap(({ task }) => task ?? []))], lettered);
  const checked = rows.map(({ tenant, key, task, is_old }) => ({
    tenant,
    key,
    is_needed: task === null ? !is_old : needed.has(task),
  }));
  // A row is due once `checked_at` is older than the retention period. The interval grows with the time since then.
  await tables.query(
    `WITH checked AS (SELECT * FROM json_to_recordset($1::json) AS given (tenant text, key text, is_needed boolean)),
       due AS (SELECT now() - $2 * interval '1 ms' AS at),
       deleted AS (DELETE FROM ${table} AS own USING checked, due
         WHERE (own.tenant, own.key) = (checked.tenant, checked.key) AND NOT is_needed AND checked_at < due.at)
     UPDATE ${table} AS own
     SET checked_at = due.at + least(due.at - created_at + interval '1 s', $3 * interval '1 ms')
     FROM checked, due WHERE (own.tenant, own.key) = (checked.tenant, checked.key) AND is_needed`,
    [JSON.stringify(checked), tasksMs, MAX_RECHECK_MS],
  );
  return rows.length === BATCH_SIZE;
}

async function tasksThatMayRun(
  { tasks, workflows }: SweeperDeps,
  ids: readonly string[],
  lettered: Memoized<ReadonlySet<string>>,
): Promise<Set<string>> {
  // Read first, since a replay stores the task again before it removes the dead letter.
  const dead = await lettered.get();
  const mayRun = await Promise.all(
    ids.map(async (id) => dead.has(id) || ((await tasks.find(id)) ?? (await workflows.find(id))) !== undefined),
  );
  return new Set(ids.filter((_, i) => mayRun[i]));
}
