// Live fleet events for both transports: server-sent events (routes/events.ts) and WebSocket (event-socket.ts).

import type { Readable } from 'node:stream';
import { z } from 'zod';
import type { GaugeSources } from '../../app/catalog.js';
import type { Instance } from '../../app/instance.js';
import { NotSupported } from '../../base/errors/errors.js';
import { Overloaded } from '../../base/errors/http-errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { errorRecord } from '../../base/errors/record.js';
import { agentName, eventId, isTopicPattern, name, runId, taskId } from '../../base/names.js';
import { KEEPALIVE_MS, sseBody } from '../../base/net/sse.js';
import type { Clock } from '../../base/time/clock.js';
import { selectsStrict } from '../../base/wire/agent-events.js';
import { HAS_STRICT_FORM, strictEvent } from '../../base/wire/events.js';
import { isOnly, statedScope } from '../../core/access/rules.js';
import type { Authenticator } from '../../core/access/store.js';
import { projectEvent, projectionFor } from '../../core/data/output/projections.js';
import { FeedCollector } from '../../core/messaging/events/collector.js';
import type { StreamKind } from '../../core/messaging/events/metrics.js';
import { FeedReader } from '../../core/messaging/events/reader.js';
import type { FeedEntry } from '../../core/messaging/events/redis-store.js';
import type { FeedGap, FeedPlace } from '../../core/messaging/events/rules.js';
import { ENDED, GAP } from '../../core/messaging/events/rules.js';
import { AutonomyCounter } from '../../modules/automation/autonomy/counter.js';
import { readLoad } from '../../modules/views/overview/load.js';
import { ChartRecorder } from '../../modules/views/throughput/charts/recorder.js';
import { type FeedSelector, feedSelector, type TreeFeedFilter } from '../../modules/views/tree/feed-selector.js';
import { type AuthenticatedCaller, whileAllowed } from './credential-recheck.js';
import { eventsInScope } from './scoped-events.js';

/** Stream tokens go to untrusted browsers, and one of them must not use up MUSTER_API_STREAMS. */
const MAX_STREAMS_OF_TOKEN = 10;
/** So that one outside caller cannot use up MUSTER_API_STREAMS. */
const MAX_STREAMS_OF_GUEST = 50;

const topicPattern = z
  .string()
  .refine(isTopicPattern, "is not a valid pattern: use words joined by dots, '*' for one word, '#' for any number");

/** Which events to receive. `after`: the id of a received event, a bare sequence number, or 'now'. */
export const eventQuery = z.strictObject({
  after: eventId.optional().meta({
    description: 'Start after the event with this id. 0 starts at the oldest stored event. Default: only new events.',
  }),
  pattern: z
    .union([topicPattern, z.array(topicPattern).min(1).max(20)])
    .optional()
    .meta({ description: "Only events whose names match, such as 'task.*'. With several patterns, any may match." }),
  task: taskId.optional(),
  run: runId.optional(),
  root: taskId.optional().meta({ description: 'Only events of the tree that this task or run belongs to.' }),
  agent: agentName.optional(),
  capability: name.optional(),
});

export const socketQuery = eventQuery.extend({
  every: z.coerce.number().int().min(100).max(60_000).optional().meta({
    description:
      'Send at most one event per interval, in ms: the latest match. For clients that only need a change notification.',
  }),
});
export type SocketQuery = z.output<typeof socketQuery>;

/** Operation ids of the OpenAPI document, for error messages. */
const OPERATIONS: Readonly<Record<StreamKind, string>> = { sse: 'streamEvents', websocket: 'socketOfEvents' };

export interface LiveEvents {
  /**
   * Counts a stream as open until `signal` aborts. The returned signal also aborts, with an error as its reason, when
   * the caller's credentials become invalid. Throws OVERLOADED if too many streams are open, and NOT_SUPPORTED if the
   * event feed is disabled.
   */
  open(kind: StreamKind, caller: AuthenticatedCaller, signal: AbortSignal): AbortSignal;
  /** Like open(), for a stream that does not read the event feed. `operation` names it in error messages. */
  admit(operation: string, caller: AuthenticatedCaller, signal: AbortSignal): AbortSignal;
  /** The position of a new reader. Rejects with STORE_UNAVAILABLE. */
  place(after: string | undefined): Promise<FeedPlace>;
  /** The selector returns the entries as the caller may see them. Rejects with STORE_UNAVAILABLE. */
  selector(filter: TreeFeedFilter, caller: AuthenticatedCaller): Promise<FeedSelector>;
  follow: FeedReader['follow'];
  newest: FeedReader['newest'];
  /** Open streams and their limit, for the metrics. */
  streams(): ReturnType<NonNullable<GaugeSources['streams']>>;
  readonly clock: Clock;
  stop(): Promise<void>;
}

/**
 * Collects fleet events into the stored feed, in cooperation with other API processes, and reads the feed for this
 * process's clients.
 */
