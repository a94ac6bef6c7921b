// Authenticates and authorizes callers of the MCP server over HTTP, with the credentials and roles of the HTTP API.

import { keysFor } from '../../app/catalog.js';
import type { Client } from '../../app/client/client.js';
import { InvalidConfig } from '../../base/errors/errors.js';
import { Forbidden } from '../../base/errors/http-errors.js';
import { clientTls } from '../../base/net/tls.js';
import { keyPrefix, openRedis } from '../../base/redis/client.js';
import { bearerOf } from '../../core/access/authenticator.js';
import type { Principal, Role } from '../../core/access/contract.js';
import { mayBeOpen, openAccess } from '../../core/access/open.js';
import { RedisKeyStore } from '../../core/access/redis-store.js';
import { allowedCapabilities, forbiddenCapability, missingPermission, statedScope } from '../../core/access/rules.js';
import { parseKey } from '../../core/access/secret.js';
import type { Credentials, KeyStore } from '../../core/access/store.js';
import { requireAccess } from '../../core/permissions.js';
import { durableKeys } from '../../modules/storage/recovery/configured.js';

export interface McpAccess {
  /** Rejects like an authenticator, and with FORBIDDEN if the credentials may not act for the agent of the server. */
  admit(credentials: Credentials): Promise<Principal>;
  close(): void;
}

const NO_KEYS: KeyStore = { find: async () => undefined, list: async () => [], replace: async () => false };

/** Rejects with INVALID_CONFIG if credentials are required and none could be valid. */
export async function openMcpAccess({ instance }: Client, agentId: string, inMemory: boolean): Promise<McpAccess> {
  const { config, ports } = instance;
  const { MUSTER_PREFIX: prefix, REDIS_URL: url } = config;
  const hasOidc = config.MUSTER_OIDC_ISSUER !== undefined;
  const needsKeys = !mayBeOpen(config) && !hasOidc;
  // A caller without credentials is admitted only if there are no keys, so that needs access to them too.
  if (!hasOidc) await requireAccess(ports, 'apiKeys', "'muster mcp --port' without OIDC");
  const redis =
    inMemory || url === undefined
      ? undefined
      : await openRedis({ url, tls: clientTls(config, 'redis'), prefix, name: 'muster-mcp-keys' });
  if (redis === undefined && needsKeys)
    throw InvalidConfig(
      'MUSTER_AUTH or NODE_ENV requires credentials, but API keys are stored in Redis; use SWARM_BACKEND=redis, or set MUSTER_OIDC_ISSUER',
    );
  const keys = redis === undefined ? NO_KEYS : new RedisKeyStore(redis, keysFor(keyPrefix(redis, prefix)));
  const authenticator = openAccess(config, durableKeys(keys, ports), ports.clock, true);
  return {
    async admit(credentials) {
      const bearer = bearerOf(credentials);
      if (bearer !== undefined && parseKey(bearer) !== undefined)
        await requireAccess(ports, 'apiKeys', "Reading the API keys in 'muster mcp --port'");
      const principal = await authenticator.authenticate(credentials);
      requirePermission(principal, 'Calling this MCP server', 'agent', { agent: agentId });
      if (statedScope(principal.scope) !== undefined)
        throw Forbidden(
          'Calling this MCP server',
          "its tools reach the whole fleet; scoped credentials can use the API's /mcp",
        );
      return principal;
    },
    close: () => redis?.disconnect(),
  };
}

/** Throws FORBIDDEN. `principal` is undefined over stdio, where the client has the full access of the process. */
export function requirePermission(
  principal: Principal | undefined,
  what: string,
  role: Role,
  { agent, offers = [] }: { readonly agent?: string | undefined; readonly offers?: readonly string[] | undefined } = {},
): void {
  if (principal === undefined) return;
  const why = missingPermission(principal, role, agent) ?? forbiddenCapability(allowedCapabilities(principal), offers);
  if (why !== undefined) throw Forbidden(what, why);
}
