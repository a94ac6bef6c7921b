// Workflows and their timelines as users see them.
import { isoTime } from '../../base/clock.js';
import { redactError } from '../../telemetry/redact.js';
import { RUN_PATTERN } from '../patterns/run.js';
import type { Task } from '../tasks/contract.js';
import { APPROVAL, EVENT } from '../tasks/model/model.js';
import { runIdOfKey } from '../tasks/prepare.js';
import type { Status, WorkflowState, WorkflowStep } from './contract.js';
import type { Entry } from './log.js';
import { isOver, keyOfStep } from './rules.js';
import type { StoredEntry, StoredWorkflow } from './store.js';

/** A step that was repeated more often is shown without its task. */
const MOST_TIMES = 10;

/** `task`: the one that runs it; undefined: it has none, or the task is deleted already. */
export function viewWorkflow(stored: StoredWorkflow, task: Task | undefined): WorkflowState {
  const { id, type, state, version, agents, entries, startedAt, updatedAt } = stored;
  const status = statusOf(stored, task);
  const endedAt = task?.finished_at ?? (isOver(status) ? isoTime(updatedAt) : undefined);
  const [current, ...others] = Object.keys(stored.doing);
  const pattern = type === RUN_PATTERN ? patternOf(task) : undefined;
  return {
    ...{ workflow_id: id, type, ...(pattern && { pattern }), status, paused: stored.isPaused },
    doing: isOver(status) ? [] : Object.entries(stored.doing).map(([step, since]) => viewDoing(id, step, since, task)),
    ...(current === undefined
      ? {}
      : { current_step: others.length === 0 ? current : `${current} and ${others.length} more` }),
    ...{ state: state as WorkflowState['state'], version, agents: [...agents], steps: entries },
    ...{ started_at: isoTime(startedAt), updated_at: isoTime(updatedAt) },
    ...(isOver(status) && endedAt !== undefined ? { completed_at: endedAt } : {}),
    ...(status === 'failed' && task?.error !== undefined ? { error: task.error } : {}),
  };
}

/** What a task waits for has the name of the step in it, or is a task that the step submitted. */
function viewDoing(id: string, step: string, since: number, task: Task | undefined): WorkflowState['doing'][number] {
  const about = { name: step, since: isoTime(since) };
  const targets = task?.status === 'suspended' ? task.waiting_for : [];
  if (targets.includes(`${APPROVAL}:${step}`)) return { ...about, waits_for: 'approval' };
  if (targets.includes(`${EVENT}:${step}`)) return { ...about, waits_for: 'event' };
  const tasks = targets.filter((target) => !target.startsWith('#'));
  for (let time = 1; time <= MOST_TIMES && tasks.length > 0; time++) {
    const own = runIdOfKey(keyOfStep(id, step, time));
    if (tasks.includes(own)) return { ...about, waits_for: 'task', task: own };
  }
  return about;
}

/** `parameters` are those of a task of `run-pattern`, which its agent checks. */
function patternOf(task: Task | undefined): string | undefined {
  const { pattern } = (task?.parameters ?? {}) as { pattern?: { pattern?: unknown } };
  return typeof pattern?.pattern === 'string' ? pattern.pattern.slice(0, 63) : undefined;
}

export function statusOf({ hasTask, status, isPaused }: StoredWorkflow, task: Task | undefined): Status {
  // Earlier versions stored 'paused' here too, and it stayed after the pause.
  if (!hasTask) return isOver(status) ? status : isPaused ? 'paused' : 'running';
  switch (task?.status) {
    case undefined:
      return status;
    case 'completed':
      return 'completed';
    case 'dead':
    case 'cancelled':
      return 'failed';
    case 'suspended':
      return isPaused || task.waiting_for.some((each) => each.startsWith('#approval')) ? 'paused' : 'running';
    default:
      return isPaused ? 'paused' : 'running';
  }
}

/** undefined: the entry is only for the workflow itself. */
export function viewStep({ number, at, text }: StoredEntry): WorkflowStep | undefined {
  const entry = JSON.parse(text) as Entry;
  if (entry.kind === 'begun' || (entry.kind === 'undo' && entry.names.length === 0)) return undefined;
  const about = { number, kind: entry.kind, at: isoTime(at) };
  if (entry.kind === 'repeat' || entry.kind === 'undo') return { ...about, names: [...entry.names] };
  const {
    kind: _,
    ms,
    undo: __,
    ...rest
  } = entry as Extract<Entry, { name: string }> & {
    ms?: number;
    undo?: true;
  };
  if ('error' in rest && rest.error !== undefined) Object.assign(rest, { error: redactError(rest.error) });
  return { ...about, ...rest, ...(ms === undefined ? {} : { duration_ms: ms }) } as WorkflowStep;
}
