// The stores of all features. A new feature adds its store to `Stores`. The type checker then requires it in
// redisStores() and memoryStores(), and the simulator injects faults into it without further changes.

import type { Redis } from 'ioredis';
import type { Bus } from '../base/bus/port.js';
import type { Postgres } from '../base/postgres/client.js';
import type { Config } from '../base/process/config.js';
import { redisExpiringStore } from '../base/redis/expiring.js';
import { KeyPoll } from '../base/redis/key-poll.js';
import { remainderIn } from '../base/redis/remainder.js';
import { systemClock } from '../base/time/clock.js';
import type { RetentionPolicy, RetentionStore } from '../core/ports/retention/store.js';
import type { CoreStores, Reading } from '../core/stores.js';
import type { Archive } from './archive/store.js';
import { refusingArchived } from './archive/without-postgres.js';
import type { AuditStore } from './audit/store.js';
import type { RiskStore } from './autonomy/risk/store.js';
import type { RoutingStore } from './autonomy/routing/store.js';
import type { AutonomyStore } from './autonomy/store.js';
import { RedisBreakerStore } from './breakers/redis-store.js';
import type { Keys } from './catalog.js';
import type { ConfigurationStore } from './configuration/store.js';
import type { ConversationStore } from './conversations/store.js';
import type { SyncStore } from './coordination/store.js';
import type { GuestStore } from './exposure/store.js';
import { RedisFormatStore } from './formats/redis-store.js';
import type { GraphStore } from './graphs/store.js';
import type { Chain } from './journal/chain.js';
import type { Journal } from './journal/store.js';
import type { Outbox } from './ledger/outbox.js';
import type { AnswerCache } from './models/store.js';
import type { NotificationStore } from './notifications/store.js';
import type { OverviewStore } from './overview/store.js';
import { type PendingWork, WORK_POLL_MS, type WorkKind, workIndexes } from './pending-work/indexes.js';
import { InstallationDatabase } from './recovery/database.js';
import { RedisAgentStore } from './registry/redis-store.js';
import { RedisRetentionStore } from './retention/redis-store.js';
import { DEFAULT_POLICY, following } from './retention/rules.js';
import type { SessionStore } from './sessions/store.js';
import { redisTaskStore } from './tasks/redis/store.js';
import type { TenantData } from './tenants/data/store.js';
import type { ThreadStore } from './threads/store.js';
import type { ThroughputStore } from './throughput/store.js';
import type { TriggerStore } from './triggers/store.js';
import type { Values } from './values/values.js';
import type { VoteStore } from './votes/store.js';

