// In-memory implementations of the broker and the stores, for running without servers and for testing agents. All
// clients in this process with the same prefix share tasks, queues and agents. All data is lost when the process exits.
// `npm start` does not use it.

import { MemoryBroker } from '../base/bus/memory/broker.js';
import { MemoryExpiringStore } from '../base/expiring.js';
import { type Clock, type Random, systemClock, systemNames, systemRandom } from '../base/time/clock.js';
import type { Emitter } from '../core/emitter.js';
import type { StreamGrant } from '../core/queue/access/contract.js';
import { MemoryKeyStore } from '../core/queue/access/memory-store.js';
import { MemoryBlobIndex, MemoryBlobStore } from '../core/queue/blobs/memory-store.js';
import { MemoryBreakerStore, MemoryBreakerWorld } from '../core/queue/breakers/memory-store.js';
import { isFleetWide } from '../core/queue/breakers/rules.js';
import { MemoryBudgetStore } from '../core/queue/budgets/memory-store.js';
import { MemoryDeadLetterStore, MemoryLetterWorld } from '../core/queue/dead-letters/memory-store.js';
import { MemoryFeed } from '../core/queue/events/memory-store.js';
import { memoryFormats } from '../core/queue/formats/memory-store.js';
import { MemoryJournal } from '../core/queue/journal/memory-store.js';
import { MemoryLimitStore } from '../core/queue/limits/memory-store.js';
import { MemoryLockStore, MemoryLockWorld } from '../core/queue/locks/memory-store.js';
import { MemoryOutputStore } from '../core/queue/output/memory-store.js';
import { MemoryAgentStore } from '../core/queue/registry/memory-store.js';
import { MemoryRegistryWorld } from '../core/queue/registry/memory-world.js';
import { memoryRelayStore } from '../core/queue/relays/memory-store.js';
import type { RelayStore } from '../core/queue/relays/store.js';
import { MemoryReleaseStore } from '../core/queue/releases/memory-store.js';
import { MemoryScheduleStore } from '../core/queue/schedules/memory-store.js';
import { MemorySubscriptionStore } from '../core/queue/subscriptions/memory-store.js';
import { useAgents } from '../core/queue/tasks/memory/assign.js';
import { useLocks } from '../core/queue/tasks/memory/locks.js';
import { MemoryTaskWorld } from '../core/queue/tasks/memory/store.js';
import { useBudgets } from '../core/queue/tasks/memory/suspended.js';
import { useVotes } from '../core/queue/tasks/memory/votes.js';
import { MemoryMismatchStore } from '../core/runtime/mismatches/memory-store.js';
import type { Alarms } from '../core/runtime/outages/alarms.js';
import type { OutageWaits } from '../core/runtime/outages/waits.js';
import { MemoryWorkflowStore } from '../core/runtime/workflows/memory-store.js';
import { MemoryAnswerCache } from '../integrations/ai/models/memory-store.js';
import { MemoryConversationStore } from '../integrations/chat/conversations/memory-store.js';
import { storedTurns } from '../integrations/chat/conversations/turn-guards.js';
import { MemoryGraphStore } from '../integrations/langgraph/graphs/memory-store.js';
import { MemoryAutonomyStore } from '../modules/automation/autonomy/memory-store.js';
import { MemoryRiskStore } from '../modules/automation/autonomy/risk/memory-store.js';
import { MemoryRoutingStore } from '../modules/automation/autonomy/routing/memory-store.js';
import { MemoryNotificationStore } from '../modules/automation/notifications/memory-store.js';
import { MemoryTriggerStore } from '../modules/automation/triggers/memory-store.js';
import { MemorySyncStore } from '../modules/collaboration/coordination/memory-store.js';
import { MemorySessionStore } from '../modules/collaboration/sessions/memory-store.js';
import { MemoryThreadStore } from '../modules/collaboration/threads/memory-store.js';
import { MemoryVoteStore } from '../modules/collaboration/votes/memory-store.js';
import { MemoryReplayStore } from '../modules/dead-letters/replays/memory-store.js';
import { MemoryRetentionStore } from '../modules/storage/retention/memory-store.js';
import { DEFAULT_POLICY, following } from '../modules/storage/retention/rules.js';
import { MemoryGuestStore } from '../modules/tenancy/exposure/memory-store.js';
import { MemoryTenantStore } from '../modules/tenancy/tenants/memory-store.js';
import { MemoryAuditStore, type RegistryView } from '../modules/views/audit/memory-store.js';
import type { AuditStore } from '../modules/views/audit/store.js';
import { MemoryOverviewStore } from '../modules/views/overview/memory-store.js';
import { MemoryThroughputStore } from '../modules/views/throughput/memory-store.js';
import type { Ports } from './instance.js';
import type { Stores } from './stores.js';

