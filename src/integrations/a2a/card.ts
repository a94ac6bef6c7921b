// What the card of a remote agent asks of its callers: the form of a message, and the place of the token.
import type { AgentCard, SecurityScheme } from '@a2a-js/sdk';
import { readJson } from '../../base/json/parse.js';
import { quoted, refused } from './errors.js';
import { partOf, type SentPart } from './parts.js';

/** Cards also use bare words, such as 'text'. */
const TEXT_MODE = /^(\*|text)(\/|$)/;
const JSON_MODE = /^(\*|\*\/\*|application\/\*|data|(.+[/+])?json)$/;

/** A message does not name its skill, so the modes of every skill count. */
export const inputModesOf = ({ defaultInputModes, skills }: AgentCard): string[] => [
  ...new Set([...defaultInputModes, ...skills.flatMap(({ inputModes }) => inputModes)]),
];

/** The value as a part of one of these media types. No types: any. undefined: neither text nor JSON is among them. */
export function partIn(modes: readonly string[], value: unknown): SentPart | undefined {
  const takes = (wanted: RegExp): boolean =>
    modes.length === 0 || modes.some((mode) => wanted.test(mode.split(';', 1)[0]!.trim().toLowerCase()));
  const part = partOf(value);
  if (takes('text' in part ? TEXT_MODE : JSON_MODE)) return part;
  if (takes(TEXT_MODE)) return { text: JSON.stringify(value) };
  if (!takes(JSON_MODE)) return undefined;
  const read = typeof value === 'string' ? readJson(value) : undefined;
  return { data: read !== undefined && 'value' in read ? read.value : value };
}

export interface Credential {
  readonly in: 'header' | 'query';
  readonly name: string;
  readonly value: string;
}

export const bearer = (token: string): Credential => ({
  in: 'header',
  name: 'authorization',
  value: `Bearer ${token}`,
});

const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
/** A card must not direct the token into the headers that route or frame a request. */
const RESERVED_HEADER = /^(host|connection|upgrade|expect|content-.*|transfer-encoding)$/i;

const isHttp = ({ scheme }: SecurityScheme, name: string): boolean =>
  scheme?.$case === 'httpAuthSecurityScheme' && scheme.value.scheme.toLowerCase() === name;
const isBearer = (one: SecurityScheme): boolean =>
  isHttp(one, 'bearer') ||
  one.scheme?.$case === 'oauth2SecurityScheme' ||
  one.scheme?.$case === 'openIdConnectSecurityScheme';

/** A bearer token, unless the card requires only an API key or a password. Throws REMOTE_REFUSED. */
export function credentialFor(host: string, card: AgentCard, token: string): Credential {
  const required = card.securityRequirements.flatMap(({ schemes }) => Object.keys(schemes));
  const offered = Object.entries(card.securitySchemes).flatMap(([name, one]) =>
    required.length === 0 || required.includes(name) ? [one] : [],
  );
  if (offered.some(isBearer)) return bearer(token);
  const [key] = offered.flatMap(({ scheme }) => (scheme?.$case === 'apiKeySecurityScheme' ? [scheme.value] : []));
  if (key === undefined)
    return offered.some((one) => isHttp(one, 'basic'))
      ? { in: 'header', name: 'authorization', value: `Basic ${Buffer.from(token).toString('base64')}` }
      : bearer(token);
  const { name } = key;
  const place = key.location.toLowerCase();
  if (place === 'query') return { in: 'query', name, value: token };
  if (!HEADER_NAME.test(name) || RESERVED_HEADER.test(name))
    throw refused(host, `its card names ${quoted(name, 100)} as the place of the API key, which cannot hold one`);
  return place === 'cookie'
    ? { in: 'header', name: 'cookie', value: `${name}=${token}` }
    : { in: 'header', name: name.toLowerCase(), value: token };
}
