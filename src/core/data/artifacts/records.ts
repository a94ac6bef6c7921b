// The artifacts of a task are numbered records among its effects: '#artifact:1', '#artifact:2', and so on without gaps.
// They are therefore fenced by the attempt's token, and deleted with the task. The latest record of a name counts.
import { NotSupported } from '../../../base/errors/errors.js';
import { LeaseLost, TaskNotFound } from '../../queue/task/errors.js';
import { ARTIFACT, MAX_ARTIFACTS } from '../../queue/task/rules/reserved-keys.js';
import type { EffectStore } from '../../tasks/effects/store.js';
import type { Artifact } from './contract.js';

const PAGE = 100;

/** Oldest first, including replaced artifacts. Rejects with TASK_NOT_FOUND. */
export async function readRecords(tasks: EffectStore, id: string): Promise<Artifact[]> {
  const records: Artifact[] = [];
  for (;;) {
    const keys = Array.from({ length: PAGE }, (_, i) => ARTIFACT + (records.length + i + 1));
    const task = await tasks.observe({ id, keys });
    if (task.outcome !== 'seen') throw TaskNotFound(id);
    for (const value of task.values) {
      if (value === undefined) return records;
      records.push(JSON.parse(value));
    }
  }
}

/** Rejects with LEASE_LOST or NOT_SUPPORTED unless the attempt may add a record after the first `count`. */
export async function checkRoom(tasks: EffectStore, id: string, token: number, count: number): Promise<void> {
  await atNumber(tasks, id, token, count + 1);
}

/** Adds a record after the first `count`, and after any that were added concurrently. Safe to repeat. */
export async function appendRecord(
  tasks: EffectStore,
  token: number,
  count: number,
  artifact: Artifact,
): Promise<void> {
  const text = JSON.stringify(artifact);
  for (let number = count + 1; ; number++) {
    const before = await atNumber(tasks, artifact.task, token, number, text);
    if (before === undefined || before === text) return;
  }
}

/** The record that already has this number, if any. Otherwise stores `text`. */
async function atNumber(tasks: EffectStore, id: string, token: number, number: number, text?: string) {
  const isFull = number > MAX_ARTIFACTS;
  const answer = await tasks.once(id, token, ARTIFACT + number, isFull ? undefined : text);
  if (answer.outcome === 'stale') throw LeaseLost(id);
  if (isFull || answer.outcome === 'full')
    throw NotSupported(
      `Task '${id}' has reached its limit of ${MAX_ARTIFACTS} artifacts, or that of its recorded effects, so the artifact was not stored`,
      'Put several files into one archive, or divide the work among several tasks',
    );
  return answer.outcome === 'kept' ? answer.result : undefined;
}
