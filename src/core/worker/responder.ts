// Handles requests and broadcasts with the same handlers as tasks, without storing anything.
//
// Invariant: what arrives is served, or its refusal is a response, or `message.dropped` reports it.

import { RunningHandlers } from '../../base/async/running-handlers.js';
import { reportFailure } from '../../base/async/service.js';
import { within } from '../../base/async/within.js';
import { isDirectReply, replyExchange } from '../../base/bus/names.js';
import { Packer } from '../../base/bus/packer.js';
import type { Bus, IncomingMessage } from '../../base/bus/port.js';
import { exchangeName } from '../../base/bus/topology.js';
import { Closed, NotSupported, TimedOut } from '../../base/errors/errors.js';
import { errorRecord, propertyOf, withoutStack } from '../../base/errors/record.js';
import { adviceOf } from '../../base/errors/retry-advice.js';
import { encodeResult } from '../../base/json/encode.js';
import { type HandlerCall, interruptionBy, type Middleware, throughMiddleware } from '../../base/middleware.js';
import { toClass } from '../../base/priority.js';
import { redactError } from '../../base/telemetry/redact.js';
import { type Cancel, isoTime } from '../../base/time/clock.js';
import { selectsStrict, strictResponse } from '../../base/wire/agent-events.js';
import { runAs } from '../context/running-work.js';
import type { Losses } from '../messaging/events/losses.js';
import type { RequestEvent, ResponseEvent } from '../messaging/requests/contract.js';
import { BUSY, LOST, refusesForCallback } from '../messaging/requests/reply.js';
import { ACCEPTS_PACKS, RESPONSE_PACKS } from '../messaging/requests/response-packs.js';
import { sendReply } from '../messaging/requests/send-reply.js';
import { RequestSlots, type Waiter } from '../messaging/requests/slots.js';
import { EXPIRED, type Terms, termsIn } from '../messaging/requests/terms.js';
import { withoutReassurance } from '../queue/attempt/begun-work.js';
import { serveSpan } from '../spans.js';
import type { Offer } from './capability.js';
import { RequestContext, type RequestContextDeps } from './request-context.js';

export interface ResponderDeps extends RequestContextDeps {
  readonly bus: Bus;
  readonly prefix: string;
  /** The agent's name in traces. */
  readonly service?: string;
  readonly losses: Losses;
  readonly middleware?: readonly Middleware[] | undefined;
  readonly offers: ReadonlyMap<string, Offer>;
  /** Checks the agent's code for a move between releases. */
  readonly check?: Offer;
  /** How many requests are handled concurrently, and how many more of priority P0. */
  readonly maxConcurrent: number;
  readonly reserveP0: number;
  /** The agent must check this itself, since the caller's list of agents may predate the drain. */
  readonly isDraining: () => boolean;
  /** See KeptBroadcasts. */
  readonly isFirstCopy: (id: string, message: IncomingMessage) => boolean;
}

type Outcome = Pick<ResponseEvent, 'status' | 'result' | 'error' | 'untrusted'> & {
  readonly retryable?: boolean;
  readonly retry_after_ms?: number | undefined;
};

interface Request {
  readonly event: RequestEvent;
  readonly message: IncomingMessage;
  readonly terms: Terms;
  /** Monotonic. */
  readonly arrivedAt: number;
}

/** As with tasks: how long a handler may ignore its signal before its slot is reused. */
const LINGER_MS = 5000;

const failed = ({ code, message }: { readonly code: string; readonly message: string }): Outcome => ({
  status: 'error',
  error: { code, message },
});

export class Responder {
  /** A request counts from its start until its response is confirmed. */
  readonly handlers = new RunningHandlers();
  readonly #deps: ResponderDeps;
  readonly #slots: RequestSlots;
  readonly #packer: Packer;
  /** Each ends a running request with this outcome. */
  readonly #interrupts = new Set<(error: Error, outcome: Outcome) => void>();
  readonly #closed = new AbortController();
  #stopped = false;

  constructor(deps: ResponderDeps) {
    this.#deps = deps;
    this.#slots = new RequestSlots(deps.clock, deps.maxConcurrent, deps.reserveP0);
    this.#packer = new Packer(deps.bus, RESPONSE_PACKS);
  }

