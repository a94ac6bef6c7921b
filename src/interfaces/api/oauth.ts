// Tells outside callers where to obtain a token: protected resource metadata (RFC 9728), and the challenge that names it.
import { z } from 'zod';
import type { Config } from '../../base/process/config.js';
import { publicUrl } from './public-url.js';
import type { Call } from './route.js';

export const MCP_PATH = '/mcp';
export const METADATA_PATH = '/.well-known/oauth-protected-resource';

export const resourceMetadata = z.object({
  resource: z.string(),
  resource_name: z.string(),
  authorization_servers: z.array(z.string()),
  bearer_methods_supported: z.array(z.string()),
  scopes_supported: z.array(z.string()).optional(),
});

/** The scopes that an outside caller must request. There are none unless the scopes of a token are its roles. */
export const guestScopes = ({ MUSTER_OIDC_ROLES_CLAIM: claim }: Config): string[] =>
  claim === 'scope' || claim === 'scp' ? ['muster:guest'] : [];

/** `path`: that of the resource. undefined: there is no issuer. */
export function metadataOf(
  config: Config,
  headers: Call['headers'],
  path: string,
): z.infer<typeof resourceMetadata> | undefined {
  if (config.MUSTER_OIDC_ISSUER === undefined) return undefined;
  const scopes = guestScopes(config);
  return {
    resource: publicUrl(config, headers) + path,
    resource_name: 'Muster',
    authorization_servers: [config.MUSTER_OIDC_ISSUER],
    bearer_methods_supported: ['header'],
    ...(scopes.length > 0 && { scopes_supported: scopes }),
  };
}

/**
 * The header WWW-Authenticate of a 401 from the route at `path`. It names the metadata below a proxy's prefix, because
 * the proxy may not pass on the well-known path at its root.
 */
export function challengeOf(config: Config, headers: Call['headers'], path: string | undefined): string {
  const fields = ['realm="muster"'];
  if (path === MCP_PATH && config.MUSTER_OIDC_ISSUER !== undefined) {
    const scopes = guestScopes(config);
    if (headers.authorization !== undefined) fields.push('error="invalid_token"');
    if (scopes.length > 0) fields.push(`scope="${scopes.join(' ')}"`);
    fields.push(`resource_metadata="${publicUrl(config, headers)}${METADATA_PATH}${path}"`);
  }
  return `Bearer ${fields.join(', ')}`;
}
