// The context of a handler that serves a request. Nothing is stored, so it lacks the features of tasks that need a record.

import { markHandled } from '../../base/async/mark-handled.js';
import type { IncomingMessage } from '../../base/bus/port.js';
import { NotSupported } from '../../base/errors/errors.js';
import { type Priority, toClass, toPriority } from '../../base/priority.js';
import { extrasIn, type TraceExtras } from '../../base/telemetry/trace-extras.js';
import { currentExtras, currentTraceparent, newTraceparent } from '../../base/telemetry/tracing.js';
import type { Clock, Names, Random } from '../../base/time/clock.js';
import { type RunningWork, runAs } from '../context/running-work.js';
import type { Emitter } from '../emitter.js';
import { type Chain, chainIn, type Sponsor, sponsorIn } from '../messaging/requests/chain.js';
import type { RequestEvent } from '../messaging/requests/contract.js';
import type { Terms } from '../messaging/requests/terms.js';
import { type BreakerOptions, underBreaker } from '../policies/breakers/dependency-call.js';
import type { ServedRequest } from '../policies/budgets/tasks/requests.js';
import type { HeldLock, LockOptions } from '../policies/locks/keeper.js';
import type { Client } from '../ports/client.js';
import { UntrustedRefused } from '../queue/task/errors.js';
import type { Origin } from '../queue/task/origin.js';
import { acquiredBy, readBy, strictest, type Untrusted, untrustedFrom } from '../queue/task/untrusted/contract.js';
import { chainText, guardOf } from '../queue/task/untrusted/rules.js';
import type { requestSteps } from '../workflows/engine/request-steps.js';
import type { Context, Log } from './attempt/context.js';
import { unknownKey } from './attempt/dependencies.js';
import type { Offer } from './capability.js';
import { Directory } from './workspace/directory.js';

export interface RequestContextDeps {
  readonly agentId: string;
  readonly clock: Clock;
  readonly emitter: Emitter;
  readonly workspaceRoot: string;
  readonly log: Log;
  readonly random: Random;
  readonly names: Names;
  readonly client: Client;
}

/** A class, because an object literal with getters takes microseconds to create and survives minor collections. */
class RequestWork implements RunningWork {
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

  get mayDecide(): boolean {
    return this.#context.mayDecide;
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

  async onUntrusted(mark: Untrusted): Promise<void> {
    this.#context.acquire(mark);
  }
}

export class RequestContext implements Context {
  readonly kind = 'request';
  readonly id: string;
  readonly run = '';
  readonly key = '';
  readonly labels = {};
  readonly tenant: string | undefined;
  readonly attempt: number;
  readonly token = 0;
  readonly agent: string;
  readonly priority: Priority;
  readonly log: Log;
  untrusted: Untrusted | undefined;
  readonly #deps: RequestContextDeps;
  #abort: AbortController | undefined;
  #abortReason: Error | undefined;
  /** Hop counts, which bound cycles of tasks and requests. */
  readonly #chain: Chain;
  readonly #sponsor: Sponsor;
  readonly #deadline: number;
  readonly #offer: Offer;
  #traceparent: string | undefined;
  readonly #traceExtras: TraceExtras | undefined;
  #workspace: Directory | undefined;
  #endListeners: (() => void)[] | undefined;
  readonly work: RequestWork = new RequestWork(this);

  constructor(
    deps: RequestContextDeps,
    event: RequestEvent,
    message: IncomingMessage,
    offer: Offer,
    terms: Terms,
    timeoutMs: number,
  ) {
    this.#deps = deps;
    this.#offer = offer;
    this.untrusted = event.untrusted;
    this.id = terms.call ?? event.event_id;
    this.attempt = terms.attempt ?? 1;
    this.agent = deps.agentId;
    this.priority = toPriority(event.priority);
    this.log = deps.log;
    const { traceparent: given } = message.headers;
    this.#chain = chainIn(message.headers);
    this.#sponsor = sponsorIn(message.headers);
    this.tenant = this.#sponsor.tenant;
    this.#deadline = deps.clock.now() + timeoutMs;
    this.#traceparent = currentTraceparent() ?? (typeof given === 'string' ? given : undefined);
    this.#traceExtras = extrasIn(message.headers);
  }

