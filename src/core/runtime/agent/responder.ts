// Handles requests with the same handlers as tasks, without storing anything. The caller gets an error response if the
// agent is at capacity or the handler fails.

import { markHandled } from '../../../base/async/mark-handled.js';
import { isDirectReply, replyExchange } from '../../../base/bus/names.js';
import type { Bus, IncomingMessage } from '../../../base/bus/port.js';
import { exchangeName } from '../../../base/bus/topology.js';
import type { DefaultsLevel } from '../../../base/defaults.js';
import { NotSupported, TimedOut } from '../../../base/errors/errors.js';
import { errorRecord, withoutStack } from '../../../base/errors/record.js';
import { encodeResult } from '../../../base/json/encode.js';
import { type Priority, toClass, toPriority } from '../../../base/priority.js';
import { redactError } from '../../../base/telemetry/redact.js';
import { currentTraceparent, newTraceparent } from '../../../base/telemetry/tracing.js';
import { type Cancel, type Clock, isoTime, type Names, type Random } from '../../../base/time/clock.js';
import { selectsStrict, strictResponse } from '../../../base/wire/agent-events.js';
import type { Emitter } from '../../emitter.js';
import type { Client } from '../../ports/client.js';
import { type BreakerOptions, underBreaker } from '../../queue/breakers/dependency-call.js';
import type { LockOptions } from '../../queue/locks/client.js';
import type { HeldLock } from '../../queue/locks/keeper.js';
import { type Chain, chainIn, type Sponsor, sponsorIn } from '../../queue/requests/chain.js';
import type { RequestEvent, ResponseEvent } from '../../queue/requests/contract.js';
import { BUSY } from '../../queue/requests/reply.js';
import type { ServedRequest } from '../../queue/tasks/budget/requests.js';
import { UntrustedRefused } from '../../queue/tasks/errors.js';
import type { Origin } from '../../queue/tasks/origin.js';
import { type Untrusted, untrustedFrom } from '../../queue/tasks/untrusted/contract.js';
import { chainText } from '../../queue/tasks/untrusted/rules.js';
import { runAs, type Work } from '../../queue/tasks/untrusted/work.js';
import { serveSpan } from '../../spans.js';
import type { Context, Log } from './attempt/context.js';
import type { Offer } from './capability.js';
import type { requestSteps } from './durable/request-steps.js';
import { Directory } from './workspace/directory.js';

export interface ResponderDeps {
  readonly agentId: string;
  readonly bus: Bus;
  readonly clock: Clock;
  readonly prefix: string;
  readonly emitter: Emitter;
  readonly offers: ReadonlyMap<string, Offer>;
  /** How many requests are handled concurrently. */
  readonly maxConcurrent: number;
  readonly workspaceRoot: string;
  readonly defaults: DefaultsLevel;
  readonly log: Log;
  readonly random: Random;
  readonly names: Names;
  readonly client: Client;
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

/** A class, because an object literal with getters takes microseconds to create and survives minor collections. */
class RequestWork implements Work {
  readonly tasks = [];
  isOver = false;
  hasReturned = false;
  readonly #context: RequestContext;

  constructor(context: RequestContext) {
    this.#context = context;
  }

  get untrusted(): Untrusted | undefined {
    return this.#context.untrusted;
  }

  get context(): RequestContext {
    return this.#context;
  }

  get tenant(): string | undefined {
    return this.#context.tenant;
  }

  get payer(): string | undefined {
    return this.#context.payer;
  }

  get defaults(): DefaultsLevel {
    return this.#context.defaults;
  }

  async onUntrusted(mark: Untrusted): Promise<void> {
    this.#context.untrusted ??= mark;
    this.#context.checkGuard();
  }
}

export class RequestContext implements Context {
  readonly kind = 'request';
  readonly id: string;
  readonly run = '';
  readonly key = '';
  readonly labels = {};
  readonly tenant: string | undefined;
  readonly attempt = 1;
  readonly token = 0;
  readonly agent: string;
  readonly priority: Priority;
  readonly log: Log;
  untrusted: Untrusted | undefined;
  readonly #deps: ResponderDeps;
  #abort: AbortController | undefined;
  #abortReason: Error | undefined;
  /** Hop counts, which bound cycles of tasks and requests. */
  readonly #chain: Chain;
  readonly #sponsor: Sponsor;
  readonly #deadline: number;
  readonly #offer: Offer;
  #traceparent: string | undefined;
  #workspace: Directory | undefined;
  #endListeners: (() => void)[] | undefined;
  readonly work: RequestWork = new RequestWork(this);

  constructor(deps: ResponderDeps, event: RequestEvent, message: IncomingMessage, offer: Offer) {
    this.#deps = deps;
    this.#offer = offer;
    this.untrusted = event.untrusted;
    this.id = event.event_id;
    this.agent = deps.agentId;
    this.priority = toPriority(event.priority);
    this.log = deps.log;
    const { traceparent: given } = message.headers;
    this.#chain = chainIn(message.headers);
    this.#sponsor = sponsorIn(message.headers);
    this.tenant = this.#sponsor.tenant;
    this.#deadline = deps.clock.now() + event.timeout_seconds * 1000;
    this.#traceparent = typeof given === 'string' ? given : currentTraceparent();
  }

  /** A request is not stored, so it has the level of its agent. */
  get defaults(): DefaultsLevel {
    return this.#deps.defaults;
  }

