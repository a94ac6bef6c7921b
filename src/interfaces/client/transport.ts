// Sends the requests of `muster/client` with fetch, and turns problems into MusterErrors.
//
// Invariant: a request that may have had an effect is sent again only if it is safe to repeat.
import { exponentialMs } from '../../base/async/backoff.js';
import { ApiUnavailable, Closed, InvalidConfig, InvalidInput } from '../../base/errors/call-errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { jsonLoss } from '../../base/json/loss.js';
import { type Duration, type PlainTimes, plainTimes } from '../../base/time/temporal.js';
import { checkOptions } from '../../base/validation/options.js';

/** The options of createClient(). */
export interface HttpClientOptions {
  /** The address of the HTTP API, such as 'https://muster.example'. `undefined` throws INVALID_CONFIG. */
  readonly url: string | undefined;
  /** An API key, or a token of your identity provider. The API of `muster up` needs none. */
  readonly apiKey?: string | undefined;
  /** How long a call is retried during an outage. 0: never. Default: 10,000. */
  readonly retryForMs?: Duration;
  /** How long the API may be silent before a request fails. It does not apply to results and streams. Default: 10,000. */
  readonly requestTimeoutMs?: Duration;
  /** Replaces the global fetch, for example to add headers. */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

export interface ApiRequest {
  /** Below /api/v1. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>;
  /** Makes it a POST. */
  readonly body?: object;
  readonly idempotencyKey?: string | undefined;
  /** For a POST without a key: sending it twice does no harm. */
  readonly isRepeatable?: boolean;
  /** A long poll or a stream. */
  readonly waits?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** Longer than a long poll, and than two keep-alives of a stream. */
const SILENCE_MS = 40_000;
const REQUEST_TIMEOUT_MS = 10_000;
const RETRY_FOR_MS = 10_000;
const FIRST_PAUSE_MS = 100;
const MAX_PAUSE_MS = 2000;

const MAY_HAVE_APPLIED = ['API_UNAVAILABLE', 'STORE_UNAVAILABLE'];

/** Such an error says that nothing was done, although an earlier try of the same call may have succeeded. */
const concernsOneTry = (error: unknown): boolean =>
  error instanceof MusterError && (error.retryable || error.code === 'WORKFLOW_ENDED');

export class Transport {
  readonly #url: string;
  readonly #options: PlainTimes<HttpClientOptions>;
  /** The open long polls and streams. They share no signal, because some platforms bind a signal to one request. */
  readonly #waits = new Set<Limit>();
  #isClosed = false;

