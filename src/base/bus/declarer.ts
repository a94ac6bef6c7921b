// Declares exchanges, queues and bindings, and redeclares them on every new connection. Also deletes queues, and
// remembers which exist. Calls run one at a time on a dedicated channel, so a 404 or 406 closes only that channel.
import type { Channel } from 'amqplib';
import { TopologyMissing } from '../errors/errors.js';
import { causeCode, isBrokerDenial } from './amqp-errors.js';
import type { Connection } from './connection.js';
import type { Inspector } from './inspector.js';
import type { Link, QueueState, Tap, Topology } from './port.js';
import { withNoWait } from './socket.js';

type Exchange = Topology['exchanges'][number];
type Queue = Topology['queues'][number];
type Binding = Topology['bindings'][number];
/** A broker call, its name in error messages, and its timeout if that is not the connection's. */
type Step = readonly [what: string, send: (channel: Channel) => Promise<unknown>, timeoutMs?: number];

// Until the broker notices that the previous connection is dead, that connection still owns the exclusive queue.
const LOCKED_RETRY_MS = 250;
const LOCKED_TIMEOUT_MS = 10_000;
const MAX_SEEN = 10_000;
/** Declarations pipelined per response. They share one timeout. */
const DECLARE_BATCH_SIZE = 12;
/**
 * RabbitMQ creates no quorum queue while it flushes its write-ahead log, which takes some milliseconds for each queue in
 * that log, even a deleted one.
 */
const QUORUM_DECLARE_TIMEOUT_MS = 30_000;

/**
 * - create: declare now and after each reconnect.
 * - check: only report what is missing, for users without the permission to declare.
 * - skip: neither declare nor check.
 *
 * The queues of a process, and a topology with `isOwn`, are declared in every mode.
 */
export type TopologyMode = 'create' | 'check' | 'skip';

export class Declarer {
  readonly #connection: Connection;
  readonly #pause: (ms: number) => Promise<void>;
  readonly #onProblem: (where: string, error: unknown) => void;
  readonly #mode: TopologyMode;
  readonly #inspector: Inspector;
  readonly #exchanges = new Map<string, Exchange>();
  readonly #queues = new Map<string, Queue>();
  readonly #bindings = new Map<string, Binding>();
  readonly #links = new Map<string, Link>();
  /** By queue. */
  readonly #taps = new Map<string, Tap>();
  /** Exchanges known to exist: publishing to a missing one would close the publishing channel. */
  readonly #seenExchanges = new Set<string>(['']);
  /** In-flight lookups, shared by concurrent publishes to the same exchange. */
  readonly #lookups = new Map<string, Promise<boolean>>();
  readonly #seenQueues = new Set<string>();
  #channel: Channel | undefined;
  #tail: Promise<unknown> = Promise.resolve();

  constructor(
    connection: Connection,
    pause: (ms: number) => Promise<void>,
    onProblem: (where: string, error: unknown) => void,
    mode: TopologyMode,
    inspector: Inspector,
  ) {
    this.#inspector = inspector;
    this.#connection = connection;
    this.#pause = pause;
    this.#onProblem = onProblem;
    this.#mode = mode;
  }

  /** In 'check' mode, rejects with TOPOLOGY_MISSING if an exchange or queue does not exist. */
  async declare(whole: Topology, how?: 'once'): Promise<void> {
    const mode = whole.isOwn ? 'create' : this.#mode;
    const topology = mode === 'create' ? whole : ownedByProcess(whole);
    if (mode === 'check') await this.#check(whole);
    await this.#connection.attempt(() => this.#declareNow(topology));
    for (const { name } of topology.exchanges) this.#seenExchanges.add(name);
    for (const { name } of topology.queues) this.#rememberQueue(name);
    if (how === 'once') return;
    for (const exchange of topology.exchanges) this.#exchanges.set(exchange.name, exchange);
    for (const queue of topology.queues) this.#queues.set(queue.name, queue);
    for (const binding of topology.bindings) this.#bindings.set(keyOf(binding), binding);
    for (const link of topology.links ?? []) this.#links.set(Object.values(link).join('\0'), link);
    for (const tap of topology.taps ?? []) this.#taps.set(tap.queue, tap);
  }

