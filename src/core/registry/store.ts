// The registry store interface: agents, their leases and their queues.

import type { NameRange } from '../../base/name-range.js';
import type { PriorityClass } from '../../base/priority.js';
import type { Cancel } from '../../base/time/clock.js';
import type { UntrustedGuard } from '../queue/task/untrusted/contract.js';
import type { LabelFields } from '../tasks/contract.js';
import type { AgentCard, AgentRecord, CapabilityRecord } from './contract.js';

export type RegistryChange =
  | { readonly kind: 'joined' | 'changed'; readonly agent: AgentRecord }
  | {
      readonly kind: 'left';
      readonly agent_id: string;
      /** Empty if the instance has only moved to another id. */
      readonly instance: string;
      readonly reason: 'stopped' | 'lease_expired' | 'replaced';
    }
  | { readonly kind: 'draining'; readonly agent_id: string; readonly draining: boolean }
  | { readonly kind: 'paused' | 'resumed'; readonly capability: string }
  /** Task queues of these capabilities were declared. With `priority`: a task waits for the queue of that class. */
  | { readonly kind: 'queues'; readonly capabilities: readonly string[]; readonly priority?: PriorityClass }
  /** The share of new work of a release has changed. */
  | { readonly kind: 'promoted'; readonly release: string }
  /** The breaker of one of an agent's capabilities opened or closed. */
  | { readonly kind: 'breaker'; readonly agent_id: string; readonly capability: string; readonly open: boolean };

/** 'lost': the lease has expired and the tasks were reassigned. The instance must stop them and rejoin. */
export type BeatOutcome = 'renewed' | 'lost';

export interface UnneededQueues {
  /** A capability, or `inbox:` and an agent's id for its inbox. */
  readonly capability: string;
  /** The number of tasks that ended while queued here since the last sweep. Their messages are still in the queues. */
  readonly ended: number;
}

/** The details of a pause. All fields are absent if a version before format 1 paused the capability. */
export interface Pause {
  readonly by?: string;
  readonly reason?: string;
  /** ms since 1970. */
  readonly since?: number;
}

export interface LeftGuard {
  readonly agent: string;
  readonly guard: UntrustedGuard;
}

/** How long a capability stays exposed or guarded after its agent has stopped. */
export const KEEP_LEFT_MS = 900_000;

