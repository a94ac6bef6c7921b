// The dead letters that match a search without results. A message that was refused has never become a task.
import type { DeadLetter } from '../../../core/queue/dead-letters/contract.js';
import { useLoad } from '../load.js';
import { at } from '../router.js';
import { isTenant, letterFilters, listUrl } from '../scope/scope.js';
import type { Page } from '../types.js';
import { type Filter, valuesOf } from './filters.js';

export function MatchingLetters({ filters }: { readonly filters: readonly Filter[] }) {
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
