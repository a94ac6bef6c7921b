// What keeps a finished run beyond its retention period. The model of those checks in expiry.lua.

import type { DeadLetter } from '../../dead-letters/contract.js';
import { FAILURE_READER } from '../rules/reserved-keys.js';
import { earliest, type TaskModel } from './model.js';
import { runOf } from './moves.js';

const NEEDED_CHECK_MS = 3_600_000;

/** Outside the model, because the index belongs to another store. */
const letterIndexes = new WeakMap<TaskModel, ReadonlyMap<string, DeadLetter>>();

/** Lets the model see the indexed dead letters, by id. */
export function watchLetters(model: TaskModel, letters: ReadonlyMap<string, DeadLetter>): void {
  letterIndexes.set(model, letters);
}

export const nextNeededCheck = ({ now, retentionMs }: TaskModel): number =>
  now + Math.min(retentionMs, NEEDED_CHECK_MS);

/** See has_letter in expiry.lua. */
export function isRetainedByLetter(model: TaskModel, id: string, wasRead = false): boolean {
  const record = model.tasks.get(id);
  if (record?.state !== 'dead' || record.retiredBy !== undefined) return false;
  const isAlone = !wasRead && runOf(model, record) === undefined && record.key === '';
  if (isAlone && record.task.reply === undefined) return false;
  const letter = letterIndexes.get(model)?.get(`${id}:${record.deaths}`);
  return letter !== undefined && Date.parse(letter.died_at) === record.finishedAt;
}

/** When a run or a standalone task ended. */
export const endOfRun = (model: TaskModel, id: string): number | undefined =>
  (model.runs.get(id) ?? model.tasks.get(id))?.finishedAt;

function isFailureReplayable(model: TaskModel, failed: string, run: string): boolean {
  if (failed !== run && model.runs.get(failed)?.state === 'failed') return true;
  return model.burying.has(failed) || isRetainedByLetter(model, failed, true);
}

/** The time of the next check, if a waiting handler still needs what it reads. See reads_until in expiry.lua. */
export function readsUntil(model: TaskModel, run: string, reader: string, cutoff: number): number | undefined {
  if (reader.startsWith(FAILURE_READER)) {
    const [failed] = reader.slice(FAILURE_READER.length).split(' ');
    return isFailureReplayable(model, failed!, run) ? nextNeededCheck(model) : undefined;
  }
  const record = model.tasks.get(reader);
  if (record === undefined) return undefined;
  if (record.finishedAt === undefined) return nextNeededCheck(model);
  if (record.finishedAt > cutoff) return record.finishedAt + model.retentionMs;
  return isRetainedByLetter(model, reader) ? nextNeededCheck(model) : undefined;
}

/** If waiting handlers may still read the run's results, returns the time of the next check; otherwise undefined. */
export function neededUntil(model: TaskModel, run: string): number | undefined {
  const readers = model.kept.get(run);
  if (readers === undefined) return undefined;
  for (const reader of earliest(readers, Number.POSITIVE_INFINITY, 100)) {
    const later = readsUntil(model, run, reader, model.now - model.retentionMs);
    if (later !== undefined) return later;
    readers.delete(reader);
  }
  return readers.size === 0 ? undefined : model.now;
}