  /** The caller's trace context if it sent one. Otherwise a new trace for the handler's calls. */
  get traceparent(): string {
    this.#traceparent ??= newTraceparent(this.#deps.random, true);
    return this.#traceparent;
  }

  /** Created on first access, since most handlers do not use it. */
  get signal(): AbortSignal {
    if (this.#abort === undefined) {
      this.#abort = new AbortController();
      if (this.#abortReason !== undefined) this.#abort.abort(this.#abortReason);
    }
    return this.#abort.signal;
  }

  get payer(): string | undefined {
    return this.#sponsor.payer;
  }

  get served(): ServedRequest {
    return { ...this.#sponsor, action: this.#offer.name, deadline: this.#deadline };
  }

  get aborted(): boolean {
    return this.#abortReason !== undefined;
  }

  abort(why: Error): void {
    this.#abortReason = why;
    runAs(this.work, () => this.#abort?.abort(why));
  }

  get workspace(): string {
    // Do not use the event id, which the sender chooses and which could be an unsafe path.
    this.#workspace ??= new Directory(this.#deps.workspaceRoot, `request-${this.#deps.names.runId()}`);
    return this.#workspace.path;
  }

  get client(): Client {
    return this.#deps.client.onBehalfOf(this.#origin);
  }

  get #origin(): Origin {
    const context = this;
    return {
      traceparent: this.traceparent,
      ...this.#chain,
      ...this.#sponsor,
      isResponder: true,
      defaults: this.defaults,
      priority: this.priority,
      get untrusted() {
        return context.untrusted;
      },
      onUntrusted: (mark) => this.work.onUntrusted(mark),
    };
  }

  /** Throws UNTRUSTED_REFUSED. */
  checkGuard(): void {
    if (this.untrusted !== undefined && this.#offer.record.untrusted !== undefined)
      throw UntrustedRefused(this.#offer.name, chainText(this.untrusted), true);
  }

  readonly breaker = <T>(name: string, call: () => T | Promise<T>, options?: BreakerOptions): Promise<T> =>
    underBreaker(this.client.instance, name, call, options, () => this.aborted);

  readonly lock = <T>(lock: string, work: (held: HeldLock) => T | Promise<T>, options?: LockOptions): Promise<T> => {
    const holder = { priority: toClass(this.priority), signal: this.signal };
    const client = this.#deps.client.onBehalfOf(this.#origin, undefined, holder);
    return client.locks.acquire(lock, work, options);
  };

  readonly markUntrusted = async (source: string): Promise<void> =>
    this.work.onUntrusted(untrustedFrom(String(source)));

  async dependencies(): Promise<Record<string, unknown>> {
    return {};
  }

  async extend(): Promise<void> {
    throw NotSupported(
      'A request cannot extend the timeout that its caller set',
      'Set a longer timeout in the caller, or submit a task',
    );
  }

  // A request has one attempt, and nothing is stored.
  readonly once = (async (key: string, act: (idempotencyKey: string) => unknown) =>
    act(`${this.id}/${key}`)) as Context['once'];

  readonly subtask = this.#step('subtask');
  readonly subtasks = this.#step('subtasks');
  readonly result = this.#step('result');
  readonly vote = this.#step('vote');
  readonly sleep = this.#step('sleep');
  readonly approval = this.#step('approval');
  readonly decision = this.#step('decision');
  readonly askCaller = this.#step('askCaller');
  readonly handOff = this.#step('handOff');
  readonly spend = async (): Promise<never> => {
    throw NotSupported('A request has no budget', 'Submit a task with a budget instead');
  };
  readonly reserve = this.spend;
  readonly artifact = async (): Promise<never> => {
    throw NotSupported('A request is not stored, so it has no artifacts', 'Submit a task instead');
  };
  readonly handoffs: Context['handoffs'] = async () => [];

  readonly recentOutcomes: Context['recentOutcomes'] = async (given) => {
    const { checkedOptions, readOutcomes } = require('../outcomes/read.js') as typeof import('../outcomes/read.js');
    const options = checkedOptions(given);
    // A request does not name the outside caller or chat of the task for which it was sent.
    if (this.#chain.hops > 0) return [];
    const reader = { capability: this.#offer.name, tenant: this.tenant, untrusted: this.untrusted };
    return readOutcomes(this.client.instance.ports.tasks, reader, options, (mark) => this.work.onUntrusted(mark));
  };

  #step<Name extends keyof ReturnType<typeof requestSteps>>(name: Name): Context[Name] {
    return ((...args: unknown[]) => {
      // Loaded on first use, since most handlers never wait.
      const { requestSteps } = require('./durable/request-steps.js') as typeof import('./durable/request-steps.js');
      const step = requestSteps(this.id, this.client)[name] as (...args: unknown[]) => Promise<unknown>;
      return markHandled(step(...args));
    }) as Context[Name];
  }

  async progress(): Promise<void> {
    // Not recorded: a request is not stored, and its caller only waits for the reply.
  }

  async emit(): Promise<void> {
    // Like progress().
  }

  /** See Lifetime.onEnd. */
  onEnd(listener: () => void): void {
    this.#endListeners ??= [];
    if (this.work.isOver) listener();
    else this.#endListeners.push(listener);
  }

  async dispose(): Promise<void> {
    this.work.isOver = true;
    for (const listener of this.#endListeners?.splice(0) ?? []) listener();
    await this.#workspace?.remove(this.#deps.emitter);
  }
}
