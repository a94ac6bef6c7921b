// Events of limits: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const limitEvents = {
  /** A limit was defined or replaced. See docs/guides/limits.md. */
  'limit.set': event<{ readonly limit: string; readonly concurrency?: number; readonly rate?: string }>({
    level: 'info',
    message: (e) =>
      `limit ${e.limit} set to ${[e.concurrency === undefined ? '' : `concurrency ${e.concurrency}`, e.rate ?? ''].filter(Boolean).join(', ')}`,
  }),
  /** A limit is named after a tenant that has not been created. */
  'limit.without_tenant': event<{ readonly limit: string; readonly warning: string }>({
    level: 'warn',
    message: (e) => e.warning,
  }),
  /** No task that names the limit starts for `ms`. */
  'limit.paused': event<{ readonly limit: string; readonly ms: number }>({
    level: 'info',
    message: (e) => `limit ${e.limit} paused for ${e.ms} ms`,
  }),
  /** The pause was ended early. */
  'limit.resumed': event<{ readonly limit: string }>({
    level: 'info',
    message: (e) => `limit ${e.limit} resumed`,
  }),
  /** The limit was deleted, which admits its waiting tasks. */
  'limit.cleared': event<{ readonly limit: string }>({
    level: 'info',
    message: (e) => `limit ${e.limit} cleared`,
  }),
};