  /** A manager that removes unused queues may delete each queue once, between its declaration and its bindings. */
  async #declareNow(topology: Topology): Promise<void> {
    for (let retries = topology.queues.length; ; retries--) {
      try {
        return await this.#declareBridged(topology);
      } catch (error) {
        if (retries === 0 || causeCode(error) !== 404) throw error;
      }
    }
  }

  /** Any of the queues may be new, so each is connected to its tap through a bridge: see openBridgeSteps(). */
  async #declareBridged(topology: Topology): Promise<void> {
    const bridged = (topology.taps ?? []).filter((tap) => topology.queues.some(({ name }) => name === tap.queue));
    try {
      await this.#declareWith(bridged, topology);
    } catch (error) {
      // The permissions or the exchange limit of an existing installation may not allow for bridges.
      if (bridged.length === 0 || !(isBrokerDenial(error) || causeCode(error) === 406)) throw error;
      await this.#declareWith([], topology);
      this.#onProblem('topology', error);
    }
  }

  async #declareWith(bridged: readonly Tap[], topology: Topology): Promise<void> {
    const steps = [
      ...topology.exchanges.map(exchangeStep),
      ...topology.queues.map(queueStep),
      ...bridged.flatMap(openBridgeSteps),
      ...topology.bindings.map(bindingStep),
      ...(topology.links ?? []).map(linkStep),
      ...(topology.taps ?? []).flatMap(tapSteps),
      ...bridged.map(closeBridgeStep),
    ];
    for (let at = 0; at < steps.length; at += DECLARE_BATCH_SIZE) {
      const batch = steps.slice(at, at + DECLARE_BATCH_SIZE);
      await this.#retryWhileLocked(() => this.#callAll(batch), LOCKED_TIMEOUT_MS);
    }
  }

  forget({ queues, bindings }: Pick<Topology, 'queues' | 'bindings'>): void {
    for (const { name } of queues) {
      this.#queues.delete(name);
      this.#taps.delete(name);
    }
    for (const binding of bindings) this.#bindings.delete(keyOf(binding));
  }

  async unbind(bindings: Topology['bindings'], taps: readonly Tap[] = []): Promise<void> {
    this.forget({ queues: [], bindings });
    for (const { queue } of taps) this.#taps.delete(queue);
    await this.#connection.attempt(async () => {
      // Taps first: a message that only a tap routes would not reach the alternate exchange.
      for (const name of taps.flatMap((tap) => [bridgeOf(tap), tap.name]))
        await this.#call('exchange.delete', (ch) => ch.deleteExchange(name));
      for (const { queue, exchange, routingKey } of bindings)
        await this.#call('queue.unbind', (ch) => ch.unbindQueue(queue, exchange, routingKey));
    });
  }

  async unlink({ to, exchange, routingKey, header }: Link): Promise<void> {
    const send = (channel: Channel) => channel.unbindExchange(to, exchange, routingKey, header && matching(header));
    await this.#connection.attempt(() => this.#found('exchange.unbind', send));
  }

  /** AMQP cannot look up bindings, so they are not checked, nor the taps and internal exchanges that consist of them. */
  async #check({ exchanges, queues }: Topology): Promise<void> {
    const missing: string[] = [];
    for (const { name, internal } of exchanges) {
      if (!internal && !(await this.findExchange(name))) missing.push(`exchange '${name}'`);
    }
    for (const { name, kind } of queues) {
      if (kind !== 'quorum' || this.#seenQueues.has(name)) continue;
      if (!(await this.#exists(async () => (await this.inspect(name)) !== undefined))) missing.push(`queue '${name}'`);
    }
    if (missing.length > 0) throw TopologyMissing(missing.join(', '));
  }

  /**
   * Since 4.2.6, RabbitMQ refuses lookups for which this user lacks a permission: assume that the object exists.
   */
  #exists(lookup: () => Promise<boolean>): Promise<boolean> {
    return lookup().catch((error) => {
      if (causeCode(error) === 403) return true;
      throw error;
    });
  }

  /** Restores everything except instance queues, which the broker may still hold for the old connection. */
  async restoreShared(): Promise<void> {
    for (const exchange of this.#exchanges.values()) await this.#tryToRestore(() => this.#exchange(exchange));
    const restored = new Set<string>();
    for (const { name, kind } of this.#queues.values()) {
      if (kind !== 'instance') await this.#tryToRestore(() => this.redeclare(name).then(() => restored.add(name)));
    }
    // These belong to queues that another process declares, or whose arguments were changed.
    const isLeft = ({ queue }: Binding | Tap): boolean => !restored.has(queue) && !this.isInstanceQueue(queue);
    for (const binding of [...this.#bindings.values()].filter(isLeft))
      await this.#tryToRestore(() => this.#binding(binding));
    for (const link of this.#links.values()) await this.#tryToRestore(() => this.#link(link));
    for (const tap of [...this.#taps.values()].filter(isLeft))
      await this.#tryToRestore(() => this.#callAll(tapSteps(tap)));
  }

  async restoreInstances(): Promise<void> {
    for (const queue of this.#queues.values()) {
      if (queue.kind !== 'instance') continue;
      await this.#tryToRestore(() => this.#retryWhileLocked(() => this.#queue(queue), Number.POSITIVE_INFINITY));
      for (const binding of this.#bindings.values()) {
        if (binding.queue === queue.name) await this.#tryToRestore(() => this.#binding(binding));
      }
    }
  }

  isInstanceQueue(name: string): boolean {
    return this.#queues.get(name)?.kind === 'instance';
  }

  knowsExchange(name: string): boolean {
    return this.#seenExchanges.has(name);
  }

  forgetExchange(name: string): void {
    if (name !== '') this.#seenExchanges.delete(name);
  }

  /** Looks up an exchange that this process has not declared. */
  async findExchange(name: string): Promise<boolean> {
    if (this.#seenExchanges.has(name)) return true;
    let pending = this.#lookups.get(name);
    if (pending === undefined) {
      const send = () => this.#found('exchange.declare', (ch) => ch.checkExchange(name));
      pending = this.#exists(async () => (await this.#connection.attempt(send)) !== undefined).then((exists) => {
        if (exists) this.#seenExchanges.add(name);
        return exists;
      });
      this.#lookups.set(name, pending);
      pending.finally(() => this.#lookups.delete(name)).catch(() => {});
    }
    return pending;
  }

  /**
   * Called before the first get(), because a get from a missing queue closes the channel and requeues its unsettled
   * deliveries. Redeclares a deleted queue that this process had declared.
   */
  async findQueue(name: string): Promise<boolean> {
    return this.#seenQueues.has(name) || (await this.inspect(name)) !== undefined || (await this.redeclare(name));
  }

  forgetQueue(name: string): void {
    this.#seenQueues.delete(name);
  }

  /** False if this process has not declared the queue. */
  async redeclare(name: string): Promise<boolean> {
    const queue = this.#queues.get(name);
    if (queue === undefined) return false;
    const bindings = [...this.#bindings.values()].filter((binding) => binding.queue === name);
    const tap = this.#taps.get(name);
    await this.#declareNow({ exchanges: [], queues: [queue], bindings, taps: tap === undefined ? [] : [tap] });
    this.#rememberQueue(name);
    return true;
  }

  async inspect(queue: string): Promise<QueueState | undefined> {
    const state = await (this.isInstanceQueue(queue) ? this.#inspectOwn(queue) : this.#inspector.inspect(queue));
    if (state === undefined) this.#seenQueues.delete(queue);
    else this.#rememberQueue(queue);
    return state;
  }

  /** Only this connection may inspect its exclusive queues, and the inspector's channels may belong to another. */
  async #inspectOwn(queue: string): Promise<QueueState | undefined> {
    const found = await this.#connection.attempt(() => this.#found('queue.declare', (ch) => ch.checkQueue(queue)));
    return found && { messages: found.messageCount, consumers: found.consumerCount };
  }

  async removeQueue(queue: string): Promise<void> {
    this.#queues.delete(queue);
    this.#taps.delete(queue);
    this.#seenQueues.delete(queue);
    for (const [key, binding] of this.#bindings) {
      if (binding.queue === queue) this.#bindings.delete(key);
    }
    // Never with ifEmpty or ifUnused: for quorum queues they close the whole connection.
    await this.#connection.attempt(() => this.#call('queue.delete', (ch) => ch.deleteQueue(queue)));
  }

  async #exchange(exchange: Exchange): Promise<void> {
    await this.#call(...exchangeStep(exchange));
    this.#seenExchanges.add(exchange.name);
  }

  async #queue(queue: Queue): Promise<void> {
    await this.#call(...queueStep(queue));
    this.#rememberQueue(queue.name);
  }

  /** Caches that a queue exists. The cache is cleared when full, since other processes delete queues too. */
  #rememberQueue(queue: string): void {
    if (this.#seenQueues.size >= MAX_SEEN) this.#seenQueues.clear();
    this.#seenQueues.add(queue);
  }

  #binding(binding: Binding): Promise<unknown> {
    return this.#call(...bindingStep(binding));
  }

  #link(link: Link): Promise<unknown> {
    return this.#call(...linkStep(link));
  }

  /** Continues if the broker refuses one declaration because the queue was changed: the rest must still be restored. */
  async #tryToRestore(declare: () => Promise<unknown>): Promise<void> {
    try {
      await declare();
    } catch (error) {
      if (this.#connection.model === undefined) throw error;
      this.#onProblem('topology', error);
    }
  }

  async #retryWhileLocked(declare: () => Promise<unknown>, timeoutMs: number): Promise<void> {
    const model = this.#connection.model;
    for (let waited = 0; ; waited += LOCKED_RETRY_MS) {
      try {
        await declare();
        return;
      } catch (error) {
        const locked = causeCode(error) === 405;
        if (!locked || waited >= timeoutMs || this.#connection.model !== model) throw error;
        await this.#pause(LOCKED_RETRY_MS);
      }
    }
  }

  #found<T>(what: string, send: (channel: Channel) => Promise<T>): Promise<T | undefined> {
    return this.#call(what, send).catch((error) => {
      if (causeCode(error) === 404) return undefined;
      throw error;
    });
  }

  /** Pipelines the steps. The broker runs them in order and responds to the last, or stops at the first it refuses. */
  async #callAll(steps: readonly Step[]): Promise<void> {
    const [, last] = steps.at(-1)!;
    const sendAll = (channel: Channel): Promise<unknown> => {
      const noWait = withNoWait(channel);
      return Promise.all([...steps.slice(0, -1).map(([, send]) => send(noWait)), last(channel)]);
    };
    // Any of the steps may be the one that has stalled.
    const names = [...new Set(steps.map(([what]) => what))].join(', ');
    await this.#call(names, sendAll, steps.find(([, , timeoutMs]) => timeoutMs !== undefined)?.[2]);
  }

  #call<T>(what: string, send: (channel: Channel) => Promise<T>, timeoutMs?: number): Promise<T> {
    const call = this.#tail.then(async () => {
      let channel = this.#channel;
      if (channel === undefined) {
        channel = await this.#connection.openChannel('plain');
        const opened = channel;
        opened.on('close', () => {
          if (this.#channel === opened) this.#channel = undefined;
        });
        this.#channel = opened;
      }
      try {
        return await this.#connection.rpc(what, send(channel), timeoutMs);
      } catch (error) {
        // A response may still arrive after the timeout and be mistaken for that of the next call. Use a new channel.
        if (this.#channel === channel) {
          this.#channel = undefined;
          channel.close().catch(() => {});
        }
        throw this.#connection.errorOf(error);
      }
    });
    this.#tail = call.catch(() => {});
    return call;
  }
}

