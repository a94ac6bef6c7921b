// The exchanges and queues of the broker in memory (broker.ts), as its connections use them.

import { addCount } from '../../counts.js';
import { InvalidConfig, NotSupported } from '../../errors/errors.js';
import { type Clock, systemClock } from '../../time/clock.js';
import { isDelayQueue } from '../delay-ladder.js';
import { hasTooManyHashes } from '../names.js';
import type { IncomingMessage, Link, Tap, Topology } from '../port.js';
import { MemoryExchange, type Routable } from './exchange.js';
import { type BrokerVersion, type DeathReason, MemoryQueue, type Stored } from './queue.js';

export type Routed = 'taken' | 'unroutable' | 'refused';

/** What the server knows of a connection. */
interface Connection {
  readonly unsettled: Iterable<{ readonly queue: MemoryQueue; readonly stored: Stored; readonly grant: object }>;
  queueDeclared(queue: MemoryQueue): void;
  queueRemoved(queue: MemoryQueue): void;
}

export class MemoryServer<Handle extends Connection = Connection> {
  readonly clock: Clock;
  readonly maxPayloadBytes: number;
  readonly version: BrokerVersion;
  readonly #exchanges = new Map<string, MemoryExchange>();
  readonly #queues = new Map<string, MemoryQueue>();
  /** By queue. */
  readonly #taps = new Map<string, Tap>();
  protected readonly handles = new Set<Handle>();
  #isServing = false;
  /** The reason for which publishers are blocked, if they are. */
  blockedBy: string | undefined;

  constructor(
    options: {
      readonly clock?: Clock;
      readonly maxPayloadBytes?: number;
      readonly version?: BrokerVersion | undefined;
    } = {},
  ) {
    this.clock = options.clock ?? systemClock;
    this.maxPayloadBytes = options.maxPayloadBytes ?? 1024 * 1024;
    this.version = options.version ?? '4.2';
  }

