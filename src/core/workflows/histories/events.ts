// Events of workflows.

import { event } from '../../../base/telemetry/define-event.js';
import { approveCommand } from '../../tasks/approvals/command.js';
import type { StepKind } from './contract.js';

export interface OfWorkflow {
  readonly workflow: string;
  readonly workflow_type: string;
}

export const workflowEvents = {
  /** A workflow started. See docs/guides/workflows.md. */
  'workflow.started': event<OfWorkflow & { readonly agent: string }>({
    level: 'info',
    message: (e) => `workflow ${e.workflow} (${e.workflow_type}) started`,
  }),
  /** A step finished. */
  'workflow.step.completed': event<
    OfWorkflow & { readonly step: string; readonly kind: StepKind; readonly duration_ms: number }
  >({
    level: 'debug',
    message: (e) => `workflow ${e.workflow} completed step '${e.step}'`,
  }),
  /** The workflow completed, failed or was cancelled. `phase` distinguishes a cancellation from a failure. */
  'workflow.ended': event<
    OfWorkflow & {
      readonly status: 'completed' | 'failed';
      /** Distinguishes a cancellation from a failure. */
      readonly phase: 'completed' | 'failed' | 'cancelled';
      readonly duration_ms: number;
    }
  >({
    level: 'info',
    message: (e) => `workflow ${e.workflow} (${e.workflow_type}) ${e.phase ?? e.status}`,
  }),
  /**
   * Redis lost the workflow's task, which was recovered from PostgreSQL. `as`: `running`, `held`, `completed`, `failed`
   * or `cancelled`. See docs/operations/guarantees.md.
   */
  'workflow.recovered': event<
    OfWorkflow & {
      /** 'held': the workflow had not started, and its dependencies were lost. It waits for an approval instead. */
      readonly as: 'running' | 'held' | 'completed' | 'failed' | 'cancelled';
    }
  >({
    level: 'warn',
    message: (e) =>
      `Redis had lost workflow ${e.workflow} (${e.workflow_type}); it was recovered from PostgreSQL ${
        e.as === 'held'
          ? `without the tasks that it depends on. Run '${approveCommand({ task: e.workflow })}' to start it, or cancel it`
          : `as ${e.as}`
      }`,
  }),
  /** The workflow is unfinished, and its lost task cannot be recovered. */
  'workflow.stranded': event<OfWorkflow>({
    level: 'warn',
    message: (e) =>
      `workflow ${e.workflow} (${e.workflow_type}) is unfinished, but its task is lost and cannot be recovered; its finished steps stand, so submit it again only if they are safe to repeat`,
  }),
  /**
   * The code does not fit the history. `kind`: `behind` for a new step before finished ones, or `unreached` for a
   * recorded step. If `held`, the workflow waits, and every attempt reports it again. See docs/guides/changes.md.
   */
  'workflow.mismatch': event<
    OfWorkflow & { readonly kind: 'behind' | 'unreached'; readonly step: string; readonly held: boolean }
  >({
    level: 'warn',
    message: (e) =>
      `workflow ${e.workflow} (${e.workflow_type})${e.held ? ' is held' : ''}: ${e.kind === 'behind' ? `step '${e.step}' is new, and comes before steps that have already run` : `the code no longer reaches the recorded step '${e.step}'`}`,
  }),
  /** The workflow was created as a fork of `original` after `step`. See docs/reference/workflows.md. */
  'workflow.forked': event<OfWorkflow & { readonly original: string; readonly step: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} forked workflow ${e.original} after '${e.step}' as ${e.workflow}`,
  }),
  /** The workflow was restored to its state after `step`. */
  'workflow.restored': event<OfWorkflow & { readonly step: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} restored workflow ${e.workflow} to the state after '${e.step}'`,
  }),
};
