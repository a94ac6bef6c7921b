// The route at which exposed capabilities are MCP tools; see docs/integrations/mcp.md.

import { z } from 'zod';
import { RouteNotFound } from '../../../base/errors/http-errors.js';
import { loadError } from '../../../base/process/packages.js';
import { OF_GUEST } from '../../operations/scoping.js';
import { JSON_TYPE } from '../body-parsers.js';
import { MCP_PATH, METADATA_PATH, metadataOf, resourceMetadata } from '../oauth.js';
import { ok, type Route, route } from '../route.js';

const error = { description: 'A JSON-RPC error.', content: JSON_TYPE };

const callMcp = route({
  method: 'POST',
  path: MCP_PATH,
  id: 'callMcp',
  tag: 'mcp',
  scope: OF_GUEST,
  summary: 'List and call exposed capabilities as MCP tools',
  description: 'The Streamable HTTP transport of the Model Context Protocol. Batches are not accepted.',
  role: 'guest',
  isJsonRpc: true,
  body: z.looseObject({ jsonrpc: z.literal('2.0'), method: z.string().optional() }),
  responses: {
    200: {
      description: 'The JSON-RPC response, as JSON or as server-sent events.',
      content: JSON_TYPE,
      mayStream: true,
    },
    202: { description: 'The notification was accepted.' },
    400: error,
    404: error,
    406: error,
  },
  handle: async (call) => load().serveMcpRequest(call),
});

/** `resource`: its path. */
const metadataRoute = (id: string, resource: string, summary: string): Route =>
  route({
    method: 'GET',
    path: METADATA_PATH + resource,
    id,
    tag: 'mcp',
    summary,
    description: 'Names the issuer of tokens (RFC 9728). The route exists only if MUSTER_OIDC_ISSUER is set.',
    role: 'anyone',
    responses: { 200: { description: 'The protected resource metadata.', schema: resourceMetadata } },
    errors: ['ROUTE_NOT_FOUND'],
    async handle({ client, headers }) {
      const metadata = metadataOf(client.instance.config, headers, resource);
      if (metadata === undefined) throw RouteNotFound(JSON.stringify(METADATA_PATH + resource));
      return ok(metadata);
    },
  });

export const mcpRoutes: readonly Route[] = [
  callMcp,
  metadataRoute('showMcpOauthMetadata', MCP_PATH, 'Get the OAuth metadata of the MCP endpoint'),
  metadataRoute('showOauthMetadata', '', 'Get the OAuth metadata of the API'),
];

/** Loaded on first use, because the MCP SDK is optional and large. */
function load() {
  try {
    return require('../mcp/serve.js') as typeof import('../mcp/serve.js');
  } catch (error) {
    throw loadError(error);
  }
}
