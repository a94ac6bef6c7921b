// The stores of all features. A new feature adds its store to `Stores`. The type checker then requires it in
// commonStores(), from which it also runs in memory and in the simulator.

import type { Redis } from 'ioredis';
import type { Bus } from '../base/bus/port.js';
import type { Postgres } from '../base/postgres/client.js';
import type { Config } from '../base/process/config.js';
import { redisExpiringStore } from '../base/redis/expiring.js';
import { KeyPoll } from '../base/redis/key-poll.js';
import { remainderIn } from '../base/redis/remainder.js';
import { type Clock, systemClock } from '../base/time/clock.js';
import type { Role, Scope } from '../core/access/contract.js';
import type { Values } from '../core/data/values/values.js';
import { FormatStore } from '../core/formats/redis-store.js';
import type { Chain } from '../core/journal/chain.js';
import type { Journal } from '../core/journal/store.js';
import type { Outbox } from '../core/ledger/outbox.js';
import { type PendingWork, WORK_POLL_MS, type WorkKind, workIndexes } from '../core/pending-work.js';
import { BreakerStore } from '../core/policies/breakers/redis-store.js';
import type { RetentionPolicy, RetentionStore } from '../core/ports/retention/store.js';
import { RedisAgentStore } from '../core/registry/redis-store.js';
import type { CoreStores, Reading } from '../core/stores.js';
import { redisTaskStore } from '../core/tasks/redis-store.js';
import { brokerStateOf } from '../core/worker/outages/alarms.js';
import type { AnswerCache } from '../integrations/ai/models/store.js';
import type { ConversationStore } from '../integrations/chat/conversations/store.js';
import type { GraphStore } from '../integrations/langgraph/graphs/store.js';
import type { AutonomyStore } from '../modules/automation/autonomy/redis-store.js';
import type { RiskStore } from '../modules/automation/autonomy/risk/redis-store.js';
import type { RoutingStore } from '../modules/automation/autonomy/routing/redis-store.js';
import type { NotificationStore } from '../modules/automation/notifications/redis-store.js';
import type { TriggerStore } from '../modules/automation/triggers/redis-store.js';
import type { SyncStore } from '../modules/collaboration/coordination/redis-store.js';
import type { SessionStore } from '../modules/collaboration/sessions/redis-store.js';
import type { ThreadStore } from '../modules/collaboration/threads/redis-store.js';
import type { VoteStore } from '../modules/collaboration/votes/redis-store.js';
import type { ReplayStore } from '../modules/dead-letters/replays/redis-store.js';
import type { Archive } from '../modules/storage/archive/archive.js';
import { refusingArchived } from '../modules/storage/archive/without-postgres.js';
import type { ConfigurationStore } from '../modules/storage/configuration/store.js';
import { RedisCommitMarks } from '../modules/storage/recovery/commit-marks.js';
import { InstallationDatabase } from '../modules/storage/recovery/database.js';
import { RedisRetentionStore } from '../modules/storage/retention/redis-store.js';
import { DEFAULT_POLICY, following } from '../modules/storage/retention/rules.js';
import type { GuestStore } from '../modules/tenancy/exposure/redis-store.js';
import type { TenantData } from '../modules/tenancy/tenants/data/redis-store.js';
import type { AuditStore } from '../modules/views/audit/store.js';
import type { OverviewStore } from '../modules/views/overview/store.js';
import type { ThroughputStore } from '../modules/views/throughput/redis-store.js';
import { EVENT_NAMES, type Keys } from './catalog.js';
import { redisPermissions } from './redis-permissions.js';

export interface Stores extends CoreStores {
  /** @internal */
  readonly pendingWork?: PendingWork<WorkKind | 'replays' | 'votes' | 'risks'> | undefined;
  /** With partitions: copies the pauses and breakers of the first to the others. */
  readonly copyGates?: () => Promise<void>;
  /** Set only with PostgreSQL. */
  readonly configuration?: ConfigurationStore;
  /** With PostgreSQL: the archive of each partition. */
  readonly archives?: readonly Archive[];
  /** For the export and erasure of a tenant, by partition. Unset in memory. */
  readonly tenantData?: readonly TenantData[];
  /** Reads everything that is stored, for the audit. */
  readonly audits: AuditStore;
  /** Background replays of dead letters. */
  readonly replays: ReplayStore;
  readonly sessions: SessionStore;
  readonly graphs: GraphStore;
  readonly conversations: ConversationStore;
  readonly votes: VoteStore;
  readonly syncs: SyncStore;
  /** Answers of language models. */
  readonly answers: AnswerCache;
  readonly threads: ThreadStore;
  readonly throughput: ThroughputStore;
  readonly autonomy: AutonomyStore;
  /** Rules that approve tasks automatically. */
  readonly risks: RiskStore;
  /** Counts the tasks of each outside caller. */
  readonly guests: GuestStore;
  /** Learned routing statistics. */
  readonly routing: RoutingStore;
  readonly triggers: TriggerStore;
  readonly notifications: NotificationStore;
  readonly overviews: OverviewStore;
}

