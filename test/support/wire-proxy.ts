// A TCP proxy that knows the boundaries of protocol units. It can cut a connection between two units, drop or hold
// traffic in one direction, and add latency. amqp-proxy.ts and redis-proxy.ts define the units.
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

export type Way = 'to-server' | 'to-client';

/** Splits a byte stream into units, and buffers an incomplete one. */
export interface Splitter<U extends { readonly bytes: Buffer }> {
  push(chunk: Buffer): readonly U[];
}

/**
 * What happens to a unit that does not simply pass. `cut-before`: the connection breaks before it arrives. `cut-after`:
 * the connection breaks after it arrives. `swallow`: it is silently dropped.
 */
export type Fate = 'pass' | 'cut-before' | 'cut-after' | 'swallow' | { readonly replacedBy: Buffer };

export interface Protocol<U extends { readonly bytes: Buffer }> {
  /** One pair per connection, so that a reply can be matched with its request. */
  open(): Record<Way, Splitter<U>>;
}

export class WireProxy<U extends { readonly bytes: Buffer }> {
  readonly #server: Server;
  readonly #links = new Set<Link<U>>();
  readonly #held = new Set<Way>();
  #judge: ((unit: U, way: Way) => Fate) | undefined;
  #latencyMs = 0;
  #url = '';
  #cuts = 0;

  protected constructor(target: URL, protocol: Protocol<U>) {
    this.#server = createServer((near) => {
      const far = connect(Number(target.port), target.hostname);
      const link = new Link<U>(near, far, protocol, {
        fateOf: (unit, way) => this.#fateOf(unit, way),
        isHeld: (way) => this.#held.has(way),
        latencyMs: () => this.#latencyMs,
        onEnd: () => this.#links.delete(link),
      });
      this.#links.add(link);
    });
  }

  protected async listen(target: URL): Promise<this> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
    const url = new URL(target);
    url.port = String((this.#server.address() as AddressInfo).port);
    url.hostname = '127.0.0.1';
    this.#url = url.href;
    return this;
  }

  /** The address of the target through the proxy. */
  get url(): string {
    return this.#url;
  }

  /** The number of connections cut so far, so that a test can verify that its fault took effect. */
  get cuts(): number {
    return this.#cuts;
  }

  get connections(): number {
    return this.#links.size;
  }

  /** Sets the rule that is applied to every unit of every connection, in order, until the next call. */
  judge(fateOf: ((unit: U, way: Way) => Fate) | undefined): void {
    this.#judge = fateOf;
  }

  /** Applies this fate to the n-th matching unit (from 1), and passes all others. Resolves when that has happened. */
  once(fits: (unit: U, way: Way) => boolean, fate: Exclude<Fate, 'pass'>, nth = 1): Promise<void> {
    let seen = 0;
    return new Promise((resolve) => {
      this.judge((unit, way) => {
        if (!fits(unit, way)) return 'pass';
        seen += 1;
        if (seen !== nth) return 'pass';
        resolve();
        return fate;
      });
    });
  }

  /** Sends a unit to the client of every current connection, as if it came from the server. */
  inject(bytes: Buffer): void {
    for (const link of this.#links) link.send(bytes, 'to-client');
  }

  /** Resets all current connections. */
  cut(): void {
    for (const link of [...this.#links]) {
      this.#cuts += 1;
      link.end();
    }
  }

  /** Silently holds all traffic in this direction. As with TCP, it arrives after `heal`. */
  hold(...ways: readonly Way[]): void {
    for (const way of ways) this.#held.add(way);
  }

  heal(): void {
    this.#held.clear();
    for (const link of this.#links) link.flow();
  }

  /** Adds this latency in both directions, preserving order. */
  slow(ms: number): void {
    this.#latencyMs = ms;
  }

  async stop(): Promise<void> {
    const stopped = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const link of [...this.#links]) link.end();
    await stopped;
  }

  #fateOf(unit: U, way: Way): Fate {
    const fate = this.#judge?.(unit, way) ?? 'pass';
    if (fate === 'cut-before' || fate === 'cut-after') this.#cuts += 1;
    return fate;
  }
}

interface Rules<U> {
  fateOf(unit: U, way: Way): Fate;
  isHeld(way: Way): boolean;
  latencyMs(): number;
  onEnd(): void;
}

class Link<U extends { readonly bytes: Buffer }> {
  readonly #near: Socket;
  readonly #far: Socket;
  readonly #rules: Rules<U>;
  readonly #waiting: Record<Way, Buffer[]> = { 'to-server': [], 'to-client': [] };
  #ended = false;

  constructor(near: Socket, far: Socket, protocol: Protocol<U>, rules: Rules<U>) {
    this.#near = near;
    this.#far = far;
    this.#rules = rules;
    const splitters = protocol.open();
    for (const socket of [near, far]) {
      socket.setNoDelay(true);
      socket.on('error', () => this.end());
      socket.on('close', () => this.end());
    }
    near.on('data', (chunk: Buffer) => this.#take(splitters['to-server'].push(chunk), 'to-server'));
    far.on('data', (chunk: Buffer) => this.#take(splitters['to-client'].push(chunk), 'to-client'));
  }

  #take(units: readonly U[], way: Way): void {
    for (const unit of units) {
      if (this.#ended) return;
      const fate = this.#rules.fateOf(unit, way);
      if (typeof fate === 'object') this.send(fate.replacedBy, way);
      if (fate === 'pass' || fate === 'cut-after') this.send(unit.bytes, way);
      if (fate === 'cut-before' || fate === 'cut-after') this.#endAfterFlush();
    }
  }

  send(bytes: Buffer, way: Way): void {
    const ms = this.#rules.latencyMs();
    if (ms > 0) setTimeout(() => this.#deliver(bytes, way), ms);
    else this.#deliver(bytes, way);
  }

  #deliver(bytes: Buffer, way: Way): void {
    if (this.#ended) return;
    if (this.#rules.isHeld(way) || this.#waiting[way].length > 0) this.#waiting[way].push(bytes);
    else this.#socketOf(way).write(bytes);
  }

  #socketOf(way: Way): Socket {
    return way === 'to-server' ? this.#far : this.#near;
  }

  /** Forwards the held traffic. */
  flow(): void {
    for (const way of ['to-server', 'to-client'] as const)
      for (const bytes of this.#waiting[way].splice(0)) this.#socketOf(way).write(bytes);
  }

  /** Flushes earlier data before both ends see the connection break, since a reset could overtake it. */
  #endAfterFlush(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#rules.onEnd();
    for (const socket of [this.#near, this.#far]) {
      socket.removeAllListeners('data');
      socket.resume();
      socket.end(() => setImmediate(() => socket.destroy()));
    }
  }

  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#rules.onEnd();
    this.#near.resetAndDestroy();
    this.#far.resetAndDestroy();
  }
}
