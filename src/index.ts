// The public API of `muster`.

export { RunningAgent } from './agent/agent.js';
export type { AgentOptions } from './agent/agent-options.js';
export type { Context, Log } from './agent/attempt/context.js';
export { type Capability, capability, type Handler, type Offer } from './agent/capability.js';
export { type AgentDefinition, agent } from './agent/define.js';
export type { AskCallerOptions } from './agent/durable/ask-caller.js';
export type { Stored } from './agent/durable/values.js';
export type { Decision, DecisionOptions } from './agent/durable/waits.js';
export type {
  CodeStepOptions,
  FanOutOptions,
  Flow,
  Inbox,
  StepOptions,
  TaskStepOptions,
} from './agent/workflow/flow.js';
export { patterns } from './agent/workflow/patterns.js';
export { type Workflow, type WorkflowOptions, workflow } from './agent/workflow/workflow.js';
export type { RetryPolicy } from './base/async/retry.js';
export type { DefaultsLevel } from './base/defaults.js';
export { MusterError } from './base/errors/muster-error.js';
export {
  NonRetryableError,
  RateLimitedError,
  type RateLimitedOptions,
  RetryAfterError,
  type RetryErrorOptions,
} from './base/errors/retry-errors.js';
export type { Priority, PriorityInput } from './base/priority.js';
export { Client, type RunHandle, type SubmitOptions, TaskHandle, type WaitOptions } from './client/client.js';
export { type ConnectOptions, connect } from './client/connect.js';
export { serve } from './client/serve.js';
export type { CreatedTenant, NewTenant, Tenant, TenantChanges } from './core/ports/tenants/contract.js';
export type { BallotSpec, Vote, VoteOptions } from './core/ports/votes/contract.js';
export type { Artifacts } from './features/artifacts/client.js';
export type { Artifact, ArtifactOptions } from './features/artifacts/contract.js';
export type { BlobContent } from './features/blobs/contract.js';
export type { BreakerOptions } from './features/breakers/dependency-call.js';
export type {
  Amounts,
  Budget,
  OnBudgetSpent,
  RaisedBudget,
  ReserveOptions,
} from './features/budgets/contract.js';
export type { Reservation } from './features/budgets/reservations.js';
export { type EventName, type EventRecord, errorTable } from './features/catalog.js';
export type {
  ChatConversation,
  ConversationListOptions,
  Conversations,
  TranscriptOptions,
} from './features/conversations/client.js';
export type { Transcript } from './features/conversations/contract.js';
export type { Coordination, Split, SplitOptions, SyncOptions } from './features/coordination/client.js';
export type { CostQuery } from './features/costs/client.js';
export type { CostReport } from './features/costs/contract.js';
export type { TopicEvent, TopicHandler } from './features/events/topics.js';
export type { LimitOptions, Limits } from './features/limits/client.js';
export type { Limit } from './features/limits/contract.js';
export type { NamedLimit } from './features/limits/uses.js';
export type { LockOptions, LockQuery, Locks } from './features/locks/client.js';
export type { Lock, LockMode } from './features/locks/contract.js';
export type { HeldLock } from './features/locks/keeper.js';
export type { Notifications } from './features/notifications/client.js';
export type { NotificationRule, NotificationRuleSpec, NotificationTest } from './features/notifications/contract.js';
export type { OutcomeOptions, RecentOutcome } from './features/outcomes/contract.js';
export { describeOutcomes } from './features/outcomes/describe.js';
export type { ChunkEntry, EndEntry, ResetEntry, StreamEntry, StreamOptions } from './features/output/contract.js';
export type { LogLine, LogOptions } from './features/output/logs/contract.js';
export { applyEntries } from './features/output/rules.js';
export type { StreamResponseOptions, StreamTokenOptions } from './features/output/web/contract.js';
export { merge } from './features/patterns/merge.js';
export type { AgentCard, AgentMatch, AgentQuery, AgentRecord, CapabilityRecord } from './features/registry/contract.js';
export type { RequestOptions } from './features/requests/requests.js';
export type { Strategy } from './features/requests/rules.js';
export type { Schedules } from './features/schedules/client.js';
export type { Schedule, ScheduleSpec } from './features/schedules/contract.js';
export type { ReadOptions, Session, SessionOptions, Sessions } from './features/sessions/client.js';
export type { Action, Finding, NewAction, NewFinding, SessionRecord } from './features/sessions/contract.js';
export type { Budgets, RaiseOptions } from './features/tasks/budget/client.js';
export type { Cancelled, CancelledTree } from './features/tasks/cancellation/sweep.js';
export type { CapabilityOptions } from './features/tasks/capability-contract.js';
export type { Run, RunSpec, Task, TaskOutcome, TaskSpec, TaskState } from './features/tasks/contract.js';
export type { TaskTree, TreeNode, TreeTotals } from './features/tasks/tree-view/contract.js';
export type { Untrusted } from './features/tasks/untrusted/contract.js';
export type { LabelFilter, TaskListOptions } from './features/tasks/views/list.js';
export type { ReadyForWork } from './features/tasks/views/ready.js';
export type { Tenants } from './features/tenants/client.js';
export type {
  Message,
  SendOptions,
  Thread,
  ThreadFilter,
  ThreadOptions,
  Threads,
} from './features/threads/client.js';
export type { Votes } from './features/votes/client.js';
export type {
  Conversation,
  ForkOptions,
  NewWorkflow,
  PostOptions,
  StateChange,
  Workflows,
} from './features/workflows/client.js';
export type { WorkflowState, WorkflowStep } from './features/workflows/contract.js';
export type { Manager } from './manager/manager.js';
export { type PlannerOptions, type PlanResult, planner } from './planner/index.js';

// These large parts are otherwise loaded on first use. Jest transforms each file of a linked package as it is loaded,
// which would use up the time limit of the first test.
declare const jest: unknown;
if (typeof jest !== 'undefined') {
  require('./features/memory-stores.js');
  require('./manager/manager.js');
  require('./agent/durable/task-steps.js');
  require('./agent/workflow/run.js');
}
