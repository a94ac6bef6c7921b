// The queue of one durable subscription at the broker, and its entry in the index.

import { inBackground } from '../../../base/async/service.js';
import { within } from '../../../base/async/within.js';
import { isBrokerDenial } from '../../../base/bus/amqp-errors.js';
import { eventKey, hasTooManyHashes } from '../../../base/bus/names.js';
import type { Delivery, Topology } from '../../../base/bus/port.js';
import { subscriptionQueue, subscriptionReturns, subscriptionTopology } from '../../../base/bus/topology.js';
import { InvalidInput, NotSupported } from '../../../base/errors/errors.js';
import { RoleRequired } from '../../../base/errors/http-errors.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { warnOnce } from '../../../base/errors/warn-once.js';
import { isTopicPattern } from '../../../base/names.js';
import { rosterLoginOf } from '../../../base/process/roster-login.js';
import { primaryNamesOf } from '../../../base/wire/events.js';
import type { CoreInstance } from '../../instance.js';
import { grantHint } from '../../permissions.js';
import { announceSubscriber } from '../events/publish.js';
import type { SubscriptionFailure } from './contract.js';
import type { StoredSubscription } from './fields.js';
import { additions, isLater, matchesAny } from './releases.js';

/** The binding for retries goes with the queue, which another process may delete and create again. */
const RETURNS_KNOWN_MS = 5000;
const FAILURE_EVERY_MS = 1000;
/** After this long without recordUse(), a pattern has no subscriber. */
const UNUSED_MS = 120_000;
/** Events flow without the index, so a start or stop does not wait for long if Redis is unavailable. */
export const STORE_WAIT_MS = 1000;

/** The patterns to bind for these, which include the primary names of aliases. Throws INVALID_INPUT. */
export function boundPatterns({ config }: Pick<CoreInstance, 'config'>, patterns: readonly string[]): string[] {
  for (const pattern of patterns) {
    if (typeof pattern === 'string' && isTopicPattern(pattern)) continue;
    throw InvalidInput(
      'The pattern',
      `${JSON.stringify(String(pattern).slice(0, 40))}: use words joined by dots, '*' for one word, '#' for any number`,
    );
  }
  const aliased = config.MUSTER_EVENT_ALIASES === 'on' ? patterns.flatMap(primaryNamesOf) : [];
  return [...new Set([...patterns.map(withFewerHashes), ...aliased])];
}

