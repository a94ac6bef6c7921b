// Routing. The URL holds a screen's whole state, so that links can be shared.
import { signal } from '@preact/signals';
import { saved } from './saved.js';

export interface Address {
  /** The path segments after /ui: ['runs', 'article.draft']. */
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

const BASE = '/ui';

const SAVED_RUN = `${BASE}/runs/${saved?.run}`;

export const address = signal(read());

/** Whether the user has come to this screen with Back or Forward, and so expects what it showed before. */
export let isReturn = false;

function read(): Address {
  // An exported file's URL is a local path, so the route goes in the fragment.
  const { pathname, search } =
    saved === undefined ? location : new URL(location.hash.slice(1) || SAVED_RUN, 'http://file');
  const names = pathname.slice(BASE.length).split('/').filter(Boolean);
  return { path: names.map(decode), query: new URLSearchParams(search) };
}

function decode(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch {
    return name;
  }
}

/** A screen's URL: at(['runs', id]) is '/ui/runs/<id>'. Undefined parameters are omitted. It keeps the tenant. */
export function at(names: readonly string[], query: Readonly<Record<string, string | undefined>> = {}): string {
  const tenant = address.value.query.get('tenant') ?? undefined;
  const given = Object.entries({ tenant, ...query }).filter((each): each is [string, string] => each[1] !== undefined);
  const search = new URLSearchParams(given).toString();
  return [BASE, ...names.map(encodeURIComponent)].join('/') + (search === '' ? '' : `?${search}`);
}

/** `replace`: the back button skips the current address. */
export function go(to: string, { replace = false } = {}): void {
  const shown = saved === undefined ? to : `#${to}`;
  if (replace || shown === location.pathname + location.search) history.replaceState(null, '', shown);
  else history.pushState(null, '', shown);
  const before = address.value.path.join('/');
  isReturn &&= replace;
  address.value = read();
  if (!replace && address.value.path.join('/') !== before) scrollTo(0, 0);
}

/** Updates query parameters; undefined removes one. `replace` is as for go(). */
export function setQuery(changes: Readonly<Record<string, string | undefined>>, { replace = true } = {}): void {
  const { path, query } = address.value;
  go(at(path, { ...Object.fromEntries(query), ...changes }), { replace });
}

/** Follows internal links without a page load. */
export function followLinks(): void {
  addEventListener('popstate', () => {
    isReturn = true;
    address.value = read();
  });
  addEventListener('click', (event) => {
    const link = event.target instanceof Element ? event.target.closest('a') : null;
    const isPlain = event.button === 0 && !event.metaKey && !event.ctrlKey && !event.shiftKey && !event.altKey;
    if (link === null || !isPlain || link.target !== '' || link.hasAttribute('download')) return;
    const to = link.getAttribute('href') ?? '';
    if (to !== BASE && !to.startsWith(`${BASE}/`)) return;
    event.preventDefault();
    go(to);
  });
}
