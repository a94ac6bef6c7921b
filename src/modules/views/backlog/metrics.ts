// Metrics of the backlog, for alerts and autoscalers.

import { PRIORITIES } from '../../../base/priority.js';
import { capability, gauge, many, type Now, readingFrom } from '../../../base/telemetry/define-metric.js';
import type { BacklogGroup } from '../../../core/policies/backlog/groups.js';
import type { Need } from '../overview/contract.js';

/** See waits.ts. */
type Wait = BacklogGroup & { readonly reason: string; readonly queued: number };

export interface Startable {
  readonly capability: string;
  readonly release: string;
  readonly tags: string;
  readonly tasks: number;
}

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface BacklogSources {
  backlog?(): Now<{
    readonly nowMs: number;
    readonly waits: readonly Wait[];
    readonly startable: readonly Startable[];
    readonly isApproximate: boolean;
  }>;
  stuck?(): Now<readonly Need[]>;
}

const read = readingFrom<BacklogSources>();
const SUMS = { sums: true } as const;
const priority = PRIORITIES;

const labelsOf = (wait: Wait) => ({
  capability: wait.capability,
  priority: PRIORITIES[wait.priority],
  reason: wait.reason,
});

export const queueReady = gauge(
  'muster_queue_ready',
  'Tasks waiting for an agent: ready, dispatched, or limited although their limits have room.',
  { priority },
  read('backlog', ({ waits }) =>
    PRIORITIES.map((name, index) => [
      { priority: name },
      waits.reduce((sum, wait) => sum + (wait.priority === index ? wait.queued : 0), 0),
    ]),
  ),
);
export const queueUnpublished = gauge(
  'muster_queue_unpublished',
  'Tasks waiting for an agent that have no message in RabbitMQ: withheld by a pause or a breaker, or limited although their limits have room.',
  { capability },
  read(
    'backlog',
    ({ waits }) =>
      waits
        .filter(({ kind }) => kind === 'withheld' || kind === 'limited')
        .map((wait) => [{ capability: wait.capability }, wait.queued]),
    SUMS,
  ),
);
export const backlogTasks = gauge(
  'muster_backlog_tasks',
  'Waiting tasks, with the reason that `muster task why` gives for those that are ready.',
  { capability, priority, reason: many },
  read('backlog', ({ waits }) => waits.map((wait) => [labelsOf(wait), wait.count]), SUMS),
);
export const backlogOldestSeconds = gauge(
  'muster_backlog_oldest_seconds',
  'How long the oldest of these tasks has waited. Scheduled tasks and retries count from when they are due.',
  { capability, priority, reason: many },
  read('backlog', ({ waits, nowMs }) => waits.map((wait) => [labelsOf(wait), Math.max(0, nowMs - wait.since) / 1000])),
);
export const backlogStartable = gauge(
  'muster_backlog_startable',
  'Waiting tasks that more agents of this release, with these tags, would start. The release is empty if any may.',
  { capability, release: many, tags: many },
  read('backlog', ({ startable }) => startable.map(({ tasks, ...labels }) => [labels, tasks]), SUMS),
);
export const backlogApproximate = gauge(
  'muster_backlog_approximate',
  '1 if the counts of waiting tasks may be wrong, because they are not indexed yet or have too many groups.',
  {},
  read('backlog', ({ isApproximate }) => [[{}, isApproximate ? 1 : 0]]),
);
export const tasksStuck = gauge(
  'muster_tasks_stuck',
  'Tasks that make no progress, with the kind of the item that `muster status` shows for them.',
  { capability, kind: ['no_agent', 'tags_missing', 'agents_unavailable', 'stalled', 'hung', 'crashing'] },
  read('stuck', (needs) => needs.map((need) => [{ capability: need.capability!, kind: need.kind }, need.count]), SUMS),
);