  constructor(options: HttpClientOptions) {
    checkOptions('createClient', options, {
      url: true,
      apiKey: true,
      retryForMs: true,
      requestTimeoutMs: true,
      fetch: true,
    });
    this.#options = plainTimes(options);
    const { url = '', apiKey = '', retryForMs = 0, requestTimeoutMs = 1 } = this.#options;
    if (!/^https?:\/\/[^\s@?#/][^\s@?#]*$/.test(url))
      throw InvalidConfig("'url' must be the address of the HTTP API without a login, such as https://muster.example");
    // The error of fetch would quote the key.
    if (/[^!-~]/.test(apiKey.trim())) throw InvalidConfig("'apiKey' contains a character that no key has");
    if (!(retryForMs >= 0)) throw InvalidConfig("'retryForMs' must be a number of milliseconds");
    if (!(requestTimeoutMs > 0)) throw InvalidConfig("'requestTimeoutMs' must be a positive number of milliseconds");
    this.#url = url.replace(/\/+$/, '');
  }

  /** Resolves to the body of the response, or to undefined if it has none. */
  async call<T>(request: ApiRequest): Promise<T> {
    const pause = this.backoff(request);
    let uncertain: MusterError | undefined;
    // A proxy may end a long poll although the API is healthy. So a retry asks without waiting, and its response shows
    // whether there is an outage.
    const retry = request.waits ? { ...request, query: {} } : request;
    for (let next = request; ; next = retry) {
      try {
        let text = '';
        for await (const part of this.read(next)) text += part;
        return text === '' ? (undefined as T) : this.parse(text);
      } catch (error) {
        if (request.body !== undefined && error instanceof MusterError && MAY_HAVE_APPLIED.includes(error.code))
          uncertain ??= error;
        await pause(error).catch((last) => {
          throw uncertain !== undefined && concernsOneTry(last) ? uncertain : last;
        });
      }
    }
  }

  /** The returned function waits before the next try of a request that has failed, or throws the error. */
  backoff({ body, idempotencyKey, isRepeatable, waits, signal }: ApiRequest): (error: unknown) => Promise<void> {
    const isSafe = body === undefined || idempotencyKey !== undefined || isRepeatable === true;
    const fromNow = (): number => Date.now() + (this.#options.retryForMs ?? RETRY_FOR_MS);
    // A wait may have been served for long before its first failure.
    let deadline = waits ? undefined : fromNow();
    let retries = 0;
    return async (error) => {
      signal?.throwIfAborted();
      // The API sends 429 before it does anything.
      if (!(error instanceof MusterError && error.retryable && (isSafe || error.status === 429))) throw error;
      const ceiling = exponentialMs(FIRST_PAUSE_MS, MAX_PAUSE_MS, retries++);
      const ms = Math.max(Number(error.details.retry_after_ms ?? 0), ceiling * (0.5 + Math.random() / 2));
      deadline ??= fromNow();
      if (Date.now() + ms > deadline) throw error;
      const paused = limited(ms, signal);
      await new Promise((resolve) => paused.signal.addEventListener('abort', resolve));
      paused.end();
    };
  }

  /** Sends the request once, and yields the body of a successful response as it arrives. */
  async *read(request: ApiRequest): AsyncGenerator<string, void> {
    const { path, query = {}, signal } = request;
    const checkWanted = (): void => {
      signal?.throwIfAborted();
      if (request.waits && this.#isClosed) throw Closed('The client');
    };
    checkWanted();
    const given = Object.entries(query).flatMap(([name, value]) => (value === undefined ? [] : [[name, `${value}`]]));
    const url = `${this.#url}/api/v1${path}${given.length > 0 ? '?' : ''}${new URLSearchParams(given as [string, string][])}`;
    const init = this.#initOf(request);
    const send = this.#options.fetch ?? fetch;
    const silenceMs = request.waits ? SILENCE_MS : (this.#options.requestTimeoutMs ?? REQUEST_TIMEOUT_MS);
    const silence = limited(silenceMs, signal);
    if (request.waits) this.#waits.add(silence);
    try {
      const response = await send(url, { ...init, signal: silence.signal });
      if (!response.ok) throw this.#errorOf(response, await response.text());
      const reader = response.body?.getReader();
      const decoder = new TextDecoder();
      for (let part = await reader?.read(); part?.done === false; part = await reader!.read()) {
        // The time that the caller takes does not count.
        silence.stop();
        yield decoder.decode(part.value, { stream: true });
        silence.start();
      }
    } catch (error) {
      checkWanted();
      if (error instanceof MusterError) throw error;
      const { message, cause } = Object(error);
      const why = silence.signal.aborted ? `it was silent for ${silenceMs} ms` : cause?.message || message;
      throw this.unavailable(why, error);
    } finally {
      silence.end();
      this.#waits.delete(silence);
    }
  }

  /** Other requests complete, since they may have an effect. */
  endWaits(): void {
    this.#isClosed = true;
    for (const wait of this.#waits) wait.end();
  }

  parse<T>(text: string): T {
    try {
      return JSON.parse(text);
    } catch (error) {
      throw this.unavailable('its response is not JSON', error);
    }
  }

  unavailable(why: string, cause?: unknown): MusterError {
    return ApiUnavailable(this.#url, why, { cause });
  }

  #initOf({ body, idempotencyKey }: ApiRequest): RequestInit {
    const headers: Record<string, string> = {};
    const apiKey = this.#options.apiKey?.trim();
    if (apiKey) headers.authorization = `Bearer ${apiKey}`;
    // A header has only ASCII. The Python client encodes a key in the same way.
    if (idempotencyKey !== undefined)
      headers['idempotency-key'] = String(idempotencyKey).replace(/[^!-~]+/g, encodeURIComponent);
    // A redirect would turn a POST into a GET.
    if (body === undefined) return { headers, redirect: 'manual' };
    const loss = jsonLoss(body);
    if (loss !== undefined) throw InvalidInput('The request', loss);
    headers['content-type'] = 'application/json';
    return { method: 'POST', headers, body: JSON.stringify(body), redirect: 'manual' };
  }

  #errorOf({ status, headers }: Response, text: string): MusterError {
    if (!headers.get('content-type')?.includes('problem+json'))
      return status >= 500 || status === 429 || status === 408
        ? this.unavailable(`a proxy responded with status ${status}`)
        : InvalidConfig(`${this.#url} responded with status ${status}, but not as the HTTP API does; check 'url'`);
    const { code, retryable, detail, details } = this.parse<MusterError & { detail: string }>(text);
    const seconds = Number(headers.get('retry-after'));
    const advice = seconds > 0 && { retry_after_ms: seconds * 1000 };
    return new MusterError(code, { status, retryable }, detail, { details: { ...advice, ...details } });
  }
}

/** Timers fire immediately for a longer delay. */
const MAX_TIMER_MS = 2 ** 31 - 1;

interface Limit {
  readonly signal: AbortSignal;
  /** Stops the timer, and starts it from the beginning. */
  stop(): void;
  start(): void;
  /** Releases the timer, and aborts whatever still uses the signal. */
  end(): void;
}

/** A signal that aborts after `ms`, or with `outer`. Unlike AbortSignal.timeout(), it leaves no timer behind. */
export function limited(ms: number | undefined, outer: AbortSignal | undefined): Limit {
  const controller = new AbortController();
  const abort = (): void => controller.abort(outer?.reason);
  let timer: ReturnType<typeof setTimeout> | undefined;
  const start = (): void => {
    if (ms !== undefined && ms <= MAX_TIMER_MS) timer = setTimeout(abort, ms);
  };
  const stop = (): void => clearTimeout(timer);
  if (outer?.aborted) abort();
  outer?.addEventListener('abort', abort);
  start();
  const end = (): void => {
    stop();
    outer?.removeEventListener('abort', abort);
    abort();
  };
  return { signal: controller.signal, start, stop, end };
}
