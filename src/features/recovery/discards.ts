// Discards again the dead letters whose discard Redis has lost. The journal in PostgreSQL names them.
import { partitionOf } from '../../base/partitions.js';
import type { Instance } from '../instance.js';
import { parseDeadLetterId } from '../tasks/attempts/dead-letter.js';
import type { RecoveryState } from './contract.js';

const PAGE = 200;

export async function restoreDiscards(instance: Instance, partition: number, state: RecoveryState): Promise<void> {
  const { journal, retention, tasks, letters } = instance.ports;
  const lostAt = state.loss!.at;
  // An import restores discarded dead letters, and the journal does not say which.
  const [imported] = await journal.read({ limit: 1, filter: { action: 'letter.import' } });
  // After the retention period, another task may have the id.
  const expiredAt = state.now - (await retention.policy()).tasksMs;
  const since = Math.max(state.intactUntil || expiredAt, imported === undefined ? 0 : Date.parse(imported.at));
  const next = (after: string) => journal.read({ after, limit: PAGE, filter: { action: 'letter.discard', since } });
  for (let page = await next('0-0'); page.length > 0; page = await next(page.at(-1)!.id))
    for (const { at, details } of page)
      for (const id of (details?.ids ?? []) as readonly string[]) {
        const of = parseDeadLetterId(id);
        const task = of && partitionOf(of.task) === partition ? await tasks.find(of.task) : undefined;
        if (of === undefined || task?.status !== 'dead' || task.deaths !== of.death) continue;
        const diedAt = Date.parse(task.finished_at!);
        // A death that the recovery has restored has the time of the recovery.
        if (diedAt <= Date.parse(at) || diedAt >= lostAt) await letters.settle([{ id, diedAt, ...of }], 'discarded');
      }
}
