// A TCP proxy in front of a broker, which can cut, refuse and freeze the connections of one process.
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { Transform } from 'node:stream';

type Change = (chunk: Buffer) => Buffer;

function forward(from: Socket, to: Socket, change: Change | undefined): void {
  if (change === undefined) from.pipe(to);
  else from.pipe(new Transform({ transform: (chunk, _, done) => done(null, change(chunk)) })).pipe(to);
}

export class TcpProxy {
  readonly #server: Server;
  readonly #pairs = new Set<{ readonly near: Socket; readonly far: Socket }>();
  #url = '';
  #target: URL;
  #isRefusing = false;
  #isFrozen = false;

  private constructor(target: URL, change?: Change, changeReply?: Change) {
    this.#target = target;
    this.#server = createServer((near) => {
      if (this.#isRefusing) {
        near.destroy();
        return;
      }
      const far = connect(Number(this.#target.port), this.#target.hostname);
      const pair = { near, far };
      this.#pairs.add(pair);
      const end = () => {
        this.#pairs.delete(pair);
        near.destroy();
        far.destroy();
      };
      for (const socket of [near, far]) {
        socket.setNoDelay(true);
        socket.on('error', end);
        socket.on('close', end);
      }
      forward(near, far, change);
      forward(far, near, changeReply);
      if (this.#isFrozen) this.#freeze(pair);
    });
  }

  /** `change`: transforms the bytes sent to the target, and `changeReply` those that it returns. */
  static async start(target: string, change?: Change, changeReply?: Change): Promise<TcpProxy> {
    const proxy = new TcpProxy(new URL(target), change, changeReply);
    await new Promise<void>((resolve) => proxy.#server.listen(0, '127.0.0.1', resolve));
    const url = new URL(target);
    url.port = String((proxy.#server.address() as AddressInfo).port);
    url.hostname = '127.0.0.1';
    proxy.#url = url.href;
    return proxy;
  }

  /** The address of the target through the proxy. */
  get url(): string {
    return this.#url;
  }

  get connections(): number {
    return this.#pairs.size;
  }

  /** What the target has sent on the current connections. */
  get receivedBytes(): number {
    return [...this.#pairs].reduce((sum, { far }) => sum + far.bytesRead, 0);
  }

  /** Resets the current connections. New ones are still accepted. */
  cut(): void {
    for (const { near, far } of [...this.#pairs]) {
      near.resetAndDestroy();
      far.resetAndDestroy();
    }
  }

  /** Resets only the client side. The server considers the connection open until it misses heartbeats. */
  abandon(): void {
    for (const pair of [...this.#pairs]) {
      pair.far.unpipe();
      pair.near.removeAllListeners('close');
      pair.near.resetAndDestroy();
    }
  }

  /** Injects bytes towards the clients as if from the server, which must be silent at this time. */
  inject(bytes: Buffer): void {
    for (const { near } of this.#pairs) near.write(bytes);
  }

  /** Later connections lead to this server, as when a host name gets a new address. */
  retarget(target: string): void {
    this.#target = new URL(target);
  }

  refuse(isRefusing: boolean): void {
    this.#isRefusing = isRefusing;
  }

  /** Silently stops all traffic in both directions. */
  freeze(): void {
    this.#isFrozen = true;
    for (const pair of this.#pairs) this.#freeze(pair);
  }

  /** Freezes only the current connections that the target sees coming from these ports. */
  freezeFrom(ports: readonly number[]): void {
    for (const pair of this.#pairs) if (ports.includes(pair.far.localPort!)) this.#freeze(pair);
  }

  thaw(): void {
    this.#isFrozen = false;
    for (const { near, far } of this.#pairs) {
      near.pipe(far);
      far.pipe(near);
    }
  }

  async stop(): Promise<void> {
    this.#isRefusing = true;
    const stopped = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.cut();
    await stopped;
  }

  #freeze({ near, far }: { readonly near: Socket; readonly far: Socket }): void {
    near.unpipe(far);
    far.unpipe(near);
    near.pause();
    far.pause();
  }
}
