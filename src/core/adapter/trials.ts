// What the check of changed code needs beyond an adapter, since it runs the engine itself on copies of histories
// (docs/internals/adr/0024-trials-use-the-real-engine.md). Only src/integrations/changes/ may import this file.

export { WORKFLOW_TAG } from '../queue/task/rules/of-workflow.js';
export { recordedPauseMs } from '../workflows/engine/changes/frontier.js';
// A trial takes the place of the steps that the engine would start.
export { isOutcomesStep } from '../workflows/engine/context-steps.js';
export type { Execution } from '../workflows/engine/execution.js';
export type { Step, StepEnd, TaskStep } from '../workflows/engine/step.js';
export type { Trial } from '../workflows/engine/trial.js';
export { decisionText } from '../workflows/histories/decision-text.js';
// It finds histories, and copies them into a private world.
export { WorkflowFull } from '../workflows/histories/errors.js';
export { FORK_LABEL } from '../workflows/histories/fork-label.js';
export { byPlace, type Entry, placeOf } from '../workflows/histories/history.js';
export { type Mismatch, mismatchText } from '../workflows/histories/mismatch.js';
export {
  coversUnfinished,
  type ExportedWorkflow,
  type RecordQuery,
  type RecordSource,
  UNFINISHED,
  type WorkflowRecord,
} from '../workflows/histories/record.js';
export { MAX_HISTORY } from '../workflows/histories/store.js';
export { storedRecords } from '../workflows/histories/stored-records.js';
export type { Survey, SurveyedWork } from '../workflows/histories/survey.js';
