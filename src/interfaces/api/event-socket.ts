// A WebSocket that streams events. The client can change its subscription with a `subscribe` message.
import type { RawData, WebSocket } from 'ws';
import { z } from 'zod';
import { RateLimited, UnreadableRequest } from '../../base/errors/http-errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { errorMessage, errorRecord } from '../../base/errors/record.js';
import { readJson } from '../../base/json/parse.js';
import { validate } from '../../base/validation/validate.js';
import type { FeedEntry } from '../../core/messaging/events/redis-store.js';
import type { FeedPlace } from '../../core/messaging/events/rules.js';
import { ERROR, GAP } from '../../core/messaging/events/rules.js';
import type { FeedSelector } from '../../modules/views/tree/feed-selector.js';
import type { AuthenticatedCaller } from './credential-recheck.js';
import { gapText, type LiveEvents, type SocketQuery, socketQuery } from './live-events.js';

export interface EventSocketDeps {
  readonly live: LiveEvents;
  readonly stopping: AbortSignal;
}

/** A client that has not responded to one ping by the next is disconnected. */
const PING_MS = 15_000;
const MINUTE_MS = 60_000;
/** Per minute, because each `subscribe` message costs a store read. Further messages get an error. */
const MAX_SUBSCRIBES = 60;
/** The connection is closed after this many errors. */
const MAX_REFUSED_SUBSCRIBES = 60;
/** How long a client may take to acknowledge a close. An open socket would block the API's shutdown. */
const CLOSE_TIMEOUT_MS = 2000;
/** Close codes: docs/integrations/http.md explains them. */
const CLOSE = { stopping: 1001, invalid: 1008, tryLater: 1013, unauthenticated: 4401, tooManyRequests: 4429 } as const;

const subscribeMessage = socketQuery.extend({ type: z.literal('subscribe') });

export class EventSocket {
  readonly #socket: WebSocket;
  readonly #caller: AuthenticatedCaller;
  readonly #deps: EventSocketDeps;
  readonly #closed = new AbortController();
  /** The latest subscription that has not started. Of several in quick succession, only the last is served. */
  #next: SocketQuery | undefined;
  #serving = false;
  /** Aborts when the current subscription ends. */
  #current = new AbortController();
  /** The id of the last event read. A new subscription without `after` resumes from it. */
  #after = 'now';
  #hasPong = true;
  #isCounted = false;
  /** `subscribe` messages in the current minute. */
  #subscribes = 0;
  #minuteEnds = 0;
  #cancelPing: () => void = () => undefined;
  #cancelCloseTimeout: () => void = () => undefined;

