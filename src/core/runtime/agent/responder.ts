// Handles requests with the same handlers as tasks, without storing anything. The caller gets an error response if the
// agent is at capacity or the handler fails.

import { isDirectReply, replyExchange } from '../../../base/bus/names.js';
import type { Bus, IncomingMessage } from '../../../base/bus/port.js';
import { exchangeName } from '../../../base/bus/topology.js';
import { NotSupported, TimedOut } from '../../../base/errors/errors.js';
import { errorRecord, withoutStack } from '../../../base/errors/record.js';
import { encodeResult } from '../../../base/json/encode.js';
import { redactError } from '../../../base/telemetry/redact.js';
import { type Cancel, isoTime } from '../../../base/time/clock.js';
import { selectsStrict, strictResponse } from '../../../base/wire/agent-events.js';
import type { RequestEvent, ResponseEvent } from '../../queue/requests/contract.js';
import { BUSY } from '../../queue/requests/reply.js';
import { runAs } from '../../queue/tasks/untrusted/work.js';
import { serveSpan } from '../../spans.js';
import type { Offer } from './capability.js';
import { RequestContext, type RequestContextDeps } from './request-context.js';

export interface ResponderDeps extends RequestContextDeps {
  readonly bus: Bus;
  readonly prefix: string;
  readonly offers: ReadonlyMap<string, Offer>;
  /** How many requests are handled concurrently. */
  readonly maxConcurrent: number;
  /** The agent must check this itself, since the caller's list of agents may predate the drain. */
  readonly isDraining: () => boolean;
}

type Outcome = Pick<ResponseEvent, 'status' | 'result' | 'error' | 'untrusted'>;

/** As with tasks: how long a handler may ignore its signal before its slot is reused. */
const LINGER_MS = 5000;

export class Responder {
  readonly #deps: ResponderDeps;
  #running = 0;
  #stopped = false;

  constructor(deps: ResponderDeps) {
    this.#deps = deps;
  }

  answer(event: RequestEvent, message: IncomingMessage): void {
    const { agentId, offers, prefix } = this.#deps;
    const broadcast = event.target_agent === '*';
    if (broadcast && Array.isArray(event.exclude) && event.exclude.includes(agentId)) return;
    const offer = offers.get(event.action);
    // Agents without the capability ignore a broadcast.
    if (broadcast && offer === undefined) return;
    const refusal = this.#refusal(broadcast);
    if (refusal !== undefined) {
      const text = `Agent '${agentId}' is not accepting requests: ${refusal}`;
      this.#reply(event, message, { status: 'error', error: { code: BUSY, message: text } }, 0);
      return;
    }
    if (offer === undefined) {
      const error = NotSupported(
        `Agent '${agentId}' does not offer '${event.action}'`,
        `It offers: ${[...offers.keys()].join(', ')}`,
      );
      this.#reply(event, message, { status: 'error', error: { code: error.code, message: error.message } }, 0);
      return;
    }
    const traceparent = message.headers.traceparent;
    const about = {
      id: event.event_id,
      action: event.action,
      target: agentId,
      exchange: exchangeName(prefix, 'request'),
      correlationId: event.correlation_id ?? undefined,
    };
    void serveSpan(
      about,
      typeof traceparent === 'string' ? traceparent : undefined,
      { id: agentId, name: agentId },
      () => this.#serve(event, message, offer),
    );
  }

  /**
   * The reason to reject a request now, if any. A draining agent accepts broadcasts, since they address every agent.
   */
  #refusal(broadcast: boolean): string | undefined {
    if (this.#stopped) return 'it is stopping';
    if (!broadcast && this.#deps.isDraining()) return 'it is draining';
    const { maxConcurrent } = this.#deps;
    return this.#running >= maxConcurrent ? `it is already handling ${maxConcurrent} requests` : undefined;
  }

  /** Never rejects: errors become the reply. */
  async #serve(event: RequestEvent, message: IncomingMessage, offer: Offer): Promise<void> {
    const { clock, emitter, agentId } = this.#deps;
    const started = clock.monotonic();
    this.#running += 1;
    const timeoutMs = event.timeout_seconds * 1000;
    const context = new RequestContext(this.#deps, event, message, offer);
    const handler = this.#invoke(offer, event, context);
    let cancel: Cancel = () => undefined;
    const reply = await new Promise<Outcome>((resolve) => {
      cancel = clock.after(timeoutMs, () => {
        const error = TimedOut(`Request '${event.action}'`, timeoutMs);
        context.abort(error);
        resolve({ status: 'timeout', error: { code: error.code, message: error.message } });
      });
      void handler.then(resolve);
    });
    cancel();
    void this.#waitForHandler(handler, context);
    const durationMs = clock.monotonic() - started;
    emitter.emit('request.served', {
      agent: agentId,
      action: event.action,
      status: reply.status,
      duration_ms: durationMs,
    });
    const { untrusted } = context;
    this.#reply(event, message, untrusted === undefined ? reply : { ...reply, untrusted }, durationMs);
  }

  async #invoke(offer: Offer, event: RequestEvent, context: RequestContext): Promise<Outcome> {
    try {
      context.checkGuard();
      const result = (await runAs(context.work, () => offer.invoke(event.parameters, context))) ?? null;
      return { status: 'success', result: result as ResponseEvent['result'] };
    } catch (error) {
      const record = { ...withoutStack(redactError(errorRecord(error))) };
      return { status: context.aborted ? 'timeout' : 'error', error: record };
    } finally {
      context.work.hasReturned = true;
    }
  }

  /** A handler that ignores its signal keeps its slot for LINGER_MS at most. */
  async #waitForHandler(handler: Promise<Outcome>, context: RequestContext): Promise<void> {
    if (context.aborted) {
      await new Promise<void>((resolve) => {
        const cancel = this.#deps.clock.after(LINGER_MS, resolve);
        void handler.then(() => {
          cancel();
          resolve();
        });
      });
    }
    this.#running -= 1;
    await context.dispose();
  }

  #reply(event: RequestEvent, message: IncomingMessage, reply: Outcome, durationMs: number): void {
    const { bus, clock, prefix, agentId, emitter, names } = this.#deps;
    if (message.replyTo === undefined) return;
    const response: ResponseEvent = {
      event_type: 'agent_response',
      event_id: names.runId(),
      request_id: event.event_id,
      source_agent: agentId,
      target_agent: event.source_agent,
      status: reply.status,
      result: reply.result,
      error: reply.error,
      untrusted: reply.untrusted,
      duration_ms: Math.round(durationMs * 1000) / 1000,
      created_at: isoTime(clock.now()),
    };
    const failed = (error: unknown): void => {
      const { code, message: text } = errorRecord(error);
      emitter.emit('loop.failed', { loop: 'reply', error: text });
      // The result is too large or is not JSON. Reply with that error, so that the caller does not wait for its
      // timeout.
      if (reply.status === 'success')
        this.#reply(event, message, { status: 'error', error: { code, message: text } }, durationMs);
    };
    const sent = selectsStrict(message.headers) ? strictResponse(response) : response;
    try {
      const answer = {
        exchange: replyExchange(prefix, message.replyTo),
        routingKey: message.replyTo,
        body: Buffer.from(encodeResult(sent, `The response to '${event.action}'`)),
        persistent: false,
        type: 'agent_response',
        correlationId: (isDirectReply(message.replyTo) && message.correlationId) || event.event_id,
      };
      bus.send(answer, (refused) => refused && failed(refused));
    } catch (error) {
      failed(error);
    }
  }

  stop(): void {
    this.#stopped = true;
  }
}