export async function openLiveEvents(
  { ports, emitter, config }: Instance,
  authenticator: Authenticator,
): Promise<LiveEvents> {
  const { bus, feed, clock, names, throughput: store } = ports;
  const { MUSTER_PREFIX: prefix, MUSTER_FEED_LENGTH: length, MUSTER_API_STREAMS: most } = config;
  const reader = new FeedReader({ feed, clock, emitter, quietMs: KEEPALIVE_MS });
  const autonomy = new AutonomyCounter({
    store: ports.autonomy,
    clock,
    names,
    emitter,
    rootOf: async (id) => (await ports.tasks.find(id))?.root,
  });
  const charts = new ChartRecorder({
    store,
    clock,
    names,
    emitter,
    readLoad: () => readLoad(ports),
    findTask: (id) => ports.tasks.find(id),
  });
  const onStored: AutonomyCounter['count'] = (events) => {
    autonomy.count(events);
    charts.count(events);
  };
  const collector =
    length === 0
      ? undefined
      : new FeedCollector({ bus, feed, clock, emitter, prefix, maxPayload: config.MUSTER_MAX_PAYLOAD, onStored });
  await collector?.start();
  autonomy.start();
  // Without events, samples would make a busy fleet look idle.
  if (collector !== undefined) charts.start();
  const counts = { sse: 0, websocket: 0 };
  /** The open streams of each stream token, guest and scoped caller. */
  const ofCallers = new Map<string, number>();
  const admit = (kind: StreamKind, operation: string, caller: AuthenticatedCaller, signal: AbortSignal) => {
    const { id, stream, scope } = caller.principal;
    if (counts.sse + counts.websocket >= most) throw Overloaded('event streams', most);
    if (stream !== undefined && ofCallers.get(id) === MAX_STREAMS_OF_TOKEN)
      throw Overloaded('streams of this token', MAX_STREAMS_OF_TOKEN);
    const isGuest = isOnly(caller.principal, 'guest') && stream === undefined;
    // A tenant's backend may follow a stream for each of its users.
    const share = isGuest ? MAX_STREAMS_OF_GUEST : statedScope(scope) === undefined ? undefined : Math.ceil(most / 4);
    if (share !== undefined && ofCallers.get(id) === share) throw Overloaded('streams of this caller', share);
    if (signal.aborted) return signal;
    const count = (change: 1 | -1): void => {
      counts[kind] += change;
      if (stream === undefined && share === undefined) return;
      const open = (ofCallers.get(id) ?? 0) + change;
      if (open === 0) ofCallers.delete(id);
      else ofCallers.set(id, open);
    };
    count(1);
    signal.addEventListener('abort', () => count(-1));
    return whileAllowed({ authenticator, clock }, caller, operation, signal);
  };
  return {
    clock,
    open(kind, caller, signal) {
      if (collector === undefined) throw NotSupported('The event feed is disabled', 'Set MUSTER_FEED_LENGTH');
      return admit(kind, OPERATIONS[kind], caller, signal);
    },
    admit: (operation, caller, signal) => admit('sse', operation, caller, signal),
    streams: () => ({ open: counts, most }),
    place: (after) => feed.place(after ?? 'now'),
    async selector(filter, { principal, credentials }) {
      const isStrict = selectsStrict(credentials.headers);
      const select = await feedSelector({ ports, emitter }, filter);
      const projection = projectionFor(principal);
      const inScope = principal.scope && eventsInScope(ports, principal.scope);
      return async (entries, signal) => {
        const matching = await select(entries, signal);
        const shown = (inScope ? await inScope(matching) : matching).map((entry) => projectEvent(projection, entry));
        return isStrict ? shown.map(inStrictForm) : shown;
      };
    },
    follow: (place, signal) => reader.follow(place, signal),
    newest: (select, everyMs, signal) => reader.newest(select, everyMs, signal),
    async stop() {
      await collector?.stop();
      await Promise.all([autonomy.stop(), charts.stop()]);
    },
  };
}

const inStrictForm = (entry: FeedEntry): FeedEntry =>
  entry.event === HAS_STRICT_FORM ? { ...entry, text: JSON.stringify(strictEvent(JSON.parse(entry.text))) } : entry;

/** The data of a `gap` event, as JSON. */
export function gapText({ reason, from, to }: FeedGap): string {
  return JSON.stringify({ event: GAP, reason, from, to });
}

/**
 * The body of an SSE stream. Every event has an id. Between events, comments carry the id of the last event read, so
 * that a client with a narrow filter does not resume far behind. When `signal` aborts, the stream ends with a comment,
 * or with `event: ended` if the credentials became invalid.
 */
export function sseStream(live: LiveEvents, place: FeedPlace, select: FeedSelector, signal: AbortSignal): Readable {
  const { clock } = live;
  async function* texts(ended: AbortSignal): AsyncGenerator<string> {
    let lastAt = clock.monotonic();
    let after = place.after;
    // Start with an id, so that a browser that disconnects before the first event resumes from here. Omit it if a gap
    // follows: the gap has its own id and must not be skipped.
    const id = place.gap === undefined ? `id: ${after}\n` : '';
    yield `retry: 1000\n: listening\n${id}\n`;
    for await (const news of live.follow(place, ended)) {
      const events = news.kind === 'entries' ? (await select(news.entries, ended)).map(sse).join('') : '';
      if (ended.aborted) break;
      after = news.kind === 'entries' ? news.entries.at(-1)!.id : news.after;
      const text = news.kind === 'gap' ? message(after, GAP, gapText(news.gap)) : events;
      if (text === '' && clock.monotonic() - lastAt < KEEPALIVE_MS) continue;
      lastAt = clock.monotonic();
      yield text === '' ? `: quiet\nid: ${after}\n\n` : text;
    }
    yield signal.reason instanceof MusterError
      ? `event: ${ENDED}\ndata: ${endedText(signal.reason, after)}\n\n`
      : `: the API is stopping; resume after ${after}\n\n`;
  }
  return sseBody(clock, texts, { signal, keepAlive: false });
}

function endedText(error: MusterError, after: string): string {
  const { code, message } = errorRecord(error);
  return JSON.stringify({ event: ENDED, code, message, after });
}

const sse = ({ id, event, text }: FeedEntry): string => message(id, event, text);

const message = (id: string, event: string, data: string): string => `id: ${id}\nevent: ${event}\ndata: ${data}\n\n`;
