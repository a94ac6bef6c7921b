// A message that waits in a busy agent is hidden from idle ones, but fetching messages one by one is slow. So this
// source produces work from the agent's queues in RabbitMQ in one of two modes (docs/internals/adr/0018):
//   pull  Fetches one message for each free slot, in one step. An empty queue is watched instead of polled.
//   push  Consumes from every queue with a prefetch. For short tasks, where a round trip for each would cost too much.
//
// The inbox is always consumed: the tasks that find no slot move to the agent's list, which orders them by class.
//
// Pull mode has no permanent consumer with a prefetch of the slots: each task from another queue would leave a surplus
// message here, and lowering a prefetch means cancelling the consumer.

import { type FailureEmitter, reportFailure } from '../../../base/async/service.js';
import { waitForAll } from '../../../base/async/wait-for-all.js';
import type { Delivery } from '../../../base/bus/port.js';
import { addCount } from '../../../base/counts.js';
import type { PriorityClass } from '../../../base/priority.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Batch } from '../../queue/deliver/task-queues.js';
import type { LazyQueues } from './lazy-queues.js';
import { LocalWork } from './local-tasks.js';
import type { QueueAccess } from './queue-access.js';
import { QueueConsumer } from './queue-consumer.js';
import { classInInbox, classOf, type Source } from './round-robin.js';
import type { Scheduler } from './scheduler.js';

/**
 * Limits a fetch, so that its first tasks start early, and so that an urgent task does not wait for the whole of a
 * large one.
 */
const MAX_FETCH = 128;
/** While slots are being filled, an empty result is trusted for this long. Then the queue is watched. */
const TRUST_EMPTY_MS = 100;
/** A fetch continues without a queue that has not responded within this time, such as one that is electing a leader. */
const SLOW_MS = 500;
const FAILED_QUEUE_PAUSE_MS = 1000;
const NO_MESSAGES: Batch = { deliveries: [], remaining: 0 };

export interface QueueSourceDeps {
  readonly queues: QueueAccess;
  readonly sources: readonly Source[];
  /** Unset if all queues exist. */
  readonly lazy: LazyQueues | undefined;
  readonly scheduler: Scheduler;
  readonly clock: Clock;
  readonly emitter: FailureEmitter;
  readonly maxPayload: number;
  readonly onWork: (work: LocalWork) => void;
  /** Called when update() has something to do, although the scheduler has not changed. */
  readonly onChange: () => void;
}

type QueueState =
  /** Must be inspected. */
  | 'unknown'
  | 'inspecting'
  /** Held `depth` messages when last read. */
  | 'backlog'
  /** Held none at `readAt`. */
  | 'empty'
  /** A consumer receives its next message. */
  | 'consumed'
  /** Paused, stopped, or not declared yet. */
  | 'off'
  /** Skipped until it responds to a fetch or an inspection. */
  | 'slow'
  /** Skipped until the next retry. */
  | 'failed';

interface Queue extends Source {
  readonly consumer: QueueConsumer;
  state: QueueState;
  depth: number;
  readAt: number;
  /** The messages of its last fetch arrived late. */
  wasLate: boolean;
}

interface Plan {
  /** How many messages to fetch from each queue; never more in total than there are free slots. */
  readonly counts: Map<Queue, number>;
  /** The plan ends at this class, which has a queue of unknown depth and may need all remaining slots. */
  readonly blockedBy?: PriorityClass;
}

export class QueueSource {
  readonly #deps: QueueSourceDeps;
  readonly #all: readonly Queue[];
  readonly #shared: readonly Queue[];
  readonly #byClass: readonly (readonly Queue[])[];
  /** By class: the index of the queue whose turn is next. */
  readonly #turns = [0, 0, 0, 0];
  /** undefined until start(). */
  #mode: 'pull' | 'push' | undefined;
  #isFetching = false;
  #isFetchDue = false;
  #cancelRetry: Cancel | undefined;

