// Events of tasks and runs: their data and log lines.
import { splitTaskId } from '../../../base/names.js';
import { event } from '../../../base/telemetry/define-event.js';
import type { Labels, TaskMessage, TaskReason } from '../../tasks/contract.js';

export interface OfTask {
  readonly task: string;
  readonly capability: string;
}

/** Set when an attempt starts or ends, if the task has them. */
export interface InTree {
  readonly root?: string;
  readonly step?: string;
  readonly labels?: Labels;
  readonly tenant?: string;
}

/** The fields that place a task in its tree. Like a task record, they omit a root that is the task's own run. */
export function inTree(id: string, root: string | undefined, step: string | undefined): InTree | undefined {
  const isDescendant = root !== undefined && root !== id && root !== splitTaskId(id).run;
  if (step === undefined) return isDescendant ? { root } : undefined;
  return isDescendant ? { root, step } : { step };
}

/** Keeps an event well below the size at which the feed drops its data. */
const MAX_EVENT_LABELS = 16;

/** The InTree fields of an attempt's events. */
export function attemptFields(
  id: string,
  root: string | undefined,
  { step, labels, tenant }: Pick<TaskMessage, 'step' | 'labels' | 'tenant'>,
): InTree | undefined {
  const place = tenant === undefined ? inTree(id, root, step) : { ...inTree(id, root, step), tenant };
  if (labels === undefined) return place;
  if (Object.keys(labels).length <= MAX_EVENT_LABELS) return { ...place, labels };
  return { ...place, labels: Object.fromEntries(Object.entries(labels).slice(0, MAX_EVENT_LABELS)) };
}

const nameOfApproval = ({ task, approval }: { readonly task: string; readonly approval?: string }): string =>
  approval === undefined ? `task ${task}` : `'${approval}' of task ${task}`;

