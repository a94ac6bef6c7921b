// Unless it is listed or assigned, a task that has become ready in Redis needs a message before an agent can find it,
// and no transaction covers both servers. The dispatcher publishes the message, and then records the publisher confirm.
//
// After a crash between the two steps the task is republished, and the claim drops the duplicate. A task that cannot be
// published stays due in the store, and a manager's relay (relay.ts) publishes it later.

import { nextTurn } from '../../../base/async/event-loop.js';
import { Memoized } from '../../../base/async/memoized.js';
import { reportFailure, type Service } from '../../../base/async/service.js';
import { COPY_HEADER, STORED_HEADER } from '../../../base/bus/names.js';
import type { HeaderValue, OutgoingMessage, QueueState } from '../../../base/bus/port.js';
import { exchangeName, ladderTopology, taskKey, taskQueue } from '../../../base/bus/topology.js';
import { BrokerRefused } from '../../../base/errors/errors.js';
import { errorRecord } from '../../../base/errors/record.js';
import { splitTaskId } from '../../../base/names.js';
import { PRIORITIES } from '../../../base/priority.js';
import { sleep } from '../../../base/time/clock.js';
import type { PendingWork } from '../../pending-work.js';
import { withRequest } from '../replies/request.js';
import type { ReadyTask } from '../task/store-types.js';
import { isAssigned } from './assignments.js';
import { Confirmations, messageOf } from './confirmations.js';
import type { DispatcherDeps, Sending } from './deps.js';
import { type Deferrals, type RelayOutlet, relay } from './relay.js';
import { HANDED_OVER_MS, SECOND_CHECK_MS } from './rules/outbox.js';

/** The limit on concurrent publishes, far below the publisher's limit. Further messages wait in `#waiting`. */
const MAX_ACTIVE = 1024;
/** The delay after a publish has failed. */
const RETRY_MS = 300;
/** After this many retries the task is left to the relays. A task that a relay cannot publish becomes due again. */
const LAST_TRY = 4;
/** How long sent() waits at most, and how often it checks meanwhile. */
const SENT_MS = 1000;
const SENT_POLL_MS = 2;

export class Dispatcher {
  readonly #deps: DispatcherDeps;
  readonly #waiting: { readonly task: Sending; readonly tries: number }[] = [];
  readonly #confirmations: Confirmations;
  /** The tasks of the relay that are being published. They become due again if the confirm is slow. */
  readonly #relaying = new Set<string>();
  /** The inspections in progress, by queue, which the tasks of a released backlog share. */
  readonly #inspections = new Map<string, Promise<QueueState | undefined>>();
  /** Tasks passed to this dispatcher that are neither confirmed nor abandoned. */
  #inFlight = 0;
  /** How many of these are being published now. */
  #active = 0;
  /** How many calls of dispatch() have tasks that wait for more urgent ones. */
  #postponed = 0;
  #idle: (() => void)[] = [];
  #capacityWaiters: (() => void)[] = [];
  readonly #ladder = new Memoized(() => this.#deps.bus.declare(ladderTopology(this.#deps.prefix)));
  #stopped = false;

  constructor(deps: DispatcherDeps) {
    this.#deps = deps;
    this.#confirmations = new Confirmations(deps);
  }