  /** Message counts per queue: ready, unsettled, and dead letters that could not be routed. */
  depths(): {
    readonly queue: string;
    readonly ready: number;
    readonly unsettled: number;
    readonly stranded: number;
  }[] {
    const out = new Map<MemoryQueue, number>();
    for (const handle of this.handles) {
      for (const { queue } of handle.unsettled) addCount(out, queue);
    }
    return [...this.#queues].map(([name, queue]) => ({
      queue: name,
      ready: queue.size,
      unsettled: out.get(queue) ?? 0,
      stranded: queue.stranded.length,
    }));
  }

  /** Counts what RabbitMQ would keep on disk: in the queues whose names contain `inName`, or delayed with such a key. */
  keptIn(inName: string, inKey: string): number {
    let kept = 0;
    for (const [name, queue] of this.#queues) {
      if (isDelayQueue(name)) kept += queue.messages.filter(({ routingKey }) => routingKey.includes(inKey)).length;
      else if (queue.spec.kind === 'quorum' && name.includes(inName))
        kept += queue.size + this.unsettledIn(name).length;
    }
    return kept;
  }

  /** The messages of a queue that were delivered, and are not settled yet. */
  unsettledIn(queue: string): readonly Stored['message'][] {
    const held = [...this.handles].flatMap(({ unsettled }) => [...unsettled]);
    return held.filter((one) => one.queue.spec.name === queue).map(({ stored }) => stored.message);
  }

  /** Peeks at the ready messages of a queue, oldest first. */
  messagesIn(queue: string): readonly Stored['message'][] {
    return this.#queues.get(queue)?.messages ?? [];
  }

  // ------------------------------------------------------------ for connections

  leave(handle: Handle): void {
    this.handles.delete(handle);
  }

  declare(topology: Topology, owner: object): void {
    for (const { name, type, alternate } of topology.exchanges) {
      const exchange = this.#exchanges.get(name);
      if (exchange === undefined) this.#exchanges.set(name, new MemoryExchange(name, type, alternate));
      else if (exchange.type !== type || exchange.alternate !== alternate) {
        throw InvalidConfig(`exchange '${name}' exists with another type or alternate exchange`);
      }
    }
    for (const spec of topology.queues) this.#declareQueue(spec, owner);
    for (const { exchange, queue, routingKey } of topology.bindings) {
      const from = this.#exchanges.get(exchange);
      if (from === undefined) throw InvalidConfig(`there is no exchange '${exchange}' to bind a queue to`);
      if (this.version === '4.3' && from.type === 'topic' && hasTooManyHashes(routingKey))
        throw InvalidConfig(`the binding key '${routingKey}' has too many '#'`);
      this.findQueue(queue, owner, 'bind').used();
      from.bind(queue, routingKey);
    }
    for (const link of topology.links ?? []) {
      const from = this.#exchanges.get(link.exchange);
      if (from === undefined || !this.#exchanges.has(link.to))
        throw InvalidConfig(`there is no exchange '${link.exchange}' to bind to the exchange '${link.to}'`);
      from.link(link);
    }
    for (const tap of topology.taps ?? []) this.#taps.set(this.findQueue(tap.queue, owner, 'tap').spec.name, tap);
    for (const queue of this.#queues.values()) this.#retryStranded(queue);
  }

  /** Throws if the queue does not exist, or belongs to another connection. */
  findQueue(name: string, owner: object, what: string): MemoryQueue {
    const queue = this.#queues.get(name);
    if (queue === undefined) throw InvalidConfig(`there is no queue '${name}' to ${what}`);
    if (queue.owner !== undefined && queue.owner !== owner) {
      throw NotSupported(
        `The queue belongs to another connection ('${name}')`,
        'Only the process that declared it may use it',
      );
    }
    return queue;
  }

  /** The consumers of a queue, and the connections that hold unacked messages of get(). */
  consumersOf(queue: MemoryQueue): number {
    const grants = new Set<object>();
    for (const { grant } of queue.consumers) if (grant !== undefined) grants.add(grant);
    for (const handle of this.handles) {
      for (const held of handle.unsettled) if (held.queue === queue) grants.add(held.grant);
    }
    return grants.size;
  }

  hasQueue(name: string): boolean {
    return this.#queues.has(name);
  }

  removeQueue(name: string): void {
    const queue = this.#queues.get(name);
    if (queue === undefined) return;
    this.#queues.delete(name);
    this.#taps.delete(name);
    queue.remove();
    for (const exchange of this.#exchanges.values()) exchange.unbind(name);
    for (const handle of this.handles) handle.queueRemoved(queue);
  }

  unbind(bindings: Topology['bindings'], taps: readonly Tap[]): void {
    for (const { queue } of taps) this.#taps.delete(queue);
    for (const { exchange, queue, routingKey } of bindings) this.#exchanges.get(exchange)?.unbind(queue, routingKey);
  }

  unlink(link: Link): void {
    this.#exchanges.get(link.exchange)?.unlink(link);
  }

  /** Called after the last user closes. Stops the timers, which would keep the process alive. */
  close(): void {
    for (const name of [...this.#queues.keys()]) this.removeQueue(name);
  }

  removeQueuesOf(owner: object): void {
    for (const [name, queue] of this.#queues) {
      if (queue.owner === owner) this.removeQueue(name);
    }
  }

  route(message: Stored['message']): Routed {
    const queues = [...new Set(this.#targets(message.exchange, message, new Set()))];
    if (queues.length === 0) return 'unroutable';
    let refused = false;
    for (const queue of queues) refused = !queue.accept(message) || refused;
    this.serveSoon();
    return refused ? 'refused' : 'taken';
  }

  /** Delivers on the next tick, so that a handler is never called inside a publish or ack. */
  serveSoon(): void {
    if (this.#isServing) return;
    this.#isServing = true;
    this.clock.after(0, () => {
      this.#isServing = false;
      for (const queue of [...this.#queues.values()]) queue.serve();
    });
  }

  #declareQueue(spec: Topology['queues'][number], owner: object): void {
    const known = this.#queues.get(spec.name);
    if (known !== undefined) {
      this.findQueue(spec.name, owner, 'declare').used();
      if (known.spec.kind !== spec.kind || !sameArguments(known.spec.arguments, spec.arguments)) {
        throw InvalidConfig(`queue '${spec.name}' exists with other arguments`);
      }
      return;
    }
    const queue = new MemoryQueue(spec, spec.kind === 'instance' ? owner : undefined, this, {
      deadLetter: (from, stored, reason) => this.#deadLetter(from, stored, reason),
      expired: () => this.removeQueue(spec.name),
    });
    this.#queues.set(spec.name, queue);
    for (const handle of this.handles) handle.queueDeclared(queue);
  }

  #targets(exchange: string, message: Routable, seen: Set<string>): MemoryQueue[] {
    const { routingKey } = message;
    if (exchange === '') {
      const queue = this.#queues.get(routingKey);
      return queue === undefined ? [] : [queue];
    }
    const from = this.#exchanges.get(exchange);
    if (from === undefined || seen.has(exchange)) return [];
    seen.add(exchange);
    const route = from.route(routingKey);
    const onward = from.onward(message);
    if (route.length + onward.length === 0) {
      return from.alternate === undefined ? [] : this.#targets(from.alternate, message, seen);
    }
    const found = route.map((name) => this.#queues.get(name)!);
    const taps = route.flatMap((name) => this.#taps.get(name) ?? []);
    const copies = taps.filter((tap) => tap.exchange === exchange && message.headers[tap.unless] !== true);
    for (const to of [...onward, ...copies.map(({ to }) => to)]) found.push(...this.#targets(to, message, seen));
    return [...new Set(found)];
  }

  #deadLetter(queue: MemoryQueue, stored: Stored, reason: DeathReason): void {
    const { arguments: settings = {}, name } = queue.spec;
    const exchange = settings['x-dead-letter-exchange'];
    if (typeof exchange !== 'string') return;
    const { message } = stored;
    const key = settings['x-dead-letter-routing-key'];
    const routed = this.route({
      ...message,
      exchange,
      routingKey: typeof key === 'string' ? key : message.routingKey,
      headers: {
        'x-first-death-exchange': message.exchange,
        'x-first-death-queue': name,
        'x-first-death-reason': reason,
        'x-first-death-key': message.routingKey,
        // In whole seconds, like RabbitMQ.
        'x-first-death-time': Math.floor(this.clock.now() / 1000) * 1000,
        ...(isDelayQueue(String(message.headers['x-first-death-queue']))
          ? withoutDeath(message.headers)
          : message.headers),
      },
    });
    if (routed !== 'taken' && settings['x-dead-letter-strategy'] === 'at-least-once') {
      queue.stranded.push({ stored, reason });
    }
  }

  #retryStranded(queue: MemoryQueue): void {
    const stranded = queue.stranded;
    queue.stranded = [];
    for (const { stored, reason } of stranded) this.#deadLetter(queue, stored, reason);
  }
}

function sameArguments(a: Topology['queues'][number]['arguments'], b: typeof a): boolean {
  const names = Object.keys(a ?? {});
  return names.length === Object.keys(b ?? {}).length && names.every((name) => a![name] === b?.[name]);
}

/** Removes the x-first-death headers: expiry in the delay ladder does not count as dead-lettering. */
function withoutDeath(headers: IncomingMessage['headers']): IncomingMessage['headers'] {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !name.startsWith('x-first-death-')));
}
