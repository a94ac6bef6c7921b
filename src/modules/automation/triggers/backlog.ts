// What waits behind each trigger: events in the queue of a topic, and messages in another application's queue.
import { MusterError } from '../../../base/errors/muster-error.js';
import { type InspectQueues, inspecting } from '../../../core/messaging/subscriptions/operate.js';
import type { TriggerBacklog } from './contract.js';
import type { TriggerHost, TriggerReader } from './ports.js';
import type { TriggerStore } from './redis-store.js';
import { queueOf } from './rules.js';
import type { QueueReport, StoredTrigger } from './store.js';

export interface BacklogDeps {
  readonly triggers: TriggerStore;
  readonly config: TriggerReader['config'];
  /** undefined while RabbitMQ is unavailable. */
  readonly inspectQueues: InspectQueues | undefined;
}

export const backlogDepsOf = ({ ports, config }: TriggerHost): BacklogDeps => ({
  triggers: ports.triggers,
  config,
  inspectQueues: ports.bus.state === 'connecting' ? undefined : inspecting(ports),
});

const NO_READER = 'no manager reads its queue; start one';

/** Omits the triggers that have no queue. */
export async function readBacklogs(
  { triggers, config, inspectQueues }: BacklogDeps,
  all: readonly StoredTrigger[],
): Promise<TriggerBacklog[]> {
  const queued = all.flatMap((trigger) => {
    const queue = queueOf(config.MUSTER_PREFIX, trigger);
    return queue === undefined ? [] : [{ spec: trigger.spec, queue }];
  });
  if (queued.length === 0) return [];
  const reports = new Map(Object.entries(await triggers.reports()));
  const reportOf = ({ spec, queue }: (typeof queued)[number]): QueueReport | undefined =>
    reports.get(spec.name)?.queue === queue ? reports.get(spec.name) : undefined;
  // Only managers have a permission on another application's queue, so their count is preferred.
  const uncounted = queued.filter((one) => 'topic' in one.spec.when || reportOf(one) === undefined);
  const counts = await countReady(
    inspectQueues,
    uncounted.map(({ queue }) => queue),
  );
  return queued.map((one) => {
    const report = reportOf(one);
    const ready = report?.ready ?? counts.get(one.queue);
    const problem = report === undefined && 'queue' in one.spec.when ? NO_READER : report?.problem;
    return {
      name: one.spec.name,
      ...(ready !== undefined && { backlog: ready + (report?.held ?? 0) }),
      ...(report?.reason !== undefined && { waiting_for: report.reason }),
      ...(problem !== undefined && { problem }),
    };
  });
}

/** Empty while RabbitMQ is unavailable, or does not show the queues to this user. */
async function countReady(
  inspect: InspectQueues | undefined,
  queues: readonly string[],
): Promise<ReadonlyMap<string, number | undefined>> {
  if (inspect === undefined || queues.length === 0) return new Map();
  try {
    const states = await inspect(queues);
    return new Map(queues.map((queue, i) => [queue, states[i]?.messages]));
  } catch (error) {
    if (error instanceof MusterError && error.code.startsWith('BROKER_')) return new Map();
    throw error;
  }
}