export const taskEvents = {
  /** The task was stored. `parent`: the task whose handler submitted it. */
  'task.submitted': event<OfTask & { readonly priority: string; readonly parent?: string; readonly tenant?: string }>({
    level: 'debug',
    message: (e) => `task ${e.task} submitted`,
  }),
  /**
   * A submission stored no task, because this task holds the same unique key. `debounced`: it replaced the input of
   * this task.
   */
  'task.deduplicated': event<OfTask & { readonly debounced?: boolean }>({
    level: 'debug',
    message: (e) =>
      e.debounced === true
        ? `submission replaced the input of debounced task ${e.task}`
        : `submission ignored, task ${e.task} has the same unique key`,
  }),
  /**
   * No agent offers the submitted task's capability. Emitted at most once a minute per capability. `alike`: similar
   * capabilities that are offered.
   */
  'task.unoffered': event<OfTask & { readonly alike: readonly string[] }>({
    level: 'warn',
    message: (e) => `task ${e.task} is waiting. ${unofferedText(e)}`,
  }),
  /** A waiting task became ready. Not emitted for tasks that are ready on submission. */
  'task.ready': event<OfTask>({
    level: 'debug',
    message: (e) => `task ${e.task} is ready`,
  }),
  /** RabbitMQ confirmed the task's message. For a task that skipped its queue, `exchange` ends with `.assigned`. */
  'task.dispatched': event<OfTask & { readonly exchange: string; readonly routing_key: string }>({
    level: 'debug',
    message: (e) => `task ${e.task} dispatched to ${e.exchange}, key ${e.routing_key}`,
  }),
  /** An attempt started. */
  'task.started': event<
    OfTask &
      InTree & {
        readonly agent: string;
        readonly attempt: number;
        readonly waited_ms: number;
        readonly priority: string;
      }
  >({
    level: 'debug',
    message: (e) => `task ${e.task} started by ${e.agent}, attempt ${e.attempt}, after ${e.waited_ms} ms`,
  }),
  /** The handler reported progress. */
  'task.progressed': event<OfTask & { readonly fraction: number; readonly note?: string }>({
    level: 'debug',
    message: (e) => `task ${e.task} is ${Math.round(e.fraction * 100)} % done`,
  }),
  /** A tool of `muster/ai` threw an error, which the model receives. */
  'task.tool_failed': event<OfTask & { readonly tool: string }>({
    // The handler's log has the warning, with the error.
    level: 'debug',
    message: (e) => `a call of tool ${e.tool} failed in task ${e.task}`,
  }),
  /**
   * The result was stored. `undoes`: the workflow that the task compensated; such a task does not count as a success.
   */
  'task.completed': event<
    OfTask &
      InTree & {
        readonly agent: string;
        readonly attempt: number;
        readonly duration_ms: number;
        /** The label `workflow_type` of its run. */
        readonly workflow_type?: string;
        /** The workflow that this task compensates for. A compensation does not count as a success of its capability. */
        readonly undoes?: string;
      }
  >({
    level: 'debug',
    message: (e) => `task ${e.task} completed by ${e.agent} in ${e.duration_ms} ms`,
  }),
  /** An attempt failed, and the task will be retried. */
  'task.retrying': event<
    OfTask & InTree & { readonly attempt: number; readonly after_ms: number; readonly error: string }
  >({
    level: 'warn',
    message: (e) => `attempt ${e.attempt} of task ${e.task} failed, retry in ${e.after_ms} ms`,
  }),
  /**
   * A provider's rate limit, an outage, an open circuit breaker, a pause or a deadlock deferred the task, without using up an
   * attempt. See docs/guides/models.md and docs/guides/breakers.md.
   */
  'task.put_off': event<
    OfTask & InTree & { readonly attempt: number; readonly after_ms: number; readonly error: string }
  >({
    level: 'info',
    message: (e) =>
      `attempt ${e.attempt} of task ${e.task} was deferred by a rate limit, an outage, an open circuit breaker, a pause or a deadlock, next attempt in ${e.after_ms} ms`,
  }),
  /** The handler is waiting for tasks, an approval or a timer. This is not a failure. See docs/guides/workflows.md. */
  'task.suspended': event<
    OfTask &
      InTree & {
        readonly attempt: number;
        readonly agent: string;
        /** Ids of tasks, `#run:<id>` and `#approval:<key>`, at most ten. */
        readonly waiting_for: string;
        readonly after_ms?: number;
      }
  >({
    level: 'debug',
    message: (e) =>
      `task ${e.task} is suspended after attempt ${e.attempt}, waiting for ${e.waiting_for || `${e.after_ms} ms`}`,
  }),
  /** The task failed permanently. */
  'task.dead': event<
    OfTask & InTree & { readonly reason: TaskReason; readonly attempt: number; readonly error: string }
  >({
    level: 'warn',
    message: (e) => `task ${e.task} is dead (${e.reason}) after attempt ${e.attempt}`,
  }),
  /** A dead task was replayed, along with the tasks that failed because of it. */
  'task.redriven': event<OfTask & { readonly attempt: number }>({
    level: 'info',
    message: (e) => `task ${e.task} redriven, next attempt is ${e.attempt}`,
  }),
  /** A caller or a failure rule cancelled the task. `by`: the caller, if any. */
  'task.cancelled': event<OfTask & { readonly reason: string; readonly by?: string }>({
    level: 'debug',
    message: (e) => `task ${e.task} cancelled (${e.reason})`,
  }),
  /** The priority of a waiting task was changed. */
  'task.priority_changed': event<
    OfTask & { readonly priority: string; readonly previous: string; readonly by: string }
  >({
    level: 'info',
    message: (e) => `${e.by} changed the priority of task ${e.task} from ${e.previous} to ${e.priority}`,
  }),
  /** An operator moved a waiting task to `capability`. */
  'task.moved': event<OfTask & { readonly previous: string; readonly by: string }>({
    level: 'info',
    message: (e) => `${e.by} moved task ${e.task} from ${e.previous} to ${e.capability}`,
  }),
  /** A caller cancelled the task or run `top` with its descendants. See docs/guides/tasks.md. */
  'tree.cancelled': event<{ readonly root: string; readonly top: string; readonly by?: string }>({
    level: 'info',
    message: (e) => `${e.top} cancelled with its descendants${e.by === undefined ? '' : ` by ${e.by}`}`,
  }),
  /** The task was approved. `approval`: the key of the approval that its handler requested. */
  'task.approved': event<OfTask & { readonly by: string; readonly approval?: string; readonly note?: string }>({
    level: 'info',
    message: (e) => `${e.by} approved ${nameOfApproval(e)}${e.note === undefined ? '' : `: ${e.note}`}`,
  }),
  /** The approval was refused. The task is cancelled, or its waiting handler resumes. */
  'task.refused': event<OfTask & { readonly by: string; readonly approval?: string; readonly reason: string }>({
    level: 'info',
    message: (e) => `${e.by} refused ${nameOfApproval(e)}: ${e.reason}`,
  }),
  /** The task was recovered from an agent that died or is stopping. */
  'task.rescued': event<
    OfTask & { readonly agent: string; readonly cause: 'lease_expired' | 'agent_gone' | 'handed_back' }
  >({
    level: 'warn',
    message: (e) => `task ${e.task} reclaimed from agent ${e.agent} (${e.cause}) and ready again`,
  }),
  /** A result or progress report from an attempt that had lost its lease was ignored. */
  'task.stale': event<OfTask & { readonly agent: string }>({
    level: 'debug',
    message: (e) => `late report from agent ${e.agent} on task ${e.task} ignored`,
  }),
  /** A duplicate of the task's message was dropped. */
  'task.duplicate': event<OfTask & { readonly state: string }>({
    level: 'debug',
    message: (e) => `duplicate message of task ${e.task} dropped, the task is ${e.state}`,
  }),
  /** The run was stored. */
  'run.submitted': event<{ readonly run: string; readonly tasks: number; readonly parent?: string }>({
    level: 'info',
    message: (e) => `run ${e.run} submitted, ${e.tasks} ${e.tasks === 1 ? 'task' : 'tasks'}`,
  }),
  /** The run's last task finished. */
  'run.finished': event<{
    readonly run: string;
    readonly status: 'completed' | 'failed';
    readonly duration_ms: number;
    /** The label `workflow_type` of the run. */
    readonly workflow_type?: string;
    /** The name of the run. */
    readonly name?: string;
    /** The labels of a run that has a name. */
    readonly labels?: Readonly<Record<string, string>>;
    /** The newer run that has replaced it. */
    readonly replaced_by?: string;
  }>({
    level: 'info',
    message: (e) => `run ${e.run} ${e.status} in ${e.duration_ms} ms`,
  }),
  /** An unreadable message was dead-lettered, or an unreadable event was dropped. */
  'message.malformed': event<{
    readonly queue: string;
    readonly problem: string;
    /** The id under which the task or run was published, if it has one. */
    readonly id?: string | undefined;
  }>({
    level: 'warn',
    message: (e) => `message ${e.id === undefined ? '' : `${e.id} `}from queue ${e.queue} is malformed: ${e.problem}`,
  }),
  /**
   * A task from a newer Muster version has fields that this process ignores. Emitted once per capability and set of
   * fields.
   */
  'message.newer': event<{ readonly capability: string; readonly fields: string }>({
    level: 'warn',
    message: (e) =>
      `a task for ${e.capability} has unknown fields, which this version ignores: ${e.fields}; upgrade this process`,
  }),
  /** The reply to a published task was dropped, because its queue is another login's. */
  'reply.dropped': event<{ readonly task?: string; readonly queue: string; readonly problem: string }>({
    level: 'warn',
    message: (e) => `reply to ${e.queue} dropped: ${e.problem}`,
  }),
  /** A message was parked because no agent offers its capability. */
  'message.parked': event<{ readonly queue: string; readonly routing_key: string }>({
    level: 'warn',
    message: (e) => `message from queue ${e.queue} parked because no agent offers its capability (${e.routing_key})`,
  }),
  /** Parked messages were forwarded because an agent now offers their capability. */
  'message.forwarded': event<{ readonly routing_key: string; readonly messages: number }>({
    level: 'info',
    message: (e) => `${e.messages} parked messages forwarded to ${e.routing_key}`,
  }),
  /** The capability was paused. */
  'queue.paused': event<{ readonly capability: string; readonly by?: string; readonly reason?: string }>({
    level: 'info',
    message: (e) => `capability ${e.capability} paused${e.reason === undefined ? '' : `: ${e.reason}`}`,
  }),
  /** The unused queues of a capability that no agent offers were deleted. */
  'queue.removed': event<{ readonly capability: string; readonly queues: number }>({
    level: 'info',
    message: (e) => `${e.queues} unused queues of capability ${e.capability} removed`,
  }),
  /** The capability was resumed. */
  'queue.resumed': event<{ readonly capability: string }>({
    level: 'info',
    message: (e) => `capability ${e.capability} resumed`,
  }),
  /** Redis restarted, or lost recent writes or all data. */
  'store.rewound': event<{ readonly epoch: number; readonly cause: 'emptied' | 'rewound' | 'restarted' }>({
    level: 'error',
    message: (e) =>
      `Redis was ${e.cause} and may have lost recent writes; redispatching tasks that may have been claimed (epoch ${e.epoch})`,
  }),
  /** After `store.rewound`, messages that might have been lost were republished. */
  'store.reconciled': event<{ readonly epoch: number; readonly dispatched: number }>({
    level: 'warn',
    message: (e) => `${e.dispatched} tasks were redispatched after data loss in Redis (epoch ${e.epoch})`,
  }),
};

export interface Unoffered {
  readonly capability: string;
  /** Offered capabilities with similar names. */
  readonly alike: readonly string[];
  /** A specific next step that replaces the generic advice. */
  readonly next?: string | undefined;
}

/** The warning of `task.unoffered`. The CLI and the API show it too. */
export function unofferedText({ capability, alike: names, next }: Unoffered): string {
  const usual =
    names.length === 0
      ? "Run 'muster agent list' to see the offered capabilities, or start an agent with 'muster agent run FILE'"
      : `Did you mean ${names.map((name) => `'${name}'`).join(' or ')}?`;
  return `No agent offers '${capability}': its tasks wait until one does. ${next ?? usual}`;
}
