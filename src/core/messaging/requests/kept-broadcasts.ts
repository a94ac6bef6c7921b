// Keeps an agent's broadcasts while it reconnects. The mailbox goes with its connection, so a second queue gets a copy of
// each broadcast. That queue is on one node of the broker, and the mailbox still works while that node is down.
//
// Invariant: of the two copies of a broadcast, the first to arrive runs.
import { reportFailure } from '../../../base/async/service.js';
import { COPY_HEADER } from '../../../base/bus/names.js';
import type { IncomingMessage, Subscription, Topology } from '../../../base/bus/port.js';
import { keptBroadcastsTopology } from '../../../base/bus/topology.js';
import { Cache } from '../../../base/cache.js';
import { propertyOf } from '../../../base/errors/record.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';

const PREFETCH = 100;
/** Added to the lease: the longest pause between attempts to connect, and the timeout of one. */
const RECONNECT_MS = 15_000;
/** About 35,000 broadcasts, which is more than either queue can be ahead of the other. */
const SEEN = { maxBytes: 8 * 1024 * 1024, maxAgeMs: 3_600_000 };

export class KeptBroadcasts {
  readonly #instance: CoreInstance;
  readonly #topology: Topology;
  readonly #queue: string;
  /** By event id: the copies from each queue. Counted, because other programs may give all broadcasts one id. */
  readonly #seen: Cache<{ mailbox: number; kept: number }>;
  #consumer: Subscription | undefined;
  #offState: Cancel | undefined;

  constructor(instance: CoreInstance) {
    const { config, id, ports } = instance;
    this.#instance = instance;
    this.#topology = keptBroadcastsTopology(config.MUSTER_PREFIX, id, config.MUSTER_LEASE_MS + RECONNECT_MS);
    this.#queue = this.#topology.queues[0]!.name;
    this.#seen = new Cache(ports.clock, SEEN);
  }

  async start(agent: string): Promise<void> {
    const { ports, mailbox, emitter } = this.#instance;
    this.#offState = this.#reportOutages(agent);
    try {
      await ports.bus.declare(this.#topology);
      this.#consumer = await ports.bus.consume(this.#queue, { prefetch: PREFETCH }, (delivery) => {
        mailbox.receiveCopy(delivery.message);
        delivery.ack();
      });
    } catch (error) {
      if (propertyOf(error, 'code') !== 'BROKER_REFUSED') throw error;
      // A user with permissions of its own may lack this queue, and still gets broadcasts while it is connected.
      reportFailure(emitter, 'keep broadcasts', error);
    }
  }

  /** After the lease, the queue may have expired with its broadcasts. */
  #reportOutages(agent: string): Cancel {
    const { ports, config, losses } = this.#instance;
    let lostAt: number | undefined;
    return ports.bus.onState((state) => {
      const now = ports.clock.monotonic();
      if (state === 'connecting') lostAt ??= now;
      if (state !== 'ready' || lostAt === undefined) return;
      if (now - lostAt > config.MUSTER_LEASE_MS)
        losses.add({ kind: 'broadcast', name: '*', reason: 'disconnected', agent });
      lostAt = undefined;
    });
  }

  isFirstCopy(id: string, { queue, redelivered, headers }: IncomingMessage): boolean {
    const seen = this.#seen.get(id);
    if (seen !== undefined && (redelivered || COPY_HEADER in headers)) return false;
    const copies = seen ?? { mailbox: 0, kept: 0 };
    if (seen === undefined) this.#seen.set(id, copies, 0);
    return queue === this.#queue ? ++copies.kept > copies.mailbox : ++copies.mailbox > copies.kept;
  }

  /** While the broker is unavailable, the queue is left to expire. */
  async stop(): Promise<void> {
    const { bus } = this.#instance.ports;
    this.#offState?.();
    bus.forget(this.#topology);
    await this.#consumer?.cancel();
    if (this.#consumer !== undefined && bus.state === 'ready') await bus.removeQueue(this.#queue);
  }
}
