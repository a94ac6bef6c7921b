// The public API of `muster`.

export { RunningAgent } from './app/agent/agent.js';
export { type AgentDefinition, agent } from './app/agent/define.js';
export { type EventName, type EventRecord, errorTable } from './app/catalog.js';
export type { ListenerContext, TopicHandler } from './app/client/client.js';
export { Client, type RunHandle, type SubmitOptions, TaskHandle, type WaitOptions } from './app/client/client.js';
export { type ConnectOptions, connect } from './app/client/connect.js';
export type { Hooks } from './app/client/hooks.js';
export { serve } from './app/client/serve.js';
export type { Manager } from './app/manager/manager.js';
export { type PlannerOptions, type PlanResult, planner } from './app/planner/index.js';
export type { Logger } from './app/telemetry/app-logger.js';
export type { MetricsRegistry } from './app/telemetry/app-registry.js';
export type { RetryPolicy } from './base/async/retry.js';
export type { DefaultsLevel } from './base/defaults.js';
export { MusterError } from './base/errors/muster-error.js';
export { type ErrorRecord, errorRecord } from './base/errors/record.js';
export {
  NonRetryableError,
  RateLimitedError,
  type RateLimitedOptions,
  RetryAfterError,
  type RetryErrorOptions,
} from './base/errors/retry-errors.js';
export type { HandlerCall, HandlerOutcome, Middleware } from './base/middleware.js';
export type {
  BeginTransaction,
  Database,
  OutboxOptions,
  ReplyOptions,
  Transaction,
  TransactionOf,
} from './base/postgres/application.js';
export type { Priority, PriorityInput } from './base/priority.js';
export type { Duration, PointInTime } from './base/time/temporal.js';
export { validate } from './base/validation/validate.js';
export type { Artifacts } from './core/data/artifacts/client.js';
export type { Artifact, ArtifactOptions } from './core/data/artifacts/contract.js';
export type { BlobContent } from './core/data/blobs/contract.js';
export { applyEntries } from './core/data/output/apply-entries.js';
export type { ChunkEntry, EndEntry, ResetEntry, StreamEntry, StreamOptions } from './core/data/output/contract.js';
export type { LogLine, LogOptions } from './core/data/output/logs/contract.js';
export type { TopicEvent } from './core/messaging/events/topics.js';
export type { RequestOptions } from './core/messaging/requests/options.js';
export type { Strategy } from './core/messaging/requests/rules.js';
export type { EventRetryPolicy } from './core/messaging/subscriptions/contract.js';
export { deliveryOf, type EventDelivery } from './core/messaging/subscriptions/event-delivery.js';
export type { Subscribed, SubscribeOptions } from './core/messaging/subscriptions/subscribe.js';
export { type Topic, type TypedEvent, topic } from './core/messaging/subscriptions/topic.js';
export type { BreakerOptions } from './core/policies/breakers/dependency-call.js';
export type {
  Amounts,
  Budget,
  OnBudgetSpent,
  RaisedBudget,
  ReserveOptions,
} from './core/policies/budgets/contract.js';
export type { Reservation } from './core/policies/budgets/reservations.js';
export type { Budgets, RaiseOptions } from './core/policies/budgets/tasks/client.js';
export type { CostQuery } from './core/policies/costs/client.js';
export type { CostReport } from './core/policies/costs/contract.js';
export type { LimitOptions, Limits } from './core/policies/limits/client.js';
export type { Limit } from './core/policies/limits/contract.js';
export type { NamedLimit } from './core/policies/limits/uses.js';
export type { LockQuery, Locks } from './core/policies/locks/client.js';
export type { Lock, LockMode } from './core/policies/locks/contract.js';
export type { HeldLock, LockOptions } from './core/policies/locks/keeper.js';
export type { CreatedTenant, NewTenant, Tenant, TenantChanges } from './core/ports/tenants/contract.js';
export type { BallotSpec, Vote, VoteOptions } from './core/ports/votes/contract.js';
export type { Cancelled, CancelledTree } from './core/queue/graph/cancellation/sweep.js';
export type { Untrusted } from './core/queue/task/untrusted/contract.js';
export type {
  AgentCard,
  AgentMatch,
  AgentQuery,
  AgentRecord,
  CapabilityRecord,
} from './core/registry/contract.js';
export type { ScheduleOptions, Schedules } from './core/schedules/client.js';
export type { Schedule, ScheduleSpec } from './core/schedules/contract.js';
export type { CapabilityOptions } from './core/tasks/capability-contract.js';
export type { RunOptions, RunTask } from './core/tasks/client.js';
export type { Run, RunSpec, Task, TaskOutcome, TaskSpec, TaskState } from './core/tasks/contract.js';
export type { LabelFilter, TaskListOptions } from './core/tasks/views/list.js';
export type { ReadyForWork } from './core/tasks/views/ready.js';
export type { AgentOptions } from './core/worker/agent-options.js';
export type { Context, Log } from './core/worker/attempt/context.js';
export { type Capability, capability, type Handler, type Offer } from './core/worker/capability.js';
export type { OutcomeOptions, RecentOutcome } from './core/worker/outcomes/contract.js';
export { describeOutcomes } from './core/worker/outcomes/describe.js';
export type { AskCallerOptions, Decision, DecisionOptions } from './core/workflows/engine/step-options.js';
export type { Stored } from './core/workflows/engine/values.js';
export type {
  CodeStepOptions,
  FanOutOptions,
  Flow,
  Inbox,
  StepOptions,
  TaskStepOptions,
} from './core/workflows/flow/flow.js';
export { type Workflow, type WorkflowOptions, workflow } from './core/workflows/flow/workflow.js';
export type {
  Conversation,
  ForkOptions,
  NewWorkflow,
  PostOptions,
  StateChange,
  Workflows,
} from './core/workflows/histories/client.js';
export type { WorkflowState, WorkflowStep } from './core/workflows/histories/contract.js';
export type { StreamResponseOptions, StreamTokenOptions } from './integrations/ai/web/contract.js';
export type {
  ChatConversation,
  ConversationListOptions,
  Conversations,
  TranscriptOptions,
} from './integrations/chat/conversations/client.js';
export type { Transcript } from './integrations/chat/conversations/contract.js';
export type {
  Backlog,
  BacklogFilter,
  BacklogOptions,
  DeadLetterFilter,
  DeadLetterQueue,
  DeadLetterReplay,
  DeadLetterReplayOptions,
  EraseOptions,
  EraseTarget,
  Queues,
} from './interfaces/operations/sdk.js';
export type { Notifications } from './modules/automation/notifications/client.js';
export type {
  NotificationRule,
  NotificationRuleSpec,
  NotificationTest,
} from './modules/automation/notifications/contract.js';
export { merge } from './modules/automation/patterns/merge.js';
export { patterns } from './modules/automation/patterns/offer.js';
export type { MoveOptions, PromoteOptions, Releases } from './modules/automation/releases/client.js';
export type { MoveReport, Release, ReleaseDetails } from './modules/automation/releases/contract.js';
export type { RepairReport } from './modules/backlog/contract.js';
export type { Coordination, Split, SplitOptions, SyncOptions } from './modules/collaboration/coordination/client.js';
export type { ReadOptions, Session, SessionOptions, Sessions } from './modules/collaboration/sessions/client.js';
export type {
  Action,
  Finding,
  NewAction,
  NewFinding,
  SessionRecord,
} from './modules/collaboration/sessions/contract.js';
export type {
  Message,
  SendOptions,
  Thread,
  ThreadFilter,
  ThreadOptions,
  Threads,
} from './modules/collaboration/threads/client.js';
export type { Votes } from './modules/collaboration/votes/client.js';
export type { Tenants } from './modules/tenancy/tenants/client.js';
export type { History, HistoryEvent, HistoryFilter } from './modules/views/history/contract.js';
export type { TaskTree, TreeNode, TreeTotals } from './modules/views/tree/contract.js';

