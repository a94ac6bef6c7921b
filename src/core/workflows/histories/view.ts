// Workflows and their timelines as users see them.

import { compact } from '../../../base/objects.js';
import { redactError } from '../../../base/telemetry/redact.js';
import { isoTime } from '../../../base/time/clock.js';
import type { Values } from '../../data/values/values.js';
import { marked } from '../../policies/untrusted/marked.js';
import { RUN_PATTERN } from '../../queue/task/rules/of-pattern.js';
import { APPROVAL } from '../../queue/task/rules/reserved-keys.js';
import { markOfResult, strictest } from '../../queue/task/untrusted/contract.js';
import type { Task } from '../../tasks/contract.js';
import type { Phase, Status, WorkflowState, WorkflowStep } from './contract.js';
import { type Entry, isInternal, questionOf } from './history.js';
import { type Interrupted, interruptedSteps, type TimelineStores as Stores } from './interrupted.js';
import { waitOfFormat1 } from './release-0.1/implied-wait.js';
import { isOver } from './rules.js';
import type { StoredEntry, StoredWorkflow, WorkflowStore } from './store.js';

type Doing = WorkflowState['doing'][number];

/** A workflow that users can see. undefined: there is none, it has not started, or the task is a plain handler. */
export async function findWorkflow(store: WorkflowStore, id: string): Promise<StoredWorkflow | undefined> {
  const found = await store.find(id);
  return found?.isHidden === true ? undefined : found;
}

/** `task`: the task that runs the workflow. undefined: it has none, or the task is deleted or lost. */
export function viewWorkflow(stored: StoredWorkflow, task: Task | undefined): WorkflowState {
  const { id, type, state, version, codeVersion, agents, entries, startedAt, updatedAt, fork } = stored;
  const status = statusOf(stored, task);
  const endedAt = task?.finished_at ?? (isOver(status) ? isoTime(stored.ended?.at ?? updatedAt) : undefined);
  const [current, ...others] = Object.keys(stored.doing);
  const pattern = type === RUN_PATTERN ? patternOf(task) : undefined;
  const error = task === undefined ? stored.ended?.error : task.error;
  const doing = isOver(status) ? [] : Object.keys(stored.doing).map((step) => viewDoing(stored, step, task));
  return {
    workflow_id: id,
    type,
    ...(pattern && { pattern }),
    ...(task?.tenant !== undefined && { tenant: task.tenant }),
    status,
    phase: phaseOf(stored, unlessRecovered(stored, task), doing),
    paused: stored.isPaused,
    ...(codeVersion !== undefined && { code_version: codeVersion }),
    ...(task?.release !== undefined && { release: task.release }),
    ...(fork && { forked_from: { workflow_id: fork.of, number: fork.to, ...(fork.name && { step: fork.name }) } }),
    doing,
    ...(current !== undefined && {
      current_step: others.length === 0 ? current : `${current} and ${others.length} more`,
    }),
    state: state as WorkflowState['state'],
    version,
    agents: [...agents],
    steps: entries,
    started_at: isoTime(startedAt),
    updated_at: isoTime(updatedAt),
    ...(isOver(status) && endedAt !== undefined && { completed_at: endedAt }),
    ...(status === 'failed' && error !== undefined && { error }),
    ...marked(strictest([stored.untrusted, task && markOfResult(task)])),
  };
}

function viewDoing({ id, doing, waits }: StoredWorkflow, step: string, task: Task | undefined): Doing {
  const about = { name: step, since: isoTime(doing[step]!) };
  if (waits === undefined) return { ...about, ...waitOfFormat1(id, step, task) };
  if (!Object.hasOwn(waits, step)) return about;
  const { kind, task: own, inbox, until } = waits[step]!;
  return {
    ...about,
    kind,
    ...((kind === 'approval' || kind === 'event' || kind === 'task') && { waits_for: kind }),
    ...(own !== undefined && { task: own }),
    ...(inbox !== undefined && { inbox }),
    ...(until !== undefined && { until: isoTime(until) }),
  };
}

/** `parameters` are those of a task of `run-pattern`, which its agent checks. */
function patternOf(task: Task | undefined): string | undefined {
  const { pattern } = (task?.parameters ?? {}) as { pattern?: { pattern?: unknown } };
  return typeof pattern?.pattern === 'string' ? pattern.pattern.slice(0, 63) : undefined;
}

/** A task that was recovered knows nothing of the workflow's waits until an agent has run it. */
const unlessRecovered = ({ token, status }: StoredWorkflow, task: Task | undefined): Task | undefined =>
  token > 0 && !isOver(status) && task?.attempt === 0 && task.finished_at === undefined ? undefined : task;

