// A broker connection that reconnects automatically, and distinguishes a refused login from an outage.
// States: connecting -> ready <-> blocked; any -> connecting when the connection is lost; any -> closed on close().

import type { Channel, ChannelModel, ConfirmChannel } from 'amqplib';
import { exponentialMs } from '../async/backoff.js';
import { unlessLate, within } from '../async/within.js';
import { BrokerRefused, BrokerUnavailable, Closed, InvalidConfig } from '../errors/errors.js';
import { MusterError } from '../errors/muster-error.js';
import { isBrokerFault, isBrokerLimit } from '../net/broker-reasons.js';
import { isCertificateRefused, withTlsSettings } from '../net/unreachable.js';
import type { Clock, Random } from '../time/clock.js';
import { amqpCode, isRefusal, reason, translate } from './amqp-errors.js';
import { checkCertificateLogin } from './certificate-login.js';
import { dial } from './dial.js';
import type { BusState } from './port.js';
import { channelMax, coalesceWrites, destroySocket, hasEnded, usedChannels, writeDirectly } from './socket.js';
import { hideChannel } from './untraced-channel.js';

const RPC_TIMEOUT_MS = 10_000;
const CONNECT_TIMEOUT_MS = 10_000;
// The broker suggests 60 s: a dead peer would go unnoticed for three minutes.
const HEARTBEAT_S = 10;
// Reconnect backoff: random between 0 and 100, 200, 400, ... 5,000 ms.
const BACKOFF_BASE_MS = 100;
const BACKOFF_CAP_MS = 5_000;
// Delay after a previously valid login is refused: it is probably being changed, and the broker logs every attempt.
const REFUSED_PAUSE_MS = 5_000;
const FIRST_ATTEMPT_MS = 3_000;

export interface ConnectionOptions {
  readonly urls: readonly string[];
  /** Shown in the management UI and the broker's log. */
  readonly name: string;
  readonly clock: Clock;
  readonly random: Random;
  /** How long open() retries an unresponsive broker. */
  readonly openTimeoutMs: number;
  /** If true, the connection stays lost once it is lost. */
  readonly isDisposable?: boolean;
  /** For TLS: ca, cert, key, passphrase, servername. */
  readonly tls?: Readonly<Record<string, unknown>>;
  /** Restores what belongs to this connection, such as channels. The connection counts as ready once this resolves. */
  readonly restore: () => Promise<void>;
  /** Called synchronously when the connection is lost. */
  readonly lost: (why: string) => void;
  readonly onState: (state: BusState, why?: string) => void;
  readonly onProblem: (where: string, error: unknown) => void;
}

const owners = new WeakMap<Channel, Connection>();

export class Connection {
  state: BusState = 'connecting';
  why = '';
  /** amqplib's current connection; undefined while disconnected. */
  model: ChannelModel | undefined;
  /**
   * Resolves once the first attempt to restore a lost connection has ended, or FIRST_ATTEMPT_MS after the loss. Until then
   * the broker may well be healthy, as when this process was frozen for longer than a heartbeat.
   */
  firstAttempt: Promise<void> = Promise.resolve();
  #endFirstAttempt = noop;
  readonly #options: ConnectionOptions;
  readonly #urls: readonly URL[];
  /** The address that `why` refers to. `where` may already point to the next broker. */
  #failedAt: string | undefined;
  #attempt = 0;
  #interruptions = 0;
  #urlIndex: number;
  #abort: AbortController | undefined;
  #ended: Promise<void> = Promise.resolve();
  #wake: (() => void) | undefined;
  #waiting: (() => void)[] = [];

