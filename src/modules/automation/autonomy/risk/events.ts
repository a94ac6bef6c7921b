// Events of risk rules: their data and log lines.
import { event } from '../../../../base/telemetry/define-event.js';

export const riskEvents = {
  /** An automatic approval rule was set. */
  'autonomy.allowed': event<{ readonly capability: string; readonly threshold: number; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} enabled automatic approval of ${e.capability} tasks with a risk below ${e.threshold}`,
  }),
  /** The rule was removed. */
  'autonomy.forbidden': event<{ readonly capability: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} removed the risk rule of ${e.capability}; its tasks need manual approval`,
  }),
  /**
   * An automatically approved task finished, or its approval was marked as wrong. `before`: the previous threshold,
   * which may equal the new one.
   */
  'autonomy.learned': event<{
    readonly capability: string;
    readonly task: string;
    readonly outcome: 'succeeded' | 'failed' | 'wrong';
    readonly threshold: number;
    readonly before: number;
  }>({
    level: 'debug',
    message: (e) =>
      `task ${e.task}, which a rule approved, ${e.outcome === 'wrong' ? 'was marked as wrong' : e.outcome}: the threshold of ${e.capability} is ${e.threshold}, previously ${e.before}`,
  }),
};
