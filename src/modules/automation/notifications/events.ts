// Events of notifications: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const notificationEvents = {
  /**
   * A manager found a new request in the approvals inbox. `kind` is the inbox's, or `action` for an action of a
   * session. A request that is decided within a second or two may not be announced.
   */
  'approval.requested': event<{
    /** As in the approvals inbox, or 'action' for an action of a session. */
    readonly kind: string;
    readonly key: string;
    readonly task?: string;
    readonly capability?: string;
    readonly session?: string;
    readonly question?: string;
  }>({
    level: 'info',
    message: (e) => `${e.task === undefined ? `session ${e.session}` : `task ${e.task}`} is waiting for approval`,
  }),
  /** A notification rule was set. See docs/guides/notifications.md. */
  'notification.set': event<{ readonly rule: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} set notification rule ${e.rule}`,
  }),
  /** The notification rule was removed. */
  'notification.removed': event<{ readonly rule: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} removed notification rule ${e.rule}`,
  }),
};
