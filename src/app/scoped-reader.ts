// The stores as a scoped caller reads them. A task that it may see can wait for, or descend from, one that it may not.

import { overlay } from '../base/overlay.js';
import { highestRole, type Principal } from '../core/access/contract.js';
import { withPublicEntry, withPublicErrors } from '../core/data/output/public-errors.js';
import { findInScope, idsInScope, isTreeInScope } from '../core/tasks/scope.js';
import type { StoreReader } from './stores.js';

/** Replaces the id of a task in an explanation. */
const HIDDEN = '(outside your scope)';

/** Views quote errors in their sentences, so a tenant's views are built from records without them. */
const withoutErrors = <Store extends object>(store: Store): Store =>
  new Proxy({} as Store, {
    get(_, name) {
      const member = Reflect.get(store, name, store);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]) => {
        const answer = member.apply(store, args);
        if (typeof answer?.then === 'function') return answer.then(withPublicErrors);
        return answer?.[Symbol.asyncIterator] === undefined ? answer : eachWithoutErrors(answer);
      };
    },
  });

async function* eachWithoutErrors(items: AsyncIterable<unknown>): AsyncGenerator<unknown> {
  for await (const item of items) yield withPublicErrors(item);
}

function ofTenant(stores: StoreReader): StoreReader {
  const tasks = withoutErrors(stores.tasks);
  return {
    ...stores,
    tasks: overlay(tasks, { page: (filter, from) => tasks.page({ ...filter, omitsErrors: true }, from) }),
    workflows: overlay(withoutErrors(stores.workflows), {
      log: async (...range) => (await stores.workflows.log(...range)).map(withPublicEntry),
    }),
    letters: withoutErrors(stores.letters),
  };
}

export function scopedReader(given: StoreReader, { scope, roles }: Pick<Principal, 'scope' | 'roles'>): StoreReader {
  const all = { ...given, role: highestRole(roles) };
  if (scope === undefined) return all;
  const stores = scope.tenants === undefined ? all : ofTenant(all);
  const { tasks, locks, limits, budgets } = stores;
  const isVisible = async (id: string): Promise<boolean> => (await findInScope(tasks, scope, [id])).has(id);
  const shown = async (id: string | undefined) => (id === undefined || (await isVisible(id)) ? id : HIDDEN);
  const named = <Party extends { readonly task?: string | undefined }>(parties: readonly Party[]) =>
    Promise.all(parties.map(async (party) => ({ ...party, task: await shown(party.task) })));
  return {
    ...stores,
    scope,
    tasks: overlay(tasks, {
      find: async (id) => ((await isVisible(id)) ? tasks.find(id) : undefined),
      async findTreeTasks(ids, withDetails) {
        const found = await tasks.findTreeTasks(ids, withDetails);
        const visible = await idsInScope(tasks, scope, found);
        return found.filter(({ id }) => visible.has(id));
      },
    }),
    locks: overlay(locks, {
      async find(lock) {
        const state = await locks.find(lock);
        return state && { ...state, holders: await named(state.holders), line: await named(state.line) };
      },
    }),
    limits: overlay(limits, {
      async place(id) {
        const place = await limits.place(id);
        return place && { ...place, oldestInvited: await shown(place.oldestInvited) };
      },
    }),
    budgets: overlay(budgets, {
      find: async (root) => ((await isTreeInScope(tasks, scope, root, () => true)) ? budgets.find(root) : undefined),
    }),
  };
}
