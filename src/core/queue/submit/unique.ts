// Converts the `unique` option of a task to the key that it holds in the store.

import { hash } from 'node:crypto';
import { InvalidInput } from '../../../base/errors/errors.js';
import { canonical } from '../../../base/json/digest.js';
import { splitTaskId } from '../../../base/names.js';
import type { TaskMessage } from '../../tasks/contract.js';
import type { Policies } from '../policy.js';
import { pathOf } from '../task/lineage.js';
import type { Origin } from '../task/origin.js';
import type { NewTask, UniqueClaim } from './store.js';

const PARAMETERS = '"parameters":';

/** Unique keys may be long, so only a digest is stored. */
const digestOf = (text: string): string => hash('sha256', text, 'base64url').slice(0, 22);

/** The digest of a key that is not debounced. */
export const digestOfKey = (capability: string, key: string): string => digestOf(`${capability}\0${key}`);

/**
 * The digest of a run's key. Runs share keys only if their tasks have the same tenants. Credentials that are confined
 * to some capabilities have their own keys, so that they cannot replace a run that they could not have submitted.
 */
export function digestOfRunKey(key: string, tasks: readonly NewTask[], { scope, caller }: Origin): string {
  const tenants = [...new Set(tasks.map(({ tenant = '' }) => tenant))].sort();
  return digestOf(canonical({ key, tenants, caller: scope?.capabilities && caller }));
}

/** `message` has `unique`, and `body` is its JSON. Throws INVALID_INPUT if its options exclude each other. */
export function claimOf(message: TaskMessage, body: string, policies: Policies): UniqueClaim {
  const { key, replace, for: span = 'until_finished', debounce_ms: ms, max_wait_ms: maxWaitMs } = message.unique!;
  const problem = conflictOfOptions(message);
  if (problem !== undefined) throw InvalidInput('The task', problem);
  if (ms === undefined) {
    const until = typeof span === 'number' ? Math.ceil(span * 1000) : span === 'until_started' ? 'started' : 'finished';
    return { digest: digestOfKey(message.capability, key), until, ...(replace === true && { replaces: 'nothing' }) };
  }
  const end = body.indexOf(PARAMETERS) + PARAMETERS.length + JSON.stringify(message.parameters).length;
  const debounce = { ms, maxWaitMs, tail: Buffer.byteLength(body.slice(end)) };
  return { digest: digestOf(debounceScope(message, policies)), until: 'started', debounce };
}

function conflictOfOptions({ unique, not_before, constraints }: TaskMessage): string | undefined {
  const { replace, for: span, debounce_ms: ms, max_wait_ms: maxWaitMs } = unique!;
  if (replace === true && (ms !== undefined || (span ?? 'until_finished') !== 'until_finished'))
    return "a task with 'unique.replace' holds its key until it finishes: omit 'unique.for' and the debounce time";
  if (ms === undefined) return maxWaitMs === undefined ? undefined : 'it has a maximum wait but no debounce time';
  if (maxWaitMs !== undefined && maxWaitMs < ms) return 'its maximum wait is shorter than its debounce time';
  if (span !== undefined) return "a debounced task holds its key until it is ready: omit 'unique.for'";
  if (not_before !== undefined) return 'the debounce time sets its start: omit its delay';
  if (constraints?.requires_approval === true)
    return 'a debounced task cannot require approval, because its input could change after the approval';
  return undefined;
}

/**
 * Submissions merge only if they have the same owner and need the same resources. Otherwise an input would be charged
 * to another customer, be cancelled with another subtree, run without its locks, or lose its mark.
 */
function debounceScope(message: TaskMessage, policies: Policies): string {
  const { capability, tenant, labels, budgeted = false, submitted_by, order_key, assigned_to, unique } = message;
  return canonical({
    capability,
    key: unique!.key,
    owner: {
      tenant,
      labels,
      budgeted,
      submitted_by,
      untrusted: message.untrusted?.source,
      read_by: message.untrusted?.read_by,
      ...tiesToTree(message),
    },
    needs: Object.assign(
      { order_key, assigned_to, requires: message.requires?.toSorted() },
      ...policies.map((policy) => policy.needs?.(message)),
    ),
  });
}

/** A task is cancelled with its parent. A detached task shares only the budget of its tree, if there is one. */
function tiesToTree(message: TaskMessage): { parent?: string; tree?: string } {
  if (message.detached !== true) return { parent: message.parent };
  const [top] = message.budgeted === true ? pathOf(message) : [];
  return top === undefined ? {} : { tree: splitTaskId(top).run };
}

/** Only a new submission may replace the holder of its key. A task that is stored again may be older than the holder. */
export const asNewest = (task: NewTask): NewTask =>
  task.unique?.replaces === undefined ? task : { ...task, unique: { ...task.unique, replaces: 'holder' } };

/** After Redis has lost its data, nothing shows which of two tasks with `replace` is newer, so both run. */
export const asRestored = (task: NewTask): NewTask =>
  task.unique?.replaces === undefined ? withoutDebounce(task) : { ...task, unique: undefined };

/**
 * A task whose debounce time has passed, to be stored again after its record was lost. Its input must not replace that
 * of a later submission.
 */
export const withoutDebounce = (task: NewTask): NewTask =>
  task.unique?.debounce === undefined ? task : { ...task, unique: undefined };