/** For operations that only read Redis, and work without RabbitMQ. */
export interface StoreReader extends Stores, Reading {
  /** The scope of the caller's credentials, for a query that selects work itself. */
  readonly scope?: Scope | undefined;
  /** The highest role of those credentials. Unset without credentials, when the login of the process decides. */
  readonly role?: Role | undefined;
}

/** The part of an Instance that a StoreReader is made from. */
interface ReaderDeps {
  readonly config: Config;
  readonly values: Values;
  readonly ports: Stores & { readonly bus: Bus };
}

export function storeReader({ config, ports, values }: ReaderDeps): StoreReader {
  const { schedules, bus } = ports;
  const broker = async () => brokerStateOf(bus.state);
  const inspectQueues = (queues: readonly string[]) => Promise.all(queues.map((queue) => bus.inspect(queue)));
  return { ...ports, config, values, now: () => schedules.now(), broker, inspectQueues };
}

/** @internal */
export interface StoreConnections {
  readonly redis: Redis;
  /** A second connection, since a subscribed one cannot run commands. A process that needs no notices can pass `redis` again. */
  readonly subscriber: Redis;
  readonly keys: Keys;
  /** Set if MUSTER_POSTGRES_URL is set: for the stores that have an implementation on it. */
  readonly postgres?: Postgres | undefined;
  /** For the first partition: the outboxes of the others. */
  readonly outboxes?: readonly Outbox[];
  /** The retention settings of this process, which apply until a manager publishes a policy. */
  readonly ownPolicy?: RetentionPolicy;
  /** For partitions other than the first, which has the policy. */
  readonly retention?: RetentionStore;
  /** Default: 0. */
  readonly partition?: number;
  /** A thread is archived after this long without a message. */
  readonly threadIdleMs?: number | undefined;
  readonly clock?: Clock;
}

/** Loads a store on first use. Most processes use few stores, and each takes a few ms to load. */
function atFirstUse<Store extends object>(load: () => Store): Store {
  let store: Store | undefined;
  return new Proxy({} as Store, {
    get(own, name) {
      // Members that a test has replaced.
      if (Object.hasOwn(own, name)) return Reflect.get(own, name);
      store ??= load();
      const member = Reflect.get(store, name, store);
      return typeof member === 'function' ? member.bind(store) : member;
    },
  });
}

/** @internal */
export function journalOf({ redis, keys, postgres, outboxes }: Omit<StoreConnections, 'subscriber'>): Journal & Chain {
  const { RedisJournal } = require('../core/journal/redis-store.js') as typeof import('../core/journal/redis-store.js');
  const stream = new RedisJournal(redis, keys, undefined, { outboxes, isCopied: postgres !== undefined });
  if (postgres === undefined) return stream;
  const { PostgresJournal } =
    require('../core/journal/postgres-store.js') as typeof import('../core/journal/postgres-store.js');
  return new PostgresJournal(postgres, stream);
}

/** @internal Excluded from the published types, so that a program compiles without the ioredis types. */
export function redisStores(connections: StoreConnections): Stores {
  const { redis, keys, postgres, partition = 0 } = connections;
  const database = new InstallationDatabase(redis, keys, postgres, partition);
  const common = commonStores(connections);
  const tenantData = atFirstUse(() => {
    const { TenantData } =
      require('../modules/tenancy/tenants/data/redis-store.js') as typeof import('../modules/tenancy/tenants/data/redis-store.js');
    const options = {
      retention: common.retention,
      hasPostgres: postgres !== undefined,
      journal: journalOf(connections),
    };
    return new TenantData(redis, keys, options);
  });
  const stores = { ...common, tenantData: [tenantData], database, permissions: redisPermissions(redis, keys) };
  if (postgres === undefined) return { ...stores, tasks: refusingArchived(stores.tasks, redis, keys) };
  const { withArchive } =
    require('../modules/storage/archive/read-through.js') as typeof import('../modules/storage/archive/read-through.js');
  const { RedisRecoveryStore } =
    require('../modules/storage/recovery/redis-store.js') as typeof import('../modules/storage/recovery/redis-store.js');
  const recovery = new RedisRecoveryStore(redis, keys, database, following(stores.retention, {}));
  const { unlessPaused } =
    require('../modules/storage/recovery/barrier.js') as typeof import('../modules/storage/recovery/barrier.js');
  const tasks = unlessPaused(stores.tasks, recovery);
  return withArchive({ ...stores, tasks, recoveries: [recovery] }, { redis, keys, postgres, partition, recovery });
}