/**
 * Shared tasks, queues and agents. Each `new MemoryWorld()` is separate from all others. Its stores are internal: a test
 * reads and changes data through the client of a `ManualWorld`, or of `connect({ memory: true })`.
 */
export class MemoryWorld {
  /** The clock that everything in the world uses. */
  readonly clock: Clock;
  readonly random: Random;
  readonly broker: MemoryBroker;
  /** @deprecated Use `ManualWorld.client`. */
  readonly tasks: MemoryTaskWorld;
  /** @deprecated Use `ManualWorld.client`. */
  readonly agents: MemoryRegistryWorld;
  /** @deprecated Use `ManualWorld.client`. */
  readonly breakers: MemoryBreakerWorld;
  /** @deprecated Use `ManualWorld.client`. */
  readonly locks: MemoryLockWorld;
  /** @internal */
  readonly apiKeys = new MemoryKeyStore();
  /** @internal */
  readonly tenants: MemoryTenantStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly budgets: MemoryBudgetStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly answers: MemoryAnswerCache;
  /** @deprecated Use `ManualWorld.client`. */
  readonly letters: MemoryLetterWorld;
  /** @deprecated Use `ManualWorld.client`. */
  readonly replays: MemoryReplayStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly sessions: MemorySessionStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly graphs: MemoryGraphStore;
  /** @internal */
  readonly conversations: MemoryConversationStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly journal: MemoryJournal;
  /** @deprecated Use `ManualWorld.client`. */
  readonly streamTokens: MemoryExpiringStore<StreamGrant>;
  /** @internal */
  readonly returnAddresses: MemoryExpiringStore<string>;
  /** @internal */
  readonly outageWaits: OutageWaits;
  readonly alarms: Alarms;
  /** @deprecated Use `ManualWorld.client`. */
  readonly blobIndex: MemoryBlobIndex;
  /** @deprecated Use `ManualWorld.client`. */
  readonly blobStore = new MemoryBlobStore();
  /** @deprecated Use `ManualWorld.client`. */
  readonly votes: MemoryVoteStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly syncs: MemorySyncStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly workflows: MemoryWorkflowStore;
  readonly mismatches: MemoryMismatchStore;
  readonly relays: RelayStore;
  readonly subscriptions: MemorySubscriptionStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly threads: MemoryThreadStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly throughput: MemoryThroughputStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly autonomy: MemoryAutonomyStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly risks: MemoryRiskStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly guests = new MemoryGuestStore();
  /** @deprecated Use `ManualWorld.client`. */
  readonly routing: MemoryRoutingStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly triggers: MemoryTriggerStore;
  /** @deprecated Use `ManualWorld.client`. */
  readonly notifications = new MemoryNotificationStore();
  /** @deprecated Use `ManualWorld.client`. */
  readonly feed: MemoryFeed;
  /** @deprecated Use `ManualWorld.client`. */
  readonly output: MemoryOutputStore;
  /** @internal */
  readonly retention: MemoryRetentionStore;
  /** The number of clients and agents that use the world. It is removed with the last one. */
  users = 0;
  /** The manager of this world, started with its first user. */
  manager: Promise<{ stop(): Promise<void> }> | undefined;

