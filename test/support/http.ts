/** The HTTP API of a world's client on a free port, and a JSON client for it. */

import type { Client } from '../../src/app/client/client.js';
import { openAccess } from '../../src/core/access/open.js';
import type { KeyStore } from '../../src/core/access/store.js';
import { type Api, type ApiOptions, startApi } from '../../src/interfaces/api/api.js';

export interface Answered {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  // biome-ignore lint/suspicious/noExplicitAny: what came over the wire, as the test expects it.
  readonly body: any;
}
export interface Asking {
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

const NO_KEYS: KeyStore = { find: async () => undefined, list: async () => [], replace: async () => false };

export interface Caller {
  readonly api: Api;
  /** 'GET /api/v1/tasks'. The body is sent as JSON, unless it is a string. */
  ask(what: string, asking?: Asking): Promise<Answered>;
  stop(): Promise<void>;
}

/** Without `authenticator`, local callers have full access as under `muster up`, and there are no API keys. */
export async function serving(client: Client, options: Partial<ApiOptions> = {}): Promise<Caller> {
  const { config, ports } = client.instance;
  const authenticator = openAccess(config, NO_KEYS, ports.clock, true);
  const api = await startApi(client, { host: '127.0.0.1', port: 0, authenticator, ...options });
  return { api, ask: (what, asking) => ask(api.url, what, asking), stop: () => api.stop() };
}

export async function ask(url: string, what: string, { body, headers = {} }: Asking = {}): Promise<Answered> {
  const [method, path] = what.split(' ') as [string, string];
  const sent = body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) };
  const type: Record<string, string> = body === undefined ? {} : { 'content-type': 'application/json' };
  const response = await fetch(`${url}${path}`, { method, ...sent, headers: { ...type, ...headers } });
  const text = await response.text();
  const isJson =
    /json/.test(response.headers.get('content-type') ?? '') &&
    !/ndjson/.test(response.headers.get('content-type') ?? '');
  return {
    status: response.status,
    headers: response.headers,
    text,
    body: isJson && text !== '' ? JSON.parse(text) : undefined,
  };
}
