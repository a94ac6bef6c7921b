// Errors of tasks and runs.
import { defineError } from '../../../base/errors/muster-error.js';

export { TaskCancelled, TaskDead, WaitTimeout } from '../waits/errors.js';

export const CyclicRun = defineError(
  'CYCLIC_RUN',
  { status: 422, retryable: false },
  (path: readonly string[]) =>
    `The run has a dependency cycle: ${path.join(' -> ')}. Nothing was stored; remove one of these dependencies.`,
);
export const DecisionNotSaved = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (id: string) =>
    `The decision about task '${id}' has taken effect, but could not be saved in PostgreSQL, so a loss of Redis may undo it. Next: run 'muster doctor'. The decision need not be repeated.`,
);
export const UnknownDependency = defineError(
  'UNKNOWN_DEPENDENCY',
  { status: 422, retryable: false },
  (task: string, dependency: string) =>
    `Task '${task}' depends on '${dependency}', which is not a task of this run. Nothing was stored; use the key of a task in the same run.`,
);
export const NoDependencyResult = defineError(
  'NO_DEPENDENCY_RESULT',
  { status: 422, retryable: false },
  (key: string, why: string, next: string) => `There is no result of '${key}': ${why}. Next: ${next}.`,
);
export const DuplicateTask = defineError(
  'DUPLICATE_TASK',
  { status: 409, retryable: false, exit: 'usage' },
  (key: string) => `The run has two tasks named '${key}'. Nothing was stored; give each task a unique key.`,
);
export const IdempotencyConflict = defineError(
  'IDEMPOTENCY_CONFLICT',
  { status: 409, retryable: false },
  (key: string) =>
    `Idempotency key '${key}' was already used with a different body. The first submission is unchanged; use a new key for different work.`,
);
export const IdAmbiguous = defineError(
  'ID_AMBIGUOUS',
  { status: 409, retryable: false },
  (id: string, matches: string) =>
    `'${id}' is the source id of several tasks: ${matches}. Use the id of one of them, or name a tenant.`,
);
export const ReplyUnavailable = defineError(
  'REPLY_UNAVAILABLE',
  { status: 409, retryable: false },
  (id: string, why: string) =>
    `Muster cannot send you the outcome of task '${id}': ${why}. The task may still run; read its outcome with GET /api/v1/tasks/${id}/result.`,
);
export const RunReplyUnavailable = defineError(
  'REPLY_UNAVAILABLE',
  { status: 409, retryable: false },
  (id: string, why: string, run: string) =>
    `Muster cannot send you the outcome of run '${id}': ${why}. Read the outcome with GET /api/v1/runs/${run}/result.`,
);
export const SubmissionDiffers = defineError(
  'IDEMPOTENCY_CONFLICT',
  { status: 409, retryable: false },
  (key: string, how: string, next: string) =>
    `Idempotency key '${key}' was already used with a different body: ${how}. The first submission is unchanged; ${next}.`,
);
export const SubmissionInProgress = defineError(
  'SUBMISSION_IN_PROGRESS',
  { status: 409, retryable: true },
  (run: string) => `Run '${run}' is being submitted by another process right now. Retry in a second.`,
);

export const Interrupted = defineError(
  'INTERRUPTED',
  { status: 409, retryable: false },
  (what: string, task: string) =>
    `${what} was interrupted, and has max_attempts: 1, so it did not run again. Check whether it took effect, and if not, run 'muster dlq replay ${task}'.`,
);

export const ApprovalAmbiguous = defineError(
  'APPROVAL_AMBIGUOUS',
  { status: 409, retryable: false },
  (id: string, open: string) =>
    `Task '${id}' has asked more than one question, so the decision must name its key. It still waits for ${open}. Next: pass the key, as in 'muster task approve ${id} --key KEY'.`,
);

export const BacklogFull = defineError(
  'BACKLOG_FULL',
  { status: 429, retryable: true },
  (name: string, max: number) =>
    `The backlog of ${name} has reached its cap of ${max} waiting tasks. Nothing was stored. Retry when some have started, or raise the cap with 'muster queue cap'.`,
);

export const OrderKeyFull = defineError(
  'ORDER_KEY_FULL',
  { status: 429, retryable: true },
  (key: string, max: number) =>
    `Order key '${key}' would exceed its limit of ${max} unfinished tasks. Nothing was stored. Retry when some have finished; 'muster task why' on one of them shows what they wait for.`,
);

