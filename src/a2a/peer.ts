// A remote agent: its card, and the A2A calls to it.
import type { AgentCard, Message, SendMessageRequest, SendMessageResult, StreamResponse, Task } from '@a2a-js/sdk';
import type { Client } from '@a2a-js/sdk/client';
import { errorMessage, propertyOf } from '../base/errors/record.js';
import { callbackRules } from '../base/net/addresses.js';
import { isLoopback } from '../base/net/loopback.js';
import type { Config } from '../base/process/config.js';
import { loadError } from '../base/process/packages.js';
import { secretFromEnv } from '../base/process/secrets.js';
import { codeOf, quoted, REFUSED, refused, refusedForNow, UNAVAILABLE, unavailable } from './errors.js';
import { guardedFetch } from './fetch.js';

const CARD_PATH = '.well-known/agent-card.json';
const CARD_TTL_MS = 5 * 60_000;
const CARD_TIMEOUT_MS = 10_000;
const CALL_TIMEOUT_MS = 30_000;
/** An agent may do its work before it responds, and repeating the message could start that work twice. */
const SEND_TIMEOUT_MS = 5 * 60_000;

const TASK_NOT_FOUND = -32001;
const NOT_CANCELABLE = -32002;
/** Invalid parameters, and an unsupported content type. */
const INVALID_CODES: readonly unknown[] = [-32602, -32005];
/** JSON-RPC's internal error and generic server error. */
const TRANSIENT_CODES: readonly unknown[] = [-32603, -32000];

export interface Caller {
  readonly config: Config;
  readonly traceparent?: string;
  readonly signal?: AbortSignal;
}

type Sdk = typeof import('@a2a-js/sdk') & typeof import('@a2a-js/sdk/client');

function loadSdk(): Sdk {
  try {
    return { ...require('@a2a-js/sdk'), ...require('@a2a-js/sdk/client') };
  } catch (error) {
    throw loadError(error);
  }
}

/** Its methods reject with REMOTE_UNAVAILABLE, REMOTE_REFUSED or SECRET_UNAVAILABLE. */
export class Peer {
  readonly host: string;
  readonly sdk: Sdk = loadSdk();
  readonly #base: URL;
  readonly #tokenEnv: string | undefined;
  #known: { readonly card: AgentCard; readonly at: number } | undefined;

  constructor(base: URL, tokenEnv: string | undefined) {
    this.host = base.host;
    this.#base = base;
    this.#tokenEnv = tokenEnv;
  }

  /** The card, with only the interface that this client uses. */
  async card(caller: Caller): Promise<AgentCard> {
    if (this.#known !== undefined && performance.now() - this.#known.at < CARD_TTL_MS) return this.#known.card;
    const url = new URL(this.#base);
    if (!url.pathname.endsWith('.json')) url.pathname = url.pathname.replace(/\/?$/, `/${CARD_PATH}`);
    const fetchCard = this.#fetch(caller, CARD_TIMEOUT_MS);
    const response = await fetchCard(url, { headers: { 'A2A-Version': '1.0' } }).catch((error) => {
      throw this.#classified(error, caller);
    });
    const card = await response
      .json()
      .then((json) => this.sdk.AgentCard.fromJSON(json))
      .catch(() => Promise.reject(refusedForNow(this.host, `${url.pathname} is not an agent card`)));
    const usable = card.supportedInterfaces.find(
      ({ protocolBinding, protocolVersion }) => /^jsonrpc$/i.test(protocolBinding) && /^1(\.|$)/.test(protocolVersion),
    );
    if (usable === undefined) throw refused(this.host, 'its card offers no JSON-RPC interface of A2A 1.x');
    this.#known = { card: { ...card, supportedInterfaces: [usable] }, at: performance.now() };
    return this.#known.card;
  }

  send(caller: Caller, message: Message, metadata?: Record<string, unknown>): Promise<SendMessageResult> {
    return this.#call(caller, SEND_TIMEOUT_MS, (client) => client.sendMessage(this.#request(message, metadata)));
  }

  /** Sends the answer to a question. If the agent finds it invalid, resolves to its reason, which is not yet quoted. */
  answer(caller: Caller, message: Message): Promise<string | undefined> {
    return this.#call(caller, SEND_TIMEOUT_MS, (client) =>
      client.sendMessage(this.#request(message)).then(
        () => undefined,
        (error) => (INVALID_CODES.includes(rpcCodeOf(error)) ? errorMessage(error) : Promise.reject(error)),
      ),
    );
  }

  /** undefined: the agent does not know the task. */
  get(caller: Caller, id: string, withHistory = false): Promise<Task | undefined> {
    return this.#call(caller, CALL_TIMEOUT_MS, (client) =>
      unless([TASK_NOT_FOUND], client.getTask({ tenant: '', id, historyLength: withHistory ? undefined : 0 })),
    );
  }

