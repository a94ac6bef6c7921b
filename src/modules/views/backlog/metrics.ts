// Metrics of the backlog, for alerts and autoscalers.

import { PRIORITIES } from '../../../base/priority.js';
import { capability, gauge, many, type Now, type Reading, readingFrom } from '../../../base/telemetry/define-metric.js';
import { standingOf } from '../../../core/queue/releases/rules.js';
import { readTags } from '../../../core/queue/routes/names.js';
import type { Work } from './read.js';
import { STUCK_KINDS, stuckNeeds } from './stuck.js';
import type { Wait } from './waits.js';

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface BacklogSources {
  work?(): Now<Work>;
}

const read = readingFrom<BacklogSources>();
const SUMS = { sums: true } as const;
const priority = PRIORITIES;

const labelsOf = (wait: Wait) => ({
  capability: wait.capability,
  priority: PRIORITIES[wait.priority],
  reason: wait.reason,
});

/** A canary's share is an estimate, because each task is drawn when it is dispatched. */
function startableByRelease({ capability, release, version, tags = '', startable }: Wait, work: Work): Reading {
  const requires = readTags(tags);
  const row = (name: string, tasks: number) =>
    [{ capability, release: name, tags: requires.join(',') }, tasks] as const;
  if (release !== undefined) return [row(release, startable)];
  const tagged = work.agents.filter((agent) => requires.every((tag) => agent.tags.includes(tag)));
  const { current = '', canary } = standingOf(capability, tagged, work.ranks);
  if (canary === undefined || version !== undefined) return [row(current, startable)];
  const share = (startable * canary.percent) / 100;
  return [row(current, startable - share), row(canary.name, share)];
}

export const queueReady = gauge(
  'muster_queue_ready',
  'Tasks waiting for an agent: ready, dispatched, or limited although their limits have room.',
  { priority },
  read('work', ({ waits }) =>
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
    'work',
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
  read('work', ({ waits }) => waits.map((wait) => [labelsOf(wait), wait.count]), SUMS),
);
export const backlogOldestSeconds = gauge(
  'muster_backlog_oldest_seconds',
  'How long the oldest of these tasks has waited. Scheduled tasks and retries count from when they are due.',
  { capability, priority, reason: many },
  read('work', ({ waits, nowMs }) => waits.map((wait) => [labelsOf(wait), Math.max(0, nowMs - wait.since) / 1000])),
);
export const backlogStartable = gauge(
  'muster_backlog_startable',
  'Waiting tasks that more agents of this release, with these tags, would start. The release is empty if any may.',
  { capability, release: many, tags: many },
  read(
    'work',
    (work) => work.waits.flatMap((wait) => startableByRelease(wait, work)).filter(([, tasks]) => tasks > 0),
    SUMS,
  ),
);
export const backlogApproximate = gauge(
  'muster_backlog_approximate',
  '1 if the counts of waiting tasks may be wrong, because of an earlier version or too many groups.',
  {},
  read('work', ({ backlog }) => [[{}, backlog.isApproximate || backlog.isMore ? 1 : 0]]),
);
export const tasksStuck = gauge(
  'muster_tasks_stuck',
  'Tasks that make no progress, with the kind of the item that `muster status` shows for them.',
  { capability, kind: STUCK_KINDS },
  read(
    'work',
    (work) => stuckNeeds(work).map((need) => [{ capability: need.capability!, kind: need.kind }, need.count]),
    SUMS,
  ),
);
