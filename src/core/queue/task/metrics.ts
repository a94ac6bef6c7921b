// Metrics of tasks and runs.

import { splitTaskId } from '../../../base/names.js';
import { PRIORITIES } from '../../../base/priority.js';
import type { Counts } from '../../../base/telemetry/define-event.js';
import {
  capability,
  counter,
  gauge,
  histogram,
  LONG,
  NONE,
  type Now,
  readingFrom,
  USUAL,
} from '../../../base/telemetry/define-metric.js';
import { TASK_REASONS } from '../../tasks/contract.js';
import type { taskEvents } from './events.js';

/** The `workflow_type` label of a run, which may be any string. 'none' for runs without it. */
const workflow_type = { cap: 100 };
const priority = PRIORITIES;

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface TaskSources {
  counts?(): Now<{ readonly timers: number; readonly running: number }>;
  /** Unfinished runs and workflows, by workflow_type. */
  workflows?(): Now<ReadonlyMap<string, number>>;
}

const read = readingFrom<TaskSources>();

export const tasksSubmitted = counter('muster_tasks_submitted_total', 'Tasks accepted.', { capability, priority });
export const tasksDeduplicated = counter(
  'muster_tasks_deduplicated_total',
  'Submissions that stored nothing, because another task held the unique key.',
  { capability },
);
export const tasksDispatched = counter('muster_tasks_dispatched_total', 'Tasks whose message the broker confirmed.', {
  capability,
});
export const tasksStarted = counter('muster_tasks_started_total', 'Attempts started.', { capability, priority });
export const tasksCompleted = counter(
  'muster_tasks_completed_total',
  'Tasks completed, except those that undo the steps of a workflow.',
  { capability },
);
export const tasksRetried = counter('muster_tasks_retried_total', 'Failed attempts that will be retried.', {
  capability,
});
export const tasksRedriven = counter('muster_tasks_redriven_total', 'Dead tasks made ready again.', { capability });
export const tasksPutOff = counter(
  'muster_tasks_put_off_total',
  'Attempts deferred by a rate limit, an outage, an open circuit breaker, a pause or a deadlock. They do not count as failed.',
  {
    capability,
  },
);
export const tasksDead = counter('muster_tasks_dead_total', 'Tasks that became dead.', {
  capability,
  reason: TASK_REASONS,
});
export const tasksCancelled = counter('muster_tasks_cancelled_total', 'Tasks cancelled.', {
  capability,
  reason: TASK_REASONS,
});
export const tasksRescued = counter(
  'muster_tasks_rescued_total',
  'Tasks reclaimed from an agent that was lost or handed them back.',
  {
    capability,
    cause: ['lease_expired', 'agent_gone', 'handed_back'],
  },
);
export const tasksStale = counter('muster_tasks_stale_total', 'Ignored reports from stale attempts.', {
  capability,
});
export const tasksDuplicate = counter(
  'muster_tasks_duplicate_total',
  'Dropped messages of tasks that were already running or finished.',
  {
    capability,
  },
);
export const taskWaitSeconds = histogram(
  'muster_task_wait_seconds',
  'Time from a task becoming ready to its start.',
  USUAL,
  {
    capability,
    priority,
  },
);
export const taskDurationSeconds = histogram(
  'muster_task_duration_seconds',
  'Duration of the attempts that completed a task.',
  USUAL,
  { capability },
);
export const tasksRunning = gauge(
  'muster_tasks_running',
  'Tasks that agents are running.',
  {},
  read('counts', ({ running }) => [[{}, running]]),
);
export const tasksTimed = gauge(
  'muster_tasks_timed',
  'Tasks waiting for a timer: scheduled or retrying.',
  {},
  read('counts', ({ timers }) => [[{}, timers]]),
);
export const tasksSuspended = counter(
  'muster_tasks_suspended_total',
  'Attempts suspended to wait for other tasks, an approval or a timer.',
  { capability },
);
export const runsSubmitted = counter('muster_runs_submitted_total', 'Runs accepted.');
export const workflowsActive = gauge(
  'workflows_active',
  'Unfinished runs and workflows.',
  { workflow_type },
  read(
    'workflows',
    (counts) =>
      [...counts].sort((a, b) => b[1] - a[1]).map(([type, n]) => [{ workflow_type: type || NONE }, n] as const),
    { sums: true },
  ),
);
export const workflowDurationSeconds = histogram(
  'workflow_duration_seconds',
  'Time from the submission of a run, or the start of a workflow, to its end.',
  LONG,
  {
    workflow_type,
    status: ['completed', 'failed'],
  },
);
export const workflowSteps = counter('workflow_steps_total', 'Completed tasks of runs, and steps of workflows.', {
  workflow_type,
});
export const checkpoints = counter(
  'muster_checkpoints_total',
  'Checkpoints stored: one for each completed step of a workflow, and each saved state of a graph.',
  { kind: ['workflow', 'graph'] },
);
export const workflowFailures = counter(
  'workflow_failures_total',
  'Runs that ended with a dead or cancelled task, and workflows that failed.',
  {
    workflow_type,
  },
);
export const messagesMalformed = counter(
  'muster_messages_malformed_total',
  'Malformed messages. They are dead-lettered, except events from other programs, which are dropped.',
);
export const messagesParked = counter(
  'muster_messages_parked_total',
  'Messages parked because no agent offered their capability.',
);
export const messagesForwarded = counter(
  'muster_messages_forwarded_total',
  'Parked messages forwarded when an agent offered their capability.',
);

