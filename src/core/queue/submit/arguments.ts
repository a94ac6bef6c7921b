// Encodes tasks and runs as arguments for the scripts that store them. A large run is split into several calls.

import { hashArguments } from '../../../base/redis/fields.js';
import { type Argument, jsonForLua } from '../../../base/redis/script.js';
import type { FailureRule } from '../../tasks/contract.js';
import { RECHECK_MS } from '../deliver/rules/outbox.js';
import { isRefusable } from '../graph/cancellation/rules.js';
import type { Policies } from '../policy.js';
import { rootOf } from '../task/answers.js';
import { queueFields, queueRunFields } from '../task/keys.js';
import { addedEntries, type LabelEntry } from '../task/labels.js';
import { lineageFields, pathOf } from '../task/lineage.js';
import { indexedLabels, indexNames } from '../task/run-indexes.js';
import { markJson } from '../task/untrusted/rules.js';
import { isAssignable } from './rules/assignable.js';
import { countByOrderKey } from './rules/order.js';
import type { Debounce, NewRun, NewTask, SubmitContext, UniqueClaim } from './store.js';

export const CHUNK_TASKS = 500;
const CHUNK_EDGES = 5000;

/** The position of a call among those that submit a run. */
export interface RunPart {
  readonly mode: 'new' | 'more' | 'append';
  readonly last: boolean;
  /** The number of tasks in the whole run; for 'append', in this call. */
  readonly total: number;
}

const ruleLetter: Record<FailureRule, string> = { fail: 'f', skip: 's', continue: 'c' };

/**
 * Splits a run into script calls of at most 500 tasks and 5,000 dependencies, so that no call blocks Redis for 50 ms
 * and no list exceeds Lua's unpack limit (8,000). Additions to an existing run always fit in one call (rules/graph.ts).
 */
export function chunkRun({ tasks, append }: Pick<NewRun, 'tasks' | 'append'>, policies: Policies): Argument[][] {
  const chunks: Argument[][] = [[]];
  let count = 0;
  let edges = 0;
  const room = (wanted: number): Argument[] => {
    if (count >= CHUNK_TASKS || (edges > 0 && edges + wanted > CHUNK_EDGES)) {
      chunks.push([]);
      count = 0;
      edges = 0;
    }
    count += 1;
    edges += wanted;
    return chunks[chunks.length - 1]!;
  };
  const addEdges = (task: NewTask, first: number): void => {
    const all = edgesOf(task);
    for (let from = first; from < all.length || from === 0; from += CHUNK_EDGES) {
      const slice = all.slice(from, from + CHUNK_EDGES);
      room(slice.length).push('D', keyOf(task), slice.length, ...slice);
    }
  };
  const late = lateTasks(append ? [] : tasks);
  for (const task of tasks) {
    const first = late.has(task) ? [] : edgesOf(task).slice(0, CHUNK_EDGES);
    const fields = taskFields(task, policies);
    const waitsFor = task.requiresApproval ? 'approval' : late.has(task) ? 'edges' : '';
    room(first.length).push(
      ...['T', keyOf(task), task.body, task.deadlineAt ?? '', waitsFor, task.orderKey ?? ''],
      ...[fields.length, ...fields, first.length, ...first],
    );
    if (first.length === CHUNK_EDGES) addEdges(task, CHUNK_EDGES);
  }
  for (const task of late) addEdges(task, 0);
  return chunks;
}

const keyOf = ({ id }: NewTask): string => id.slice(id.indexOf('.') + 1);
const edgesOf = ({ dependencies }: NewTask): string[] =>
  dependencies.map(({ rule, key }) => `${ruleLetter[rule]}:${key}`);

/**
 * The tasks whose dependencies are stored after all others, most urgent first. A wide fan-out is released in several
 * calls, in the order of its edges, and its first tasks take the free slots.
 */
function lateTasks(tasks: readonly NewTask[]): Set<NewTask> {
  const mostUrgent = tasks.reduce((least, { priority }) => Math.min(least, priority), 3);
  const isLate = ({ priority, requiresApproval, orderKey }: NewTask): boolean =>
    priority > mostUrgent && !requiresApproval && orderKey === undefined;
  return new Set(tasks.filter(isLate).sort((a, b) => a.priority - b.priority));
}

/** The fields of a task's hash: field, value, field, value, ... */
function taskFields(task: NewTask, policies: Policies): (string | number)[] {
  const fields = hashArguments(queueFields, {
    capability: task.capability,
    priority: task.priority,
    max_attempts: task.maxAttempts,
    timeout: task.timeoutMs,
    not_before: task.notBefore,
    is_held: task.isHeld,
    deadline_at: task.deadlineAt,
    expiration: task.expirationMs,
    start_by: task.startBy,
    published_in: task.publishedIn,
    fingerprint: task.fingerprint,
    reply: task.reply,
    assigned_to: task.assignedTo,
    requires: task.requires,
    least_connections: task.leastConnections,
    tenant: task.tenant,
    approval: task.requiresApproval ? 0 : undefined,
    risk: task.risk,
    defaults: task.defaults && Number(task.defaults === '0.3'),
    order_key: task.orderKey,
    queued_for: task.hasMessage === true ? 1 : undefined,
    body_tail: task.unique?.debounce?.tail,
    replaces: task.unique?.replaces && task.unique.digest,
    replaceable: task.lineage?.replaceable,
  });
  for (const policy of policies) if (policy.fields !== undefined) fields.push(...policy.fields(task));
  const { lineage } = task;
  if (lineage === undefined) return fields;
  const labels = lineage.labels && JSON.stringify(lineage.labels);
  const untrusted = lineage.untrusted && markJson(lineage.untrusted);
  const added_labels = lineage.added_labels && JSON.stringify(lineage.added_labels);
  return fields.concat(hashArguments(queueFields, { ...lineageFields(lineage), labels, added_labels, untrusted }));
}

