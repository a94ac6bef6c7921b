// What the status of a fleet needs from the process. app/ supplies it.

import type { Config } from '../../../base/process/config.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../../core/emitter.js';
import type { FormatStore } from '../../../core/formats/store.js';
import type { SubscriptionStore } from '../../../core/messaging/subscriptions/store.js';
import type { BreakerStore } from '../../../core/policies/breakers/store.js';
import type { BudgetStore } from '../../../core/policies/budgets/store.js';
import type { CostStore } from '../../../core/policies/costs/store.js';
import type { LimitStore } from '../../../core/policies/limits/store.js';
import type { LockStore } from '../../../core/policies/locks/store.js';
import type { ReleaseStore } from '../../../core/policies/releases/store.js';
import type { Turns } from '../../../core/ports/modules.js';
import type { Database, RecoveryStore } from '../../../core/ports/recovery/store.js';
import type { DeadLetterStore } from '../../../core/queue/dead-letters/store.js';
import type { AgentStore } from '../../../core/registry/store.js';
import type { ScheduleStore } from '../../../core/schedules/store.js';
import type { Reading, TaskStore } from '../../../core/stores.js';
import type { Alarms } from '../../../core/worker/outages/alarms.js';
import type { OutageWaits } from '../../../core/worker/outages/waits.js';
import type { WorkflowStore } from '../../../core/workflows/histories/store.js';
import type { MismatchStore } from '../../../core/workflows/mismatches/store.js';
import type { StoredRule } from '../../automation/notifications/contract.js';
import type { TriggerStore } from '../../automation/triggers/store.js';
import type { SessionStore } from '../../collaboration/sessions/store.js';
import type { VoteStore } from '../../collaboration/votes/store.js';
import type { ThroughputStore } from '../throughput/store.js';
import type { OverviewStore } from './store.js';

export interface OverviewStores {
  readonly overviews: OverviewStore;
  readonly agents: AgentStore;
  readonly breakers: BreakerStore;
  readonly budgets: BudgetStore;
  readonly costs: CostStore;
  readonly database?: Database;
  readonly formats: FormatStore;
  readonly letters: DeadLetterStore;
  readonly limits: LimitStore;
  readonly locks: LockStore;
  readonly mismatches: MismatchStore;
  readonly outageWaits: OutageWaits;
  readonly alarms: Alarms;
  readonly recoveries?: readonly RecoveryStore[];
  readonly releases: ReleaseStore;
  readonly schedules: ScheduleStore;
  readonly sessions: SessionStore;
  readonly subscriptions: SubscriptionStore;
  readonly tasks: TaskStore;
  readonly throughput: ThroughputStore;
  readonly triggers: TriggerStore;
  readonly turns: Turns;
  readonly votes: VoteStore;
  readonly workflows: WorkflowStore;
  readonly archives?: readonly { overdue(toleratedMs: number): Promise<number> }[];
  readonly notifications: { list(): Promise<readonly StoredRule[]> };
}

export interface OverviewHost {
  readonly ports: OverviewStores & { readonly clock: Clock };
  readonly config: Config;
  readonly emitter: Emitter;
  /** The checks that have found a problem. */
  failedChecks: readonly string[];
}

export interface OverviewReader extends OverviewStores, Reading {}
