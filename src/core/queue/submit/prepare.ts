// Converts submitted tasks and runs to store records. Invalid input is rejected here, before anything is stored.

import { hash } from 'node:crypto';
import { DEFAULT_RETRY } from '../../../base/async/retry.js';
import { InvalidInput, PayloadTooLarge } from '../../../base/errors/errors.js';
import { canonical, digestOf } from '../../../base/json/digest.js';
import { exceeds, stringify } from '../../../base/json/encode.js';
import { joinTaskId } from '../../../base/names.js';
import { colocatedId } from '../../../base/partitions.js';
import { toClass, toPriority } from '../../../base/priority.js';
import { requireMemory } from '../../../base/process/memory-budget.js';
import type { Names } from '../../../base/time/clock.js';
import { type Reword, validate, validateConverted } from '../../../base/validation/validate.js';
import {
  type FailureRule,
  type RunSpec,
  runSpec,
  type SingleTaskSpec,
  type Task,
  type TaskMessage,
  taskMessage,
} from '../../tasks/contract.js';
import type { Draft, Policies } from '../policy.js';
import { writeTags } from '../routing/names.js';
import { exemptBytes, INHERITED, type Inherited, lineageOf } from '../task/lineage.js';
import { keyOfTenant } from './confine.js';
import { validateRun } from './rules/graph.js';
import { validateOrder } from './rules/order.js';
import type { NewTask } from './store.js';
import { claimOf } from './unique.js';

export interface Limits {
  /** The maximum size of a message body without its lineage, in bytes. */
  readonly maxPayload: number;
  /** The error for a larger message. Default: the general PAYLOAD_TOO_LARGE. */
  readonly tooLarge?: (what: string, bytes: number, limit: number) => Error;
}

/** For a task that was accepted before, or whose input may still move to the blob store. */
export const NO_LIMITS: Limits = { maxPayload: Number.POSITIVE_INFINITY };

/** The size of a task that counts towards `maxPayload` if it exceeds that limit, and otherwise undefined. */
export function oversize(
  { body, lineage }: Pick<NewTask, 'body' | 'lineage'>,
  { maxPayload }: Limits,
): number | undefined {
  if (!exceeds(body, maxPayload)) return undefined;
  const bytes = Buffer.byteLength(body) - exemptBytes(lineage);
  return bytes > maxPayload ? bytes : undefined;
}

type TaskTemplate = Omit<SingleTaskSpec, 'key' | 'after' | 'on_failure'> &
  Pick<
    TaskMessage,
    'schedule' | 'workflow_type' | 'event_source' | 'submitted_by' | 'parameters_blob' | 'defaults' | 'source_id'
  > &
  Inherited;

/** In schema order. Messages are stored and compared as strings, so the field order must be stable. */
const OPTIONAL_FIELDS = Object.keys(taskMessage.shape).filter(
  (field) => !['id', 'capability', 'priority', 'parameters', 'traceparent'].includes(field),
);

/** The record of a task, with its message body. */
function toNewTask(
  id: string,
  spec: TaskTemplate,
  dependencies: NewTask['dependencies'],
  traceparent: string,
  limits: Limits,
  policies: Policies,
): NewTask {
  const message: TaskMessage = {
    id,
    capability: spec.capability,
    priority: toPriority(spec.priority),
    parameters: spec.parameters_blob === undefined ? (spec.parameters ?? {}) : null,
    traceparent,
  };
  const given: Readonly<Record<string, unknown>> = spec;
  for (const field of OPTIONAL_FIELDS) if (given[field] !== undefined) message[field] = given[field];
  const task: Draft = {
    id,
    capability: spec.capability,
    priority: toClass(spec.priority),
    body: '',
    maxAttempts: spec.retry?.max_attempts ?? DEFAULT_RETRY.max_attempts,
    dependencies,
    requiresApproval: spec.constraints?.requires_approval === true,
  };
  for (const policy of policies) policy.prepare?.(task, message, given);
  const body = stringify(message, `The task '${id}'`);
  task.body = body;
  const lineage = lineageOf(message);
  const bytes = oversize({ body, lineage }, limits);
  if (bytes !== undefined) throw (limits.tooLarge ?? PayloadTooLarge)(`Task '${id}'`, bytes, limits.maxPayload);
  const timeout = spec.constraints?.timeout;
  if (timeout !== undefined) task.timeoutMs = Math.ceil(timeout * 1000);
  if (spec.not_before !== undefined) task.notBefore = Date.parse(spec.not_before);
  if (spec.deadline_at !== undefined) task.deadlineAt = Date.parse(spec.deadline_at);
  if (spec.expiration_ms !== undefined) task.expirationMs = Math.ceil(spec.expiration_ms);
  if (spec.assigned_to !== undefined) task.assignedTo = spec.assigned_to;
  if (message.requires?.length) task.requires = writeTags(message.requires);
  if (spec.route === 'least-connections') task.leastConnections = true;
  if (spec.tenant !== undefined) task.tenant = spec.tenant;
  if (spec.defaults !== undefined) task.defaults = spec.defaults;
  const risk = spec.constraints?.risk;
  if (risk !== undefined) {
    if (!task.requiresApproval)
      throw InvalidInput(
        `Task '${id}'`,
        'it has a risk but does not require approval: set requires_approval, or omit the risk',
      );
    task.risk = risk;
  }
  if (lineage !== undefined) task.lineage = lineage;
  if (spec.order_key !== undefined) task.orderKey = spec.order_key;
  if (spec.unique !== undefined) task.unique = claimOf(message, body, policies);
  return task;
}

