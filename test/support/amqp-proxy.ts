// A RabbitMQ proxy that parses AMQP 0-9-1 frames (specification, section 2.3.5): type, channel, size, payload, 0xCE.
import { type Protocol, type Splitter, type Way, WireProxy } from './wire-proxy.js';

/** The class and method ids that tests match (specification, section 1.8). */
const METHODS = new Map([
  ['50.10', 'queue.declare'],
  ['50.20', 'queue.bind'],
  ['50.21', 'queue.bind-ok'],
  ['60.20', 'basic.consume'],
  ['60.30', 'basic.cancel'],
  ['60.40', 'basic.publish'],
  ['60.50', 'basic.return'],
  ['60.60', 'basic.deliver'],
  ['60.70', 'basic.get'],
  ['60.71', 'basic.get-ok'],
  ['60.80', 'basic.ack'],
  ['60.90', 'basic.reject'],
  ['60.120', 'basic.nack'],
]);

/** A method with the content that follows it, if it has any; or a heartbeat, or the protocol header. */
export interface AmqpUnit {
  readonly bytes: Buffer;
  readonly channel: number;
  /** 'basic.publish', or '10.11' for methods without a name here, 'heartbeat', 'header'. */
  readonly method: string;
  /** Exchange of a publish. */
  readonly exchange?: string;
}

const HEAD_BYTES = 7;
const [METHOD, HEADER, HEARTBEAT] = [1, 2, 8];
const WITH_CONTENT: ReadonlySet<string> = new Set(['basic.publish', 'basic.return', 'basic.deliver', 'basic.get-ok']);

/** Content is grouped with its method, so that a cut falls before or after a whole message. */
export class AmqpSplitter implements Splitter<AmqpUnit> {
  #rest: Buffer<ArrayBufferLike> = Buffer.alloc(0);
  #isOpen: boolean;
  /** Messages with incomplete content, by channel. */
  readonly #partial = new Map<number, { unit: AmqpUnit; left: number | undefined; parts: Buffer[] }>();

  /** A client starts with the protocol header, which is not a frame. */
  constructor(isClient: boolean) {
    this.#isOpen = !isClient;
  }

  push(chunk: Buffer): readonly AmqpUnit[] {
    const units: AmqpUnit[] = [];
    this.#rest = Buffer.concat([this.#rest, chunk]);
    if (!this.#isOpen) {
      if (this.#rest.length < 8) return units;
      this.#isOpen = true;
      units.push({ bytes: this.#eat(8), channel: 0, method: 'header' });
    }
    while (this.#rest.length >= HEAD_BYTES) {
      const whole = HEAD_BYTES + this.#rest.readUInt32BE(3) + 1;
      if (this.#rest.length < whole) break;
      const unit = this.#frame(this.#eat(whole));
      if (unit !== undefined) units.push(unit);
    }
    return units;
  }

  #eat(length: number): Buffer {
    const bytes = Buffer.from(this.#rest.subarray(0, length));
    this.#rest = this.#rest.subarray(length);
    return bytes;
  }

  #frame(bytes: Buffer): AmqpUnit | undefined {
    const [type, channel] = [bytes[0]!, bytes.readUInt16BE(1)];
    if (type === METHOD) return this.#method(bytes, channel);
    if (type === HEARTBEAT) return { bytes, channel, method: 'heartbeat' };
    const partial = this.#partial.get(channel);
    if (partial === undefined) throw new Error(`AMQP frame of type ${type} without a method on channel ${channel}`);
    partial.parts.push(bytes);
    if (type === HEADER) partial.left = Number(bytes.readBigUInt64BE(HEAD_BYTES + 4));
    else partial.left = (partial.left ?? 0) - (bytes.length - HEAD_BYTES - 1);
    if (partial.left > 0) return undefined;
    this.#partial.delete(channel);
    return { ...partial.unit, bytes: Buffer.concat(partial.parts) };
  }

  #method(bytes: Buffer, channel: number): AmqpUnit | undefined {
    const id = `${bytes.readUInt16BE(HEAD_BYTES)}.${bytes.readUInt16BE(HEAD_BYTES + 2)}`;
    const method = METHODS.get(id) ?? id;
    const unit: AmqpUnit = { bytes, channel, method };
    if (!WITH_CONTENT.has(method)) return unit;
    this.#partial.set(channel, {
      unit: method === 'basic.publish' ? { ...unit, exchange: shortString(bytes, HEAD_BYTES + 6) } : unit,
      left: undefined,
      parts: [bytes],
    });
    return undefined;
  }
}

function shortString(bytes: Buffer, at: number): string {
  return bytes.toString('utf8', at + 1, at + 1 + bytes[at]!);
}

const protocol: Protocol<AmqpUnit> = {
  open: () => ({ 'to-server': new AmqpSplitter(true), 'to-client': new AmqpSplitter(false) }),
};

export class AmqpProxy extends WireProxy<AmqpUnit> {
  static start(target: string): Promise<AmqpProxy> {
    const url = new URL(target);
    return new AmqpProxy(url, protocol).listen(url);
  }

  /** Announces a resource alarm (connection.blocked, with an empty reason) or its end. Traffic continues to flow. */
  announceAlarm(isOn: boolean): void {
    const method = isOn ? [0, 10, 0, 60, 0] : [0, 10, 0, 61];
    this.inject(Buffer.from([METHOD, 0, 0, 0, 0, 0, method.length, ...method, 0xce]));
  }
}

/** The broker's confirm of a publish. */
export const isConfirm = (unit: AmqpUnit, way: Way): boolean => way === 'to-client' && unit.method === 'basic.ack';
export const isConsumerAck = (unit: AmqpUnit, way: Way): boolean => way === 'to-server' && unit.method === 'basic.ack';
/** A message published to this exchange. */
export const isPublishTo =
  (exchange: string) =>
  (unit: AmqpUnit, way: Way): boolean =>
    way === 'to-server' && unit.method === 'basic.publish' && unit.exchange === exchange;
export const isDelivery = (unit: AmqpUnit, way: Way): boolean =>
  way === 'to-client' && (unit.method === 'basic.deliver' || unit.method === 'basic.get-ok');
