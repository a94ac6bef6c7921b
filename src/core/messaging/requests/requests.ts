// Sends a request to the best agent in the caller's view of the registry. If the broker returns the message because the
// agent is gone, or the agent replies that it is full, the next candidate is tried.

import { InFlightMap } from '../../../base/async/in-flight-map.js';
import { onAbort } from '../../../base/async/on-abort.js';
import type { Packer } from '../../../base/bus/packer.js';
import type { Bus, HeaderValue, IncomingMessage, OutgoingMessage } from '../../../base/bus/port.js';
import { broadcastAddress, exchangeName, instanceKey, pushKey, requestKeyFor } from '../../../base/bus/topology.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { propertyOf } from '../../../base/errors/record.js';
import { encodeBody } from '../../../base/json/encode.js';
import { toPriority, toWord } from '../../../base/priority.js';
import type { TraceExtras } from '../../../base/telemetry/trace-extras.js';
import { type Cancel, type Clock, isoTime, type Names, type Random } from '../../../base/time/clock.js';
import type { PlainTimes } from '../../../base/time/temporal.js';
import { strictRequest, uuidOf } from '../../../base/wire/agent-events.js';
import type { Emitter } from '../../emitter.js';
import { strictest, type Untrusted } from '../../queue/task/untrusted/contract.js';
import { Balance, countsForLatency } from './balance.js';
import type { RequestBreakers } from './breakers.js';
import type { Sponsor } from './chain.js';
import type { RequestEvent, ResponseEvent } from './contract.js';
import { NoAgentAvailable, RequestFailed, RequestTimeout } from './errors.js';
import type { RequestOptions } from './options.js';
import { isPersistent, persist } from './persistence.js';
import { BUSY, type Candidate, countedResult, isUnanswered, LOST, type Reply, type SentRequest } from './reply.js';
import { REQUEST_PACK, requestPacker } from './request-packs.js';
import { ACCEPTS_PACKS, RESPONSE_PACK } from './response-packs.js';
import { addTerms, EXPIRED, type Terms } from './terms.js';

export const DEFAULT_REQUEST_TIMEOUT_MS = 300_000;

const REQUEST = 'agent_request';
/** An agent sends its last replies before it leaves, but the notice comes through another server. */
const LAST_REPLY_MS = 1000;

/** Caps the timeout at the longest timer, since JSON cannot represent Infinity. */
const timeoutOf = ({ timeoutMs = DEFAULT_REQUEST_TIMEOUT_MS }: PlainTimes<RequestOptions>): number =>
  Math.min(timeoutMs, 2 ** 31 - 1);

/** `hops`: the hop count of the calling task. `asked`: the depth of nested requests, including this one. */
export interface SentOptions extends PlainTimes<RequestOptions>, Sponsor {
  readonly traceExtras?: TraceExtras | undefined;
  readonly hops?: number;
  readonly asked?: number;
  /** The `source_agent`. Default: this process. */
  readonly source?: string;
  readonly untrusted?: Untrusted | undefined;
}

function headersOf({
  traceparent,
  traceExtras,
  hops = 0,
  asked = 1,
  tenant,
  payer,
}: SentOptions): Record<string, HeaderValue> {
  const headers: Record<string, HeaderValue> = {};
  if (traceparent !== undefined) headers.traceparent = traceparent;
  Object.assign(headers, traceExtras);
  if (hops !== 0) headers['x-muster-hops'] = hops;
  if (asked !== 1) headers['x-muster-asked'] = asked;
  if (tenant !== undefined) headers['x-muster-tenant'] = tenant;
  if (payer !== undefined) headers['x-muster-payer'] = payer;
  return headers;
}

/** The agents to try, or a function that finds them for each round. */
type Candidates = readonly Candidate[] | (() => Promise<readonly Candidate[]>);

interface Call {
  readonly target: string;
  readonly action: string;
  readonly parameters: unknown;
  readonly options: SentOptions;
}

interface Pending {
  readonly agent: string;
  readonly instance: string;
  /** The id of the pack in which it was sent. */
  pack?: string | undefined;
  readonly done: (response: Reply | MusterError) => void;
  /** Called when no queue took the message. */
  readonly returned: () => void;
}

export interface RequestsDeps {
  readonly bus: Bus;
  /** Resolves once the broker has confirmed a broadcast. */
  readonly publish: (message: OutgoingMessage) => Promise<void>;
  readonly clock: Clock;
  readonly random: Random;
  readonly prefix: string;
  /** This process, whose queue gets the replies. */
  readonly instance: string;
  readonly emitter: Emitter;
  readonly names: Names;
  readonly breakers: RequestBreakers;
}

