// Metrics of model calls.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter, many } from '../../../base/telemetry/define-metric.js';
import { CALL_OUTCOMES, CHOICE_REASONS } from './contract.js';
import type { modelEvents } from './events.js';

export const modelCalls = counter(
  'muster_model_calls_total',
  'Calls of language models through muster/ai, by the reason for the choice of the model and by outcome.',
  { model: many, reason: CHOICE_REASONS, outcome: CALL_OUTCOMES },
);

export const counts: Counts<typeof modelEvents> = {
  'model.called': ({ model, reason, outcome }, metrics) => metrics.add(modelCalls, { model, reason, outcome }, 1),
};
