// Connects the Work screen's filters to the URL.
import { address, at, go } from '../router.js';
import { queryOf, type View, viewOf } from './filters.js';

export const currentView = (): View => viewOf(address.value.query);

/** Keeps the tenant of the current URL, unless the view names one. */
export function urlOf(view: View, cursor?: string): string {
  const query = new URLSearchParams(queryOf(view, cursor));
  const tenant = query.get('tenant') ?? address.value.query.get('tenant');
  if (tenant !== null) query.set('tenant', tenant);
  return at(['work'], { tenant: undefined }) + (query.size === 0 ? '' : `?${query}`);
}

export const show = (view: View): void => go(urlOf(view));