  constructor(options: ConnectionOptions) {
    this.#options = options;
    this.#urls = options.urls.map(parseUrl);
    if (this.#urls.length === 0) throw InvalidConfig('AMQP_URL contains no broker address');
    for (const url of this.#urls) checkCertificateLogin(url, options.tls);
    // A random first broker, so that processes which start together spread over the cluster.
    this.#urlIndex = Math.floor(options.random() * this.#urls.length);
  }

  /** The address without user and password. */
  get where(): string {
    const url = this.#urls[this.#urlIndex % this.#urls.length]!;
    return `${url.protocol}//${url.host}${url.pathname}`;
  }

  /** The address with user and password. */
  get url(): string {
    return this.#urls[this.#urlIndex % this.#urls.length]!.href;
  }

  get usedChannels(): number {
    return this.model === undefined ? 0 : usedChannels(this.model);
  }

  /** Such as '4.3.9'. Undefined without a connection. */
  get brokerVersion(): string | undefined {
    return this.model?.connection.serverProperties.version;
  }

  get freeChannels(): number {
    return this.model === undefined ? 0 : channelMax(this.model) - usedChannels(this.model);
  }

  owns(channel: Channel): boolean {
    return owners.get(channel) === this;
  }

  /**
   * Connects for the first time. Rejects immediately with BROKER_REFUSED. Rejects with BROKER_UNAVAILABLE after the
   * timeout, or if certificate verification fails for every broker.
   */
  async open(): Promise<void> {
    const { clock, openTimeoutMs } = this.#options;
    const deadline = clock.monotonic() + openTimeoutMs;
    /** Consecutive brokers for which certificate verification failed. */
    let certificateFailures = 0;
    for (;;) {
      const where = this.where;
      try {
        await this.#connect(Math.max(1000, Math.min(CONNECT_TIMEOUT_MS, openTimeoutMs)));
        if (this.#options.isDisposable !== true) void this.#supervise();
        return;
      } catch (error) {
        if (this.#isClosed()) throw Closed('The bus');
        const why = reason(error);
        if (isRefusal(why)) throw BrokerRefused(where, why, { cause: error });
        const pause = this.#nextPause();
        certificateFailures = isCertificateRefused(error) ? certificateFailures + 1 : 0;
        const isPermanent = certificateFailures >= this.#urls.length;
        if (isPermanent || clock.monotonic() + pause >= deadline)
          throw BrokerUnavailable(where, withTlsSettings(why, error), { cause: error });
        this.#setState('connecting', why);
        await this.#sleep(pause);
      }
    }
  }

  async openChannel(kind: 'confirm'): Promise<ConfirmChannel>;
  async openChannel(kind: 'plain'): Promise<Channel>;
  async openChannel(kind: 'confirm' | 'plain'): Promise<Channel> {
    const model = this.model;
    if (model === undefined) throw this.unavailable();
    if (this.freeChannels <= 0)
      throw new Error(`the number of channels opened has reached the negotiated channel_max (${channelMax(model)})`);
    const opening = kind === 'confirm' ? model.createConfirmChannel() : model.createChannel();
    const channel = await this.rpc('channel.open', opening);
    // Without an 'error' listener amqplib closes the whole connection after a channel error. If a listener throws, it
    // closes the channel.
    channel.on('error', noop);
    channel.on('handler-error', (error) => this.#options.onProblem('channel', error));
    writeDirectly(model, channel);
    hideChannel(channel);
    owners.set(channel, this);
    return channel;
  }

  /** Limits the wait for a response. The broker sends none while a majority of its nodes is down. */
  rpc<T>(what: string, response: Promise<T>, timeoutMs = RPC_TIMEOUT_MS): Promise<T> {
    return unlessLate(this.#options.clock, timeoutMs, response, () =>
      Promise.reject(BrokerUnavailable(this.where, `no response to ${what} within ${timeoutMs} ms`)),
    );
  }

  /** Runs `action` once connected, and again if the connection was lost meanwhile. Gives up after 10 s. */
  async attempt<T>(action: () => Promise<T>): Promise<T> {
    const deadline = this.#options.clock.monotonic() + RPC_TIMEOUT_MS;
    for (;;) {
      await this.#connected(deadline);
      const model = this.model;
      const interruptions = this.#interruptions;
      try {
        return await action();
      } catch (error) {
        if (this.state === 'closed') throw Closed('The bus');
        const isInterrupted = this.#interruptions !== interruptions && this.#options.clock.monotonic() < deadline;
        if (model !== undefined && this.model === model && !isInterrupted) throw error;
      }
    }
  }

  /** Makes attempt() repeat the actions in progress if they fail, because another connection that they use was lost. */
  interrupt(): void {
    this.#interruptions += 1;
  }

  async #connected(deadline: number): Promise<void> {
    while (this.state === 'connecting') {
      const left = deadline - this.#options.clock.monotonic();
      if (left <= 0) throw this.unavailable();
      await within(this.#options.clock, left, new Promise<void>((resolve) => this.#waiting.push(resolve)));
    }
    if (this.state === 'closed') throw Closed('The bus');
  }

  /**
   * The error for a failed call. After a lost connection it gives the cause, where amqplib reports only 'Channel
   * ended'. `channel`: that of the call, if it may belong to another connection.
   */
  errorOf(error: unknown, channel?: Channel): unknown {
    if (channel !== undefined) return (owners.get(channel) ?? this).errorOf(error);
    const isLost = this.model === undefined && this.why !== '';
    return isLost && amqpCode(error) === undefined && !(error instanceof MusterError)
      ? this.unavailable({ cause: error })
      : translate(error, this.where);
  }

  unavailable(options?: ErrorOptions): Error {
    if (this.state === 'closed') return Closed('The bus');
    return BrokerUnavailable(this.#failedAt ?? this.where, this.why || 'not connected yet', options);
  }

  /** Waits up to `graceMs` for a clean close, then destroys the socket: a silent peer is noticed only by its heartbeat. */
  async close(graceMs: number): Promise<void> {
    if (this.state === 'closed') return;
    const model = this.model;
    this.#setState('closed');
    this.#wake?.();
    if (model === undefined) {
      this.#abort?.abort();
      return;
    }
    await within(this.#options.clock, graceMs, model.close());
    destroySocket(model);
  }

  async #supervise(): Promise<void> {
    for (;;) {
      const since = this.#options.clock.monotonic();
      await this.#ended;
      // A faulty broker accepts each new connection and then fails on the same call. Keep backing off in that case.
      // So does a broker that allows fewer channels than this process needs.
      const isFailing =
        (isBrokerFault(this.why) || isBrokerLimit(this.why)) &&
        this.#options.clock.monotonic() - since < BACKOFF_CAP_MS;
      if (!isFailing) this.#attempt = 0;
      // Try the next node: the broken one would accept the connection again.
      if (isBrokerFault(this.why)) this.#urlIndex += 1;
      while (this.model === undefined) {
        if (this.#isClosed()) return;
        await this.#sleep(isRefusal(this.why) ? REFUSED_PAUSE_MS * (1 + this.#options.random()) : this.#nextPause());
        if (this.#isClosed()) return;
        try {
          await this.#connect(CONNECT_TIMEOUT_MS);
        } catch (error) {
          this.#disconnected(reason(error));
          this.#endFirstAttempt();
        }
      }
    }
  }

  async #connect(timeout: number): Promise<void> {
    const { name, tls, restore } = this.#options;
    const url = this.#urls[this.#urlIndex % this.#urls.length]!;
    const abort = new AbortController();
    this.#abort = abort;
    const settings = {
      ...tls,
      noDelay: true,
      keepAlive: true,
      keepAliveDelay: 10_000,
      timeout,
      signal: abort.signal,
      clientProperties: { connection_name: name, product: 'muster' },
    };
    try {
      const model = await dial(url, settings, (error) => this.#options.onProblem('login', error));
      const ended = this.#watch(model);
      // amqplib handles the frames that arrive with the end of the handshake before anyone can listen for 'close'.
      if (this.#isClosed() || hasEnded(model)) {
        destroySocket(model);
        throw this.#isClosed() ? Closed('The bus') : new Error('the broker closed the connection as it opened');
      }
      coalesceWrites(model);
      this.model = model;
      this.#ended = ended.then(noop);
      const lostWhile = await Promise.race([restore().then(() => undefined), ended]);
      if (lostWhile !== undefined) throw lostWhile;
      if (this.state === 'connecting') this.#setState('ready');
    } catch (error) {
      // If the restore failed, close this connection and start over.
      if (this.model !== undefined) destroySocket(this.model);
      this.#drop(this.model, reason(error));
      this.#failedAt = this.where;
      this.#urlIndex += 1;
      throw error;
    }
  }

  /** Resolves with the cause once the connection is lost. */
  #watch(model: ChannelModel): Promise<Error> {
    return new Promise((resolve) => {
      let cause: Error | undefined;
      model.on('error', (error) => {
        cause = error;
      });
      model.on('handler-error', (error) => this.#options.onProblem('connection', error));
      model.on('blocked', (why) => {
        if (this.model === model) this.#setState('blocked', why);
      });
      model.on('unblocked', () => {
        if (this.model === model && this.state === 'blocked') this.#setState('ready');
      });
      model.on('close', (error) => {
        // amqplib only half-closes. If the peer never responds, the socket would keep the process alive for hours.
        destroySocket(model);
        const why = error ?? cause ?? new Error('closed');
        this.#drop(model, reason(why));
        resolve(why);
      });
    });
  }

  #drop(model: ChannelModel | undefined, why: string): void {
    if (model === undefined || this.model !== model) return;
    this.model = undefined;
    this.#failedAt = this.where;
    this.#options.lost(why);
    this.#disconnected(why);
  }

  /** A limit is reported with its remedy, because it does not pass like an outage. */
  #disconnected(why: string): void {
    const isNew = why !== this.why;
    this.#setState('connecting', why);
    if (isNew && isBrokerLimit(why) && !this.#isClosed()) this.#options.onProblem('connection', this.unavailable());
  }

  #isClosed(): boolean {
    return this.state === 'closed';
  }

  #setState(state: BusState, why = ''): void {
    // Connecting failed because close() was called: do not reconnect.
    if (this.state === 'closed') return;
    const changed = this.state !== state;
    this.state = state;
    this.why = why;
    if (!changed) return;
    if (state === 'connecting') {
      const attempt = new Promise<void>((resolve) => {
        this.#endFirstAttempt = resolve;
      });
      this.firstAttempt = within(this.#options.clock, FIRST_ATTEMPT_MS, attempt);
    } else this.#endFirstAttempt();
    this.#options.onState(state, why === '' ? undefined : why);
    if (state === 'connecting') return;
    for (const resume of this.#waiting.splice(0)) resume();
  }

  #nextPause(): number {
    const ceiling = exponentialMs(BACKOFF_BASE_MS, BACKOFF_CAP_MS, this.#attempt);
    this.#attempt += 1;
    return this.#options.random() * ceiling;
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#options.clock.after(ms, resolve);
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
  }
}

function parseUrl(text: string): URL {
  let url: URL;
  try {
    url = new URL(text);
  } catch {
    throw InvalidConfig('AMQP_URL is not a URL');
  }
  if (url.protocol !== 'amqp:' && url.protocol !== 'amqps:') {
    throw InvalidConfig(`AMQP_URL must begin with amqp: or amqps:, not '${url.protocol}'`);
  }
  if (!url.searchParams.has('heartbeat')) url.searchParams.set('heartbeat', String(HEARTBEAT_S));
  return url;
}

function noop(): void {}
