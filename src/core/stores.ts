// The stores that the core uses. app/stores.ts adds those of the modules, and opens them all.

import type { QueueState } from '../base/bus/port.js';
import type { ExpiringStore } from '../base/expiring.js';
import type { Config } from '../base/process/config.js';
import type { MemoryUse } from '../base/redis/memory.js';
import type { KeyStore, StreamTokenStore } from './access/store.js';
import type { BlobIndex } from './data/blobs/redis-store.js';
import type { BlobStore } from './data/blobs/store.js';
import type { OutputStore } from './data/output/store.js';
import type { Values } from './data/values/values.js';
import type { FormatStore } from './formats/redis-store.js';
import type { Journal } from './journal/store.js';
import type { RelayStore } from './messaging/relays/store.js';
import type { SubscriptionStore } from './messaging/subscriptions/redis-store.js';
import type { PendingWork } from './pending-work.js';
import type { WithPermissions } from './permissions.js';
import type { BacklogStore } from './policies/backlog/store.js';
import type { GateStore } from './policies/breakers/gate-store.js';
import type { BreakerStore } from './policies/breakers/redis-store.js';
import type { BudgetStore } from './policies/budgets/store.js';
import type { ChargeStore } from './policies/costs/postgres-store.js';
import type { CostStore } from './policies/costs/store.js';
import type { LimitStore } from './policies/limits/redis-store.js';
import type { LockStore } from './policies/locks/redis-store.js';
import type { PinStore } from './policies/releases/pin-store.js';
import type { ReleaseStore } from './policies/releases/store.js';
import type { Turns } from './ports/modules.js';
import type { Database, Recovery, RecoveryStore } from './ports/recovery/store.js';
import type { RetentionStore } from './ports/retention/store.js';
import type { TenantStore } from './ports/tenants/store.js';
import type { DeadLetterStore } from './queue/dead-letters/store.js';
import type { QueueStore } from './queue/task/store.js';
import type { AgentStore } from './registry/store.js';
import type { ScheduleStore } from './schedules/redis-store.js';
import type { TaskControlStore } from './tasks/control/store.js';
import type { EffectStore } from './tasks/effects/store.js';
import type { TaskListing } from './tasks/queries/store.js';
import type { TaskRepair } from './tasks/recovery/repair-store.js';
import type { Alarms } from './worker/outages/alarms.js';
import type { OutageWaits } from './worker/outages/waits.js';
import type { WorkflowStore } from './workflows/histories/store.js';
import type { MismatchStore } from './workflows/mismatches/redis-store.js';

/** The kernel's store, with the parts of the policies and of core/tasks/. One object, because all change the same records. */
export interface TaskStore
  extends QueueStore,
    EffectStore,
    TaskControlStore,
    TaskListing,
    TaskRepair,
    BacklogStore,
    GateStore,
    PinStore {}

/** The partitions of an installation in a Redis Cluster. */
export interface Partitioning {
  /** The number of partitions that this process knows. */
  readonly count: number;
  /** The number of partitions that receive new runs: those that all agents and managers know. */
  readonly used: number;
  /** The agents and managers that do not know a partition. Default: the last one. */
  unaware(partition?: number): Promise<readonly string[]>;
  /** For managers: records which partitions all agents and managers now know. */
  extend(): Promise<void>;
}

export interface CoreStores extends ModuleReads, WithPermissions {
  /** undefined: the installation has one partition. */
  readonly partitions?: Partitioning;
  /** Unset in memory. */
  readonly database?: Database;
  /** With PostgreSQL, in a process that changes tasks. */
  readonly recovery?: Recovery;
  /** With PostgreSQL, by partition. */
  readonly recoveries?: readonly RecoveryStore[];
  /** @internal Unset in memory, where polls cost nothing, and with partitions, which must fail independently. */
  readonly pendingWork?: PendingWork | undefined;
  readonly retention: RetentionStore;
  readonly tasks: TaskStore;
  readonly schedules: ScheduleStore;
  readonly limits: LimitStore;
  readonly agents: AgentStore;
  readonly releases: ReleaseStore;
  /** The stored formats that the connected processes read. */
  readonly formats: FormatStore;
  readonly breakers: BreakerStore;
  readonly locks: LockStore;
  readonly subscriptions: SubscriptionStore;
  readonly relays: RelayStore;
  readonly letters: DeadLetterStore;
  readonly journal: Journal;
  readonly apiKeys: KeyStore;
  readonly streamTokens: StreamTokenStore;
  /** The `reply_to` of the requests that HTTP agents have claimed. */
  readonly returnAddresses: ExpiringStore<string>;
  readonly tenants: TenantStore;
  readonly blobIndex: BlobIndex;
  /** Set only in memory. Otherwise MUSTER_BLOBS or the index names the store. */
  readonly blobStore?: BlobStore;
  readonly workflows: WorkflowStore;
  readonly mismatches: MismatchStore;
  readonly outageWaits: OutageWaits;
  readonly alarms: Alarms;
  readonly budgets: BudgetStore;
  readonly costs: CostStore;
  /** Set only with PostgreSQL. */
  readonly charges?: ChargeStore;
  /** Chunks and log lines. */
  readonly output: OutputStore;
}

/** What the core reads from the stores of modules. */
interface ModuleReads {
  /** With PostgreSQL: the archive of each partition. */
  readonly archives?: readonly { holds(id: string): Promise<boolean>; erase(root: string): Promise<void> }[];
  /** The risk below which the tasks of a capability are approved automatically. */
  readonly risks: { rule(capability: string): Promise<{ readonly threshold: number } | undefined> };
  readonly overviews: { memory(partition?: number): Promise<MemoryUse | undefined> };
  readonly turns: Turns;
}

/** What an operation that only reads needs besides the stores. */
export interface Reading {
  readonly config: Config;
  readonly values: Pick<Values, 'load' | 'maxBytes'>;
  /** Ms since 1970 on the Redis clock, for comparison with stored times. */
  now(): Promise<number>;
  broker(): Promise<'ready' | 'blocked' | 'unreachable'>;
  /** The state of each queue, which is undefined if it does not exist. Rejects with BROKER_UNAVAILABLE. */
  inspectQueues(queues: readonly string[]): Promise<readonly (QueueState | undefined)[]>;
}

export interface CoreReader extends CoreStores, Reading {}
