// One page of a filtered list, with the links to other pages. It reports "no match" only after a complete search.

import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import type { DeadLetter } from '../../../core/queue/dead-letters/contract.js';
import { get } from '../api.js';
import { WithData } from '../components.js';
import { count } from '../format.js';
import { useLoad } from '../load.js';
import { address, at } from '../router.js';
import { currentTenant, isTenant, letterFilters, listUrl } from '../scope/scope.js';
import type { Page } from '../types.js';
import { apiQuery, type Filter, valuesOf } from './filters.js';

const PAGE_SIZE = 50;
/** The API searches a limited range per request. After this many, the user is asked to continue. */
const MAX_REQUESTS = 10;

/** The first page of the list on the screen, which its tab counts. */
export const firstPage = signal<Page<unknown> | undefined>(undefined);

async function readPage<T>(url: string): Promise<Page<T>> {
  const [path = '', search] = url.split('?');
  const query = apiQuery(new URLSearchParams(search), Date.now());
  const items: T[] = [];
  for (let requests = 1; ; requests++) {
    query.set('limit', String(PAGE_SIZE - items.length));
    const { items: more, next } = await get<Page<T>>(`${path}?${query}`);
    items.push(...more);
    if (next === undefined || items.length >= PAGE_SIZE || requests === MAX_REQUESTS) return { items, next };
    query.set('cursor', next);
  }
}

interface ResultsProps<T> {
  /** The API path, without a query. */
  readonly path: string;
  readonly filters: readonly Filter[];
  readonly urlOf: (cursor?: string) => string;
  /** Shown if nothing matches. */
  readonly none: ComponentChildren;
  readonly children: (items: readonly T[]) => ComponentChildren;
}

export function Results<T>({ path, filters, urlOf, none, children }: ResultsProps<T>) {
  const cursor = address.value.query.get('cursor');
  const query = new URLSearchParams([...filters, ...(cursor === null ? [] : [['cursor', cursor]])] as string[][]);
  const tenant = currentTenant();
  if (tenant !== undefined) query.set('tenant', tenant);
  const page = useLoad<Page<T>>(`${path}?${query}`, readPage);
  useEffect(() => {
    firstPage.value = cursor === null ? page.data : undefined;
    return () => {
      firstPage.value = undefined;
    };
  }, [page.data]);
  if (page.data === undefined && page.problem === undefined) return <p class="empty soft">Searching…</p>;
  return (
    <WithData of={page}>
      {({ items, next }) => (
        <>
          {items.length > 0 && children(items)}
          {items.length === 0 && next === undefined && (
            <div class="empty">
              {cursor === null ? none : <p>Nothing older matches.</p>}
              <MatchingLetters filters={filters} />
            </div>
          )}
          {items.length < PAGE_SIZE && next !== undefined && (
            <p class={items.length === 0 ? 'empty' : 'soft'}>
              {items.length === 0 && 'No match so far. '}Older items have not been searched yet.
            </p>
          )}
          <p class="actions left">
            {items.length > 0 && <span class="soft">{count(items.length, 'row')} on this page</span>}
            {cursor !== null && (
              <a class="button" href={urlOf()}>
                Newest
              </a>
            )}
            {next !== undefined && (
              <a class="button" href={urlOf(next)} onClick={() => scrollTo(0, 0)}>
                Older
              </a>
            )}
          </p>
        </>
      )}
    </WithData>
  );
}

/** Lists the dead letters that match a search without results. A message that was refused has never become a task. */
function MatchingLetters({ filters }: { readonly filters: readonly Filter[] }) {
  const [text] = isTenant() ? [] : valuesOf(filters, 'text');
  const { capability } = letterFilters();
  const { data } = useLoad<Page<DeadLetter>>(text && listUrl('/api/v1/dead-letters', { capability, text, limit: 10 }));
  if (!data?.items.length) return null;
  return (
    <ul class="plain" aria-label="Matching dead letters">
      {data.items.map(({ id, error }) => (
        <li key={id}>
          <a href={at(['failures'], { capability, letter: id })}>Dead letter {id}</a>{' '}
          <span class="soft">{error.message}</span>
        </li>
      ))}
    </ul>
  );
}
