// The route at which exposed capabilities are MCP tools; see docs/integrations/mcp-tools.md.

import { z } from 'zod';
import { loadError } from '../../base/process/packages.js';
import { OF_GUEST } from '../../operations/scoping.js';
import { JSON_TYPE } from '../body-parsers.js';
import { route } from '../route.js';

const error = { description: 'A JSON-RPC error.', content: JSON_TYPE };

export const callMcp = route({
  method: 'POST',
  path: '/mcp',
  id: 'callMcp',
  tag: 'mcp',
  scope: OF_GUEST,
  summary: 'List and call exposed capabilities as MCP tools',
  description: 'The Streamable HTTP transport of the Model Context Protocol. Batches are not accepted.',
  role: 'guest',
  body: z.looseObject({ jsonrpc: z.literal('2.0'), method: z.string().optional() }),
  responses: {
    200: { description: 'The JSON-RPC response, as JSON or as server-sent events.', content: JSON_TYPE },
    202: { description: 'The notification was accepted.' },
    400: error,
    404: error,
    406: error,
  },
  errors: [],
  handle: async (call) => load().serveMcpRequest(call),
});

/** Loaded on first use, because the MCP SDK is optional and large. */
function load() {
  try {
    return require('../mcp/serve.js') as typeof import('../mcp/serve.js');
  } catch (error) {
    throw loadError(error);
  }
}
