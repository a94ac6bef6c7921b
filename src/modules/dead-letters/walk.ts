// Passes every message in a queue to a visitor, and removes only those that the visitor takes.
//
// AMQP cannot browse a queue, so messages are consumed, held unacked, and requeued at the end. The end is detected from
// the broker's counts and not from a pause, because a busy broker also pauses:
// 1. get() reports the number of ready messages behind the one it returns. A subscription then consumes exactly that
// many, a few hundred at a time. Once they have arrived, none is in flight.
// 2. When get() finds nothing, the consumer count shows who holds messages. If only this walk does, it has seen them
// all. If another process is reading the queue, or the connection is lost, the walk requeues everything and restarts.

import type { Delivery, IncomingMessage, PulledDelivery, Subscription } from '../../base/bus/port.js';
import { sleep } from '../../base/time/clock.js';
import type { CorePorts } from '../../core/instance.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { readLetter } from '../../core/queue/dead-letters/letter.js';

/** Limits for one batch: messages, and bytes of their bodies, estimated from the largest one so far. */
const BATCH = 250;
const MAX_BYTES = 16 * 1024 * 1024;
/** How long a walk keeps waiting for other consumers and restarting. */
const MAX_WAIT_MS = 15_000;
/** Pause between checks for other consumers. Jitter of up to 100% keeps two walks from blocking each other forever. */
const CHECK_MS = 100;
/** How many times to check who holds the last messages: this walk's acks may not have reached the broker yet. */
const MAX_CHECKS = 10;
/**
 * If ready messages do not arrive within this time, another consumer has removed them. The walk restarts with new
 * counts.
 */
const STALLED_MS = 5000;

export interface QueuedLetter {
  readonly letter: DeadLetter;
  readonly message: IncomingMessage;
}

/** `take`: for each message, whether to remove it. `enough`: end the walk. */
export interface VisitResult {
  readonly take: readonly boolean[];
  readonly enough?: boolean;
}

export type WalkDeps = Pick<CorePorts, 'bus' | 'clock' | 'random'>;

export interface WalkOptions {
  readonly signal?: AbortSignal | undefined;
  /** Called when the walk restarts. Messages already visited will be visited again. */
  readonly onRestart?: () => void;
  /** How long to try to see the whole queue while other processes read it. Default 15 s. 0: try once. */
  readonly maxWaitMs?: number | undefined;
}

export interface WalkResult {
  /** Number of messages visited. */
  readonly seen: number;
  /**
   * Whether every message was visited. False if the visitor or the signal ended the walk, or other consumers held
   * messages.
   */
  readonly isWhole: boolean;
}

export type Visit = (some: readonly QueuedLetter[]) => Promise<VisitResult>;

/**
 * Visits the messages of a queue, a few hundred at a time. A missing queue counts as empty. Rejects if the broker is
 * unavailable.
 */
export async function walkQueue(
  deps: WalkDeps,
  queue: string,
  visit: Visit,
  { signal, onRestart, maxWaitMs = MAX_WAIT_MS }: WalkOptions = {},
): Promise<WalkResult> {
  const { bus, clock } = deps;
  const until = clock.monotonic() + maxWaitMs;
  const mayWait = (): boolean => signal?.aborted !== true && clock.monotonic() < until;
  for (;;) {
    let state = await bus.inspect(queue);
    while (state !== undefined && state.consumers > 0 && mayWait()) {
      await pause(deps, CHECK_MS);
      state = await bus.inspect(queue);
    }
    if (state === undefined) return { seen: 0, isWhole: true };
    const pass = new Pass(deps, queue, visit, signal);
    const end = await pass.run();
    if (end !== 'disturbed' || !mayWait()) return { seen: pass.seen, isWhole: end === 'whole' };
    onRestart?.();
    await pause(deps, CHECK_MS);
  }
}

function pause({ clock, random }: Pick<WalkDeps, 'clock' | 'random'>, ms: number): Promise<void> {
  return sleep(clock, ms * (1 + random()));
}

/** Messages that arrived together. */
interface Batch {
  readonly deliveries: readonly Delivery[];
  /** Delivered by the subscription, whose prefetch limit counts every message not yet acked or requeued. */
  readonly isPushed: boolean;
}

/** One pass through the queue, from its first message to its last. */
class Pass {
  seen = 0;
  readonly #deps: WalkDeps;
  readonly #queue: string;
  readonly #visit: Visit;
  readonly #signal: AbortSignal | undefined;
  readonly #held: Delivery[] = [];
  /** One delivery per channel. If it is lost, so are all other deliveries on that channel. */
  readonly #oneOfEachChannel: Delivery[] = [];
  #subscription: Subscription | undefined;
  #arrived: Delivery[] = [];
  #isOver = false;
  #wake: (() => void) | undefined;
  #wanted = 0;
  /** The number of ready messages that the broker reported. */
  #readyInQueue = 0;
  /** The number of held deliveries that came from the subscription. */
  #pushed = 0;
  /**
   * The broker counts each get() and each prefetch as a consumer while it has unacked messages. #holders is the current
   * count, and #everHolders the total so far.
   */
  #holders = 0;
  #everHolders = 0;
  #largest = 1;

  constructor(deps: WalkDeps, queue: string, visit: Visit, signal: AbortSignal | undefined) {
    this.#deps = deps;
    this.#queue = queue;
    this.#visit = visit;
    this.#signal = signal;
  }

