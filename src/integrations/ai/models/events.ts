// Events of model calls: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';
import type { CallOutcome, ChoiceReason } from './contract.js';

export const modelEvents = {
  /**
   * A model was asked through `muster/ai`. `reason`: why it was chosen. `outcome`: `answered`, `cached`, `invalid`,
   * `unavailable` or `failed`.
   */
  'model.called': event<{
    /** Absent in a request. */
    readonly task?: string;
    readonly model: string;
    readonly reason: ChoiceReason;
    readonly outcome: CallOutcome;
  }>({
    level: 'debug',
    message: (e) => `call of model ${e.model} (${e.reason}): ${e.outcome}`,
  }),
};
