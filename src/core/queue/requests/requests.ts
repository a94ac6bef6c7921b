// Sends a request to the best agent in the caller's view of the registry. If the broker returns the message because the
// agent is gone, or the agent replies that it is full, the next candidate is tried.

import { InFlightMap } from '../../../base/async/in-flight-map.js';
import { onAbort } from '../../../base/async/on-abort.js';
import type { Bus } from '../../../base/bus/port.js';
import { broadcastAddress, exchangeName, instanceKey, pushKey, requestKeys } from '../../../base/bus/topology.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { encodeBody } from '../../../base/json/encode.js';
import { type PriorityInput, toPriority, toWord } from '../../../base/priority.js';
import { type Cancel, type Clock, isoTime, type Names } from '../../../base/time/clock.js';
import type { NamesOf } from '../../../base/validation/options.js';
import { strictRequest, uuidOf } from '../../../base/wire/agent-events.js';
import type { Emitter } from '../../emitter.js';
import type { Untrusted } from '../tasks/untrusted/contract.js';
import { Balance, countsForLatency } from './balance.js';
import type { RequestBreakers } from './breakers.js';
import type { Sponsor } from './chain.js';
import type { RequestEvent, ResponseEvent } from './contract.js';
import { NoAgentAvailable, RequestFailed, RequestTimeout } from './errors.js';
import { BUSY, type Candidate, countedResult, isUnanswered, LOST, type Reply, type SentRequest } from './reply.js';
import type { Strategy } from './rules.js';

export const DEFAULT_REQUEST_TIMEOUT_MS = 300_000;
export interface RequestOptions {
  /** How long to wait for the reply. Default: 5 min. */
  readonly timeoutMs?: number;
  /** Passed to the handler as `context.priority`. Default: the priority of the calling handler, or 'P2'. */
  readonly priority?: PriorityInput;
  /** Your own id for the request, copied into the reply. */
  readonly correlationId?: string;
  /** How an agent is chosen if the target is not an agent id. Default: least-connections. */
  readonly strategy?: Strategy;
  /** W3C trace context of the caller. Default: the current span. */
  readonly traceparent?: string;
  /** Stops waiting for the reply when aborted. The agent may continue working. */
  readonly signal?: AbortSignal;
}

export const REQUEST_OPTIONS: NamesOf<RequestOptions> = {
  timeoutMs: true,
  priority: true,
  correlationId: true,
  strategy: true,
  traceparent: true,
  signal: true,
};

const REQUEST = 'agent_request';

/** Caps the timeout at the longest timer, since JSON cannot represent Infinity. */
const timeoutOf = ({ timeoutMs = DEFAULT_REQUEST_TIMEOUT_MS }: RequestOptions): number =>
  Math.min(timeoutMs, 2 ** 31 - 1);

/** `hops`: the hop count of the calling task. `asked`: the depth of nested requests, including this one. */
export interface SentOptions extends RequestOptions, Sponsor {
  readonly hops?: number;
  readonly asked?: number;
  /** The `source_agent`. Default: this process. */
  readonly source?: string;
  readonly untrusted?: Untrusted | undefined;
}

function headersOf({
  traceparent,
  hops = 0,
  asked = 1,
  tenant,
  payer,
}: SentOptions): Record<string, string | number> | undefined {
  if ((traceparent ?? tenant) === undefined && hops === 0 && asked === 1) return undefined;
  return {
    ...(traceparent === undefined ? {} : { traceparent }),
    ...(hops === 0 ? {} : { 'x-muster-hops': hops }),
    ...(asked === 1 ? {} : { 'x-muster-asked': asked }),
    ...(tenant === undefined ? {} : { 'x-muster-tenant': tenant }),
    ...(payer === undefined ? {} : { 'x-muster-payer': payer }),
  };
}

interface Pending {
  readonly instance: string;
  readonly done: (response: Reply | MusterError) => void;
  /** Called when no queue took the message. */
  readonly returned: () => void;
}

export interface RequestsDeps {
  readonly bus: Bus;
  readonly clock: Clock;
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
  readonly #off: Cancel;
  #stopped: MusterError | undefined;