/** The record of a standalone task. `spec` must already be validated against singleTaskSpec. */
export function prepareTask(
  id: string,
  spec: TaskTemplate,
  traceparent: string,
  limits: Limits,
  policies: Policies,
): NewTask {
  let template = spec;
  if (spec.budget !== undefined) template = { ...template, budgeted: true };
  if (spec.unique?.replace === true) template = { ...template, replaceable: true };
  return toNewTask(id, template, [], traceparent, limits, policies);
}

/**
 * The record of a task published by another program. Throws INVALID_INPUT. Also validates messages with the app id
 * 'muster', because any program can set it.
 */
export function prepareForeign(
  id: string,
  task: TaskMessage,
  traceparent: string,
  limits: Limits,
  policies: Policies,
): NewTask {
  validate(taskMessage.shape.id, id, 'The task id');
  return toNewTask(id, validate(taskMessage, task, 'The task message'), [], traceparent, limits, policies);
}

const NOT_COMPARED: readonly string[] = [
  'traceparent',
  'step',
  'source_id',
  'defaults',
  'parameters',
  'parameters_blob',
  ...INHERITED,
];

/** Identifies the input of a task, whether it is in the message or in the blob store. */
export const inputDigest = ({ parameters, parameters_blob }: TaskMessage): string =>
  parameters_blob?.digest ?? digestOf(parameters ?? {});

/** Identifies a published task by the fields that isSameTask() compares, except for its priority. */
export function digestOfPublished({ body }: NewTask): string {
  const message = JSON.parse(body) as TaskMessage;
  const fields = Object.entries(message).filter(([name]) => name !== 'priority' && !NOT_COMPARED.includes(name));
  return digestOf([inputDigest(message), Object.fromEntries(fields)]);
}

/** A submission as its sender wrote it, before a default priority or an address was filled in. */
export type Stated = Pick<TaskMessage, 'priority' | 'assigned_to'> & {
  /** Set if the sender gave a duration. The stored task has only the time at which it ends. */
  readonly delay_ms?: unknown;
  readonly deadline_ms?: unknown;
};

/** Whether the stored body describes the same task as `again`, a result of prepareForeign(). */
export const isSameTask = (stored: string, again: NewTask, stated: Stated): boolean =>
  differingFields(stored, again, stated).length === 0;

/**
 * The fields in which `again` differs from the stored body. Fields added by Muster are ignored, as is event_source if
 * the stored body lacks it, as those before format 1 do.
 */
export function differingFields(stored: string, again: NewTask, stated: Stated): string[] {
  const [known, given] = [stored, again.body].map((body) => JSON.parse(body) as TaskMessage) as [
    TaskMessage,
    TaskMessage,
  ];
  // A tenant may be inherited, and only one of the two may have been prepared with its lineage.
  if (known.parent !== given.parent && (known.tenant === undefined || given.tenant === undefined))
    given.tenant = known.tenant;
  // A default priority depends on the parent, the routing key and the version that stored the task.
  if (stated.priority === undefined) given.priority = known.priority;
  // A published task stored before 0.5 lacks its address, and has the keys that its publisher wrote.
  if (stated.assigned_to === undefined && known.assigned_to === undefined) given.assigned_to = undefined;
  for (const message of [known, given]) removeTenantFromKeys(message);
  // A duration ends at another time in each submission, so it matches any stored time.
  if (stated.delay_ms !== undefined) given.not_before = known.not_before ?? '';
  if (stated.deadline_ms !== undefined) given.deadline_at = known.deadline_at ?? '';
  const fields = Object.keys(taskMessage.shape).filter(
    (name) => !NOT_COMPARED.includes(name) && (name !== 'event_source' || known.event_source !== undefined),
  );
  const differing = fields.filter((name) => canonical(known[name]) !== canonical(given[name]));
  return inputDigest(known) === inputDigest(given) ? differing : ['parameters', ...differing];
}

function removeTenantFromKeys(message: TaskMessage): void {
  if (message.tenant === undefined) return;
  const prefix = keyOfTenant(message.tenant, '');
  if (message.order_key?.startsWith(prefix)) message.order_key = message.order_key.slice(prefix.length);
  if (message.unique?.key.startsWith(prefix)) message.unique.key = message.unique.key.slice(prefix.length);
}

/** The stored body of a task with the priority that it was submitted with. */
export const asSubmitted = (body: string, task: Pick<Task, 'submitted_priority'> | undefined): string =>
  task?.submitted_priority === undefined
    ? body
    : JSON.stringify({ ...JSON.parse(body), priority: task.submitted_priority });

