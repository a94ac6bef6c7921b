// Audit events: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const auditEvents = {
  /** An audit repaired a discrepancy. */
  'audit.mended': event<{ readonly rule: string; readonly subject: string; readonly what: string }>({
    level: 'warn',
    message: (e) => `audit repaired ${e.subject} (${e.rule}): ${e.what}`,
  }),
  /** An audit finished. `drift`: the number of discrepancies. */
  'audit.finished': event<{
    readonly tasks: number;
    readonly drift: number;
    readonly mended: number;
    readonly duration_ms: number;
  }>({
    level: 'info',
    message: (e) => `audit checked ${e.tasks} tasks in ${e.duration_ms} ms: ${e.drift} problems, ${e.mended} repaired`,
  }),
};
