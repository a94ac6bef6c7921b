// Tracks which task queues exist, for an agent with MUSTER_QUEUES=on-demand (docs/internals/adr/0030).
//
// Invariant: the agent reads every existing queue of its capabilities, whichever process declared it. Only the broker decides
// whether a queue exists. Notifications and the periodic check decide only when the agent asks.

import { exponentialMs } from '../../../base/async/backoff.js';
import { reportFailure } from '../../../base/async/service.js';
import { ACCESS_REFUSED, causeCode } from '../../../base/bus/amqp-errors.js';
import { classTopology } from '../../../base/bus/topology.js';
import type { PriorityClass } from '../../../base/priority.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { hasLazyQueues } from '../../registry/contract.js';
import type { RegistryChange } from '../../registry/store.js';
import type { Source } from './round-robin.js';

/** The interval of the periodic check doubles from the first value to the second, and starts again after a change. */
const MIN_CHECK_MS = 1000;
const MAX_CHECK_MS = 30_000;
/** RabbitMQ logs an error for each inspection of a missing queue, so this many checks share one pass over them. */
const CHECKS_PER_PASS = 60;

export class LazyQueues {
  readonly #instance: CoreInstance;
  readonly #sources: readonly Source[];
  readonly #onChange: () => void;
  /** The queue that was inspected longest ago is first. */
  readonly #missing: Set<string>;
  readonly #due = new Set<string>();
  /** One round of inspections runs at a time, so that an older result never replaces a newer one. */
  #rounds: Promise<void> = Promise.resolve();
  #checkMs = MIN_CHECK_MS;
  #cancelCheck: Cancel | undefined;
  #offState: Cancel | undefined;
  #isRunning = false;
  #isStopped = false;

  /** `onChange` is called when a queue has appeared or disappeared. */
  constructor(instance: CoreInstance, sources: readonly Source[], onChange: () => void) {
    this.#instance = instance;
    this.#sources = sources.filter(({ capability }) => capability !== undefined);
    this.#onChange = onChange;
    this.#missing = new Set(this.#sources.map(({ queue }) => queue));
  }

  isMissing(queue: string): boolean {
    return this.#missing.has(queue);
  }

  /** Resolves once every queue was inspected. Call it after subscribing to the registry. */
  async start(): Promise<void> {
    // A signal may have stopped the agent already.
    if (this.#isStopped) return;
    this.#isRunning = true;
    let wasDisconnected = false;
    this.#offState = this.#instance.ports.bus.onState((state) => {
      if (state === 'connecting') wasDisconnected = true;
      if (state !== 'ready' || !wasDisconnected) return;
      wasDisconnected = false;
      void this.inspectAll();
    });
    await this.inspectAll();
  }

  stop(): void {
    this.#isStopped = true;
    this.#isRunning = false;
    this.#offState?.();
    this.#cancelCheck?.();
  }

  onChange(change: RegistryChange): void {
    if (change.kind === 'queues') void this.#follow(change.capabilities, change.priority);
    else if ('agent' in change && !hasLazyQueues(change.agent))
      void this.#follow(change.agent.capabilities.map(({ name }) => name));
  }

  /** For when notifications may have been lost, or RabbitMQ may have lost queues. Never rejects. */
  inspectAll(): Promise<void> {
    return this.#inspect(this.#sources.map(({ queue }) => queue));
  }

  /** A read of the queue has failed, perhaps because it was deleted. */
  failed(queue: string): void {
    if (this.#sources.some((source) => source.queue === queue)) void this.#inspect([queue]);
  }

  async #follow(capabilities: readonly string[], wanted?: PriorityClass): Promise<void> {
    const { ports, config, emitter } = this.#instance;
    const names = new Set(capabilities);
    const sources = this.#sources.filter(
      ({ capability, priority }) => names.has(capability!) && priority === (wanted ?? priority),
    );
    try {
      // The manager may lack the permission to declare the queue.
      if (wanted !== undefined && config.MUSTER_TOPOLOGY === 'create' && this.#isRunning)
        for (const topology of sources.map((one) => classTopology(config.MUSTER_PREFIX, one.capability!, wanted)))
          await ports.bus.declare(topology, 'once');
    } catch (error) {
      if (this.#isRunning) reportFailure(emitter, 'intake', error);
    }
    // A queue that a task waits for was missing, even if this agent has yet to notice that.
    const unknown = sources.filter(({ queue }) => wanted !== undefined || this.#missing.has(queue));
    if (unknown.length > 0) await this.#inspect(unknown.map(({ queue }) => queue));
  }

  /** Finds the queues whose notification was lost, or that another program has declared. */
  async #check(): Promise<void> {
    this.#cancelCheck = undefined;
    this.#checkMs = exponentialMs(this.#checkMs, MAX_CHECK_MS, 1);
    const sample = [...this.#missing].slice(0, Math.ceil(this.#missing.size / CHECKS_PER_PASS));
    await this.#inspect(sample);
    // Such programs declare many queues together.
    if (sample.some((queue) => !this.#missing.has(queue))) await this.#inspect([...this.#missing]);
  }

  #inspect(queues: readonly string[]): Promise<void> {
    for (const queue of queues) this.#due.add(queue);
    this.#rounds = this.#rounds.then(() => this.#round());
    return this.#rounds;
  }

  /** The results are applied together, so that a backlog in a less urgent class does not get a head start. */
  async #round(): Promise<void> {
    if (!this.#isRunning) return;
    const { ports, emitter } = this.#instance;
    const queues = [...this.#due];
    this.#due.clear();
    const results = await Promise.allSettled(queues.map((queue) => this.#exists(queue)));
    if (!this.#isRunning) return;
    let hasChanged = false;
    for (const [i, result] of results.entries()) {
      const queue = queues[i]!;
      if (result.status === 'rejected') {
        this.#due.add(queue);
        continue;
      }
      const wasMissing = this.#missing.delete(queue);
      if (!result.value) this.#missing.add(queue);
      hasChanged ||= wasMissing === result.value;
    }
    const failure = results.find((result) => result.status === 'rejected');
    if (failure !== undefined) reportFailure(emitter, 'intake', failure.reason);
    if (hasChanged || failure !== undefined) {
      this.#checkMs = MIN_CHECK_MS;
      this.#cancelCheck?.();
      this.#cancelCheck = undefined;
    }
    this.#cancelCheck ??= ports.clock.after(this.#checkMs, () => void this.#check());
    if (hasChanged) this.#onChange();
  }

  async #exists(queue: string): Promise<boolean> {
    try {
      return (await this.#instance.ports.bus.inspect(queue)) !== undefined;
    } catch (error) {
      // The agent then tries to read the queue, and queue-access.ts reports a refusal.
      if (causeCode(error) === ACCESS_REFUSED) return true;
      throw error;
    }
  }
}
