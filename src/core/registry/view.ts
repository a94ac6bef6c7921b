// This process's view of the registry: agents by id and by capability, updated by notifications and full refreshes.
// Events are derived by comparing old and new records, so a lost or repeated notification still causes exactly one
// event.

import type { EmittedEvents } from '../catalog.js';
import type { AgentRecord } from './contract.js';
import type { RegistryChange } from './store.js';

type ViewEvent = 'agent.joined' | 'agent.left' | 'agent.changed' | 'agent.draining' | 'queue.paused' | 'queue.resumed';
export type EmitViewEvent = <N extends ViewEvent>(event: N, data: EmittedEvents[N]) => void;

export class View {
  readonly #emit: EmitViewEvent;
  #agents = new Map<string, AgentRecord>();
  #byCapability = new Map<string, Map<string, AgentRecord>>();
  #paused: ReadonlySet<string> = new Set();
  #loaded = false;

  constructor(emit: EmitViewEvent) {
    this.#emit = emit;
  }

  get(id: string): AgentRecord | undefined {
    return this.#agents.get(id);
  }

  all(): Iterable<AgentRecord> {
    return this.#agents.values();
  }

  get size(): number {
    return this.#agents.size;
  }

  byCapability(name: string): Iterable<AgentRecord> {
    return this.#byCapability.get(name)?.values() ?? [];
  }

  /** Candidates for having all of these capabilities: the agents with the rarest of them. undefined: no capability was named. */
  withAll(names: readonly string[]): Iterable<AgentRecord> | undefined {
    if (names.length === 0) return undefined;
    const [rarest] = names.map((name) => this.#byCapability.get(name)).sort((a, b) => (a?.size ?? 0) - (b?.size ?? 0));
    return rarest?.values() ?? [];
  }

  get paused(): ReadonlySet<string> {
    return this.#paused;
  }

  /**
   * Replaces everything except what changed during the read: those changes are newer, and undoing them would cause two false events. The
   * first call causes no events.
   */
  replace(records: readonly AgentRecord[], paused: readonly string[], meanwhile: readonly RegistryChange[]): void {
    const first = !this.#loaded;
    this.#loaded = true;
    const touched = new Set(first ? [] : meanwhile.map(subjectOf));
    const present = new Set(records.map((record) => record.agent_id));
    for (const [id, record] of this.#agents) if (!present.has(id) && !touched.has(id)) this.#remove(record);
    for (const record of records) if (!touched.has(record.agent_id)) this.#put(record, first);
    if (!touched.has(QUEUES)) this.#setPaused(new Set(paused), first);
    if (first) for (const change of meanwhile) this.apply(change);
  }

  /** Ignored until the first full load. */
  apply(change: RegistryChange): void {
    if (!this.#loaded) return;
    switch (change.kind) {
      case 'joined':
      case 'changed':
        this.#put(change.agent, false);
        break;
      case 'left':
        this.#leave(change);
        break;
      case 'draining': {
        const record = this.#agents.get(change.agent_id);
        if (record !== undefined) this.#put({ ...record, draining: change.draining }, false);
        break;
      }
      case 'breaker':
        this.#setBreaker(change);
        break;
      case 'paused':
        this.#setPaused(new Set([...this.#paused, change.capability]), false);
        break;
      case 'resumed':
        this.#setPaused(new Set([...this.#paused].filter((name) => name !== change.capability)), false);
        break;
    }
  }

  #setBreaker({ agent_id, capability, open }: Extract<RegistryChange, { kind: 'breaker' }>): void {
    const record = this.#agents.get(agent_id);
    if (record === undefined) return;
    const { open_breakers = [], ...rest } = record;
    const others = open_breakers.filter((name) => name !== capability);
    const now = open ? [...others, capability].sort() : others;
    this.#put(now.length === 0 ? rest : ({ ...rest, open_breakers: now } as AgentRecord), false);
  }

  #leave({ agent_id, instance, reason }: Extract<RegistryChange, { kind: 'left' }>): void {
    const record = this.#agents.get(agent_id);
    if (record === undefined || (record.instance !== instance && instance !== '')) return;
    // For 'replaced' the join of the newer instance follows, and for 'lease_expired' the manager that found it emits the event.
    if (reason === 'stopped') this.#remove(record);
    else if (reason === 'lease_expired') this.#put({ ...record, status: 'offline' }, false);
  }

  #put(record: AgentRecord, silent: boolean): void {
    const before = this.#agents.get(record.agent_id);
    if (before === record) return;
    this.#agents.set(record.agent_id, record);
    this.#index(before, record);
    if (!silent) this.#emitChanges(before, record);
  }

  #emitChanges(before: AgentRecord | undefined, record: AgentRecord): void {
    const { agent_id: agent, instance } = record;
    const capabilities = namesOf(record);
    if (before !== undefined && before.instance !== instance && before.status !== 'offline') {
      this.#emit('agent.left', { agent, instance: before.instance, reason: 'replaced' });
    }
    // An offline agent can return without joining if its lease expired unnoticed. No event reported that it left, so
    // none reports its return.
    const back = before?.status === 'offline' && before.updated_at !== record.updated_at;
    const came = before === undefined || before.instance !== instance || back;
    if (came && record.status !== 'offline') this.#emit('agent.joined', { agent, instance, capabilities });
    else if (before !== undefined && !sameNames(before, record)) this.#emit('agent.changed', { agent, capabilities });
    if (record.draining && before?.draining !== true) this.#emit('agent.draining', { agent });
  }

  #remove(record: AgentRecord): void {
    this.#agents.delete(record.agent_id);
    this.#index(record, undefined);
    // The event for an offline agent was emitted when it was lost; only its record is removed now.
    if (record.status !== 'offline')
      this.#emit('agent.left', { agent: record.agent_id, instance: record.instance, reason: 'stopped' });
  }

  #index(before: AgentRecord | undefined, after: AgentRecord | undefined): void {
    if (before !== undefined && before.capabilities !== after?.capabilities) {
      for (const name of namesOf(before)) {
        const agents = this.#byCapability.get(name);
        agents?.delete(before.agent_id);
        if (agents?.size === 0) this.#byCapability.delete(name);
      }
    }
    for (const { name } of after?.capabilities ?? []) {
      this.#byCapability.getOrInsertComputed(name, () => new Map()).set(after!.agent_id, after!);
    }
  }

  #setPaused(paused: ReadonlySet<string>, silent: boolean): void {
    const before = this.#paused;
    this.#paused = paused;
    if (silent) return;
    for (const capability of paused) if (!before.has(capability)) this.#emit('queue.paused', { capability });
    for (const capability of before) if (!paused.has(capability)) this.#emit('queue.resumed', { capability });
  }
}

/** Stands for changes to the paused queues. Not a valid agent id. */
const QUEUES = '*';
function subjectOf(change: RegistryChange): string {
  if (change.kind === 'joined' || change.kind === 'changed') return change.agent.agent_id;
  if (change.kind === 'promoted' || change.kind === 'queues') return '';
  return 'agent_id' in change ? change.agent_id : QUEUES;
}

function namesOf(record: AgentRecord): string[] {
  return record.capabilities.map((capability) => capability.name);
}

function sameNames(a: AgentRecord, b: AgentRecord): boolean {
  return a.capabilities === b.capabilities || namesOf(a).sort().join() === namesOf(b).sort().join();
}