  constructor(deps: QueueSourceDeps) {
    this.#deps = deps;
    this.#all = deps.sources.map((source) => {
      const consumer = new QueueConsumer(deps.queues, source.queue, (delivery) => this.#onDelivery(queue, delivery));
      const queue: Queue = { ...source, consumer, state: 'off', depth: 0, readAt: 0, wasLate: false };
      return queue;
    });
    this.#shared = this.#all.filter((queue) => !isInbox(queue));
    this.#byClass = [0, 1, 2, 3].map((priority) => this.#shared.filter((queue) => queue.priority === priority));
  }

  /** In push mode, rejects if the broker does not accept the consumers. */
  async start(): Promise<void> {
    this.#mode = this.#deps.scheduler.mode;
    await waitForAll(this.configure());
  }

  /** Resolves once all consumers that were cancelled have stopped. */
  async settled(): Promise<void> {
    await Promise.all(this.#all.map(({ consumer }) => consumer.settled));
  }

  /**
   * Follows the scheduler's mode and accepted capabilities. Returns the changes in progress, whose failures are handled
   * here.
   */
  configure(): Promise<void>[] {
    if (this.#mode === undefined) return [];
    const { scheduler, lazy } = this.#deps;
    const hasSwitched = this.#mode !== scheduler.mode;
    this.#mode = scheduler.mode;
    // The surplus has the next message here when a slot becomes free. Its limit bounds what is withheld from idle
    // agents.
    const prefetch = Math.max(4, scheduler.capacity + scheduler.pushSurplus);
    const changes = this.#all.flatMap((queue) => {
      if (!scheduler.accepts(queue.capability) || lazy?.isMissing(queue.queue)) return this.#set(queue, 'off') ?? [];
      if (queue.state === 'failed') return [];
      if (isInbox(queue)) {
        const change = this.#set(queue, 'consumed', Math.max(prefetch, MAX_FETCH));
        return (this.#mode === 'push' && change) || [];
      }
      if (this.#mode === 'push') return this.#set(queue, 'consumed', prefetch) ?? [];
      return (hasSwitched || queue.state === 'off' ? this.#set(queue, 'unknown') : undefined) ?? [];
    });
    if (scheduler.isStopped) {
      this.#cancelRetry?.();
      this.#cancelRetry = undefined;
    }
    this.#reportBacklog();
    return changes;
  }

  /**
   * In pull mode, fetches for the free slots and decides which queues to watch. Call it after the scheduler has filled
   * the slots.
   */
  update(): void {
    if (this.#mode !== 'pull') return;
    const { scheduler } = this.#deps;
    const { openClasses, expectsFreeSlot } = scheduler;
    for (const queue of this.#shared) {
      if (openClasses[queue.priority] || (queue.state !== 'empty' && queue.state !== 'consumed')) continue;
      if (expectsFreeSlot) this.#watch(queue);
      // A consumer would take a message that this agent cannot start soon.
      else this.#set(queue, 'unknown');
    }
    // A changed backlog may let buffered work start. update() is called again after that.
    if (!this.#reportBacklog()) this.#fetchForSlots();
  }

  /** Call it when a handler has ended. Handlers that end together share one fetch. */
  fetchSoon(): void {
    if (this.#isFetchDue) return;
    this.#isFetchDue = true;
    this.#deps.clock.after(0, () => {
      this.#isFetchDue = false;
      this.#fetchForSlots();
    });
  }

  /** In pull mode, fetches for the slots that are free or about to be. One fetch runs at a time. */
  #fetchForSlots(): void {
    if (this.#mode !== 'pull' || this.#isFetching) return;
    const { counts, blockedBy } = this.#plan();
    if (blockedBy !== undefined) {
      const { openClasses } = this.#deps.scheduler;
      const unknown = this.#all.filter(
        ({ state, priority }) => state === 'unknown' && (priority === blockedBy || openClasses[priority]),
      );
      this.#inspect(unknown);
    }
    if (counts.size > 0) this.#fetch(counts);
    else if (blockedBy === undefined) for (const queue of this.#all) if (queue.state === 'empty') this.#watch(queue);
  }

  /** Resolves once the message can be returned to its queue without coming straight back. */
  prepareReturn({ message }: Delivery): Promise<void> {
    const queue = this.#all.find((one) => one.queue === message.queue)!;
    const isFetched = this.#mode === 'pull' && !isInbox(queue);
    if (isFetched && queue.state !== 'off' && queue.state !== 'failed' && queue.state !== 'slow') {
      queue.depth = queue.state === 'backlog' ? queue.depth + 1 : 1;
      this.#set(queue, 'backlog');
      this.#reportBacklog();
    }
    return queue.consumer.settled;
  }

  #set(queue: Queue, state: QueueState, prefetch = 0): Promise<void> | undefined {
    queue.state = state;
    const change = queue.consumer.setPrefetch(prefetch);
    change?.catch((error) => this.#fail(queue, error));
    return change;
  }

  #watch(queue: Queue): void {
    this.#set(queue, 'consumed', 1);
  }

  #reportBacklog(): boolean {
    return this.#deps.scheduler.setBacklog(this.#byClass.map((queues) => queues.some(mayHaveMessages)));
  }

  #onDelivery(queue: Queue, delivery: Delivery): void {
    if (this.#mode === 'pull' && queue.state === 'consumed' && !isInbox(queue)) this.#set(queue, 'unknown');
    this.#emit(queue, delivery);
    if (this.#mode === 'pull') this.#reportBacklog();
  }

  #emit(queue: Queue, delivery: Delivery, isOverdue = false): void {
    const work = LocalWork.ofMessage(delivery, this.#classOf(queue, delivery, isOverdue), queue.capability);
    work.isOverdue = isOverdue;
    this.#deps.onWork(work);
  }

  #classOf(queue: Queue, delivery: Delivery, isOverdue: boolean): PriorityClass {
    if (isInbox(queue)) return classInInbox(delivery, this.#deps.maxPayload);
    if (this.#mode === 'push') return classOf(delivery);
    // A fetched message must get the slot that it was fetched for. So must an overdue one, unless another queue with a
    // backlog has kept the turn of its class.
    const hasLostTurn = isOverdue && !this.#byClass[queue.priority]!.some(({ state }) => state === 'backlog');
    return Math.min(classOf(delivery), queue.priority, hasLostTurn ? 1 : 3) as PriorityClass;
  }

  #plan(): Plan {
    const { scheduler } = this.#deps;
    const counts = new Map<Queue, number>();
    const isUncertain = this.#byClass.map((queues) => queues.some(hasUnknownDepth));
    const hasMore = (queue: Queue): boolean => queue.state === 'backlog' && (counts.get(queue) ?? 0) < queue.depth;
    let left = MAX_FETCH;
    for (const priority of scheduler.demand()) {
      if (isUncertain[priority]) return { counts, blockedBy: priority };
      const queue = this.#nextInTurn(priority, hasMore);
      if (queue === undefined) break;
      addCount(counts, queue);
      if (--left === 0) break;
    }
    return { counts };
  }

  /** Within a class, capabilities take turns. */
  #nextInTurn(priority: PriorityClass, isEligible: (queue: Queue) => boolean): Queue | undefined {
    const queues = this.#byClass[priority]!;
    for (let i = 0; i < queues.length; i++) {
      const index = (this.#turns[priority]! + i) % queues.length;
      if (!isEligible(queues[index]!)) continue;
      this.#turns[priority] = index + 1;
      return queues[index];
    }
    return undefined;
  }

  #fetch(plan: ReadonlyMap<Queue, number>): void {
    const { clock, onChange } = this.#deps;
    const batches = new Map<Queue, Batch>();
    let isFinished = false;
    const finish = (): void => {
      isFinished = true;
      cancelTimeout();
      for (const queue of plan.keys()) if (!batches.has(queue) && mayHaveMessages(queue)) queue.state = 'slow';
      this.#receive(batches);
      this.#isFetching = false;
      onChange();
    };
    const onBatch = (queue: Queue, batch: Batch): void => {
      if (isFinished) this.#receiveLate(queue, batch);
      else {
        queue.wasLate = false;
        if (batches.set(queue, batch).size === plan.size) finish();
      }
    };
    this.#isFetching = true;
    const cancelTimeout = clock.after(SLOW_MS, finish);
    for (const [queue, count] of plan) void this.#take(queue, count).then((batch) => onBatch(queue, batch));
  }

  #take(queue: Queue, count: number): Promise<Batch> {
    return this.#deps.queues.take(queue.queue, count, queue.depth).catch((error) => {
      this.#fail(queue, error);
      return NO_MESSAGES;
    });
  }

  /**
   * Other queues may have got the slots meanwhile, so the messages are returned. A queue that is always slow would
   * starve that way. If it is late again and no other agent has taken the returned message, that message stays.
   */
  #receiveLate(queue: Queue, batch: Batch): void {
    const [first] = batch.deliveries;
    const isOverdue = queue.wasLate && first?.message.redelivered === true;
    queue.wasLate = first !== undefined;
    this.#receive(new Map([[queue, batch]]), isOverdue ? first : undefined);
    this.#deps.onChange();
  }

  /** Each result is applied when it arrives, so a slow queue delays only the turns of its own class. */
  #inspect(unknown: readonly Queue[]): void {
    if (unknown.length === 0) return;
    const { queues, clock, onChange } = this.#deps;
    const pending = new Set(unknown);
    const cancelTimeout = clock.after(SLOW_MS, () => {
      for (const queue of pending) if (queue.state === 'inspecting') queue.state = 'slow';
      onChange();
    });
    for (const queue of unknown) {
      queue.state = 'inspecting';
      void queues
        .isEmpty(queue.queue)
        .catch((error) => this.#fail(queue, error))
        .then((isEmpty) => {
          pending.delete(queue);
          if (pending.size === 0) cancelTimeout();
          // RabbitMQ reports an unresponsive queue as empty. Read it instead, without making a slot wait for it.
          if (queue.state === 'slow' && isEmpty)
            void this.#take(queue, 1).then((late) => this.#receiveLate(queue, late));
          // Only one message is fetched at first: it shows the depth.
          else if (queue.state === 'slow' || queue.state === 'inspecting') this.#setDepth(queue, isEmpty ? 0 : 1);
          onChange();
        });
    }
  }

  #setDepth(queue: Queue, depth: number): void {
    queue.state = depth > 0 ? 'backlog' : 'empty';
    queue.depth = depth;
    queue.readAt = this.#deps.clock.monotonic();
  }

  #receive(batches: ReadonlyMap<Queue, Batch>, overdue?: Delivery): void {
    let hasMessages = false;
    // The messages go first: once the scheduler learns that their class has no backlog, it gives their slots to other
    // classes.
    for (const [queue, { deliveries }] of batches) {
      hasMessages ||= deliveries.length > 0;
      for (const delivery of deliveries) this.#emit(queue, delivery, delivery === overdue);
    }
    const now = this.#deps.clock.monotonic();
    for (const [queue, { remaining }] of batches) {
      if (!mayHaveMessages(queue) && queue.state !== 'slow') continue;
      this.#setDepth(queue, remaining);
    }
    if (!hasMessages) return;
    for (const queue of this.#all)
      if (queue.state === 'empty' && now - queue.readAt > TRUST_EMPTY_MS) this.#watch(queue);
  }

  /**
   * A failing queue does not hold up the others. An outage fails all of them, so only the first failure before each
   * retry is reported.
   */
  #fail(queue: Queue, error: unknown): void {
    const { emitter, clock, onChange } = this.#deps;
    if (queue.state === 'off') return;
    this.#deps.lazy?.failed(queue.queue);
    this.#set(queue, 'failed');
    this.#reportBacklog();
    if (this.#cancelRetry !== undefined) return;
    reportFailure(emitter, 'intake', error);
    this.#cancelRetry = clock.after(FAILED_QUEUE_PAUSE_MS, () => {
      this.#cancelRetry = undefined;
      for (const failed of this.#all) if (failed.state === 'failed') failed.state = 'off';
      this.configure();
      onChange();
    });
  }
}

const isInbox = ({ capability }: Queue): boolean => capability === undefined;
const hasUnknownDepth = ({ state }: Queue): boolean => state === 'unknown' || state === 'inspecting';
const mayHaveMessages = (queue: Queue): boolean => queue.state === 'backlog' || hasUnknownDepth(queue);