export class Requests {
  readonly balance: Balance;
  readonly #deps: RequestsDeps;
  readonly #pending = new InFlightMap<string, Pending>();
  readonly #inFlight = new Map<string, number>();
  /** By agent, while it has requests in flight: its instance, if that has announced that it reads packs. */
  readonly #packReaders = new Map<string, string>();
  readonly #packer: Packer;
  readonly #off: Cancel;
  #stopped: MusterError | undefined;

  constructor(deps: RequestsDeps) {
    this.#deps = deps;
    this.balance = new Balance(deps.clock);
    this.#packer = requestPacker(deps.bus, (ids) => {
      for (const id of ids) {
        const pending = this.#pending.get(id);
        if (pending !== undefined) pending.pack = ids[0];
      }
    });
    this.#off = deps.bus.onReturn(({ type, messageId }) => {
      if (messageId === undefined) return;
      if (type === REQUEST) this.#pending.get(messageId)?.returned();
      if (type === REQUEST_PACK)
        for (const pending of [...this.#pending.values()]) if (pending.pack === messageId) pending.returned();
    });
  }

  onResponse(response: ResponseEvent, { type, headers }: IncomingMessage): void {
    const pending = this.#pending.get(response.request_id);
    // A reply after the timeout is dropped.
    if (pending === undefined) return;
    // Another program may merely have copied the headers of the request.
    if (type === RESPONSE_PACK && headers[ACCEPTS_PACKS] === true)
      this.#packReaders.set(pending.agent, pending.instance);
    pending.done(response);
  }

  /** Called when an instance has left: its pending requests will not be answered. */
  lost(instance: string, hasStopped = false): void {
    const own = [...this.#pending.values()].filter((pending) => pending.instance === instance);
    const fail = (): void => {
      for (const pending of own) pending.done('lost');
    };
    if (hasStopped && own.length > 0) this.#deps.clock.after(LAST_REPLY_MS, fail);
    else fail();
  }

  /** How many requests of this process an agent is handling. */
  inFlight(agentId: string): number {
    return this.#inFlight.get(agentId) ?? 0;
  }

  /**
   * Tries the candidates in order until one accepts the request, and resolves to its response, which may be an error.
   * Rejects with REQUEST_TIMEOUT, NO_AGENT_AVAILABLE, CIRCUIT_OPEN, REQUEST_FAILED if the agent was lost, or the
   * signal's reason when it aborts.
   */
  async ask(
    target: string,
    action: string,
    parameters: unknown,
    candidates: Candidates,
    options: SentOptions,
  ): Promise<ResponseEvent> {
    const { clock, emitter } = this.#deps;
    const started = clock.monotonic();
    let status: ResponseEvent['status'] = 'error';
    emitter.emit('request.sent', { target, action });
    try {
      const response = await this.#call({ target, action, parameters, options }, candidates);
      ({ status } = response);
      return response;
    } catch (error) {
      if (propertyOf(error, 'code') === RequestTimeout.code) status = 'timeout';
      throw error;
    } finally {
      emitter.emit('request.answered', { target, action, status, duration_ms: clock.monotonic() - started });
    }
  }

  #call(call: Call, candidates: Candidates): Promise<ResponseEvent> {
    const timeoutMs = timeoutOf(call.options);
    if (typeof candidates !== 'function') return this.#tryEach(call, candidates, timeoutMs);
    return persist(this.#deps, call.options, timeoutMs, async (leftMs, terms) => {
      if (this.#stopped !== undefined) throw this.#stopped;
      const found = await candidates();
      // No agent holds the request while another may be free.
      const holdMs = found.length > 1 && terms.holdMs !== undefined ? undefined : terms.holdMs;
      const lastTry = holdMs === terms.holdMs ? undefined : terms;
      return this.#tryEach(call, found, leftMs, { ...terms, holdMs }, lastTry);
    });
  }

  /** With `lastTry`, the first agent that has refused is tried once more with these terms. */
  async #tryEach(
    { target, action, parameters, options }: Call,
    candidates: readonly Candidate[],
    timeoutMs: number,
    terms?: Terms,
    lastTry?: Terms,
  ): Promise<ResponseEvent> {
    const { clock, breakers } = this.#deps;
    const started = clock.monotonic();
    const refusals = new Map<Candidate, string>();
    let blocked: Candidate | undefined;
    for (let i = 0; i <= candidates.length; i++) {
      const candidate = candidates[i] ?? (lastTry && refusals.keys().next().value);
      if (candidate === undefined) break;
      const left = timeoutMs - (clock.monotonic() - started);
      const isWhole = i === 0 && terms?.waitedMs === undefined;
      const sent = {
        candidate,
        action,
        parameters,
        timeoutMs: left,
        isWhole,
        terms: i < candidates.length ? terms : lastTry,
      };
      const response = left <= 0 ? 'timeout' : await this.#sendUnderBreaker(sent, options);
      if (response === 'timeout') throw RequestTimeout(target, action, timeoutOf(options));
      if (response === 'aborted') throw options.signal?.reason;
      if (response === 'lost') {
        const why = 'the agent was lost before it replied. It may have done the work';
        throw RequestFailed(target, action, why, { details: { code: LOST, agent: candidate.agentId } });
      }
      if (response === 'blocked') blocked ??= candidate;
      if (typeof response === 'string') continue;
      const { status, error } = response;
      if (status === 'success' || (error?.code !== BUSY && error?.code !== EXPIRED)) return response;
      refusals.set(candidate, error.message);
    }
    if (blocked !== undefined && refusals.size === 0)
      throw breakers.refusal({ capability: action, agent: blocked.agentId });
    throw NoAgentAvailable(target, explainRefusals(candidates.length, [...refusals.values()]));
  }

  #sendUnderBreaker(sent: SentRequest, options: SentOptions): Promise<Reply | 'blocked'> {
    const of = { capability: sent.action, agent: sent.candidate.agentId };
    return this.#deps.breakers.ask(
      of,
      sent.parameters,
      () => this.#sendInTime(sent, options),
      (reply) => countedResult(reply, sent),
    );
  }

  /**
   * An agent refuses a request whose deadline has passed on its own clock. If this process is still waiting then, the
   * clocks differ, and the request is sent again with a deadline on the agent's clock.
   */
  async #sendInTime(sent: SentRequest, options: SentOptions): Promise<Reply> {
    const { clock } = this.#deps;
    const from = clock.monotonic();
    const reply = await this.#sendOne(sent, options, clock.now());
    if (typeof reply === 'string' || reply.error?.code !== EXPIRED) return reply;
    const timeoutMs = sent.timeoutMs - (clock.monotonic() - from);
    const agentNow = Date.parse(reply.created_at);
    if (timeoutMs <= 0) return 'timeout';
    return Number.isNaN(agentNow) ? reply : this.#sendOne({ ...sent, timeoutMs }, options, agentNow);
  }

  /** `agentNow`: the time on the agent's clock, as far as it is known. */
  #sendOne(sent: SentRequest, options: SentOptions, agentNow: number): Promise<Reply> {
    const { candidate, action, parameters, timeoutMs, terms } = sent;
    if (this.#stopped !== undefined) return Promise.reject(this.#stopped);
    const { bus, clock, prefix, instance, names } = this.#deps;
    // The response carries the id that the agent saw, so the UUID is chosen here. SDK agents need none.
    const id = candidate.isPushed || candidate.isStrict ? uuidOf(names.runId()) : names.runId();
    const from = clock.monotonic();
    const event = this.#eventOf(id, { target: candidate.agentId, action, parameters, options }, timeoutMs);
    const body = encodeBody(candidate.isStrict ? strictRequest(event) : event, 'The request');
    return new Promise((resolve, reject) => {
      this.#inFlight.set(candidate.agentId, this.inFlight(candidate.agentId) + 1);
      let timer: Cancel | undefined;
      let off: Cancel | undefined;
      const { signal } = options;
      const done = (result: Reply | MusterError): void => {
        if (this.#pending.delete(id) === undefined) return;
        timer?.();
        off?.();
        this.#countEnd(candidate.agentId);
        if (countsForLatency(result)) this.balance.answered(candidate.agentId, action, clock.monotonic() - from);
        if (result instanceof MusterError) reject(result);
        else resolve(result);
      };
      const headers = addTerms(headersOf(options), { deadline: agentNow + timeoutMs, ...terms });
      // A header costs time, and a single request has nothing to share a pack with.
      if (this.inFlight(candidate.agentId) > 1) headers[ACCEPTS_PACKS] = true;
      const message = {
        exchange: exchangeName(prefix, 'request'),
        routingKey: (candidate.isPushed ? pushKey : requestKeyFor)(candidate.instance),
        body,
        persistent: false,
        mandatory: true,
        type: REQUEST,
        messageId: id,
        replyTo: instanceKey(instance),
        headers,
      };
      const send = (): void => {
        try {
          if (this.#packReaders.get(candidate.agentId) === candidate.instance)
            this.#packer.publish(message).catch(done);
          else bus.send(message, (refused) => refused && done(refused as MusterError));
        } catch (error) {
          done(error as MusterError);
        }
      };
      this.#pending.set(id, {
        agent: candidate.agentId,
        instance: candidate.instance,
        done,
        returned: () => done('returned'),
      });
      timer = clock.after(timeoutMs, () => done('timeout'));
      off = onAbort(signal, () => done('aborted'));
      if (signal?.aborted !== true) send();
    });
  }

  #countEnd(agent: string): void {
    const rest = this.inFlight(agent) - 1;
    if (rest > 0) {
      this.#inFlight.set(agent, rest);
      return;
    }
    this.#inFlight.delete(agent);
    this.#packReaders.delete(agent);
  }

  #eventOf(id: string, { target, action, parameters, options }: Call, timeoutMs: number): RequestEvent {
    return {
      event_type: REQUEST,
      event_id: id,
      source_agent: options.source ?? this.#deps.instance,
      target_agent: target,
      action,
      parameters: (parameters ?? {}) as RequestEvent['parameters'],
      priority: toWord(toPriority(options.priority)),
      timeout_seconds: timeoutMs / 1000,
      correlation_id: options.correlationId,
      untrusted: options.untrusted,
      created_at: isoTime(this.#deps.clock.now()),
    };
  }

  /**
   * Sends a request to several agents concurrently. Resolves to the replies, errors and agents that did not reply.
   * `current` finds the process that an agent has now, for a request that is repeated.
   */
  async gather(
    action: string,
    parameters: unknown,
    candidates: readonly Candidate[],
    options: SentOptions,
    current: (agent: Candidate) => Candidate = (agent) => agent,
  ): Promise<{
    replies: Record<string, unknown>;
    errors: Record<string, string>;
    silent: string[];
    untrusted?: Untrusted;
  }> {
    const replies: Record<string, unknown> = Object.create(null);
    const errors: Record<string, string> = Object.create(null);
    const silent: string[] = [];
    let untrusted: Untrusted | undefined;
    const timeoutMs = timeoutOf(options);
    await Promise.all(
      candidates.map(async (candidate) => {
        const sent = { candidate, action, parameters, timeoutMs, isWhole: true };
        const { agentId: agent } = candidate;
        const call = { target: agent, action, parameters, options };
        const response = await (isPersistent(options)
          ? this.#call(call, async () => [current(candidate)]).catch(withoutReply)
          : this.#sendUnderBreaker(sent, options));
        if (typeof response !== 'string') untrusted = strictest([untrusted, response.untrusted]);
        if (response === 'blocked') errors[agent] = this.#deps.breakers.refusal({ capability: action, agent }).message;
        else if (typeof response === 'string' || (candidate.isPresumed && isUnanswered(response))) silent.push(agent);
        else if (response.status === 'success') replies[candidate.agentId] = response.result;
        else errors[candidate.agentId] = response.error?.message ?? 'no message';
      }),
    );
    return { replies, errors, silent: silent.sort(), ...(untrusted && { untrusted }) };
  }

  /** Sends a message to all agents except the excluded ones. Resolves once the broker has confirmed it. */
  broadcast(action: string, parameters: unknown, exclude: readonly string[], options: SentOptions): Promise<void> {
    const { publish, prefix, names } = this.#deps;
    const call = { target: '*', action, parameters, options };
    const event = this.#eventOf(uuidOf(names.runId()), call, DEFAULT_REQUEST_TIMEOUT_MS);
    return publish({
      ...broadcastAddress(prefix),
      body: encodeBody({ ...strictRequest(event), exclude }, 'The broadcast'),
      type: REQUEST,
      messageId: event.event_id,
      headers: headersOf(options),
    });
  }

  stop(error: MusterError): void {
    this.#stopped = error;
    this.#off();
    for (const pending of [...this.#pending.values()]) pending.done(error);
  }
}

/** What the error of a repeated request means for gather(). Rethrows one that concerns all agents. */
function withoutReply(error: unknown): 'blocked' | 'timeout' {
  const code = propertyOf(error, 'code');
  if (code === 'CIRCUIT_OPEN') return 'blocked';
  if (code === RequestTimeout.code || code === NoAgentAvailable.code || code === RequestFailed.code) return 'timeout';
  throw error;
}

function explainRefusals(candidates: number, refusals: readonly string[]): string {
  if (candidates === 0) return 'no registered agent offers it';
  if (refusals.length === 0) return `all ${candidates} registered agents are gone or reconnecting`;
  return refusals.length === 1 ? refusals[0]! : `all ${refusals.length} agents that answered are full or draining`;
}
