// The fetch() through which the A2A library reaches a remote agent. Every address, also one from the agent's card or
// from a redirect, must pass the host rules. Only the configured origin receives the token.

import { type IncomingMessage, request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { failedResponseIn } from '../../base/errors/failed-response.js';
import { errorMessage } from '../../base/errors/record.js';
import { quoteLongNumbers } from '../../base/json/parse.js';
import { type AddressRules, guardedLookup, urlProblem } from '../../base/net/addresses.js';
import { SSE_TYPE } from '../../base/net/sse.js';
import { isCertificateRefused, whyUnreachable } from '../../base/net/unreachable.js';
import { systemClock } from '../../base/time/clock.js';
import type { Credential } from './card.js';
import { codeOf, quoted, refused, refusedForNow, unavailable } from './errors.js';

export const MAX_RESPONSE_BYTES = 4 * 1024 * 1024;
const MAX_REDIRECTS = 3;
/** Retryable status codes below 500: timeout, too early, too many requests. */
const TRANSIENT_4XX = [408, 425, 429];

export interface FetchOptions {
  /** The URL that the user configured. */
  readonly base: URL;
  readonly rules: AddressRules;
  readonly credential: Credential | undefined;
  readonly traceparent: string | undefined;
  readonly signal: AbortSignal | undefined;
}

/** Resolves only to a successful response or a JSON-RPC error. Rejects with REMOTE_UNAVAILABLE or REMOTE_REFUSED. */
export async function guardedFetch(options: FetchOptions, target: string, init: RequestInit = {}): Promise<Response> {
  const { host } = options.base;
  let from = options.base;
  for (let redirects = 0, next = target; redirects <= MAX_REDIRECTS; redirects++) {
    const url = allowed(options, next, from);
    const response = await send(options, url, init);
    const { statusCode: status = 0, headers } = response;
    if (status >= 200 && status < 300 && headers['content-type']?.startsWith(SSE_TYPE))
      return new Response(Readable.toWeb(Readable.from(withExactNumbers(bounded(host, response)))), {
        headers: { 'content-type': SSE_TYPE },
      });
    const body = await buffer(bounded(host, response));
    if ((status >= 200 && status < 300) || ([400, 404, 500].includes(status) && isRpcError(body)))
      return new Response(quoteLongNumbers(body.toString()));
    // The other redirects would turn a POST into a GET.
    const redirecting = init.body === undefined ? [301, 302, 303, 307, 308] : [307, 308];
    if (!redirecting.includes(status) || headers.location === undefined) throw statusError(options, url, response);
    [from, next] = [url, headers.location];
  }
  throw refused(host, `it redirects more than ${MAX_REDIRECTS} times`);
}

function allowed({ base, rules }: FetchOptions, target: string, from: URL): URL {
  if (!URL.canParse(target, from.href)) throw refused(base.host, `${quoted(target)} is not a URL`);
  const url = new URL(target, from);
  const isDowngrade = from.protocol === 'https:' && url.protocol === 'http:';
  const problem = isDowngrade ? 'it leads from https to http' : urlProblem(url.href, rules);
  if (problem !== undefined) throw refused(base.host, `the address ${quoted(url.host)} is not allowed: ${problem}`);
  return url;
}

function send(options: FetchOptions, url: URL, { method, headers, body }: RequestInit): Promise<IncomingMessage> {
  const { base, rules, traceparent, signal } = options;
  const credential = url.origin === base.origin ? options.credential : undefined;
  const target = new URL(url);
  if (credential?.in === 'query') target.searchParams.set(credential.name, credential.value);
  return new Promise((resolve, reject) => {
    const request = (url.protocol === 'https:' ? requestHttps : requestHttp)(target, {
      method,
      headers: {
        ...Object.fromEntries(new Headers(headers)),
        'user-agent': 'muster',
        ...(traceparent !== undefined && { traceparent }),
        ...(credential?.in === 'header' && { [credential.name]: credential.value }),
      },
      lookup: guardedLookup(rules),
      // A pooled socket may have been opened under other rules.
      agent: false,
      signal,
    });
    request.once('response', resolve);
    request.on('error', (error) => {
      const isFinal = codeOf(error) === 'FORBIDDEN' || isCertificateRefused(error);
      const why = signal?.aborted ? 'it did not respond in time' : (whyUnreachable(error) ?? errorMessage(error));
      reject(isFinal ? refused(base.host, why) : unavailable(base.host, why));
    });
    request.end(body);
  });
}

async function* bounded(host: string, response: IncomingMessage): AsyncGenerator<Buffer> {
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > MAX_RESPONSE_BYTES) throw refused(host, `its response exceeds ${MAX_RESPONSE_BYTES} bytes`);
    yield chunk;
  }
}

/** The library would round the long numbers in an event stream. */
async function* withExactNumbers(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let pending: Buffer[] = [];
  const lines = (): Buffer =>
    Buffer.from(
      Buffer.concat(pending)
        .toString()
        .replace(/^data:[^\n]*/gm, quoteLongNumbers),
    );
  for await (const chunk of chunks) {
    const end = chunk.lastIndexOf('\n') + 1;
    pending.push(chunk.subarray(0, end || undefined));
    if (end === 0) continue;
    yield lines();
    pending = [chunk.subarray(end)];
  }
  yield lines();
}

function isRpcError(body: Buffer): boolean {
  try {
    return typeof JSON.parse(body.toString()).error.code === 'number';
  } catch {
    return false;
  }
}

function statusError(
  { base, credential }: FetchOptions,
  url: URL,
  { statusCode: status = 0, headers }: IncomingMessage,
) {
  const why = `${quoted(url.host + url.pathname)} responded with ${status}`;
  if (status >= 500 || TRANSIENT_4XX.includes(status))
    return unavailable(base.host, why, failedResponseIn([{ status, headers }], systemClock.now()));
  if (status === 404) return refusedForNow(base.host, why);
  if (status !== 401 && status !== 403) return refused(base.host, why);
  if (credential === undefined) return refusedForNow(base.host, `${why}. Name a token with token_env or --token-env`);
  const next = url.origin === base.origin ? 'Check the token' : `The token is sent only to ${base.origin}`;
  return refusedForNow(base.host, `${why}. ${next}`);
}