// These large parts are otherwise loaded on first use. Jest transforms each file of a linked package as it is loaded,
// which would use up the time limit of the first test.
declare const jest: unknown;
if (typeof jest !== 'undefined') {
  require('./app/agent/worker.js');
  require('./app/client/servers.js');
  require('./app/instance.js');
  require('./app/manager/manager.js');
  require('./app/memory-stores.js');
  require('./base/redis/embedded/lua/binary.js');
  require('./core/data/blobs/blobs.js');
  require('./core/data/blobs/open.js');
  require('./core/data/blobs/redis-store.js');
  require('./core/journal/redis-store.js');
  require('./core/messaging/subscriptions/redis-store.js');
  require('./core/policies/locks/redis-store.js');
  require('./core/policies/releases/redis-store.js');
  require('./core/queue/dead-letters/redis-store.js');
  require('./core/schedules/redis-store.js');
  require('./core/worker/workspace/workspace.js');
  require('./core/workflows/engine/task-steps.js');
  require('./core/workflows/flow/run.js');
  require('./core/workflows/histories/redis-store.js');
  require('./core/workflows/mismatches/redis-store.js');
  require('./integrations/langgraph/graphs/redis-store.js');
  require('./modules/automation/autonomy/routing/redis-store.js');
  require('./modules/automation/triggers/redis-store.js');
  require('./modules/collaboration/sessions/redis-store.js');
  require('./modules/collaboration/threads/redis-store.js');
}

export type { PublishOptions } from './app/client/client.js';
export type { WorkErasure } from './modules/storage/erasure/contract.js';
