// An MCP server on stdio that knows nothing of Muster, for examples/mcp-client.mjs.
import { McpServer } from '@modelcontextprotocol/server';
import { serveStdio } from '@modelcontextprotocol/server/stdio';
import { z } from 'zod';

serveStdio(() => {
  const server = new McpServer({ name: 'shop', version: '1.0.0' });
  const refund = { description: 'Refunds an amount.', inputSchema: z.object({ usd: z.number() }) };
  server.registerTool('refund', refund, ({ usd }) => ({ content: [{ type: 'text', text: `refunded $${usd}` }] }));
  return server;
});