  async run(): Promise<'whole' | 'enough' | 'disturbed'> {
    try {
      while (!this.#isBroken) {
        const batch = await this.#next();
        if (batch === undefined) return 'disturbed';
        if (batch.deliveries.length > 0) {
          if (await this.#visitBatch(batch)) return 'enough';
          continue;
        }
        const end = await this.#checkEnd();
        if (end !== 'more') return end;
      }
      return 'disturbed';
    } finally {
      this.#isOver = true;
      await this.#subscription?.cancel();
      for (const delivery of [...this.#held, ...this.#arrived]) delivery.requeue();
    }
  }

  get #isBroken(): boolean {
    return this.#signal?.aborted === true || this.#oneOfEachChannel.some(({ lost }) => lost);
  }

  /** The next messages. Empty: none was ready. undefined: ready messages did not arrive. */
  async #next(): Promise<Batch | undefined> {
    if (this.#arrived.length > 0) return { deliveries: this.#arrived.splice(0), isPushed: false };
    if (this.#readyInQueue === 0) {
      const pulled: PulledDelivery | undefined = await this.#deps.bus.get(this.#queue);
      if (pulled === undefined) return { deliveries: [], isPushed: false };
      this.#readyInQueue = pulled.behind;
      this.#everHolders += 1;
      this.#oneOfEachChannel.push(pulled);
      return { deliveries: [pulled], isPushed: false };
    }
    const count = Math.min(this.#readyInQueue, BATCH, Math.max(1, Math.floor(MAX_BYTES / this.#largest)));
    const deliveries = await this.#take(count);
    this.#readyInQueue -= count;
    return deliveries === undefined ? undefined : { deliveries, isPushed: true };
  }

  /** Takes exactly `count` messages, which must be ready. */
  async #take(count: number): Promise<readonly Delivery[] | undefined> {
    const { bus, clock } = this.#deps;
    this.#wanted = count;
    this.#everHolders += 1;
    if (this.#subscription === undefined)
      this.#subscription = await bus.consume(this.#queue, { prefetch: count }, (delivery) => this.#arrive(delivery));
    else await this.#subscription.setPrefetch(this.#pushed + count);
    for (let [had, since] = [0, clock.monotonic()]; this.#arrived.length < count;) {
      await this.#waitForArrivals();
      if (this.#isBroken) return undefined;
      if (this.#arrived.length > had) [had, since] = [this.#arrived.length, clock.monotonic()];
      else if (clock.monotonic() - since >= STALLED_MS || (await this.#isShared())) return undefined;
    }
    // Must precede any ack, or the broker would deliver more messages.
    await this.#subscription.setPrefetch(0);
    const deliveries = this.#arrived.splice(0);
    if (this.#pushed === 0) this.#oneOfEachChannel.push(deliveries[0]!);
    this.#pushed += deliveries.length;
    return deliveries;
  }

  #arrive(delivery: Delivery): void {
    if (this.#isOver) {
      delivery.requeue();
      return;
    }
    this.#arrived.push(delivery);
    if (this.#arrived.length >= this.#wanted) this.#wake?.();
  }

  /** Resolves when all wanted messages have arrived, or after a short wait. */
  async #waitForArrivals(): Promise<void> {
    const { clock, random } = this.#deps;
    await new Promise<void>((resolve) => {
      const cancel = clock.after(CHECK_MS * (1 + random()), resolve);
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
    this.#wake = undefined;
  }

  async #isShared(): Promise<boolean> {
    return ((await this.#deps.bus.inspect(this.#queue))?.consumers ?? 0) > this.#everHolders;
  }

  /** Visits a batch, acks the messages that the visitor takes, and holds the rest. Resolves to true to end the walk. */
  async #visitBatch({ deliveries, isPushed }: Batch): Promise<boolean> {
    const held = this.#held;
    const before = held.length;
    // If the visitor fails, they are requeued with the others.
    held.push(...deliveries);
    const { take, enough } = await this.#visit(
      deliveries.map(({ message }) => ({ message, letter: readLetter(message, this.#queue) })),
    );
    held.length = before;
    deliveries.forEach((delivery, i) => {
      this.#largest = Math.max(this.#largest, delivery.message.body.length);
      if (take[i] === true) delivery.ack();
      else {
        delivery.lighten();
        held.push(delivery);
      }
    });
    this.seen += deliveries.length;
    const kept = held.length - before;
    if (kept > 0) this.#holders += 1;
    if (isPushed) this.#pushed -= deliveries.length - kept;
    return enough === true;
  }

  /** Called when no message is ready: checks whether this walk has seen all messages. */
  async #checkEnd(): Promise<'whole' | 'more' | 'disturbed'> {
    const { bus } = this.#deps;
    // RabbitMQ reports 0 messages and 0 consumers for an unresponsive queue. With a consumer attached, a valid response
    // has at least one.
    const own = this.#holders > 0 ? undefined : await bus.consume(this.#queue, { prefetch: 1 }, (d) => this.#arrive(d));
    try {
      for (let checks = 0; checks < MAX_CHECKS && !this.#isBroken; checks++) {
        const state = await bus.inspect(this.#queue);
        if (this.#arrived.length > 0 || (state?.messages ?? 0) > 0) return 'more';
        if (state === undefined || state.consumers === Math.max(1, this.#holders)) return 'whole';
        await pause(this.#deps, CHECK_MS);
      }
      return 'disturbed';
    } finally {
      await own?.cancel();
    }
  }
}