export function statusOf(stored: StoredWorkflow, found: Task | undefined): Status {
  const { hasTask, status, isPaused, waits = {} } = stored;
  const task = unlessRecovered(stored, found);
  // Versions before 0.2 stored 'paused' here too, and it stayed after the pause.
  if (!hasTask) return isOver(status) ? status : isPaused ? 'paused' : 'running';
  switch (task?.status) {
    case undefined:
      if (isOver(status)) return status;
      return isPaused || Object.values(waits).some(({ kind }) => kind === 'approval') ? 'paused' : 'running';
    case 'completed':
      return 'completed';
    case 'dead':
    case 'cancelled':
      return 'failed';
    case 'suspended':
      return isPaused || task.waiting_for.some((each) => each.startsWith(APPROVAL)) ? 'paused' : 'running';
    default:
      return isPaused ? 'paused' : 'running';
  }
}

function phaseOf(stored: StoredWorkflow, task: Task | undefined, doing: readonly Doing[]): Phase {
  const status = statusOf(stored, task);
  const isCancelled = task === undefined ? stored.ended?.as === 'cancelled' : task.status === 'cancelled';
  if (isOver(status)) return isCancelled ? 'cancelled' : status;
  if (stored.isPaused) return 'paused';
  const isActive = task === undefined ? stored.hasTask : task.status === 'running';
  const isWaiting = isActive && doing.length > 0 && doing.every(({ kind }) => kind !== undefined);
  return isWaiting || task?.status === 'suspended' ? 'waiting' : 'running';
}

/**
 * Up to `limit` entries of the timeline after the position `after`. `last`: the position up to which the history was
 * read. A page with large results ends before its limit.
 */
export async function readTimeline(
  stores: Stores,
  workflow: StoredWorkflow,
  after: number,
  limit: number,
  which: Interrupted = 'last',
): Promise<{ readonly items: WorkflowStep[]; readonly last: number }> {
  const { id, entries } = workflow;
  const items: WorkflowStep[] = [];
  let last = after;
  while (items.length < limit && last < entries) {
    const wanted = Math.min(limit - items.length, entries - last);
    const some = await stores.workflows.log(id, last, wanted);
    const interrupted = await interruptedSteps(stores, workflow, some, which);
    items.push(...some.flatMap((entry) => interrupted.get(entry.number) ?? viewStep(entry) ?? []));
    last = some.at(-1)?.number ?? entries;
    if (some.length < wanted && items.length > 0) break;
  }
  return { items, last };
}

/** One entry of the timeline, with its result from the blob store. undefined: no entry has this number. */
export async function readStep(
  stores: Stores & { readonly values: Pick<Values, 'load'> },
  workflow: StoredWorkflow,
  number: number,
): Promise<WorkflowStep | undefined> {
  const [entry] = await stores.workflows.log(workflow.id, number - 1, 1);
  const step = entry && (viewStep(entry) ?? (await interruptedSteps(stores, workflow, [entry], 'all')).get(number));
  return step && stores.values.load(step);
}

/** undefined: the entry is only for the engine. */
export function viewStep({ number, at, text }: StoredEntry): WorkflowStep | undefined {
  const entry = JSON.parse(text) as Entry;
  const about = { number, at: isoTime(at) };
  switch (entry.kind) {
    case 'begun':
    case 'wait':
    case 'message':
    case 'answer':
    case 'final':
    case 'retry':
    case 'resume':
    case 'reinstate':
    case 'overtake':
    case 'node':
      return undefined;
    case 'repeat':
    case 'undo': {
      if (entry.kind === 'repeat' && entry.isOfFork) return undefined;
      const names = entry.names.filter((name) => !isInternal(name));
      const error = entry.kind === 'undo' ? entry.error : undefined;
      if (names.length === 0 && error === undefined) return undefined;
      return { ...about, kind: entry.kind, names, ...(error && { error: redactError(error) }) } as WorkflowStep;
    }
    case 'restore': {
      const { renews: _, events: __, ...shown } = entry;
      return { ...about, ...shown } as WorkflowStep;
    }
    case 'checkpoint':
    case 'change':
      return { ...about, ...entry } as WorkflowStep;
    default: {
      if (isInternal(entry.name)) return undefined;
      const { kind, name, label, task, agent, attempts, state, decision, asked, ms, output_blob } = entry;
      const error = entry.error && redactError(entry.error);
      const output =
        kind === 'step' && error === undefined && output_blob === undefined ? (entry.output ?? null) : entry.output;
      const fields = {
        label,
        task,
        agent,
        attempts,
        output,
        output_blob,
        error,
        state,
        question: questionOf(asked),
        risk: asked?.risk,
      };
      const given = compact<object>({ ...fields, decision, duration_ms: ms });
      return { number, kind, at: isoTime(entry.at ?? at), name, ...given };
    }
  }
}