  /** Starts publishing and returns immediately. Failures are emitted as events and retried here or by a relay. */
  dispatch(tasks: readonly Sending[], tries = 0): void {
    const messages: Sending[] = [];
    for (const task of tasks) {
      if (isAssigned(task)) this.#deps.assigned.add(task);
      else if (task.isListed === true) this.#deps.assigned.keep(task);
      else messages.push(task);
    }
    const mostUrgent = messages.reduce((least, { priority }) => Math.min(least, priority), 3);
    const started: Promise<void>[] = [];
    const later: Sending[] = [];
    for (const task of messages) {
      if (tries === 0 && task.priority > mostUrgent) {
        later.push(task);
        continue;
      }
      this.#inFlight += 1;
      if (this.#active < MAX_ACTIVE) started.push(this.#start(task, tries));
      else this.#waiting.push({ task, tries });
    }
    if (later.length > 0) void this.#dispatchAfter(started, later);
  }

  /** Queues deliver independently, so the less urgent tasks of a fan-out wait until the others are in theirs. */
  async #dispatchAfter(urgent: readonly Promise<void>[], tasks: readonly Sending[]): Promise<void> {
    this.#inFlight += 1;
    this.#postponed += 1;
    await Promise.all(urgent);
    this.#postponed -= 1;
    if (!this.#stopped) this.dispatch(tasks);
    this.#leave();
  }

  /** Resolves once no task is waiting for a publish slot. Await it before dispatching more, to bound memory. */
  waitForCapacity(): Promise<void> {
    return this.#waiting.length === 0
      ? Promise.resolve()
      : new Promise((resolve) => this.#capacityWaiters.push(resolve));
  }

  /** Declares the delay ladder once. Managers do so at startup, and other processes when they first need it. */
  openLadder(): Promise<void> {
    return this.#ladder.get();
  }

  /** Never rejects. */
  #start(task: Sending, tries: number): Promise<void> {
    const published = this.#publish(task, tries);
    if (tries < LAST_TRY) return this.#track(published);
    this.#relaying.add(task.id);
    return this.#track(published.finally(() => this.#relaying.delete(task.id)));
  }

  #track(published: Promise<void>): Promise<void> {
    this.#active += 1;
    return published.then(
      () => this.#done(),
      (error) => {
        // Shutdown waits only briefly for confirms. Managers publish the remaining tasks.
        if (!this.#stopped) reportFailure(this.#deps.emitter, 'dispatch', error);
        this.#done();
      },
    );
  }

  #done(): void {
    this.#active -= 1;
    const next = this.#waiting.shift();
    if (next !== undefined) void this.#start(next.task, next.tries);
    if (this.#waiting.length === 0 && this.#capacityWaiters.length > 0)
      for (const resolve of this.#capacityWaiters.splice(0)) resolve();
    this.#leave();
  }

  #leave(): void {
    this.#inFlight -= 1;
    if (this.#inFlight === 0) for (const resolve of this.#idle.splice(0)) resolve();
  }

  /** The task has finished, so its publisher confirm need not be stored. */
  ended(id: string): void {
    this.#confirmations.ended(id);
    this.#deps.assigned.ended(id);
  }

  async #publish(task: Sending, tries: number): Promise<void> {
    const { bus, clock, prefix, emitter, cloudEvents } = this.#deps;
    // The message outlasts a pause, unless the queue was purged. A relay finds that out.
    if (tries === 0 && task.hasMessage === true && (await this.#isInBacklog(task)))
      return this.#confirmations.add(messageOf(task), SECOND_CHECK_MS);
    // On a retry the broker may already have the message, so it is marked as a copy.
    const copy = tries === 0 ? undefined : clock.now();
    const exchange = exchangeName(prefix, task.assignedTo === undefined ? 'task' : 'agent');
    const routingKey = task.assignedTo ?? taskKey(task.capability, task.priority);
    try {
      await bus.publish(taskMessageOf(task, exchange, routingKey, cloudEvents, copy));
    } catch (error) {
      return this.#publishFailed(task, tries, error);
    }
    emitter.emit('task.dispatched', { task: task.id, capability: task.capability, exchange, routing_key: routingKey });
    this.#confirmations.add(
      { ...messageOf(task, task.checks), isNew: true },
      task.isHandedOver ? HANDED_OVER_MS : undefined,
    );
  }

  /** Gives the task up, schedules another try, or throws, which leaves the task to the relays. */
  #publishFailed(task: Sending, tries: number, error: unknown): Promise<void> | void {
    if (this.#stopped) throw error;
    const { code } = error as { code?: unknown };
    if (code === 'MESSAGE_REFUSED') return this.#deps.giveUp(task.id, error);
    // Too large for this process's limit. A manager's relay may have a higher one. A relay gives up, because it would
    // otherwise retry forever.
    if (code === 'PAYLOAD_TOO_LARGE' && tries >= LAST_TRY) return this.#deps.giveUp(task.id, error);
    // This process may lack a permission or limit that a manager's relay has.
    if (code === 'BROKER_REFUSED' || code === 'PAYLOAD_TOO_LARGE') throw error;
    // The inbox does not exist: the agent has never joined, or has left.
    if (code === 'UNROUTABLE') return this.#deps.tasks.messageGone(task.id);
    if (tries >= LAST_TRY) throw error;
    // The task holds no publish slot meanwhile.
    this.#inFlight += 1;
    this.#deps.clock.after(RETRY_MS, () => {
      if (!this.#stopped) this.dispatch([task], tries + 1);
      this.#leave();
    });
  }

  /** Whether the task's message goes to a shared queue that is not empty. */
  async #isInBacklog({ assignedTo, capability, priority }: Sending): Promise<boolean> {
    if (assignedTo !== undefined) return false;
    const { bus, prefix } = this.#deps;
    const queue = taskQueue(prefix, capability, priority);
    const inspection = this.#inspections.getOrInsertComputed(queue, () =>
      bus.inspect(queue).finally(() => this.#inspections.delete(queue)),
    );
    // Since RabbitMQ 4.2.6, a user may publish to queues that it may not inspect.
    const state = await inspection.catch((error) => {
      if (errorRecord(error).code !== BrokerRefused.code) throw error;
    });
    return (state?.messages ?? 0) > 0;
  }

