// Lists queues with their waiting tasks, and pauses capabilities. Used by the CLI and the HTTP API.

import type { Bus } from '../../../base/bus/port.js';
import { taskQueue } from '../../../base/bus/topology.js';
import { addCount } from '../../../base/counts.js';
import { PRIORITIES, type PriorityClass } from '../../../base/priority.js';
import type { CoreInstance } from '../../instance.js';
import { type Backlog, isReady, tasksIn } from '../../policies/backlog/groups.js';
import { readBacklog } from '../../policies/backlog/store.js';
import { offers, type PauseRecord } from '../../registry/contract.js';
import type { Pause } from '../../registry/store.js';

export interface QueueClass {
  readonly priority: string;
  readonly ready: number;
  /** Not all ready tasks were counted, so `ready` is a lower bound. */
  readonly is_more?: true;
  /** Tasks that wait at limits or locks. Absent if there are none. */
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
  readonly counts_are_approximate?: true;
}

/** The queues of all capabilities that are registered, paused or have waiting tasks, sorted by name. */
export async function queues(instance: CoreInstance): Promise<readonly QueueRow[]> {
  const { agents, bus } = instance.ports;
  const [records, paused, backlog] = await Promise.all([agents.all(), agents.pauses(), readBacklog(instance.ports)]);
  const online = new Map<string, number>();
  for (const { capabilities, status } of records)
    for (const { name } of capabilities) addCount(online, name, status === 'offline' ? 0 : 1);
  const waiting = backlog.groups
    .filter((group) => isReady(group) || group.kind === 'limited')
    .map(({ capability }) => capability);
  const names = [...new Set([...online.keys(), ...waiting, ...paused.keys()])].sort();
  const rows: QueueRow[] = [];
  for (const capability of names) {
    rows.push({
      capability,
      paused: paused.has(capability),
      ...(paused.has(capability) ? { pause: toPause(paused.get(capability)!) } : {}),
      agents: online.get(capability) ?? 0,
      classes: await classesOf(bus, instance.config.MUSTER_PREFIX, capability, backlog),
      ...(backlog.isApproximate && { counts_are_approximate: true }),
    });
  }
  return rows;
}

/** Converts the time to ISO 8601. */
export function toPause({ since, ...rest }: Pause): PauseRecord {
  return { ...rest, ...(since === undefined ? {} : { since: new Date(since).toISOString() }) };
}

function classesOf(bus: Bus, prefix: string, capability: string, { groups, isMore }: Backlog): Promise<QueueClass[]> {
  return Promise.all(
    PRIORITIES.map(async (priority, index) => {
      const state = await bus.inspect(taskQueue(prefix, capability, index as PriorityClass));
      const own = groups.filter((group) => group.capability === capability && group.priority === index);
      const limited = tasksIn(own.filter(({ kind }) => kind === 'limited'));
      return {
        priority,
        ready: tasksIn(own.filter(isReady)),
        ...(isMore && { is_more: true as const }),
        ...(limited > 0 && { limited }),
        ...(limited > 0 && isMore && { limited_is_more: true as const }),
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
  return (await agents.all()).filter((agent) => offers(agent, capability)).length;
}
