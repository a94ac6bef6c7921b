// Hands tasks off to other capabilities or agents. The model of hand-off.lua and answer-handoff.lua.
import type { HandoffAnswer, HandoffAnswered, HandoffRecorded, HandoffRequest, StoredHandoff } from '../store-types.js';
import type { TaskModel, TaskRecord } from './model.js';
import { newChanges } from './moves.js';
import { targetEnded } from './suspended.js';

export function handOff(
  model: TaskModel,
  { id, token, maxHandoffs, request, transfer }: HandoffRequest,
): HandoffRecorded {
  const record = model.tasks.get(id);
  if (record?.state !== 'running' || record.token !== token) return { outcome: 'stale' };
  if ((record.handedOver ?? 0) >= maxHandoffs) return { outcome: 'full' };
  const handoffs = record.handoffs ?? [];
  record.handoffs = handoffs;
  handoffs.push({ request });
  if (transfer === undefined) record.asks = { number: handoffs.length, token };
  else carryOut(record, handoffs.length, transfer);
  return { outcome: 'noted', number: handoffs.length };
}

export function answerHandoff(model: TaskModel, { id, number, answer, transfer }: HandoffAnswer): HandoffAnswered {
  const record = model.tasks.get(id);
  if (record === undefined) return { outcome: 'unknown', ready: [] };
  const target = `#handoff:${number}`;
  if (!waitsFor(record, number, target) || record.handoffs?.[number - 1] === undefined)
    return { outcome: 'not_waiting', ready: [] };
  if (transfer === undefined) recordAnswer(record, number, answer);
  else carryOut(record, number, { ...transfer, answer });
  const changes = newChanges();
  targetEnded(model, id, target, changes);
  return { outcome: 'answered', ready: changes.ready };
}

export function handoffsOf(model: TaskModel, id: string): readonly StoredHandoff[] {
  const record = model.tasks.get(id);
  return (record?.handoffs ?? []).map((stored, i) =>
    stored.answer !== undefined || waitsFor(record!, i + 1, `#handoff:${i + 1}`)
      ? { ...stored }
      : { ...stored, isExpired: true },
  );
}

/** Also true while the requesting attempt is still running. */
function waitsFor({ state, open, asks, token, effects }: TaskRecord, number: number, target: string): boolean {
  if (state === 'suspended') return open.has(target);
  return state === 'running' && asks?.number === number && asks.token === token && effects?.has(target) !== true;
}

function carryOut(record: TaskRecord, number: number, how: NonNullable<HandoffRequest['transfer']>): void {
  const { assignedTo: _, ...task } = record.task;
  const { capability, agent, body, answer } = how;
  record.task = { ...task, capability, body, ...(agent === undefined ? {} : { assignedTo: agent }) };
  record.handedOver = (record.handedOver ?? 0) + 1;
  recordAnswer(record, number, answer);
}

function recordAnswer(record: TaskRecord, number: number, answer: string): void {
  record.handoffs![number - 1]!.answer = answer;
  record.effects ??= new Map();
  record.effects.set(`#handoff:${number}`, answer);
}
