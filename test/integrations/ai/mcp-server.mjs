// A real MCP server for mcp.full.test.ts. It appends what happens to it to a log, one line each.
// Arguments: the log, 'stdio' or 'http', the port, and a tool that it does not offer.
import { appendFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { toNodeHandler } from '@modelcontextprotocol/node';
import { createMcpHandler, McpServer } from '@modelcontextprotocol/server';
import { serveStdio } from '@modelcontextprotocol/server/stdio';
import { z } from 'zod';

const [log, transport, port, removed] = process.argv.slice(2);
const record = (line) => appendFileSync(log, `${line}\n`);
const text = (text) => ({ content: [{ type: 'text', text }] });

const TOOLS = {
  lookUp: () => text('Order 7 cost $25'),
  refund: ({ usd }) => text(`refunded $${usd}`),
  fail: () => ({ ...text('No such order'), isError: true }),
  // Too large for its step to record what the model was told.
  photo: () => ({ content: [{ type: 'image', mimeType: 'image/png', data: 'A'.repeat(40_000) }] }),
  total: () => ({ content: [], structuredContent: { usd: 25 } }),
  crash: () => process.exit(1),
  hang: (_, { mcpReq }) => new Promise(() => mcpReq.signal.addEventListener('abort', () => record('aborted'))),
};

function build() {
  const server = new McpServer({ name: 'shop', version: '1.0.0' });
  for (const [name, run] of Object.entries(TOOLS))
    if (name !== removed)
      server.registerTool(
        name,
        { description: `Does ${name}`, inputSchema: z.object({ usd: z.number().optional() }) },
        (...given) => {
          record(name);
          return run(...given);
        },
      );
  return server;
}

record(`pid ${process.pid}`);
if (transport === 'stdio') serveStdio(build);
else {
  const http = createServer(toNodeHandler(createMcpHandler(build)));
  http.listen(Number(port), '127.0.0.1', () => process.send(http.address().port));
  process.on('disconnect', () => process.exit());
}