/** The tasks of a run, each with its given or generated key, and the dependencies of each. */
export function graphOf(spec: RunSpec) {
  const taken = new Set(spec.tasks.map((task) => task.key).filter((key) => key !== undefined));
  const freeKey = freeKeys(taken);
  const keyed = spec.tasks.map((task) => ({ ...task, key: task.key ?? freeKey(task.capability) }));
  const dependencies = keyed.map((task) =>
    (task.after ?? []).map((edge) => {
      const named = typeof edge === 'string' ? { task: edge } : edge;
      const rule: FailureRule = named.on_failure ?? task.on_failure ?? spec.on_failure ?? 'fail';
      return { key: named.task, rule };
    }),
  );
  return { keyed, dependencies };
}

/**
 * The records of a run. Throws on duplicate keys, unknown dependencies or a cycle. When tasks are added to a run,
 * `existing` holds its current keys. `shared` is added to every task.
 */
export function prepareRun(
  run: string,
  spec: RunSpec,
  traceparent: string,
  limits: Limits,
  policies: Policies,
  existing: ReadonlySet<string> = new Set(),
  shared: Inherited & Pick<TaskMessage, 'submitted_by'> = {},
): NewTask[] {
  const { keyed, dependencies } = graphOf(spec);
  validateRun(
    keyed.map((task, i) => ({
      key: task.key,
      after: dependencies[i]!.map((dependency) => dependency.key).filter((key) => !existing.has(key)),
    })),
  );
  const given = { ...shared, workflow_type: spec.labels?.workflow_type, wait_for_release: spec.wait_for_release };
  const added = Object.entries(spec.budget === undefined ? given : { ...given, budgeted: true });
  const common = added.some(([, value]) => value !== undefined) ? Object.fromEntries(added) : undefined;
  const { expiration_ms } = spec;
  const tasks = keyed.map((own, i) => {
    const task = expiration_ms === undefined ? own : { ...own, expiration_ms: own.expiration_ms ?? expiration_ms };
    const spec = common === undefined ? task : { ...task, ...common };
    return toNewTask(joinTaskId(run, task.key), spec, unique(dependencies[i]!), traceparent, limits, policies);
  });
  validateOrder(tasks);
  return tasks;
}

/** Gives random keys to tasks without one, to avoid collisions with the run's existing tasks. */
export function withFreeKeys(spec: RunSpec, names: Names): RunSpec {
  return {
    ...spec,
    tasks: spec.tasks.map((task) =>
      task.key === undefined ? { ...task, key: `${task.capability.slice(0, 55)}-${names.name(6)}` } : task,
    ),
  };
}

/** Generates 'build', 'build-2' and so on. Each search continues the previous one, which keeps a large run linear. */
function freeKeys(taken: Set<string>): (capability: string) => string {
  const next = new Map<string, number>();
  return (capability) => {
    let key = capability;
    let n = next.get(capability) ?? 2;
    while (taken.has(key)) key = `${capability.slice(0, 55)}-${n++}`;
    next.set(capability, n);
    taken.add(key);
    return key;
  };
}

/** Merges duplicate dependencies, keeping the strictest rule. */
function unique(dependencies: NewTask['dependencies']): NewTask['dependencies'] {
  const strictness: Record<FailureRule, number> = { fail: 2, skip: 1, continue: 0 };
  const byKey = new Map<string, FailureRule>();
  for (const { key, rule } of dependencies) {
    const known = byKey.get(key);
    if (known === undefined || strictness[rule] > strictness[known]) byKey.set(key, rule);
  }
  return [...byKey].map(([key, rule]) => ({ key, rule }));
}

/** Peak bytes of memory per task while a run is validated and stored. */
const COST_OF_TASK = 3000;

export function validateRunSpec(value: unknown, reword?: Reword): RunSpec {
  const tasks = (value as Partial<RunSpec> | null | undefined)?.tasks;
  if (Array.isArray(tasks)) requireMemory('The run', tasks.length * COST_OF_TASK);
  return validateConverted(runSpec, value, 'The run', reword);
}

/**
 * Derives the id of a run, vote or thread from an idempotency key. The id is deterministic, so the store detects a
 * repeated submission. `caller` scopes the key to an HTTP caller.
 */
export function idOfKey(idempotencyKey: string, caller?: string): string {
  // JSON delimits the two: caller 'a' with key 'bc' and caller 'ab' with key 'c' must not produce the same id.
  const named = caller === undefined ? idempotencyKey : JSON.stringify([caller, idempotencyKey]);
  return `key-${hash('sha256', named, 'hex').slice(0, 40)}`;
}

export const isIdOfKey = (id: string): boolean => /key-[0-9a-f]{40}/.test(id);

/** Like idOfKey(), but also chooses the run's partition. */
export function runIdOfKey(idempotencyKey: string, caller?: string): string {
  // Keys generated for a handler start with its task id. That task waits for this run, so both share a partition.
  return colocatedId(idempotencyKey.split('/', 1)[0]!, idOfKey(idempotencyKey, caller));
}
