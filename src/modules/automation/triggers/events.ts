// Events of triggers: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const triggerEvents = {
  /** A trigger was set. */
  'trigger.set': event<{ readonly trigger: string; readonly capability: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} set trigger ${e.trigger}, which submits tasks of ${e.capability}`,
  }),
  /** The trigger was removed. */
  'trigger.removed': event<{ readonly trigger: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} removed trigger ${e.trigger}`,
  }),
  /** The trigger submitted a task in response to a failure, a webhook or an event. */
  'trigger.fired': event<{
    readonly trigger: string;
    readonly task: string;
    readonly capability: string;
    readonly reason: string;
  }>({
    level: 'info',
    message: (e) => `trigger ${e.trigger} submitted task ${e.task}: ${e.reason}`,
  }),
  /** A webhook or event matched, but becomes a dead letter: its work is invalid, or it found no recipient. */
  'trigger.failed': event<{ readonly trigger: string; readonly task?: string; readonly reason: string }>({
    level: 'warn',
    message: (e) => `trigger ${e.trigger} could not act on a webhook or event: ${e.reason}`,
  }),
  /**
   * The trigger stopped because its tasks did not fix the failure, which now needs an operator. `fired`: its tasks in
   * the last hour.
   */
  'trigger.stopped': event<{ readonly trigger: string; readonly fired: number; readonly reason: string }>({
    level: 'warn',
    message: (e) =>
      `trigger ${e.trigger} stopped and needs an operator: it submitted ${e.fired} tasks in an hour, but the problem persists: ${e.reason}`,
  }),
  /** The trigger was resumed. */
  'trigger.resumed': event<{ readonly trigger: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} resumed trigger ${e.trigger}`,
  }),
};
