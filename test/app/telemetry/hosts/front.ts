// A process that serves the API, and calls it over HTTP and MCP. It prints the responses.
import { agent, capability, connect } from 'muster';
import { z } from 'zod';
import { serving } from '../../../support/http.js';
import { requireHost } from '../../../support/tracing-hosts/hosts.js';

const { secret } = JSON.parse(process.argv[2]!);
const { trace } = requireHost('@opentelemetry/api') as typeof import('@opentelemetry/api');
const echo = capability('echo', {
  description: 'Returns its input.',
  input: z.object({ secret: z.string() }),
  expose: ['mcp'],
}).handle((input) => input);

async function main(): Promise<void> {
  const client = await connect({ memory: true });
  const running = await agent('front', echo).start(client);
  const http = await serving(client);
  const submitted = await http.ask('POST /api/v1/tasks', { body: { capability: 'echo', parameters: { secret } } });
  const called = await http.ask('POST /mcp', {
    headers: { accept: 'application/json, text/event-stream' },
    body: { jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name: 'echo', arguments: { secret } } },
  });
  trace.getTracer('front').startSpan('end').end();
  await http.stop();
  await running.stop();
  await client.close();
  if (process.env.SENTRY_TRACES_SAMPLE_RATE) await requireHost('@sentry/node').flush();
  console.log(JSON.stringify({ submitted: submitted.status, called: called.text }));
}

void main();