  get mayDecide(): boolean {
    return this.#offer.mayDecide === true;
  }

  /** The span that serves the request. Without an SDK: the caller's span, or else a new trace for the handler's calls. */
  get traceparent(): string {
    this.#traceparent ??= newTraceparent(this.#deps.random, true);
    return this.#traceparent;
  }

  get traceHeaders(): Record<string, string> {
    return { traceparent: this.traceparent, ...currentExtras(this.#traceExtras) };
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
    return {
      ...this.#sponsor,
      action: this.#offer.name,
      deadline: this.#deadline,
      untrusted: this.untrusted,
    };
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
      traceExtras: this.#traceExtras,
      ...this.#chain,
      ...this.#sponsor,
      isResponder: true,
      priority: this.priority,
      get untrusted() {
        return context.untrusted;
      },
      onUntrusted: (mark) => this.work.onUntrusted(mark),
    };
  }

  /** Throws UNTRUSTED_REFUSED. */
  checkGuard(): void {
    const { name, record } = this.#offer;
    if (this.untrusted !== undefined && guardOf([{ capabilities: [record] }], name, this.untrusted) !== undefined)
      throw UntrustedRefused(name, chainText(this.untrusted), true);
  }

  /** Marks the request before its handler gets the data. Throws UNTRUSTED_REFUSED. */
  acquire(mark: Untrusted): void {
    this.untrusted = strictest([this.untrusted, acquiredBy(this.#offer.name, mark)]);
    this.checkGuard();
  }

  readonly breaker = <T>(name: string, call: () => T | Promise<T>, options?: BreakerOptions): Promise<T> =>
    underBreaker(this.client.instance, name, call, options, () => this.aborted);

  readonly lock = <T>(lock: string, work: (held: HeldLock) => T | Promise<T>, options?: LockOptions): Promise<T> => {
    const holder = { priority: toClass(this.priority), signal: this.signal };
    const client = this.#deps.client.onBehalfOf(this.#origin, undefined, holder);
    return client.locks.acquire(lock, work, options);
  };

  readonly markUntrusted = async (source: string): Promise<void> =>
    this.acquire(readBy(this.#offer.name, untrustedFrom(String(source))));

  async dependency(key: string): Promise<never> {
    throw unknownKey(key, []);
  }

  async dependencies(): Promise<Record<string, unknown>> {
    return {};
  }

  skip(): never {
    throw NotSupported('A request cannot be skipped', 'Return a result, or throw an error');
  }

  async extend(): Promise<void> {
    throw NotSupported(
      'A request cannot extend the timeout that its caller set',
      'Set a longer timeout in the caller, or submit a task',
    );
  }

  // Nothing is stored, but all attempts of a request have the same keys.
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
    const { checkedOptions, readOutcomes } = require('./outcomes/read.js') as typeof import('./outcomes/read.js');
    const options = checkedOptions(given);
    // A request does not name the outside caller or chat of the task for which it was sent.
    if (this.#chain.hops > 0) return [];
    const reader = { capability: this.#offer.name, tenant: this.tenant, untrusted: this.untrusted };
    return readOutcomes(this.client.instance.ports.tasks, reader, options, (mark) => this.work.onUntrusted(mark));
  };

  #step<Name extends keyof ReturnType<typeof requestSteps>>(name: Name): Context[Name] {
    return ((...args: unknown[]) => {
      // Loaded on first use, since most handlers never wait.
      const { requestSteps } =
        require('../workflows/engine/request-steps.js') as typeof import('../workflows/engine/request-steps.js');
      const step = requestSteps(this.id, this.client)[name] as (...args: unknown[]) => Promise<unknown>;
      return markHandled(step(...args));
    }) as Context[Name];
  }

  async progress(): Promise<void> {
    // Not recorded: a request is not stored, and its caller only waits for the reply.
  }

  async addLabels(): Promise<void> {
    // Like progress().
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