  constructor(socket: WebSocket, caller: AuthenticatedCaller, deps: EventSocketDeps) {
    this.#socket = socket;
    this.#caller = caller;
    this.#deps = deps;
    const stop = (): void => this.#close(CLOSE.stopping, `the API is stopping; resume after ${this.#after}`);
    deps.stopping.addEventListener('abort', stop);
    socket.on('close', () => {
      deps.stopping.removeEventListener('abort', stop);
      this.#cancelPing();
      this.#cancelCloseTimeout();
      this.#closed.abort();
      this.#current.abort();
    });
    socket.on('error', () => socket.terminate());
    socket.on('pong', () => {
      this.#hasPong = true;
    });
    socket.on('message', (data) => this.#onMessage(data));
    this.#ping();
    // Shutdown started before the listener above was added.
    if (deps.stopping.aborted) stop();
  }

  /** Replaces the current subscription. */
  subscribe(query: SocketQuery): void {
    // If the previous subscription has not started, its position still applies.
    this.#next = { ...query, after: query.after ?? this.#next?.after };
    this.#current.abort();
    if (!this.#serving) void this.#serveAll();
  }

  async #serveAll(): Promise<void> {
    this.#serving = true;
    try {
      this.#count();
      while (this.#next !== undefined && !this.#closed.signal.aborted) {
        const { after, every, ...filter } = this.#next;
        this.#next = undefined;
        if (after !== undefined) this.#after = after;
        this.#current = new AbortController();
        const { signal } = this.#current;
        const { live } = this.#deps;
        if (every !== undefined) await this.#serveNewest(await live.selector(filter, this.#caller), every, signal);
        else {
          const [place, select] = await Promise.all([live.place(this.#after), live.selector(filter, this.#caller)]);
          if (this.#next === undefined) await this.#serve(place, select, signal);
        }
      }
    } catch (error) {
      const { code, message } = errorRecord(error);
      const isRetryable = error instanceof MusterError && error.retryable;
      this.#close(isRetryable ? CLOSE.tryLater : CLOSE.invalid, `${code}: ${message}`);
    }
    this.#serving = false;
  }

  /** Counts this stream against the stream limit, and closes it when the credentials become invalid. */
  #count(): void {
    if (this.#isCounted) return;
    const allowed = this.#deps.live.open('websocket', this.#caller, this.#closed.signal);
    this.#isCounted = true;
    allowed.addEventListener('abort', () => {
      if (this.#closed.signal.aborted) return;
      const { code, message } = errorRecord(allowed.reason);
      this.#close(CLOSE.unauthenticated, `${code}: ${message}`);
    });
  }

  async #serveNewest(select: FeedSelector, every: number, signal: AbortSignal): Promise<void> {
    for await (const news of this.#deps.live.newest(select, every, signal)) {
      if (signal.aborted) return;
      if (news === 'skipped') await this.#send(`{"event":"${GAP}","data":{"event":"${GAP}","reason":"skipped"}}`);
      else {
        await this.#sendEntry(news);
        this.#after = news.id;
      }
    }
  }

  async #serve(place: FeedPlace, select: FeedSelector, signal: AbortSignal): Promise<void> {
    this.#after = place.after;
    for await (const news of this.#deps.live.follow(place, signal)) {
      if (news.kind === 'gap') await this.#send(`{"id":"${news.after}","event":"${GAP}","data":${gapText(news.gap)}}`);
      if (news.kind !== 'entries') continue;
      const wanted = new Map((await select(news.entries, signal)).map((shown) => [shown.id, shown]));
      for (const entry of news.entries) {
        if (signal.aborted) return;
        const shown = wanted.get(entry.id);
        // Awaiting each write applies backpressure. A client that stops reading misses a pong and is disconnected.
        if (shown !== undefined) await this.#sendEntry(shown);
        this.#after = entry.id;
      }
    }
  }

  #sendEntry({ id, seq, event, text }: FeedEntry): Promise<void> {
    return this.#send(`{"seq":${seq},"id":"${id}","event":"${event}","data":${text}}`);
  }

  #send(text: string): Promise<void> {
    return new Promise((resolve) => this.#socket.send(text, () => resolve()));
  }

  #onMessage(data: RawData): void {
    try {
      const read = readJson(data.toString());
      if ('problem' in read) throw UnreadableRequest('The message', read.problem);
      const { type: _, ...query } = validate(subscribeMessage, read.value, 'The message');
      if (this.#isWithinRate()) this.subscribe(query);
    } catch (error) {
      this.#close(CLOSE.invalid, errorMessage(error));
    }
  }

  #isWithinRate(): boolean {
    const now = this.#deps.live.clock.monotonic();
    if (now >= this.#minuteEnds) {
      this.#minuteEnds = now + MINUTE_MS;
      this.#subscribes = 0;
    }
    this.#subscribes += 1;
    if (this.#subscribes <= MAX_SUBSCRIBES) return true;
    const { code, message } = errorRecord(RateLimited(MAX_SUBSCRIBES, Math.ceil((this.#minuteEnds - now) / 1000)));
    if (this.#subscribes > MAX_SUBSCRIBES + MAX_REFUSED_SUBSCRIBES)
      this.#close(CLOSE.tooManyRequests, `${code}: ${message}`);
    else void this.#send(JSON.stringify({ event: ERROR, data: { code, message } }));
    return false;
  }

  /** Disconnects a client that is gone or not reading. It can reconnect and resume after its last event. */
  #ping(): void {
    this.#cancelPing = this.#deps.live.clock.after(PING_MS, () => {
      if (!this.#hasPong) {
        this.#socket.terminate();
        return;
      }
      this.#hasPong = false;
      this.#socket.ping();
      this.#ping();
    });
  }

  #close(code: number, reason: string): void {
    // The protocol limits the reason to 123 bytes. Drop a multi-byte character that truncation has split.
    this.#socket.close(
      code,
      Buffer.from(reason)
        .subarray(0, 120)
        .toString()
        .replace(/\uFFFD+$/, ''),
    );
    this.#current.abort();
    this.#cancelCloseTimeout();
    this.#cancelCloseTimeout = this.#deps.live.clock.after(CLOSE_TIMEOUT_MS, () => this.#socket.terminate());
  }
}