export interface Stores extends CoreStores {
  /** @internal */
  readonly pendingWork?: PendingWork<WorkKind | 'votes' | 'risks'> | undefined;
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
export interface StoreReader extends Stores, Reading {}

/** The part of an Instance that a StoreReader is made from. */
interface ReaderDeps {
  readonly config: Config;
  readonly values: Values;
  readonly ports: Stores & { readonly bus: Bus };
}

export function storeReader({ config, ports, values }: ReaderDeps): StoreReader {
  const { schedules, bus } = ports;
  const broker = async () => (bus.state === 'ready' || bus.state === 'blocked' ? bus.state : 'unreachable');
  return { ...ports, config, values, now: () => schedules.now(), broker };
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
  readonly threadIdleMs?: number;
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
  const { RedisJournal } = require('./journal/redis-store.js') as typeof import('./journal/redis-store.js');
  const stream = new RedisJournal(redis, keys, undefined, { outboxes, isCopied: postgres !== undefined });
  if (postgres === undefined) return stream;
  const { PostgresJournal } = require('./journal/postgres-store.js') as typeof import('./journal/postgres-store.js');
  return new PostgresJournal(postgres, stream);
}

/** @internal Excluded from the published types, so that a program compiles without the ioredis types. */
export function redisStores(connections: StoreConnections): Stores {
  const { redis, keys, postgres, partition = 0 } = connections;
  const database = new InstallationDatabase(redis, keys, postgres, partition);
  const stores = { ...storesOn(connections), database };
  if (postgres === undefined) return { ...stores, tasks: refusingArchived(stores.tasks, redis, keys) };
  const { withArchive } = require('./archive/read-through.js') as typeof import('./archive/read-through.js');
  const { RedisRecoveryStore } = require('./recovery/redis-store.js') as typeof import('./recovery/redis-store.js');
  const recovery = new RedisRecoveryStore(redis, keys, database, following(stores.retention, {}));
  const { unlessPaused } = require('./recovery/barrier.js') as typeof import('./recovery/barrier.js');
  const tasks = unlessPaused(stores.tasks, recovery);
  return withArchive({ ...stores, tasks, recoveries: [recovery] }, { redis, keys, postgres, partition, recovery });
}

function storesOn(connections: StoreConnections): Stores {
  const { redis, subscriber, keys, postgres, ownPolicy = DEFAULT_POLICY, threadIdleMs } = connections;
  const { outboxes = [] } = connections;
  const hasPostgres = postgres !== undefined;
  const retention = connections.retention ?? new RedisRetentionStore(redis, keys, ownPolicy);
  const options = following(retention, { idleMs: threadIdleMs });
  const poll = new KeyPoll(redis, systemClock, WORK_POLL_MS);
  const indexes = { ...workIndexes(keys), votes: [keys.voteTimes], risks: [keys.riskRules, keys.trials] };
  const stores: Stores = {
    pendingWork: { until: (kind, signal) => poll.untilAny(indexes[kind], signal) },
    retention,
    tasks: redisTaskStore(redis, subscriber, keys, following(retention, { hasPostgres })),
    tenantData: [
      atFirstUse(() => {
        const { RedisTenantData } =
          require('./tenants/data/redis-store.js') as typeof import('./tenants/data/redis-store.js');
        return new RedisTenantData(redis, keys, { retention, hasPostgres, journal: journalOf(connections) });
      }),
    ],
    schedules: atFirstUse(() => {
      const { RedisScheduleStore } =
        require('./schedules/redis-store.js') as typeof import('./schedules/redis-store.js');
      return new RedisScheduleStore(redis, keys, options);
    }),
    limits: atFirstUse(() => {
      const { RedisLimitStore } = require('./limits/redis-store.js') as typeof import('./limits/redis-store.js');
      return new RedisLimitStore(redis, keys);
    }),
    agents: new RedisAgentStore(redis, subscriber, keys),
    formats: new RedisFormatStore(redis, subscriber, keys),
    audits: atFirstUse(() => {
      const { RedisAuditStore } = require('./audit/redis-store.js') as typeof import('./audit/redis-store.js');
      return new RedisAuditStore(redis, keys);
    }),
    breakers: new RedisBreakerStore(redis, subscriber, keys),
    locks: atFirstUse(() => {
      const { RedisLockStore } = require('./locks/redis-store.js') as typeof import('./locks/redis-store.js');
      return new RedisLockStore(redis, subscriber, keys);
    }),
    letters: atFirstUse(() => {
      const { RedisDeadLetterStore } =
        require('./dead-letters/redis-store.js') as typeof import('./dead-letters/redis-store.js');
      return new RedisDeadLetterStore(redis, keys);
    }),
    replays: atFirstUse(() => {
      const { RedisReplayStore } =
        require('./dead-letters/replays/redis-store.js') as typeof import('./dead-letters/replays/redis-store.js');
      return new RedisReplayStore(redis, keys);
    }),
    sessions: atFirstUse(() => {
      const { RedisSessionStore } = require('./sessions/redis-store.js') as typeof import('./sessions/redis-store.js');
      return new RedisSessionStore(redis, keys, options);
    }),
    graphs: atFirstUse(() => {
      const { RedisGraphStore } = require('./graphs/redis-store.js') as typeof import('./graphs/redis-store.js');
      const inRedis = new RedisGraphStore(redis, keys, options);
      if (postgres === undefined) return inRedis;
      const { PostgresGraphStore } =
        require('./graphs/postgres-store.js') as typeof import('./graphs/postgres-store.js');
      const { joinGraphStores } = require('./graphs/joined-store.js') as typeof import('./graphs/joined-store.js');
      const remainder = remainderIn(redis, keys.graphs, keys.graph, 'graphs');
      return joinGraphStores(new PostgresGraphStore(postgres, options), inRedis, remainder);
    }),
    conversations: atFirstUse(() => {
      const { RedisConversationStore } =
        require('./conversations/redis-store.js') as typeof import('./conversations/redis-store.js');
      const inRedis = new RedisConversationStore(redis, subscriber, keys);
      if (postgres === undefined) return inRedis;
      const { PostgresConversationStore } =
        require('./conversations/postgres-store.js') as typeof import('./conversations/postgres-store.js');
      const { joinConversationStores } =
        require('./conversations/joined-store.js') as typeof import('./conversations/joined-store.js');
      const remainder = remainderIn(redis, keys.conversations('all'), keys.conversation, 'conversations');
      return joinConversationStores(new PostgresConversationStore(postgres, inRedis.notify), inRedis, remainder);
    }),
    turns: atFirstUse(() => {
      const { storedTurns } =
        require('./conversations/turn-guards.js') as typeof import('./conversations/turn-guards.js');
      return storedTurns(stores.conversations);
    }),
    budgets: atFirstUse(() => {
      const { RedisBudgetStore } = require('./budgets/redis-store.js') as typeof import('./budgets/redis-store.js');
      return new RedisBudgetStore(redis, keys, { hasPostgres });
    }),
    costs: atFirstUse(() => {
      const { RedisCostStore } = require('./costs/redis-store.js') as typeof import('./costs/redis-store.js');
      return new RedisCostStore(redis, keys);
    }),
    ...(postgres && {
      charges: atFirstUse(() => {
        const { PostgresChargeStore } =
          require('./costs/postgres-store.js') as typeof import('./costs/postgres-store.js');
        const { RedisOutbox } = require('./ledger/redis-outbox.js') as typeof import('./ledger/redis-outbox.js');
        return new PostgresChargeStore(postgres, [new RedisOutbox(redis, keys), ...outboxes]);
      }),
    }),
    blobIndex: atFirstUse(() => {
      const { RedisBlobIndex } = require('./blobs/redis-store.js') as typeof import('./blobs/redis-store.js');
      return new RedisBlobIndex(redis, keys);
    }),
    answers: atFirstUse(() => {
      const { RedisAnswerCache } = require('./models/redis-store.js') as typeof import('./models/redis-store.js');
      return new RedisAnswerCache(redis, keys);
    }),
    output: atFirstUse(() => {
      const { RedisOutputStore } = require('./output/redis-store.js') as typeof import('./output/redis-store.js');
      return new RedisOutputStore(redis, subscriber, keys, options);
    }),
    journal: atFirstUse(() => journalOf(connections)),
    apiKeys: atFirstUse(() => {
      const { RedisKeyStore } = require('./access/redis-store.js') as typeof import('./access/redis-store.js');
      return new RedisKeyStore(redis, keys);
    }),
    tenants: atFirstUse(() => {
      const { RedisTenantStore } = require('./tenants/redis-store.js') as typeof import('./tenants/redis-store.js');
      return new RedisTenantStore(redis, keys);
    }),
    streamTokens: redisExpiringStore(redis, keys.prefix, keys.streamToken, 'stream tokens'),
    returnAddresses: redisExpiringStore(redis, keys.prefix, keys.returnAddress, 'requests'),
    votes: atFirstUse(() => {
      const { RedisVoteStore } = require('./votes/redis-store.js') as typeof import('./votes/redis-store.js');
      return new RedisVoteStore(redis, subscriber, keys, options);
    }),
    syncs: atFirstUse(() => {
      const { RedisSyncStore } =
        require('./coordination/redis-store.js') as typeof import('./coordination/redis-store.js');
      return new RedisSyncStore(redis, subscriber, keys, options);
    }),
    workflows: atFirstUse(() => {
      const { RedisWorkflowStore } =
        require('./workflows/redis-store.js') as typeof import('./workflows/redis-store.js');
      const inRedis = new RedisWorkflowStore(redis, keys);
      if (postgres === undefined) return inRedis;
      const { PostgresWorkflowStore } =
        require('./workflows/postgres-store.js') as typeof import('./workflows/postgres-store.js');
      const { JoinedWorkflowStore } =
        require('./workflows/joined-store.js') as typeof import('./workflows/joined-store.js');
      const remainder = remainderIn(redis, keys.workflowChecks, keys.workflow, 'workflows');
      return new JoinedWorkflowStore(new PostgresWorkflowStore(postgres), inRedis, remainder);
    }),
    threads: atFirstUse(() => {
      const { RedisThreadStore } = require('./threads/redis-store.js') as typeof import('./threads/redis-store.js');
      return new RedisThreadStore(redis, subscriber, keys, options);
    }),
    throughput: atFirstUse(() => {
      const { RedisThroughputStore } =
        require('./throughput/redis-store.js') as typeof import('./throughput/redis-store.js');
      return new RedisThroughputStore(redis, keys);
    }),
    autonomy: atFirstUse(() => {
      const { RedisAutonomyStore } = require('./autonomy/redis-store.js') as typeof import('./autonomy/redis-store.js');
      return new RedisAutonomyStore(redis, keys);
    }),
    risks: atFirstUse(() => {
      const { RedisRiskStore } =
        require('./autonomy/risk/redis-store.js') as typeof import('./autonomy/risk/redis-store.js');
      return new RedisRiskStore(redis, keys);
    }),
    guests: atFirstUse(() => {
      const { RedisGuestStore } = require('./exposure/redis-store.js') as typeof import('./exposure/redis-store.js');
      return new RedisGuestStore(redis, keys);
    }),
    routing: atFirstUse(() => {
      const { RedisRoutingStore } =
        require('./autonomy/routing/redis-store.js') as typeof import('./autonomy/routing/redis-store.js');
      return new RedisRoutingStore(redis, keys);
    }),
    triggers: atFirstUse(() => {
      const { RedisTriggerStore } = require('./triggers/redis-store.js') as typeof import('./triggers/redis-store.js');
      return new RedisTriggerStore(redis, keys);
    }),
    notifications: atFirstUse(() => {
      const { RedisNotificationStore } =
        require('./notifications/redis-store.js') as typeof import('./notifications/redis-store.js');
      return new RedisNotificationStore(redis, keys);
    }),
    mismatches: atFirstUse(() => {
      const { RedisMismatchStore } =
        require('./mismatches/redis-store.js') as typeof import('./mismatches/redis-store.js');
      return new RedisMismatchStore(redis, keys);
    }),
    overviews: atFirstUse(() => {
      const { RedisOverviewStore } = require('./overview/redis-store.js') as typeof import('./overview/redis-store.js');
      return new RedisOverviewStore(redis, keys);
    }),
  };
  return stores;
}
