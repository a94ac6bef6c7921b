// A remote agent: its card, and the A2A calls to it.
import type { AgentCard, SendMessageRequest, SendMessageResult, StreamResponse, Task } from '@a2a-js/sdk';
import type { Client } from '@a2a-js/sdk/client';
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { callbackRules } from '../../base/net/addresses.js';
import { isLoopback } from '../../base/net/loopback.js';
import type { Config } from '../../base/process/config.js';
import { loadError } from '../../base/process/packages.js';
import { secretFromEnv } from '../../base/process/secrets.js';
import { bearer, credentialFor, inputModesOf, partIn } from './card.js';
import { codeOf, quoted, REFUSED, refused, refusedForNow, UNAVAILABLE, unavailable } from './errors.js';
import { guardedFetch } from './fetch.js';
import { partOf, type SentPart } from './parts.js';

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

/** A message before the card has decided its form. */
export interface Outgoing {
  readonly messageId: string;
  readonly value: unknown;
}

export interface PeerOptions {
  readonly tokenEnv: string | undefined;
  /** Replaces the input modes of the card. */
  readonly inputModes: readonly string[] | undefined;
}

type Sdk = typeof import('@a2a-js/sdk') &
  typeof import('@a2a-js/sdk/client') &
  typeof import('@a2a-js/sdk/compat/v0_3/client');

function loadSdk(): Sdk {
  try {
    return {
      ...require('@a2a-js/sdk'),
      ...require('@a2a-js/sdk/client'),
      ...require('@a2a-js/sdk/compat/v0_3/client'),
    };
  } catch (error) {
    throw loadError(error);
  }
}

/** Its methods reject with REMOTE_UNAVAILABLE, REMOTE_REFUSED or SECRET_UNAVAILABLE. */
export class Peer {
  readonly host: string;
  readonly sdk: Sdk = loadSdk();
  readonly #base: URL;
  readonly #options: PeerOptions;
  #known: { readonly card: AgentCard; readonly at: number } | undefined;

  constructor(base: URL, options: PeerOptions) {
    this.host = base.host;
    this.#base = base;
    this.#options = options;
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
      .then((json) => this.#parseCard(json))
      .catch(() => Promise.reject(refusedForNow(this.host, `${url.pathname} is not an agent card`)));
    const withVersion = (version: RegExp) =>
      card.supportedInterfaces.find(
        ({ protocolBinding, protocolVersion }) => /^jsonrpc$/i.test(protocolBinding) && version.test(protocolVersion),
      );
    const usable = withVersion(/^1(\.|$)/) ?? withVersion(/^0\.3(\.|$)/);
    if (usable === undefined) throw refused(this.host, 'its card offers no JSON-RPC interface of A2A 1.x or 0.3');
    this.#known = { card: { ...card, supportedInterfaces: [usable] }, at: performance.now() };
    return this.#known.card;
  }

  /** The form of a card decides its version: agents of 0.3 often put another number into `protocolVersion`. */
  #parseCard(json: unknown): AgentCard {
    if (!this.sdk.isLegacyAgentCard(json)) return this.sdk.AgentCard.fromJSON(json);
    const optional = { capabilities: {}, defaultInputModes: [], defaultOutputModes: [], skills: [], description: '' };
    const card = this.sdk.parseLegacyAgentCard({ ...optional, ...(json as object), protocolVersion: '0.3' });
    // The library does not check the types of a legacy card's fields.
    return this.sdk.AgentCard.fromJSON(this.sdk.AgentCard.toJSON(card));
  }

  async send(
    caller: Caller,
    { messageId, value }: Outgoing,
    metadata?: Record<string, unknown>,
  ): Promise<SendMessageResult> {
    const request = this.#request({ messageId, parts: [await this.#partOf(caller, value)] }, metadata);
    return this.#call(caller, SEND_TIMEOUT_MS, (client) => client.sendMessage(request));
  }

  /** Answers the question of `task`. If the agent finds the answer invalid, resolves to its reason, not yet quoted. */
  async answer(caller: Caller, { messageId, value }: Outgoing, task: Task): Promise<SendMessageResult | string> {
    // The card describes the input of a task. A question may always be answered in words, or with data if it has data.
    const isInKind =
      typeof value === 'string' || task.status?.message?.parts.some(({ content }) => content?.$case === 'data');
    const parts = [isInKind ? partOf(value) : await this.#partOf(caller, value)];
    const request = this.#request({ messageId, taskId: task.id, contextId: task.contextId, parts });
    return this.#call(caller, SEND_TIMEOUT_MS, (client) =>
      client
        .sendMessage(request)
        .catch((error) => (INVALID_CODES.includes(rpcCodeOf(error)) ? errorMessage(error) : Promise.reject(error))),
    );
  }

  async #partOf(caller: Caller, value: unknown): Promise<SentPart> {
    const modes = this.#options.inputModes ?? inputModesOf(await this.card(caller));
    const part = partIn(modes, value);
    if (part !== undefined) return part;
    const why = `it accepts only ${quoted(modes.join(', '), 200)}, and Muster sends text or JSON`;
    throw refused(this.host, `${why}. If its card is wrong, set the option inputModes`);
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

  #request(fields: object, metadata?: Record<string, unknown>): SendMessageRequest {
    const message = this.sdk.Message.fromJSON({ ...fields, role: 'ROLE_USER' });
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
    const fetchImpl = this.#fetch(caller, timeoutMs, card);
    const transports = [new JsonRpcTransportFactory({ fetchImpl, legacyCompat: { enabled: true } })];
    return new ClientFactory({ transports }).createFromAgentCard(card);
  }

  #fetch({ config, traceparent, signal }: Caller, timeoutMs: number | undefined, card?: AgentCard): typeof fetch {
    const base = this.#base;
    // An agent on this machine may name local addresses. Any other must not lead the bridge into its own network.
    const rules = callbackRules(config, isLoopback(base.hostname));
    const token = this.#token(config);
    const credential = token === undefined ? undefined : card ? credentialFor(this.host, card, token) : bearer(token);
    return async (target, init) => {
      const send = (signal: AbortSignal | undefined) =>
        guardedFetch({ base, rules, credential, traceparent, signal }, String(target), init);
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
    const { tokenEnv } = this.#options;
    return tokenEnv === undefined ? undefined : secretFromEnv(config, tokenEnv).trim();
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
