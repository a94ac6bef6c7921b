// Applies tenant-names.ts to the idempotency, unique and order keys of a submission.

import type { SingleTaskSpec } from '../../tasks/contract.js';
import { pathOf } from '../task/lineage.js';
import type { TaskLookup } from '../task/lookup.js';
import type { Origin } from '../task/origin.js';
import { withKeys } from './confine.js';
import { runIdOfKey } from './prepare.js';
import type { NewTaskStore } from './store.js';
import { newName, type Owned, storedName } from './tenant-names.js';
import { digestOfKey } from './unique.js';

type Tasks = NewTaskStore & TaskLookup;

/** The task with this id, the task into which it was merged, or the first task of the run. */
export async function findOwner(tasks: TaskLookup, id: string): Promise<Owned | undefined> {
  const [[task], survivor, members] = await Promise.all([
    tasks.findTreeTasks([id]),
    tasks.survivorOf(id),
    id.includes('.') ? [] : tasks.runTasks(id),
  ]);
  const other = survivor ?? members[0];
  return task ?? (other === undefined ? undefined : (await tasks.findTreeTasks([other]))[0]);
}

/** The keys of steps begin with the id of their task. */
export const mayCollide = (key: string, { tenant }: Owned, origin: Origin): boolean =>
  tenant !== undefined && !pathOf(origin).includes(key.split('/', 1)[0]!);

/** The id of the task or run with this idempotency key. Each tenant has one set of keys. */
export async function idOfSubmission(tasks: Tasks, key: string, owner: Owned, origin: Origin): Promise<string> {
  const { caller, scope, sharesTaskKeys } = origin;
  const isSeparate = mayCollide(key, owner, origin);
  const idFor = async (of: string | undefined): Promise<string> => {
    const find = (stored: string) => findOwner(tasks, runIdOfKey(stored, of));
    return runIdOfKey(isSeparate ? await storedName('idempotency key', key, owner, find) : key, of);
  };
  if (sharesTaskKeys !== true) return idFor(caller);
  // Up to release 0.6, each set of credentials had its own keys.
  const stored = scope?.tenants?.length === 1 ? runIdOfKey(key, caller) : await idFor(caller);
  if ((await findOwner(tasks, stored)) !== undefined) return stored;
  // A tenant's credentials must not find a task without a tenant.
  return scope?.tenants === undefined
    ? idFor(undefined)
    : runIdOfKey(isSeparate ? newName('idempotency key', key, owner) : key);
}

type Keyed = Pick<SingleTaskSpec, 'capability' | 'tenant' | 'unique' | 'order_key'>;

export const hasTenantKeys = ({ tenant, unique, order_key }: Keyed): boolean =>
  tenant !== undefined && (unique ?? order_key) !== undefined;

/** The tasks of the new run `id`, with their keys as they are stored. */
export function withStoredKeys<Spec extends Keyed>(tasks: Tasks, id: string, specs: readonly Spec[]): Promise<Spec[]> {
  // One read per key, so that the tasks of a run agree. A queue has no owner: tenants may share it, like a lock.
  const queues = new Map<string, Promise<boolean>>();
  const findQueue = async (key: string): Promise<Owned | undefined> =>
    (await queues.getOrInsertComputed(key, () => tasks.hasOrderKey(id, key))) ? {} : undefined;
  const withStored = async (spec: Spec): Promise<Spec> => {
    const { capability, unique, order_key } = spec;
    const findHolder = async (key: string): Promise<Owned | undefined> => {
      const holder = await tasks.uniqueHolder(id, digestOfKey(capability, key));
      // A key that is held for a fixed window can outlast its task.
      return holder === undefined ? undefined : ((await tasks.findTreeTasks([holder]))[0] ?? {});
    };
    const [uniqueKey, orderKey] = await Promise.all([
      // The digest of a debounced key includes the tenant.
      unique && unique.debounce_ms === undefined ? storedName('unique key', unique.key, spec, findHolder) : undefined,
      order_key && storedName('order key', order_key, spec, findQueue),
    ]);
    return withKeys(spec.tenant!, spec, uniqueKey, orderKey);
  };
  return Promise.all(specs.map((spec) => (hasTenantKeys(spec) ? withStored(spec) : spec)));
}

/** The same for a standalone task. A repeat is not refused because another tenant has taken its unique key since. */
export function withStoredKeysOfOne<Spec extends Keyed>(tasks: Tasks, id: string, spec: Spec): Promise<Spec> {
  return withStoredKeys(tasks, id, [spec]).then(
    ([stored]) => stored!,
    async (error) => ((await findOwner(tasks, id)) === undefined ? Promise.reject(error) : spec),
  );
}