  constructor(
    options: {
      readonly clock?: Clock;
      readonly random?: Random;
      readonly retentionMs?: number;
      readonly threadIdleMs?: number;
      readonly tasks?: MemoryTaskWorld;
      readonly brokerVersion?: MemoryBroker['version'] | undefined;
    } = {},
  ) {
    this.clock = options.clock ?? systemClock;
    this.random = options.random ?? systemRandom;
    this.broker = new MemoryBroker({
      clock: this.clock,
      maxPayloadBytes: 1_048_576 + 65_536,
      version: options.brokerVersion,
    });
    const tasksMs = options.retentionMs ?? options.tasks?.model.retentionMs ?? DEFAULT_POLICY.tasksMs;
    this.retention = new MemoryRetentionStore({ ...DEFAULT_POLICY, tasksMs }, (policy) => {
      this.tasks.model.retentionMs = policy.tasksMs;
    });
    const retention = following(this.retention, { idleMs: options.threadIdleMs });
    this.tasks = options.tasks ?? new MemoryTaskWorld(this.clock, retention);
    this.tenants = new MemoryTenantStore(this.tasks);
    this.budgets = new MemoryBudgetStore(this.clock, (name) => this.tenants.read(name));
    this.tasks.budgets = this.budgets;
    useBudgets(this.tasks.model, (root) => this.budgets.read(root).round);
    this.breakers = new MemoryBreakerWorld(this.clock);
    this.agents = new MemoryRegistryWorld(this.clock, this.tasks, this.breakers);
    this.breakers.offering = (capability, release) =>
      this.agents
        .offers(capability)
        .filter(({ instance }) => release === undefined || this.agents.fleet.traitsOf(instance).release === release)
        .map(({ name }) => name);
    this.breakers.onAgent((agent_id, capability, open) =>
      this.agents.announce({ kind: 'breaker', agent_id, capability, open }),
    );
    const copyGates = (): void => {
      const breakers = [...this.breakers.states].filter(([name]) => isFleetWide(name) && this.breakers.isOpen(name));
      this.tasks.setGates({ paused: [...this.agents.paused.keys()], breakers });
    };
    this.breakers.onFleetWide(copyGates);
    this.agents.onPaused = copyGates;
    this.routing = new MemoryRoutingStore(this.agents);
    this.locks = new MemoryLockWorld(this.agents);
    useLocks(this.tasks.model, this.locks);
    useAgents(this.tasks.model, {
      fleet: this.agents.fleet,
      isAgent: (instance) => this.agents.owners.has(instance),
      wasAgent: (instance) => this.agents.wasAgent(instance),
      offers: (capability) => this.agents.offers(capability),
      conditionOf: (instance) => this.agents.conditionOf(instance),
      processOf: (instance) => this.agents.processOf(instance),
      isBlocking: (breaker) => this.agents.isBlocking(breaker),
      reservedAt: (id) => this.agents.reservedAt(id),
    });
    this.letters = new MemoryLetterWorld(this.tasks, this.clock);
    this.answers = new MemoryAnswerCache(this.clock);
    this.replays = new MemoryReplayStore(this.clock);
    this.sessions = new MemorySessionStore(this.clock, this.agents, retention);
    this.graphs = new MemoryGraphStore(this.clock, retention);
    this.conversations = new MemoryConversationStore(this.clock);
    this.blobIndex = new MemoryBlobIndex(this.clock);
    this.journal = new MemoryJournal(this.clock);
    for (const store of [this.tasks, this.budgets, this.sessions]) store.recordDecision = this.journal.record;
    this.streamTokens = new MemoryExpiringStore(this.clock);
    this.alarms = new MemoryExpiringStore(this.clock);
    this.outageWaits = new MemoryExpiringStore(this.clock);
    this.returnAddresses = new MemoryExpiringStore(this.clock);
    this.votes = new MemoryVoteStore(this.clock, retention);
    useVotes(this.tasks.model, this.votes);
    this.syncs = new MemorySyncStore(this.clock, retention);
    this.workflows = new MemoryWorkflowStore(this.clock);
    this.mismatches = new MemoryMismatchStore(this.clock);
    this.relays = memoryRelayStore(this.clock);
    this.subscriptions = new MemorySubscriptionStore(this.clock);
    this.threads = new MemoryThreadStore(this.clock, retention);
    this.throughput = new MemoryThroughputStore(this.clock);
    this.autonomy = new MemoryAutonomyStore(this.clock);
    this.triggers = new MemoryTriggerStore(this.clock);
    this.risks = new MemoryRiskStore(this.clock);
    this.output = new MemoryOutputStore(this.tasks, this.clock);
    this.feed = new MemoryFeed(this.clock);
    this.tasks.onClaimedOrEnded((id) => this.agents.releaseReserved(id));
    this.tasks.registry = this.agents;
  }
}

