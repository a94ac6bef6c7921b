// Encodes a settlement for `decode_settlement` in settle.lua.

import type { Argument } from '../../../base/redis/script.js';
import { HOLDING_CODES } from './rules/verdict.js';
import type { Settlement, Verdict } from './store.js';

/** The holder is omitted, because the token identifies the attempt. */
export function addSettlement(args: Argument[], { id, token, verdict, isUnstarted, isSaved }: Settlement): void {
  const ofVerdict = verdictDetails(verdict);
  const details = isSaved === undefined ? ofVerdict : { ...ofVerdict, is_saved: isSaved };
  args.push(
    id,
    token,
    verdict.do,
    verdict.do === 'complete' ? verdict.output : '',
    'error' in verdict ? JSON.stringify(verdict.error) : '',
    details === undefined ? '' : JSON.stringify(details),
    isUnstarted ? 1 : '',
  );
}

/** The fields that the verdict's function in verdicts.lua reads, other than the output and the error. */
function verdictDetails(verdict: Verdict): object | undefined {
  switch (verdict.do) {
    case 'complete':
      return verdict.isBlob ? { is_blob: true } : undefined;
    case 'retry':
      return { delay_ms: Math.ceil(verdict.afterMs), max_attempts: verdict.maxAttempts };
    case 'put_off':
      return {
        delay_ms: Math.ceil(verdict.afterMs),
        is_rate_limited: verdict.isRateLimited,
        gate: verdict.gate,
        outage: verdict.outage && JSON.stringify(verdict.outage),
        is_held: HOLDING_CODES.includes(verdict.error.code) || undefined,
      };
    case 'die':
      return { reason: verdict.reason, max_attempts: verdict.maxAttempts };
    case 'suspend': {
      const { any, reads = [], keepsLocks, cached, resident, changes, attempt, afterMs, hasRequested } = verdict;
      const delayMs = afterMs === undefined ? undefined : Math.ceil(afterMs);
      return {
        for: verdict.for,
        any,
        reads,
        keeps_locks: keepsLocks,
        cached,
        resident,
        changes,
        attempt,
        delay_ms: delayMs,
        has_requested: hasRequested,
      };
    }
    default:
      return undefined;
  }
}
