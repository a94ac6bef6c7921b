// A task's place in its tree, and what it passes on to the tasks that it submits. A tree is all tasks with one root.
// The lineage is part of the task message, so it reaches every kind of agent and survives wherever the message does.

import { InvalidInput } from '../../../base/errors/errors.js';
import { show, splitTaskId } from '../../../base/names.js';
import { type Labels, MAX_ANCESTORS, type Task, type TaskMessage } from '../../tasks/contract.js';
import { statedLabels } from './labels.js';
import type { Origin } from './origin.js';
import { levelField } from './rules/level.js';
import { undoneBy } from './rules/of-workflow.js';
import { passedOn } from './untrusted/contract.js';

/** The message fields that a task inherits. They do not distinguish two submissions. */
export const INHERITED = [
  'parent',
  'root',
  'hops',
  'ancestors',
  'detached_ancestor',
  'labels',
  'added_labels',
  'budgeted',
  'replaceable',
  'untrusted',
  'trace_extras',
] as const;
export type Inherited = Pick<TaskMessage, (typeof INHERITED)[number]>;
export type Lineage = Inherited & Pick<TaskMessage, 'step' | 'detached' | 'source_id'>;
/** The options that a task takes from its submitter unless it states its own. */
type Defaults = Pick<TaskMessage, 'tenant' | 'priority'>;

const FIELDS = [...INHERITED, 'step', 'detached', 'source_id'] as const;

/** Returns undefined for a message without any of these fields. */
export function lineageOf(message: Lineage): Lineage | undefined {
  let found: Record<string, unknown> | undefined;
  for (const field of FIELDS) {
    if (message[field] === undefined) continue;
    found ??= {};
    found[field] = message[field];
  }
  return found;
}

/** How much of a message's lineage is exempt from MUSTER_MAX_PAYLOAD. The bus allows 64 KiB above that limit. */
export const MAX_LINEAGE_BYTES = 49_152;

/** The bytes of a message that do not count as payload, so that a task fits at any place in a tree. */
export function exemptBytes(lineage: Lineage | undefined): number {
  // Within a message, one comma replaces the two braces.
  return lineage === undefined ? 0 : Math.min(MAX_LINEAGE_BYTES, Buffer.byteLength(JSON.stringify(lineage)) - 1);
}

/** The ids from the top of the tree down to the task's parent. They stay known after those tasks are deleted. */
export const pathOf = ({ parent, ancestors = [] }: Pick<Lineage, 'parent' | 'ancestors'>): string[] =>
  parent === undefined ? [] : [...ancestors, parent];

/** The step of the task that cancels a remote A2A task. */
export const CLEANUP_STEP = 'cleanup';
export const CLEANUP_SUFFIX = '-cleanup';

/** Whether a budget may stop the task from starting: that of its root, or of its tenant. */
export const isUnderBudget = (message: Pick<TaskMessage, 'budgeted' | 'capability' | 'step' | 'tenant'>): boolean =>
  message.budgeted === true ||
  (message.tenant !== undefined && !(message.step === CLEANUP_STEP && message.capability.endsWith(CLEANUP_SUFFIX)));

/** The root and depth of a task that is stored again from its message. */
export const placeOf = (id: string, { root, hops = 0 }: Lineage): { root: string; hops: number } => ({
  root: root ?? splitTaskId(id).run,
  hops,
});

/** The origin of the tasks that task `id` submits. `message` is the task's own message. */
export function originBelow(
  id: string,
  {
    message,
    traceparent,
    root,
    hops,
  }: { message: Lineage & Defaults; traceparent: string; root: string; hops: number },
): Origin {
  return {
    traceparent,
    traceExtras: message.trace_extras,
    root,
    hops: hops + 1,
    parent: id,
    ancestors: message.parent === undefined ? undefined : pathOf(message).slice(-MAX_ANCESTORS),
    detachedAncestor: message.detached === true ? id : message.detached_ancestor,
    labels: message.labels,
    addedLabels: message.added_labels,
    budgeted: message.budgeted,
    replaceable: message.replaceable,
    tenant: message.tenant,
    priority: message.priority,
    untrusted: message.untrusted && passedOn(id, message.untrusted),
  };
}

/**
 * Fills in the tenant and priority that a task does not state. A customer's subtasks then share its turn and its
 * breakers, and urgent work does not wait for its own steps. Compensation also gets its workflow's `defaults`.
 */
export function withDefaults<Spec extends Defaults & { readonly parameters?: unknown }>(
  spec: Spec,
  origin: Origin,
): Spec {
  const { tenant = origin.tenant, priority = origin.priority } = spec;
  if (undoneBy(spec.parameters) !== undefined) return { ...spec, tenant, priority, ...levelField(origin) };
  return tenant === spec.tenant && priority === spec.priority ? spec : { ...spec, tenant, priority };
}

/** The fields of a task that `origin` submits with the labels `own`. An inherited label keeps its value, unless it was added. */
export function inherit(origin: Origin, own: Labels | undefined): Inherited {
  const { parent, ancestors, detachedAncestor, budgeted, replaceable, untrusted } = origin;
  const stated = statedLabels(origin.labels, origin.addedLabels);
  const labels = stated === undefined ? own : { ...origin.labels, ...own, ...stated };
  const added = origin.addedLabels?.filter((name) => own === undefined || !Object.hasOwn(own, name));
  return {
    parent,
    ...(parent !== undefined && { root: origin.root, hops: origin.hops }),
    ancestors,
    detached_ancestor: detachedAncestor,
    labels: labels === undefined || Object.keys(labels).length === 0 ? undefined : labels,
    ...(added?.length && { added_labels: added }),
    budgeted,
    ...(replaceable && { replaceable }),
    untrusted,
    trace_extras: origin.traceExtras,
  };
}

/** Throws INVALID_INPUT if `own` gives an inherited label another value. */
export function checkLabels(inherited: Labels | undefined, own: Labels | undefined): void {
  if (inherited === undefined || own === undefined) return;
  for (const [name, value] of Object.entries(own)) {
    if (!Object.hasOwn(inherited, name) || inherited[name] === value) continue;
    throw InvalidInput(
      'The task',
      `it inherits the label ${show(name)} with the value ${show(inherited[name])}, which cannot be changed; use another label name`,
    );
  }
}

/** The root of a task's tree. A task that no handler submitted has its own run as its root. */
export const rootOfTask = ({ id, root }: Pick<Task, 'id' | 'root'>): string => root ?? splitTaskId(id).run;

/** The hash fields of a task's lineage, except those that are JSON. */
export function lineageFields({ parent, ancestors, step, detached, detached_ancestor, source_id }: Lineage = {}) {
  return {
    parent,
    ancestors: ancestors?.join(' ') || undefined,
    step: step,
    source_id,
    detached: detached || undefined,
    detached_ancestor,
  };
}
