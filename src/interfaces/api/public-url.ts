// The URLs that outside callers use: how they reach this API, and how they may spell its paths.
import type { Config } from '../../base/process/config.js';
import type { Call } from './route.js';

const HOST = /^([\w.-]+|\[[\da-f:.]+\])(:\d+)?$/i;

/**
 * The root of the API as the caller reaches it, without a final slash. It comes from the caller's headers, so a shared
 * cache must not store it: a false header then misleads only its sender. It has no character that needs quoting.
 */
export function publicUrl(config: Config, headers: Call['headers']): string {
  // Each proxy appends its value, so the first is the caller's.
  const first = (name: string): string =>
    String(headers[name] ?? '')
      .split(',', 1)[0]!
      .trim();
  const forwarded = (name: string): string =>
    first(`x-forwarded-${name}`) ||
    (new RegExp(`(?:^|;)\\s*${name}="?([^;"]+)`, 'i').exec(first('forwarded'))?.[1] ?? '');
  const { MUSTER_API_TLS, MUSTER_API_TLS_CERT } = config;
  const isTls = MUSTER_API_TLS_CERT !== undefined || MUSTER_API_TLS === 'elsewhere' || forwarded('proto') === 'https';
  const host = [forwarded('host'), first('host')].find((one) => HOST.test(one) && URL.canParse(`http://${one}`));
  const url = new URL(`${isTls ? 'https' : 'http'}://${host ?? 'localhost'}`);
  url.pathname = forwarded('prefix');
  return [url.origin, ...url.pathname.split('/').filter(Boolean)].join('/');
}

/** The paths that people copy into other products. */
const PUBLIC_PATH = /^\/+(a2a|mcp|hooks|\.well-known)(\/[^?]*)?(?=\?|$)/;

/**
 * Removes repeated and final slashes from a public path, and accepts the earlier name of an agent card. Other paths
 * stay as they are: there, a final slash may be an empty id, which must not select the whole collection.
 */
export const canonicalUrl = (url: string): string =>
  url.replace(PUBLIC_PATH, (path) =>
    `/${path.split('/').filter(Boolean).join('/')}`.replace(
      /\/\.well-known\/agent\.json$/,
      '/.well-known/agent-card.json',
    ),
  );
