// What the check of changed code needs beyond an adapter, since it runs the engine itself on copies of histories
// (docs/internals/adr/0024-trials-use-the-real-engine.md). Only src/integrations/changes/ may import this file.

export { WORKFLOW_TAG } from '../../queue/tasks/rules/of-workflow.js';
export { recordedPauseMs } from '../agent/durable/changes/frontier.js';
// A trial takes the place of the steps that the engine would start.
export { isOutcomesStep } from '../agent/durable/context-steps.js';
export type { Execution } from '../agent/durable/execution.js';
export type { Step, StepEnd, TaskStep } from '../agent/durable/step.js';
export type { Trial } from '../agent/durable/trial.js';
export { decisionText } from '../workflows/decision-text.js';
// It finds histories, and copies them into a private world.
export { WorkflowFull } from '../workflows/errors.js';
export { FORK_LABEL } from '../workflows/fork-label.js';
export { byPlace, type Entry, placeOf } from '../workflows/history.js';
export { type Mismatch, mismatchText } from '../workflows/mismatch.js';
export {
  coversUnfinished,
  type ExportedWorkflow,
  type RecordQuery,
  type RecordSource,
  UNFINISHED,
  type WorkflowRecord,
} from '../workflows/record.js';
export { MAX_HISTORY } from '../workflows/store.js';
export { storedRecords } from '../workflows/stored-records.js';
export type { Survey, SurveyedWork } from '../workflows/survey.js';
