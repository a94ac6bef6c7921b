// The mark of untrusted work. The model of untrusted.lua and mark-untrusted.lua.
import { passedOn, type Untrusted } from '../untrusted/contract.js';
import { markJson } from '../untrusted/rules.js';
import type { TaskModel, TaskRecord } from './model.js';

export function markUntrusted(model: TaskModel, id: string, token: number, mark: Untrusted): boolean {
  const record = model.tasks.get(id);
  if (record?.state !== 'running' || record.token !== token) return false;
  setMark(record, mark);
  return true;
}

/** Passes the mark of a finished dependency on to a task that may now read its result. */
export function markDependent(record: TaskRecord, dependency: TaskRecord | undefined): void {
  const mark = dependency?.task.lineage?.untrusted;
  if (mark !== undefined) setMark(record, passedOn(dependency!.task.id, mark));
}

/** The field `untrusted` of a grant or an outcome. */
export const markOf = ({ task }: TaskRecord): { untrusted?: Untrusted } =>
  task.lineage?.untrusted === undefined ? {} : { untrusted: structuredClone(task.lineage.untrusted) };

function setMark(record: TaskRecord, untrusted: Untrusted): void {
  const { task } = record;
  if (task.lineage?.untrusted !== undefined) return;
  const body = `${task.body.slice(0, -1)},"untrusted":${markJson(untrusted)}}`;
  record.task = { ...task, body, lineage: { ...task.lineage, untrusted } };
}