/** Adjacent wildcards need only one '#'. A pattern that every broker accepts keeps the binding that it already has. */
function withFewerHashes(pattern: string): string {
  if (!hasTooManyHashes(pattern)) return pattern;
  return pattern.replace(/#(\.[#*])+/g, (wildcards) => `#${wildcards.slice(1).replaceAll('.#', '')}`);
}

/**
 * Declares a subscription's topology, and asks all processes to publish their events. `how`: see Bus.declare. The broker
 * decides on a pattern with too many '#': this rejects with INVALID_INPUT if it refuses, and otherwise warns.
 */
export async function declareSubscription(instance: CoreInstance, topology: Topology, how?: 'once'): Promise<void> {
  const { ports, config } = instance;
  const key = topology.bindings.find(({ routingKey }) => hasTooManyHashes(routingKey))?.routingKey;
  const problem =
    key &&
    `'${key.slice(eventKey('').length)}' has more than two '#', which RabbitMQ refuses since 4.3.5; ` +
      "replace one with '*' or with words, or use a wider pattern";
  try {
    await ports.bus.declare(topology, how);
  } catch (error) {
    throw problem && errorMessage(error).includes(key) ? InvalidInput('The pattern', problem) : error;
  }
  if (problem) warnOnce(`The pattern ${problem}`);
  announceSubscriber(ports.bus, config.MUSTER_PREFIX);
  // This process need not wait for its own broadcast.
  instance.feed.wanted();
}

/** Call once the store has the patterns of a durable queue, so that all processes publish its events with a confirm. */
export async function announceReader(instance: CoreInstance, patterns: readonly string[]): Promise<void> {
  const { ports, config, modules } = instance;
  if (!modules.eventNames.some((event) => matchesAny(patterns, event))) return;
  announceSubscriber(ports.bus, config.MUSTER_PREFIX);
  await instance.confirmedEvents.read();
}

export class SubscriptionQueue {
  readonly name: string;
  /** Its name at the broker. */
  readonly queue: string;
  readonly #instance: CoreInstance;
  #returns: { readonly isOpen: Promise<boolean>; readonly until: number } | undefined;
  /** The roster grants it to this login, which therefore declares it whatever MUSTER_TOPOLOGY says. */
  #isGranted = false;
  #failure: { readonly atMs: number; readonly retryAt: string } | undefined;

  constructor(instance: CoreInstance, name: string) {
    this.#instance = instance;
    this.name = name;
    this.queue = subscriptionQueue(instance.config.MUSTER_PREFIX, name);
  }

  /** `expiresMs`: the broker deletes the queue when it has had no consumer for this long. Throws INVALID_INPUT. */
  topology(patterns: readonly string[], expiresMs?: number): Topology {
    const bound = boundPatterns(this.#instance, patterns);
    return subscriptionTopology(this.#instance.config.MUSTER_PREFIX, this.name, bound, expiresMs);
  }

  /** Call before anything else that a subscriber in this process does. Rejects with FORBIDDEN. */
  async checkGrant(): Promise<void> {
    const { config, ports } = this.#instance;
    if (config.MUSTER_TOPOLOGY === 'create' || rosterLoginOf(config) === undefined) return;
    const { bindings } = subscriptionReturns(config.MUSTER_PREFIX, this.name);
    try {
      await ports.bus.declare({ ...this.topology([]), bindings, isOwn: true }, 'once');
      this.#isGranted = true;
    } catch (cause) {
      if (!isBrokerDenial(cause) && propertyOf(cause, 'code') !== 'INVALID_CONFIG') throw cause;
      // An administrator may have declared the queue, and granted only the permission to read it.
      if (await this.#mayRead()) return;
      const next = `${grantHint('subscriptions')}; only the role manager needs no grant`;
      throw RoleRequired("'subscribe'", `the subscription '${this.name}'`, next, { cause });
    }
  }

  declare(topology: Topology): Promise<void> {
    return declareSubscription(this.#instance, { ...topology, isOwn: this.#isGranted });
  }

  /** AMQP cannot check a permission without using it. */
  async #mayRead(): Promise<boolean> {
    const { bus } = this.#instance.ports;
    const delivered: Delivery[] = [];
    try {
      if ((await bus.inspect(this.queue)) === undefined) return false;
      const consumer = await bus.consume(this.queue, { prefetch: 1 }, (delivery) => void delivered.push(delivery));
      await consumer.cancel();
    } catch (error) {
      if (isBrokerDenial(error)) return false;
      throw error;
    }
    for (const delivery of delivered) delivery.requeue();
    return true;
  }

  async indexed(): Promise<StoredSubscription> {
    const { name } = this;
    return (await this.#instance.ports.subscriptions.list()).find((one) => one.name === name) ?? { name, patterns: [] };
  }

  /** Call before binding the patterns, so that earlier releases recognize their first event. Never rejects. */
  async recordRelease(patterns: readonly string[], replace: boolean): Promise<void> {
    const { ports, emitter } = this.#instance;
    const record = async (): Promise<void> => {
      const added = additions(await this.indexed(), patterns, replace);
      const used = { patterns, at: ports.clock.now() };
      if (added.size > 0) await ports.subscriptions.change(this.name, { added, used });
    };
    const recorded = record();
    inBackground(emitter, `index of subscription ${this.name}`, recorded);
    await within(ports.clock, STORE_WAIT_MS, recorded);
  }

  /**
   * Records patterns that are bound, and unbinds all others. Those of a later release stay while it runs, since a replica
   * of the earlier release may restart during a deployment. `hasStandbys`: a subscriber may run without a consumer.
   */
  async replacePatterns(patterns: readonly string[], hasStandbys = false): Promise<void> {
    const { subscriptions, bus } = this.#instance.ports;
    await subscriptions.change(this.name, { bound: patterns });
    const known = await this.indexed();
    const others = known.patterns.filter((pattern) => !patterns.includes(pattern));
    if (others.length === 0) return;
    const isAttended =
      hasStandbys || known.claimedAt !== undefined || ((await bus.inspect(this.queue))?.consumers ?? 0) > 0;
    const unwanted = others.filter(
      (pattern) => isAttended && isLater(known, pattern, patterns) && this.#isUsed(known, pattern),
    );
    await subscriptions.change(this.name, { unwanted });
    await this.#unbindFrom(
      known,
      others.filter((pattern) => !unwanted.includes(pattern)),
    );
  }

  /** A running subscriber calls this at least once a minute. It also completes a replacement that had to wait. */
  async recordUse(patterns: readonly string[]): Promise<void> {
    const { subscriptions, clock } = this.#instance.ports;
    const known = await this.indexed();
    const bound = patterns.filter((pattern) => known.patterns.includes(pattern));
    if (bound.length > 0) await subscriptions.change(this.name, { used: { patterns: bound, at: clock.now() } });
    const isStale = (pattern: string): boolean => !patterns.includes(pattern) && !this.#isUsed(known, pattern);
    await this.#unbindFrom(known, known.unwanted?.filter(isStale) ?? []);
    await this.#restore(known, patterns);
  }

  /** Binds a running subscriber's patterns again if the later release that has replaced them is gone. */
  async #restore(known: StoredSubscription, patterns: readonly string[]): Promise<void> {
    const later = known.patterns.filter((pattern) => isLater(known, pattern, patterns));
    const isWithdrawn = later.length > 0 && !later.some((pattern) => this.#isUsed(known, pattern));
    if (!isWithdrawn || patterns.every((pattern) => known.patterns.includes(pattern))) return;
    const topology = { ...this.topology(patterns), queues: [], isOwn: this.#isGranted };
    await declareSubscription(this.#instance, topology, 'once');
    await this.#instance.ports.subscriptions.change(this.name, { bound: patterns });
  }

  /** The index without the patterns whose subscribers are known to have gone. */
  async attended(): Promise<StoredSubscription> {
    const known = await this.indexed();
    const isAttended = (pattern: string): boolean => !known.usedAt?.has(pattern) || this.#isUsed(known, pattern);
    const usedAt = new Map([...(known.usedAt ?? [])].filter(([pattern]) => isAttended(pattern)));
    return { ...known, patterns: known.patterns.filter(isAttended), usedAt };
  }

  #isUsed({ usedAt }: StoredSubscription, pattern: string): boolean {
    return this.#instance.ports.clock.now() - (usedAt?.get(pattern) ?? Number.NEGATIVE_INFINITY) < UNUSED_MS;
  }

  async #unbindFrom({ patterns }: StoredSubscription, stale: readonly string[]): Promise<void> {
    const kept = patterns.filter((pattern) => !stale.includes(pattern));
    if (stale.length > 0) await this.unbind(stale, kept);
  }

  /** The events that are already in the queue stay there. `kept`: the other patterns, which may share a binding. */
  async unbind(patterns: readonly string[], kept: readonly string[]): Promise<void> {
    const { ports, config } = this.#instance;
    const { bus, subscriptions } = ports;
    const needed = new Set(this.topology(kept).bindings.map(({ routingKey }) => routingKey));
    // Versions before 0.6 bound every pattern as it was written.
    const bound = new Set([...boundPatterns(this.#instance, patterns), ...patterns]);
    const all = subscriptionTopology(config.MUSTER_PREFIX, this.name, [...bound]).bindings;
    const bindings = all.filter(({ routingKey }) => !needed.has(routingKey));
    await bus.unbind(bindings).catch((error) => {
      if (propertyOf(error, 'code') !== 'BROKER_REFUSED') throw error;
      const next = `As an operator, run 'muster subscription unbind ${this.name} PATTERN'`;
      throw NotSupported(`This RabbitMQ user may not remove ${patterns.join(', ')} from '${this.name}'`, next);
    });
    await subscriptions.change(this.name, { unbound: patterns });
  }

  /** Whether retries can return from the delay ladder. Not where an administrator declares the topology. */
  openRetries(): Promise<boolean> {
    const now = this.#instance.ports.clock.monotonic();
    if (this.#returns === undefined || this.#returns.until <= now)
      this.#returns = { isOpen: this.#bindReturns(), until: now + RETURNS_KNOWN_MS };
    return this.#returns.isOpen;
  }

  async #bindReturns(): Promise<boolean> {
    const { ports, config, dispatcher } = this.#instance;
    if (config.MUSTER_TOPOLOGY !== 'create' && !this.#isGranted) return false;
    await dispatcher.openLadder();
    await ports.bus.declare({ ...subscriptionReturns(config.MUSTER_PREFIX, this.name), isOwn: true }, 'once');
    return true;
  }

  /** For `muster status`. A failure is skipped if a recent one keeps the subscription marked for about as long. */
  recordFailure(failure: SubscriptionFailure): void {
    const { ports, emitter } = this.#instance;
    const last = this.#failure;
    const atMs = Date.parse(failure.at);
    const isCovered = last !== undefined && Date.parse(failure.retry_at) < Date.parse(last.retryAt) + FAILURE_EVERY_MS;
    if (isCovered && atMs < last.atMs + FAILURE_EVERY_MS) return;
    this.#failure = { atMs, retryAt: failure.retry_at };
    inBackground(emitter, `index of subscription ${this.name}`, ports.subscriptions.change(this.name, { failure }));
  }
}