const worlds = new Map<string, MemoryWorld>();

export interface MemoryPorts extends Ports {
  /** @deprecated Use `ManualWorld.client`. */
  readonly world: MemoryWorld;
}

/** Ports of the process's world with that prefix. */
export function memoryPorts(
  prefix: string,
  options: {
    readonly retentionMs?: number;
    readonly threadIdleMs?: number;
    readonly observe?: (emitter: Emitter) => void;
  } = {},
): MemoryPorts {
  const world = worlds.get(prefix) ?? new MemoryWorld(options);
  worlds.set(prefix, world);
  const ports = portsOf(world, options.observe);
  return {
    ...ports,
    async close() {
      await ports.close();
      // Only the world's manager is left: the next connect() starts with a new world.
      if (world.users <= 1 && worlds.get(prefix) === world) worlds.delete(prefix);
    },
  };
}

/** The stores of all features. */
export function memoryStores(world: MemoryWorld): Stores {
  return {
    retention: world.retention,
    tasks: world.tasks.store(),
    schedules: new MemoryScheduleStore(world.tasks),
    limits: new MemoryLimitStore(world.tasks),
    agents: new MemoryAgentStore(world.agents, world.random),
    releases: new MemoryReleaseStore(world.agents, world.tasks),
    formats: memoryFormats(),
    audits: auditsOf(world),
    breakers: new MemoryBreakerStore(world.breakers),
    locks: new MemoryLockStore(world.locks),
    budgets: world.budgets,
    costs: world.budgets.costs,
    answers: world.answers,
    output: world.output,
    letters: new MemoryDeadLetterStore(world.letters),
    replays: world.replays,
    sessions: world.sessions,
    graphs: world.graphs,
    conversations: world.conversations,
    turns: storedTurns(world.conversations),
    journal: world.journal,
    apiKeys: world.apiKeys,
    tenants: world.tenants,
    streamTokens: world.streamTokens,
    alarms: world.alarms,
    outageWaits: world.outageWaits,
    returnAddresses: world.returnAddresses,
    blobIndex: world.blobIndex,
    blobStore: world.blobStore,
    votes: world.votes,
    syncs: world.syncs,
    workflows: world.workflows,
    mismatches: world.mismatches,
    relays: world.relays,
    subscriptions: world.subscriptions,
    threads: world.threads,
    throughput: world.throughput,
    autonomy: world.autonomy,
    risks: world.risks,
    guests: world.guests,
    routing: world.routing,
    triggers: world.triggers,
    notifications: world.notifications,
    overviews: new MemoryOverviewStore(world.tasks, world.letters),
  };
}

/** Ports of a separate world. */
export function portsOf(world: MemoryWorld, observe: (emitter: Emitter) => void = () => undefined): MemoryPorts {
  const bus = world.broker.connect();
  world.users += 1;
  return {
    ...memoryStores(world),
    world,
    bus,
    feed: world.feed,
    clock: world.clock,
    random: world.random,
    names: systemNames,
    observe,
    async close() {
      world.users -= 1;
      await world.feed.close();
      await bus.close();
    },
  };
}

/** This world's data, for the audit. */
export function auditsOf(world: MemoryWorld): AuditStore {
  return new MemoryAuditStore(
    () => world.tasks.model,
    () => world.clock.now(),
    registrySeen(world.agents),
  );
}

function registrySeen({ leases, reserved }: MemoryRegistryWorld): RegistryView {
  return {
    leased: (instance) => leases.has(instance),
    reservedAt: (task) => [...reserved].find(([, tasks]) => tasks.has(task))?.[0],
  };
}
