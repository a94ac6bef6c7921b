// Lock events: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const lockEvents = {
  /** A lock was granted. `contended`: the lock was not immediately available. See docs/guides/locks.md. */
  'lock.acquired': event<{
    readonly lock: string;
    readonly lock_mode: string;
    readonly holder: string;
    readonly task?: string;
    readonly token: number;
    readonly waited_ms: number;
    readonly contended: boolean;
  }>({
    level: 'debug',
    message: (e) => `${e.task ?? e.holder} acquired lock ${e.lock} after ${Math.round(e.waited_ms)} ms`,
  }),
  /** The holder released the lock. */
  'lock.released': event<{
    readonly lock: string;
    readonly holder: string;
    readonly task?: string;
    readonly held_ms: number;
  }>({
    level: 'debug',
    message: (e) => `${e.task ?? e.holder} released lock ${e.lock} after ${Math.round(e.held_ms)} ms`,
  }),
  /** The lock was not granted. `cause`: `held`, `timeout` or `deadlock`. */
  'lock.refused': event<{
    readonly lock: string;
    readonly holder: string;
    readonly task?: string;
    readonly cause: 'held' | 'timeout' | 'deadlock';
    readonly waited_ms: number;
  }>({
    level: 'info',
    message: (e) =>
      `${e.task ?? e.holder} failed to acquire lock ${e.lock} (${e.cause}) after ${Math.round(e.waited_ms)} ms`,
  }),
  /** The holder detected that it had lost the lock. */
  'lock.lost': event<{
    readonly lock: string;
    readonly holder: string;
    readonly task?: string;
    readonly why: string;
  }>({
    level: 'warn',
    message: (e) => `${e.task ?? e.holder} lost lock ${e.lock}: ${e.why}`,
  }),
  /** The lock was revoked. `cause`: `forced`, `agent_gone`, `lease_expired` or `expired`. */
  'lock.freed': event<{
    readonly lock: string;
    readonly holder: string;
    readonly task?: string;
    readonly cause: 'forced' | 'agent_gone' | 'lease_expired' | 'expired';
    readonly by?: string;
    readonly reason?: string;
  }>({
    level: 'warn',
    message: (e) =>
      `lock ${e.lock} of ${e.task ?? e.holder} was freed: ${e.cause === 'forced' ? `forced by ${e.by} (${e.reason})` : e.cause}`,
  }),
};
