// What the bundled adapters may use of a running attempt. public.ts is the small form of it, for other adapters.
//
//   stepsOf()      keyed steps, waits and holds, for a framework that runs again from the start
//   GraphSteps     the same for a framework that resumes from its own checkpoint
//   outputOf()     the task's stream
//   payerOfTask()  reservations
//   taskOf()       the task's message, and the ways to end the attempt
//   servicesOf()   the clock, settings and events of the process; meteringOf() has its budgets, limits and breakers

// Output.
export type { RunWatcher } from '../worker/attempt/attempt.js';
// Reservations.
export type { CallReservation } from '../worker/attempt/budget.js';
// The part of the SDK with which an adapter defines its capabilities and describes its options.
export type { Context } from '../worker/attempt/context.js';
export { lessonsOf } from '../worker/attempt/lessons.js';
export { CAPABILITY_OPTIONS, capability, type Offer } from '../worker/capability.js';
export { DEFAULT_OUTCOMES, MAX_OUTCOMES, type RecentOutcome } from '../worker/outcomes/contract.js';
// Steps, waits and holds.
export { MAX_CHANGES } from '../workflows/engine/completions.js';
export { shortKey } from '../workflows/engine/context-steps.js';
export type { LibraryRules } from '../workflows/engine/library-rules.js';
export type { AiRole, Target } from '../workflows/engine/step.js';
export type { ApprovalStepOptions, Decision } from '../workflows/engine/step-options.js';
export { type Named, namedBy, taskResult } from '../workflows/engine/waits.js';
export type { Flow } from '../workflows/flow/flow.js';
export { type Workflow, type WorkflowOptions, workflow } from '../workflows/flow/workflow.js';
export { WorkspaceLost } from '../workflows/histories/errors.js';
export { asGraph, GRAPH_STEP, GraphSteps, isInNode, type OpenHistory } from './checkpointed.js';
export { isControlError, isMusterError } from './control.js';
export { type Output, outputOf, scopeOfStep, stepOfScope } from './output.js';
export { type Payer, payerOfRequest, payerOfTask } from './payer.js';
export { type Metering, meteringOf, type Services, servicesOf } from './services.js';
export { decisionIn, flowOf, inherit, isFlow, type Steps, stepsOf } from './steps.js';
export { onEnd, type RunningTask, type TaskEffects, taskOf } from './task.js';
