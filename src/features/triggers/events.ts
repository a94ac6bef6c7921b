// Events of triggers: their data and log lines.
import { event } from '../../base/telemetry/define-event.js';

export const triggerEvents = {
  'trigger.set': event<{ readonly trigger: string; readonly capability: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} set trigger ${e.trigger}, which submits tasks of ${e.capability}`,
  }),
  'trigger.removed': event<{ readonly trigger: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} removed trigger ${e.trigger}`,
  }),
  'trigger.fired': event<{
    readonly trigger: string;
    readonly task: string;
    readonly capability: string;
    readonly reason: string;
  }>({
    level: 'info',
    message: (e) => `trigger ${e.trigger} submitted task ${e.task}: ${e.reason}`,
  }),
  'trigger.failed': event<{ readonly trigger: string; readonly task?: string; readonly reason: string }>({
    level: 'warn',
    message: (e) => `trigger ${e.trigger} could not act on a webhook or event: ${e.reason}`,
  }),
  'trigger.stopped': event<{ readonly trigger: string; readonly fired: number; readonly reason: string }>({
    level: 'warn',
    message: (e) =>
      `trigger ${e.trigger} stopped and needs an operator: it submitted ${e.fired} tasks in an hour, but the problem persists: ${e.reason}`,
  }),
  'trigger.resumed': event<{ readonly trigger: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} resumed trigger ${e.trigger}`,
  }),
};