/** The hash fields shared by all tasks of one call. `own` is their run. */
export function contextFields({ owner, traceparent, root, hops }: SubmitContext, own: string): (string | number)[] {
  return hashArguments(queueFields, {
    owner,
    traceparent,
    root: root === own || root === '' ? undefined : root,
    hops: hops === 0 ? undefined : hops,
  });
}

/** The first arguments of each call that submits a run. */
export function runHead(run: NewRun, context: SubmitContext, part: RunPart): Argument[] {
  const shared = contextFields(context, run.run);
  // A run with order keys is stored in one call (rules/order.ts).
  const ordered = part.last ? [...countByOrderKey(run.tasks)] : [];
  const added = part.mode === 'more' ? [] : run.tasks.flatMap(({ lineage }) => addedEntries(lineage));
  return [
    run.run,
    part.mode,
    part.last ? 1 : 0,
    part.total,
    run.digest,
    context.owner,
    JSON.stringify(run.labels),
    run.assigns === true ? 1 : 0,
    part.mode === 'more' ? '' : indexNames(run.run, context.root, run.tasks[0]?.lineage?.labels, run.tasks, added),
    part.mode === 'new' ? countSameTenant(run.tasks) : 0,
    lineageArgument(run.tasks?.[0], context),
    ordered.length === 0 ? '' : JSON.stringify(ordered),
    // A run that was admitted may use the memory above the watermark, but one run must not exceed maxmemory.
    context.watermark === undefined ? '' : part.mode === 'more' ? 100 : context.watermark,
    context.watermark === undefined || part.mode === 'more' ? '' : subjectsOf(run.tasks),
    termsArgument(run, run.tasks[0]?.lineage?.parent === undefined ? added : []),
    shared.length,
    ...shared,
  ];
}

function termsArgument(run: NewRun, added: readonly LabelEntry[]): string {
  const { name, priority, deadlineAt, unique, replaces, reply, isEarly } = run;
  const stored = { name, priority, deadline_at: deadlineAt, unique, replaces: replaces || undefined, reply };
  const fields = hashArguments(queueRunFields, stored).map(String);
  if (fields.length === 0 && added.length === 0) return '';
  return jsonForLua({ fields, unique, replaces, is_early: isEarly, added: added.length === 0 ? undefined : added });
}

/** The number of leading tasks with the same tenant. 0 if the first has none. */
function countSameTenant(tasks: readonly NewTask[]): number {
  const other = tasks.findIndex(({ tenant }) => tenant === undefined || tenant !== tasks[0]!.tenant);
  return other < 0 ? tasks.length : other;
}

/**
 * The arguments for a standalone task, as accept.lua reads them. With `assigns`, it may be assigned to an agent with a
 * free slot.
 */
export function acceptedTask(
  task: NewTask,
  context: SubmitContext,
  digest: string,
  policies: Policies,
  assigns = false,
): Argument[] {
  const { unique } = task;
  const record = taskFields(task, policies);
  record.push(...contextFields(context, rootOf(task.id)));
  if (digest !== '') record.push(queueFields.digest.stored, digest);
  // A key held for a fixed window is not released when the task ends, so the task does not store it.
  if (unique !== undefined && typeof unique.until === 'string')
    record.push(queueFields.unique.stored, `${unique.until[0]}:${unique.digest}`);
  const labels = indexedLabels(task.lineage?.labels, task.lineage?.source_id);
  const terms = {
    taker: context.claimer ?? (assigns && isAssignable(task) ? '*' : undefined),
    unique: unique?.digest,
    span: unique && String(span(unique)),
    is_newest: unique?.replaces === 'holder' || undefined,
    indexes: indexNames(rootOf(task.id), context.root, labels, [task]) || undefined,
    debounce: unique?.debounce && debounceText(unique.debounce),
    merge_digest: context.mergeDigest || undefined,
    recheck_ms: task.hasMessage === true ? RECHECK_MS : undefined,
    waitlisted_at: task.waitlisted && String(task.waitlisted.since),
    is_uncapped: task.waitlisted?.isUncapped || undefined,
    message: task.source?.name,
    is_new_copy: task.source?.isNewCopy,
    turn: task.source?.turn?.number,
    after: task.source?.turn?.after,
    fields: record.map(String),
  };
  return [task.id, task.body, jsonForLua(terms)];
}

const debounceText = ({ ms, maxWaitMs = 0, tail }: Debounce): string => `${ms} ${maxWaitMs} ${tail}`;

export function span({ until }: UniqueClaim): string | number {
  return typeof until === 'number' ? until : until[0]!;
}

/** '<root> <nearest detached ancestor> <ancestors from the top down>', or '' if the task cannot be refused. */
export function lineageArgument(task: NewTask | undefined, context: SubmitContext): string {
  if (task === undefined || !isRefusable(task, context)) return '';
  return `${context.root} ${task.lineage!.detached_ancestor ?? ''} ${pathOf(task.lineage!).join(' ')}`;
}

/** For the hook in refusal.lua. */
export function subjectsOf(tasks: readonly Pick<NewTask, 'capability' | 'tenant'>[]): string {
  const subjects = tasks.map(({ capability, tenant }) =>
    JSON.stringify(tenant === undefined ? [capability] : [capability, tenant]),
  );
  return `[${[...new Set(subjects)].join()}]`;
}