  /** false: the task has ended or is unknown. */
  async cancel(caller: Caller, id: string): Promise<boolean> {
    const task = await this.#call(caller, CALL_TIMEOUT_MS, (client) =>
      unless([TASK_NOT_FOUND, NOT_CANCELABLE], client.cancelTask({ tenant: '', id, metadata: undefined })),
    );
    return task !== undefined;
  }

  /** Continues until the agent ends the stream, or the caller's signal aborts. */
  async *subscribe(caller: Caller, id: string): AsyncGenerator<StreamResponse> {
    const client = await this.#client(caller, undefined);
    try {
      yield* client.resubscribeTask({ tenant: '', id });
    } catch (error) {
      throw this.#classified(error, caller);
    }
  }

  /** Quotes the agent's words for an error or a question. An agent may repeat the token that it received. */
  quote({ config }: Caller, text: string, max?: number): string {
    const token = this.#token(config);
    return quoted(token === undefined ? text : text.replaceAll(token, '[redacted]'), max);
  }

  #request(message: Message, metadata?: Record<string, unknown>): SendMessageRequest {
    const configuration = this.sdk.SendMessageConfiguration.fromJSON({ returnImmediately: true, historyLength: 0 });
    return { tenant: '', message, configuration, metadata };
  }

  async #call<T>(caller: Caller, timeoutMs: number, call: (client: Client) => Promise<T>): Promise<T> {
    const client = await this.#client(caller, timeoutMs);
    try {
      return await call(client);
    } catch (error) {
      throw this.#classified(error, caller);
    }
  }

  async #client(caller: Caller, timeoutMs: number | undefined): Promise<Client> {
    const { ClientFactory, JsonRpcTransportFactory } = this.sdk;
    const card = await this.card(caller);
    const transports = [new JsonRpcTransportFactory({ fetchImpl: this.#fetch(caller, timeoutMs) })];
    return new ClientFactory({ transports }).createFromAgentCard(card);
  }

  #fetch({ config, traceparent, signal }: Caller, timeoutMs: number | undefined): typeof fetch {
    const base = this.#base;
    // An agent on this machine may name local addresses. Any other must not lead the bridge into its own network.
    const rules = callbackRules(config, isLoopback(base.hostname));
    const token = this.#token(config);
    return async (target, init) => {
      const send = (signal: AbortSignal | undefined) =>
        guardedFetch({ base, rules, token, traceparent, signal }, String(target), init);
      if (timeoutMs === undefined) return send(signal);
      const late = new AbortController();
      const timer = setTimeout(() => late.abort(), timeoutMs);
      try {
        const response = await send(signal === undefined ? late.signal : AbortSignal.any([signal, late.signal]));
        // The time limit also covers a body that the agent sends as a stream.
        return new Response(await response.text());
      } finally {
        clearTimeout(timer);
      }
    };
  }

  #token(config: Config): string | undefined {
    return this.#tokenEnv === undefined ? undefined : secretFromEnv(config, this.#tokenEnv).trim();
  }

  #classified(error: unknown, caller: Caller): unknown {
    if (caller.signal?.aborted) return caller.signal.reason;
    if (codeOf(error) === UNAVAILABLE || codeOf(error) === REFUSED) return error;
    const code = rpcCodeOf(error);
    const said = this.quote(caller, errorMessage(error));
    if (code === undefined) return unavailable(this.host, `its response is incomplete or not valid: ${said}`);
    const why = `it responded with the error ${code}: ${said}`;
    return TRANSIENT_CODES.includes(code) ? unavailable(this.host, why) : refused(this.host, why);
  }
}

function rpcCodeOf(error: unknown): number | undefined {
  const code = propertyOf(error, 'envelopeCode');
  return typeof code === 'number' ? code : undefined;
}

const unless = <T>(codes: readonly unknown[], call: Promise<T>): Promise<T | undefined> =>
  call.catch((error) => (codes.includes(rpcCodeOf(error)) ? undefined : Promise.reject(error)));
