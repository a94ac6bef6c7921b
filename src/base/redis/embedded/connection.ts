// A connection to an embedded server: an ioredis client without a socket, so that the stores cannot tell the difference.
// By default it uses no timer and no phase of the event loop, so it also works on a virtual clock and under fake timers.
import { AsyncResource } from 'node:async_hooks';
import { type Command, Redis } from 'ioredis';
import { nextMicrotask, turnIfBusy } from '../../async/event-loop.js';
import { StoreUnreachable } from '../../errors/errors.js';
import type { Argument, InProcess, Script, Reply as ScriptReply } from '../script.js';
import { type Reply, Status, toBytes, toText } from './replies.js';
import type { EmbeddedServer, Subscriber } from './server.js';

/** What lies between a connection and its server. The simulator's delays and loses things. */
export interface Transport {
  /** Carries a command to the server, where `execute` runs, and its reply back. */
  request(execute: () => Reply): Promise<Reply>;
  /** Carries a published message to the connection, where `deliver` runs. It must not do so synchronously. */
  push(deliver: () => void): void;
}

const DIRECT: Transport = { request: async (execute) => execute(), push: nextMicrotask };

/** For a server on real time. Commands still run immediately, and their replies keep their order. */
export const YIELDING: Transport = {
  ...DIRECT,
  async request(execute) {
    const reply = execute();
    const turn = turnIfBusy();
    if (turn !== undefined) await turn;
    return reply;
  },
};

/** @internal */
export class EmbeddedConnection extends Redis implements InProcess {
  readonly #server: EmbeddedServer;
  readonly #transport: Transport;
  readonly #channels = new Set<string>();
  /** Each ends one blocked XREAD. */
  readonly #blocked = new Set<() => void>();
  /** As with a socket, listeners run in the context that opened the connection, not in that of the publisher. */
  readonly #context = new AsyncResource('EmbeddedConnection');
  readonly #subscriber: Subscriber = (channel, message) =>
    this.#transport.push(() =>
      this.#context.runInAsyncScope(this.emit, this, 'message', toText(channel), toText(message)),
    );

  constructor(server: EmbeddedServer, transport = DIRECT) {
    super({ lazyConnect: true, protocol: 2 });
    this.#server = server;
    this.#transport = transport;
    this.status = 'ready';
  }

  override async connect(): Promise<void> {}

  override disconnect(): void {
    this.status = 'end';
    for (const channel of this.#channels) this.#server.unsubscribe(channel, this.#subscriber);
    for (const unblock of this.#blocked) unblock();
  }

  async evaluate(script: Script, args: readonly Argument[]): Promise<ScriptReply> {
    const words = args.map(wordOf);
    return decoded(await this.#request(() => this.#server.evaluate(script, words)), toText);
  }

  override sendCommand(command: Command): unknown {
    const words = [command.name, ...command.args.map(wordOf)];
    const wantsBuffers = !(command as unknown as { replyEncoding: string | null }).replyEncoding;
    const replied = command.name === 'xread' ? this.#readStream(words) : this.#request(() => this.#execute(words));
    replied.then(
      (reply) => command.resolve(wantsBuffers ? decoded(reply, toBuffer) : decoded(reply, toText)),
      command.reject,
    );
    return command.promise;
  }

  #request(execute: () => Reply): Promise<Reply> {
    return this.status === 'end'
      ? Promise.reject(StoreUnreachable('The connection to the in-memory store is closed', 'use an open client'))
      : this.#transport.request(execute);
  }

  #execute(words: string[]): Reply {
    const [name] = words;
    if (name !== 'subscribe' && name !== 'unsubscribe') return this.#server.execute(words);
    // A slow transport can deliver the command after the connection has ended.
    if (this.status === 'end') return 0;
    for (const channel of words.slice(1)) {
      this.#server[name](channel, this.#subscriber);
      this.#channels[name === 'subscribe' ? 'add' : 'delete'](channel);
    }
    return this.#channels.size;
  }

  async #readStream(words: string[]): Promise<Reply> {
    const read = () => this.#request(() => this.#server.execute(words));
    if (!words.includes('BLOCK')) return read();
    const { clock } = this.#server;
    let isOver = false;
    let wake = (): void => undefined;
    const unblock = (): void => {
      isOver = true;
      wake();
    };
    const cancelTimer = clock.after(Number(words[words.indexOf('BLOCK') + 1]), unblock, 'poll');
    const stopListening = this.#server.onStreamEntry(() => wake());
    this.#blocked.add(unblock);
    try {
      for (;;) {
        const woken = new Promise<void>((resolve) => {
          wake = resolve;
        });
        const reply = await read();
        if (reply !== null || isOver) return reply;
        await woken;
      }
    } finally {
      this.#blocked.delete(unblock);
      stopListening();
      cancelTimer();
    }
  }
}

function wordOf(argument: unknown): string {
  if (typeof argument === 'string') return toBytes(argument);
  return Buffer.isBuffer(argument) ? argument.toString('latin1') : String(argument ?? '');
}

const toBuffer = (bytes: string): Buffer => Buffer.from(bytes, 'latin1');

type Decoded<Text> = Text | number | null | Decoded<Text>[];

function decoded<Text>(reply: Reply, convert: (bytes: string) => Text): Decoded<Text> {
  if (typeof reply === 'string') return convert(reply);
  if (reply instanceof Status) return convert(reply.text);
  return Array.isArray(reply) ? reply.map((item) => decoded(item, convert)) : reply;
}
