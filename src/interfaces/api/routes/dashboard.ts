// Serves the dashboard. Its files are static and contain no data, so they need no credentials.
import { z } from 'zod';
import { RouteNotFound } from '../../../base/errors/http-errors.js';
import type { Config } from '../../../base/process/config.js';
import { providerOrigins, SETTINGS_ELEMENT, type SignInSettings } from '../../../core/access/sign-in.js';
import { dashboardFiles } from '../dashboard-files.js';
import { type Call, type Route, type RouteResponse, route } from '../route.js';

/** The dashboard may run only its own script and connect only to this API. */
const DASHBOARD_POLICY =
  "default-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; object-src 'none'";
const HTML = 'text/html; charset=utf-8';

function send(name: string, { headers }: Pick<Call, 'headers'>, more: Readonly<Record<string, string>>): RouteResponse {
  const file = dashboardFiles().get(name);
  if (file === undefined) throw RouteNotFound(JSON.stringify(name === 'index.html' ? '/ui' : `/ui/files/${name}`));
  const isGzip = file.gzip !== undefined && /\bgzip\b/.test(String(headers['accept-encoding']));
  const about: Record<string, string> = { 'content-type': file.type, vary: 'accept-encoding', ...more };
  if (isGzip) about['content-encoding'] = 'gzip';
  return { status: 200, body: isGzip ? file.gzip : file.plain, headers: about };
}

function signInOf(config: Config): SignInSettings | undefined {
  const { MUSTER_OIDC_ISSUER: issuer, MUSTER_OIDC_AUDIENCE: audience, MUSTER_OIDC_CLIENT_ID: clientId } = config;
  if (issuer === undefined || audience === undefined || clientId === undefined) return undefined;
  return { issuer, clientId, audience, scope: config.MUSTER_OIDC_SCOPE, tokenOrigin: config.MUSTER_OIDC_TOKEN_ORIGIN };
}

/** With a sign-in provider, the page carries its settings, and may also connect to the provider. */
function sendPage(call: Call): RouteResponse {
  const signIn = signInOf(call.client.instance.config);
  if (signIn === undefined) return send('index.html', call, { 'content-security-policy': DASHBOARD_POLICY });
  const policy = `${DASHBOARD_POLICY}; connect-src 'self' ${providerOrigins(signIn).join(' ')}`;
  const page = send('index.html', { headers: {} }, { 'content-security-policy': policy });
  const content = JSON.stringify(signIn).replace(/[&"<]/g, (character) => `&#${character.charCodeAt(0)};`);
  const element = `<meta name="${SETTINGS_ELEMENT}" content="${content}">\n`;
  return { ...page, body: Buffer.from(String(page.body).replace('<title>', (title) => element + title)) };
}

const COMMON = { method: 'GET', tag: 'page', role: 'anyone', errors: ['ROUTE_NOT_FOUND'] } as const;

const screen = (path: string, id: string, summary: string): Route =>
  route({
    ...COMMON,
    path,
    id,
    summary,
    responses: { 200: { description: 'The dashboard.', content: HTML } },
    handle: async (call) => sendPage(call),
  });

export const dashboardRoutes: readonly Route[] = [
  route({
    ...COMMON,
    path: '/',
    id: 'home',
    summary: 'Redirect to the dashboard',
    responses: { 302: { description: 'The dashboard is at /ui.' } },
    handle: async () => ({ status: 302, headers: { location: '/ui' } }),
  }),
  screen('/ui', 'page', 'The dashboard'),
  screen('/ui/{screen}', 'pageScreen', 'A dashboard screen'),
  screen('/ui/{screen}/{id}', 'pageObject', 'A run, failure or other object in the dashboard'),
  route({
    ...COMMON,
    path: '/ui/files/{file}',
    id: 'pageFile',
    summary: 'A dashboard script, style sheet or font',
    params: z.strictObject({ file: z.string() }),
    responses: { 200: { description: 'The file. Its name changes with its content.', content: 'text/javascript' } },
    handle: async (call) => send(call.params.file, call, { 'cache-control': 'public, max-age=31536000, immutable' }),
  }),
];
