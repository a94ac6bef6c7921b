// Adds the limits that are declared on a task's capability, and its tenant's limit, to the task's own.
// The model of declared.lua.

import { tenantLimitKey } from '../../../ports/tenants/contract.js';
import { mergeUses, readUses, writeUses } from '../../limits/uses.js';
import type { TaskModel, TaskRecord } from '../../tasks/memory/model.js';
import { borrow } from './lending.js';

export function declareLimits(
  model: TaskModel,
  { capability, limit }: { readonly capability: string; readonly limit?: string | undefined },
): void {
  if (limit === undefined) model.declared.delete(capability);
  else model.declared.set(capability, limit);
}

export function declarationOf(model: TaskModel, { capability, tenant }: TaskRecord['task']): string | undefined {
  const declared = model.declared.get(capability);
  if (tenant === undefined || !model.tenants.has(tenant)) return declared;
  const key = tenantLimitKey(tenant);
  const limit = model.limits.get(key);
  if ((limit?.definition ?? limit?.pausedUntil) === undefined) return declared;
  return declared === undefined ? key : `${declared},${key}`;
}

export function hasOutdatedLimits(model: TaskModel, { task, declared }: TaskRecord): boolean {
  if (declared !== undefined && declared.capability !== task.capability) return true;
  return declared?.limit !== declarationOf(model, task);
}

/** Brings a task up to date with the declaration. It must hold no slot, invitation or position at a limit. */
export function applyDeclared(model: TaskModel, record: TaskRecord): void {
  const { limit: before, ...task } = record.task;
  const own = record.declared === undefined ? before : record.declared.own;
  const limit = declarationOf(model, task);
  const uses = mergeUses([...readUses(own), ...readUses(limit)]);
  record.declared = limit === undefined ? undefined : { capability: task.capability, limit, own };
  record.task = uses.length === 0 ? task : { ...task, limit: writeUses(uses) };
  record.resumes = false;
  if (uses.length > 0) borrow(model, record);
}
