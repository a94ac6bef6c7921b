// Parses a Redis URL: a single server, a primary discovered through Sentinels, or a cluster.
//   redis://[user:password@]host:port[/db]   rediss://... (TLS). May also be one node of a cluster
//   redis+sentinel://[user:password@]host[:port],host[:port],.../<name of the primary>[?db=N][&sentinel_password=...]
//   redis+cluster://[user:password@]host[:port],host[:port],...
//   rediss+sentinel://... (TLS to Sentinels and Redis), rediss+cluster://...

import { PASSWORD_FILE, passwordQueryOf } from '../net/password-file.js';
import { list } from '../wording.js';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

interface Login {
  /** User and password of the Redis servers. */
  readonly username?: string;
  readonly password?: string;
  readonly tls: boolean;
}

export type RedisAddress =
  | { readonly kind: 'single'; readonly url: string }
  | (Login & {
      readonly kind: 'sentinel';
      readonly sentinels: readonly HostPort[];
      /** The name of the primary in the Sentinels' configuration. */
      readonly name: string;
      readonly sentinelPassword?: string;
      readonly db: number;
    })
  | (Login & { readonly kind: 'cluster'; readonly nodes: readonly HostPort[] });

const SCHEME = /^redis(s?)\+(sentinel|cluster):\/\//;
const PORTS = { sentinel: 26_379, cluster: 6379 } as const;

export const isCluster = (url: string): boolean => SCHEME.exec(url)?.[2] === 'cluster';

/** The address of a cluster of which `url` names one node. */
export const asCluster = (url: string): string =>
  url.replace(/^redis(s?):\/\/([^/?#]*).*/, (_, tls, node) => `redis${tls}+cluster://${node}${passwordQueryOf(url)}`);

const HOST = /^(\[[0-9a-f:.]+\]|[a-z0-9._-]+)(?::(\d{1,5}))?$/i;
const PARAMETERS = ['db', 'sentinel_password', PASSWORD_FILE];
const BAD_PERCENT = 'has an invalid percent-encoding';

const NUMBER = /^\d{1,5}$/;

function singleAddress(url: string): RedisAddress | string {
  if (!URL.canParse(url)) return 'is not a URL';
  const { pathname, searchParams, username, password } = new URL(url);
  const named = pathname.replace(/^\/|\/$/g, '');
  // The value is not shown, since it may be a misplaced password.
  if (!NUMBER.test(named || (searchParams.get('db') ?? '0')))
    return 'ends in a database that is not a number: redis://host:port/0';
  try {
    decodeURIComponent(username + password);
  } catch {
    return BAD_PERCENT;
  }
  return { kind: 'single', url };
}

/**
 * The address, or what is wrong with it, without any password. Parsed by hand, since a list of hosts is not a valid
 * URL.
 */
export function parseRedisUrl(url: string): RedisAddress | string {
  const scheme = SCHEME.exec(url);
  if (scheme === null) return singleAddress(url);
  const kind = scheme[2] as keyof typeof PORTS;
  const [, given, hosts, name, query = ''] =
    /^(?:(.*)@)?([^/?#@]*)\/?([^/?#]*)(?:\?([^#]*))?$/.exec(url.slice(scheme[0].length)) ?? [];
  if (hosts === undefined || name === undefined)
    return `is not of the form redis+${kind}://host:port,host:port${kind === 'sentinel' ? '/name' : ''}`;
  const places = placesOf(hosts, kind);
  try {
    const login = { ...loginOf(given), tls: scheme[1] === 's' };
    if (kind === 'sentinel') return sentinelAddress(places, decodeURIComponent(name), query, login);
    // '/0' is allowed, since managed services show it.
    if ((name !== '' && name !== '0') || new URLSearchParams(query).keys().some((key) => key !== PASSWORD_FILE))
      return 'has something after the nodes: a cluster has no other databases';
    return typeof places === 'string' ? places : { kind, nodes: places, ...login };
  } catch {
    return BAD_PERCENT;
  }
}

/** Errors omit the value, since it may be a misplaced password. */
function placesOf(hosts: string, kind: keyof typeof PORTS): HostPort[] | string {
  const places: HostPort[] = [];
  for (const [i, place] of hosts.split(',').entries()) {
    const [, host, port = String(PORTS[kind])] = HOST.exec(place) ?? [];
    if (host === undefined || Number(port) < 1 || Number(port) > 65_535)
      return `has a ${kind === 'sentinel' ? 'Sentinel' : 'node'}, number ${i + 1}, that is not host:port`;
    places.push({ host: host.replace(/^\[|\]$/g, ''), port: Number(port) });
  }
  return places;
}

/** Throws on an invalid percent-encoding. */
function loginOf(login = ''): Pick<Login, 'username' | 'password'> {
  const colon = login.indexOf(':');
  const username = decodeURIComponent(colon < 0 ? login : login.slice(0, colon));
  const password = colon < 0 ? '' : decodeURIComponent(login.slice(colon + 1));
  return { ...(username === '' ? {} : { username }), ...(password === '' ? {} : { password }) };
}

function sentinelAddress(
  sentinels: readonly HostPort[] | string,
  name: string,
  query: string,
  login: Login,
): RedisAddress | string {
  if (name === '') return 'is missing the name of the primary: redis+sentinel://host:port,host:port/<name>';
  if (typeof sentinels === 'string') return sentinels;
  const parameters = new URLSearchParams(query);
  const unknown = [...parameters.keys()].find((key) => !PARAMETERS.includes(key));
  if (unknown !== undefined) return `has a parameter other than ${list(PARAMETERS)}`;
  const db = parameters.get('db') ?? '0';
  if (!NUMBER.test(db)) return 'has a db that is not a number';
  const sentinelPassword = parameters.get('sentinel_password');
  return {
    kind: 'sentinel',
    sentinels,
    name,
    db: Number(db),
    ...login,
    ...(sentinelPassword === null ? {} : { sentinelPassword }),
  };
}

/** Its path names a virtual host or a database. An @ after the host means that a password was not encoded. */
const isOtherServer = (url: string): boolean =>
  /^(amqps?|postgres(ql)?):\/\/[^/?#]*([/?#][^@]*)?$/.test(url) && URL.canParse(url);

/** The address without user, password and parameters, for messages and logs. */
export function redactUrl(url: string): string {
  const address = isOtherServer(url) ? ({ kind: 'single' } as const) : parseRedisUrl(url);
  if (typeof address === 'string') return 'an address that is not a URL';
  if (address.kind === 'single') {
    const { protocol, host, pathname } = new URL(url);
    return `${protocol}//${host}${pathname}`;
  }
  const scheme = `redis${address.tls ? 's' : ''}+${address.kind}`;
  if (address.kind === 'cluster') return `${scheme}://${address.nodes.map(placeText).join(',')}`;
  return `${scheme}://${address.sentinels.map(placeText).join(',')}/${address.name}`;
}

/** 'host:port' for an address. */
export const placeText = ({ host, port }: HostPort): string => `${host.includes(':') ? `[${host}]` : host}:${port}`;
