// Metrics of live events.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter, gauge, type Now, readingFrom } from '../../../base/telemetry/define-metric.js';
import { LOSS_KINDS, LOSS_REASONS, type messageEvents } from './events.js';

/** The protocols for live events. */
const STREAM_KINDS = ['sse', 'websocket'] as const;
export type StreamKind = (typeof STREAM_KINDS)[number];

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface EventSources {
  /** The number of open event streams of this API process, and their limit. */
  streams?(): Now<{ readonly open: Readonly<Record<StreamKind, number>>; readonly most: number }>;
}

const read = readingFrom<EventSources>();

export const streamsOpen = gauge(
  'muster_streams_open',
  'Open streams of live events.',
  { kind: STREAM_KINDS },
  read('streams', ({ open }) => Object.entries(open).map(([kind, n]) => [{ kind }, n] as const)),
);
export const streamsAllowed = gauge(
  'muster_streams_allowed',
  'Maximum number of open streams of live events: MUSTER_API_STREAMS.',
  {},
  read('streams', ({ most }) => [[{}, most]]),
);
export const messagesDropped = counter(
  'muster_messages_dropped_total',
  'Events, broadcasts and requests that were not handled. With the reason `disconnected`, interruptions.',
  { kind: LOSS_KINDS, reason: LOSS_REASONS },
);

export const counts: Counts<typeof messageEvents> = {
  'message.dropped': ({ kind, reason, count }, m) => m.add(messagesDropped, { kind, reason }, count),
};
