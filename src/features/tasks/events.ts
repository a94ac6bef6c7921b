// Events of tasks and runs: their data and log lines.
import { splitTaskId } from '../../base/names.js';
import { event } from '../../base/telemetry/define-event.js';
import type { Labels, TaskReason } from './contract.js';

export interface OfTask {
  readonly task: string;
  readonly capability: string;
}

/** Set when an attempt starts or ends, if the task has them. */
export interface InTree {
  readonly root?: string;
  readonly step?: string;
  readonly labels?: Labels;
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
  { step, labels }: { readonly step?: string | undefined; readonly labels?: Labels | undefined },
): InTree | undefined {
  const place = inTree(id, root, step);
  if (labels === undefined) return place;
  if (Object.keys(labels).length <= MAX_EVENT_LABELS) return { ...place, labels };
  return { ...place, labels: Object.fromEntries(Object.entries(labels).slice(0, MAX_EVENT_LABELS)) };
}

const nameOfApproval = ({ task, approval }: { readonly task: string; readonly approval?: string }): string =>
  approval === undefined ? `task ${task}` : `'${approval}' of task ${task}`;

export const taskEvents = {
  /** `parent`: the task whose handler submitted it. */
  'task.submitted': event<OfTask & { readonly priority: string; readonly parent?: string }>({
    level: 'debug',
    message: (e) => `task ${e.task} submitted`,
  }),
  /** `debounced`: the submission replaced the input of the task. */
  'task.deduplicated': event<OfTask & { readonly debounced?: boolean }>({
    level: 'debug',
    message: (e) =>
      e.debounced === true
        ? `submission replaced the input of debounced task ${e.task}`
        : `submission ignored, task ${e.task} has the same unique key`,
  }),
  /** No agent offers its capability. `alike`: offered capabilities with similar names, in case of a typo. */
  'task.unoffered': event<OfTask & { readonly alike: readonly string[] }>({
    level: 'warn',
    message: (e) => `task ${e.task} is waiting. ${unofferedText(e)}`,
  }),
  'task.ready': event<OfTask>({
    level: 'debug',
    message: (e) => `task ${e.task} is ready`,
  }),
  'task.dispatched': event<OfTask & { readonly exchange: string; readonly routing_key: string }>({
    level: 'debug',
    message: (e) => `task ${e.task} dispatched to ${e.exchange}, key ${e.routing_key}`,
  }),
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
  'task.progressed': event<OfTask & { readonly fraction: number; readonly note?: string }>({
    level: 'debug',
    message: (e) => `task ${e.task} is ${Math.round(e.fraction * 100)} % done`,
  }),
  'task.tool_failed': event<OfTask & { readonly tool: string }>({
    // The handler's log has the warning, with the error.
    level: 'debug',
    message: (e) => `a call of tool ${e.tool} failed in task ${e.task}`,
  }),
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
  'task.retrying': event<
    OfTask & InTree & { readonly attempt: number; readonly after_ms: number; readonly error: string }
  >({
    level: 'warn',
    message: (e) => `attempt ${e.attempt} of task ${e.task} failed, retry in ${e.after_ms} ms`,
  }),
  'task.put_off': event<
    OfTask & InTree & { readonly attempt: number; readonly after_ms: number; readonly error: string }
  >({
    level: 'info',
    message: (e) =>
      `attempt ${e.attempt} of task ${e.task} was deferred by a rate limit, an open circuit breaker, a pause or a deadlock, next attempt in ${e.after_ms} ms`,
  }),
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
  'task.dead': event<
    OfTask & InTree & { readonly reason: TaskReason; readonly attempt: number; readonly error: string }
  >({
    level: 'warn',
    message: (e) => `task ${e.task} is dead (${e.reason}) after attempt ${e.attempt}`,
  }),
  'task.redriven': event<OfTask & { readonly attempt: number }>({
    level: 'info',
    message: (e) => `task ${e.task} redriven, next attempt is ${e.attempt}`,
  }),
  /** `by`: the requester, if any. */
  'task.cancelled': event<OfTask & { readonly reason: string; readonly by?: string }>({
    level: 'debug',
    message: (e) => `task ${e.task} cancelled (${e.reason})`,
  }),
  'task.priority_changed': event<
    OfTask & { readonly priority: string; readonly previous: string; readonly by: string }
  >({
    level: 'info',
    message: (e) => `${e.by} changed the priority of task ${e.task} from ${e.previous} to ${e.priority}`,
  }),
  /** `top`: the task or run that was named. */
  'tree.cancelled': event<{ readonly root: string; readonly top: string; readonly by?: string }>({
    level: 'info',
    message: (e) => `${e.top} cancelled with its descendants${e.by === undefined ? '' : ` by ${e.by}`}`,
  }),
  'task.approved': event<OfTask & { readonly by: string; readonly approval?: string; readonly note?: string }>({
    level: 'info',
    message: (e) => `${e.by} approved ${nameOfApproval(e)}${e.note === undefined ? '' : `: ${e.note}`}`,
  }),
  'task.refused': event<OfTask & { readonly by: string; readonly approval?: string; readonly reason: string }>({
    level: 'info',
    message: (e) => `${e.by} refused ${nameOfApproval(e)}: ${e.reason}`,
  }),
  'task.rescued': event<
    OfTask & { readonly agent: string; readonly cause: 'lease_expired' | 'agent_gone' | 'handed_back' }
  >({
    level: 'warn',
    message: (e) => `task ${e.task} reclaimed from agent ${e.agent} (${e.cause}) and ready again`,
  }),
  'task.stale': event<OfTask & { readonly agent: string }>({
    level: 'debug',
    message: (e) => `late report from agent ${e.agent} on task ${e.task} ignored`,
  }),
  'task.duplicate': event<OfTask & { readonly state: string }>({
    level: 'debug',
    message: (e) => `duplicate message of task ${e.task} dropped, the task is ${e.state}`,
  }),
  'run.submitted': event<{ readonly run: string; readonly tasks: number; readonly parent?: string }>({
    level: 'info',
    message: (e) => `run ${e.run} submitted, ${e.tasks} ${e.tasks === 1 ? 'task' : 'tasks'}`,
  }),
  'run.finished': event<{
    readonly run: string;
    readonly status: 'completed' | 'failed';
    readonly duration_ms: number;
    /** The label `workflow_type` of the run. */
    readonly workflow_type?: string;
  }>({
    level: 'info',
    message: (e) => `run ${e.run} ${e.status} in ${e.duration_ms} ms`,
  }),
  'message.malformed': event<{ readonly queue: string; readonly problem: string }>({
    level: 'warn',
    message: (e) => `message from queue ${e.queue} is malformed: ${e.problem}`,
  }),
  'message.newer': event<{ readonly capability: string; readonly fields: string }>({
    level: 'warn',
    message: (e) =>
      `a task for ${e.capability} has unknown fields, which this version ignores: ${e.fields}; upgrade this process`,
  }),
  'message.parked': event<{ readonly queue: string; readonly routing_key: string }>({
    level: 'warn',
    message: (e) => `message from queue ${e.queue} parked because no agent offers its capability (${e.routing_key})`,
  }),
  'message.forwarded': event<{ readonly routing_key: string; readonly messages: number }>({
    level: 'info',
    message: (e) => `${e.messages} parked messages forwarded to ${e.routing_key}`,
  }),
  'queue.paused': event<{ readonly capability: string; readonly by?: string; readonly reason?: string }>({
    level: 'info',
    message: (e) => `capability ${e.capability} paused${e.reason === undefined ? '' : `: ${e.reason}`}`,
  }),
  'queue.removed': event<{ readonly capability: string; readonly queues: number }>({
    level: 'info',
    message: (e) => `${e.queues} unused queues of capability ${e.capability} removed`,
  }),
  'queue.resumed': event<{ readonly capability: string }>({
    level: 'info',
    message: (e) => `capability ${e.capability} resumed`,
  }),
  'store.rewound': event<{ readonly epoch: number; readonly cause: 'emptied' | 'rewound' | 'restarted' }>({
    level: 'error',
    message: (e) =>
      `Redis was ${e.cause} and may have lost recent writes; redispatching tasks that may have been claimed (epoch ${e.epoch})`,
  }),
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
