// Lists queues with their waiting tasks, and pauses capabilities. Used by the CLI and the HTTP API.

import type { Bus } from '../../../../base/bus/port.js';
import { taskQueue } from '../../../../base/bus/topology.js';
import { PRIORITIES, type PriorityClass } from '../../../../base/priority.js';
import type { CoreInstance } from '../../../instance.js';
import type { LimitBacklog } from '../../limits/store.js';
import type { PauseRecord } from '../../registry/contract.js';
import type { Pause } from '../../registry/store.js';
import { countReady, type ReadyCounted } from './ready.js';

export interface QueueClass {
  readonly priority: string;
  readonly ready: number;
  /** Not all ready tasks were counted, so `ready` is a lower bound. */
  readonly is_more?: true;
  /** Tasks in the wait queues of limits. Absent if there are none. */
  readonly limited?: number;
  readonly limited_is_more?: true;
  /** Messages in RabbitMQ. null: the queue does not exist yet; it is declared when an agent offers the capability. */
  readonly in_broker: number | null;
  readonly consumers: number | null;
}
export interface QueueRow {
  readonly capability: string;
  readonly paused: boolean;
  /** The known details of the pause. */
  readonly pause?: PauseRecord;
  readonly agents: number;
  readonly classes: readonly QueueClass[];
}

/**
 * The queues of all capabilities that are registered, paused or have waiting tasks, sorted by name. `max` limits how
 * many ready tasks are counted.
 */
export async function queues(instance: CoreInstance, max?: number): Promise<readonly QueueRow[]> {
  const { tasks, agents, limits, bus } = instance.ports;
  const [records, paused, ready, backlog] = await Promise.all([
    agents.all(),
    agents.pauses(),
    countReady(tasks, max),
    limits.backlog(),
  ]);
  const online = new Map<string, number>();
  for (const record of records) {
    for (const { name } of record.capabilities) {
      online.set(name, (online.get(name) ?? 0) + (record.status === 'offline' ? 0 : 1));
    }
  }
  const limited = backlog.groups.map(({ capability }) => capability);
  const names = [...new Set([...online.keys(), ...ready.of.keys(), ...limited, ...paused.keys()])].sort();
  const rows: QueueRow[] = [];
  for (const capability of names) {
    rows.push({
      capability,
      paused: paused.has(capability),
      ...(paused.has(capability) ? { pause: toPause(paused.get(capability)!) } : {}),
      agents: online.get(capability) ?? 0,
      classes: await classesOf(bus, instance.config.MUSTER_PREFIX, capability, ready, backlog),
    });
  }
  return rows;
}

/** Converts the time to ISO 8601. */
export function toPause({ since, ...rest }: Pause): PauseRecord {
  return { ...rest, ...(since === undefined ? {} : { since: new Date(since).toISOString() }) };
}

function classesOf(
  bus: Bus,
  prefix: string,
  capability: string,
  ready: ReadyCounted,
  backlog: LimitBacklog,
): Promise<QueueClass[]> {
  const groups = backlog.groups.filter((group) => group.capability === capability);
  return Promise.all(
    PRIORITIES.map(async (priority, index) => {
      const state = await bus.inspect(taskQueue(prefix, capability, index as PriorityClass));
      const limited = groups.reduce((sum, group) => sum + (group.priority === index ? group.tasks : 0), 0);
      return {
        priority,
        ready: ready.of.get(capability)?.[index] ?? 0,
        ...(ready.isMore[index] === true ? { is_more: true as const } : {}),
        ...(limited > 0 && { limited }),
        ...(limited > 0 && backlog.isMore && { limited_is_more: true as const }),
        in_broker: state?.messages ?? null,
        consumers: state?.consumers ?? null,
      };
    }),
  );
}

/**
 * Pauses or resumes a capability. While it is paused, running tasks continue, and no agent starts new ones, including
 * agents that join later. Resolves to the number of agents that offer it.
 */
export async function setPaused(
  instance: CoreInstance,
  capability: string,
  paused: boolean,
  why: { readonly by?: string; readonly reason?: string } = {},
): Promise<number> {
  const { agents } = instance.ports;
  await agents.setPaused(capability, paused, why);
  if (paused) instance.emitter.emit('queue.paused', { capability, ...why });
  else instance.emitter.emit('queue.resumed', { capability });
  if (!paused) await instance.taskCommands.releaseDue();
  return (await agents.all()).filter((agent) => agent.capabilities.some(({ name }) => name === capability)).length;
}
