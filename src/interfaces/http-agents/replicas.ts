// Lets several processes of an HTTP agent run under one id (core/registry/replicas.ts).

import { agentOf } from '../../base/instances.js';
import { storedCard } from '../../core/registry/card.js';
import { type AgentCard, type AgentRecord, isReplica } from '../../core/registry/contract.js';
import { AgentReplaced } from '../../core/registry/errors.js';
import { joinAsReplica } from '../../core/registry/replicas.js';
import type { AgentStore } from '../../core/registry/store.js';

export class Replicas {
  readonly #agents: AgentStore;
  readonly #leaseMs: number;

  constructor(agents: AgentStore, leaseMs: number) {
    this.#agents = agents;
    this.#leaseMs = leaseMs;
  }

  /**
   * Registers a new instance. A process that accepts no replicas is replaced, unless the caller `isReturning` after it
   * lost its own registration: the two would replace each other. Rejects with AGENT_REPLACED then.
   */
  async join(card: AgentCard, instance: string, isReturning: boolean): Promise<AgentRecord> {
    const first = await this.#agents.find(card.agent_id);
    if (first !== undefined && first.lease_ms === undefined) {
      if (isReturning && first.status !== 'offline') throw AgentReplaced(card.agent_id);
      return this.#agents.join(card, instance, 'http', this.#leaseMs);
    }
    return joinAsReplica(this.#agents, card, instance, this.#leaseMs);
  }

  /** Moves a process to the agent's id if that is free, and stores its `stuck` slots. Resolves to its record. */
  async update(before: AgentRecord, stuck: number | undefined): Promise<AgentRecord> {
    const moved = isReplica(before) ? await this.#rejoin(before, { agent_id: agentOf(before.instance) }) : undefined;
    const record = moved ?? before;
    const known = record.stuck_slots ?? 0;
    const count = Math.min(stuck ?? known, record.capacity);
    // A move resets the health.
    if (count === known && (moved === undefined || count === 0)) return record;
    const health = count === 0 ? 'unknown' : count < record.capacity ? 'degraded' : 'unhealthy';
    await this.#agents.setLent(record.instance, -count);
    await this.#agents.setHealth(record.agent_id, health);
    // Last, so that the next heartbeat repeats an update that has failed.
    return (await this.#rejoin(record, { stuck_slots: count || undefined })) ?? record;
  }

  #rejoin(record: AgentRecord, change: Partial<AgentCard>): Promise<AgentRecord | undefined> {
    const { open_breakers: _, ...fields } = record;
    return this.#agents.joinIfFree({ ...storedCard(fields), ...change }, record.instance, this.#leaseMs, 'running');
  }
}
