// Publishes this process's events to `muster.event` while there are subscribers. The first event of each kind is a
// probe: if no queue is bound, the broker returns it and the kind is muted for two seconds. Other events of that kind
// wait for the result. A new subscriber announces itself with a broadcast, which ends all muting.
// Every event is numbered, even if it is not sent, so that the event feed can detect gaps.
// An event that a durable subscription or a trigger receives goes through confirmed.ts instead.

import type { Bus } from '../../../base/bus/port.js';
import { broadcastAddress, eventKey, exchangeName } from '../../../base/bus/topology.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import { withEventAliases } from '../../../base/wire/events.js';
import type { EmittedName, EmittedRecord } from '../../catalog.js';
import type { Emitter, EventContent } from '../../emitter.js';
import type { ConfirmedEvents } from './confirmed.js';

/** The header that carries an event's sequence number within its source. */
export const EVENT_NUMBER = 'x-muster-number';

const MUTE_MS = 2000;
/** A probe that the broker has not returned within this time is assumed to have a subscriber. */
const PROBE_MS = 100;
/** The maximum number of events of one kind buffered during a probe. Further events are dropped. */
const MAX_WAITING = 1000;
/** Used only for logs and metrics. These events are so frequent that they would push all others out of the feed. */
const LOCAL: ReadonlySet<EmittedName> = new Set([
  'registry.lookup',
  'http.served',
  'loop.failed',
  // A subscriber of all events would receive one for each that it handles.
  'subscription.handled',
  'subscription.gave_up',
  'bus.state',
  'store.state',
]);

/** False for Muster's own events that never reach the broker. */
export const isPublished = (topic: string): boolean => !LOCAL.has(topic as EmittedName);

/** A manager publishes these from the store; see dead-letters/death-event.ts and replies/owed-events.ts. */
const comesFromManager = (record: EmittedRecord, content: EventContent | undefined): boolean =>
  content?.isAnnounced === true ||
  (record.event === 'task.dead' && !record.reason.startsWith('dependency_') && content?.isRetired !== true);

type Listening = 'unknown' | 'probing' | 'yes' | { readonly mutedUntil: number };
interface Kind {
  listening: Listening;
  readonly waiting: EmittedRecord[];
}

interface FeedDeps {
  readonly bus: Pick<Bus, 'state' | 'send' | 'onReturn'>;
  readonly clock: Clock;
  readonly prefix: string;
  readonly eventNames: readonly string[];
  readonly hasAliases?: boolean;
  readonly confirmed?: Pick<ConfirmedEvents, 'has' | 'publish' | 'refresh'>;
}

export class EventFeed {
  readonly #kinds = new Map<string, Kind>();
  readonly #deps: FeedDeps;
  readonly #off: readonly Cancel[];
  #number = 0;
  #wantedAt = Number.NEGATIVE_INFINITY;

  constructor(deps: FeedDeps & { readonly emitter: Emitter }) {
    this.#deps = deps;
    for (const name of deps.eventNames)
      if (isPublished(name)) this.#kinds.set(name, { listening: 'unknown', waiting: [] });
    const exchange = exchangeName(deps.prefix, 'event');
    this.#off = [
      deps.emitter.on(
        (record, content) => {
          if (comesFromManager(record, content)) return;
          this.#forward(deps.hasAliases === true ? withEventAliases(record, content) : record);
        },
        (event) => this.#wants(event),
      ),
      deps.bus.onReturn((message) => {
        if (message.exchange === exchange) this.#mute(message.type as EmittedName);
      }),
    ];
  }

  #wants(event: EmittedName): boolean {
    const listening = this.#kinds.get(event)?.listening;
    if (listening === undefined) return false;
    if (this.#deps.confirmed?.has(event)) return true;
    const open = typeof listening === 'string' || this.#deps.clock.monotonic() >= listening.mutedUntil;
    if (!open) this.#number += 1;
    return open;
  }

  #forward(record: EmittedRecord): void {
    const kind = this.#kinds.get(record.event);
    if (kind === undefined) return;
    const { confirmed } = this.#deps;
    if (kind.listening === 'yes' || confirmed?.has(record.event)) confirmed?.refresh();
    if (confirmed?.has(record.event)) {
      confirmed.publish(record);
      return;
    }
    if (this.#deps.bus.state !== 'ready') {
      this.#number += 1;
      return;
    }
    if (kind.listening === 'probing') {
      if (kind.waiting.length < MAX_WAITING) kind.waiting.push(record);
      else this.#number += 1;
      return;
    }
    if (kind.listening !== 'yes') this.#probe(kind);
    this.#send(record);
  }

  #probe(kind: Kind): void {
    kind.listening = 'probing';
    this.#deps.clock.after(PROBE_MS, () => {
      if (kind.listening !== 'probing') return;
      kind.listening = 'yes';
      for (const record of kind.waiting.splice(0)) this.#send(record);
    });
  }

  #send(record: EmittedRecord): void {
    const { bus, prefix } = this.#deps;
    const message = {
      exchange: exchangeName(prefix, 'event'),
      routingKey: eventKey(record.event),
      body: Buffer.from(JSON.stringify(record)),
      headers: { [EVENT_NUMBER]: ++this.#number },
      persistent: false,
      mandatory: true,
      type: record.event,
    } as const;
    try {
      bus.send(message);
    } catch {
      // The connection is lost or blocked. Drop the transient event: an error thrown from a timer would end the
      // process.
    }
  }

  /**
   * Called when the broker returns an event for lack of a subscriber. Another instance on the same bus may have sent
   * it.
   */
  #mute(event: EmittedName): void {
    const kind = this.#kinds.get(event);
    const now = this.#deps.clock.monotonic();
    // The event was sent before the last subscriber announced itself, so its return proves nothing.
    if (kind === undefined || now - this.#wantedAt < PROBE_MS) return;
    kind.listening = { mutedUntil: now + MUTE_MS };
    this.#number += kind.waiting.length;
    kind.waiting.length = 0;
  }

  /** Ends all muting, because a subscriber has appeared. */
  wanted(): void {
    this.#wantedAt = this.#deps.clock.monotonic();
    for (const kind of this.#kinds.values()) {
      kind.listening = 'yes';
      for (const record of kind.waiting.splice(0)) this.#send(record);
    }
  }

  stop(): void {
    for (const off of this.#off) off();
  }
}

/**
 * Notifies every process of a new subscriber, which ends the muting of events. Throws THROTTLED or BROKER_UNAVAILABLE,
 * in which case processes notice the subscriber within two seconds.
 */
export function announceSubscriber(bus: Bus, prefix: string): void {
  bus.send({
    ...broadcastAddress(prefix),
    body: Buffer.from('{"type":"control","command":"events_wanted"}'),
    persistent: false,
    type: 'control',
  });
}