const ofWorkflow = (e: { readonly workflow_type?: string }) => ({ workflow_type: e.workflow_type ?? NONE });

export const counts: Counts<typeof taskEvents> = {
  'task.submitted': (e, m) => m.add(tasksSubmitted, { capability: e.capability, priority: e.priority }),
  'task.deduplicated': (e, m) => m.add(tasksDeduplicated, { capability: e.capability }),
  'task.dispatched': (e, m) => m.add(tasksDispatched, { capability: e.capability }),
  'task.started': (e, m) => {
    const labels = { capability: e.capability, priority: e.priority };
    m.add(tasksStarted, labels);
    m.observeMs(taskWaitSeconds, labels, e.waited_ms);
  },
  'task.completed': (e, m) => {
    if (e.undoes !== undefined) return;
    m.add(tasksCompleted, { capability: e.capability });
    m.observeMs(taskDurationSeconds, { capability: e.capability }, e.duration_ms);
    if (splitTaskId(e.task).key !== '') m.add(workflowSteps, ofWorkflow(e));
  },
  'task.retrying': (e, m) => m.add(tasksRetried, { capability: e.capability }),
  'task.put_off': (e, m) => m.add(tasksPutOff, { capability: e.capability }),
  'task.suspended': (e, m) => m.add(tasksSuspended, { capability: e.capability }),
  'task.dead': (e, m) => m.add(tasksDead, { capability: e.capability, reason: e.reason }),
  'task.redriven': (e, m) => m.add(tasksRedriven, { capability: e.capability }),
  'task.cancelled': (e, m) => m.add(tasksCancelled, { capability: e.capability, reason: e.reason }),
  'task.rescued': (e, m) => m.add(tasksRescued, { capability: e.capability, cause: e.cause }),
  'task.stale': (e, m) => m.add(tasksStale, { capability: e.capability }),
  'task.duplicate': (e, m) => m.add(tasksDuplicate, { capability: e.capability }),
  'run.submitted': (_, m) => m.add(runsSubmitted, {}),
  'run.finished': (e, m) => {
    m.observeMs(workflowDurationSeconds, { ...ofWorkflow(e), status: e.status }, e.duration_ms);
    if (e.status === 'failed') m.add(workflowFailures, ofWorkflow(e));
  },
  'message.malformed': (_, m) => m.add(messagesMalformed, {}),
  'message.parked': (_, m) => m.add(messagesParked, {}),
  'message.forwarded': (e, m) => m.add(messagesForwarded, {}, e.messages),
};