  /**
   * Resolves once the messages of the tasks passed in so far have left this process, or after SENT_MS. The process may
   * then be frozen or exit without delaying them. It does not wait for confirms, which take several times as long as a
   * submission, nor for the end of an outage. Never rejects.
   */
  async sent(): Promise<void> {
    const { bus, clock } = this.#deps;
    if (bus.hasUnwritten === undefined) return;
    if (bus.state === 'connecting') await bus.reconnected?.();
    const deadline = clock.monotonic() + SENT_MS;
    // Socket writes are gathered until the end of the tick.
    await nextTurn();
    const hasUnsent = (): boolean => this.#postponed > 0 || bus.hasUnwritten!();
    while (bus.state === 'ready' && hasUnsent() && !this.#stopped && clock.monotonic() < deadline)
      await sleep(clock, SENT_POLL_MS);
  }

  /** Resolves once every task passed in so far has been confirmed or abandoned. */
  async flushed(): Promise<void> {
    if (this.#inFlight > 0) await new Promise<void>((resolve) => this.#idle.push(resolve));
    await this.#confirmations.flush();
  }

  /** The manager's service that publishes what other processes failed to publish. */
  relay(deferred: Deferrals, pending?: PendingWork): Service {
    const outlet: RelayOutlet = {
      confirmations: this.#confirmations,
      isSending: (task) => this.#relaying.has(task.id) || this.#confirmations.has(task),
      isFull: () => this.#waiting.length > 0,
      send: (tasks) => this.dispatch(tasks, LAST_TRY),
    };
    return relay(this.#deps, outlet, deferred, pending);
  }

  /** Whether the store may assign tasks to agents with free slots. CloudEvents consumers expect all tasks in queues. */
  get assigns(): boolean {
    return !this.#deps.cloudEvents && !this.#stopped;
  }

  stop(): void {
    this.#deps.assigned.stop();
    this.#stopped = true;
    this.#inFlight -= this.#waiting.splice(0).length;
    this.#confirmations.stop();
  }
}

/**
 * The AMQP message of a ready task. All headers are scalars, and those with a default value are left out, because each
 * header costs the broker about 3 us (docs/internals/adr/0006).
 */
function taskMessageOf(
  task: ReadyTask,
  exchange: string,
  routingKey: string,
  cloudEvents: boolean,
  copy?: number,
): OutgoingMessage {
  const headers: Record<string, HeaderValue> = { traceparent: task.traceparent, [STORED_HEADER]: true };
  if (task.attempt > 1) headers['x-muster-attempt'] = task.attempt;
  if (task.deaths !== undefined) headers['x-muster-deaths'] = task.deaths;
  if (copy !== undefined) headers[COPY_HEADER] = copy;
  if (task.hops > 0) {
    headers['x-muster-hops'] = task.hops;
    headers['x-muster-root'] = task.root;
  }
  const key = taskKey(task.capability, task.priority);
  if (routingKey !== key) {
    // An inbox holds all priority classes. If it is deleted, these headers route its messages back to the queue of
    // their capability and class.
    headers['x-muster-key'] = key;
    headers['x-muster-priority'] = PRIORITIES[task.priority];
  }
  if (cloudEvents) {
    headers.cloudEvents_specversion = '1.0';
    headers.cloudEvents_id = task.id;
    headers.cloudEvents_type = 'muster.task.ready';
    headers.cloudEvents_source = '/muster';
  }
  const message = {
    exchange,
    routingKey,
    body: Buffer.from(task.body),
    messageId: task.id,
    correlationId: splitTaskId(task.id).run,
    type: 'task',
    appId: 'muster',
    contentType: 'application/json',
    headers,
  };
  return task.reply === undefined ? message : withRequest(message, task.reply);
}