const exchangeStep = ({ name, type, alternate, internal }: Exchange): Step => [
  'exchange.declare',
  (channel) => channel.assertExchange(name, type, { alternateExchange: alternate, internal }),
];

const queueStep = (queue: Queue): Step => {
  const options = queue.kind === 'instance' ? { durable: false, exclusive: true } : { durable: true };
  const settings = queue.kind === 'quorum' ? { 'x-queue-type': 'quorum', ...queue.arguments } : { ...queue.arguments };
  return [
    'queue.declare',
    (channel) => channel.assertQueue(queue.name, { ...options, arguments: settings }),
    queue.kind === 'quorum' ? QUORUM_DECLARE_TIMEOUT_MS : undefined,
  ];
};

const bindingStep = ({ queue, exchange, routingKey }: Binding): Step => [
  'queue.bind',
  (channel) => channel.bindQueue(queue, exchange, routingKey),
];

const matching = (header: string) => ({ 'x-match': 'all-with-x', [header]: true });

const linkStep = ({ to, exchange, routingKey, header }: Link): Step => [
  'exchange.bind',
  (channel) => channel.bindExchange(to, exchange, routingKey, header && matching(header)),
];

/**
 * A tap is a headers exchange. Its only binding routes marked messages to the queue, which receives each message once
 * however many routes lead to it. The others go to its alternate exchange. Deleting the queue removes that binding, and
 * RabbitMQ then deletes the exchange. The link comes last, so that it never exists without the binding.
 */
