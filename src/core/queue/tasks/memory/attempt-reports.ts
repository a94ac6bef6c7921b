// Reports from a running attempt: progress, timeout extensions and effect results. Rejected unless the attempt is the
// latest. The model of progress.lua, extend.lua and once.lua.

import { cutGraceShort } from '../../admission/memory/grace.js';
import { CALL, MAX_CALL_RECORDS, MAX_EFFECTS } from '../rules/reserved-keys.js';
import { MAX_TOOL_ERRORS } from '../rules/tool-errors.js';
import type { OnceAnswer } from '../store-types.js';
import type { TaskModel, TaskRecord } from './model.js';

function running(model: TaskModel, id: string, token: number): TaskRecord | undefined {
  const record = model.tasks.get(id);
  return record?.state === 'running' && record.token === token ? record : undefined;
}

export function progress(model: TaskModel, id: string, token: number, fraction: number, note?: string): boolean {
  const record = running(model, id, token);
  if (record === undefined) return false;
  record.progress = { fraction, ...(note === undefined || note === '' ? {} : { note }) };
  record.activeAt = model.now;
  return true;
}

/** The model of add-tool-error.lua. */
export function addToolError(model: TaskModel, id: string, token: number, line: string): boolean {
  const record = running(model, id, token);
  if (record === undefined) return false;
  record.toolErrors = [...(record.toolErrors ?? []).filter((earlier) => earlier !== line), line].slice(
    -MAX_TOOL_ERRORS,
  );
  return true;
}

/** The model of reset-failure-count.lua. */
export function resetFailureCount(model: TaskModel, id: string, token: number): boolean {
  const record = running(model, id, token);
  if (record === undefined) return false;
  record.failed = 0;
  record.lost = 0;
  record.rateLimited = undefined;
  record.failedOn = undefined;
  return true;
}

export function extend(model: TaskModel, id: string, token: number, ms: number): boolean {
  const record = running(model, id, token);
  const ended = model.tasks.get(id);
  if (ms === 0 && ended?.finishedAt !== undefined && ended.token === token) cutGraceShort(model, ended);
  if (record === undefined) return false;
  record.activeAt = model.now;
  const { timeoutMs, deadlineAt = Number.POSITIVE_INFINITY } = record.task;
  if (timeoutMs === undefined) return true;
  const at = Math.min(model.now + Math.round(ms), deadlineAt);
  model.deadlines.set(id, Math.max(at, model.deadlines.get(id) ?? at));
  return true;
}

export function once(model: TaskModel, id: string, token: number, key: string, result?: string): OnceAnswer {
  const record = running(model, id, token);
  if (record === undefined) return { outcome: 'stale' };
  const effects = record.effects ?? new Map<string, string>();
  const kept = effects.get(key);
  if (kept !== undefined) return { outcome: 'kept', result: kept };
  // Also checked before the effect runs: if its result could not be recorded, the next attempt would repeat it.
  const isCall = key.startsWith(CALL);
  const calls = Number(effects.get(CALL) ?? 0);
  const others = effects.size - calls - (calls > 0 ? 1 : 0);
  if (isCall ? calls >= MAX_CALL_RECORDS : others >= MAX_EFFECTS) return { outcome: 'full' };
  if (result === undefined) return { outcome: 'none' };
  if (isCall) effects.set(CALL, String(calls + 1));
  record.effects = effects.set(key, result);
  if (!isCall) record.activeAt = model.now;
  return { outcome: 'recorded' };
}

export function forgetEffects(model: TaskModel, id: string, keys: readonly string[]): void {
  const effects = model.tasks.get(id)?.effects;
  for (const key of keys) {
    if (!effects?.delete(key) || !key.startsWith(CALL)) continue;
    const calls = Number(effects.get(CALL)) - 1;
    if (calls > 0) effects.set(CALL, String(calls));
    else effects.delete(CALL);
  }
}
