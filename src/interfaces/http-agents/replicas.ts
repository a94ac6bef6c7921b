// Lets several processes of an HTTP agent run under one id.
//
// Each process has its own record in the registry: one under the agent's id, and the others under '<id>--2' and so on.
// A process takes the lowest number that is free, so restarts reuse records and inboxes. It takes over the agent's id as
// soon as that is free, so whatever is addressed to the agent reaches a live process. Paths, credentials and instance
// names always have the agent's id.

import { agentOf } from '../../base/instances.js';
import { storedCard } from '../../core/registry/card.js';
import { type AgentCard, type AgentRecord, isReplica } from '../../core/registry/contract.js';
import { AgentReplaced } from '../../core/registry/errors.js';
import type { AgentStore } from '../../core/registry/store.js';

const MAX_ID_LENGTH = 63;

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
    for (let number = 1; ; number++) {
      const suffix = number === 1 ? '' : `--${number}`;
      const agent_id = card.agent_id.slice(0, MAX_ID_LENGTH - suffix.length) + suffix;
      const joined = await this.#agents.joinIfFree({ ...card, agent_id }, instance, this.#leaseMs, 'new');
      if (joined !== undefined) return joined;
    }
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