const tapSteps = ({ name, exchange, queue, routingKey, unless, to }: Tap): Step[] => [
  [
    'exchange.declare',
    (channel) => channel.assertExchange(name, 'headers', { autoDelete: true, internal: true, alternateExchange: to }),
  ],
  ['queue.bind', (channel) => channel.bindQueue(queue, name, '', matching(unless))],
  linkStep({ exchange, to: name, routingKey }),
];

const bridgeOf = (tap: Tap): string => `${tap.name}.bridge`;

/**
 * A queue and its tap need two bindings. A message that arrives between them is not copied or, in the other order, is
 * lost. A bridge is a fanout exchange that leads to both, so that one link connects them together. It adds no
 * duplicates, even if a crash leaves it linked, and RabbitMQ deletes it with the queue.
 */
function openBridgeSteps(tap: Tap): Step[] {
  const bridge = bridgeOf(tap);
  return [
    ['exchange.declare', (channel) => channel.assertExchange(bridge, 'fanout', { autoDelete: true, internal: true })],
    bindingStep({ exchange: bridge, queue: tap.queue, routingKey: '' }),
    ...tapSteps({ ...tap, exchange: bridge, routingKey: '' }),
    linkStep({ exchange: tap.via ?? tap.exchange, to: bridge, routingKey: tap.routingKey }),
  ];
}

/** The bridge itself stays: deleting it would lose a message that RabbitMQ is just routing through it. */
const closeBridgeStep = (tap: Tap): Step => [
  'exchange.unbind',
  (channel) => channel.unbindExchange(bridgeOf(tap), tap.via ?? tap.exchange, tap.routingKey),
];

const keyOf = (binding: Binding): string => Object.values(binding).join('\0');

/** The queues of a topology that belong to this process, and their bindings. */
function ownedByProcess({ queues, bindings }: Topology): Topology {
  const own = queues.filter(({ kind }) => kind !== 'quorum');
  const names = new Set(own.map(({ name }) => name));
  return { exchanges: [], queues: own, bindings: bindings.filter(({ queue }) => names.has(queue)) };
}
