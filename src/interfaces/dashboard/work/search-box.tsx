// The search box of the top bar. It opens the task or run with the typed id, and otherwise searches.
import { get, Problem } from '../api.js';
import { at, go } from '../router.js';
import { isScoped, listUrl } from '../scope/scope.js';
import type { Page } from '../types.js';
import { viewOfSearch } from './filters.js';
import { show } from './view.js';

/** The grammar of task ids, without the schema library that base/names.ts imports. */
const ID = /^[A-Za-z0-9][\w-]{0,63}(?:\.[a-z0-9][a-z0-9_-]{0,62})?$/;

async function isStored(id: string): Promise<boolean> {
  try {
    // With a scope, the API responds with 404 unless the id names work in it.
    if (isScoped()) return (await get(listUrl('/api/v1/tasks', { root: id, limit: 1 }))) !== undefined;
    const found = await Promise.all([
      get<Page<unknown>>(`/api/v1/tasks?root=${id}&limit=1`),
      // A workflow that a program runs itself has no task.
      get<Page<unknown>>(`/api/v1/workflows?id=${id}`),
    ]);
    return found.some(({ items }) => items.length > 0);
  } catch (error) {
    // The search that follows shows the problem, if it persists.
    if (error instanceof Problem) return false;
    throw error;
  }
}

export function SearchBox() {
  const search = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const form = event.target as HTMLFormElement;
    const typed = String(new FormData(form).get('search')).trim();
    if (typed === '') return;
    form.reset();
    if (ID.test(typed) && (await isStored(typed))) go(at(['runs', typed]));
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
