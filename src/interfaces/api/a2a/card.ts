// The agent card of an exposed capability.
import { AgentCard } from '@a2a-js/sdk';
import { digestOf } from '../../../base/json/digest.js';
import type { Config } from '../../../base/process/config.js';
import type { ExposedCapability } from '../../../modules/tenancy/exposure/rules.js';
import { guestScopes } from '../oauth.js';
import { inputModes } from './parts.js';
import { VERSIONS } from './versions.js';

/** A2A has no field for the schemas of a skill, so the card carries them in an extension. */
const SCHEMAS_EXTENSION = 'urn:muster:a2a:schemas:1';

interface Scheme {
  readonly scopes: readonly string[];
  /** In the JSON forms of versions 1.0 and 0.3. */
  readonly current: object;
  readonly legacy: object;
}

/** A caller needs any one of them. */
function schemesOf(config: Config): Readonly<Record<string, Scheme>> {
  const http = { scheme: 'Bearer' };
  const bearer = { scopes: [], current: { httpAuthSecurityScheme: http }, legacy: { type: 'http', ...http } };
  const { MUSTER_OIDC_ISSUER: issuer } = config;
  if (issuer === undefined) return { bearer };
  const discovery = { openIdConnectUrl: `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration` };
  const oidc = {
    scopes: guestScopes(config),
    current: { openIdConnectSecurityScheme: discovery },
    legacy: { type: 'openIdConnect', ...discovery },
  };
  return { bearer, oidc };
}

/** The JSON of a card, with the fields that a client of version 0.3 needs. Each version ignores those of the other. */
export function withLegacyFields(card: AgentCard, config: Config): object {
  const schemes = Object.entries(schemesOf(config));
  return {
    ...(AgentCard.toJSON(card) as object),
    protocolVersion: '0.3.0',
    url: card.supportedInterfaces[0]!.url,
    preferredTransport: 'JSONRPC',
    securitySchemes: Object.fromEntries(schemes.map(([id, { current, legacy }]) => [id, { ...current, ...legacy }])),
    security: schemes.map(([id, { scopes }]) => ({ [id]: scopes })),
  };
}

/** `url`: the JSON-RPC endpoint. */
export function cardOf(
  { name, parameters, result, tags = [], ...rest }: ExposedCapability,
  url: string,
  config: Config,
): AgentCard {
  const schemes = Object.entries(schemesOf(config));
  const description = rest.description ?? name;
  const schemas = { input: parameters, output: result };
  const extension = { uri: SCHEMAS_EXTENSION, description: 'JSON Schemas of the input and result.', params: schemas };
  return AgentCard.fromJSON({
    name,
    description,
    version: digestOf(schemas).slice(0, 12),
    supportedInterfaces: VERSIONS.map((protocolVersion) => ({ url, protocolBinding: 'JSONRPC', protocolVersion })),
    capabilities: { streaming: true, pushNotifications: false, extensions: [extension] },
    securitySchemes: Object.fromEntries(schemes.map(([id, { current }]) => [id, current])),
    securityRequirements: schemes.map(([id, { scopes }]) => ({ schemes: { [id]: { list: scopes } } })),
    defaultInputModes: inputModes(parameters),
    defaultOutputModes: ['application/json', 'text/plain'],
    skills: [{ id: name, name, description, tags: tags.length > 0 ? tags : [name] }],
  });
}
