// Stands in for a partner's A2A agent in a2a-remote.mjs. It knows one translation.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

export async function startPartner() {
  const server = createServer(async (request, response) => {
    response.setHeader('content-type', 'application/json');
    if (request.method === 'GET') {
      const supportedInterfaces = [{ url, protocolBinding: 'JSONRPC', protocolVersion: '1.0' }];
      response.end(JSON.stringify({ name: 'translator', description: 'Translates to French.', supportedInterfaces }));
      return;
    }
    const { id, params } = await json(request);
    const text = params.message.parts[0].text === 'good morning' ? 'bonjour' : '?';
    const message = { messageId: crypto.randomUUID(), role: 'ROLE_AGENT', parts: [{ text }] };
    response.end(JSON.stringify({ jsonrpc: '2.0', id, result: { message } }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${server.address().port}`;
  return { url, close: () => server.close() };
}
