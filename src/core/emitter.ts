// The event emitter. Each service emits an event once, and logs, metrics, traces and the event feed subscribe. Without
// listeners an emit costs one comparison. An exception in a listener affects neither the emitter nor other listeners.

import { redactLabels, redactText } from '../base/telemetry/redact.js';
import { type Cancel, type Clock, isoTime } from '../base/time/clock.js';
import type { EmittedEvents, EmittedName, EmittedRecord } from './catalog.js';

/** The fields of events that hold free text, which may contain secrets. So may `labels`. */
const TEXT_FIELDS = ['error', 'problem', 'note', 'why', 'reason'] as const;

/** User data that accompanies an event only when it is published; see src/base/wire/events.ts. */
export type EventContent = Readonly<Record<string, unknown>>;

export type EventListener = (record: EmittedRecord, content?: EventContent) => void;

/** Decides by name and data whether a listener wants an event. */
export type Wants = (event: EmittedName, data: EmittedEvents[EmittedName]) => boolean;

export interface Emitter {
  /**
   * Calls every listener synchronously, in the order of their `on`. Never throws. Copies the data, so the caller may
   * reuse it.
   */
  emit<N extends EmittedName>(event: N, data: EmittedEvents[N], content?: EventContent): void;
  /**
   * Listens to every event from now on. A listener must return quickly, since it runs inside the emit. `wants` is
   * called before the event is built, and must be cheap: most events have no listener that wants them.
   */
  on(listener: EventListener, wants?: Wants): Cancel;
}

interface Subscription {
  readonly listener: EventListener;
  readonly wants: Wants | undefined;
  faulty: boolean;
}

/** An event as listeners see it, with its secrets redacted. */
export function recordOf<N extends EmittedName>(
  event: N,
  { at, source }: { readonly at: string; readonly source: string },
  data: EmittedEvents[N],
): EmittedRecord {
  const record: Record<string, unknown> = { event, at, source, ...(data as object) };
  for (const field of TEXT_FIELDS) {
    const text = record[field];
    if (typeof text === 'string') record[field] = redactText(text);
  }
  if (record.labels !== undefined) record.labels = redactLabels(record.labels as Record<string, string>);
  return record as unknown as EmittedRecord;
}

/** `source` names the emitting process in every event: an agent id, `manager`, `cli`. */
export function createEmitter(source: string, clock: Clock): Emitter {
  // Copy-on-write, so that an emit in progress keeps its list.
  let subscriptions: readonly Subscription[] = [];

  function emit<N extends EmittedName>(event: N, data: EmittedEvents[N], content?: EventContent): void {
    let record: EmittedRecord | undefined;
    for (const subscription of subscriptions) {
      if (subscription.wants !== undefined && !subscription.wants(event, data)) continue;
      record ??= recordOf(event, { at: isoTime(clock.now()), source }, data);
      try {
        subscription.listener(record, content);
      } catch (error) {
        report(subscription, error);
      }
    }
  }

  // Reported once per listener: a listener that throws on every event would double the traffic or loop forever.
  function report(subscription: Subscription, error: unknown): void {
    if (subscription.faulty) return;
    subscription.faulty = true;
    emit('loop.failed', {
      loop: `listener ${subscription.listener.name || 'unnamed'}`,
      error: String(error).slice(0, 2000),
    });
  }

  function on(listener: EventListener, wants?: Wants): Cancel {
    const subscription = { listener, wants, faulty: false };
    subscriptions = [...subscriptions, subscription];
    return () => {
      subscriptions = subscriptions.filter((other) => other !== subscription);
    };
  }

  return { emit, on };
}