/** @internal The stores that a real and an embedded server both have. */
export function commonStores(connections: StoreConnections): Stores {
  const { redis, subscriber, keys, postgres, ownPolicy = DEFAULT_POLICY, threadIdleMs } = connections;
  const { outboxes = [], clock = systemClock } = connections;
  const hasPostgres = postgres !== undefined;
  const retention = connections.retention ?? new RedisRetentionStore(redis, keys, ownPolicy, clock);
  const options = following(retention, { idleMs: threadIdleMs });
  const poll = new KeyPoll(redis, clock, WORK_POLL_MS);
  const indexes = {
    ...workIndexes(keys),
    replays: [keys.replays],
    votes: [keys.voteTimes],
    risks: [keys.riskRules, keys.trials],
  };
  const stores: Stores = {
    pendingWork: { until: (kind, signal) => poll.untilAny(indexes[kind], signal) },
    retention,
    tasks: redisTaskStore(redis, subscriber, keys, following(retention, { hasPostgres })),
    schedules: atFirstUse(() => {
      const { ScheduleStore } =
        require('../core/schedules/redis-store.js') as typeof import('../core/schedules/redis-store.js');
      return new ScheduleStore(redis, keys, options);
    }),
    limits: atFirstUse(() => {
      const { LimitStore } =
        require('../core/policies/limits/redis-store.js') as typeof import('../core/policies/limits/redis-store.js');
      return new LimitStore(redis, keys);
    }),
    agents: new RedisAgentStore(redis, subscriber, keys, { clock }),
    formats: new FormatStore(redis, subscriber, keys, clock),
    audits: atFirstUse(() => {
      const { RedisAuditStore } =
        require('../modules/views/audit/redis-store.js') as typeof import('../modules/views/audit/redis-store.js');
      return new RedisAuditStore(redis, keys);
    }),
    breakers: new BreakerStore(redis, subscriber, keys),
    locks: atFirstUse(() => {
      const { LockStore } =
        require('../core/policies/locks/redis-store.js') as typeof import('../core/policies/locks/redis-store.js');
      return new LockStore(redis, subscriber, keys);
    }),
    releases: atFirstUse(() => {
      const { RedisReleaseStore } =
        require('../core/policies/releases/redis-store.js') as typeof import('../core/policies/releases/redis-store.js');
      return new RedisReleaseStore(redis, keys);
    }),
    subscriptions: atFirstUse(() => {
      const { SubscriptionStore } =
        require('../core/messaging/subscriptions/redis-store.js') as typeof import('../core/messaging/subscriptions/redis-store.js');
      return new SubscriptionStore(redis, keys, EVENT_NAMES);
    }),
    relays: atFirstUse(() => {
      const { redisRelayStore } =
        require('../core/messaging/relays/redis-store.js') as typeof import('../core/messaging/relays/redis-store.js');
      return redisRelayStore(redis, keys);
    }),
    letters: atFirstUse(() => {
      const { RedisDeadLetterStore } =
        require('../core/queue/dead-letters/redis-store.js') as typeof import('../core/queue/dead-letters/redis-store.js');
      return new RedisDeadLetterStore(redis, keys);
    }),
    replays: atFirstUse(() => {
      const { ReplayStore } =
        require('../modules/dead-letters/replays/redis-store.js') as typeof import('../modules/dead-letters/replays/redis-store.js');
      return new ReplayStore(redis, keys);
    }),
    sessions: atFirstUse(() => {
      const { SessionStore } =
        require('../modules/collaboration/sessions/redis-store.js') as typeof import('../modules/collaboration/sessions/redis-store.js');
      return new SessionStore(redis, keys, options);
    }),
    graphs: atFirstUse(() => {
      const { RedisGraphStore } =
        require('../integrations/langgraph/graphs/redis-store.js') as typeof import('../integrations/langgraph/graphs/redis-store.js');
      const inRedis = new RedisGraphStore(redis, keys, options);
      if (postgres === undefined) return inRedis;
      const { PostgresGraphStore } =
        require('../integrations/langgraph/graphs/postgres-store.js') as typeof import('../integrations/langgraph/graphs/postgres-store.js');
      const { joinGraphStores } =
        require('../integrations/langgraph/graphs/joined-store.js') as typeof import('../integrations/langgraph/graphs/joined-store.js');
      const remainder = remainderIn(redis, keys.graphs, keys.graph, 'graphs');
      const { withCommitMarks } =
        require('../integrations/langgraph/graphs/marked-store.js') as typeof import('../integrations/langgraph/graphs/marked-store.js');
      const inPostgres = withCommitMarks(new PostgresGraphStore(postgres, options), new RedisCommitMarks(redis, keys));
      return joinGraphStores(inPostgres, inRedis, remainder);
    }),
    conversations: atFirstUse(() => {
      const { RedisConversationStore } =
        require('../integrations/chat/conversations/redis-store.js') as typeof import('../integrations/chat/conversations/redis-store.js');
      const inRedis = new RedisConversationStore(redis, subscriber, keys);
      if (postgres === undefined) return inRedis;
      const { PostgresConversationStore } =
        require('../integrations/chat/conversations/postgres-store.js') as typeof import('../integrations/chat/conversations/postgres-store.js');
      const { joinConversationStores } =
        require('../integrations/chat/conversations/joined-store.js') as typeof import('../integrations/chat/conversations/joined-store.js');
      const remainder = remainderIn(redis, keys.conversations('all'), keys.conversation, 'conversations');
      const inPostgres = new PostgresConversationStore(postgres, inRedis.notify);
      const { withTurnMarks } =
        require('../integrations/chat/conversations/marked-store.js') as typeof import('../integrations/chat/conversations/marked-store.js');
      return withTurnMarks(joinConversationStores(inPostgres, inRedis, remainder), new RedisCommitMarks(redis, keys));
    }),
    turns: atFirstUse(() => {
      const { storedTurns } =
        require('../integrations/chat/conversations/turn-guards.js') as typeof import('../integrations/chat/conversations/turn-guards.js');
      return storedTurns(stores.conversations);
    }),
    budgets: atFirstUse(() => {
      const { RedisBudgetStore } =
        require('../core/policies/budgets/redis-store.js') as typeof import('../core/policies/budgets/redis-store.js');
      return new RedisBudgetStore(redis, keys, { hasPostgres, clock });
    }),
    costs: atFirstUse(() => {
      const { RedisCostStore } =
        require('../core/policies/costs/redis-store.js') as typeof import('../core/policies/costs/redis-store.js');
      return new RedisCostStore(redis, keys);
    }),
    ...(postgres && {
      charges: atFirstUse(() => {
        const { ChargeStore } =
          require('../core/policies/costs/postgres-store.js') as typeof import('../core/policies/costs/postgres-store.js');
        const { RedisOutbox } =
          require('../core/ledger/redis-outbox.js') as typeof import('../core/ledger/redis-outbox.js');
        return new ChargeStore(postgres, [new RedisOutbox(redis, keys), ...outboxes]);
      }),
    }),
    blobIndex: atFirstUse(() => {
      const { BlobIndex } =
        require('../core/data/blobs/redis-store.js') as typeof import('../core/data/blobs/redis-store.js');
      return new BlobIndex(redis, keys);
    }),
    answers: atFirstUse(() => {
      const { RedisAnswerCache } =
        require('../integrations/ai/models/redis-store.js') as typeof import('../integrations/ai/models/redis-store.js');
      return new RedisAnswerCache(redis, keys);
    }),
    output: atFirstUse(() => {
      const { RedisOutputStore } =
        require('../core/data/output/redis-store.js') as typeof import('../core/data/output/redis-store.js');
      return new RedisOutputStore(redis, subscriber, keys, options);
    }),
    journal: atFirstUse(() => journalOf(connections)),
    apiKeys: atFirstUse(() => {
      const { RedisKeyStore } =
        require('../core/access/redis-store.js') as typeof import('../core/access/redis-store.js');
      return new RedisKeyStore(redis, keys);
    }),
    tenants: atFirstUse(() => {
      const { RedisTenantStore } =
        require('../modules/tenancy/tenants/redis-store.js') as typeof import('../modules/tenancy/tenants/redis-store.js');
      return new RedisTenantStore(redis, keys);
    }),
    streamTokens: redisExpiringStore(redis, keys.prefix, keys.streamToken, 'stream tokens'),
    alarms: redisExpiringStore(redis, keys.prefix, keys.alarm, 'alarms'),
    outageWaits: redisExpiringStore(redis, keys.prefix, keys.outageWait, 'outages'),
    returnAddresses: redisExpiringStore(redis, keys.prefix, keys.returnAddress, 'requests'),
    votes: atFirstUse(() => {
      const { VoteStore } =
        require('../modules/collaboration/votes/redis-store.js') as typeof import('../modules/collaboration/votes/redis-store.js');
      return new VoteStore(redis, subscriber, keys, options);
    }),
    syncs: atFirstUse(() => {
      const { SyncStore } =
        require('../modules/collaboration/coordination/redis-store.js') as typeof import('../modules/collaboration/coordination/redis-store.js');
      return new SyncStore(redis, subscriber, keys, options);
    }),
    workflows: atFirstUse(() => {
      const { RedisWorkflowStore } =
        require('../core/workflows/histories/redis-store.js') as typeof import('../core/workflows/histories/redis-store.js');
      const inRedis = new RedisWorkflowStore(redis, keys);
      if (postgres === undefined) return inRedis;
      const { PostgresWorkflowStore } =
        require('../core/workflows/histories/postgres-store.js') as typeof import('../core/workflows/histories/postgres-store.js');
      const { JoinedWorkflowStore } =
        require('../core/workflows/histories/joined-store.js') as typeof import('../core/workflows/histories/joined-store.js');
      const remainder = remainderIn(redis, keys.workflowChecks, keys.workflow, 'workflows');
      return new JoinedWorkflowStore(new PostgresWorkflowStore(postgres), inRedis, remainder);
    }),
    threads: atFirstUse(() => {
      const { ThreadStore } =
        require('../modules/collaboration/threads/redis-store.js') as typeof import('../modules/collaboration/threads/redis-store.js');
      return new ThreadStore(redis, subscriber, keys, options);
    }),
    throughput: atFirstUse(() => {
      const { ThroughputStore } =
        require('../modules/views/throughput/redis-store.js') as typeof import('../modules/views/throughput/redis-store.js');
      return new ThroughputStore(redis, keys, clock);
    }),
    autonomy: atFirstUse(() => {
      const { AutonomyStore } =
        require('../modules/automation/autonomy/redis-store.js') as typeof import('../modules/automation/autonomy/redis-store.js');
      return new AutonomyStore(redis, keys);
    }),
    risks: atFirstUse(() => {
      const { RiskStore } =
        require('../modules/automation/autonomy/risk/redis-store.js') as typeof import('../modules/automation/autonomy/risk/redis-store.js');
      return new RiskStore(redis, keys);
    }),
    guests: atFirstUse(() => {
      const { GuestStore } =
        require('../modules/tenancy/exposure/redis-store.js') as typeof import('../modules/tenancy/exposure/redis-store.js');
      return new GuestStore(redis, keys);
    }),
    routing: atFirstUse(() => {
      const { RoutingStore } =
        require('../modules/automation/autonomy/routing/redis-store.js') as typeof import('../modules/automation/autonomy/routing/redis-store.js');
      return new RoutingStore(redis, keys);
    }),
    triggers: atFirstUse(() => {
      const { TriggerStore } =
        require('../modules/automation/triggers/redis-store.js') as typeof import('../modules/automation/triggers/redis-store.js');
      return new TriggerStore(redis, keys);
    }),
    notifications: atFirstUse(() => {
      const { NotificationStore } =
        require('../modules/automation/notifications/redis-store.js') as typeof import('../modules/automation/notifications/redis-store.js');
      return new NotificationStore(redis, keys);
    }),
    mismatches: atFirstUse(() => {
      const { MismatchStore } =
        require('../core/workflows/mismatches/redis-store.js') as typeof import('../core/workflows/mismatches/redis-store.js');
      return new MismatchStore(redis, keys);
    }),
    overviews: atFirstUse(() => {
      const { RedisOverviewStore } =
        require('../modules/views/overview/redis-store.js') as typeof import('../modules/views/overview/redis-store.js');
      return new RedisOverviewStore(redis, keys);
    }),
  };
  return stores;
}
