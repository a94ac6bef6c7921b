// Coalesces the socket writes of one event loop iteration into one system call.
//
// amqplib passes each frame through an object stream and a multiplexer and writes it separately, which costs a third of
// the CPU time of a durable round trip. This file relies on amqplib's internals. Its version is pinned, and nothing is
// patched if the internals differ.
import type { Socket } from 'node:net';
import type { Channel, ChannelModel } from 'amqplib';

interface Internals {
  readonly stream?: Socket;
  readonly channelMax?: number;
  readonly channels?: ({ buffer: { write(frame: Buffer): boolean } } | null)[];
}

// Larger chunks are not worth copying.
const LARGE = 65_536;

/** Bytes written and not yet taken by the kernel. */
export function unsentBytes(model: ChannelModel): number {
  return socketOf(model)?.writableLength ?? 0;
}

/**
 * Closes a connection without the AMQP handshake, for unresponsive peers and half-closed sockets. Passes an error,
 * because amqplib ignores a plain close and would keep its channels and heartbeat.
 */
export function destroySocket(model: ChannelModel): void {
  socketOf(model)?.destroy(new Error('hung up'));
}

export function hasEnded(model: ChannelModel): boolean {
  return socketOf(model)?.writable === false;
}

/** The negotiated channel_max. */
export function channelMax(model: ChannelModel): number {
  return (model.connection as unknown as Internals).channelMax ?? Number.POSITIVE_INFINITY;
}

/** The channels that count towards channel_max: a channel counts from the call that opens it until it has closed. */
export function usedChannels(model: ChannelModel): number {
  const { channels = [] } = model.connection as unknown as Internals;
  // Channel 0 is the connection itself.
  return channels.reduce((used, slot, number) => (slot === null || number === 0 ? used : used + 1), 0);
}

function socketOf(model: ChannelModel): Socket | undefined {
  return (model.connection as unknown as Internals).stream;
}

/** Coalesces the writes of each tick. Call it before opening channels. */
export function coalesceWrites(model: ChannelModel): void {
  const socket = socketOf(model);
  if (socket === undefined) return;
  const write = socket.write.bind(socket) as (chunk: Buffer) => boolean;
  const end = socket.end.bind(socket) as () => Socket;
  let chunks: Buffer[] = [];
  let bytes = 0;
  const flush = () => {
    if (chunks.length === 0) return;
    const [pending, length] = [chunks, bytes];
    chunks = [];
    bytes = 0;
    if (socket.writable) write(pending.length === 1 ? pending[0]! : Buffer.concat(pending, length));
  };
  const gather = (chunk: Buffer): boolean => {
    if (chunk.length >= LARGE) {
      flush();
      return write(chunk);
    }
    if (chunks.length === 0) process.nextTick(flush);
    chunks.push(chunk);
    bytes += chunk.length;
    return true;
  };
  socket.write = gather as typeof socket.write;
  // The response to connection.close is written just before end(), and would be lost without this flush.
  socket.end = (() => {
    flush();
    return end();
  }) as typeof socket.end;
}

/**
 * Lets a channel write to the socket directly. Its frames stay in order, since amqplib writes each message in one call.
 */
export function writeDirectly(model: ChannelModel, channel: Channel): void {
  const { stream, channels } = model.connection as unknown as Internals;
  const number = (channel as unknown as { ch?: unknown }).ch;
  const slot = typeof number === 'number' ? channels?.[number] : undefined;
  if (stream === undefined || slot === undefined || slot === null || typeof slot.buffer?.write !== 'function') return;
  slot.buffer.write = (frame) => stream.write(frame);
}

/**
 * A view of the channel whose calls use no-wait, and resolve once sent. If a call fails, the broker closes the channel.
 */
export function withNoWait(channel: Channel): Channel {
  const { sendImmediately } = channel as unknown as { sendImmediately?: (method: number, fields: object) => void };
  if (typeof sendImmediately !== 'function') return channel;
  return Object.create(channel, {
    rpc: {
      value: async (method: number, fields: object) =>
        sendImmediately.call(channel, method, { ...fields, nowait: true }),
    },
  }) as Channel;
}
