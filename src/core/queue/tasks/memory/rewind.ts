// Detects that Redis lost recent writes: its counters are then lower than those the managers remember. The model of
// detect-data-loss.lua and reconcile.lua.

import type { DataLossCheck } from '../recovery/repair-store.js';
import { undeferred } from '../rules/outbox.js';
import type { TaskModel } from './model.js';

/** Detections by several managers within this time count as the same loss. */
const SAME_MS = 10_000;
/** The duration of a manager's reconciliation lease, renewed with each step. */
const HOLD_MS = 5000;
/** The interval of the managers' heartbeats. */
const HEARTBEAT_MS = 1000;

export function detectDataLoss(
  model: TaskModel,
  { manager, last, next }: { readonly manager: string; readonly last?: number; readonly next: number },
): DataLossCheck {
  const { epoch, now } = model;
  // The stored counter may exceed `last` if the previous response was lost, but is never lower unless writes were lost.
  const forgot = last !== undefined && (epoch.pulses.get(manager) ?? -1) < last;
  let cause: DataLossCheck['cause'] = !forgot ? undefined : epoch.number === 0 ? 'emptied' : 'rewound';
  if (cause === 'rewound' && epoch.noticedAt !== undefined && now - epoch.noticedAt < SAME_MS) cause = undefined;
  if (cause !== undefined || epoch.number === 0) epoch.number += 1;
  // A promoted replica's clock may lag the old primary's, so stored times may be in the future.
  const before = epoch.seenAt > now ? epoch.seenAt + HEARTBEAT_MS : now;
  if (cause !== undefined) Object.assign(epoch, { noticedAt: before, reconcile: before, heldUntil: 0 });
  epoch.seenAt = Math.max(epoch.seenAt, now);
  epoch.pulses.set(manager, next);
  const result = { epoch: epoch.number, cause };
  if (epoch.reconcile === undefined || epoch.heldUntil > now) return result;
  epoch.heldUntil = now + HOLD_MS;
  return { ...result, reconcile: epoch.reconcile };
}

export function reconcile(
  model: TaskModel,
  { until, recheckMs, limit }: { readonly until: number; readonly recheckMs: number; readonly limit: number },
): { count: number; more: boolean } {
  const { epoch, now } = model;
  let count = 0;
  for (const index of model.ready) {
    const confirmed = [...index].filter(([, at]) => at > now && undeferred(at, now) < until + recheckMs + 1);
    confirmed.sort(([a, atA], [b, atB]) => atA - atB || (a < b ? -1 : 1));
    for (const [id] of confirmed.slice(0, limit - count)) {
      index.set(id, now);
      count += 1;
    }
    if (count >= limit) break;
  }
  if (count >= limit) {
    epoch.heldUntil = now + HOLD_MS;
    return { count, more: true };
  }
  if (epoch.reconcile === until) {
    delete epoch.reconcile;
    epoch.heldUntil = 0;
  }
  return { count, more: false };
}
