// The public module `muster/testing`, for testing agents: Muster in memory with a manual clock, and a simulator that
// runs real managers, agents and clients on virtual time with seeded faults. See docs/guides/testing.md.

export { MemoryWorld } from '../../app/memory-stores.js';
export { ManualClock } from '../../base/time/manual-clock.js';
export type {
  CheckedWorkflow,
  CheckReport,
  RehearsalReport,
  RehearsedCase,
  Score,
} from '../../integrations/changes/contract.js';
export { checkWorkflows, type Histories, rehearseWorkflows, type WorkflowCode } from './changes.js';
export {
  type Script,
  type ScriptedModel,
  type ScriptedModelOptions,
  type ScriptedReply,
  type ScriptedRequest,
  scriptedModel,
} from './scripted-model.js';
export type { AmqpChannel, AmqpMessage, AmqpProperties } from './simulation/amqp-channel.js';
export { type Violation, violationsOf } from './simulation/check.js';
export { tell } from './simulation/failure-text.js';
export { drawFaults, FAULT_KINDS, type Fault, type FaultChoice, type FaultKind } from './simulation/faults.js';
export type { Self, SimulatedAgent } from './simulation/fleet.js';
export { digestOf, type Entry, type History } from './simulation/history.js';
export { type HandlerTrialOptions, ManualWorld } from './simulation/manual-world.js';
export type { PendingApproval } from './simulation/pending-approval.js';
export { Chance } from './simulation/seeded-random.js';
export { shrink } from './simulation/shrink.js';
export {
  type Operation,
  type SimulationPlan,
  type SimulationReport,
  simulate,
  type Tampering,
} from './simulation/simulate.js';