  constructor(deps: RequestsDeps) {
    this.#deps = deps;
    this.balance = new Balance(deps.clock);
    this.#off = deps.bus.onReturn(({ type, messageId }) => {
      if (type === REQUEST && messageId !== undefined) this.#pending.get(messageId)?.returned();
    });
  }

  onResponse(response: ResponseEvent): void {
    // A reply after the timeout is dropped.
    this.#pending.get(response.request_id)?.done(response);
  }

  /** Called when an instance was lost: its pending requests will not be answered. */
  lost(instance: string): void {
    for (const pending of [...this.#pending.values()]) if (pending.instance === instance) pending.done('lost');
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
    candidates: readonly Candidate[],
    options: SentOptions,
  ): Promise<ResponseEvent> {
    const timeoutMs = timeoutOf(options);
    const { clock, emitter } = this.#deps;
    const started = clock.monotonic();
    const finish = (status: 'success' | 'error' | 'timeout') =>
      emitter.emit('request.answered', { target, action, status, duration_ms: clock.monotonic() - started });
    emitter.emit('request.sent', { target, action });
    const refusals: string[] = [];
    let blocked: Candidate | undefined;
    for (const candidate of candidates) {
      const left = timeoutMs - (clock.monotonic() - started);
      const isWhole = candidate === candidates[0];
      const sent = { candidate, action, parameters, timeoutMs: left, isWhole };
      const response = left <= 0 ? 'timeout' : await this.#sendUnderBreaker(sent, options);
      if (response === 'blocked') {
        blocked ??= candidate;
        continue;
      }
      if (response === 'timeout') {
        finish('timeout');
        throw RequestTimeout(target, action, timeoutMs);
      }
      if (response === 'aborted') {
        finish('error');
        throw options.signal?.reason;
      }
      if (response === 'returned') continue;
      if (response === 'lost') {
        finish('error');
        const why = 'the agent was lost before it replied. It may have done the work';
        throw RequestFailed(target, action, why, { details: { code: LOST, agent: candidate.agentId } });
      }
      if (response.status !== 'success' && response.error?.code === BUSY) {
        refusals.push(response.error.message);
        continue;
      }
      finish(response.status);
      return response;
    }
    finish('error');
    if (blocked !== undefined && refusals.length === 0)
      throw this.#deps.breakers.refusal({ capability: action, agent: blocked.agentId });
    throw NoAgentAvailable(target, explainRefusals(candidates.length, refusals));
  }

  #sendUnderBreaker(sent: SentRequest, options: SentOptions): Promise<Reply | 'blocked'> {
    const of = { capability: sent.action, agent: sent.candidate.agentId };
    return this.#deps.breakers.ask(
      of,
      sent.parameters,
      () => this.#sendOne(sent, options),
      (reply) => countedResult(reply, sent),
    );
  }

  #sendOne({ candidate, action, parameters, timeoutMs }: SentRequest, options: SentOptions): Promise<Reply> {
    if (this.#stopped !== undefined) return Promise.reject(this.#stopped);
    const { bus, clock, prefix, instance, names } = this.#deps;
    // The response carries the id that the agent saw, so the UUID is chosen here. SDK agents need none.
    const id = candidate.isPushed || candidate.isStrict ? uuidOf(names.runId()) : names.runId();
    const now = clock.now();
    const from = clock.monotonic();
    const event = requestEventOf(id, instance, candidate.agentId, action, parameters, timeoutMs, options, now);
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
        const rest = this.inFlight(candidate.agentId) - 1;
        if (rest > 0) this.#inFlight.set(candidate.agentId, rest);
        else this.#inFlight.delete(candidate.agentId);
        if (countsForLatency(result)) this.balance.answered(candidate.agentId, action, clock.monotonic() - from);
        if (result instanceof MusterError) reject(result);
        else resolve(result);
      };
      const messageTo = (routingKey: string) => ({
        exchange: exchangeName(prefix, 'request'),
        routingKey,
        body,
        persistent: false,
        mandatory: true,
        type: REQUEST,
        messageId: id,
        replyTo: instanceKey(instance),
        headers: headersOf(options),
      });
      const keys = candidate.isPushed ? [pushKey(candidate.instance)] : requestKeys(candidate.instance);
      let tried = 0;
      const send = (): void => {
        const routingKey = keys[tried++];
        try {
          if (routingKey === undefined) done('returned');
          else bus.send(messageTo(routingKey), (refused) => refused && done(refused as MusterError));
        } catch (error) {
          done(error as MusterError);
        }
      };
      this.#pending.set(id, { instance: candidate.instance, done, returned: send });
      timer = clock.after(timeoutMs, () => done('timeout'));
      off = onAbort(signal, () => done('aborted'));
      if (signal?.aborted !== true) send();
    });
  }

  /** Sends a request to several agents concurrently. Resolves to the replies, errors and agents that did not reply. */
  async gather(
    action: string,
    parameters: unknown,
    candidates: readonly Candidate[],
    options: SentOptions,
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
        const response = await this.#sendUnderBreaker(sent, options);
        const { agentId: agent } = candidate;
        if (typeof response !== 'string') untrusted ??= response.untrusted;
        if (response === 'blocked') errors[agent] = this.#deps.breakers.refusal({ capability: action, agent }).message;
        else if (typeof response === 'string' || (candidate.isPresumed && isUnanswered(response))) silent.push(agent);
        else if (response.status === 'success') replies[candidate.agentId] = response.result;
        else errors[candidate.agentId] = response.error?.message ?? 'no message';
      }),
    );
    return { replies, errors, silent: silent.sort(), ...(untrusted && { untrusted }) };
  }

  /** Sends a message to all agents except the excluded ones, without waiting. */
  broadcast(action: string, parameters: unknown, exclude: readonly string[], options: SentOptions): void {
    const { bus, clock, prefix, instance, names } = this.#deps;
    const event = requestEventOf(
      uuidOf(names.runId()),
      instance,
      '*',
      action,
      parameters,
      DEFAULT_REQUEST_TIMEOUT_MS,
      options,
      clock.now(),
    );
    bus.send({
      ...broadcastAddress(prefix),
      body: encodeBody({ ...strictRequest(event), exclude }, 'The broadcast'),
      persistent: false,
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

function explainRefusals(candidates: number, refusals: readonly string[]): string {
  if (candidates === 0) return 'no registered agent offers it';
  if (refusals.length === 0) return `all ${candidates} registered agents are gone`;
  return refusals.length === 1 ? refusals[0]! : `all ${refusals.length} agents that answered are full or draining`;
}

function requestEventOf(
  id: string,
  source: string,
  target: string,
  action: string,
  parameters: unknown,
  timeoutMs: number,
  options: SentOptions,
  now: number,
): RequestEvent {
  return {
    event_type: REQUEST,
    event_id: id,
    source_agent: options.source ?? source,
    target_agent: target,
    action,
    parameters: (parameters ?? {}) as RequestEvent['parameters'],
    priority: toWord(toPriority(options.priority)),
    timeout_seconds: timeoutMs / 1000,
    correlation_id: options.correlationId,
    untrusted: options.untrusted,
    created_at: isoTime(now),
  };
}
