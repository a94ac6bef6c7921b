// The requests to the route of one conversation. See ../protocol.ts.
import { createParser } from 'eventsource-parser';
import { exponentialMs } from '../../../base/async/backoff.js';
import type { Snapshot, TurnEvent } from '../protocol.js';

/** The route sends something at least every 20 s, so a connection that is silent for longer is broken. */
const SILENCE_MS = 45_000;
/** With the delays of pause(), about 20 s. */
const MAX_COMMAND_TRIES = 8;

export type HeaderValues = Record<string, string> | Headers;

export interface RouteOptions {
  /** The id of the conversation, which you also pass to useChat. */
  readonly id: string;
  /** The URL of the route. Default: '/api/chat'. */
  readonly api?: string;
  /** A function is called for every request, so it can renew a token. */
  readonly headers?: HeaderValues | (() => HeaderValues | Promise<HeaderValues>);
  /** Whether requests include cookies, as for fetch(). */
  readonly credentials?: 'include' | 'omit' | 'same-origin';
  /** Replaces the global fetch(). */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

/** The route has refused a request. */
export class ChatError extends Error {
  /** The HTTP status of the response. */
  readonly status: number;
  /** Such as 'FORBIDDEN' or 'APPROVAL_CLOSED'. Undefined if the response is not Muster's. */
  readonly code: string | undefined;

  constructor(status: number, { code, message }: { readonly code?: string; readonly message?: string }) {
    super(message ?? `The chat's route responded with status ${status}.`);
    this.name = 'ChatError';
    this.status = status;
    this.code = code;
  }
}

/** Whether the same request may succeed later. */
export const isTransient = (error: unknown): boolean =>
  !(error instanceof ChatError) || error.status >= 500 || error.status === 408;

/** Waits longer after each failure. Resolves early if the signal aborts. */
export function pause(failures: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const end = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, exponentialMs(125, 5000, failures));
    signal?.addEventListener('abort', end);
  });
}

export class Route {
  /** Set while a page follows the conversation. */
  tab: string | undefined;
  readonly #options: RouteOptions;

  constructor(options: RouteOptions) {
    this.#options = options;
  }

  get(query: Record<string, string | number | undefined>, signal?: AbortSignal): Promise<Response> {
    const { id, api = '/api/chat' } = this.#options;
    const search = new URLSearchParams({ id });
    for (const [name, value] of Object.entries(query)) if (value !== undefined) search.set(name, String(value));
    return this.#request(`${api}${api.includes('?') ? '&' : '?'}${search}`, { method: 'GET' }, {}, signal);
  }

  /** Undefined if the conversation is still at `revision`. */
  async snapshot(query: { revision?: number; before?: number }, signal?: AbortSignal): Promise<Snapshot | undefined> {
    const response = await this.get(query, signal);
    return response.status === 204 ? undefined : ((await response.json()) as Snapshot);
  }

  /** Every command is safe to repeat. */
  async post(command: object, headers: HeaderValues = {}): Promise<Response> {
    const { id, api = '/api/chat' } = this.#options;
    const body = JSON.stringify({ id, ...command });
    for (let tries = 1; ; tries++) {
      try {
        return await this.#request(api, { method: 'POST', body }, headers);
      } catch (error) {
        if (!isTransient(error) || tries === MAX_COMMAND_TRIES) throw error;
        await pause(tries);
      }
    }
  }

  async #request(url: string, init: RequestInit, extra: HeaderValues, signal?: AbortSignal): Promise<Response> {
    const { headers: given, credentials, fetch: send = fetch } = this.#options;
    const headers = new Headers(typeof given === 'function' ? await given() : given);
    new Headers(extra).forEach((value, name) => void headers.set(name, value));
    if (init.body !== undefined) headers.set('content-type', 'application/json');
    const silence = new AbortController();
    const timer = setTimeout(() => silence.abort(new Error("The chat's route does not respond.")), SILENCE_MS);
    try {
      const either = signal ? AbortSignal.any([signal, silence.signal]) : silence.signal;
      const query = this.tab === undefined ? '' : `${url.includes('?') ? '&' : '?'}tab=${this.tab}`;
      const response = await send(url + query, { ...init, headers, credentials, signal: either });
      if (!response.ok) throw new ChatError(response.status, Object(await response.json().catch(() => ({}))));
      // Typically a redirect to the login form.
      if (response.headers.get('content-type')?.startsWith('text/html'))
        throw new ChatError(response.status, { message: `${url} responded with HTML. Sign in again.` });
      return response;
    } finally {
      clearTimeout(timer);
    }
  }
}

/** Ends when the connection does, when it is silent for too long, or when the signal aborts. */
export async function* eventsOf(response: Response, signal: AbortSignal): AsyncGenerator<TurnEvent> {
  const reader = response.body!.getReader();
  const decoder = new TextDecoder();
  // It rejects if the connection is already broken, which read() reports.
  const cancel = (): void => void reader.cancel().catch(() => undefined);
  signal.addEventListener('abort', cancel);
  const received: string[] = [];
  const parser = createParser({ onEvent: ({ data }) => received.push(data) });
  try {
    while (!signal.aborted) {
      const timer = setTimeout(cancel, SILENCE_MS);
      const { done, value } = await reader.read().finally(() => clearTimeout(timer));
      if (done) return;
      parser.feed(decoder.decode(value, { stream: true }));
      for (const data of received.splice(0)) if (!signal.aborted) yield JSON.parse(data);
    }
  } finally {
    signal.removeEventListener('abort', cancel);
    cancel();
  }
}
