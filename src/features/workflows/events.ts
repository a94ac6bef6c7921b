// Events of workflows.
import { event } from '../../base/define-event.js';
import type { StepKind } from './contract.js';

export interface OfWorkflow {
  readonly workflow: string;
  readonly workflow_type: string;
}

export const workflowEvents = {
  'workflow.started': event<OfWorkflow & { readonly agent: string }>({
    level: 'info',
    message: (e) => `workflow ${e.workflow} (${e.workflow_type}) started`,
  }),
  'workflow.step.completed': event<
    OfWorkflow & { readonly step: string; readonly kind: StepKind; readonly duration_ms: number }
  >({
    level: 'debug',
    message: (e) => `workflow ${e.workflow} has done '${e.step}'`,
  }),
  'workflow.ended': event<
    OfWorkflow & {
      readonly status: 'completed' | 'failed';
      /** Tells a cancellation from a failure. */
      readonly phase: 'completed' | 'failed' | 'cancelled';
      readonly duration_ms: number;
    }
  >({
    level: 'info',
    message: (e) => `workflow ${e.workflow} (${e.workflow_type}) ${e.phase ?? e.status}`,
  }),
  'workflow.restored': event<OfWorkflow & { readonly step: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} restored workflow ${e.workflow} to what it was after '${e.step}'`,
  }),
};
