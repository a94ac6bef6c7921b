// The search box of the top bar. It opens the task or run with the typed id, and otherwise searches.
import { get, Problem } from '../api.js';
import { at, go } from '../router.js';
import { isScoped, listUrl } from '../scope/scope.js';
import type { Page } from '../types.js';
import { viewOfSearch } from './filters.js';
import { show } from './view.js';

/** The grammar of task ids, without the schema library that base/names.ts imports. */
const ID = /^[A-Za-z0-9][\w-]{0,63}(?:\.[a-z0-9][a-z0-9_-]{0,62})?$/;

/** The search that follows shows a problem, if it persists. */
const unlessRefused = (error: unknown): false => {
  if (error instanceof Problem) return false;
  throw error;
};

async function isStored(id: string): Promise<boolean> {
  // With a scope, the API responds with 404 unless the id names work in it.
  if (isScoped()) return (await get(listUrl('/api/v1/tasks', { root: id, limit: 1 }))) !== undefined;
  const found = await Promise.all([
    get<Page<unknown>>(`/api/v1/tasks?root=${id}&limit=1`),
    // A workflow that a program runs itself has no task.
    get<Page<unknown>>(`/api/v1/workflows?id=${id}`),
  ]);
  return found.some(({ items }) => items.length > 0);
}

/** An idempotency key or message id may look like a filter, as 'tenant:acme:order:9' does. */
const isSourceId = async (typed: string): Promise<boolean> =>
  typed.includes(':') &&
  (await get<Page<unknown>>(listUrl('/api/v1/tasks', { source_id: typed, limit: 1 }))).items.length > 0;

export function SearchBox() {
  const search = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const form = event.target as HTMLFormElement;
    const typed = String(new FormData(form).get('search')).trim();
    if (typed === '') return;
    form.reset();
    if (ID.test(typed) && (await isStored(typed).catch(unlessRefused))) go(at(['runs', typed]));
    else if (await isSourceId(typed).catch(unlessRefused)) show({ list: 'tasks', filters: [['source_id', typed]] });
    else show(viewOfSearch(typed));
  };
  return (
    <search>
      <form onSubmit={search}>
        <input
          name="search"
          id="find"
          placeholder="Id, text, state:failed"
          title="An id, text, or filters such as state:failed label:team=web since:1h"
          aria-label="Search"
          autocomplete="off"
        />
        <kbd>/</kbd>
      </form>
    </search>
  );
}