export const TaskNotFound = defineError(
  'TASK_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) =>
    `No task or run '${id}' is stored. Run 'muster task why ${id}' for the cause, or 'muster task list' to see the stored tasks, with --source-id to find a message's id or a key.`,
);
export const WorkErased = defineError(
  'WORK_ERASED',
  { status: 410, retryable: false },
  (id: string) => `'${id}' was erased, and never runs again. For new work, use another id or idempotency key.`,
);
export const TreeCancelled = defineError(
  'TREE_CANCELLED',
  { status: 409, retryable: false, exit: 'failed' },
  (parent: string, cause: string) =>
    `Task '${parent}' cannot submit tasks, because ${cause}. Nothing was stored; stop working on it.`,
);
export const ClaimReplaced = defineError(
  'CLAIM_REPLACED',
  { status: 409, retryable: false },
  (id: string) =>
    `Agent '${id}' sent another claim, which replaces this one and receives its tasks. Nothing was lost. Keep one claim open at a time, and use 'max' to ask for several tasks.`,
);
export const LeaseLost = defineError(
  'LEASE_LOST',
  { status: 409, retryable: false },
  (id: string) =>
    `This attempt at task '${id}' is no longer valid: its lease has expired, and the task has finished or is running elsewhere. Its result was ignored; stop working on it.`,
);
export const HandlerFailed = defineError(
  'HANDLER_FAILED',
  { status: 500, retryable: true },
  (capability: string, message: string) => `The handler of '${capability}' failed: ${message}`,
);
export const Suspended = defineError(
  'SUSPENDED',
  { status: 409, retryable: true, exit: 'failed' },
  (id: string, what: string) =>
    `The handler of task '${id}' is waiting for ${what}, so this attempt is suspended. The handler reruns from the start when the wait completes.`,
);
export const GuardAsks = defineError(
  'GUARD_ASKS',
  { status: 409, retryable: false },
  (id: string) =>
    `The handler of task '${id}' may read untrusted data only after an approval. Wait for it with a request to the task's path /guard, and then repeat this request.`,
);
export const CallNotRepeatable = defineError(
  'CALL_NOT_REPEATABLE',
  { status: 409, retryable: false },
  (id: string, call: string) =>
    `Workflow '${id}' called ${call}() with other arguments than in an earlier run, so Muster cannot tell a repeated effect from a new one. The call had no effect. Write context.once('NAME', () => ${call}(...)), with one name for each intended effect.`,
);
export const WaitCycle = defineError(
  'WAIT_CIRCLE',
  { status: 409, retryable: false },
  (id: string, cycle: string) =>
    `Waiting for task '${id}' would deadlock: ${cycle}. The wait was rejected; continue without that result, or change what the other tasks wait for.`,
);
export const TooManyWaiting = defineError(
  'TOO_MANY_WAITING',
  { status: 503, retryable: true, exit: 'failed' },
  (agent: string, max: number) =>
    `${max} handlers of agent '${agent}' are already waiting for other tasks, which is the agent's limit. Submit the tasks as a run that uses 'after', or raise the agent's 'waiting' option.`,
);

export const UntrustedRefused = defineError(
  'UNTRUSTED_REFUSED',
  { status: 403, retryable: false },
  (capability: string, chain: string, isRequest?: boolean) =>
    `'${capability}' refuses untrusted ${isRequest ? 'requests' : 'work'}, and this came from ${chain}. ${isRequest ? "A request cannot wait for an approval: submit a task instead, or add untrusted: 'allow' to a capability that has no effects" : 'Review the input, and submit it yourself if it is safe'}.`,
);

export const OutcomeFixed = defineError(
  'OUTCOME_FIXED',
  { status: 409, retryable: false },
  (id: string, why: string) =>
    `Task '${id}' cannot be skipped or completed: ${why}. Nothing was changed; 'muster task why ${id}' has the details.`,
);

const WHY_FIXED: Readonly<Record<string, string>> = {
  running: 'an agent is running it. Try again when it is suspended or waits for a retry',
  completed_run: 'the run has completed',
  replaced_run: 'the run was replaced. Change the priority of the newer run',
};
const cause = (state: string): string => WHY_FIXED[state] ?? `it is ${state}. Submit a new task with that priority`;
/** `why`: the state of the task or run. */
export const PriorityFixed = defineError(
  'PRIORITY_FIXED',
  { status: 409, retryable: false },
  (id: string, why: string) => `The priority of '${id}' cannot be changed: ${cause(why)}.`,
);

export const TooManyDescendants = defineError(
  'TOO_MANY_DESCENDANTS',
  { status: 409, retryable: false },
  (root: string, limit: number) =>
    `${limit} tasks were already submitted on behalf of '${root}', which is the limit, so nothing was submitted. Check its handlers for an endless loop, or raise MUSTER_MAX_DESCENDANTS.`,
);