export interface AgentStore {
  /** By capability, as the latest agent to offer it has declared them. They outlast the agent. */
  labelFields(): Promise<ReadonlyMap<string, LabelFields>>;
  /** Adds or updates an agent. A newer instance of the same agent replaces the older. Its lease starts now. */
  join(card: AgentCard, instance: string, kind: AgentRecord['kind'], leaseMs: number): Promise<AgentRecord>;
  /**
   * Like join(), for a replica. Resolves to undefined if another instance has the id and was not declared dead, or
   * if a 'running' instance has lost its lease. An instance that had another id moves, with its tasks and drain flag.
   */
  joinIfFree(
    card: AgentCard,
    instance: string,
    leaseMs: number,
    state: 'new' | 'running',
  ): Promise<AgentRecord | undefined>;
  leave(agentId: string, instance: string, reason: 'stopped' | 'lease_expired'): Promise<boolean>;
  /**
   * Renews the lease of an instance. Managers and clients have leases too, so that dead ones are found. With `stalledMs`,
   * the time for which its event loop has been blocked, an agent is stalled until a renewal without it.
   */
  beat(instance: string, leaseMs: number, stalledMs?: number): Promise<BeatOutcome>;
  all(range?: NameRange): Promise<readonly AgentRecord[]>;
  /** The current record of an agent, or undefined if there is none. If `instance` is registered, its record instead. */
  find(agentId: string, instance?: string): Promise<AgentRecord | undefined>;
  /** The capabilities whose last agent to stop exposed them, and stopped within KEEP_LEFT_MS. Default: all. */
  leftExposed(name?: string): Promise<readonly CapabilityRecord[]>;
  /** The guards of a capability that were declared by agents that stopped within KEEP_LEFT_MS. */
  leftGuards(capability: string): Promise<readonly LeftGuard[]>;
  /** With `instance`, it has no effect if another process has replaced that one. */
  setDraining(agentId: string, draining: boolean, instance?: string): Promise<boolean>;
  setHealth(agentId: string, health: AgentRecord['health_status']): Promise<boolean>;
  /** Pausing again with a reason replaces the details of the pause. Without a reason it changes nothing. */
  setPaused(capability: string, paused: boolean, why?: Pick<Pause, 'by' | 'reason'>): Promise<void>;
  paused(): Promise<readonly string[]>;
  /** The details of each pause, by capability. */
  pauses(): Promise<ReadonlyMap<string, Pause>>;
  /**
   * Sets the number of an instance's tasks that are waiting for other tasks. Their slots are lent: `in_flight` and
   * least-connections do not count them. A negative number adds slots that are occupied without a task. No effect unless the
   * instance is a registered agent.
   */
  setLent(instance: string, count: number): Promise<void>;
  /**
   * Instances whose lease has expired or whose process has closed its connections. Also returns, once each, instances
   * whose record disappeared several seconds ago, because nothing else would rescue their tasks.
   *
   * An agent learns at its next renewal that the store has lost its record, and takes tasks until then. Such an
   * instance is not listed for `afterLossMs` after the loss, since each rescue would count against those tasks.
   */
  silent(
    afterLossMs?: number,
  ): Promise<
    readonly { readonly instance: string; readonly agent?: string; readonly cause: 'lease_expired' | 'agent_gone' }[]
  >;
  /** Ms until silent() can decide about a process that it last found disconnected, or undefined if there is none. */
  nextPollMs(): Promise<number | undefined>;
  /**
   * Removes an instance after its tasks were rescued. If it has claimed a task since, it stays in silent() for another
   * rescue.
   */
  forget(instance: string): Promise<void>;
  /** The managers that are alive. */
  managers(): Promise<readonly string[]>;
  /**
   * Records that the queues of these capabilities are needed. Call it before declaring them. Returns those that must
   * not be declared: a manager is deleting them (retry shortly), or they are new and `max` capabilities already have
   * queues.
   */
  needQueues(
    capabilities: readonly string[],
    max?: number,
  ): Promise<readonly { readonly capability: string; readonly why: 'removing' | 'too_many' }[]>;
  /** Sends the change 'queues'. Call it after declaring task queues that a running agent may not know. */
  announceQueues(capabilities: readonly string[], priority?: PriorityClass): Promise<void>;
  /** Whether the queues of a capability were recorded as needed, and have not been deleted since. */
  hasQueues(capability: string): Promise<boolean>;
  /**
   * Queues unused for `idleMs`: those of capabilities that no agent offers, and the inboxes of departed agents. They
   * are reserved for the caller for `holdMs`, and other processes that need them wait.
   */
  unneededQueues(idleMs: number, holdMs: number, limit: number): Promise<readonly UnneededQueues[]>;
  /**
   * Ends a reservation from unneededQueues(). 'gone': the queues were deleted. Otherwise their idle time restarts
   * `laterMs` from now. Resolves to whether an agent now offers the capability.
   */
  finishQueueCleanup(
    capability: string,
    found: 'gone' | { readonly laterMs: number; readonly swept: boolean },
  ): Promise<boolean>;
  /** Agents whose inbox has been 'gone' for `ttlMs`, and that have not returned. Each is returned to one caller. */
  popExpiredAddresses(ttlMs: number, limit: number): Promise<readonly string[]>;
  /** `missed` is called after a reconnect. Changes may have been lost, so the caller must reload. */
  onChange(listener: (change: RegistryChange) => void, missed?: () => void): Promise<Cancel>;
}