  answer(event: RequestEvent, message: IncomingMessage): void {
    const { agentId, offers, check, clock } = this.#deps;
    const isBroadcast = event.target_agent === '*';
    const offer = !isBroadcast && event.action === check?.name ? check : offers.get(event.action);
    const isExcluded = Array.isArray(event.exclude) && event.exclude.includes(agentId);
    // Agents without the capability ignore a broadcast.
    if (isBroadcast && (isExcluded || offer === undefined || !this.#deps.isFirstCopy(event.event_id, message))) return;
    if (refusesForCallback(this.#deps.losses, agentId, event, message.replyTo !== undefined)) return;
    const request = { event, message, terms: termsIn(message.headers), arrivedAt: clock.monotonic() };
    const refusal = this.#refusal(request, offer);
    if (refusal !== undefined) {
      this.#respond(request, refusal);
      return;
    }
    const waiter: Waiter = {
      priority: toClass(event.priority),
      start: (release) => void this.handlers.run(() => this.#serveInSpan(request, offer!, release)),
      refuse: (why) => this.#refuse(request, why),
    };
    if (this.#stopped) waiter.refuse('stopping');
    else if (isBroadcast) this.#slots.broadcast(waiter, message.body.length);
    else this.#slots.request(waiter, request.terms);
  }

  /** A draining agent accepts broadcasts, since they address every agent. */
  #refusal({ event, terms }: Request, offer: Offer | undefined): Outcome | undefined {
    const { agentId, offers, clock, isDraining } = this.#deps;
    if (event.target_agent !== '*' && isDraining()) return this.#busy('it is draining');
    if (terms.deadline !== undefined && terms.deadline < clock.now())
      return failed({ code: EXPIRED, message: `The request reached agent '${agentId}' after its deadline` });
    if (offer !== undefined) return undefined;
    const offered = [...offers.keys()].join(', ');
    return failed(NotSupported(`Agent '${agentId}' does not offer '${event.action}'`, `It offers: ${offered}`));
  }

  #busy(why: string): Outcome {
    return failed({ code: BUSY, message: `Agent '${this.#deps.agentId}' is not accepting requests: ${why}` });
  }

  #refuse(request: Request, why: 'full' | 'stopping'): void {
    const { losses, agentId: agent, maxConcurrent } = this.#deps;
    if (request.event.target_agent === '*')
      losses.add({ kind: 'broadcast', name: request.event.action, reason: why === 'full' ? 'overflow' : why, agent });
    const text = why === 'full' ? `it is already handling ${maxConcurrent} requests` : 'it is stopping';
    this.#respond(request, this.#busy(text));
  }

  /** For a request that does not run. */
  #respond(request: Request, outcome: Outcome): void {
    if (request.message.replyTo !== undefined) void this.handlers.run(() => this.#reply(request, outcome, 0));
  }

  #serveInSpan(request: Request, offer: Offer, release: () => void): Promise<void> {
    const { agentId, prefix } = this.#deps;
    const { event, message } = request;
    const about = {
      id: event.event_id,
      action: event.action,
      target: agentId,
      exchange: exchangeName(prefix, 'request'),
      correlationId: event.correlation_id ?? undefined,
    };
    return serveSpan(about, message.headers, { id: agentId, name: agentId, service: this.#deps.service }, () =>
      this.#serve(request, offer, release),
    );
  }

  /** How long its caller still waits. Nobody waits for a broadcast without a reply address, so it never expires. */
  #leftMs({ event, message, arrivedAt }: Request): number {
    const waitedMs = message.replyTo === undefined ? 0 : Math.floor(this.#deps.clock.monotonic() - arrivedAt);
    return event.timeout_seconds * 1000 - waitedMs;
  }

  /** Never rejects: errors become the reply. */
  async #serve(request: Request, offer: Offer, release: () => void): Promise<void> {
    const { clock, emitter, agentId, losses } = this.#deps;
    const { event, message } = request;
    const started = clock.monotonic();
    const timeoutMs = this.#leftMs(request);
    if (timeoutMs <= 0) {
      losses.add({ kind: 'broadcast', name: event.action, reason: 'overflow', agent: agentId });
      // Later, or a backlog of expired broadcasts would overflow the stack.
      return Promise.resolve().then(release);
    }
    const context = new RequestContext(this.#deps, event, message, offer, request.terms, timeoutMs);
    const handler = this.#invoke(offer, request, context);
    let interrupt = (_error: Error, _outcome: Outcome): void => undefined;
    let cancel: Cancel = () => undefined;
    const outcome = await new Promise<Outcome>((resolve) => {
      interrupt = (error, end) => {
        context.abort(error);
        resolve(end);
      };
      this.#interrupts.add(interrupt);
      cancel = clock.after(timeoutMs, () => {
        const error = TimedOut(`Request '${event.action}'`, event.timeout_seconds * 1000);
        interrupt(error, { ...failed(error), status: 'timeout' });
      });
      void handler.then(resolve);
    });
    cancel();
    this.#interrupts.delete(interrupt);
    void this.#waitForHandler(handler, context, release);
    const { status, error } = outcome;
    const durationMs = clock.monotonic() - started;
    emitter.emit('request.served', { agent: agentId, action: event.action, status, duration_ms: durationMs });
    if (message.replyTo === undefined && error != null)
      emitter.emit('loop.failed', { loop: `broadcast ${event.action}`, error: error.message });
    const { untrusted } = context;
    await this.#reply(request, untrusted === undefined ? outcome : { ...outcome, untrusted }, durationMs);
  }

  async #invoke(offer: Offer, { event, terms }: Request, context: RequestContext): Promise<Outcome> {
    try {
      context.checkGuard();
      const { middleware } = this.#deps;
      const { action: name, parameters: input } = event;
      const describe = (): HandlerCall => {
        const { id, attempt, tenant } = context;
        return { kind: 'request', name, id, attempt, tenant, input: structuredClone(input) };
      };
      const invoke = () => offer.invoke(input, context);
      const interruption = middleware && interruptionBy(context.signal);
      const result =
        (await runAs(context.work, () => throughMiddleware(middleware, describe, invoke, interruption))) ?? null;
      return { status: 'success', result: result as ResponseEvent['result'] };
    } catch (error) {
      const record = { ...withoutStack(withoutReassurance(redactError(errorRecord(error)))) };
      const outcome = { status: context.aborted ? 'timeout' : 'error', error: record } as const;
      if (terms.attempt === undefined) return outcome;
      const { retryable, retryAfterMs } = adviceOf(error, this.#deps.clock.now());
      return { ...outcome, retryable, retry_after_ms: retryAfterMs };
    } finally {
      context.work.hasReturned = true;
    }
  }

  /** A handler that ignores its signal keeps its slot for LINGER_MS at most. */
  async #waitForHandler(handler: Promise<Outcome>, context: RequestContext, release: () => void): Promise<void> {
    if (context.aborted && !this.#closed.signal.aborted) await within(this.#deps.clock, LINGER_MS, handler);
    release();
    await context.dispose();
  }

  /** Never rejects. */
  async #reply(request: Request, outcome: Outcome, durationMs: number): Promise<void> {
    const { clock, prefix, agentId, emitter, names } = this.#deps;
    const { event, message, terms } = request;
    const { replyTo } = message;
    if (replyTo === undefined) return;
    const response: ResponseEvent = {
      event_type: 'agent_response',
      event_id: names.runId(),
      request_id: event.event_id,
      source_agent: agentId,
      target_agent: event.source_agent,
      status: outcome.status,
      result: outcome.result,
      error: outcome.error,
      untrusted: outcome.untrusted,
      retryable: outcome.retryable,
      retry_after_ms: outcome.retry_after_ms,
      duration_ms: Math.round(durationMs * 1000) / 1000,
      created_at: isoTime(clock.now()),
    };
    const sent = selectsStrict(message.headers) ? strictResponse(response) : response;
    try {
      const reply = {
        exchange: replyExchange(prefix, replyTo),
        routingKey: replyTo,
        body: Buffer.from(encodeResult(sent, `The response to '${event.action}'`)),
        persistent: false,
        type: 'agent_response',
        messageId: response.event_id,
        correlationId: (isDirectReply(replyTo) && message.correlationId) || event.event_id,
      };
      const awaitsCaller = (): boolean => terms.deadline !== undefined && !this.#stopped;
      const bus = message.headers[ACCEPTS_PACKS] === true ? this.#packer : this.#deps.bus;
      await sendReply({ bus, clock }, reply, {
        leftMs: this.#leftMs(request),
        awaitsCaller,
        signal: this.#closed.signal,
      });
    } catch (error) {
      reportFailure(emitter, 'reply', error);
      // The result is too large or is not JSON. Reply with that error, so that the caller does not wait for its
      // timeout.
      if (outcome.status === 'success' && propertyOf(error, 'retryable') !== true) {
        const final = terms.attempt !== undefined && { retryable: false };
        await this.#reply(request, { ...failed(errorRecord(error)), ...final }, durationMs);
      }
    }
  }

  /** Refuses what arrives from now on. The broadcasts that are waiting still run. */
  stop(): void {
    this.#stopped = true;
    this.#slots.refuseRequests();
  }

  /** Starts nothing more, and retries no response. */
  close(): void {
    this.#closed.abort();
    this.#slots.refuseBroadcasts();
  }

  /** Aborts the running handlers, and tells their callers. */
  abandon(): void {
    const { agentId } = this.#deps;
    this.close();
    const message = `Agent '${agentId}' stopped before the handler returned. It may have done the work`;
    for (const interrupt of this.#interrupts) interrupt(Closed(`Agent '${agentId}'`), failed({ code: LOST, message }));
  }
}
