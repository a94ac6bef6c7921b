// Reads the wait-for graph of a lock: its holders, the tasks and locks that they wait for, and so on. The reads are not
// atomic.
import { toClass } from '../../../../base/priority.js';
import type { TaskLookup } from '../../../queue/task/lookup.js';
import { LOCK_TARGET } from '../../../queue/task/rules/reserved-keys.js';
import type { TaskWaitStore } from '../../../queue/waits/store.js';
import type { Task } from '../../../tasks/contract.js';
import type { TaskListing } from '../../../tasks/queries/store.js';
import type { LockStore } from '../redis-store.js';
import { partyText } from '../rules.js';
import type { HoldingTicket, WaitingTicket } from '../store.js';
import type { WaitNode } from './rules.js';

/** Nodes beyond this limit are assumed able to proceed. A task has two nodes. */
const MAX_NODES = 5000;
const MAX_TARGETS = 1000;
const RUN_TARGET = '#run:';

export interface GraphStores {
  readonly locks: LockStore;
  readonly tasks: TaskListing & TaskLookup & TaskWaitStore;
}

/** A wait for a lock. Aborting it breaks every cycle that contains it. */
export interface LockWait {
  readonly lock: string;
  readonly priority: number;
  readonly began: number;
  /** A ticket, or a task that waits for its `locks` in the state 'limited'. */
  readonly by: { readonly ticket: string; readonly isShared: boolean } | { readonly task: string };
}

export interface GraphNode extends WaitNode {
  /** Differs between two reads if the node made progress in between. */
  readonly version?: string;
  /** The node's clause in the description of a cycle. Its subject is the object of the previous clause. */
  readonly text?: string;
  readonly wait?: LockWait;
  /** Set for lock nodes. */
  readonly holders?: readonly HoldingTicket[];
}

export const lockNode = (lock: string): string => `lock ${lock}`;

export function readGraph(stores: GraphStores, lock: string): Promise<ReadonlyMap<string, GraphNode>> {
  return new GraphReader(stores).read(lock);
}

/** Each private method that returns a string schedules the read of a node and returns the name of that node. */
class GraphReader {
  readonly #stores: GraphStores;
  readonly #reads = new Map<string, () => GraphNode | Promise<GraphNode>>();
  readonly #tasks = new Map<string, Promise<Task | undefined>>();
  readonly #tickets = new Map<string, Promise<ReadonlyMap<string, WaitingTicket>>>();

  constructor(stores: GraphStores) {
    this.#stores = stores;
  }

  async read(lock: string): Promise<ReadonlyMap<string, GraphNode>> {
    const graph = new Map<string, GraphNode>();
    this.#lock(lock);
    while (graph.size < this.#reads.size) {
      const level = [...this.#reads].slice(graph.size);
      const nodes = await Promise.all(level.map(([, read]) => read()));
      for (const [i, [name]] of level.entries()) graph.set(name, nodes[i]!);
    }
    return graph;
  }

  #node(name: string, read: () => GraphNode | Promise<GraphNode>): string {
    if (!this.#reads.has(name) && this.#reads.size < MAX_NODES) this.#reads.set(name, read);
    return name;
  }

  /** A lock is free once all its holders have released it. */
  #lock(lock: string): string {
    return this.#node(lockNode(lock), async () => {
      const holders = await this.#stores.locks.holdersOf(lock);
      return { needs: holders.map((holder) => this.#release(holder)), holders };
    });
  }

  /** A holder releases its lock after its nested waits. A task that keeps the lock must also resume or finish. */
  #release(holder: HoldingTicket): string {
    return this.#node(`holder ${holder.ticket}`, () => {
      const needs = holder.inner.map((ticket) => this.#grant(ticket));
      if (holder.keptUntil === 'end') needs.push(this.#end(holder.task!));
      if (holder.keptUntil === 'release') needs.push(this.#resumption(holder.task!));
      return { needs, version: String(holder.token), text: `is held by ${partyText(holder)}` };
    });
  }

  #grant({ ticket, lock, mode, priority, began }: WaitingTicket): string {
    return this.#node(`ticket ${ticket}`, () => ({
      needs: [this.#lock(lock)],
      text: `waits for '${lock}'`,
      wait: { lock, priority, began, by: { ticket, isShared: mode === 'shared' } },
    }));
  }

  #end(id: string): string {
    return this.#node(`end ${id}`, async () => {
      const waits = [...(await this.#waits(id)).values()];
      return { needs: [this.#resumption(id), ...waits.map((ticket) => this.#grant(ticket))] };
    });
  }

  /** The point at which a task starts or resumes. */
  #resumption(id: string): string {
    return this.#node(`resumption ${id}`, async () => {
      const task = await this.#task(id);
      if (task === undefined) return { needs: [] };
      const version = `${task.status} ${task.attempt} ${task.deaths}`;
      // Handlers that wait for a lock do not keep a limit full: see locks/lock-needs.ts.
      if (task.status === 'limited')
        return { needs: (task.locks ?? []).map((lock) => this.#admission(task, lock)), version };
      const wait = await this.#stores.tasks.waitOf(id, MAX_TARGETS);
      if (wait === undefined) return { needs: [] };
      const waits = await this.#waits(id);
      return { needs: wait.targets.map((target) => this.#target(target, waits)), any: wait.any, version };
    });
  }

  #admission({ id, priority, submitted_at }: Task, lock: string): string {
    return this.#node(`admission ${id} ${lock}`, async () => {
      // A task that keeps its locks across attempts may be waiting for a limit.
      if ((await this.#stores.locks.holdersOf(lock)).some(({ task }) => task === id)) return { needs: [] };
      return {
        needs: [this.#lock(lock)],
        text: `waits for '${lock}'`,
        wait: { lock, priority: toClass(priority), began: Date.parse(submitted_at), by: { task: id } },
      };
    });
  }

  /** Approvals, events and votes get no node: they can always arrive. */
  #target(target: string, waits?: ReadonlyMap<string, WaitingTicket>): string {
    const ticket = waits?.get(target);
    if (ticket !== undefined) return this.#grant(ticket);
    if (target.startsWith(RUN_TARGET))
      return this.#node(target, async () => {
        const ids = await this.#stores.tasks.runTasks(target.slice(RUN_TARGET.length));
        return { needs: ids.slice(0, MAX_TARGETS).map((id) => this.#target(id)) };
      });
    if (target.startsWith('#')) return target;
    return this.#node(`target ${target}`, async () => {
      const task = await this.#task(target);
      return { needs: [this.#end(target)], text: `waits for task ${target} (${task?.capability})` };
    });
  }

  #task(id: string): Promise<Task | undefined> {
    return this.#tasks.getOrInsertComputed(id, () => this.#stores.tasks.find(id));
  }

  /** The waiting tickets of a task, by target. */
  #waits(id: string): Promise<ReadonlyMap<string, WaitingTicket>> {
    return this.#tickets.getOrInsertComputed(id, async () => {
      const task = await this.#task(id);
      const waits = await this.#stores.locks.waitsOf(id, task?.status === 'running' ? task.agent : undefined);
      return new Map(waits.map((wait) => [LOCK_TARGET + wait.ticket, wait]));
    });
  }
}
