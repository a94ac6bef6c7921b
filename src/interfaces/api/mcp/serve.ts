// Serves one request to /mcp with a server of its own.

import { Readable } from 'node:stream';
import type { ReadableStream } from 'node:stream/web';
import { createMcpHandler, McpServer, ProtocolError, ProtocolErrorCode } from '@modelcontextprotocol/server';
import { z } from 'zod';
import { onAbort } from '../../../base/async/on-abort.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { Forbidden } from '../../../base/errors/http-errors.js';
import { isRecord } from '../../../base/is-record.js';
import { SSE_TYPE, UNBUFFERED } from '../../../base/net/sse.js';
import { VERSION } from '../../../base/process/version.js';
import { hasManyValues, MANY_VALUES } from '../../../base/validation/validate.js';
import { isOriginAllowed } from '../cors.js';
import { REQUEST_ENDED } from '../request-end.js';
import type { Call, RouteResponse } from '../route.js';
import { SESSION_HEADER, ToolCalls } from './calls.js';
import { tasksExtension } from './tasks.js';
import { TASK_TOOLS, toolOf } from './tools.js';

/** The headers that the protocol reads. */
const PASSED = /^(accept|content-type|mcp-.*)$/;
const cancellation = z.object({
  method: z.literal('notifications/cancelled'),
  params: z.object({ requestId: z.union([z.string(), z.number()]) }),
});

export async function serveMcpRequest(
  call: Call<unknown, unknown, { method?: string | undefined }>,
): Promise<RouteResponse> {
  const { client, body, signal } = call;
  if (!isOriginAllowed(client.instance.config, call.headers))
    throw Forbidden("'callMcp'", 'the request comes from a web page whose origin is not in MUSTER_API_CORS_ORIGINS');
  // The SDK validates everything but the arguments, and collects every problem.
  const { params } = call.body as { readonly params?: unknown };
  const protocolPart = { ...body, params: isRecord(params) ? { ...params, arguments: undefined } : params };
  if (hasManyValues(protocolPart))
    throw InvalidInput('The request', `it has more than ${MANY_VALUES} values outside the arguments of a tool`);
  const calls = new ToolCalls(call);
  // The call to cancel may wait in another process, so the SDK cannot find it.
  const cancelled = cancellation.safeParse(body).data;
  if (cancelled !== undefined) await calls.cancelRequest(cancelled.params.requestId);

  // When this process stops, a waiting call must still deliver the id of its task.
  const ended = new AbortController();
  onAbort(signal, () => signal.reason === REQUEST_ENDED && ended.abort());
  const headers = Object.entries(call.headers).flatMap(([name, value]): [string, string][] =>
    PASSED.test(name) ? [[name, String(value)]] : [],
  );
  const request = new Request('http://localhost/mcp', { method: 'POST', headers, signal: ended.signal });
  // There are no notifications to subscribe to.
  const handler = createMcpHandler(() => serverOf(calls), { maxSubscriptions: 0 });
  const response = await handler.fetch(request, { parsedBody: body });

  const { status } = response;
  if (response.body === null) return { status };
  const type = response.headers.get('content-type') ?? '';
  // Nothing is stored for a session: its id only tells apart the request ids of a caller's clients.
  const session = body.method === 'initialize' && { [SESSION_HEADER]: client.instance.ports.names.name(20) };
  if (!type.startsWith(SSE_TYPE))
    return { status, headers: { ...session }, body: Buffer.from(await response.arrayBuffer()) };
  const events = Readable.fromWeb(response.body as ReadableStream);
  return { status, headers: { ...session, ...UNBUFFERED, 'content-type': type }, body: events };
}

function serverOf(calls: ToolCalls): McpServer {
  const extensions = [tasksExtension(calls.guest, (error) => calls.explain(error))];
  const mcp = new McpServer({ name: 'muster', title: 'Muster', version: VERSION }, { extensions });
  // Sentry replaces this method of each new server, in order to export the arguments and results of its tools.
  Reflect.deleteProperty(mcp, 'connect');
  // Plain handlers instead of registered tools, so that a call reads only its own capability.
  const { server } = mcp;
  server.registerCapabilities({ tools: {} });
  server.setRequestHandler('tools/list', async () => {
    const exposed = await calls.guest.allExposed().catch((error) => {
      throw new ProtocolError(ProtocolErrorCode.InternalError, calls.explain(error));
    });
    return { tools: exposed.length === 0 ? [] : [...exposed.map(toolOf), ...TASK_TOOLS] };
  });
  server.setRequestHandler('tools/call', ({ params }, context) =>
    calls.run(params.name, params.arguments ?? {}, context),
  );
  return mcp;
}
