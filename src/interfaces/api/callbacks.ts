// Webhooks for agent requests: posts the signed response to the caller's `callback_url`, with up to 5 attempts and no
// redirects. A callback that is not delivered becomes a dead letter, even if this process dies (owed-callbacks.ts).

import { type ClientRequest, request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import type { Client } from '../../app/client/client.js';
import { backoffMs } from '../../base/async/retry.js';
import { InvalidInput, TimedOut } from '../../base/errors/errors.js';
import { Overloaded } from '../../base/errors/http-errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { errorMessage } from '../../base/errors/record.js';
import { type AddressRules, guardedLookup, urlProblem } from '../../base/net/addresses.js';
import { webhookHeaders } from '../../base/net/webhook-signature.js';
import { withSpan } from '../../base/telemetry/tracing.js';
import type { Cancel } from '../../base/time/clock.js';
import { RequestFailed } from '../../core/messaging/requests/errors.js';
import type { Origin } from '../../core/queue/task/origin.js';
import { type OwedCallback, oweCallback } from '../../core/tasks/owed-callbacks.js';

const MAX_PENDING = 1000;
/** Prevents a caller with a slow server from blocking other callers' callbacks. */
const MAX_PENDING_PER_CALLER = 200;
const MAX_ATTEMPTS = 5;
/** Per attempt. */
const TIMEOUT_MS = 10_000;
const BACKOFF = { base_ms: 1000, factor: 4, cap_ms: 60_000 };
/** Retryable status codes below 500: timeout, too early, too many requests. */
const RETRIED_STATUS = new Set([408, 425, 429]);

export interface Callback {
  readonly url: string;
  /** The id of the request whose response is posted. */
  readonly id: string;
  /** The caller, from callerOf() in actor.ts. */
  readonly by: string;
  readonly origin: Pick<Origin, 'traceparent' | 'tenant' | 'untrusted'>;
  /** What its dead letter shows of the request. */
  readonly request: object;
}

interface PendingCallback extends Callback {
  readonly owed: OwedCallback;
  attempts: number;
  response?: object;
  /** Cancels the backoff before the next attempt. */
  cancelRetry?: Cancel;
}

export class Callbacks {
  readonly #client: Client;
  readonly #rules: AddressRules;
  readonly #pending = new Set<PendingCallback>();
  /** The writes that record the outcomes of callbacks. */
  readonly #ending = new Set<Promise<void>>();
  #onIdle: () => void = () => undefined;

  constructor(client: Client, rules: AddressRules) {
    this.#client = client;
    this.#rules = rules;
  }

  /**
   * Throws INVALID_INPUT if the URL is not allowed, and OVERLOADED if `count` more callbacks would exceed the per-caller
   * or the total limit.
   */
  check(url: string, caller: string, count: number): void {
    const problem = urlProblem(url, this.#rules);
    if (problem !== undefined) throw InvalidInput('The body', `callback_url: ${problem}`);
    const own = [...this.#pending].filter(({ by }) => by === caller);
    if (own.length + count > MAX_PENDING_PER_CALLER)
      throw Overloaded('requests with a callback from this caller', MAX_PENDING_PER_CALLER);
    if (this.#pending.size + count > MAX_PENDING) throw Overloaded('requests with a callback', MAX_PENDING);
  }

  /** Posts the result of `respond` in the background. Rejects like check(), or if it cannot be stored. */
  async start(callback: Callback, respond: () => Promise<object>): Promise<void> {
    this.check(callback.url, callback.by, 1);
    // The rest of the URL may hold a secret.
    const about = { request_id: callback.id, host: new URL(callback.url).host, request: callback.request };
    const owed = await oweCallback(this.#client.instance, about, callback.origin);
    const pending = { ...callback, owed, attempts: 0 };
    this.#pending.add(pending);
    void this.#run(pending, respond);
  }

  /** Waits up to `ms` for pending callbacks, then abandons the rest and emits callback.failed for each. */
  async drain(ms: number): Promise<void> {
    if (this.#pending.size > 0) await this.#untilIdle(ms);
    await Promise.all(this.#ending);
  }

  #untilIdle(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const why = 'the API stopped before delivery';
      const cancel = this.#client.instance.ports.clock.after(ms, () => {
        for (const callback of this.#pending) this.#end(callback, why);
      });
      this.#onIdle = () => {
        cancel();
        resolve();
      };
    });
  }

  async #run(callback: PendingCallback, respond: () => Promise<object>): Promise<void> {
    const { ports } = this.#client.instance;
    const { id } = callback;
    const { traceparent } = callback.origin;
    const url = new URL(callback.url);
    const text = JSON.stringify(await respond());
    callback.response = JSON.parse(text);
    const body = Buffer.from(text);
    const attributes = { 'http.request.method': 'POST', 'server.address': url.hostname, 'muster.request.id': id };
    for (;;) {
      callback.attempts += 1;
      const failure = await withSpan('client', 'POST callback', traceparent, attributes, (own) =>
        this.#post(url, id, body, own ?? traceparent),
      ).then(
        () => undefined,
        (error: unknown) => error,
      );
      if (failure === undefined) return this.#end(callback);
      const isFinal = failure instanceof MusterError && !failure.retryable;
      const isGivenUp = this.#client.instance.closed || !this.#pending.has(callback);
      if (isFinal || isGivenUp || callback.attempts === MAX_ATTEMPTS) return this.#end(callback, errorMessage(failure));
      const pauseMs = backoffMs(BACKOFF, callback.attempts, ports.random());
      await new Promise<void>((resolve) => {
        callback.cancelRetry = ports.clock.after(pauseMs, resolve);
      });
    }
  }

  /**
   * Emits the outcome only once: drain() may abandon a callback while an attempt is in flight. `error` is set if
   * delivery failed.
   */
  #end(callback: PendingCallback, error?: string): void {
    if (!this.#pending.delete(callback)) return;
    callback.cancelRetry?.();
    const about = { request: callback.id, host: new URL(callback.url).host, attempts: callback.attempts };
    const { emitter } = this.#client.instance;
    if (error === undefined) emitter.emit('callback.delivered', about);
    else emitter.emit('callback.failed', { ...about, error });
    const ending = callback.owed.end(error === undefined ? undefined : { problem: error, response: callback.response });
    this.#ending.add(ending);
    void ending.then(() => this.#ending.delete(ending));
    if (this.#pending.size === 0) this.#onIdle();
  }

  /** Resolves on a 2xx response. Otherwise rejects with REQUEST_FAILED, which may be `retryable`. */
  #post(url: URL, id: string, body: Buffer, traceparent: string): Promise<void> {
    const {
      config,
      ports: { clock },
    } = this.#client.instance;
    const headers = { ...webhookHeaders(config.MUSTER_CALLBACK_SECRET, clock, id, body), traceparent };
    return new Promise((resolve, reject) => {
      const send = url.protocol === 'https:' ? requestHttps : requestHttp;
      const sent: ClientRequest = send(url, { method: 'POST', headers, lookup: guardedLookup(this.#rules) });
      const cancel = clock.after(TIMEOUT_MS, () =>
        sent.destroy(TimedOut(`The callback of request '${id}'`, TIMEOUT_MS)),
      );
      sent.once('close', cancel);
      sent.once('error', reject);
      sent.once('response', (response) => {
        const status = response.statusCode ?? 0;
        // The body is not needed, and may be long.
        response.destroy();
        if (status >= 200 && status < 300) return resolve();
        const failed = `the receiver responded with ${status}`;
        if (status >= 500 || RETRIED_STATUS.has(status))
          reject(Object.assign(RequestFailed(url.host, 'callback', failed), { retryable: true }));
        else reject(RequestFailed(url.host, 'callback', failed));
      });
      sent.end(body);
    });
  }
}
