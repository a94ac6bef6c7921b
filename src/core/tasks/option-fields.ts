// Converts the options of submit() to the fields of a submission, also for runs and schedules. The SDK and `muster/client`
// both use it, so it may load neither zod nor a module of Node.

import { InvalidInput } from '../../base/errors/call-errors.js';
import { isRecord } from '../../base/is-record.js';
import { plainTimes } from '../../base/time/temporal.js';
import { checkOptions, type NamesOf } from '../../base/validation/options.js';
import type { RunSpec } from './contract.js';
import type { DebounceOptions, RunOptions, RunTask, SubmitOptions } from './options.js';

export const SUBMIT_OPTIONS: NamesOf<SubmitOptions> = {
  priority: true,
  after: true,
  dependencies: true,
  onFailure: true,
  key: true,
  timeoutMs: true,
  deadlineAt: true,
  deadlineMs: true,
  expirationMs: true,
  notBefore: true,
  delayMs: true,
  requiresApproval: true,
  risk: true,
  assignedTo: true,
  requires: true,
  route: true,
  limits: true,
  locks: true,
  tenant: true,
  orderKey: true,
  retry: true,
  idempotencyKey: true,
  unique: true,
  budget: true,
  labels: true,
  parent: true,
  step: true,
  detached: true,
  onBudgetSpent: true,
};

/** Not in base/wire/task-alternatives.ts, all of which would then be bundled with `muster/client`. */
const SDK_ALTERNATIVES = {
  id: "use 'idempotencyKey'",
  callbackUrl: "wait for the result with 'client.result()'",
  replyTo: "also pass 'transaction', or wait with 'client.result()'",
};

/** The fields for `singleTaskSpec`, whose values are not yet validated. Throws INVALID_INPUT for unknown options. */
export function toFields(capability: string, input: unknown, given: SubmitOptions): Record<string, unknown> {
  checkOptions('submit', given, SUBMIT_OPTIONS, SDK_ALTERNATIVES);
  const options = plainTimes(given);
  if (options.unique !== undefined && options.after !== undefined && options.after.length > 0) {
    throw InvalidInput('The task', "tasks of a run cannot be 'unique': use 'key' instead");
  }
  const constraints = {
    ...(options.timeoutMs === undefined ? {} : { timeout: options.timeoutMs / 1000 || options.timeoutMs }),
    ...(options.requiresApproval === undefined ? {} : { requires_approval: options.requiresApproval }),
    ...(options.risk === undefined ? {} : { risk: options.risk }),
  };
  return {
    capability,
    parameters: input ?? {},
    key: options.key,
    on_failure: options.onFailure,
    priority: options.priority,
    assigned_to: options.assignedTo,
    requires: options.requires,
    route: options.route,
    limits: options.limits,
    locks: options.locks,
    tenant: options.tenant,
    order_key: options.orderKey,
    retry: options.retry,
    not_before: isoOf(options.notBefore),
    unique: uniquenessOf(options.unique),
    budget: options.budget,
    labels: options.labels,
    step: options.step,
    detached: options.detached,
    on_budget_spent: options.onBudgetSpent,
    deadline_at: isoOf(options.deadlineAt),
    delay_ms: options.delayMs,
    deadline_ms: options.deadlineMs,
    expiration_ms: options.expirationMs,
    constraints: Object.keys(constraints).length === 0 ? undefined : constraints,
  };
}

/** The options that are named like their field, or that have none. */
const UNCONVERTED = new Set([...Object.keys(toFields('', {}, {})), 'after', 'dependencies', 'parent']);

/**
 * Converts the options of submit() that a run, one of its tasks, or the task of a schedule has among its fields. The
 * schema then rejects whatever does not apply there. Throws INVALID_INPUT if an option is also given as a field.
 */
export function withFields<Given>(what: string, given: Given): Given {
  if (!isRecord(given)) return given;
  const isOption = ([name]: [string, unknown]): boolean =>
    Object.hasOwn(SUBMIT_OPTIONS, name) && !UNCONVERTED.has(name);
  const entries = Object.entries(given);
  if (!entries.some(isOption)) return given;
  const options: SubmitOptions = Object.fromEntries(entries.filter(isOption));
  const fields = Object.fromEntries(entries.filter((entry) => !isOption(entry)));
  const { capability: _, parameters: __, constraints, ...converted } = toFields('', {}, options);
  const merged = (known: Record<string, unknown>, more: object): Record<string, unknown> => {
    const added = Object.entries(more).filter(([, value]) => value !== undefined);
    const twice = added.find(([name]) => known[name] !== undefined);
    if (twice !== undefined)
      throw InvalidInput(what, `'${twice[0]}' is also set by an option of submit(); use only that`);
    return { ...known, ...Object.fromEntries(added) };
  };
  if (constraints !== undefined) fields.constraints = merged(Object(fields.constraints), constraints as object);
  return merged(fields, { ...converted, idempotency_key: options.idempotencyKey }) as Given;
}

/** The fields for `runSpec`, whose values are not yet validated. */
export function runFields(run: RunOptions): RunSpec {
  const fields = withFields('The run', run);
  if (!Array.isArray(fields?.tasks)) return fields as RunSpec;
  const tasks = fields.tasks.map((given: RunTask) => {
    const task = withFields('A task of the run', given);
    if (!Array.isArray(task?.after) || !task.after.some(isRecord)) return task;
    return { ...task, after: task.after.map((edge: unknown) => withFields('A dependency', edge)) };
  });
  return { ...fields, tasks } as RunSpec;
}

/** Renames the debounce options to their wire fields. The schema rejects anything else that is invalid. */
export function uniquenessOf(unique: SubmitOptions['unique']): unknown {
  if (typeof unique !== 'object' || unique === null) return unique;
  const { debounceMs, maxWaitMs, ...rest } = plainTimes(unique as Partial<DebounceOptions>);
  return {
    ...rest,
    ...(debounceMs !== undefined && { debounce_ms: debounceMs }),
    ...(maxWaitMs !== undefined && { max_wait_ms: maxWaitMs }),
  };
}

/** JavaScript callers may pass a string, which the schema then validates as a timestamp. */
function isoOf(moment: Date | string | undefined): string | undefined {
  if (moment === undefined) return undefined;
  return moment instanceof Date && !Number.isNaN(moment.getTime()) ? moment.toISOString() : String(moment);
}
