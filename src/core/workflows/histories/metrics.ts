// Metrics of workflows. The metrics that workflows share with runs and graphs are in core/queue/task/metrics.ts.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter } from '../../../base/telemetry/define-metric.js';
import { checkpoints, workflowDurationSeconds, workflowFailures, workflowSteps } from '../../queue/task/metrics.js';
import type { workflowEvents } from './events.js';

export const workflowMismatches = counter(
  'muster_workflow_mismatches_total',
  "Steps in which deployed code did not fit a workflow's history. A held workflow counts again in every attempt.",
  { workflow_type: { cap: 100 }, kind: ['behind', 'unreached'], outcome: ['continued', 'held'] },
);

export const counts: Counts<typeof workflowEvents> = {
  'workflow.step.completed': (e, m) => {
    m.add(workflowSteps, { workflow_type: e.workflow_type });
    m.add(checkpoints, { kind: 'workflow' });
  },
  'workflow.mismatch': ({ workflow_type, kind, held }, m) =>
    m.add(workflowMismatches, { workflow_type, kind, outcome: held ? 'held' : 'continued' }),
  'workflow.ended': (e, m) => {
    const { workflow_type, status } = e;
    m.observeMs(workflowDurationSeconds, { workflow_type, status }, e.duration_ms);
    if (status === 'failed') m.add(workflowFailures, { workflow_type });
  },
};
