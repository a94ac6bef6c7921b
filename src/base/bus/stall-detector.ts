// Detects a publishing channel on which a quorum queue has stopped confirming.
//
// The broker numbers the messages from each channel to each quorum queue. If one is lost, as can happen during a leader
// election, the queue ignores all later ones from that channel. RabbitMQ 3.10 resends them only after the next
// election, or 10 s after 32 have accumulated. A new channel starts a new sequence.
//
// Silence alone does not prove this: the broker may be overloaded, or the queue may have no leader, and a new channel
// would then make things worse. So one overdue message is copied to a second channel. The first channel is stalled only
// if the copy is confirmed while the original is not.
import type { InFlightMap } from '../async/in-flight-map.js';
import type { Clock } from '../time/clock.js';
import { markedAsCopy } from './codec.js';
import type { Connection } from './connection.js';
import type { Pending } from './pending.js';

/** Longer than a leader election, and well below the default publish timeout. */
export const STALL_MS = 2000;

export interface StallDetectorDeps {
  readonly connection: Connection;
  readonly clock: Clock;
  /** The unconfirmed messages of the channel by sequence number. */
  readonly inFlight: InFlightMap<number, Pending>;
  /** Called with the message whose copy the queue has accepted. */
  readonly onStalled: (copied: Pending) => void;
}

function firstOf(inFlight: InFlightMap<number, Pending>): Pending | undefined {
  const [first] = inFlight.values();
  return first;
}

export class StallDetector {
  readonly #deps: StallDetectorDeps;
  /** Confirms from other queues prove nothing, so progress means that the oldest message in flight changes. */
  #oldest: Pending | undefined;
  #probeAt = 0;
  #isProbing = false;

  constructor(deps: StallDetectorDeps) {
    this.#deps = deps;
  }

  /** Call it periodically while publishes are pending. */
  check(now: number): void {
    const { connection, clock, inFlight } = this.#deps;
    const oldest = firstOf(inFlight);
    // A connection that is blocked by an alarm is silent for a known reason.
    if (oldest !== this.#oldest || connection.state !== 'ready') {
      this.#oldest = oldest;
      this.#probeAt = now + STALL_MS;
    }
    if (now < this.#probeAt || this.#isProbing) return;
    const overdue = [...inFlight].find(([, { settled, writtenAt }]) => !settled && now - writtenAt >= STALL_MS);
    if (overdue === undefined) return;
    const [sequence, pending] = overdue;
    const isStalled = (): boolean => inFlight.get(sequence) === pending && firstOf(inFlight) === oldest;
    this.#isProbing = true;
    void this.#probe(pending, isStalled)
      // A failed probe proves nothing. The publish reports its own timeout.
      .catch(() => false)
      .then((isAccepted) => {
        this.#isProbing = false;
        this.#probeAt = clock.monotonic() + STALL_MS;
        if (isAccepted && isStalled()) this.#deps.onStalled(pending);
      });
  }

  /** Resolves to whether a queue has accepted a copy of the message on a new channel. */
  async #probe({ message, options }: Pending, isStalled: () => boolean): Promise<boolean> {
    const { connection, clock } = this.#deps;
    const channel = await connection.openChannel('confirm');
    try {
      // The response may have been held up together with the confirms.
      if (!isStalled()) return false;
      const isAccepted = new Promise<boolean>((resolve) => {
        channel.on('return', () => resolve(false));
        const copy = markedAsCopy(options, clock.now());
        channel.publish(message.exchange, message.routingKey, message.body, copy, (error) => resolve(!error));
      });
      return await connection.rpc('basic.publish', isAccepted);
    } finally {
      // Fails if the channel is closed already.
      channel.close().catch(() => {});
    }
  }
}
