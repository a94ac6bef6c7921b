// The official MCP client finds the issuer, obtains a token and calls a tool, also through a proxy with a prefix.
import { once } from 'node:events';
import { createServer, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { ClientCredentialsProvider, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { agent, type Client, capability, connect } from '../../../src/index.js';
import { ec, IssuerServer, tokenOf } from '../../access/issuer-server.js';
import { type Caller, serving } from '../../support/http.js';
import { callerOver } from './clients.js';

const offers = [
  capability('double', { expose: ['mcp', 'a2a'] }).handle((input) => Object(input).n * 2),
  capability('ask', { expose: ['mcp'] }).handle((_, context) => context.askCaller('what', 'What?')),
];
const METADATA = '/.well-known/oauth-protected-resource';
const signer = ec('k');
const tokenRequests: URLSearchParams[] = [];
const closers: (() => unknown)[] = [];

async function listening(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  closers.push(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function start(settings: Record<string, string>): Promise<Caller> {
  const client: Client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', ...settings } });
  const running = await agent('worker', offers).start(client);
  const caller = await serving(client);
  closers.push(
    () => client.close(),
    () => running.stop(),
    caller.stop,
  );
  return caller;
}

let issuer: IssuerServer;
let http: Caller;
let proxy: string;
const guestToken = () => tokenOf(issuer.url, signer, { claims: { scope: 'muster:guest' } });
beforeAll(async () => {
  issuer = await IssuerServer.start();
  closers.push(() => issuer.stop());
  issuer.published = [signer];
  const tokens = await listening(
    createServer(async (incoming, response) => {
      const form = new URLSearchParams(await text(incoming));
      tokenRequests.push(form);
      const access_token = tokenOf(issuer.url, signer, { claims: { scope: form.get('scope') } });
      response
        .setHeader('content-type', 'application/json')
        .end(JSON.stringify({ access_token, token_type: 'Bearer' }));
    }),
  );
  issuer.document = { authorization_endpoint: tokens, token_endpoint: tokens, response_types_supported: ['code'] };
  http = await start({
    MUSTER_AUTH: 'required',
    MUSTER_OIDC_ISSUER: issuer.url,
    MUSTER_OIDC_AUDIENCE: 'muster',
    MUSTER_OIDC_ROLES_CLAIM: 'scope',
    MUSTER_API_CORS_ORIGINS: 'https://app.example',
  });
  proxy = await listening(
    createServer((incoming, response) => {
      const { host, ...rest } = incoming.headers;
      if (!incoming.url!.startsWith('/fleet/')) return void response.writeHead(404).end();
      const headers = { ...rest, 'x-forwarded-host': host, 'x-forwarded-prefix': '/fleet' };
      const passed = request(http.api.url + incoming.url!.slice('/fleet'.length), { method: incoming.method, headers });
      incoming.pipe(passed.on('response', (reply) => reply.pipe(response.writeHead(reply.statusCode!, reply.headers))));
    }),
  );
});
afterAll(async () => {
  for (const close of closers.reverse()) await close();
});

const signedIn = (url: string, revision: '2025' | '2026') => {
  const authProvider = new ClientCredentialsProvider({ clientId: 'c', clientSecret: 's', expectedIssuer: issuer.url });
  return callerOver(new StreamableHTTPClientTransport(new URL(url), { authProvider }), revision);
};
const ping = (caller: Caller, headers: Record<string, string> = {}) =>
  caller.ask('POST /mcp', {
    body: { jsonrpc: '2.0', id: 1, method: 'ping' },
    headers: { accept: 'application/json, text/event-stream', ...headers },
  });

it.each([
  ['2025', false, ''],
  ['2026', false, '/'],
  ['2026', true, ''],
] as const)('signs in a client of %s (proxy: %s, suffix: %j)', async (revision, isProxied, suffix) => {
  const resource = `${isProxied ? `${proxy}/fleet` : http.api.url}/mcp`;
  const caller = await signedIn(resource + suffix, revision);
  expect(await caller.call('double', { n: 21 })).toMatchObject({ result: 42 });
  expect(Object.fromEntries(tokenRequests.at(-1)!)).toMatchObject({ resource, scope: 'muster:guest' });
  await caller.client.close();
});

it('explains why a tool cannot ask its caller', async () => {
  const caller = await signedIn(`${http.api.url}/mcp`, '2026');
  expect(await caller.refused('ask', {})).toMatch(/^NOT_SUPPORTED: .*question, which is not possible over MCP/);
  await caller.client.close();
});

it.each([
  [{ forwarded: 'for=1.2.3.4;host="agents.example:8443";proto=https, host=inner' }, 'https://agents.example:8443'],
  [{ 'x-forwarded-host': 'Agents.example:443', 'x-forwarded-proto': 'https' }, 'https://agents.example'],
  [{ 'x-forwarded-host': 'a" b="c', 'x-forwarded-prefix': '/"x' }, 'API/%22x'],
])('names its own URL from %j', async (headers, root) => {
  const url = root.replace('API', http.api.url);
  const refused = await ping(http, { ...headers, authorization: 'Bearer wrong' });
  expect(refused.headers.get('www-authenticate')).toBe(
    `Bearer realm="muster", error="invalid_token", scope="muster:guest", resource_metadata="${url}${METADATA}/mcp"`,
  );
  for (const path of ['/mcp', ''])
    expect((await http.ask(`GET ${METADATA}${path}`, { headers })).body.resource).toBe(url + path);
});

it('declares the issuer in the A2A card, for both versions', async () => {
  const { body } = await http.ask('GET /a2a/double/.well-known/agent-card.json');
  const discovery = { openIdConnectUrl: `${issuer.url}/.well-known/openid-configuration` };
  expect(body).toMatchObject({
    securitySchemes: { oidc: { openIdConnectSecurityScheme: discovery, type: 'openIdConnect', ...discovery } },
    securityRequirements: [{ schemes: { bearer: {} } }, { schemes: { oidc: { list: ['muster:guest'] } } }],
    security: [{ bearer: [] }, { oidc: ['muster:guest'] }],
  });
});

it('announces nothing without an issuer', async () => {
  const plain = await start({ MUSTER_AUTH: 'required' });
  expect((await ping(plain)).headers.get('www-authenticate')).toBe('Bearer realm="muster"');
  expect((await plain.ask(`GET ${METADATA}/mcp`)).status).toBe(404);
});

it.each([
  ['https://other.example', 403],
  ['null', 403],
  ['https://app.example', 200],
  ['https://agents.example', 200],
  ['http://localhost:6274', 200],
])('responds to a web page of %s with %d, despite its token', async (origin, status) => {
  const headers = { origin, authorization: `Bearer ${guestToken()}`, 'x-forwarded-host': 'agents.example' };
  expect((await ping(http, headers)).status).toBe(status);
});
