// Keeps an agent's broadcasts while it reconnects. The mailbox goes with its connection, so a second queue gets a copy of
// each broadcast. That queue is on one node of the broker, and the mailbox still works while that node is down.
//
// Invariant: of the two copies of a broadcast, the first to arrive runs. If the agent may get neither, it reports that.
import { hash } from 'node:crypto';
import { inBackground, reportFailure } from '../../../base/async/service.js';
import { COPY_HEADER, requestKey } from '../../../base/bus/names.js';
import type { IncomingMessage, Subscription, Topology } from '../../../base/bus/port.js';
import { exchangeName, KEPT_BROADCASTS_LIMITS, keptBroadcastsTopology } from '../../../base/bus/topology.js';
import { Cache } from '../../../base/cache.js';
import { propertyOf } from '../../../base/errors/record.js';
import { agentOf } from '../../../base/instances.js';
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
  /** A binding that the bus does not restore, so a queue that it has declared again lacks it. */
  readonly #witness: Topology['bindings'][number];
  /** What has arrived since an outage began, until the probe shows that the queue's backlog has ended. */
  #backlog: { messages: number; bytes: number; report(): void } | undefined;
  #consumer: Subscription | undefined;
  #offState: Cancel | undefined;

  constructor(instance: CoreInstance) {
    const { config, id, ports } = instance;
    this.#instance = instance;
    this.#topology = keptBroadcastsTopology(config.MUSTER_PREFIX, id, config.MUSTER_LEASE_MS + RECONNECT_MS);
    this.#queue = this.#topology.queues[0]!.name;
    // An agent's login may bind only keys that look like the name of one of its instances.
    const routingKey = requestKey(`${agentOf(id)}-${hash('sha256', id).slice(0, 6)}`);
    this.#witness = { exchange: exchangeName(config.MUSTER_PREFIX, 'request'), queue: this.#queue, routingKey };
    this.#seen = new Cache(ports.clock, SEEN);
  }

  async start(agent: string): Promise<void> {
    const { ports, mailbox, emitter } = this.#instance;
    this.#offState = this.#reportOutages(agent);
    try {
      await ports.bus.declare(this.#topology);
      await this.#bindWitness();
      this.#consumer = await ports.bus.consume(this.#queue, { prefetch: PREFETCH }, (delivery) => {
        this.#count(delivery.message);
        mailbox.receiveCopy(delivery.message);
        delivery.ack();
      });
    } catch (error) {
      if (propertyOf(error, 'code') !== 'BROKER_REFUSED') throw error;
      // A user with permissions of its own may lack this queue, and still gets broadcasts while it is connected.
      reportFailure(emitter, 'keep broadcasts', error);
    }
  }

  #bindWitness(): Promise<void> {
    return this.#instance.ports.bus.declare({ ...this.#topology, bindings: [this.#witness] }, 'once');
  }

  /** Reports an outage once, if it has outlasted the lease, or if the queue was lost or full. */
  #reportOutages(agent: string): Cancel {
    const { ports, config, losses, emitter } = this.#instance;
    let outage: { readonly since: number; report(): void } | undefined;
    return ports.bus.onState((state) => {
      if (state === 'connecting' && outage === undefined) {
        let isReported = false;
        const report = (): void => {
          if (!isReported) losses.add({ kind: 'broadcast', name: '*', reason: 'disconnected', agent });
          isReported = true;
        };
        outage = { since: ports.clock.monotonic(), report };
        this.#backlog = { messages: 0, bytes: 0, report };
      }
      if (state !== 'ready' || outage === undefined) return;
      if (ports.clock.monotonic() - outage.since > config.MUSTER_LEASE_MS) outage.report();
      inBackground(emitter, 'keep broadcasts', this.#probe(outage.report));
      outage = undefined;
    });
  }

  async #probe(onLost: () => void): Promise<void> {
    if (this.#consumer === undefined) return onLost();
    const { exchange, routingKey } = this.#witness;
    try {
      await this.#instance.ports.bus.publish({ exchange, routingKey, body: Buffer.from('{}'), type: 'control' });
    } catch {
      // Any failure leaves open whether the queue has survived.
      if (this.#consumer === undefined) return;
      onLost();
      await this.#bindWitness();
    }
  }

  /** A full queue drops its oldest broadcasts without notice. */
  #count({ routingKey, body }: IncomingMessage): void {
    if (routingKey === this.#witness.routingKey) this.#backlog = undefined;
    const backlog = this.#backlog;
    if (backlog === undefined) return;
    backlog.messages += 1;
    backlog.bytes += body.length;
    // The probe itself takes a place, and a dropped broadcast may have had the greatest size.
    const { messages, bytes } = KEPT_BROADCASTS_LIMITS;
    if (backlog.messages + 1 >= messages || backlog.bytes + this.#instance.config.MUSTER_MAX_PAYLOAD > bytes)
      backlog.report();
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
    const consumer = this.#consumer;
    this.#consumer = undefined;
    await consumer?.cancel();
    if (consumer !== undefined && bus.state === 'ready') await bus.removeQueue(this.#queue);
  }
}
